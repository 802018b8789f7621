//! Lets a revision wait, before it writes anything, for the Jobs of earlier revisions that it would otherwise interrupt
//! or overtake: those that it replaces, and hooks under any name.

use std::collections::BTreeMap;

use manifests::is_hook;
use serde_json::Value;
use task_model::Problem;

use super::{JobAction, decide, is_due_after, may_never_end};
use crate::{
    StepError,
    api::Accept,
    apply::JOB_RUNNING,
    desired::{DesiredObject, ObjectPair, kinds_by_namespace},
    health::{self, Phase, PodData},
    observation::Pods,
    parent::Parents,
    pod_reader::PodReader,
    step_error::JOB_AWAITED,
    task_api::TaskApi,
    view,
};

/// Finds the running Jobs of earlier revisions.
pub(crate) struct Predecessors<'a> {
    pub cluster: &'a TaskApi,
    pub parents: &'a Parents,
    pub pods: &'a PodReader,
    /// False for a revert, which abandons the Jobs of the revision that it undoes.
    pub has_files: bool,
}

/// Job of the revision, and the live Job of an earlier one that it waits for.
type Wait<'a> = (&'a DesiredObject, Value);

impl Predecessors<'_> {
    /// Succeeds if no such Job runs. One whose pods cannot start does not count, because the revision may be its fix.
    ///
    /// # Errors
    /// [`StepError::Later`] while one runs, and [`StepError::Failed`] if one has to be replaced, but may never end.
    pub(crate) async fn require_ends(&self, pairs: &[ObjectPair]) -> Result<(), StepError> {
        let mut waits = self.find_replaced_jobs(pairs).await?;
        if self.has_files && !self.parents.is_first_revision {
            waits.extend(self.find_dropped_hooks(pairs).await?);
        }
        if waits.is_empty() {
            return Ok(());
        }

        let running: Vec<_> = waits
            .iter()
            .map(|(_, live)| {
                (
                    DesiredObject::from_live(view::kind(live).definition(), live),
                    Some(live.clone()),
                )
            })
            .collect();
        let pods = self.pods.read_pods(&running, &BTreeMap::new()).await?;

        let problems: Vec<_> = waits
            .iter()
            .filter(|(_, live)| !is_stuck(live, &pods))
            .map(|(desired, live)| describe_wait(desired, live))
            .collect();
        if problems.is_empty() {
            Ok(())
        } else {
            Err(StepError::Later(problems))
        }
    }

    async fn find_replaced_jobs<'a>(
        &self,
        pairs: &'a [ObjectPair],
    ) -> Result<Vec<Wait<'a>>, StepError> {
        let mut waits = vec![];
        let mut refusals = vec![];
        for (desired, live) in pairs {
            let Some(live) = live else { continue };
            if !desired.is_job() || desired.may_be_replaced() || view::job_result(live).is_some() {
                continue;
            }

            let record = if desired.has_spec_of(live) {
                None
            } else {
                self.parents.read_job_record(desired).await?
            };
            let has_to_end = match decide(desired, Some(live), record.as_ref()) {
                JobAction::Apply | JobAction::Keep => is_due_after(desired, live),
                JobAction::Replace { .. } => true,
                JobAction::Delete { .. } => self.has_files && !may_never_end(live),
                JobAction::Refuse => {
                    refusals
                        .push(desired.locate_problem(Problem::error("job_running", JOB_RUNNING)));
                    false
                }
            };
            if has_to_end {
                waits.push((desired, live.clone()));
            }
        }

        if refusals.is_empty() {
            Ok(waits)
        } else {
            Err(StepError::Failed(refusals))
        }
    }

    /// Finds the running hooks that the revision does not have, for example because their names contain the version.
    async fn find_dropped_hooks<'a>(
        &self,
        pairs: &'a [ObjectPair],
    ) -> Result<Vec<Wait<'a>>, StepError> {
        let hooks: Vec<_> = pairs
            .iter()
            .map(|(desired, _)| desired)
            .filter(|desired| {
                desired.is_job() && is_hook(&desired.manifest) && !desired.may_be_replaced()
            })
            .collect();

        let mut waits = vec![];
        for (namespace, kinds) in kinds_by_namespace(hooks.iter().copied()) {
            let Some(successor) = hooks.iter().find(|hook| hook.object.namespace == namespace)
            else {
                continue;
            };
            for kind in kinds {
                let listed = self
                    .cluster
                    .list(kind, namespace.clone(), Accept::Object)
                    .await?;
                let running = listed
                    .items
                    .into_iter()
                    .filter(|live| is_dropped_running_hook(live, pairs));
                waits.extend(running.map(|live| (*successor, live)));
            }
        }

        Ok(waits)
    }
}

fn is_dropped_running_hook(live: &Value, pairs: &[ObjectPair]) -> bool {
    let object = view::object_ref(live);
    view::is_job(live)
        && is_hook(live)
        && view::controller(live).is_none()
        && view::job_result(live).is_none()
        && !may_never_end(live)
        && pairs.iter().all(|(desired, _)| desired.object != object)
}

/// Returns true if no container of a Job runs, and it is known what keeps them from starting.
fn is_stuck(live: &Value, pods: &Pods) -> bool {
    let own = pods.live.iter().filter(|pod| health::belongs_to(pod, live));
    let mut containers = own.flat_map(|pod| view::list(pod, "/status/containerStatuses"));
    if containers.any(|container| container["state"]["running"].is_object()) {
        return false;
    }

    let data = PodData {
        pods: &pods.live,
        events: &pods.events,
        stable_time: pods.stable_time,
        now: pods.now,
    };
    let assessment = health::assess_with(live, &data);
    let has_obstacle = assessment.phase != Phase::Unbounded
        && assessment.cause.is_some_and(|cause| !cause.is_queued);
    has_obstacle || pods.refused.contains_key(&view::object_ref(live))
}

fn describe_wait(desired: &DesiredObject, live: &Value) -> Problem {
    let text = format!(
        "waits for {} of an earlier revision, which still runs; `marea.dev/replace: \"true\"` would not wait",
        view::object_ref(live)
    );
    desired.locate_problem(Problem::error(JOB_AWAITED, text))
}
