//! Takes a revision through its trial and its checks.
//!
//! The note of the trial names a step before any of its objects is written. So after a crash, the next process applies
//! the same step again.

use std::collections::BTreeMap;

use cluster::{CheckRun, Observation, RemainingCopies, StepError, Trial, Verdict, find_trial_namespaces};
use domain::{
    Action, Health, ObjectStatus, Problem, Rendered, problem,
    trial::{APPROVAL_NOTE, TRIAL_NOTE, TrialStep},
};
use jiff::{SignedDuration, Timestamp};
use manifests::rollouts::read_strategy;
use messaging::HandlerError;
use tasks::create_start_body;

use super::{Next, RunningStep};
use crate::{task_servers::records_unavailable, task_step::StepAction, unpruned::read_unpruned};

/// Time between two searches for an approval.
const APPROVAL_INTERVAL: SignedDuration = SignedDuration::from_secs(5);
/// Time between two checks of copies that are being removed.
const REMOVAL_INTERVAL: SignedDuration = SignedDuration::from_secs(2);

impl RunningStep<'_> {
    /// Returns true for new files with a rollout. Reverts have no trial.
    pub(super) fn asks_for_trial(&self) -> bool {
        let mut objects = self.rendered.iter().flat_map(|rendered| &rendered.objects);
        matches!(self.command.action, Action::Apply { .. })
            && objects.any(|object| read_strategy(&object.manifest).is_some())
    }

    /// Reads the trial of the command, if it has begun. Each of its steps has the whole `ready_deadline`.
    pub(super) async fn read_trial(&mut self) -> Result<(), HandlerError> {
        if self.asks_for_trial() {
            self.trial = self.context.records.read_note(&self.step.key, self.step.revision, TRIAL_NOTE).await?;
        }
        if let Some(trial) = &self.trial {
            self.step.unready_since = self.step.unready_since.map(|since| since.max(trial.since));
        }
        Ok(())
    }

    /// Plans the trial. Fails if the cluster would refuse the revision afterwards.
    pub(super) async fn plan_trial(
        &self,
        rendered: &Rendered,
        earlier: &[Rendered],
    ) -> Result<Option<Trial>, StepError> {
        self.session.check_before_apply(rendered).await?;
        let generation =
            if rendered.needs.is_empty() { 1 } else { self.applier().read_credentials_generation().await? };
        let session = self.session.clone().with_credentials(BTreeMap::new(), generation);
        let plan = session.plan(rendered, earlier, &self.command.options).await?;
        // Without the dry run of an object, it is unknown whether its pods change.
        let errors: Vec<_> = plan.problems.iter().filter(|problem| problem.is_error()).cloned().collect();
        if errors.is_empty() { session.plan_trial(rendered, &plan).await } else { Err(StepError::Failed(errors)) }
    }

    pub(super) async fn begin_trial(self, trial: Trial, rendered: &Rendered) -> Result<Next, HandlerError> {
        self.publish(create_start_body(rendered)).await?;
        self.save_trial(&trial).await?;
        self.continue_trial(trial).await
    }

    /// Runs the steps of a trial until one has to wait.
    pub(super) async fn continue_trial(mut self, mut trial: Trial) -> Result<Next, HandlerError> {
        let rendered = self.rendered_objects()?;
        while trial.step < TrialStep::RemovingCopy {
            let mut observation = match self.apply_trial_step(&trial, &rendered).await {
                Ok(observation) => observation,
                Err(error) => {
                    return match self.plan_retry(&error) {
                        Ok(next) => Ok(next),
                        Err(problems) => self.fail_trial(problems).await,
                    };
                }
            };
            if !trial.is_applied {
                trial.is_applied = true;
                trial.since = Timestamp::now();
                self.save_trial(&trial).await?;
            }
            self.note_crashes(&observation).await;
            if let Some(problems) = self.find_trial_problems(&trial, &rendered, &observation).await? {
                return self.fail_trial(problems).await;
            }
            let end = self.find_step_end(&trial, &observation).await?;
            if end.is_none_or(|end| end > Timestamp::now()) {
                trial.show_step(&mut observation.objects);
                if trial.step < TrialStep::Updating {
                    observation.objects.extend(Box::pin(self.check_old_workloads()).await?);
                }
                observation.check_at = observation.check_at.into_iter().chain(end).min();
                self.report_observation(&observation).await?;
                return Ok(Next::Step(self.step.next_step(StepAction::CheckHealth)));
            }
            trial.advance();
            self.save_trial(&trial).await?;
        }
        self.trial = Some(trial);
        self.step.action = StepAction::CheckHealth;
        Box::pin(self.check_health()).await
    }

    /// Returns the health of the live revision's workloads, to show it next to the copies. Empty if the check fails.
    async fn check_old_workloads(&self) -> Result<Vec<ObjectStatus>, HandlerError> {
        let Some(live) = self.history.live_below(self.step.revision).await? else { return Ok(vec![]) };
        let mut old = self.history.rendered(live).await?.unwrap_or_default();
        old.objects.retain(|object| matches!(object.manifest["kind"].as_str(), Some("Deployment" | "StatefulSet")));
        Ok(self.find_existing(&old).await)
    }

    async fn save_trial(&self, trial: &Trial) -> Result<(), HandlerError> {
        Ok(self.context.records.put_note(&self.step.key, self.step.revision, TRIAL_NOTE, trial).await?)
    }

    async fn apply_trial_step(&mut self, trial: &Trial, rendered: &Rendered) -> Result<Observation, StepError> {
        let objects = trial.render_step(rendered, CheckRun::new(&self.command));
        self.session.label_old_pods(trial).await?;
        if trial.is_applied {
            let observation = self.session.check(&objects).await?;
            if observation.overwritten.is_empty() && observation.due.is_empty() {
                return Ok(observation);
            }
        }
        let mut others = read_unpruned(self.history, self.step.revision).await.map_err(records_unavailable)?;
        if trial.step == TrialStep::Updating {
            self.session = self.session.clone().replacing(rendered, &others);
        }
        // The pods of the other revisions keep their credentials.
        others.push(rendered.clone());
        let applied = self.applier().apply_with_servers(&objects, &others).await?;
        self.restart_deadline(&applied);
        self.step.warnings = problem::limit_problems(applied.warnings);
        Ok(applied.observation)
    }

    async fn find_trial_problems(
        &mut self,
        trial: &Trial,
        rendered: &Rendered,
        observation: &Observation,
    ) -> Result<Option<Vec<Problem>>, HandlerError> {
        Ok(match &observation.verdict {
            Verdict::Failed(problems) => Some(problems.clone()),
            Verdict::Pending(unready)
                if self.is_late(unready, observation) || (!unready.is_empty() && trial.has_crashed(observation)) =>
            {
                Some(unready.clone())
            }
            Verdict::Pending(_) => {
                Some(self.delete_stuck_pods(rendered, observation).await?).filter(|refused| !refused.is_empty())
            }
            Verdict::Healthy => {
                self.step.unready_since = None;
                None
            }
        })
    }

    /// Returns the time at which a healthy step ends, or at which to look for an approval again.
    async fn find_step_end(&self, trial: &Trial, observation: &Observation) -> Result<Option<Timestamp>, HandlerError> {
        if observation.verdict != Verdict::Healthy {
            return Ok(None);
        }
        let end = trial.find_step_end(observation);
        if trial.step != TrialStep::Canary {
            return Ok(end);
        }
        let approver: Option<String> =
            self.context.records.read_note(&self.step.key, self.step.revision, APPROVAL_NOTE).await?;
        let next = if approver.is_some() { trial.since } else { Timestamp::now() + APPROVAL_INTERVAL };
        Ok(end.into_iter().chain([next]).min())
    }

    /// Reverts whatever `on_failure` says: that restores the Services, and prunes objects that came with the copies.
    async fn fail_trial(self, problems: Vec<Problem>) -> Result<Next, HandlerError> {
        let problems = problem::limit_problems(problems);
        match self.history.live_below(self.step.revision).await? {
            Some(live) => Box::pin(self.begin_revert(live, problems)).await,
            None => self.fail(problems, vec![], None).await,
        }
    }

    /// Runs the checks that had no trial, once the revision is healthy. Returns the health of both together.
    pub(super) async fn run_remaining_checks(
        &mut self,
        rendered: &Rendered,
        observation: Observation,
    ) -> Result<Observation, StepError> {
        let is_due = observation.verdict == Verdict::Healthy && matches!(self.command.action, Action::Apply { .. });
        let checked = is_due.then(|| CheckRun::new(&self.command).add_remaining_checks(rendered, self.trial.as_ref()));
        let Some(checked) = checked.flatten() else { return Ok(observation) };
        let reachable = observation.find_reachable_time();
        if reachable > Timestamp::now() {
            return Ok(Observation { verdict: Verdict::Pending(vec![]), check_at: Some(reachable), ..observation });
        }
        Box::pin(self.apply_and_check(&checked)).await
    }

    /// Continues to remove the copies of this and `earlier` revisions. Sends no request if there are none.
    pub(super) async fn remove_copies(&self, earlier: &[Rendered]) -> Result<RemainingCopies, StepError> {
        let namespaces = find_trial_namespaces(self.rendered.iter().chain(earlier));
        Box::pin(self.session.remove_copies(namespaces, self.step.revision)).await
    }

    /// Shows the copies next to the `others`, and repeats the step.
    pub(super) async fn wait_for_removal(
        mut self,
        copies: RemainingCopies,
        others: Vec<ObjectStatus>,
    ) -> Result<Next, HandlerError> {
        self.report_progress(copies.resource_version, Health::Progressing, &[copies.objects, others].concat()).await?;
        self.step.check_at = Some(Timestamp::now() + REMOVAL_INTERVAL);
        Ok(Next::Step(self.step.repeat()))
    }
}
