//! The garbage collector: objects without owners, foreground deletions, orphans, old events.

use std::sync::Arc;

use jiff::SignedDuration;
use serde_json::Value;

use super::{
    MANAGER, Reconciliation, View, delete_object, is_terminating, owner_key, parse_time,
    remove_finalizer, time_after,
};
use crate::{
    api::{Call, DeleteOptions, FOREGROUND, ORPHAN, Propagation, Verb},
    json::{at, flag, items, put, text},
    store::{Key, Store, Write},
};

const OWNERS: &str = "metadata.ownerReferences";

/// Plans the garbage collector's work on an object. Returns `None` if the object's own controller should run.
pub(super) fn collect_garbage(
    view: View,
    key: &Key,
    object: &Arc<Value>,
) -> Option<Reconciliation> {
    let has = |finalizer: &str| {
        items(object, "metadata.finalizers")
            .iter()
            .any(|f| f == finalizer)
    };

    if is_terminating(object) && has(ORPHAN) {
        return Some(orphan_dependents(view, key, object));
    }
    if is_terminating(object) && has(FOREGROUND) {
        return delete_dependents(view, key, object);
    }
    if is_terminating(object) {
        return None;
    }

    check_owners(view, key, object)
}

fn orphan_dependents(view: View, key: &Key, object: &Value) -> Reconciliation {
    let uid = text(object, "metadata.uid");
    let freed = view
        .store
        .dependents(uid)
        .into_iter()
        .map(|(key, object)| remove_owners(key, object, &[uid]));
    let calls = freed.chain(remove_finalizer(key, object, ORPHAN)).collect();
    Reconciliation {
        calls,
        next_run: None,
    }
}

fn remove_owners(key: &Key, object: &Value, uids: &[&str]) -> Call {
    let mut new = object.clone();
    let mut owners = items(object, OWNERS).to_vec();
    owners.retain(|o| !uids.contains(&text(o, "uid")));
    put(&mut new, OWNERS, owners);
    Call::new(Verb::Update, key, MANAGER).with_body(new)
}

/// Deletes all dependents, then waits for those that block the deletion.
fn delete_dependents(view: View, key: &Key, object: &Value) -> Option<Reconciliation> {
    let uid = text(object, "metadata.uid");
    let dependents = view.store.dependents(uid);
    if !dependents.iter().any(|(_, o)| blocks_owner(o, uid)) {
        return remove_finalizer(key, object, FOREGROUND).map(|call| Reconciliation {
            calls: vec![call],
            next_run: None,
        });
    }
    let alive = dependents.iter().filter(|(_, o)| !is_terminating(o));
    let calls: Vec<_> = alive
        .map(|(key, o)| delete_with(key, o, Propagation::Foreground))
        .collect();
    // All dependents are being deleted. Returns `None`, because a Job's pods need the Job's controller to remove their
    // finalizer.
    (!calls.is_empty()).then_some(Reconciliation {
        calls,
        next_run: None,
    })
}

fn blocks_owner(dependent: &Value, uid: &str) -> bool {
    items(dependent, OWNERS)
        .iter()
        .any(|r| text(r, "uid") == uid && flag(r, "blockOwnerDeletion"))
}

fn delete_with(key: &Key, object: &Value, propagation: Propagation) -> Call {
    Call::new(
        Verb::Delete(DeleteOptions::with_uid(
            text(object, "metadata.uid"),
            propagation,
        )),
        key,
        MANAGER,
    )
}

/// Returns the uids of the owners that an object names but that do not exist.
fn find_lost_owners<'a>(store: &Store, key: &Key, object: &'a Value) -> Vec<&'a str> {
    items(object, OWNERS)
        .iter()
        .filter(|r| !owner_exists(store, key, r))
        .map(|r| text(r, "uid"))
        .collect()
}

fn owner_exists(store: &Store, key: &Key, reference: &Value) -> bool {
    let owner = owner_key(reference, &key.namespace).and_then(|owner| store.get(&owner));
    owner.is_some_and(|owner| text(owner, "metadata.uid") == text(reference, "uid"))
}

/// Returns the objects that will lack an owner because of a write: the dependents of a removed object, or a written
/// object that names a missing owner.
pub(crate) fn find_orphans(store: &Store, write: &Write) -> Vec<Key> {
    let before = store.get(&write.key);
    let Some(object) = &write.object else {
        return before
            .map(|owner| store.dependent_keys(text(owner, "metadata.uid")))
            .unwrap_or_default();
    };
    let has_same_owners = before.is_some_and(|before| at(before, OWNERS) == at(object, OWNERS));
    let is_orphan = !has_same_owners && !find_lost_owners(store, &write.key, object).is_empty();
    is_orphan.then(|| write.key.clone()).into_iter().collect()
}

fn check_owners(view: View, key: &Key, object: &Value) -> Option<Reconciliation> {
    let gone = find_lost_owners(view.store, key, object);
    if gone.is_empty() {
        return None;
    }
    let call = if gone.len() == items(object, OWNERS).len() {
        delete_with(key, object, Propagation::Background)
    } else {
        remove_owners(key, object, &gone)
    };
    Some(Reconciliation {
        calls: vec![call],
        next_run: None,
    })
}

/// Deletes an event an hour after its last repetition.
pub(super) fn expire_event(view: View, key: &Key, object: &Value) -> Reconciliation {
    let mut plan = Reconciliation::default();
    let times =
        ["metadata.creationTimestamp", "lastTimestamp"].map(|field| parse_time(object, field));
    let Some(last) = times.into_iter().flatten().max() else {
        return plan;
    };
    let end = time_after(last, SignedDuration::from_hours(1));
    if end <= view.now() {
        plan.push_call(delete_object(key, object))
    } else {
        plan.reconcile_at(end)
    }
    plan
}
