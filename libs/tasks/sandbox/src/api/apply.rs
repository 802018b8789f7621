//! Server-side apply.

use serde_json::{Value, json};

use super::{Call, CallContext, Reply, create, defaults, normalize, update, validate};
use crate::{
    failure::Failure,
    json::{at, text},
    merge::{ManagerEntry, Managers, MergeRule, walk},
    store::Store,
};

pub(super) fn apply_object(
    store: &Store,
    call: &Call,
    force: bool,
    context: CallContext,
) -> Result<Reply, Failure> {
    check_request(call)?;
    let rule = MergeRule::for_type(call.resource.schema());
    check_schema(call, rule)?;

    let live = store.get(&call.key());
    if live.is_none() && !call.subresource.is_empty() {
        return Err(Failure::not_found(call.resource, &call.name));
    }

    let nothing = json!({});
    let before = live.map_or(&nothing, |live| &**live);
    let entry = ManagerEntry::new(
        &call.manager,
        true,
        &call.resource.api_version(),
        call.subresource,
    );
    let managers = live
        .map(|live| managers_of_live(live, call, context))
        .unwrap_or_default();
    let (new, managers) = managers.apply_configuration(
        rule,
        (before, &call.body),
        (entry, &context.format_now()),
        force,
    )?;

    let mut new = new.unwrap_or_else(|| before.clone());
    validate::check_base64(&new)
        .map_err(|why| Failure::internal(format!("failed to convert new object: {why}")))?;
    normalize::normalize_object(call.resource, &mut new);
    defaults::set_defaults(call.resource, &mut new);

    match live {
        Some(live) => update::finish_update(store, call, live, new, &managers),
        None => create_applied(store, call, new, &managers, context),
    }
}

fn create_applied(
    store: &Store,
    call: &Call,
    new: Value,
    managers: &Managers,
    context: CallContext,
) -> Result<Reply, Failure> {
    let uid = text(&new, "metadata.uid");
    if !uid.is_empty() {
        let why = format!(
            "uid mismatch: the provided object specified uid {uid}, and no existing object was found"
        );
        return Err(Failure::conflict(call.resource, &call.name, &why));
    }
    create::finish_creation(store, call, new, managers, context)
}

/// Returns the managers of a live object. Without any, `before-first-apply` owns all fields, as in the API server.
fn managers_of_live(live: &Value, call: &Call, context: CallContext) -> Managers {
    let managers = Managers::of_object(live);
    if managers != Managers::default() {
        return managers;
    }
    let entry = ManagerEntry::new(
        "before-first-apply",
        false,
        &call.resource.api_version(),
        "",
    );
    managers.record_update(
        MergeRule::for_type(call.resource.schema()),
        (&json!({}), live),
        (entry, &context.format_now()),
    )
}

fn check_request(call: &Call) -> Result<(), Failure> {
    if text(&call.body, "apiVersion").is_empty() || text(&call.body, "kind").is_empty() {
        return Err(Failure::bad_request(
            "Object 'Kind' or 'apiVersion' is missing in the applied configuration",
        ));
    }

    let given = text(&call.body, "apiVersion");
    let expected = call.resource.api_version();
    if given != expected {
        let message = format!(
            "Incorrect version specified in apply patch. Specified patch version: {given}, expected: {expected}"
        );
        return Err(Failure::bad_request(message));
    }

    if !at(&call.body, "metadata.managedFields").is_null() {
        return Err(Failure::bad_request("metadata.managedFields must be nil"));
    }
    if call.manager.is_empty() {
        let message = "PatchOptions.meta.k8s.io \"\" is invalid: fieldManager: Required value: is required for apply patch";
        return Err(Failure {
            code: 422,
            reason: "Invalid",
            ..Failure::bad_request(message)
        });
    }

    call.check_names()
}

/// Checks the body against the schema. The API server answers 500 without a reason here, and so does the sandbox.
fn check_schema(call: &Call, rule: MergeRule) -> Result<(), Failure> {
    let known = validate::check_declared(call.resource, &call.body)
        .and_then(|()| validate::check_types(call.resource, &call.body))
        .and_then(|()| walk::check_items(rule, &call.body, ""));
    known.map_err(|why| {
        let group = call.resource.group;
        let version = call.resource.version;
        let version = if group.is_empty() {
            format!("/{version}")
        } else {
            format!("{group}/{version}")
        };
        Failure::internal(format!(
            "failed to create typed patch object ({}/{}; {version}, Kind={}): {why}",
            call.namespace, call.name, call.resource.kind
        ))
    })
}
