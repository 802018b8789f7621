//! Controllers: turn a view of the store into calls, which pass through `api` under the names of the real managers. No
//! I/O, no clock: the caller passes the time, and learns when to reconcile the object again.

mod autoscaler;
mod claims;
mod conditions;
mod cron_job;
mod daemon_set;
pub(crate) mod definition;
mod deployment;
mod disruption_budget;
mod garbage;
mod job;
mod kubelet;
mod namespace;
mod pods;
mod replica_set;
mod service;
pub(crate) mod stages;
mod stateful_set;
#[cfg(test)]
mod tests;

use std::{
    collections::{BTreeSet, HashMap, HashSet, VecDeque},
    sync::Arc,
};

use jiff::{SignedDuration, Timestamp};
use schema::kinds::Kind;
use serde_json::{Value, json};

use crate::{
    api::{Call, CallContext, DeleteOptions, Propagation, Verb, format_time},
    json::{at, flag, int, items, put, text},
    resource::{find_any, resource_of_kind},
    store::{ChangeRecord, Key, Store},
};

use self::conditions::{find_condition, is_condition_true, new_condition};
pub(crate) use garbage::find_orphans;

/// Field manager of the controllers, also for the pods that they create.
const MANAGER: &str = "kube-controller-manager";
/// Manager of the status of pods.
const KUBELET: &str = "kubelet";
/// Last word of every message.
const SIMULATED: &str = "(simulated)";
/// Delay before a refused call is repeated.
const RETRY_DELAY: SignedDuration = SignedDuration::from_secs(1);

/// Result of a reconciliation: calls to make now, and the time of the next reconciliation.
#[derive(Debug, Default)]
pub(crate) struct Reconciliation {
    pub(crate) calls: Vec<Call>,
    pub(crate) next_run: Option<Timestamp>,
}

/// A controller's input.
#[derive(Clone, Copy)]
pub(crate) struct View<'a> {
    pub(crate) store: &'a Store,
    pub(crate) context: CallContext,
}

/// State of the controllers by object uid. Lost at a restart, as in the real ones.
#[derive(Debug, Default)]
pub(crate) struct Memory {
    /// Times since which a pod waits for a stage, by name of the stage.
    waiting_since: HashMap<String, HashMap<&'static str, Timestamp>>,
    /// Time of an autoscaler's last evaluation.
    evaluated: HashMap<String, Timestamp>,
    /// An autoscaler's recommendations, with their times.
    recommended: HashMap<String, Vec<(Timestamp, i64)>>,
    /// Reason why the last call for an object was refused; absent if it was accepted.
    refused: HashMap<Key, String>,
}

/// The controllers, with the objects that they must reconcile, now and later.
#[derive(Debug, Default)]
pub(crate) struct Controllers {
    queue: VecDeque<Key>,
    /// The objects in `queue`, so that none is queued twice.
    queued: HashSet<Key>,
    /// Objects to queue later, each with the time when it is due.
    timers: BTreeSet<(Timestamp, Key)>,
    memory: Memory,
}

/// Returns the calls that create the namespaces of a new cluster.
pub(crate) fn initial_namespaces() -> Vec<Call> {
    let names = ["default", "kube-system", "kube-public", "kube-node-lease"];
    names
        .into_iter()
        .map(|name| {
            let key = Key::new(resource_of_kind("Namespace"), "", name);
            Call::new(Verb::Create, &key, "kube-apiserver")
                .with_body(json!({"metadata": {"name": name}}))
        })
        .collect()
}

impl Controllers {
    /// Queues an object.
    pub(crate) fn enqueue(&mut self, key: &Key) {
        if self.queued.insert(key.clone()) {
            self.queue.push_back(key.clone());
        }
    }

    /// Queues every object that a change affects. `orphans` are the objects that lack an owner because of it.
    pub(crate) fn enqueue_affected(&mut self, change: &ChangeRecord, orphans: &[Key]) {
        self.enqueue(&change.key);

        let namespace = &change.key.namespace;
        for object in change.before.iter().chain([&change.after]) {
            items(object, "metadata.ownerReferences")
                .iter()
                .filter_map(|o| owner_key(o, namespace))
                .for_each(|k| self.enqueue(&k));
            items(object, "spec.volumes")
                .iter()
                .filter_map(|v| claims::claim_of_volume(v, namespace))
                .for_each(|k| self.enqueue(&k));
        }

        if change.removed {
            orphans.iter().for_each(|key| self.enqueue(key));
            self.enqueue(&Key::new(resource_of_kind("Namespace"), "", namespace));
            let uid = text(&change.after, "metadata.uid");
            self.memory.refused.remove(&change.key);
            self.memory.waiting_since.remove(uid);
            self.memory.evaluated.remove(uid);
            self.memory.recommended.remove(uid);
        }
    }

