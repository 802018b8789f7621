//! Watches the workloads and pods of the environments. Only reads.

use std::{fmt::Debug, time::Duration};

use apply_engine::{ApiError, ObjectWatch, WatchLimits, WatchUpdate};
use back_off::Backoff;
use futures::future::join_all;
use jiff::{SignedDuration, Timestamp};
use k8s_openapi::api::{
    apps::v1::{DaemonSet, Deployment, StatefulSet},
    core::v1::Pod,
};
use kube::{
    Client,
    api::{Api, ApiResource, GroupVersionKind, ListParams, Object},
};
use serde::de::DeserializeOwned;
use serde_json::Value;
use version_board::{ControllerKind, Name, RunningWorkload};

use crate::{
    Versions,
    environments::{EnvironmentPart, RESPONSE_TIMEOUT},
    objects::{
        ObservedCopy, PodObject, WorkloadKey, WorkloadObject, describe_copy, describe_pod,
        describe_workload, is_service,
    },
    observed_environment::{ObservedEnvironment, PodKey, WatchScope},
};

#[cfg(test)]
mod tests;

/// A stream that is still silent shortly after the API server should have closed it counts as dead.
const WATCH_LIMITS: WatchLimits = WatchLimits {
    response_timeout: RESPONSE_TIMEOUT,
    stream_duration: Duration::from_secs(120),
    max_silence: Duration::from_secs(125),
};
/// Objects per page of a list. Each may have hundreds of kilobytes before its fields are dropped.
const PAGE_SIZE: u32 = 100;
/// Pauses after failures.
const RETRY_BACKOFF: Backoff =
    Backoff::new(Duration::from_millis(250), Duration::from_secs(10)).with_jitter();
/// Pause after a refusal, because permissions seldom change.
const REFUSED_PAUSE: Duration = Duration::from_secs(60);
/// Longest time until an attempt fails. One that has not failed by then has succeeded, even if nothing changes.
const MAX_ATTEMPT_TIME: Duration = RESPONSE_TIMEOUT.saturating_add(Duration::from_secs(5));

/// Change of watched objects.
enum ObjectChange<T> {
    /// All objects of the scope.
    Replace(Vec<T>),
    Set(T),
    Remove(T),
}

/// Workload that is a service, a temporary copy, or neither.
struct WatchedWorkload {
    key: WorkloadKey,
    service: Option<RunningWorkload>,
    copy: Option<ObservedCopy>,
}

/// Reason why objects could not be listed or watched.
struct WatchFailure {
    /// HTTP status, if the API server refused a request.
    status: Option<u16>,
    text: String,
}

impl WatchFailure {
    fn is_refusal(&self) -> bool {
        matches!(self.status, Some(401 | 403))
    }
}

impl From<kube::Error> for WatchFailure {
    fn from(error: kube::Error) -> Self {
        let status = if let kube::Error::Api(status) = &error {
            Some(status.code)
        } else {
            None
        };
        Self {
            status,
            text: error.to_string(),
        }
    }
}

impl From<ApiError> for WatchFailure {
    fn from(error: ApiError) -> Self {
        let status = if let ApiError::Refused(refusal) = &error {
            Some(refusal.code)
        } else {
            None
        };
        Self {
            status,
            text: error.to_string(),
        }
    }
}

/// Part of an environment that one watch covers.
#[derive(Clone, Copy)]
struct Watch<'a> {
    versions: &'a Versions,
    part: &'a EnvironmentPart,
    client: &'a Client,
    scope: &'a WatchScope,
}

/// Lists the watches of a part.
pub fn list_scopes(part: &EnvironmentPart) -> Vec<WatchScope> {
    let namespaces = match &part.namespaces[..] {
        [] => vec![None],
        some => some
            .iter()
            .map(|namespace| Some(namespace.as_str().into()))
            .collect(),
    };
    namespaces
        .iter()
        .flat_map(|namespace| {
            let kinds = ControllerKind::ALL.into_iter().map(Some).chain([None]);
            kinds.map(|kind| WatchScope {
                kind,
                namespace: namespace.clone(),
            })
        })
        .collect()
}

/// Watches a part of an environment until the future is dropped.
pub async fn watch_part(versions: &Versions, part: &EnvironmentPart) {
    let Some(cluster) = &part.cluster else { return };

    let mut failures = 0;
    let client = loop {
        match cluster.connect().await {
            Ok(client) => break client,
            Err(error) => {
                let pause = choose_pause(&mut failures);
                if failures == 1 {
                    let error = format!("{error:#}");
                    tracing::warn!(environment = %part.name, error, "cannot connect to a cluster; retrying");
                }
                let reason = "the connection to the cluster is not set up correctly";
                versions.report_failure(&part.name, reason, pause);
                tokio::time::sleep(pause).await;
            }
        }
    };

    let scopes = list_scopes(part);
    join_all(scopes.iter().map(|scope| {
        Watch {
            versions,
            part,
            client: &client,
            scope,
        }
        .run()
    }))
    .await;
}

