//! Deletes objects: preconditions, grace period, finalizers, propagation.

use schema::kinds::Kind;
use serde_json::{Value, json};

use super::{Call, CallContext, Reply, format_time, reply_to_write};
use crate::{
    failure::Failure,
    json::{at, get_or_insert, int, items, put, text},
    store::{Store, Write},
};

/// Options of a deletion.
#[derive(Debug, Clone, Default)]
pub(crate) struct DeleteOptions {
    /// Precondition: the object's uid.
    pub(crate) uid: Option<String>,
    /// Precondition: the object's resource version.
    pub(crate) version: Option<String>,
    /// Grace period in seconds.
    pub(crate) grace: Option<i64>,
    pub(crate) propagation: Option<Propagation>,
}

/// Policy for the dependents of a deleted object.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Propagation {
    Background,
    Foreground,
    Orphan,
}

/// Namespaces that the API server never deletes.
const PERMANENT_NAMESPACES: [&str; 3] = ["default", "kube-public", "kube-system"];

pub(crate) const FOREGROUND: &str = "foregroundDeletion";
pub(crate) const ORPHAN: &str = "orphan";

impl Propagation {
    pub(crate) fn parse(text: &str) -> Option<Self> {
        match text {
            "Background" => Some(Self::Background),
            "Foreground" => Some(Self::Foreground),
            "Orphan" => Some(Self::Orphan),
            _ => None,
        }
    }
}

impl DeleteOptions {
    /// Creates options with the uid as a precondition.
    pub(crate) fn with_uid(uid: &str, propagation: Propagation) -> Self {
        Self {
            uid: Some(uid.to_owned()),
            propagation: Some(propagation),
            ..Self::default()
        }
    }

    /// Parses the body of a DELETE.
    pub(crate) fn parse(body: &Value) -> Result<Self, Failure> {
        let given = |field: &str| at(body, field).as_str().map(str::to_owned);
        let propagation = match (
            given("propagationPolicy"),
            at(body, "orphanDependents").as_bool(),
        ) {
            (Some(policy), _) => Some(Propagation::parse(&policy).ok_or_else(|| {
                Failure::bad_request(format!(
                    "invalid propagationPolicy {policy:?}: Background, Foreground or Orphan"
                ))
            })?),
            (None, Some(true)) => Some(Propagation::Orphan),
            (None, Some(false)) => Some(Propagation::Background),
            (None, None) => None,
        };

        let grace = at(body, "gracePeriodSeconds").as_i64();
        Ok(Self {
            uid: given("preconditions.uid"),
            version: given("preconditions.resourceVersion"),
            grace,
            propagation,
        })
    }
}

pub(super) fn delete_object(
    store: &Store,
    call: &Call,
    options: &DeleteOptions,
    context: CallContext,
) -> Result<Reply, Failure> {
    let live = call.find_live(store)?;
    if call.resource.is("Namespace") && PERMANENT_NAMESPACES.contains(&call.name.as_str()) {
        return Err(Failure::forbidden(
            call.resource,
            &call.name,
            "this namespace may not be deleted",
        ));
    }
    check_preconditions(call, live, options)?;

    let propagation = options
        .propagation
        .unwrap_or(default_propagation(call.resource.id, live));
    let mut object = Value::clone(live);
    set_propagation_finalizer(&mut object, propagation);
    let grace = grace_period(call.resource.id, live, options);

    // A Namespace stays until its controller has deleted the objects in it.
    let has_content = call.resource.is("Namespace") && !items(live, "spec.finalizers").is_empty();
    if grace == 0 && items(&object, "metadata.finalizers").is_empty() && !has_content {
        return Ok(reply_to_removal(call, live));
    }

    mark_deleted(&mut object, grace, context);
    if has_content {
        put(&mut object, "status.phase", "Terminating");
    }
    if object == **live {
        return Ok(Reply {
            code: 200,
            body: live.clone(),
            write: None,
        });
    }

    Ok(reply_to_write(store, call.resource, 200, object))
}

