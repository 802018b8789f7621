//! Follows the logs of pods, including pods and containers that start later.

#[cfg(test)]
mod tests;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use back_off::Backoff;
use bytes::Bytes;
use futures::{
    StreamExt as _,
    future::ready,
    stream::{self, BoxStream, SelectAll},
};
use schema::kinds::Kind;
use serde_json::Value;
use task_model::{Health, ObjectStatus};
use tokio::{sync::Notify, time::timeout};

use super::{
    LogError, LogOptions, LogSource, MAX_CONTAINERS, describe_skipped,
    followed_container::{ContainerState, FollowedContainer},
    lines::prefix_lines,
    selection::{PodFilter, PodSelection, find_selected_pods},
};
use crate::{
    StepError,
    api::Api,
    check::Checker,
    health::{MISSING, WAITING, find_pod_problem},
    task_api::TaskApi,
    view,
};

/// Time after which the pods are listed again when a log has ended, because its pod has probably ended, too.
const MIN_LIST_INTERVAL: Duration = Duration::from_millis(500);
/// Times after which the pods are listed again. They grow while nothing changes, because many logs may be followed for
/// days.
const LIST_BACKOFF: Backoff = Backoff::new(Duration::from_secs(3), Duration::from_secs(15));

/// Identifies a container: the uid of its pod, and its name.
type ContainerKey = (String, String);

enum Event {
    /// The pods were listed again.
    Listed(Result<ListedPods, StepError>),
    /// Part of a container's log.
    Part(ContainerKey, Result<Bytes, LogError>),
    /// The log of a container has ended, perhaps only for now.
    End(ContainerKey),
}

struct ListedPods {
    pods: Vec<Value>,
    /// True if all of these pods have ended, and no others are expected.
    are_last: bool,
}

/// Lists the selected pods repeatedly.
struct PodLister {
    cluster: TaskApi,
    checker: Checker,
    selection: PodSelection,
    /// Notified when a log has ended.
    log_ended: Arc<Notify>,
    /// Times until the next list, unless a log ends earlier.
    backoff: Backoff,
    /// Highest resourceVersion of the pods that were listed last.
    version: u64,
}

struct LogFollower {
    api: Api,
    options: LogOptions,
    containers: BTreeMap<ContainerKey, FollowedContainer>,
    events: SelectAll<BoxStream<'static, Event>>,
    /// Notified when a log has ended.
    log_ended: Arc<Notify>,
    /// True as soon as there were several containers.
    has_prefix: bool,
    has_reported_skipped: bool,
}

/// Returns the lines of the selected pods until no more are expected. `pods` are the pods that exist now.
pub(super) fn follow_logs(
    cluster: TaskApi,
    checker: Checker,
    selection: PodSelection,
    options: &LogOptions,
    pods: &[Value],
) -> BoxStream<'static, Bytes> {
    let mut follower = LogFollower::new(cluster.api.clone(), options.clone());
    let skipped = follower.open_logs(pods, Some(options.tail));

    let log_ended = follower.log_ended.clone();
    let lister = PodLister {
        cluster,
        checker,
        selection,
        log_ended,
        backoff: LIST_BACKOFF,
        version: 0,
    };
    let lists = stream::unfold(lister, |mut lister| async move {
        Some((Event::Listed(lister.list_pods().await), lister))
    });
    follower.events.push(lists.boxed());

    let lines = stream::unfold(follower, |mut follower| async move {
        Some((follower.next_lines().await?, follower))
    });
    stream::iter(skipped).chain(lines).boxed()
}

impl PodLister {
    /// Waits, and lists the pods.
    async fn list_pods(&mut self) -> Result<ListedPods, StepError> {
        tokio::time::sleep(MIN_LIST_INTERVAL).await;
        let rest = self.backoff.next_pause().saturating_sub(MIN_LIST_INTERVAL);
        let has_log_ended = timeout(rest, self.log_ended.notified()).await.is_ok();
        let listed = self.list_followed_pods().await?;
        let version = listed
            .pods
            .iter()
            .map(view::resource_version)
            .max()
            .unwrap_or_default();
        if has_log_ended || version != self.version {
            self.backoff.reset();
        }
        self.version = version;
        Ok(listed)
    }

    async fn list_followed_pods(&self) -> Result<ListedPods, StepError> {
        let pods = find_selected_pods(&self.cluster, &self.selection).await?;
        let are_last = pods
            .iter()
            .all(|pod| matches!(view::text(pod, "/status/phase"), "Succeeded" | "Failed"))
            && !self.expects_pods().await?;
        Ok(ListedPods { pods, are_last })
    }

    /// Returns true if the selected objects may still get pods. A pod that was selected by its name gets no successor.
    async fn expects_pods(&self) -> Result<bool, StepError> {
        if matches!(self.selection.filter, PodFilter::Name(_)) {
            return Ok(false);
        }
        let objects = self
            .checker
            .read_health(self.selection.objects.clone())
            .await?;
        Ok(objects.is_some_and(|objects| may_get_pods(&objects)))
    }
}