impl Watch<'_> {
    async fn run(self) {
        match self.scope.kind {
            Some(kind) => self.watch_workloads(kind).await,
            None => self.watch_pods().await,
        }
    }

    async fn watch_workloads(self, kind: ControllerKind) {
        let resource = match kind {
            ControllerKind::Deployment => ApiResource::erase::<Deployment>(&()),
            ControllerKind::StatefulSet => ApiResource::erase::<StatefulSet>(&()),
            ControllerKind::DaemonSet => ApiResource::erase::<DaemonSet>(&()),
            ControllerKind::Rollout => {
                ApiResource::from_gvk(&GroupVersionKind::gvk("argoproj.io", "v1alpha1", "Rollout"))
            }
        };
        self.follow(
            &resource,
            |object: WorkloadObject| WatchedWorkload {
                key: WorkloadKey::new(kind, &object.metadata),
                service: is_service(&object).then(|| describe_workload(kind, &object)),
                copy: describe_copy(kind, &object),
            },
            |environment, change| apply_workload_change(environment, self.scope, change),
        )
        .await;
    }

    async fn watch_pods(self) {
        self.follow(
            &ApiResource::erase::<Pod>(&()),
            |pod: PodObject| {
                let text = |text: &Option<String>| text.as_deref().unwrap_or_default().into();
                let key = PodKey {
                    namespace: text(&pod.metadata.namespace),
                    name: text(&pod.metadata.name),
                };
                (key, describe_pod(&pod))
            },
            |environment, change| match change {
                ObjectChange::Replace(listed) => {
                    environment.replace_pods(self.scope, listed);
                    true
                }
                ObjectChange::Set((key, pod)) => environment.set_pod(key, pod),
                ObjectChange::Remove((key, _)) => environment.set_pod(key, None),
            },
        )
        .await;
    }

    /// Applies every change of the scope's objects. `apply` returns true if the board may change.
    async fn follow<P, U, T>(
        self,
        resource: &ApiResource,
        describe: impl Fn(Object<P, U>) -> T,
        apply: impl Fn(&mut ObservedEnvironment, ObjectChange<T>) -> bool,
    ) where
        P: Clone + Debug + DeserializeOwned + Send + 'static,
        U: Clone + Debug + Default + DeserializeOwned + Send + 'static,
    {
        let client = self.client.clone();
        let api: Api<Object<P, U>> = match &self.scope.namespace {
            Some(namespace) => Api::namespaced_with(client, namespace, resource),
            None => Api::all_with(client, resource),
        };

        let create_watch =
            || ObjectWatch::new(self.client.clone(), api.resource_url(), None, WATCH_LIMITS);
        let mut watch = create_watch();
        let mut failures = 0;
        let mut has_warned = false;

        loop {
            let next = wait_for_change(&mut watch, &api, &describe).await;
            match next {
                Ok(change) => {
                    failures = 0;
                    if let Some(change) = change {
                        self.versions
                            .update_environment(&self.part.name, |environment| {
                                apply(environment, change)
                            });
                    }
                }
                Err(error) if self.is_unavailable_kind(&error) => {
                    if error.is_refusal() && !std::mem::replace(&mut has_warned, true) {
                        let environment = &self.part.name;
                        tracing::warn!(%environment, "no permission to watch Argo Rollouts; they are not on the board");
                    }
                    let none = ObjectChange::Replace(vec![]);
                    self.versions
                        .update_environment(&self.part.name, |environment| {
                            apply(environment, none)
                        });
                    tokio::time::sleep(REFUSED_PAUSE).await;
                    // A watch that continued would not list the forgotten objects again.
                    watch = create_watch();
                }
                Err(error) => self.wait_after(&error, &mut failures).await,
            }
        }
    }

    /// Returns true if the board works without the scope's kind. The simulated cluster of `marea up` answers 501 for
    /// kinds that it lacks. Real clusters have every kind but Rollouts, so another 404 comes from a proxy or a wrong
    /// URL. Roles need not allow Rollouts, and the API server checks them before it looks for the kind.
    fn is_unavailable_kind(self, error: &WatchFailure) -> bool {
        let status = error.status;
        status == Some(501)
            || (self.scope.kind == Some(ControllerKind::Rollout)
                && matches!(status, Some(403 | 404)))
    }

    /// Reports repeated failures, and waits before the next attempt.
    async fn wait_after(self, error: &WatchFailure, failures: &mut u32) {
        let is_refused = error.is_refusal();
        let retry_pause = choose_pause(failures);
        let pause = if is_refused {
            REFUSED_PAUSE
        } else {
            retry_pause
        };

        // A single failure is normal, for example when an API server restarts.
        let tolerated = if is_refused { 0 } else { 1 };
        let environment = &self.part.name;
        let kind = self.scope.kind;
        if *failures == tolerated + 1 {
            let kind = kind.map_or("Pod", ControllerKind::as_str);
            tracing::warn!(%environment, kind, error = %error.text, "cannot watch a cluster; retrying");
        }

        // Without pods, the board only lacks explanations.
        if *failures > tolerated && kind.is_some() {
            let reason = if is_refused {
                "the cluster refuses access"
            } else {
                "the cluster does not answer"
            };
            self.versions.report_failure(environment, reason, pause);
        }

        tokio::time::sleep(pause).await;
    }
}