fn check_preconditions(call: &Call, live: &Value, options: &DeleteOptions) -> Result<(), Failure> {
    let recorded = text(live, "metadata.uid");
    if let Some(uid) = options.uid.as_deref().filter(|uid| *uid != recorded) {
        let why = format!(
            "the UID in the precondition ({uid}) does not match the UID in record ({recorded}). \
             The object might have been deleted and then recreated"
        );
        return Err(Failure::conflict(call.resource, &call.name, &why));
    }

    let recorded = text(live, "metadata.resourceVersion");
    if let Some(version) = options
        .version
        .as_deref()
        .filter(|version| *version != recorded)
    {
        let why = format!(
            "the ResourceVersion in the precondition ({version}) does not match the ResourceVersion in record ({recorded}). \
             The object might have been modified"
        );
        return Err(Failure::conflict(call.resource, &call.name, &why));
    }

    Ok(())
}

/// Returns the policy of a deletion that names none. Jobs orphan their pods; a deletion that has begun keeps its
/// policy.
fn default_propagation(kind: Kind, live: &Value) -> Propagation {
    let has = |finalizer: &str| {
        items(live, "metadata.finalizers")
            .iter()
            .any(|f| f == finalizer)
    };
    if has(FOREGROUND) {
        Propagation::Foreground
    } else if has(ORPHAN) || kind == Kind::Job {
        Propagation::Orphan
    } else {
        Propagation::Background
    }
}

fn set_propagation_finalizer(object: &mut Value, propagation: Propagation) {
    let wanted = match propagation {
        Propagation::Foreground => Some(FOREGROUND),
        Propagation::Orphan => Some(ORPHAN),
        Propagation::Background => None,
    };
    let mut list: Vec<Value> = items(object, "metadata.finalizers").to_vec();
    list.retain(|f| f != FOREGROUND && f != ORPHAN);
    list.extend(wanted.map(Value::from));
    if list.is_empty() {
        crate::json::remove(object, "metadata.finalizers");
    } else {
        *get_or_insert(object, "metadata.finalizers") = list.into();
    }
}

/// Returns the grace period in seconds. Only pods that are assigned to a node have one.
fn grace_period(kind: Kind, live: &Value, options: &DeleteOptions) -> i64 {
    let has_ended = matches!(text(live, "status.phase"), "Succeeded" | "Failed");
    if kind != Kind::Pod || has_ended || text(live, "spec.nodeName").is_empty() {
        return 0;
    }
    let requested = options
        .grace
        .unwrap_or_else(|| int(live, "spec.terminationGracePeriodSeconds", 30));
    let current = at(live, "metadata.deletionGracePeriodSeconds").as_i64();
    current.map_or(requested, |current| {
        if options.grace.is_some() {
            requested.min(current)
        } else {
            current
        }
    })
}

fn mark_deleted(object: &mut Value, grace: i64, context: CallContext) {
    let first = text(object, "metadata.deletionTimestamp").is_empty();
    let shorter = int(object, "metadata.deletionGracePeriodSeconds", i64::MAX) > grace;
    if first || shorter {
        let end = context
            .now
            .checked_add(jiff::SignedDuration::from_secs(grace))
            .unwrap_or(context.now);
        put(object, "metadata.deletionTimestamp", format_time(end));
        put(object, "metadata.deletionGracePeriodSeconds", grace);
    }
    let generation = int(object, "metadata.generation", 0);
    if first && generation > 0 {
        put(object, "metadata.generation", generation + 1);
    }
}

fn reply_to_removal(call: &Call, live: &std::sync::Arc<Value>) -> Reply {
    let write = Some(Write {
        key: call.key(),
        object: None,
    });
    // Pods, Services, PVCs and ServiceAccounts are returned whole, other kinds as a Status.
    if matches!(
        call.resource.id,
        Kind::Pod | Kind::Service | Kind::PersistentVolumeClaim | Kind::ServiceAccount
    ) {
        return Reply {
            code: 200,
            body: live.clone(),
            write,
        };
    }

    let mut details =
        json!({"name": call.name, "kind": call.resource.plural, "uid": at(live, "metadata.uid")});
    if !call.resource.group.is_empty() {
        details["group"] = call.resource.group.into();
    }
    let body = json!({"kind": "Status", "apiVersion": "v1", "metadata": {}, "status": "Success", "details": details});
    Reply {
        code: 200,
        body: body.into(),
        write,
    }
}
