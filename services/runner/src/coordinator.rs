//! Leads one start of a computation from its plan to its result. A new coordinator continues where a killed one was.

mod backlog;
mod dispatcher;
mod lease;
mod plan;
mod returns;
mod router;
mod save;
#[cfg(test)]
mod tests;
mod verdicts;

use std::{collections::HashSet, process::ExitCode, time::Duration};

use anyhow::{Result, bail};
use piece_engine::Tracker;
use piece_store::RunState;
use pieces::{
    Phase, Record, RunStatus, Step,
    format::{format_bytes, format_count},
};
use tokio::{task::spawn_blocking, time::Instant};

use self::{
    backlog::Backlog,
    dispatcher::{Dispatcher, WORKER_TIMEOUT},
    lease::Lease,
    returns::HOLD_TIME,
    router::{MAX_EARLY_DEATHS, Router},
};
use crate::{
    pace::issue_turns,
    queue::{Broker, Message},
    task::{Task, listen_for_termination},
};

/// Pause between two searches for new reports. It grows from the first to the second, so that a short run ends soon.
const POLL_INTERVALS: (Duration, Duration) =
    (Duration::from_millis(25), Duration::from_millis(200));
/// Time between two updates of the stored status and of the filed records.
const SAVE_INTERVAL: Duration = Duration::from_secs(1);
/// Time between two lines in the log.
const LOG_INTERVAL: Duration = Duration::from_secs(30);

/// Succeeds when the run has ended, however it has.
pub async fn run(task: Task) -> Result<ExitCode> {
    let terminated = listen_for_termination()?;
    let lease = Lease::new(&task.store, task.spec.start);
    let ended = tokio::select! {
        status = Box::pin(lead_alone(&task, &task, &lease)) => status.map(Some),
        never = Box::pin(issue_turns(&task)) => match never {},
        () = terminated => Ok(None),
    };
    lease.release().await;

    let Some(status) = ended? else {
        return Ok(ExitCode::FAILURE);
    };

    println!("{}; {}", status.describe_counts(), status.describe_usage());
    status
        .failures
        .iter()
        .for_each(|failure| println!("failed: {}: {}", failure.label, failure.reason));
    status
        .error
        .iter()
        .for_each(|error| eprintln!("error: {error}"));
    Ok(ExitCode::SUCCESS)
}

/// Leads the start while no other coordinator does. After a lapse of the lease, it continues from the stored state.
async fn lead_alone(task: &Task, broker: &impl Broker, lease: &Lease) -> Result<RunStatus> {
    loop {
        let Some(end) = lease.acquire().await? else {
            bail!("a later coordinator has taken over")
        };

        let lead = async {
            match task.store.read_status().await? {
                Some(status) if status.start > task.spec.start => Ok(status),
                Some(status) if status.start == task.spec.start && status.phase.has_ended() => {
                    Ok(status)
                }
                earlier => Coordinator::new(task, broker, earlier).lead().await,
            }
        };

        // On another thread, because planning keeps this one busy.
        let mut keeper = tokio::task::JoinSet::new();
        keeper.spawn(lease.clone().keep(end));
        tokio::select! {
            biased;
            _ = keeper.join_next() => eprintln!("the lease has ended; waiting for the storage"),
            status = Box::pin(lead) => return status,
        }
    }
}

struct Coordinator<'t, B: Broker> {
    task: &'t Task,
    tracker: Tracker,
    dispatcher: Dispatcher<'t, B>,
    router: Router<'t>,
    /// Reports that were read, and that are still in the inbox.
    read_reports: HashSet<String>,
    /// True if no later start may reuse a result of this one.
    is_discredited: bool,
    began: Instant,
    saved: Instant,
    logged: Instant,
}

impl<'t, B: Broker> Coordinator<'t, B> {
    fn new(task: &'t Task, broker: &'t B, earlier: Option<RunStatus>) -> Self {
        let run = &task.spec.run;
        let mut tracker = Tracker::new(
            run.name.as_str(),
            run.describe(None).show_command(),
            task.spec.start,
        );
        tracker.status.earlier = earlier.as_ref().and_then(RunStatus::to_earlier);
        let own = earlier.filter(|earlier| earlier.start == task.spec.start);
        tracker.status.workers = own.map(|own| own.workers).unwrap_or_default();

        let now = Instant::now();
        Self {
            task,
            tracker,
            dispatcher: Dispatcher::new(task, broker),
            router: Router::new(task),
            read_reports: HashSet::new(),
            is_discredited: false,
            began: now,
            saved: now,
            logged: now,
        }
    }

    fn has_ended(&self) -> bool {
        self.tracker.status.phase.has_ended()
    }

    async fn pause(&self) {
        tokio::time::sleep((self.began.elapsed() / 50).clamp(POLL_INTERVALS.0, POLL_INTERVALS.1))
            .await;
    }

