//! Runs one step of a command under the lease of its task: chooses the action, reports progress, and decides what
//! follows.

mod apply;
mod delete;
mod end;
mod revert;
mod supervise;
mod trial;

use bootstrap::Context;
use cluster::{ApplyResult, Observation, Session, StepError, Trial, Verdict, WriteRules};
use domain::{Action, Command, FactBody, Health, ObjectStatus, Problem, Rendered, trial::TrialStep};
use jiff::{SignedDuration, Timestamp};
use messaging::{HandlerError, PublishError};
use task_services::TaskServers;
use tasks::{History, create_fact, create_progress_body};

use crate::{
    log_excerpts::save_log_excerpts,
    publish::publish_traced,
    revision_applier::RevisionApplier,
    task_servers::{describe_outage, find_outage},
    task_step::{LastReport, StepAction, TaskStep, hash_health},
};

/// Time that ready objects get beyond their stable time, because Kubernetes rounds its times.
const SETTLING_MARGIN: SignedDuration = SignedDuration::from_secs(2);

/// Deadlines of work that may be blocked.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Deadlines {
    /// Time after which a deletion is reported as blocked.
    pub deletion: SignedDuration,
    /// Time after which a blocked deletion or a last check is no longer repeated. Another DELETE resumes a deletion.
    pub give_up: SignedDuration,
}

/// Step in progress.
pub(crate) struct RunningStep<'a> {
    pub context: &'a Context,
    pub deadlines: Deadlines,
    pub step: TaskStep,
    pub command: Command,
    /// Rendered objects of the revision. None if the command deletes the task.
    pub rendered: Option<Rendered>,
    pub history: &'a History<'a>,
    /// Earlier revisions whose objects may still exist. None if the step has not read these revisions.
    pub unpruned: Option<Vec<Rendered>>,
    /// Trial of the revision, once the step has read it.
    pub trial: Option<Trial>,
    pub session: Session,
    pub servers: &'a TaskServers,
    /// Trace that the facts of the step continue.
    pub traceparent: Option<String>,
}

/// Continuation after a step.
#[expect(clippy::large_enum_variant, reason = "there is one per step, and most are the large variant")]
pub(crate) enum Next {
    /// Nothing, because the command has ended.
    Ended,
    /// Another step.
    Step(TaskStep),
    /// Nothing, because the command had ended before, another series of steps continues, or the service gave up a
    /// deletion, which a user can resume.
    Dropped,
}

