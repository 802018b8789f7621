//! Answers the function `lookup` of a task's chart. It sees only the kinds and namespaces that the tenant may use, and
//! neither Marea's own objects nor those of other tenants.

use manifests::{REDACTED, SecretCopies, is_never_updated, list_places, names};
use schema::kinds::{AllowedKind, Kind};
use serde_json::Value;
use task_model::{
    TaskId, Tenant, annotations,
    api::{LookupAnswer, LookupRequest, READ_PERMISSION, Withheld},
    trial::COPY_LABEL,
};

use crate::{
    StepError,
    api::{Accept, Call, all_namespaces_path, collection_path, object_path},
    desired::{DesiredObject, find_known_kind},
    foreign_objects::{OwnerCheck, is_part_of_marea},
    ownership::{Owner, find_owner, is_kept_for},
    task::PARENT_LABEL,
    task_api::TaskApi,
    view,
};

/// See [`Session::look_up`](crate::Session::look_up).
pub(crate) async fn look_up(
    owners: &OwnerCheck,
    tenant: &Tenant,
    request: &LookupRequest,
    may_read_secrets: bool,
) -> Result<LookupAnswer, StepError> {
    let LookupRequest {
        api_version,
        kind,
        namespace,
        name,
        take_over,
    } = request;
    let kind = match find_kind(&owners.cluster, tenant, api_version, kind).await? {
        Some(kind) => kind,
        None if tenant.cluster_wide => return Ok(LookupAnswer::default()),
        None => return Ok(LookupAnswer::withhold(Withheld::Kind)),
    };
    let namespace = if kind.is_namespaced {
        namespace.as_str()
    } else {
        ""
    };
    if !namespace.is_empty()
        && (names::check_label(namespace).is_some() || !tenant.may_use_namespace(namespace))
    {
        return Ok(LookupAnswer::withhold(Withheld::Namespace));
    }

    if name.is_empty() {
        return match kind.id {
            Kind::Secret => Ok(LookupAnswer::withhold(Withheld::SecretList)),
            _ => list_objects(&owners.cluster, tenant, kind, namespace).await,
        };
    }

    // Any other name could lead to another path.
    let is_name = !name.starts_with('.')
        && name
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || "-._:".contains(c));
    if (kind.is_namespaced && namespace.is_empty()) || !is_name {
        return Ok(LookupAnswer::default());
    }

    let found = owners
        .cluster
        .get_object(&object_path(kind, namespace, name), Accept::Object)
        .await?;
    let Some(live) = found.filter(|live| is_visible(live, tenant)) else {
        return Ok(LookupAnswer::default());
    };

    let is_secret = kind.id == Kind::Secret;
    let withheld = if !is_secret && SecretCopies::read(&live).is_none() {
        None
    } else if !may_read(owners, kind, &live, *take_over).await? {
        Some(Withheld::Permission)
    } else {
        (!may_read_secrets).then_some(Withheld::Scope)
    };

    let shown = match withheld {
        Some(reason) if is_secret => return Ok(withhold_secret(&live, reason)),
        None if is_secret || SecretCopies::read(&live).is_some() => live,
        _ => hide_secret_values(&live),
    };
    Ok(LookupAnswer {
        objects: vec![trim_object(shown)],
        ..LookupAnswer::default()
    })
}

/// Returns a kind that the tenant may use.
async fn find_kind(
    cluster: &TaskApi,
    tenant: &Tenant,
    api_version: &str,
    kind: &str,
) -> Result<Option<&'static AllowedKind>, StepError> {
    let known = find_known_kind(api_version, kind, &tenant.extra_kinds);
    if !tenant.cluster_wide {
        let is_allowed = tenant
            .extra_kinds
            .iter()
            .any(|extra| extra.matches(api_version, kind));
        return Ok(known.filter(|known| known.is_namespaced && (!known.is_extra || is_allowed)));
    }
    if known.is_some() {
        return Ok(known);
    }

    let served = crate::discovery::list_served_kinds(&cluster.api).await?;
    Ok(find_known_kind(api_version, kind, &served))
}

