//! Reads the pods of a task and their events, as far as the health of its objects depends on them.

use std::collections::{BTreeMap, BTreeSet};

use futures::future::try_join_all;
use serde_json::Value;

use crate::{
    StepError,
    api::Error,
    computations::is_worker,
    desired::{DesiredObject, ObjectPair},
    health::{self, Phase, PodData, StableTime},
    observation::{Crash, Pods, assess_object},
    records::{TaskNamespace, find_job_record},
    refused_pods::find_refused_pods,
    task_api::{ObjectList, TaskApi},
    view::text,
};

/// Reads pods, and judges whether they have stayed up.
pub(crate) struct PodReader {
    pub cluster: TaskApi,
    pub stable_time: StableTime,
    pub crashes: Vec<Crash>,
}

impl PodReader {
    /// Reads the pods of objects that are not ready, have failed, or have to stay up.
    pub(crate) async fn read_pods(
        &self,
        pairs: &[ObjectPair],
        task_namespaces: &BTreeMap<String, TaskNamespace>,
    ) -> Result<Pods, StepError> {
        let namespaces = pairs
            .iter()
            .filter(|(desired, live)| {
                let job = find_job_record(desired, task_namespaces);
                let assessment = assess_object(desired, live.as_ref(), job, &[]);
                desired.kind.template.is_some()
                    && (assessment.phase != Phase::Current
                        || self.has_to_stay_up(desired, live.as_ref()))
            })
            .map(|(desired, _)| desired.object.namespace.clone())
            .collect();

        let ObjectList {
            items: live,
            version,
        } = self.cluster.list_pods_with_version(namespaces).await?;
        let (refused, events) = tokio::try_join!(
            find_refused_pods(&self.cluster, pairs, &live),
            self.list_pod_warnings(&live)
        )?;

        Ok(Pods {
            live,
            version,
            refused,
            events,
            stable_time: self.stable_time,
            crashes: self.crashes.clone(),
            now: self.cluster.now(),
        })
    }

    /// Returns true if a revision could end on the status of this object, but its pods may say more.
    pub(crate) fn needs_pods_to_end(&self, (desired, live): &ObjectPair) -> bool {
        if desired.kind.template.is_none() {
            return false;
        }

        let phase = live.as_ref().map(|live| health::assess(live, &[]).phase);
        phase == Some(Phase::Failed)
            || (phase == Some(Phase::Current) && self.has_to_stay_up(desired, live.as_ref()))
    }

    /// Returns true unless the containers of a ready object still have to stay up.
    pub(crate) async fn has_stayed_up(
        &self,
        desired: &DesiredObject,
        live: Option<&Value>,
    ) -> Result<bool, StepError> {
        if !self.has_to_stay_up(desired, live) {
            return Ok(true);
        }
        let Some(live) = live else {
            return Ok(true);
        };

        let pods = self
            .cluster
            .list_pods([desired.object.namespace.clone()].into())
            .await?;
        let data = PodData {
            pods: &pods,
            events: &[],
            stable_time: self.stable_time,
            now: self.cluster.now(),
        };
        Ok(health::assess_with(live, &data).phase == Phase::Current)
    }

    fn has_to_stay_up(&self, desired: &DesiredObject, live: Option<&Value>) -> bool {
        // Only the pods of a ReplicaSet show whether they have its template.
        live.is_some_and(|live| {
            self.stable_time.applies_to(live) || desired.kind.id == schema::kinds::Kind::ReplicaSet
        }) && !is_worker(desired)
    }

    /// Lists the warnings about those pods that may have a problem which their status does not show. Sends one request
    /// per namespace, because the API server reads all of its events for any selector.
    async fn list_pod_warnings(&self, pods: &[Value]) -> Result<Vec<Value>, Error> {
        let pods = pods.iter().filter(|pod| health::needs_events(pod));
        let (namespaces, uids): (BTreeSet<_>, BTreeSet<_>) = pods
            .map(|pod| (text(pod, "/metadata/namespace"), text(pod, "/metadata/uid")))
            .unzip();
        let lists = namespaces.into_iter().map(|namespace| {
            self.cluster
                .list_events(namespace, "involvedObject.kind=Pod,type=Warning")
        });
        let events = try_join_all(lists).await?.into_iter().flatten();
        Ok(events
            .filter(|event| uids.contains(text(event, "/involvedObject/uid")))
            .collect())
    }
}