    /// Takes the next object to reconcile now.
    pub(crate) fn take_due(&mut self, now: Timestamp) -> Option<Key> {
        while self.timers.first().is_some_and(|(due, _)| *due <= now) {
            let (_, key) = self.timers.pop_first().expect("there is a first");
            self.enqueue(&key);
        }
        let key = self.queue.pop_front()?;
        self.queued.remove(&key);
        Some(key)
    }

    /// Returns the time of the next timer.
    pub(crate) fn next_timer(&self) -> Option<Timestamp> {
        self.timers.first().map(|(due, _)| *due)
    }

    /// Schedules the next reconciliation of an object; `refusal` is the reason if one of its calls failed.
    pub(crate) fn schedule_next(
        &mut self,
        key: &Key,
        next_run: Option<Timestamp>,
        refusal: Option<String>,
        now: Timestamp,
    ) {
        let retry = refusal.is_some().then_some(now + RETRY_DELAY);
        match refusal {
            Some(reason) => self.memory.refused.insert(key.clone(), reason),
            None => self.memory.refused.remove(key),
        };
        if let Some(due) = next_run.into_iter().chain(retry).min() {
            self.timers.insert((due, key.clone()));
        }
    }

    /// Reconciles one object.
    pub(crate) fn reconcile(
        &mut self,
        store: &Store,
        key: &Key,
        context: CallContext,
    ) -> Reconciliation {
        let view = View { store, context };
        let Some(object) = store.get(key) else {
            return Reconciliation::default();
        };
        if let Some(plan) = garbage::collect_garbage(view, key, object) {
            return plan;
        }

        let resource = key.resource();
        match resource.id {
            Kind::Pod => kubelet::reconcile(view, key, object, &mut self.memory),
            Kind::PersistentVolumeClaim => claims::reconcile(view, key, object),
            Kind::Service => service::reconcile(key, object),
            Kind::Deployment => deployment::reconcile(view, key, object),
            Kind::StatefulSet => stateful_set::reconcile(view, key, object),
            Kind::Job => job::reconcile(view, key, object),
            Kind::CronJob => cron_job::reconcile(view, key, object),
            Kind::HorizontalPodAutoscaler => {
                autoscaler::reconcile(view, key, object, &mut self.memory)
            }
            Kind::PodDisruptionBudget => disruption_budget::reconcile(view, key, object),
            Kind::Other if resource.is("Namespace") => namespace::reconcile(view, key, object),
            Kind::ReplicaSet => replica_set::reconcile(view, key, object, &self.memory),
            Kind::DaemonSet => daemon_set::reconcile(view, key, object),
            Kind::Other if resource.is(schema::other_kinds::DEFINITION) => {
                definition::reconcile(view, key, object)
            }
            Kind::Other if resource.is("Event") => garbage::expire_event(view, key, object),
            Kind::ConfigMap
            | Kind::Ingress
            | Kind::NetworkPolicy
            | Kind::Role
            | Kind::RoleBinding
            | Kind::Secret
            | Kind::ServiceAccount
            | Kind::Other => Reconciliation::default(),
        }
    }
}

/// Returns the key of an owner, unless its kind is not served.
fn owner_key(reference: &Value, namespace: &str) -> Option<Key> {
    let (group, _) = schema::kinds::split_api_version(text(reference, "apiVersion"));
    let resource =
        find_any(|r| r.kind == reference["kind"] && (r.group == group || !group.contains('.')))?;
    let namespace = if resource.namespaced { namespace } else { "" };
    Some(Key::new(resource, namespace, text(reference, "name")))
}

impl Memory {
    /// Returns the time since which a pod waits for a stage. The first call records `now`.
    fn start_waiting(&mut self, uid: &str, stage: &'static str, now: Timestamp) -> Timestamp {
        *self
            .waiting_since
            .entry(uid.to_owned())
            .or_default()
            .entry(stage)
            .or_insert(now)
    }
}

impl Reconciliation {
    fn push_call(&mut self, call: Call) {
        self.calls.push(call);
    }

