//! Applies a revision and waits until it is healthy.

use cluster::{Observation, StepError, Verdict};
use domain::{ObjectRef, Outcome, Problem, Rendered, problem, record::Ending};
use messaging::HandlerError;
use tasks::{create_outcome, create_start_body};

use super::{Next, RunningStep, supervise::RunVerdict};
use crate::{task_step::StepAction, unpruned::read_unpruned};

impl RunningStep<'_> {
    /// Applies the revision. Ends immediately if all objects are healthy.
    pub(super) async fn apply(mut self) -> Result<Next, HandlerError> {
        let rendered = self.rendered_objects()?;
        let earlier = read_unpruned(self.history, self.step.revision).await?;
        match self.session.find_prune_problem(&rendered, &earlier, &self.command.options).await {
            Ok(None) => {}
            Ok(Some(problem)) => return self.fail_unconfirmed_prune(problem).await,
            Err(error) => return self.retry_or_fail(&error, None).await,
        }
        let copies = match self.remove_copies(&earlier).await {
            Ok(copies) => copies,
            Err(error) => return self.retry_or_fail(&error, None).await,
        };
        if self.trial.is_none() && self.asks_for_trial() && self.history.live_below(self.step.revision).await?.is_some()
        {
            if !copies.objects.is_empty() {
                self.step.unready_since = None;
                return self.wait_for_removal(copies, vec![]).await;
            }
            match Box::pin(self.plan_trial(&rendered, &earlier)).await {
                Ok(Some(trial)) => return Box::pin(self.begin_trial(trial, &rendered)).await,
                Ok(None) => {}
                Err(error) => return self.retry_or_fail(&error, Some(&rendered)).await,
            }
        }
        self.session = self.session.replacing(&rendered, &earlier);
        let (started, applier) = (self.publish(create_start_body(&rendered)), self.applier());
        let (started, applied) = tokio::join!(started, applier.apply_with_servers(&rendered, &earlier));
        started?;
        self.unpruned = Some(earlier);
        match applied {
            Ok(applied) => {
                self.restart_deadline(&applied);
                self.step.warnings = problem::limit_problems(applied.warnings);
                Box::pin(self.act_on_verdict(&rendered, applied.observation)).await
            }
            Err(error) => self.retry_or_fail(&error, Some(&rendered)).await,
        }
    }

    /// Checks the health of the revision. Applies objects again that somebody overwrote under Marea's field manager,
    /// and objects that waited for others.
    pub(super) async fn check_health(mut self) -> Result<Next, HandlerError> {
        let rendered = self.rendered_objects()?;
        match self.check_and_repair(&rendered).await {
            Ok(observation) => Box::pin(self.act_on_verdict(&rendered, observation)).await,
            Err(error) => self.retry_or_fail(&error, None).await,
        }
    }

    /// Returns the rendered objects of the revision.
    pub(super) fn rendered_objects(&self) -> Result<Rendered, HandlerError> {
        let (revision, key) = (self.step.revision, &self.step.key);
        let missing = || HandlerError::fail(format!("revision {revision} of the task {key} was not rendered"));
        self.rendered.clone().ok_or_else(missing)
    }

    /// Ends with FAILED, because pruning needs a confirmation. Nothing was written, so there is nothing to revert. A
    /// revert would also delete, without confirmation, objects that the live revision does not have.
    async fn fail_unconfirmed_prune(self, problem: Problem) -> Result<Next, HandlerError> {
        let live = self.history.live_below(self.step.revision).await?;
        self.end(Outcome { problems: vec![problem], live, ..create_outcome(Ending::Failed) }).await
    }

    /// Decides after an error of the engine: repeats the step later, or fails. `written` contains the objects that may
    /// exist already.
    async fn retry_or_fail(mut self, error: &StepError, written: Option<&Rendered>) -> Result<Next, HandlerError> {
        self.report_outage(error).await?;
        let problems = match self.plan_retry(error) {
            Ok(next) => return Ok(next),
            Err(problems) => problems,
        };
        let objects = match written {
            Some(rendered) => self.find_existing(rendered).await,
            None => vec![],
        };
        self.fail_or_revert(problems, objects).await
    }

    async fn check_and_repair(&mut self, rendered: &Rendered) -> Result<Observation, StepError> {
        let observation = self.session.check(rendered).await?;
        let Observation { overwritten, due, .. } = &observation;
        let list = |objects: &[ObjectRef]| objects.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
        if !overwritten.is_empty() {
            let (id, objects) = (self.step.key.id, list(overwritten));
            tracing::warn!(task.id = %id, objects, "objects were overwritten or deleted; applying them again");
        } else if !due.is_empty() {
            tracing::info!(task.id = %self.step.key.id, objects = list(due), "applying objects that waited for others");
        } else if !self.lacks_credentials(rendered, &observation).await? {
            return Ok(observation);
        }
        Ok(self.apply_again(rendered).await?.observation)
    }

    /// Returns true if pods may be waiting for the Secret with the credentials, which somebody deleted, or which an
    /// older version of this service did not write.
    async fn lacks_credentials(&self, rendered: &Rendered, observation: &Observation) -> Result<bool, StepError> {
        if rendered.needs.is_empty() || observation.verdict == Verdict::Healthy {
            return Ok(false);
        }
        self.session.lacks_credentials(rendered).await
    }

    /// Ends the command or continues with the next check, depending on the verdict.
    async fn act_on_verdict(mut self, rendered: &Rendered, observation: Observation) -> Result<Next, HandlerError> {
        let observation = match self.run_remaining_checks(rendered, observation).await {
            Ok(observation) => observation,
            Err(error) => return self.retry_or_fail(&error, Some(rendered)).await,
        };
        let run = Box::pin(self.supervise_run(rendered, &observation)).await;
        self.note_crashes(&observation).await;
        match run {
            RunVerdict::Failed(problem) => return self.fail_or_revert(vec![problem], observation.objects).await,
            RunVerdict::Stopped(problem) => {
                let live = self.history.live_below(self.step.revision).await?;
                return self.fail(vec![problem], observation.objects, live).await;
            }
            RunVerdict::Unknown if observation.verdict == Verdict::Healthy => {
                return Ok(Next::Step(self.step.next_step(StepAction::CheckHealth)));
            }
            RunVerdict::Unknown | RunVerdict::Starting | RunVerdict::Fine => {}
        }
        match &observation.verdict {
            Verdict::Healthy => Box::pin(self.prune_and_end(rendered, observation)).await,
            Verdict::Failed(problems) => {
                let problems = problems.clone();
                self.fail_or_revert(problems, observation.objects).await
            }
            Verdict::Pending(unready) if self.is_late(unready, &observation) => {
                let problems = unready.clone();
                self.fail_or_revert(problems, observation.objects).await
            }
            Verdict::Pending(_) => {
                self.step.jobs_version = observation.jobs_version.max(self.step.jobs_version);
                self.report_observation(&observation).await?;
                self.step.check_at = self.step.check_at.into_iter().chain(run.find_next_check()).min();
                let refused = self.delete_stuck_pods(rendered, &observation).await?;
                if !refused.is_empty() {
                    return self.fail_or_revert(refused, observation.objects).await;
                }
                Ok(Next::Step(self.step.next_step(StepAction::CheckHealth)))
            }
        }
    }

    /// Deletes stuck pods of StatefulSets whose template was corrected. Returns problems if that is forbidden.
    pub(super) async fn delete_stuck_pods(
        &self,
        rendered: &Rendered,
        observation: &Observation,
    ) -> Result<Vec<Problem>, HandlerError> {
        if !observation.waits_for("StatefulSet") {
            return Ok(vec![]);
        }
        let healthy = match self.history.live_below(self.step.revision).await? {
            Some(live) => self.history.rendered(live).await?,
            None => None,
        };
        let deleted = match self.session.delete_stuck_pods(rendered, observation, healthy.as_ref()).await {
            Ok(deleted) => deleted,
            Err(StepError::Failed(problems)) => return Ok(problems),
            // The next check tries again.
            Err(_) => vec![],
        };
        let id = self.step.key.id;
        for object in &deleted {
            tracing::info!(task.id = %id, %object, "deleted a pod of a failed revision that blocked its StatefulSet");
        }
        Ok(vec![])
    }

    /// Returns the earlier revisions whose objects may still exist.
    pub(super) async fn take_unpruned(&mut self) -> Result<Vec<Rendered>, HandlerError> {
        match self.unpruned.take() {
            Some(earlier) => Ok(earlier),
            None => Ok(read_unpruned(self.history, self.step.revision).await?),
        }
    }

    /// Prunes, then ends with DONE.
    async fn prune_and_end(mut self, rendered: &Rendered, observation: Observation) -> Result<Next, HandlerError> {
        let revision = self.step.revision;
        let earlier = self.take_unpruned().await?;
        let pruned = match self.session.prune(rendered, &earlier, &self.command.options, &observation).await {
            Ok(pruned) => pruned,
            Err(StepError::Failed(problems)) => return self.fail_or_revert(problems, observation.objects).await,
            // The revision is healthy, so prune is repeated until it succeeds.
            Err(_) => return Ok(Next::Step(self.step.next_step(StepAction::CheckHealth))),
        };
        let observation = match self.restore_replicas(rendered, &earlier, observation).await {
            Ok(Some(observation)) => observation,
            Err(StepError::Failed(problems)) => return self.fail_or_revert(problems, vec![]).await,
            Ok(None) | Err(_) => return Ok(Next::Step(self.step.next_step(StepAction::CheckHealth))),
        };
        if let Err(error) = Box::pin(self.session.dismiss_runners(rendered)).await {
            tracing::warn!(task.id = %self.step.key.id, ?error, "could not delete the workers of a complete computation");
        }
        self.unpruned = Some(earlier);
        let mut problems = pruned.warnings;
        problems.extend(observation.warnings);
        problems.extend(self.step.warnings.clone());
        let outcome = Outcome {
            problems: problem::limit_problems(problems),
            objects: observation.objects,
            observed_version: observation.resource_version,
            kept: pruned.kept,
            live: Some(revision),
            finished_jobs: observation.finished_jobs,
            ..create_outcome(Ending::Applied)
        };
        self.end(outcome).await
    }

    /// Sets the replicas of workloads in `rendered` whose autoscaler, from an earlier revision, has just been pruned.
    /// Returns the health of the objects, or none if they are not healthy yet.
    pub(super) async fn restore_replicas(
        &mut self,
        rendered: &Rendered,
        earlier: &[Rendered],
        observation: Observation,
    ) -> Result<Option<Observation>, StepError> {
        if !cluster::drops_autoscaler(rendered, earlier) {
            return Ok(Some(observation));
        }
        let applied = self.applier().apply_with_servers(rendered, earlier).await?;
        // Replaces the warning that an autoscaler controls the replicas.
        self.step.warnings = problem::limit_problems(applied.warnings);
        Ok(Some(applied.observation).filter(|observation| observation.verdict == Verdict::Healthy))
    }
}
