//! Reverts to the live revision after a failure.

use cluster::{Observation, Pruned, StepError, Verdict, WriteRules};
use domain::{Options, Outcome, Problem, Rendered, Revision, problem, record::Ending, status::REVERTED};
use jiff::Timestamp;
use messaging::HandlerError;
use tasks::{create_outcome, missing_tenant_problem};

use super::{Next, RunningStep};
use crate::{notes::note_revert, task_step::StepAction, unpruned::read_unpruned};

impl RunningStep<'_> {
    /// Starts a revert.
    pub(super) async fn begin_revert(mut self, to: Revision, problems: Vec<Problem>) -> Result<Next, HandlerError> {
        let since = Timestamp::now();
        self.step.action = StepAction::Revert { to, since, problems: problems.clone() };
        self.step.unready_since = Some(since);
        // The crashes of the failed revision say nothing about the live one.
        self.step.crashes.clear();
        self.session = self.session.with_crashes(vec![]).with_stable_time_of_at_most(self.command.options.stable_for());
        note_revert(&self.context.records, &self.step).await?;
        Box::pin(self.revert(to, problems)).await
    }

    /// Applies the live revision until it is healthy, then prunes the objects that only other revisions have.
    pub(super) async fn revert(mut self, to: Revision, problems: Vec<Problem>) -> Result<Next, HandlerError> {
        let Some(rendered) = self.history.rendered(to).await? else {
            let key = &self.step.key;
            return Err(HandlerError::fail(format!(
                "the live revision {to} of the task {key} has no rendered objects"
            )));
        };
        self.session = self.session.with_rules(WriteRules::new(&self.command.options, self.command.created, true));
        let earlier = read_unpruned(self.history, self.step.revision).await?;
        let unpruned: Vec<_> = self.rendered.iter().cloned().chain(earlier).collect();
        // A reverted take-over keeps its objects, with their values.
        if !self.command.options.take_over {
            self.session = self.session.replacing(&rendered, &unpruned);
        }
        let refused = self.check_rights(&rendered).await?;
        if !refused.is_empty() {
            return self.fail_revert(to, problems, refused, None).await;
        }
        match self.apply_and_check(&rendered).await {
            Ok(observation) => {
                Box::pin(self.act_on_revert_verdict(to, problems, &rendered, &unpruned, observation)).await
            }
            Err(error) => {
                self.report_outage(&error).await?;
                self.retry_or_fail_revert(to, problems, &error, None).await
            }
        }
    }

    /// Applies a revision. If it is not ready, also reads its pods, which may say why.
    pub(super) async fn apply_and_check(&mut self, rendered: &Rendered) -> Result<Observation, StepError> {
        let observation = self.apply_again(rendered).await?.observation;
        match observation.verdict {
            Verdict::Pending(_) => Box::pin(self.session.check(rendered)).await,
            Verdict::Healthy | Verdict::Failed(_) => Ok(observation),
        }
    }

    /// Returns the parts of the old revision that the tenant may no longer apply. The revert runs with the account of
    /// the failed revision.
    async fn check_rights(&self, rendered: &Rendered) -> Result<Vec<Problem>, HandlerError> {
        let Some(tenant) = self.context.access.find_tenant(&self.step.key.tenant).await? else {
            return Ok(vec![missing_tenant_problem()]);
        };
        let run_as = self.rendered.as_ref().and_then(|failed| failed.run_as.clone());
        Ok(manifests::check_rendered(&Rendered { run_as, ..rendered.clone() }, &tenant))
    }

    /// Ends the revert or continues with the next step, depending on the health of the live revision.
    async fn act_on_revert_verdict(
        mut self,
        to: Revision,
        problems: Vec<Problem>,
        rendered: &Rendered,
        unpruned: &[Rendered],
        observation: Observation,
    ) -> Result<Next, HandlerError> {
        match &observation.verdict {
            Verdict::Healthy => Box::pin(self.finish_revert(to, problems, rendered, unpruned, observation)).await,
            Verdict::Pending(unready) if !self.is_late(unready, &observation) => {
                self.report_observation(&observation).await?;
                let refused = self.delete_stuck_pods(rendered, &observation).await?;
                if !refused.is_empty() {
                    return self.fail_revert(to, problems, refused, Some(observation)).await;
                }
                Ok(Next::Step(self.step.repeat()))
            }
            Verdict::Pending(revert_problems) | Verdict::Failed(revert_problems) => {
                let revert_problems = revert_problems.clone();
                self.fail_revert(to, problems, revert_problems, Some(observation)).await
            }
        }
    }

    /// Prunes the objects that only other revisions have: the failed one, and those before it whose objects may still
    /// exist. Then ends with FAILED.
    async fn finish_revert(
        mut self,
        to: Revision,
        problems: Vec<Problem>,
        rendered: &Rendered,
        unpruned: &[Rendered],
        observation: Observation,
    ) -> Result<Next, HandlerError> {
        match self.prune_other_revisions(rendered, unpruned, &observation).await {
            Ok((pruned, Some(observation))) => self.end_reverted(to, problems, pruned, observation).await,
            Ok((_, None)) => Ok(Next::Step(self.step.repeat())),
            Err(error) => self.retry_or_fail_revert(to, problems, &error, Some(observation)).await,
        }
    }

    /// Deletes all objects that only the `unpruned` revisions have, without confirmation. Returns also the health of
    /// the live revision, or none if it is not healthy yet.
    async fn prune_other_revisions(
        &mut self,
        rendered: &Rendered,
        unpruned: &[Rendered],
        observation: &Observation,
    ) -> Result<(Pruned, Option<Observation>), StepError> {
        if self.command.options.take_over {
            let text = "objects that only the failed revision has are kept, because it may have taken them over; the next \
                        revision without them deletes them";
            let warnings = vec![Problem::warning(cluster::PRUNE_HELD, text)];
            return Ok((Pruned { warnings, ..Pruned::default() }, Some(observation.clone())));
        }
        let options = Options { confirm_prune: true, ..Options::default() };
        let pruned = self.session.prune(rendered, unpruned, &options, observation).await?;
        let observation = self.restore_replicas(rendered, unpruned, observation.clone()).await?;
        Ok((pruned, observation))
    }

    /// Ends with FAILED after a complete revert.
    async fn end_reverted(
        self,
        to: Revision,
        problems: Vec<Problem>,
        pruned: Pruned,
        observation: Observation,
    ) -> Result<Next, HandlerError> {
        // Of the prune's warnings, the outcome keeps only `PRUNE_HELD`. It means that not everything was pruned, so
        // `read_unpruned` also searches the revisions before this one.
        let held = pruned.warnings.into_iter().filter(|warning| warning.code == cluster::PRUNE_HELD);
        let reverted = Problem::warning(REVERTED, format!("reverted to revision {to}"));
        let outcome = Outcome {
            problems: held.chain(problems).chain([reverted]).collect(),
            objects: observation.objects,
            observed_version: observation.resource_version,
            kept: pruned.kept,
            live: Some(to),
            finished_jobs: observation.finished_jobs,
            ..create_outcome(Ending::Reverted)
        };
        self.end(outcome).await
    }

    /// Decides after an error of the engine: repeats the step later, or fails.
    async fn retry_or_fail_revert(
        mut self,
        to: Revision,
        problems: Vec<Problem>,
        error: &StepError,
        observation: Option<Observation>,
    ) -> Result<Next, HandlerError> {
        match self.plan_retry(error) {
            Ok(next) => Ok(next),
            Err(revert_problems) => self.fail_revert(to, problems, revert_problems, observation).await,
        }
    }

    /// Ends with FAILED, because the live revision could not be applied again. `problems` are those of the failed
    /// revision.
    async fn fail_revert(
        self,
        to: Revision,
        mut problems: Vec<Problem>,
        revert_problems: Vec<Problem>,
        observation: Option<Observation>,
    ) -> Result<Next, HandlerError> {
        problems.push(Problem::error("revert_failed", format!("could not revert to revision {to}")));
        problems.extend(revert_problems);
        let objects = match (observation, &self.rendered) {
            (Some(observation), _) => observation.objects,
            (None, Some(failed)) => self.find_existing(failed).await,
            (None, None) => vec![],
        };
        let problems = problem::limit_problems(problems);
        self.end(Outcome { problems, objects, live: Some(to), ..create_outcome(Ending::Failed) }).await
    }
}