/// Returns true if the task may read the secret values of an object.
async fn may_read(
    owners: &OwnerCheck,
    kind: &'static AllowedKind,
    live: &Value,
    takes_over: bool,
) -> Result<bool, StepError> {
    let task = &owners.cluster.task;
    let may_take = match find_owner(Some(live), task) {
        Owner::ThisTask { .. } | Owner::Terminating => return Ok(true),
        Owner::OtherTask(_) => takes_over || is_kept_for(live, task),
        Owner::Absent | Owner::Foreign => true,
    };

    let object = DesiredObject::from_live(kind, live);
    Ok(owners.is_listed(READ_PERMISSION, &object, live).await?
        || (may_take && owners.find_obstacle(&object, live, false).await?.is_none()))
}

/// Also hides what a controller may have copied from a marked template, because its pods and Jobs have no marks.
fn hide_secret_values(live: &Value) -> Value {
    let mut shown = manifests::redact(live);
    let has_pods = live["spec"]["containers"].is_array() || live["spec"]["template"].is_object();
    if !has_pods || view::controller(live).is_none() {
        return shown;
    }

    for pointer in list_places(live).into_iter().map(|place| place.pointer) {
        let is_setting = pointer.starts_with("/spec/")
            && (pointer.contains("ontainers/") || pointer.contains("/volumes/"))
            && !pointer.ends_with("/name")
            && !pointer.ends_with("/image");
        if let Some(text @ Value::String(_)) = shown.pointer_mut(&pointer)
            && (is_setting || pointer.contains("/annotations/"))
        {
            *text = REDACTED.into();
        }
    }
    shown
}

fn withhold_secret(live: &Value, reason: Withheld) -> LookupAnswer {
    let data = live["data"].as_object().into_iter();
    let keys: Vec<_> = data.flat_map(|data| data.keys().cloned()).collect();

    LookupAnswer {
        kept_keys: is_never_updated(live).then(|| keys.clone()),
        keys: Some(keys),
        ..LookupAnswer::withhold(reason)
    }
}

/// Lists the objects of a namespace, or of all namespaces of the tenant.
async fn list_objects(
    cluster: &TaskApi,
    tenant: &Tenant,
    kind: &AllowedKind,
    namespace: &str,
) -> Result<LookupAnswer, StepError> {
    let mut answer = LookupAnswer::default();
    let paths = if !namespace.is_empty() {
        vec![collection_path(kind, namespace)]
    } else if tenant.every_namespace || tenant.cluster_wide {
        vec![all_namespaces_path(kind)]
    } else {
        answer.withheld = Some(Withheld::Namespace);
        tenant
            .namespaces
            .iter()
            .map(|own| collection_path(kind, own))
            .collect()
    };

    for path in paths {
        let list = cluster
            .api
            .send(&Call::get(&path, &[], Accept::Object))
            .await?
            .body;
        for item in view::list(&list, "/items")
            .iter()
            .filter(|item| is_visible(item, tenant))
        {
            let mut object = trim_object(hide_secret_values(item));
            object["apiVersion"] = kind.api_version().into();
            object["kind"] = kind.kind.into();
            answer.objects.push(object);
        }
    }
    Ok(answer)
}

fn is_visible(live: &Value, tenant: &Tenant) -> bool {
    let has_label = |key| !view::label(live, key).is_empty();
    // The parent of a task, and the Secret with its credentials.
    let task = view::text(live, "/metadata/name")
        .strip_prefix("marea-")
        .unwrap_or_default();
    let has_reserved_name = task.trim_end_matches("-services").parse::<TaskId>().is_ok();
    let is_installation =
        is_part_of_marea(live) && !has_label(annotations::TASK) && live["kind"] != "Namespace";
    let namespace = view::text(live, "/metadata/namespace");

    tenant.may_use_namespace(namespace)
        && ["", tenant.name.as_str()].contains(&view::label(live, annotations::TENANT))
        && !(has_reserved_name
            || is_installation
            || has_label(PARENT_LABEL)
            || has_label(COPY_LABEL))
}

/// Removes `managedFields`, which is often larger than the rest.
fn trim_object(mut live: Value) -> Value {
    if let Some(metadata) = live["metadata"].as_object_mut() {
        metadata.remove("managedFields");
    }
    live
}
