//! Watches the objects of all tasks, with one watch per kind, in all namespaces or some. Reports tasks whose objects
//! were edited, were deleted or changed their health, so that these tasks are checked early. Records the ends of Jobs,
//! and the times of pods.

mod all_kinds;
mod applied_kinds;
mod index;
#[cfg(test)]
mod tests;

use std::time::Duration;

pub(crate) use applied_kinds::AppliedKinds;
use back_off::Backoff;
use futures::{StreamExt as _, future::join_all, stream::FuturesUnordered};
use index::HealthIndex;
use jiff::Timestamp;
use schema::kinds::{ALLOWED_KINDS, AllowedKind, Kind};
use task_model::{ExtraKind, TaskKey};
use tokio::sync::mpsc::Sender;
use tokio_util::sync::CancellationToken;

use crate::{
    Engine,
    api::{Accept, Api, Call, Error, Refusal, SendDeadline, all_namespaces_path, collection_path},
    object_watch::{ObjectWatch, WatchLimits, WatchUpdate},
    pod_times::{PodTimes, WatchedPods},
    task::{OTHER_OBJECTS, WATCHED_OBJECTS},
    view,
};

/// Time after which the API server closes a watch.
const STREAM_DURATION: Duration = Duration::from_mins(10);
/// Longest silence on a healthy watch, on which the API server sends a bookmark about once a minute. After this time,
/// the connection counts as dead.
const MAX_SILENCE: Duration = Duration::from_secs(150);
/// Pauses before a broken watch is opened again.
const RETRY_BACKOFF: Backoff =
    Backoff::new(Duration::from_millis(500), Duration::from_secs(30)).with_jitter();

impl Engine {
    /// Watches the kinds that every task may contain, until `shutdown`. Sends the keys of tasks whose objects
    /// changed. While the channel is full the watches wait, so that no change is lost.
    pub async fn watch(
        &self,
        namespaces: &[String],
        changed: Sender<TaskKey>,
        shutdown: CancellationToken,
    ) {
        let running = ALLOWED_KINDS
            .iter()
            .map(|kind| self.watch_kind(kind, select_watched(kind), namespaces, None, &changed));
        // Every replica gets every event, and `join_all` would poll the watches of all kinds for each.
        shutdown
            .run_until_cancelled(running.collect::<FuturesUnordered<_>>().count())
            .await;
    }

    /// Watches a kind that only some tenants may use, in its preferred version. Ends only if the version is unknown.
    pub async fn watch_extra_kind(
        &self,
        kind: &ExtraKind,
        namespaces: &[String],
        changed: Sender<TaskKey>,
    ) {
        let Some(api_version) = kind.api_versions.first() else {
            return;
        };
        let kind = manifests::intern_kind(api_version, kind);
        self.watch_kind(kind, select_watched(kind), namespaces, None, &changed)
            .await;
    }

    /// Measures the pods of a namespace that [`Engine::watch`] does not see, because the operators of extra kinds need
    /// not pass Marea's labels on. Never ends if pods are measured.
    pub async fn watch_other_pods(&self, namespace: String, changed: Sender<TaskKey>) {
        if self.pod_times.is_none() {
            return;
        }

        let namespaces = [namespace];
        join_all(OTHER_OBJECTS.into_iter().map(|selector| {
            self.watch_kind(
                Kind::Pod.definition(),
                selector,
                &namespaces,
                None,
                &changed,
            )
        }))
        .await;
    }

    /// Watches as the process itself, or as the user `run_as`. Only the first measures pods.
    async fn watch_kind(
        &self,
        kind: &'static AllowedKind,
        selector: &'static str,
        namespaces: &[String],
        run_as: Option<&str>,
        changed: &Sender<TaskKey>,
    ) {
        let response_timeout = self.api.request_timeout();
        let limits = WatchLimits {
            response_timeout,
            stream_duration: STREAM_DURATION,
            max_silence: MAX_SILENCE,
        };

        let watches = watch_paths(kind, namespaces).into_iter().map(|path| {
            let index = HealthIndex::new(kind, self.finished_jobs.clone());
            let objects =
                ObjectWatch::new(self.api.client().clone(), &path, Some(selector), limits)
                    .accepting(if index.follows_health() {
                        Accept::Object
                    } else {
                        Accept::Metadata
                    });
            let objects = objects.acting_as(self.api.for_session(
                run_as,
                SendDeadline::unlimited(),
                Duration::ZERO,
            ));

            let pods = if kind.id == Kind::Pod && run_as.is_none() {
                self.pod_times.as_ref().map(PodTimes::add_watch)
            } else {
                None
            };
            let watch = HealthWatch {
                api: self.api.clone(),
                run_as: run_as.map(str::to_owned),
                path,
                selector,
                objects,
                index,
                pods,
                changed: changed.clone(),
            };
            watch.run(kind.kind)
        });

        join_all(watches).await;
    }
}

