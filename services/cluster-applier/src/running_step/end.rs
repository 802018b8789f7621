//! Ends commands.

use domain::{ObjectStatus, OnFailure, Outcome, Problem, Rendered, Revision, problem, record::Ending};
use messaging::HandlerError;
use tasks::create_outcome;

use super::{Next, RunningStep};
use crate::publish::end_command;

impl RunningStep<'_> {
    /// Ends a revision once no copy of a trial is left. Until then, the step is repeated, and finds the outcome again.
    pub(super) async fn end(mut self, mut outcome: Outcome) -> Result<Next, HandlerError> {
        let earlier = self.take_unpruned().await?;
        match self.remove_copies(&earlier).await {
            Ok(copies) if copies.objects.is_empty() => {
                outcome.observed_version = outcome.observed_version.max(copies.resource_version)
            }
            Ok(copies) => return self.wait_for_removal(copies, outcome.objects).await,
            Err(error) => {
                let problems = match self.plan_retry(&error) {
                    Ok(next) => return Ok(next),
                    Err(problems) => problems,
                };
                let warn = |cause: Problem| {
                    Problem::warning("copies_left", format!("temporary copies may be left: {}", cause.message))
                };
                outcome.problems.extend(problems.into_iter().map(warn));
            }
        }
        self.publish_end(outcome).await
    }

    /// Stores and publishes the outcome of the command.
    pub(super) async fn publish_end(self, outcome: Outcome) -> Result<Next, HandlerError> {
        let (started, traceparent) = (self.step.started, self.traceparent.as_deref());
        end_command(self.context, &self.command, started, &outcome, traceparent).await?;
        Ok(Next::Ended)
    }

    /// Ends because a later command supersedes this one: an accepted revision or a deletion.
    pub(super) async fn end_superseded(self) -> Result<Next, HandlerError> {
        let live = self.history.live_below(self.step.revision).await?;
        self.publish_end(Outcome { live, ..create_outcome(Ending::Superseded) }).await
    }

    /// Ends with FAILED, or reverts to the live revision first.
    pub(super) async fn fail_or_revert(
        self,
        problems: Vec<Problem>,
        objects: Vec<ObjectStatus>,
    ) -> Result<Next, HandlerError> {
        let live = self.history.live_below(self.step.revision).await?;
        // No revert if it is unknown whether a Job ran: a user decides whether to run it again. Objects that an
        // earlier, interrupted apply wrote stay as they are.
        let is_undecided = problems.iter().any(|p| p.code == cluster::JOB_OUTCOME_UNKNOWN);
        let reverts = self.command.options.on_failure == OnFailure::Revert && !is_undecided;
        let problems = problem::limit_problems(problems);
        match live.filter(|_| reverts) {
            // On the heap, so that the many steps without a revert do not reserve memory for one.
            Some(to) => Box::pin(self.begin_revert(to, problems)).await,
            None => self.fail(problems, objects, live).await,
        }
    }

    /// Ends with FAILED, without a revert.
    pub(super) async fn fail(
        self,
        mut problems: Vec<Problem>,
        objects: Vec<ObjectStatus>,
        live: Option<Revision>,
    ) -> Result<Next, HandlerError> {
        problems.extend(Box::pin(self.stop_computation()).await);
        self.end(Outcome { problems, objects, live, ..create_outcome(Ending::Failed) }).await
    }

    /// Stops the pods of a failed computation. Returns a warning if they may still run.
    async fn stop_computation(&self) -> Option<Problem> {
        let error = self.session.stop_computation(self.rendered.as_ref()?).await.err()?;
        tracing::warn!(task.id = %self.step.key.id, ?error, "could not stop the pods of a failed computation");
        Some(Problem::warning(
            "pods_not_stopped",
            "the pods of the computation may still run; delete the task to end them",
        ))
    }

    /// Returns the revision's objects that exist in the cluster. Empty if the check fails.
    pub(super) async fn find_existing(&self, rendered: &Rendered) -> Vec<ObjectStatus> {
        let checked = self.session.check(rendered).await;
        let exists = |status: &ObjectStatus| ![cluster::MISSING, cluster::WAITING].contains(&status.reason.as_str());
        checked.map_or_else(|_| vec![], |seen| seen.objects.into_iter().filter(exists).collect())
    }
}
