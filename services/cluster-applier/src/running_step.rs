//! Runs one step of a command under the lease of its task: does the work of each phase and carries out the effects,
//! until [`lifecycle::advance`] says to wait or the command has ended. Makes no decisions.

mod delete;
mod reports;
mod supervise;
mod work;

use std::sync::Arc;

use apply_engine::{Observation, Session, StepError, Trial, WriteRules};
use bootstrap::{Context, state_log};
use jiff::SignedDuration;
use messaging::HandlerError;
use task_history::{History, create_fact, create_outcome, create_start_body};
use task_model::{
    Action, Command, Outcome, Rendered,
    record::Ending,
    trial::{TRIAL_NOTE, TrialStep},
};
use task_services::TaskServers;

use self::reports::Reporter;
use crate::{
    lifecycle::{self, Effect, Event, Failure, Observed, Phase, Reaction, Situation},
    notes::note_revert,
    publish::end_command,
    revision_applier::RevisionApplier,
    step_action::StepAction,
    task_step::TaskStep,
};

/// Step in progress.
pub(crate) struct RunningStep<'a> {
    pub context: &'a Context,
    /// Time after which a deletion is reported as blocked.
    pub blocked_after: SignedDuration,
    pub step: TaskStep,
    pub command: &'a Command,
    /// Rendered objects of the revision. Empty if the command deletes the task.
    pub rendered: &'a Rendered,
    pub history: &'a History<'a>,
    /// Earlier revisions whose objects may still exist, once the step has read them.
    pub unpruned: Option<Arc<[Rendered]>>,
    /// Trial of the revision, once the step has read or saved it.
    pub trial: Option<Trial>,
    pub session: Session,
    pub servers: &'a TaskServers,
    /// Trace that the facts of the step continue.
    pub traceparent: Option<&'a str>,
}

/// Continuation after a step.
#[expect(
    clippy::large_enum_variant,
    reason = "there is one per step, and most are the large variant"
)]
pub(crate) enum Next {
    /// Nothing, because the command has ended.
    Ended,
    /// Another step.
    Step(TaskStep),
    /// Nothing, because the command had ended before, or another series of steps continues.
    Dropped,
}

/// Reason why work has no result.
enum WorkError {
    /// The state machine judges these.
    Cluster(StepError),
    /// These repeat the message.
    Other(HandlerError),
}

impl From<StepError> for WorkError {
    fn from(error: StepError) -> Self {
        Self::Cluster(error)
    }
}

impl From<blobs::Error> for WorkError {
    fn from(error: blobs::Error) -> Self {
        Self::Other(error.into())
    }
}

impl From<HandlerError> for WorkError {
    fn from(error: HandlerError) -> Self {
        Self::Other(error)
    }
}

