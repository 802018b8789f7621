//! Runs the steps of tasks. Each message requests one step, which ends with a fact or with the message of the next
//! step.

mod live_revision;
mod memory;

use std::time::Duration;

use apply_engine::{SendDeadline, Session, Task};
use async_trait::async_trait;
use bootstrap::{Context, trace};
use futures::future::BoxFuture;
use jiff::{SignedDuration, Timestamp};
use messaging::{Delivery, Handler, HandlerError, Route, topology::CLUSTER_APPLIER};
use task_history::{History, create_outcome, republish_commands};
use task_model::{Action, Command, Outcome, Problem, Rendered, TaskKey, record::Ending};
use task_services::TaskServers;
use tracing::Instrument as _;
use uuid::Uuid;

use self::memory::Memory;
use crate::{
    clusters::Clusters,
    lease::{Exclusivity, HeldLease},
    notes::{Notes, note_series, read_revert},
    owner_lookup::create_owner_lookup,
    publish::end_command,
    running_step::{Next, RunningStep},
    step_action::StepAction,
    task_step::TaskStep,
};

/// Time for which a step retries temporary errors. A delivery must be acknowledged within 60 s.
const RETRY_TIME: Duration = Duration::from_secs(12);

/// Runs the steps of tasks.
pub(crate) struct StepHandler {
    pub context: Context,
    clusters: Clusters,
    servers: TaskServers,
    /// Time after which a deletion is reported as blocked.
    blocked_after: SignedDuration,
    /// Identifies this process in leases.
    holder: String,
    memory: Memory,
}

#[async_trait]
impl Handler for StepHandler {
    async fn handle(&self, delivery: Delivery) -> Result<(), HandlerError> {
        let message = &delivery.message;
        let traceparent = message.headers.get(trace::HEADER).map(String::as_str);
        let step = TaskStep::from_message(message, self.now())?;

        let id = step.key.id;
        let revision = step.revision;
        let stage = step.action.name();
        let span = tracing::info_span!("task.step", task.id = %id, task.revision = revision, task.stage = stage);
        trace::continue_trace(&span, traceparent);

        self.run_requested_step(step, traceparent, delivery.maybe_repeated)
            .instrument(span)
            .await
    }

    async fn is_healthy(&self) -> bool {
        let records = &self.context.records;
        let states = &self.context.states;
        records.check_ready().await.is_ok()
            && states.check_ready().await.is_ok()
            && records.find_write_refusal().await.is_none()
            && states.find_write_refusal().await.is_none()
    }
}

impl StepHandler {
    pub(crate) fn new(
        context: Context,
        clusters: Clusters,
        servers: TaskServers,
        blocked_after: SignedDuration,
    ) -> Self {
        Self {
            context,
            clusters,
            servers,
            blocked_after,
            holder: Uuid::now_v7().to_string(),
            memory: Memory::default(),
        }
    }

    fn now(&self) -> Timestamp {
        self.clusters.default_engine().now()
    }

    /// Runs the step that a message requests, and publishes the next one.
    async fn run_requested_step(
        &self,
        mut step: TaskStep,
        traceparent: Option<&str>,
        maybe_repeated: bool,
    ) -> Result<(), HandlerError> {
        if step.action == StepAction::LastCheck {
            return self.run_last_check(step, traceparent).await;
        }

        if maybe_repeated {
            // The process that handled an earlier delivery may have crashed before it published the next step. So this
            // delivery begins a new series of steps. If the older series still exists, it ends by itself.
            step.series = None;
        }

        match self
            .run_step_under_lease(step, traceparent, maybe_repeated)
            .await?
        {
            Next::Step(next) => self.publish_step(next, traceparent).await,
            Next::Ended | Next::Dropped => Ok(()),
        }
    }

    /// Runs a pending step early, without publishing the next one. The message of the pending step still arrives.
    /// Unless the command has ended by then, it runs the step again and continues the series.
    pub(crate) async fn run_step_early(&self, step: TaskStep) -> Result<(), HandlerError> {
        let traceparent = None;
        let maybe_repeated = false;
        if let Next::Step(next) = self
            .run_step_under_lease(step, traceparent, maybe_repeated)
            .await?
        {
            self.memory.remember_pending(next);
        }
        Ok(())
    }