/// Applies a change of the watched workloads, and returns whether the environment has changed.
fn apply_workload_change(
    environment: &mut ObservedEnvironment,
    scope: &WatchScope,
    change: ObjectChange<WatchedWorkload>,
) -> bool {
    match change {
        ObjectChange::Replace(listed) => {
            let copies = listed
                .iter()
                .filter_map(|one| one.copy.clone().map(|copy| (one.key.clone(), copy)));
            environment.replace_copies(scope, copies.collect());

            let services = listed
                .into_iter()
                .filter_map(|one| Some((one.key, one.service?)));
            environment.replace_workloads(scope, services.collect(), Timestamp::now());
            true
        }
        ObjectChange::Set(WatchedWorkload {
            key,
            service: Some(workload),
            ..
        }) => {
            environment.set_copy(&key, None)
                | environment.set_workload(key, workload, Timestamp::now())
        }
        ObjectChange::Set(one) => {
            environment.set_copy(&one.key, one.copy) | environment.remove_workload(&one.key)
        }
        ObjectChange::Remove(one) => {
            environment.set_copy(&one.key, None) | environment.remove_workload(&one.key)
        }
    }
}

/// Returns the next change, or `None` at the end of a healthy stream.
async fn wait_for_change<K: Clone + Debug + DeserializeOwned, T>(
    watch: &mut ObjectWatch,
    api: &Api<K>,
    describe: &impl Fn(K) -> T,
) -> Result<Option<ObjectChange<T>>, WatchFailure> {
    let began = tokio::time::Instant::now();
    let update = watch.next_update().await?;
    Ok(match update {
        WatchUpdate::ListNeeded => {
            let (listed, version) = list_objects(api, describe).await?;
            watch.resume_from(version);
            Some(ObjectChange::Replace(listed))
        }
        WatchUpdate::Set(object) => Some(ObjectChange::Set(describe(decode_object(object)?))),
        WatchUpdate::Removed(object) => {
            Some(ObjectChange::Remove(describe(decode_object(object)?)))
        }
        WatchUpdate::Ended(Some(error)) if began.elapsed() < MAX_ATTEMPT_TIME => {
            return Err(error.into());
        }
        WatchUpdate::Ended(_) => None,
    })
}

/// Returns the descriptions of all objects, and the version of the list.
async fn list_objects<K: Clone + Debug + DeserializeOwned, T>(
    api: &Api<K>,
    describe: &impl Fn(K) -> T,
) -> Result<(Vec<T>, String), WatchFailure> {
    let mut listed = Vec::new();
    let mut parameters = ListParams::default().limit(PAGE_SIZE);

    loop {
        let page = api.list(&parameters).await?;
        listed.extend(page.items.into_iter().map(describe));
        parameters.continue_token = page.metadata.continue_.filter(|token| !token.is_empty());

        if parameters.continue_token.is_none() {
            let version = page
                .metadata
                .resource_version
                .filter(|version| !version.is_empty())
                .ok_or_else(|| WatchFailure {
                    status: None,
                    text: "the list has no resourceVersion".to_owned(),
                })?;
            return Ok((listed, version));
        }
    }
}

fn decode_object<K: DeserializeOwned>(object: Value) -> Result<K, WatchFailure> {
    serde_json::from_value(object).map_err(|error| WatchFailure {
        status: None,
        text: error.to_string(),
    })
}

/// Counts a failure, and returns the pause after it.
fn choose_pause(failures: &mut u32) -> Duration {
    *failures += 1;
    RETRY_BACKOFF.pause_after(*failures - 1)
}

impl Versions {
    /// Shows a failure on the board until the next attempt would have failed, too. All tenants see the reason, so
    /// details are only logged.
    fn report_failure(&self, name: &Name, reason: &'static str, pause: Duration) {
        let pause = SignedDuration::try_from(pause + MAX_ATTEMPT_TIME).unwrap_or_default();
        self.update_environment(name, |environment| {
            environment.set_failure(reason, Timestamp::now(), pause);
            true
        });
    }
}