/// Returns true if objects may still get pods, although none is running.
fn may_get_pods(objects: &[ObjectStatus]) -> bool {
    if objects.iter().all(|status| status.reason == MISSING) {
        return false;
    }

    let is_job = |status: &ObjectStatus| {
        Kind::of(&status.object.api_version, &status.object.kind).can_complete()
    };
    if !objects.iter().any(is_job) {
        // An autoscaler or a schedule may start pods at any time.
        return true;
    }

    // After the last Job, nobody needs the other objects, such as workers with 0 replicas.
    let mut unfinished = objects
        .iter()
        .filter(|status| status.health == Health::Progressing);
    if objects
        .iter()
        .any(|status| status.health == Health::Degraded)
    {
        // The revision has failed. Its running Jobs continue, but no further objects are applied.
        return unfinished
            .any(|status| is_job(status) && !matches!(status.reason.as_str(), MISSING | WAITING));
    }
    unfinished.next().is_some()
}

impl LogFollower {
    fn new(api: Api, options: LogOptions) -> Self {
        Self {
            api,
            options,
            containers: BTreeMap::new(),
            events: SelectAll::new(),
            log_ended: Arc::default(),
            has_prefix: false,
            has_reported_skipped: false,
        }
    }

    /// Returns the next lines, or `None` at the end.
    async fn next_lines(&mut self) -> Option<Bytes> {
        loop {
            let lines = match self.events.next().await? {
                Event::Part(key, part) => {
                    self.read_container(&key, |container| container.add(part))
                }
                Event::End(key) => {
                    let rest = self.read_container(&key, FollowedContainer::close);
                    if self
                        .containers
                        .get(&key)
                        .is_some_and(FollowedContainer::needs_early_list)
                    {
                        self.log_ended.notify_one();
                    }
                    rest
                }
                Event::Listed(Ok(ListedPods { pods, are_last })) => {
                    let skipped = self.open_logs(&pods, None);
                    if are_last && !self.containers.values().any(|container| container.is_open) {
                        return None;
                    }
                    skipped.unwrap_or_default()
                }
                Event::Listed(Err(StepError::Failed(problems))) => {
                    self.events.clear();
                    problems
                        .iter()
                        .map(|problem| format!("({})\n", problem.message))
                        .collect::<String>()
                        .into()
                }
                // The API server does not respond. The next list may succeed.
                Event::Listed(Err(StepError::Later(_) | StepError::LeaseEnds)) => continue,
            };

            if !lines.is_empty() {
                return Some(lines);
            }
        }
    }

    /// Reads lines from a container, and adds the prefix.
    fn read_container(
        &mut self,
        key: &ContainerKey,
        read: impl FnOnce(&mut FollowedContainer) -> Vec<u8>,
    ) -> Bytes {
        let Some(container) = self.containers.get_mut(key) else {
            return Bytes::new();
        };
        let lines = read(container);
        let prefix = if self.has_prefix {
            container.source.prefix()
        } else {
            String::new()
        };
        prefix_lines(&lines, &prefix).into()
    }

    /// Opens the logs of containers that have started or restarted, and those that were interrupted. Returns the line
    /// that reports skipped containers, once.
    ///
    /// `first_tail` is the number of last lines to begin with, and `None` after the first list of pods. If a container
    /// has not started, the API server returns the reason instead of lines. Its log is opened nevertheless for the
    /// first list, and later only if its pod has a problem.
    fn open_logs(&mut self, pods: &[Value], first_tail: Option<u32>) -> Option<Bytes> {
        let mut open = self
            .containers
            .values()
            .filter(|container| container.is_open)
            .count();
        let mut existing = BTreeSet::new();
        let mut skipped = 0;

        for pod in pods {
            let has_problem = find_pod_problem(pod).is_some();
            for source in LogSource::list(pod, &self.options.container) {
                let key = (
                    view::text(pod, "/metadata/uid").to_owned(),
                    source.container.clone(),
                );
                let state = ContainerState::read(pod, &source.container);
                let tail = if state.has_started { first_tail } else { None };
                existing.insert(key.clone());
                let container = self
                    .containers
                    .entry(key.clone())
                    .or_insert_with(|| FollowedContainer::new(source, tail));

                let is_starting = !state.has_started && !has_problem;
                if !container.needs_opening(state) || is_starting && first_tail.is_none() {
                    continue;
                }
                if open == MAX_CONTAINERS {
                    skipped += 1;
                    continue;
                }

                open += 1;
                self.events
                    .push(to_events(key, container.open(self.api.clone(), state)));
            }
        }

        self.has_prefix |= self.containers.len() > 1;
        self.containers
            .retain(|key, container| container.is_open || existing.contains(key));

        let is_new = skipped > 0 && !std::mem::replace(&mut self.has_reported_skipped, true);
        if is_new {
            describe_skipped(open + skipped)
        } else {
            None
        }
    }
}

fn to_events(
    key: ContainerKey,
    log: BoxStream<'static, Result<Bytes, LogError>>,
) -> BoxStream<'static, Event> {
    let end = stream::once(ready(Event::End(key.clone())));
    log.map(move |part| Event::Part(key.clone(), part))
        .chain(end)
        .boxed()
}
