//! Collects when the pods of tasks have started and ended, from the engine's watch.

#[cfg(test)]
mod tests;

use std::{collections::HashMap, sync::Arc, time::Duration};

use jiff::Timestamp;
use manifests::{annotations::SPOT_LABELS, read_reserved};
use parking_lot::Mutex;
use serde_json::Value;
use task_model::{TaskKey, api::Reserved};

use crate::{
    Engine, StepError,
    api::{Accept, Call, SendDeadline},
    pod_owners::find_owner,
    task::read_task_key,
    view,
};

/// A pod that has started.
#[derive(Debug, Clone, PartialEq)]
pub struct PodTime {
    /// Its uid.
    pub uid: String,
    /// The task that its labels name.
    pub task: Option<TaskKey>,
    /// Reference to the object that owns it, or null.
    pub(crate) owner: Value,
    /// Its namespace.
    pub namespace: String,
    /// Name of its node.
    pub node: String,
    /// Resources that the pod reserves.
    pub reserved: Reserved,
    /// Its creation.
    pub created: Timestamp,
    /// Time at which its node accepted it.
    pub started: Timestamp,
    /// Its end, or the last time at which it is known to have run.
    pub until: Timestamp,
    /// What `until` means.
    pub state: PodState,
    /// End of its grace period, if it is being deleted.
    deadline: Option<Timestamp>,
}

/// Whether a pod has ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PodState {
    /// It still runs.
    Running,
    /// It has disappeared without a time in its status.
    Gone,
    /// Its status has its end.
    Ended,
}

/// Pods of all watches. Cheap to clone.
#[derive(Clone, Default)]
pub(crate) struct PodTimes(Arc<Mutex<Vec<WatchedPods>>>);

/// Pods of one watch.
#[derive(Clone, Default)]
pub(crate) struct WatchedPods(Arc<Mutex<KnownPods>>);

#[derive(Default)]
struct KnownPods {
    by_uid: HashMap<String, PodTime>,
    /// Time since which the watch has been failing.
    blind_since: Option<Timestamp>,
}

impl PodTimes {
    pub(crate) fn add_watch(&self) -> WatchedPods {
        let pods = WatchedPods::default();
        self.0.lock().push(pods.clone());
        pods
    }
}

impl WatchedPods {
    pub(crate) fn set_pod(&self, pod: &Value, now: Timestamp) {
        let mut known = self.0.lock();
        known.blind_since = None;
        known
            .by_uid
            .extend(read_pod_time(pod, now).map(|time| (time.uid.clone(), time)));
    }

    pub(crate) fn remove_pod(&self, pod: &Value, now: Timestamp) {
        self.set_pod(pod, now);
        let mut known = self.0.lock();
        let time = known.by_uid.get_mut(view::text(pod, "/metadata/uid"));
        if let Some(time) = time.filter(|time| time.state == PodState::Running) {
            time.state = PodState::Gone;
        }
    }

    /// Takes a list of all pods. Those that it lacks have ended while nobody was watching.
    pub(crate) fn replace_pods(&self, pods: &[Value], now: Timestamp) {
        let mut known = self.0.lock();
        let last_seen = known.blind_since.take().unwrap_or(now);
        for time in known
            .by_uid
            .values_mut()
            .filter(|time| time.state == PodState::Running)
        {
            time.until = last_seen;
            time.state = PodState::Gone;
        }
        known.by_uid.extend(
            pods.iter()
                .filter_map(|pod| read_pod_time(pod, now))
                .map(|time| (time.uid.clone(), time)),
        );
    }

    /// Stops the clock of running pods, until the watch reports something again.
    pub(crate) fn mark_blind(&self, now: Timestamp) {
        self.0.lock().blind_since.get_or_insert(now);
    }

    fn take_times(&self, now: Timestamp) -> Vec<PodTime> {
        let mut known = self.0.lock();
        let last_seen = known.blind_since.unwrap_or(now);

        let mut times: Vec<_> = known
            .by_uid
            .extract_if(|_, time| time.state != PodState::Running)
            .map(|(_, time)| time)
            .collect();
        times.extend(known.by_uid.values().map(|time| PodTime {
            until: last_seen,
            ..time.clone()
        }));

        // A pod on a lost node stays `Running` until somebody deletes the node.
        for time in times
            .iter_mut()
            .filter(|time| time.state != PodState::Ended)
        {
            time.until = time
                .deadline
                .map_or(time.until, |deadline| time.until.min(deadline));
        }
        times
    }
}

fn read_pod_time(pod: &Value, now: Timestamp) -> Option<PodTime> {
    let started = view::time(pod, "/status/startTime")?;
    let containers = view::list(pod, "/status/initContainerStatuses")
        .iter()
        .chain(view::list(pod, "/status/containerStatuses"));
    let finished = containers
        .filter_map(|container| view::time(container, "/state/terminated/finishedAt"))
        .max();

    let (until, state) = match view::text(pod, "/status/phase") {
        "Succeeded" | "Failed" => {
            let statuses = view::list(pod, "/status/containerStatuses");
            if statuses.iter().any(has_finish_time) {
                (finished.unwrap_or(started), PodState::Ended)
            } else {
                // If the kubelet has lost the containers, they have no time.
                let changed = view::list(pod, "/status/conditions")
                    .iter()
                    .filter_map(|c| view::time(c, "/lastTransitionTime"))
                    .max();
                (finished.max(changed).unwrap_or(started), PodState::Gone)
            }
        }
        _ => (now, PodState::Running),
    };

    Some(PodTime {
        uid: view::text(pod, "/metadata/uid").to_owned(),
        task: read_task_key(pod),
        owner: find_owner(pod).clone(),
        namespace: view::text(pod, "/metadata/namespace").to_owned(),
        node: view::text(pod, "/spec/nodeName").to_owned(),
        reserved: read_reserved(pod),
        created: view::time(pod, "/metadata/creationTimestamp").unwrap_or(started),
        started,
        until,
        state,
        deadline: view::time(pod, "/metadata/deletionTimestamp"),
    })
}

fn has_finish_time(container: &Value) -> bool {
    view::time(container, "/state/terminated/finishedAt")
        .is_some_and(|time| time > Timestamp::UNIX_EPOCH)
}

impl Engine {
    /// Returns all running pods, and those that have ended since the last call. `None` if pods are not measured.
    pub fn take_pod_times(&self, now: Timestamp) -> Option<Vec<PodTime>> {
        Some(
            self.pod_times
                .as_ref()?
                .0
                .lock()
                .iter()
                .flat_map(|watch| watch.take_times(now))
                .collect(),
        )
    }

    /// Returns true while a watch of measured pods is failing.
    pub fn may_miss_pods(&self) -> bool {
        let Some(times) = &self.pod_times else {
            return false;
        };
        times
            .0
            .lock()
            .iter()
            .any(|watch| watch.0.lock().blind_since.is_some())
    }

    /// Returns true for a spot node; false if the node is gone, or may not be read.
    ///
    /// # Errors
    /// [`StepError::Later`] if the API server does not answer.
    pub async fn is_spot_node(&self, name: &str) -> Result<bool, StepError> {
        let api = self
            .api
            .for_session(None, SendDeadline::unlimited(), Duration::ZERO);
        match api
            .send(&Call::get(
                &format!("/api/v1/nodes/{name}"),
                &[],
                Accept::Metadata,
            ))
            .await
        {
            Ok(node) => Ok(SPOT_LABELS
                .iter()
                .any(|(key, value)| view::label(&node.body, key) == *value)),
            Err(error) if error.refusal().is_some() => Ok(false),
            Err(error) => Err(error.into()),
        }
    }
}