/// Returns the label selector for the objects of tasks. The ReplicaSets of Deployments only inherit the task's label.
fn select_watched(kind: &AllowedKind) -> &'static str {
    if kind.id == Kind::ReplicaSet {
        "marea.dev/task,!pod-template-hash"
    } else {
        WATCHED_OBJECTS
    }
}

fn watch_paths(kind: &AllowedKind, namespaces: &[String]) -> Vec<String> {
    match namespaces {
        [] => vec![all_namespaces_path(kind)],
        some => some
            .iter()
            .map(|namespace| collection_path(kind, namespace))
            .collect(),
    }
}

/// Watch of a kind, in a namespace or in all namespaces.
struct HealthWatch {
    api: Api,
    run_as: Option<String>,
    path: String,
    selector: &'static str,
    objects: ObjectWatch,
    index: HealthIndex,
    /// Only for pods that are measured.
    pods: Option<WatchedPods>,
    changed: Sender<TaskKey>,
}

impl HealthWatch {
    async fn run(mut self, kind: &str) {
        let mut backoff = RETRY_BACKOFF;
        loop {
            let Err(error) = self.follow_stream(kind).await else {
                backoff.reset();
                continue;
            };

            if let Some(pods) = &self.pods {
                pods.mark_blind(Timestamp::now());
                // After a list, the clock of running pods continues even if nothing changes.
                self.objects.list_again();
            }

            if backoff.is_at_start() {
                tracing::warn!(kind, %error, "watch failed; opening it again");
            }
            let asked = error
                .refusal()
                .and_then(Refusal::requested_pause)
                .unwrap_or_default();
            tokio::time::sleep(asked + backoff.next_pause()).await;
        }
    }

    /// Reports changed tasks until a stream ends.
    async fn follow_stream(&mut self, kind: &str) -> Result<(), Error> {
        loop {
            let update = self.objects.next_update().await?;
            match (&self.pods, &update) {
                (Some(pods), WatchUpdate::Set(pod)) => pods.set_pod(pod, Timestamp::now()),
                (Some(pods), WatchUpdate::Removed(pod)) => pods.remove_pod(pod, Timestamp::now()),
                _ => {}
            }

            match update {
                WatchUpdate::ListNeeded => self.list_objects().await?,
                WatchUpdate::Set(object) => {
                    report_tasks(self.index.set_object(&object), &self.changed).await
                }
                WatchUpdate::Removed(object) => {
                    report_tasks(self.index.remove_object(&object), &self.changed).await
                }
                WatchUpdate::Ended(interruption) => {
                    if let Some(error) = interruption {
                        tracing::info!(kind, %error, "watch interrupted; opening it again");
                    }
                    return Ok(());
                }
            }
        }
    }

    async fn list_objects(&mut self) -> Result<(), Error> {
        let session = self.api.for_session(
            self.run_as.as_deref(),
            SendDeadline::unlimited(),
            Duration::from_secs(10),
        );
        let accept = if self.index.follows_health() {
            Accept::Object
        } else {
            Accept::MetadataList
        };
        let call = Call::get(&self.path, &[("labelSelector", self.selector)], accept);
        let list = session.send(&call).await?.body;

        if let Some(pods) = &self.pods {
            pods.replace_pods(view::list(&list, "/items"), Timestamp::now());
        }
        report_tasks(
            self.index.replace(view::list(&list, "/items")),
            &self.changed,
        )
        .await;
        self.objects
            .resume_from(view::text(&list, "/metadata/resourceVersion").to_owned());
        Ok(())
    }
}

async fn report_tasks(tasks: impl IntoIterator<Item = TaskKey>, changed: &Sender<TaskKey>) {
    for task in tasks {
        // An error means that the receiver is gone, because the process is stopping.
        let _stopping = changed.send(task).await;
    }
}