impl RunningStep<'_> {
    /// Runs the step, unless the command has ended or is superseded.
    pub(crate) async fn run(mut self) -> Result<Next, HandlerError> {
        self.step.check_at = None;
        if !matches!(self.step.action, StepAction::Revert { .. }) {
            self.session = self.session.with_stable_time(self.command.options.stable_for());
        }
        let revision = self.step.revision;
        if let Some(outcome) = self.history.outcome(revision).await? {
            // Its facts may not have been published.
            return self.publish_end(outcome).await;
        }
        if self.history.find_superseding(revision).await?.is_some() {
            return self.end_superseded().await;
        }
        if self.command.action == Action::Delete {
            return self.delete().await;
        }
        if let StepAction::Revert { to, problems, .. } = self.step.action.clone() {
            return Box::pin(self.revert(to, problems)).await;
        }
        let is_revert = matches!(self.command.action, Action::Revert { .. });
        self.session = self.session.with_rules(WriteRules::new(&self.command.options, self.command.created, is_revert));
        self.read_trial().await?;
        match self.trial.take_if(|trial| trial.step < TrialStep::RemovingCopy) {
            Some(trial) => Box::pin(self.continue_trial(trial)).await,
            None if self.step.action == StepAction::CheckHealth => Box::pin(self.check_health()).await,
            None => Box::pin(self.apply()).await,
        }
    }

    fn applier(&self) -> RevisionApplier<'_> {
        let Self { context, servers, history, session, step, .. } = self;
        RevisionApplier { context, servers, history, session, key: &step.key, revision: step.revision }
    }

    /// Applies a revision again: repairs it, or writes objects that waited for others.
    async fn apply_again(&mut self, rendered: &Rendered) -> Result<ApplyResult, StepError> {
        let applied = self.applier().apply_again(rendered).await?;
        self.restart_deadline(&applied);
        Ok(applied)
    }

    /// Clears the start of the deadline if objects were written that had waited for others, so that `is_late` starts it
    /// again.
    fn restart_deadline(&mut self, applied: &ApplyResult) {
        if applied.wrote_waiting_objects {
            self.step.unready_since = None;
        }
    }

    /// Publishes a fact about the command.
    async fn publish(&self, body: FactBody) -> Result<(), PublishError> {
        let fact = create_fact(&self.command, Timestamp::now(), body);
        publish_traced(self.context, &fact, self.traceparent.as_deref()).await
    }

    /// Publishes an observation of objects that are not healthy yet.
    async fn report_observation(&mut self, observation: &Observation) -> Result<(), HandlerError> {
        self.report_progress(observation.resource_version, observation.health(), &observation.objects).await?;
        let digest = hash_health(observation.health(), &observation.objects);
        let postponed = self
            .step
            .reported
            .as_ref()
            .filter(|last| last.digest != digest && (!observation.crashes.is_empty() || self.asks_for_trial()));
        self.step.check_at = postponed.map(LastReport::expiry).into_iter().chain(observation.check_at).min();
        Ok(())
    }

    /// Saves the last lines of containers that have crashed since the last check, and remembers the crashes.
    async fn note_crashes(&mut self, observation: &Observation) {
        let has_failed = matches!(observation.verdict, Verdict::Failed(_));
        if has_failed || observation.crashes != self.step.crashes {
            Box::pin(save_log_excerpts(&self.context.records, &self.session, &self.command, observation)).await;
            self.step.crashes.clone_from(&observation.crashes);
        }
    }

    /// Shows in the status which server the task waits for.
    async fn report_outage(&mut self, error: &StepError) -> Result<(), HandlerError> {
        let Some(outage) = find_outage(error) else { return Ok(()) };
        let status = describe_outage(self.step.key.id, outage);
        // Version 0, so that every observation of the cluster replaces the report.
        self.report_progress(0, status.health, &[status]).await
    }

    /// Publishes progress if it changed and the last report is old enough.
    async fn report_progress(
        &mut self,
        observed_version: u64,
        health: Health,
        objects: &[ObjectStatus],
    ) -> Result<(), HandlerError> {
        let digest = hash_health(health, objects);
        if self.step.reported.as_ref().is_some_and(|last| last.digest == digest || last.is_fresh()) {
            return Ok(());
        }
        let now = Timestamp::now();
        self.publish(create_progress_body(observed_version, health, objects)).await?;
        self.step.reported = Some(LastReport { at: now, digest });
        Ok(())
    }

    /// Returns true if objects with a deadline have been unhealthy for too long. Also records since when they are
    /// unhealthy. The time starts again after all of them were healthy: while a Job runs for hours, a Deployment may be
    /// scaled, and needs time to become healthy again.
    ///
    /// Objects that have become ready just in time get the time for which they have to stay up.
    fn is_late(&mut self, unready: &[Problem], observation: &Observation) -> bool {
        let extra = if observation.is_settling {
            self.session.stable_time().duration() + SETTLING_MARGIN
        } else {
            SignedDuration::ZERO
        };
        let now = Timestamp::now();
        self.step.unready_since = match unready {
            [] => None,
            _ => Some(self.step.unready_since.unwrap_or(now)),
        };
        self.step.unready_since.is_some_and(|since| now - extra >= self.compute_ready_deadline(since))
    }

    /// Returns the time by which objects must be healthy.
    fn compute_ready_deadline(&self, since: Timestamp) -> Timestamp {
        since.checked_add(self.command.options.ready_deadline()).unwrap_or(Timestamp::MAX)
    }

    /// After an error of the engine, returns the next step, which repeats this one. Returns the problems instead if the
    /// error is final or the deadline has passed. If no deadline was running, for example because only Jobs were
    /// unfinished, it starts with the first failed step.
    fn plan_retry(&mut self, error: &StepError) -> Result<Next, Vec<Problem>> {
        let since = *self.step.unready_since.get_or_insert_with(Timestamp::now);
        self.plan_retry_until(self.compute_ready_deadline(since), error)
    }

    /// Does the same as [`plan_retry`](Self::plan_retry), with the given deadline.
    fn plan_retry_until(&self, deadline: Timestamp, error: &StepError) -> Result<Next, Vec<Problem>> {
        match error {
            StepError::LeaseEnds => Ok(Next::Step(self.step.repeat())),
            StepError::Later(problems) if Timestamp::now() >= deadline => Err(problems.clone()),
            StepError::Later(problems) => {
                let first = problems.first().map(ToString::to_string).unwrap_or_default();
                let id = self.step.key.id;
                tracing::info!(task.id = %id, reason = first, "this step is not possible yet; trying again later");
                Ok(Next::Step(self.step.repeat()))
            }
            StepError::Failed(problems) => Err(problems.clone()),
        }
    }
}
