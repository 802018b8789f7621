//! Leads one start of a computation from its plan to its result. A new coordinator continues where a killed one was.

mod dispatcher;
mod ledger;
mod plan;
#[cfg(test)]
mod tests;

use std::{collections::HashSet, process::ExitCode, time::Duration};

use anyhow::Result;
use computation::FAILED_EXIT_CODE;
use piece_store::RunState;
use pieces::{Phase, Record, RunStatus, Step, Tracker, format::format_bytes};
use tokio::{task::spawn_blocking, time::Instant};

use self::{dispatcher::Dispatcher, ledger::Ledger};
use crate::{
    pace::issue_turns,
    queue::{Broker, Message},
    task::{Task, listen_for_termination},
};

/// Pause between two searches for new reports.
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// Time between two updates of the stored status and of the filed records.
const SAVE_INTERVAL: Duration = Duration::from_secs(1);
/// Time between two lines in the log.
const LOG_INTERVAL: Duration = Duration::from_secs(30);

pub async fn run(task: Task) -> Result<ExitCode> {
    let terminated = listen_for_termination()?;
    let stored = task.store.read_status().await?;
    let status = match stored.filter(|status| status.start == task.spec.start) {
        Some(status) if status.phase.has_ended() => status,
        earlier => tokio::select! {
            status = Coordinator::new(&task, &task, earlier).lead() => status?,
            never = Box::pin(issue_turns(&task)) => match never {},
            () = terminated => return Ok(ExitCode::FAILURE),
        },
    };
    println!("{}; {}", status.describe_counts(), status.describe_usage());
    status.failures.iter().for_each(|failure| println!("failed: {}: {}", failure.label, failure.reason));
    status.error.iter().for_each(|error| eprintln!("error: {error}"));
    Ok(if status.phase == Phase::Done { ExitCode::SUCCESS } else { FAILED_EXIT_CODE.into() })
}

struct Coordinator<'t, B: Broker> {
    task: &'t Task,
    tracker: Tracker,
    dispatcher: Dispatcher<'t, B>,
    /// Reports that were read, and that are still in the inbox.
    read_reports: HashSet<String>,
    /// True if no later start may reuse a result of this one.
    is_discredited: bool,
    saved: Instant,
    logged: Instant,
}

impl<'t, B: Broker> Coordinator<'t, B> {
    fn new(task: &'t Task, broker: &'t B, earlier: Option<RunStatus>) -> Self {
        let run = &task.spec.run;
        let mut tracker = Tracker::new(run.name.as_str(), run.describe(None).show_command(), task.spec.start);
        tracker.status.workers = earlier.map(|earlier| earlier.workers).unwrap_or_default();
        let now = Instant::now();
        Self {
            task,
            tracker,
            dispatcher: Dispatcher::new(task, broker),
            read_reports: HashSet::new(),
            is_discredited: false,
            saved: now,
            logged: now,
        }
    }

    fn has_ended(&self) -> bool {
        self.tracker.status.phase.has_ended()
    }

    async fn lead(mut self) -> Result<RunStatus> {
        let stored = self.task.store.read_state().await?;
        let state = match stored {
            Some(state) if state.start == self.task.spec.start => Some(state),
            earlier => self.plan(earlier).await?,
        };
        if let Some(state) = state {
            self.run_pieces(&state).await?;
            self.finish(state).await?;
        }
        self.dispatcher.clear().await;
        self.tracker.set_running(vec![]);
        let status = self.tracker.update(0).clone();
        self.task.store.write_status(&status).await?;
        Ok(status)
    }

