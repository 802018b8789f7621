//! Last known workloads of an environment.

use std::collections::{BTreeMap, BTreeSet, HashMap};

use jiff::{SignedDuration, Timestamp};
use version_board::{BoardClock, ControllerKind, PodFailure, RunningTrial, RunningWorkload};

use crate::objects::{ObservedCopy, ObservedPod, WorkloadKey};

#[cfg(test)]
mod tests;

/// Part of a cluster that one watch covers: a kind, in one namespace or in all.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct WatchScope {
    /// Kind. `None` for pods.
    pub kind: Option<ControllerKind>,
    /// Namespace. `None` for all.
    pub namespace: Option<Box<str>>,
}

impl WatchScope {
    fn covers(&self, namespace: &str) -> bool {
        self.namespace.as_deref().is_none_or(|own| own == namespace)
    }
}

/// Identifies a pod.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct PodKey {
    /// Namespace.
    pub namespace: Box<str>,
    /// Name.
    pub name: Box<str>,
}

/// Failure of a watch.
#[derive(Debug, Clone, Copy)]
struct WatchFailure {
    reason: &'static str,
    /// Time from which the watch counts as healthy, unless it fails again. A watch that was opened again is silent
    /// until something changes.
    until: Timestamp,
}

/// Workloads of an environment, and the state of its watches.
#[derive(Debug, Default)]
pub struct ObservedEnvironment {
    workloads: BTreeMap<WorkloadKey, RunningWorkload>,
    /// Temporary copies by their own keys.
    copies: BTreeMap<WorkloadKey, ObservedCopy>,
    /// Pods. The healthy ones of Deployments are not kept.
    pods: HashMap<PodKey, ObservedPod>,
    /// Watches of workloads that have not listed their objects yet.
    pending: BTreeSet<WatchScope>,
    failure: Option<WatchFailure>,
}

impl ObservedEnvironment {
    /// Creates an empty environment whose workloads are unknown until each scope is listed.
    pub fn new(scopes: impl IntoIterator<Item = WatchScope>) -> Self {
        Self {
            pending: scopes
                .into_iter()
                .filter(|scope| scope.kind.is_some())
                .collect(),
            ..Self::default()
        }
    }

    /// Returns true if all workloads were listed at least once.
    pub fn is_complete(&self) -> bool {
        self.pending.is_empty()
    }

    /// Returns the workloads by namespace and name.
    pub fn workloads(&self) -> impl Iterator<Item = (&WorkloadKey, &RunningWorkload)> {
        self.workloads.iter()
    }

    /// Returns the worst problem of each workload's pods.
    pub fn worst_problems(&self) -> HashMap<&WorkloadKey, PodFailure> {
        let mut worst = HashMap::new();
        for (workload, problem) in self
            .pods
            .values()
            .filter_map(|pod| Some((&pod.owner, pod.problem?)))
        {
            let known = worst.entry(workload).or_insert(problem);
            *known = (*known).max(problem);
        }
        worst
    }

    /// Replaces all workloads of a scope.
    pub fn replace_workloads(
        &mut self,
        scope: &WatchScope,
        listed: Vec<(WorkloadKey, RunningWorkload)>,
        now: Timestamp,
    ) {
        self.pending.remove(scope);
        let listed_keys: BTreeSet<_> = listed.iter().map(|(key, _)| key.clone()).collect();
        self.workloads.retain(|key, _| {
            let is_covered = Some(key.kind) == scope.kind && scope.covers(&key.namespace);
            !is_covered || listed_keys.contains(key)
        });
        for (key, workload) in listed {
            self.set_workload(key, workload, now);
        }
    }

    /// Adds or replaces a workload. Returns true if the board may change.
    pub fn set_workload(
        &mut self,
        key: WorkloadKey,
        mut workload: RunningWorkload,
        now: Timestamp,
    ) -> bool {
        // Kubernetes' own parts belong to nobody who deploys.
        if key.namespace.starts_with("kube-") {
            return false;
        }

        copy_images_of_pods(&self.pods, &key, &mut workload);
        workload.trial = find_trial(&self.copies, &key);

        let previous = self.workloads.get(&key);
        if let Some(previous) = previous.filter(|previous| previous.images == workload.images) {
            workload.images_changed = previous.images_changed.or(workload.images_changed);
            // This time also changes when only metadata does. A restart changes the spec, which the cluster has not
            // observed at first.
            if workload.is_observed {
                workload.template_changed = previous.template_changed;
            }
        }

        if !workload.is_observed || !workload.pods.are_complete() {
            let earlier =
                previous.filter(|previous| previous.template_changed == workload.template_changed);
            workload.incomplete_since = earlier
                .and_then(|previous| previous.incomplete_since)
                .or(Some(now));
        }

        let has_changed = previous != Some(&workload);
        self.workloads.insert(key, workload);
        has_changed
    }