    /// Runs a step under the lease of its task, and returns what follows.
    async fn run_step_under_lease(
        &self,
        mut step: TaskStep,
        traceparent: Option<&str>,
        maybe_repeated: bool,
    ) -> Result<Next, HandlerError> {
        if self.is_finished(&step) {
            return Ok(Next::Dropped);
        }

        self.memory.add_early_results(&mut step);
        let Some(lease) = self.acquire_lease(&step.key).await? else {
            // Another process works on the task. Try again later.
            return Ok(Next::Step(step.repeat()));
        };

        let run = self.read_records_and_run(step.clone(), lease.send_until.clone(), traceparent);
        let (next, exclusivity) = lease.hold_during(run).await;
        if maybe_repeated || exclusivity == Exclusivity::InDoubt {
            self.schedule_last_check(&step, traceparent).await?;
        }

        let next = next?;
        if matches!(next, Next::Ended) {
            self.memory.remember_finished(&step);
        }
        Ok(next)
    }

    /// Reads the records of the command, runs the step, and returns what follows. Boxed, because a step's futures are
    /// large and many run concurrently, and so that the compiler checks their types once.
    fn read_records_and_run<'a>(
        &'a self,
        mut step: TaskStep,
        send_until: SendDeadline,
        traceparent: Option<&'a str>,
    ) -> BoxFuture<'a, Result<Next, HandlerError>> {
        Box::pin(async move {
            let key = step.key.clone();
            let revision = step.revision;
            let series = step.series;
            let records = &self.context.records;
            let (mut history, command, rendered, notes) = tokio::try_join!(
                self.read_history(&key, &step),
                records.read_command(&key, revision),
                records.read_rendered(&key, revision),
                Notes::read(records, &step),
            )?;

            if command.is_none() && history.is_removed(revision).await? {
                return Ok(Next::Dropped);
            }
            // Drops the step if its series is no longer the current one. A step without a series always continues,
            // because `Notes::read` does not read the current series for it.
            if notes.series.is_some_and(|current| Some(current) != series) {
                return Ok(Next::Dropped);
            }

            let existing = history.existing_records(revision);
            // If a step begins a series although its command has notes, its message was delivered or published again,
            // or the step waited for the lease of a crashed process. The command may already be reverting.
            let is_repeated = series.is_none() && existing.notes;
            let revert = if is_repeated {
                read_revert(records, &step).await?
            } else {
                notes.revert
            };
            if let Some(revert) = revert {
                step.continue_revert(revert);
            }
            if series.is_some() && existing.needs_renewal(Timestamp::now()) {
                note_series(records, &step).await?;
            }

            let Some(command) = command else {
                return Err(HandlerError::fail(format!(
                    "there is no command {revision} of the task {key}"
                )));
            };
            if command.action == Action::Delete {
                history.complete().await?;
            }

            let traceparent = command
                .traceparent
                .clone()
                .or_else(|| traceparent.map(str::to_owned));
            let Some(session) = self
                .open_session(&command, rendered.as_ref(), &history, send_until)
                .await?
            else {
                return self
                    .end_without_target(&step, &command, &history, traceparent.as_deref())
                    .await;
            };
            if rendered.is_none() && command.action != Action::Delete {
                return Err(HandlerError::fail(format!(
                    "revision {revision} of the task {key} was not rendered"
                )));
            }

            let running = RunningStep {
                context: &self.context,
                blocked_after: self.blocked_after,
                session: session
                    .with_jobs_version(step.jobs_version)
                    .with_crashes(step.crashes.clone()),
                step,
                command: &command,
                rendered: &rendered.unwrap_or_default(),
                history: &history,
                unpruned: None,
                trial: None,
                servers: &self.servers,
                traceparent: traceparent.as_deref(),
            };

            match Box::pin(running.run()).await? {
                Next::Ended => {
                    // `entrypoint` may have stored later commands and crashed before it published them. The periodic
                    // searches of status-worker (`lost_states.rs`) and entrypoint (`sweep.rs`) would publish them only
                    // after ten minutes or longer.
                    republish_commands(
                        &*self.context.bus,
                        records,
                        &key,
                        &history.unprocessed_above(revision),
                    )
                    .await?;
                    Ok(Next::Ended)
                }
                Next::Step(next) if series.is_none() => self.begin_series(next).await,
                next => Ok(next),
            }
        })
    }

    /// Reads the recent history. For an apply, also reads the previous revision, which it usually replaces.
    async fn read_history<'a>(
        &'a self,
        key: &'a TaskKey,
        step: &TaskStep,
    ) -> Result<History<'a>, blobs::Error> {
        let records = &self.context.records;
        let reading = History::read_recent(records, key, step.revision);
        if step.action != StepAction::Apply || step.revision <= 1 {
            return reading.await;
        }

        let (history, previous) =
            tokio::join!(reading, records.read_rendered(key, step.revision - 1));
        let mut history = history?;
        // After an error, a step that needs the revision reads it again.
        if let Ok(Some(previous)) = previous {
            history.remember_rendered(step.revision - 1, previous);
        }
        Ok(history)
    }

    /// Returns the lease of a task, if it is free.
    async fn acquire_lease(&self, key: &TaskKey) -> Result<Option<HeldLease>, HandlerError> {
        Ok(HeldLease::acquire(&self.context.states, key, &self.holder).await?)
    }

    /// Opens a session on the cluster of a command. Returns `None` if its target does not exist.
    async fn open_session(
        &self,
        command: &Command,
        rendered: Option<&Rendered>,
        history: &History<'_>,
        send_until: SendDeadline,
    ) -> Result<Option<Session>, HandlerError> {
        let Some(engine) = self.clusters.find_engine(command, history).await? else {
            return Ok(None);
        };

        let run_as = match rendered {
            Some(rendered) => rendered.run_as.clone(),
            // A deletion uses the account of the newest revision.
            None => history
                .newest_rendered(command.revision)
                .await?
                .and_then(|newest| newest.run_as),
        };

        let task = Task {
            key: command.key(),
            name: command.name.clone(),
        };
        let session = engine
            .session(task, run_as.as_deref(), send_until, RETRY_TIME)
            .with_options(&command.options)
            .with_owner_lookup(create_owner_lookup(&self.context.records))
            .with_stable_time_of_at_most(command.options.stable_for());

        let is_first = history
            .existing_records_below(command.revision)
            .all(|(_, existing)| !existing.rendered);
        Ok(Some(if is_first {
            session.for_first_revision()
        } else {
            session
        }))
    }

    async fn end_without_target(
        &self,
        step: &TaskStep,
        command: &Command,
        history: &History<'_>,
        traceparent: Option<&str>,
    ) -> Result<Next, HandlerError> {
        let target = &command.options.target;
        let text = format!(
            "the target `{target}` does not exist: ask an administrator for the available targets"
        );
        let problems = vec![Problem::error("unknown_target", text).at("target")];
        let outcome = Outcome {
            problems,
            ..create_outcome(Ending::Failed)
        };

        end_command(
            &self.context,
            command,
            history,
            step.started,
            &outcome,
            traceparent,
        )
        .await?;
        Ok(Next::Ended)
    }

    /// Begins a new series with this step. Other pending steps of the command end by themselves.
    async fn begin_series(&self, mut next: TaskStep) -> Result<Next, HandlerError> {
        next.series = Some(Uuid::now_v7());
        note_series(&self.context.records, &next).await?;
        Ok(Next::Step(next))
    }

    async fn publish_step(
        &self,
        next: TaskStep,
        traceparent: Option<&str>,
    ) -> Result<(), HandlerError> {
        let route = Route::Delayed(next.delay(self.now()), &CLUSTER_APPLIER);
        let message = next.to_message().with_traceparent(traceparent);

        self.memory.remember_pending(next);
        Ok(self.context.bus.publish(&route, message).await?)
    }

    /// Returns the pending step of a task, which a watch may trigger early.
    pub(crate) fn pending_step(&self, key: &TaskKey) -> Option<TaskStep> {
        self.memory.pending_step(key)
    }

    /// Returns true if this process has seen the end of the step's command.
    pub(crate) fn is_finished(&self, step: &TaskStep) -> bool {
        self.memory.is_finished(step)
    }
}