    async fn lead(mut self) -> Result<RunStatus> {
        let stored = self.task.store.read_state().await?;
        let state = match stored {
            Some(state) if state.start == self.task.spec.start => Some(state),
            earlier => self.plan(earlier).await?,
        };
        if let Some(state) = state {
            self.run_pieces(&state).await?;
            let state = self.finish(state).await?;
            self.dispatcher.clear(self.router.count_used_sizes()).await;
            self.save_files(state).await?;
        }
        self.dispatcher.clear(self.router.count_used_sizes()).await;
        self.tracker.set_running(vec![]);
        let status = self.tracker.update(0).clone();
        self.task.store.write_status(&status).await?;
        Ok(status)
    }

    /// Hands out the pieces that have no record, until all have one or the run has failed.
    async fn run_pieces(&mut self, state: &RunState) -> Result<()> {
        self.tracker.status.notes.clone_from(&state.notes);
        let mut backlog = Backlog::read(self.task, state, &mut self.tracker).await?;
        self.tracker.status.phase = Phase::Running;
        self.dispatcher.begin();

        loop {
            backlog
                .file_records(self.collect_records().await?, &mut self.tracker)
                .await?;
            self.check_limits();

            let is_over = self.has_ended()
                || (self.tracker.status.count_unfinished() == 0
                    && self.are_answers_final().await?);
            if is_over || self.saved.elapsed() > SAVE_INTERVAL {
                backlog.save().await?;
                // The report of `--join` stays until the state has its record.
                if !is_over {
                    self.task
                        .store
                        .delete_reports(std::mem::take(&mut self.read_reports))
                        .await?;
                }
                self.save_status().await?;
            }

            if is_over {
                return Ok(());
            } else if self.has_ended() {
                continue;
            }

            let held: HashSet<Step> = self.router.returns.list_held().collect();
            let published = backlog
                .list_handed_out()
                .filter(|step| !held.contains(step));
            if self
                .dispatcher
                .needs_refill(self.router.count_used_sizes(), published)
                .await?
            {
                backlog.hand_out_again();
                self.router.returns.forget_held();
            }

            let mut groups: Vec<_> = self
                .release_returns()
                .await?
                .iter()
                .flat_map(|steps| backlog.find_unfinished(steps))
                .collect();
            loop {
                let messages = groups
                    .into_iter()
                    .map(|pieces| Message::for_pieces(state.start, pieces));
                self.dispatcher.publish(self.router.route(messages)).await;
                let Some(next) = backlog
                    .hand_out_next(self.dispatcher.is_connected())
                    .await?
                else {
                    break;
                };
                groups = next;
            }

            self.dispatcher.ask_for_workers().await;
            self.pause().await;
        }
    }

    /// Returns false while a process of `--persistent` may still show that its answers have shifted.
    async fn are_answers_final(&mut self) -> Result<bool> {
        if !self.task.spec.run.options.persistent {
            return Ok(true);
        }
        if self.task.store.has_unchecked_worker(WORKER_TIMEOUT).await? {
            return Ok(false);
        }

        // A worker may have reported a late line just before it ended.
        self.collect_records().await?;
        Ok(true)
    }

    /// Returns the steps of each returned message that may be published again.
    async fn release_returns(&mut self) -> Result<Vec<Vec<Step>>> {
        let released = self.router.returns.release(&self.router.deaths);
        let (late, early): (Vec<_>, Vec<_>) = released
            .into_iter()
            .partition(|message| message.since.elapsed() > HOLD_TIME);
        for (messages, age) in [(&late, Some(HOLD_TIME)), (&early, None)] {
            let steps: Vec<Step> = messages
                .iter()
                .flat_map(|message| message.steps.iter().copied())
                .collect();
            let age = if steps.is_empty() { None } else { age };
            self.dispatcher.recheck_held(&steps, age).await?;
        }
        Ok(late
            .into_iter()
            .chain(early)
            .map(|message| message.steps)
            .collect())
    }

    fn check_limits(&mut self) {
        let spec = &self.task.spec;
        let status = &mut self.tracker.status;

        if status.stored_bytes > spec.max_bytes {
            let limit = format_bytes(spec.max_bytes);
            let advice =
                "delete computations, or ask an administrator to raise `max_storage_bytes`";
            status.end(
                Phase::Failed,
                format!("the outputs exceed the {limit} that the tenant has left; {advice}"),
            );
        } else if spec.run.options.fail_fast && status.failed > 0 && status.count_unfinished() > 0 {
            self.tracker.fail_fast();
        } else if status.count_unfinished() > 0 && status.done == 0 && self.router.has_only_deaths()
        {
            let limit = spec
                .run
                .options
                .memory
                .as_ref()
                .and(spec.find_memory(spec.count_sizes() - 1));
            let worker = limit.map_or("their workers".to_owned(), |limit| {
                format!("workers with {limit}")
            });
            let reason = format!(
                "the first {MAX_EARLY_DEATHS} pieces all died on {worker}, probably out of memory"
            );
            status.end(
                Phase::Failed,
                format!("{reason}, so the run was stopped; raise --memory"),
            );
        } else if status.count_unfinished() > 0
            && self.tracker.has_only_failures(&spec.run.options)
            && spec.run.describe(None).work.shares_processes()
        {
            self.tracker.give_up(&spec.run.options);
        }
    }

