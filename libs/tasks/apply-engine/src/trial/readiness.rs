//! Finds pods of a copy that have lost their readiness. A check may miss the moment, but not its trace: the time at which
//! the pod became ready has changed.

use std::collections::BTreeSet;

use jiff::Timestamp;
use schema::kinds::Kind;
use task_model::{
    Problem,
    trial::{COPY_LABEL, TrialStep},
};

use super::{copies::name_copy, state::Trial};
use crate::{Observation, StepError, task_api::TaskApi, view};

/// Readiness of a pod of a copy.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PodReadiness {
    /// Uid of the pod.
    pub uid: String,
    /// Name of the copied Deployment.
    pub original: String,
    /// `None` if the pod is not ready.
    pub since: Option<Timestamp>,
}

/// See [`Session::read_readiness`](crate::Session::read_readiness).
pub(crate) async fn read_readiness(
    cluster: &TaskApi,
    trial: &Trial,
) -> Result<Vec<PodReadiness>, StepError> {
    if trial.step >= TrialStep::Updating {
        return Ok(vec![]);
    }

    let copies = trial.copies.iter();
    let selector = format!("{},{COPY_LABEL}", cluster.task.selector());
    let mut found = vec![];
    for namespace in copies
        .map(|copy| &copy.original.namespace)
        .collect::<BTreeSet<_>>()
    {
        let pods = cluster
            .list_selected(Kind::Pod.definition(), namespace, &selector)
            .await?
            .items;
        // Neither an eviction nor the loss of a node is the fault of a revision. The latter changes only `Ready`.
        let staying = pods.iter().filter(|pod| {
            !view::is_terminating(pod) && !view::is_true(view::condition(pod, "DisruptionTarget"))
        });
        found.extend(staying.map(|pod| {
            let ready =
                view::condition(pod, "ContainersReady").filter(|ready| ready["status"] == "True");
            PodReadiness {
                uid: view::text(pod, "/metadata/uid").to_owned(),
                original: view::label(pod, COPY_LABEL).to_owned(),
                since: ready
                    .map(|ready| view::time(ready, "/lastTransitionTime").unwrap_or_default()),
            }
        }));
    }
    Ok(found)
}

impl Trial {
    /// Remembers the pods that are ready for the first time. Returns true if there are any.
    pub fn note_readiness(&mut self, pods: &[PodReadiness]) -> bool {
        let known = self.ready_since.len();
        for (uid, since) in pods.iter().filter_map(|pod| Some((&pod.uid, pod.since?))) {
            self.ready_since.entry(uid.clone()).or_insert(since);
        }
        self.ready_since.len() > known
    }

    /// Returns an error if a pod has not been ready all the time since it first was.
    pub fn find_lost_readiness(
        &self,
        pods: &[PodReadiness],
        observation: &Observation,
    ) -> Option<Problem> {
        let lost = pods.iter().find(|pod| {
            self.ready_since
                .get(&pod.uid)
                .is_some_and(|first| pod.since != Some(*first))
        })?;

        let copy = format!("Deployment/{}", name_copy(&lost.original));
        let status = observation
            .objects
            .iter()
            .find(|status| status.object.to_string() == copy && lost.since.is_none());
        let cause = status
            .map(|status| format!(": {}", status.message))
            .unwrap_or_default();

        Some(
            Problem::error(
                "copy_lost_readiness",
                format!("a pod was ready, and then no longer{cause}"),
            )
            .on(copy),
        )
    }
}