    /// Hands out the pieces that have no record, until all have one or the run has failed.
    async fn run_pieces(&mut self, state: &RunState) -> Result<()> {
        self.tracker.status.notes.clone_from(&state.notes);
        let mut ledger = Ledger::read(self.task, state, &mut self.tracker).await?;
        self.tracker.status.phase = Phase::Running;
        self.dispatcher.begin();
        loop {
            ledger.file_records(self.collect_records().await?, &mut self.tracker).await?;
            self.check_limits();
            let is_over = self.has_ended() || self.tracker.status.count_unfinished() == 0;
            if is_over || self.saved.elapsed() > SAVE_INTERVAL {
                ledger.save().await?;
                // The report of `--join` stays until the state has its record.
                if !is_over {
                    self.task.store.delete_reports(std::mem::take(&mut self.read_reports)).await?;
                }
                self.save_status().await?;
            }
            if is_over {
                return Ok(());
            }
            if self.dispatcher.needs_refill(ledger.list_handed_out()).await? {
                ledger.hand_out_again();
            }
            while let Some(groups) = ledger.hand_out_next(self.dispatcher.is_connected()).await? {
                let messages = groups.into_iter().map(|pieces| Message::for_pieces(state.start, pieces));
                self.dispatcher.publish(messages.collect()).await;
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    fn check_limits(&mut self) {
        let (spec, status) = (&self.task.spec, &mut self.tracker.status);
        if status.stored_bytes > spec.max_bytes {
            let limit = format_bytes(spec.max_bytes);
            let advice = "delete computations, or ask an administrator to raise `max_storage_bytes`";
            status.end(Phase::Failed, format!("the outputs exceed the {limit} that the tenant has left; {advice}"));
        } else if spec.run.fail_fast && status.failed > 0 && status.count_unfinished() > 0 {
            self.tracker.fail_fast();
        } else if status.count_unfinished() > 0
            && self.tracker.has_only_failures()
            && spec.run.describe(None).work.shares_processes()
        {
            self.tracker.give_up();
        }
    }

    /// Decides the outcome of the pieces, and has their outputs joined.
    async fn finish(&mut self, mut state: RunState) -> Result<()> {
        let data = self.task.store.open_data(Some(RunState { joined: None, ..state.clone() }));
        let has_join = self.task.spec.run.join.is_some();
        let mut tracker = self.tracker.clone();
        self.tracker = spawn_blocking(move || tracker.end_pieces(&data, has_join).map(|()| tracker)).await??;
        if !self.has_ended() && state.joined.is_none() {
            self.read_reports.clear();
            let stamp = self.tracker.stamp_join(state.join_stamp);
            state.joined =
                self.run_command(Step::Join).await?.map(|record| Record { stamp, edition: state.edition, ..record });
        }
        if let Some(record) = state.joined.as_ref().filter(|_| !self.has_ended()) {
            self.tracker.add_join(record);
        }
        if self.is_discredited {
            state.history.discredit(state.start);
        }
        if self.tracker.status.phase == Phase::Done {
            state.history.complete(state.edition, state.start);
        }
        Ok(self.task.store.write_state(&state).await?)
    }

    /// Has a worker run the command of `--split` or `--join`. Returns `None` if the run has failed meanwhile.
    async fn run_command(&mut self, step: Step) -> Result<Option<Record>> {
        self.dispatcher.begin();
        loop {
            let found = self.collect_records().await?.into_iter().find(|(other, _)| *other == step);
            if found.is_some() || self.has_ended() {
                return Ok(found.map(|(_, record)| record));
            }
            if self.dispatcher.needs_refill([step].into_iter()).await? {
                self.dispatcher.publish(vec![Message::for_command(self.task.spec.start, step)]).await;
            }
            if self.saved.elapsed() > SAVE_INTERVAL {
                self.save_status().await?;
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Returns the records in new reports of this start. Ends the run if a worker cannot run any piece.
    async fn collect_records(&mut self) -> Result<Vec<(Step, Record)>> {
        let mut records = vec![];
        for (name, report) in self.task.store.read_reports(&self.read_reports).await? {
            self.read_reports.insert(name);
            if report.start == self.task.spec.start {
                self.dispatcher.note_progress();
                records.extend(report.records);
                self.is_discredited |= report.discredits;
                report.fatal.into_iter().for_each(|reason| self.tracker.status.end(Phase::Failed, reason));
            }
        }
        Ok(records)
    }

    /// Stores the status of a run in progress. Its end is stored last, when everything else is.
    async fn save_status(&mut self) -> Result<()> {
        let (workers, running) = self.dispatcher.read_workers().await?;
        self.tracker.set_running(running);
        let status = self.tracker.update(workers);
        if self.logged.elapsed() > LOG_INTERVAL {
            println!("{}: {}, {workers} workers", status.phase.as_str(), status.describe_counts());
            self.logged = Instant::now();
        }
        if !status.phase.has_ended() {
            self.task.store.write_status(status).await?;
        }
        self.saved = Instant::now();
        Ok(())
    }
}