    /// Decides the outcome of the pieces, and has their outputs joined.
    async fn finish(&mut self, mut state: RunState) -> Result<RunState> {
        let data = self.task.store.open_data(Some(RunState {
            joined: None,
            ..state.clone()
        }));
        let has_join = self.task.spec.run.options.join.is_some();
        let mut tracker = self.tracker.clone();
        self.tracker =
            spawn_blocking(move || tracker.end_pieces(&data, has_join).map(|()| tracker)).await??;

        if !self.has_ended() && state.joined.is_none() {
            self.read_reports.clear();
            let stamp = self.tracker.stamp_join(state.join_stamp);
            state.joined = self.run_command(Step::Join).await?.map(|record| Record {
                stamp,
                edition: state.edition,
                ..record
            });
        }
        if let Some(record) = &state.joined
            && !self.has_ended()
        {
            self.tracker.add_join(record);
        }

        if self.is_discredited {
            state.history.discredit(state.start);
        }
        if self.tracker.status.phase == Phase::Done {
            state.history.complete(state.edition, state.start);
        }

        self.task.store.write_state(&state).await?;
        Ok(state)
    }

    /// Has a worker run a step other than a piece. Returns `None` if the run has failed meanwhile.
    async fn run_command(&mut self, step: Step) -> Result<Option<Record>> {
        self.dispatcher.begin();
        loop {
            let found = self
                .collect_records()
                .await?
                .into_iter()
                .find(|(other, _)| *other == step);
            if found.is_some() || self.has_ended() {
                return Ok(found.map(|(_, record)| record));
            }

            let is_held = self.router.returns.list_held().any(|held| held == step);
            let published = (!is_held).then_some(step).into_iter();
            let is_refill = self
                .dispatcher
                .needs_refill(self.router.count_used_sizes(), published)
                .await?;
            if is_refill {
                self.router.returns.forget_held();
            }

            if is_refill || self.release_returns().await?.contains(&vec![step]) {
                self.dispatcher
                    .publish(
                        self.router
                            .route([Message::for_command(self.task.spec.start, step)]),
                    )
                    .await;
            }

            self.dispatcher.ask_for_workers().await;
            if self.saved.elapsed() > SAVE_INTERVAL {
                self.save_status().await?;
            }
            self.pause().await;
        }
    }

    /// Returns the records in new reports of this start. Ends the run if a worker cannot run any piece.
    async fn collect_records(&mut self) -> Result<Vec<(Step, Record)>> {
        let mut records = std::mem::take(&mut self.router.failures);
        for (name, report) in self.task.store.read_reports(&self.read_reports).await? {
            self.read_reports.insert(name);
            if report.start == self.task.spec.start {
                self.dispatcher.note_progress();
                records.extend(report.records);
                report
                    .returned
                    .into_iter()
                    .for_each(|steps| self.router.returns.add(steps));
                self.is_discredited |= report.discredits;
                report
                    .fatal
                    .into_iter()
                    .for_each(|reason| self.tracker.status.end(Phase::Failed, reason));
            }
        }

        for (step, record) in &records {
            self.dispatcher.note_end(*step);
            self.router.note_record(*step, record);
        }

        self.router.read_deaths().await?;
        Ok(records)
    }

    /// Stores the status of a run in progress. Its end is stored last, when everything else is.
    async fn save_status(&mut self) -> Result<()> {
        let is_stopped = async {
            anyhow::Ok(
                self.task
                    .store
                    .is_stop_requested(self.task.spec.start)
                    .await?,
            )
        };
        let ((workers, running), is_stopped) =
            tokio::try_join!(self.dispatcher.read_workers(), is_stopped)?;

        // When all pieces have ended, only `--join` is left to stop.
        if is_stopped
            && (self.tracker.status.phase != Phase::Running
                || self.tracker.status.count_unfinished() > 0)
        {
            self.tracker.stop();
        }

        self.tracker.set_running(running);
        let status = self.tracker.update(workers);
        if self.logged.elapsed() > LOG_INTERVAL {
            println!(
                "{}: {}, {}",
                status.phase.as_str(),
                status.describe_counts(),
                format_count(workers, "worker")
            );
            self.logged = Instant::now();
        }

        if !status.phase.has_ended() {
            self.task.store.write_status(status).await?;
        }
        self.saved = Instant::now();
        Ok(())
    }
}