    /// Removes a workload.
    pub fn remove_workload(&mut self, key: &WorkloadKey) -> bool {
        self.workloads.remove(key).is_some()
    }

    /// Replaces all temporary copies of a scope.
    pub fn replace_copies(&mut self, scope: &WatchScope, listed: Vec<(WorkloadKey, ObservedCopy)>) {
        self.copies
            .retain(|key, _| Some(key.kind) != scope.kind || !scope.covers(&key.namespace));
        self.copies.extend(listed);
        self.assign_trials();
    }

    /// Sets or removes a temporary copy. Returns true if the board may change.
    pub fn set_copy(&mut self, key: &WorkloadKey, copy: Option<ObservedCopy>) -> bool {
        if self.copies.get(key) == copy.as_ref() {
            return false;
        }
        match copy {
            Some(copy) => self.copies.insert(key.clone(), copy),
            None => self.copies.remove(key),
        };
        self.assign_trials();
        true
    }

    fn assign_trials(&mut self) {
        for (key, workload) in &mut self.workloads {
            workload.trial = find_trial(&self.copies, key);
        }
    }

    /// Replaces all pods of a scope.
    pub fn replace_pods(&mut self, scope: &WatchScope, listed: Vec<(PodKey, Option<ObservedPod>)>) {
        self.pods.retain(|key, _| !scope.covers(&key.namespace));
        self.pods.extend(
            listed
                .into_iter()
                .filter_map(|(key, pod)| Some((key, pod?))),
        );
        for (key, workload) in &mut self.workloads {
            copy_images_of_pods(&self.pods, key, workload);
        }
    }

    /// Sets or removes a pod. Returns true if the board may change.
    pub fn set_pod(&mut self, key: PodKey, pod: Option<ObservedPod>) -> bool {
        let known = self.pods.get(&key);
        if known == pod.as_ref() {
            return false;
        }
        let Some(owner) = pod.as_ref().or(known).map(|pod| pod.owner.clone()) else {
            return false;
        };
        match pod {
            Some(pod) => self.pods.insert(key, pod),
            None => self.pods.remove(&key),
        };
        if let Some(workload) = self.workloads.get_mut(&owner) {
            copy_images_of_pods(&self.pods, &owner, workload);
        }
        true
    }

    /// Records that a cluster cannot be read. The watch tries again after `pause`.
    pub fn set_failure(&mut self, reason: &'static str, now: Timestamp, pause: SignedDuration) {
        let until = now.checked_add(pause).unwrap_or(now);
        self.failure = Some(WatchFailure { reason, until });
    }

    /// Returns the reason why a cluster cannot be read.
    pub fn failure(&self, clock: &mut BoardClock) -> Option<&'static str> {
        let failure = self
            .failure
            .as_ref()
            .filter(|failure| !clock.has_passed(failure.until))?;
        Some(failure.reason)
    }
}

fn find_trial(
    copies: &BTreeMap<WorkloadKey, ObservedCopy>,
    original: &WorkloadKey,
) -> Option<RunningTrial> {
    copies
        .values()
        .find(|copy| copy.original == *original)
        .map(|copy| copy.trial.clone())
}

/// Gives a workload the images of its newest pod, if its template does not say what runs.
fn copy_images_of_pods(
    pods: &HashMap<PodKey, ObservedPod>,
    key: &WorkloadKey,
    workload: &mut RunningWorkload,
) {
    if !workload.has_images_of_pods {
        return;
    }

    let own = || pods.values().filter(|pod| pod.owner == *key);
    // The images decide between pods of the same second, so that all replicas choose the same.
    let Some(newest) = own().max_by_key(|&pod| (pod.created, &pod.images.images)) else {
        return;
    };

    if workload.images != newest.images.images || workload.images_changed.is_none() {
        workload.images.clone_from(&newest.images.images);
        workload.images_changed = own()
            .filter(|pod| pod.images == newest.images)
            .filter_map(|pod| pod.created)
            .min();
    }

    workload.is_main_image_known = newest.images.is_main_known;
    workload.labeled_service = workload
        .labeled_service
        .take()
        .or_else(|| newest.labeled_service.clone());
}