    /// Updates the status if it differs.
    fn set_status(&mut self, key: &Key, object: &Value, status: Value) {
        if at(object, "status") != &status {
            let mut new = object.clone();
            put(&mut new, "status", status);
            self.push_call(
                Call::new(Verb::Update, key, MANAGER)
                    .with_body(new)
                    .with_subresource("status"),
            );
        }
    }

    fn reconcile_at(&mut self, at: Timestamp) {
        self.next_run = Some(self.next_run.map_or(at, |current| current.min(at)));
    }
}

impl<'a> View<'a> {
    fn now(&self) -> Timestamp {
        self.context.now
    }

    /// Returns the objects of a kind that the object with this uid controls, sorted by name.
    fn controlled_objects(&self, kind: &str, uid: &str) -> Vec<(&'a Key, &'a Arc<Value>)> {
        let mut dependents = self.store.list_dependents(resource_of_kind(kind), uid);
        dependents.retain(|(_, object)| {
            let mut owners = items(object, "metadata.ownerReferences").iter();
            owners.any(|o| text(o, "uid") == uid && flag(o, "controller"))
        });
        dependents
    }
}

/// Returns the owner reference for objects that a controller creates.
fn controller_reference(key: &Key, object: &Value) -> Value {
    json!([{
        "apiVersion": key.resource().api_version(), "kind": key.resource().kind, "name": text(object, "metadata.name"),
        "uid": text(object, "metadata.uid"), "controller": true, "blockOwnerDeletion": true,
    }])
}

/// Returns a deletion with the object's uid as a precondition.
fn delete_object(key: &Key, object: &Value) -> Call {
    let deletion = DeleteOptions::with_uid(text(object, "metadata.uid"), Propagation::Background);
    Call::new(Verb::Delete(deletion), key, MANAGER)
}

/// Returns an update that removes a finalizer, if the object has it.
fn remove_finalizer(key: &Key, object: &Value, finalizer: &str) -> Option<Call> {
    let mut list = items(object, "metadata.finalizers").to_vec();
    let before = list.len();
    list.retain(|f| f != finalizer);
    if list.len() == before {
        return None;
    }
    let mut new = object.clone();
    put(&mut new, "metadata.finalizers", list);
    Some(Call::new(Verb::Update, key, MANAGER).with_body(new))
}

/// Returns true if an object is being deleted.
fn is_terminating(object: &Value) -> bool {
    !text(object, "metadata.deletionTimestamp").is_empty()
}

/// Parses a time in Kubernetes' format.
fn parse_time(object: &Value, path: &str) -> Option<Timestamp> {
    text(object, path).parse().ok()
}

/// Returns the time after a duration that a user may have chosen, or the latest possible time if that is earlier.
fn time_after(time: Timestamp, duration: SignedDuration) -> Timestamp {
    time.checked_add(duration).unwrap_or(Timestamp::MAX)
}

/// Returns a call that reports an event about an object. A repeated event is counted.
fn report_event(
    view: View,
    about: (&Key, &Value),
    kind: &str,
    (reason, message): (&str, &str),
    source: &str,
) -> Call {
    let (key, object) = about;
    let uid = text(object, "metadata.uid");
    let now = format_time(view.now());
    let name = format!(
        "{}.{}",
        key.name,
        crate::api::derive_suffix(&format!("{uid}{reason}{message}"))
    );
    let event_key = Key::new(resource_of_kind("Event"), &key.namespace, &name);

    if let Some(earlier) = view.store.get(&event_key) {
        let mut event = Value::clone(earlier);
        put(&mut event, "count", int(earlier, "count", 1) + 1);
        put(&mut event, "lastTimestamp", now);
        return Call::new(Verb::Update, &event_key, source).with_body(event);
    }

    let involved = json!({
        "kind": key.resource().kind, "apiVersion": key.resource().api_version(), "namespace": &*key.namespace,
        "name": &*key.name, "uid": uid,
    });
    let body = json!({
        "metadata": {"name": name, "namespace": &*key.namespace}, "involvedObject": involved, "type": kind,
        "reason": reason, "message": format!("{message} {SIMULATED}"), "count": 1, "firstTimestamp": now,
        "lastTimestamp": now, "source": {"component": source}, "reportingComponent": source, "reportingInstance": "",
    });
    Call::new(Verb::Create, &event_key, source).with_body(body)
}