impl RunningStep<'_> {
    /// Runs the step.
    pub(crate) async fn run(mut self) -> Result<Next, HandlerError> {
        let mut phase = self.resume().await?;
        let mut refusal = None;
        loop {
            if let Phase::Ended(outcome) = &phase {
                end_command(
                    self.context,
                    self.command,
                    self.history,
                    self.step.started,
                    outcome,
                    self.traceparent,
                )
                .await?;
                return Ok(Next::Ended);
            }

            let observed = match refusal.take() {
                Some(failure) => Observed::Event(Event::Failed(failure)),
                None => Box::pin(self.observe(&phase)).await?,
            };

            let situation = Situation {
                now: self.session.now(),
                command: self.command,
                started: self.step.started,
                stable_time: self.session.stable_time().duration(),
                blocked_after: self.blocked_after,
            };
            let effects;
            (phase, effects) =
                lifecycle::advance(phase, observed, &mut self.step.deadline, &situation);
            self.step.action = phase.to_action().unwrap_or(self.step.action);

            for effect in effects {
                match effect {
                    Effect::Wait => return Ok(Next::Step(self.step.repeat())),
                    effect => refusal = Box::pin(self.carry_out(effect, &phase)).await?,
                }
                if refusal.is_some() {
                    break;
                }
            }
        }
    }

    /// Returns the phase in which the step begins.
    async fn resume(&mut self) -> Result<Phase, HandlerError> {
        let Command {
            revision,
            options,
            created,
            action,
            ..
        } = self.command;
        self.step.check_at = None;
        if let Some(outcome) = self.history.outcome(*revision).await? {
            // Its facts may not have been published.
            return Ok(Phase::Ended(outcome));
        }

        if self.history.find_superseding(*revision).await?.is_some() {
            let live = self.history.live_below(*revision).await?;
            return Ok(Phase::Ended(Outcome {
                live,
                ..create_outcome(Ending::Superseded)
            }));
        }

        let is_reverting = matches!(self.step.action, StepAction::Revert(_));
        let rules = match action {
            _ if is_reverting => WriteRules::after_failure(options, *created),
            Action::Revert { to } => WriteRules {
                unproven_since: self.history.find_unproven_time(*to).await?,
                ..WriteRules::new(options, *created, true)
            },
            _ => WriteRules::new(options, *created, false),
        };
        let stable_time = if is_reverting {
            None
        } else {
            options.stable_for()
        };
        self.session = self
            .session
            .clone()
            .with_rules(rules)
            .with_stable_time(stable_time);

        if !is_reverting && self.asks_for_trial() {
            self.trial = self
                .context
                .records
                .read_note(&self.step.key, *revision, TRIAL_NOTE)
                .await?;
        }
        if let Some(trial) = &self.trial {
            self.step.deadline.postpone_to(trial.since);
        }

        Ok(Phase::resume(
            &self.step.action,
            self.command,
            self.trial.as_ref(),
        ))
    }

    async fn observe(&mut self, phase: &Phase) -> Result<Observed, HandlerError> {
        let error = match self.do_work(phase).await {
            Ok(observed) => return Ok(observed),
            Err(WorkError::Other(error)) => return Err(error),
            Err(WorkError::Cluster(error)) => error,
        };

        if let StepError::Later(problems) = &error {
            // The cluster's answer about an object may quote its values.
            let reason = match problems.first() {
                Some(problem) if !problem.object.is_empty() => state_log::describe_problem(problem),
                problem => problem.map(ToString::to_string).unwrap_or_default(),
            };
            tracing::info!(task.id = %self.command.task, reason, "this step is not possible yet");
        }

        self.reporter().report_outage(&error).await?;
        if error.waits_for_jobs() {
            let waiting = error.list_waiting_jobs(self.rendered);
            self.reporter().report_waiting_jobs(&waiting).await?;
        }
        Ok(Observed::Error(error))
    }

    /// Returns a failure if the cluster refuses the effect.
    async fn carry_out(
        &mut self,
        effect: Effect,
        phase: &Phase,
    ) -> Result<Option<Failure>, HandlerError> {
        let Command {
            revision,
            options,
            created,
            ..
        } = self.command;

        match effect {
            Effect::PublishStart => {
                self.log_start();
                self.publish_start().await?;
            }
            Effect::SaveTrial(trial) => {
                self.context
                    .records
                    .put_note(&self.step.key, *revision, TRIAL_NOTE, &trial)
                    .await?;
                self.trial = Some(trial);
            }
            Effect::SaveRevert(revert) => {
                note_revert(&self.context.records, &self.step, revert).await?;
                // The crashes of the failed revision say nothing about the live one.
                self.step.crashes.clear();
                let session = self
                    .session
                    .clone()
                    .with_crashes(vec![])
                    .with_stable_time_of_at_most(options.stable_for());
                self.session = session.with_rules(WriteRules::after_failure(options, *created));
            }
            Effect::ReportHealth(mut observation) => {
                if let Phase::Trying(trial) = phase {
                    self.add_trial(trial, &mut observation).await?;
                }
                let is_urgent = !observation.crashes.is_empty() || self.asks_for_trial();
                self.reporter()
                    .report_observation(&observation, is_urgent)
                    .await?;
            }
            Effect::ReportCopies(copies, mut others) => {
                if let Phase::Trying(_) = phase {
                    others = self.find_existing(self.rendered).await;
                }
                self.reporter().report_copies(copies, others).await?;
            }
            Effect::ReportDeletion(objects) => self.reporter().report_deletion(&objects).await?,
            Effect::ReportBlockers {
                problems,
                objects,
                was_blocked,
            } => {
                // Counted from the command, because another DELETE begins steps that do not know the earlier reports.
                let since = created.checked_add(self.blocked_after).ok();
                self.reporter()
                    .report_blockers(problems, objects, since, was_blocked)
                    .await?;
            }
            Effect::DeleteStuckPods(observation) => {
                return self.delete_stuck_pods(observation, phase).await;
            }
            Effect::Wait => {}
        }

        Ok(None)
    }

    /// Shows the step in the status of the copies, and the workloads of the live revision next to them.
    async fn add_trial(
        &self,
        trial: &Trial,
        observation: &mut Observation,
    ) -> Result<(), HandlerError> {
        trial.show_step(&mut observation.objects);
        if trial.step < TrialStep::Updating {
            let mut old = self.read_live_revision().await?.unwrap_or_default();
            old.objects.retain(|object| {
                matches!(
                    object.manifest["kind"].as_str(),
                    Some("Deployment" | "StatefulSet")
                )
            });
            observation.objects.extend(self.find_existing(&old).await);
        }
        Ok(())
    }

    /// Deletes stuck pods of StatefulSets whose template was corrected.
    async fn delete_stuck_pods(
        &self,
        observation: Observation,
        phase: &Phase,
    ) -> Result<Option<Failure>, HandlerError> {
        if !observation.waits_for("StatefulSet") {
            return Ok(None);
        }

        let live = self.read_live_revision().await?;
        let applied = match (phase, &live) {
            (Phase::Reverting(_), Some(live)) => live,
            _ => self.rendered,
        };
        let deleted = match self
            .session
            .delete_stuck_pods(applied, &observation, live.as_ref())
            .await
        {
            Err(StepError::Failed(problems)) => {
                return Ok(Some(Failure::new(
                    problems,
                    Some(observation.objects),
                    Reaction::AsRequested,
                )));
            }
            // The next check tries again.
            deleted => deleted.unwrap_or_default(),
        };

        let id = self.command.task;
        for object in &deleted {
            tracing::info!(task.id = %id, %object, "deleted a pod of a failed revision that blocked its StatefulSet");
        }
        Ok(None)
    }

    async fn read_live_revision(&self) -> Result<Option<Rendered>, blobs::Error> {
        self.history.read_live_below(self.step.revision).await
    }

    async fn publish_start(&self) -> Result<(), HandlerError> {
        let body = create_start_body(self.rendered);
        reports::publish(
            self.context,
            self.command,
            self.session.now(),
            body,
            self.traceparent,
        )
        .await
    }

    fn log_start(&mut self) {
        if !self.step.start_logged {
            self.step.start_logged = true;
            let fact = create_fact(
                self.command,
                self.session.now(),
                create_start_body(self.rendered),
            );
            state_log::log_fact("cluster-applier", &fact, self.traceparent);
        }
    }

    fn applier(&self) -> RevisionApplier<'_> {
        let Self {
            context,
            servers,
            history,
            session,
            step,
            ..
        } = self;
        RevisionApplier {
            context,
            servers,
            history,
            session,
            key: &step.key,
            revision: step.revision,
        }
    }

    fn reporter(&mut self) -> Reporter<'_> {
        let Self {
            context,
            command,
            traceparent,
            history,
            rendered,
            ..
        } = *self;

        let is_reverting = matches!(self.step.action, StepAction::Revert(_));
        let trial_step = if is_reverting {
            None
        } else {
            self.trial.as_ref().map(|trial| trial.step)
        };

        Reporter {
            context,
            command,
            traceparent,
            history,
            rendered,
            unpruned: self.unpruned.clone(),
            session: &self.session,
            step: &mut self.step,
            now: self.session.now(),
            trial_step,
        }
    }
}
