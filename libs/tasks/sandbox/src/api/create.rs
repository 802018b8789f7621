//! Creates objects: by POST, or by an apply of an object that does not exist.

use schema::kinds::Kind;
use serde_json::{Value, json};

use super::{
    Call, CallContext, Reply, defaults, names, normalize, prepare, reply_to_write, validate,
};
use crate::{
    failure::Failure,
    json::{as_map, at, entries, put, remove, text},
    merge::{ManagerEntry, Managers, MergeRule},
    store::Store,
};

pub(super) fn create_object(
    store: &Store,
    call: &Call,
    context: CallContext,
) -> Result<Reply, Failure> {
    let mut call = call.clone();
    call.check_names()?;
    if call.name.is_empty() {
        call.name = text(&call.body, "metadata.name").to_owned();
    }
    let generate = text(&call.body, "metadata.generateName");
    if call.name.is_empty() && !generate.is_empty() {
        call.name = names::generate_name(generate, &context.new_uid(store));
    }

    if call.strict {
        validate::refuse_unknown_fields(call.resource, &call.body)?;
    }
    call.check_namespace(store)?;

    let mut object = call.body.clone();
    validate::check_types(call.resource, &object)
        .and_then(|()| validate::check_base64(&object))
        .map_err(|why| {
            Failure::bad_request(format!(
                "{} in version {:?} cannot be handled as a {}: json: cannot unmarshal {why}",
                call.resource.kind, call.resource.version, call.resource.kind
            ))
        })?;

    remove(&mut object, "metadata.managedFields");
    normalize::normalize_object(call.resource, &mut object);
    set_identity(&call, &mut object);
    defaults::set_defaults(call.resource, &mut object);

    let entry = ManagerEntry::new(&call.manager, false, &call.resource.api_version(), "");
    let managers = record_creator(&call, &object, entry, context);
    finish_creation(store, &call, object, &managers, context)
}

/// Returns the creator as the manager of all fields. The API server compares the object with an empty Go struct, in
/// which the maps below exist already, so nobody owns the maps themselves.
fn record_creator(
    call: &Call,
    object: &Value,
    entry: ManagerEntry,
    context: CallContext,
) -> Managers {
    let empty = match call.resource.id {
        Kind::Deployment => {
            json!({"metadata": {}, "spec": {"strategy": {}, "template": {"metadata": {}, "spec": {}}}})
        }
        _ if object.get("spec").is_some() => json!({"metadata": {}, "spec": {}}),
        _ => json!({"metadata": {}}),
    };
    Managers::default().record_update(
        MergeRule::for_type(call.resource.schema()),
        (&empty, object),
        (entry, &context.format_now()),
    )
}

fn set_identity(call: &Call, object: &mut Value) {
    let kind = call.resource.kind;
    let version = call.resource.api_version();
    as_map(object).insert("kind".to_owned(), kind.into());
    put(object, "apiVersion", version);
    put(object, "metadata.name", call.name.clone());
    if call.resource.namespaced {
        put(object, "metadata.namespace", call.namespace.clone());
    }
}

/// Completes and validates an object that has its defaults.
pub(super) fn finish_creation(
    store: &Store,
    call: &Call,
    mut object: Value,
    managers: &Managers,
    context: CallContext,
) -> Result<Reply, Failure> {
    set_identity(call, &mut object);
    call.check_namespace(store)?;
    if !call.name.is_empty() && store.get(&call.key()).is_some() {
        return Err(Failure::already_exists(call.resource, &call.name));
    }

    for field in [
        "deletionTimestamp",
        "deletionGracePeriodSeconds",
        "generation",
        "selfLink",
    ] {
        remove(&mut object, &format!("metadata.{field}"));
    }
    if !text(&object, "metadata.resourceVersion").is_empty() {
        return Err(Failure::bad_request(
            "resourceVersion should not be set on objects to be created",
        ));
    }

    put(&mut object, "metadata.uid", context.new_uid(store));
    put(
        &mut object,
        "metadata.creationTimestamp",
        context.format_now(),
    );
    prepare::prepare_creation(store, call.resource, &mut object)?;
    // A `kind: Job` without labels takes those of its template, generated ones included.
    if call.resource.id == Kind::Job && entries(&call.body, "metadata.labels").next().is_none() {
        let labels = at(&object, "spec.template.metadata.labels").clone();
        put(&mut object, "metadata.labels", labels);
    }

    let causes = validate::validate_new(call.resource, &object);
    if !causes.is_empty() {
        return Err(Failure::invalid(call.resource, &call.name, &causes));
    }

    if !managers.0.is_empty() {
        put(&mut object, "metadata.managedFields", managers.to_json());
    }
    Ok(reply_to_write(store, call.resource, 201, object))
}
