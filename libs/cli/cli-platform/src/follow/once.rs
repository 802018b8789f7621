//! `follow --once`: checks each task, and again while it waits for another one.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use cli_base::{
    CommandResult,
    connect::RETRY_TIME,
    failure::{Exit, Failure},
    report,
    ui::{Ui, escape_controls, format_count},
};
use cli_runs::wait;
use client::{Accepted, Client};
use futures::future::join_all;
use task_model::TaskName;
use tokio::time::{Instant, sleep};

use super::{
    check::{HeadCheck, HeadState},
    conflicts::has_failed_briefly,
    output::{Printer, print_warnings},
    rounds::{Rounds, run_check},
};
use crate::options::FollowOptions;

/// Pause before a task is checked again.
const RECHECK_PAUSE: Duration = Duration::from_secs(1);

/// A command that ends by itself.
pub(super) struct SingleRun<'a> {
    client: &'a Client,
    options: &'a FollowOptions,
    rounds: Rounds<'a>,
    printer: Printer,
    /// Last result of each task.
    results: BTreeMap<TaskName, CommandResult>,
    /// Time since which each task waits for another command or another task.
    waiting_since: BTreeMap<TaskName, Instant>,
}

/// What follows the check of a task.
#[derive(Clone, Copy, PartialEq, Eq)]
enum NextStep {
    Nothing,
    Recheck,
    /// Another check, if a task has changed meanwhile.
    RecheckAfterOthers,
}

impl<'a> SingleRun<'a> {
    pub(super) fn new(
        client: &'a Client,
        options: &'a FollowOptions,
        rounds: Rounds<'a>,
        printer: Printer,
    ) -> Self {
        let (results, waiting_since) = Default::default();
        Self {
            client,
            options,
            rounds,
            printer,
            results,
            waiting_since,
        }
    }

    /// Succeeds only if the objects of the newest commit run, or are on their way.
    pub(super) async fn run(mut self, ui: &mut Ui) -> CommandResult {
        Box::pin(self.check_all(ui)).await?;
        let Some(folder) = &self.options.apps else {
            return self
                .results
                .pop_first()
                .expect("the options define a task")
                .1;
        };

        let mut failures = self.rounds.applications.count_unsupported();
        let total = self.results.len() + failures;
        if total == 0 {
            return Err(Failure::failed(format!("{folder} has no Application that can be followed"))
                .hint("name the folder with the files of Argo CD, and include subfolders with --recursive"));
        }

        let mut exits = vec![];
        for (name, result) in self.results {
            let Err(failure) = result else { continue };
            if !failure.message().is_empty() {
                self.printer.report(
                    name.as_str(),
                    &format!("error: {name}: {}", failure.message()),
                );
            }
            exits.extend(failure.exit());
            failures += 1;
        }
        if failures == 0 {
            return Ok(());
        }

        let exit = if exits.len() == failures && exits.iter().all(|exit| *exit == exits[0]) {
            exits[0]
        } else {
            Exit::Failed
        };
        let total = format_count(total, "application");
        Err(Failure::new(
            exit,
            format!("not current: {failures} of {total}"),
        ))
    }

    /// Fills `results`. Fails only if the Applications cannot be read.
    async fn check_all(&mut self, ui: &mut Ui) -> CommandResult {
        let mut done = BTreeSet::new();
        let mut deadline = None;
        loop {
            let checks = Box::pin(self.rounds.begin_checks(&done, &mut self.printer)).await;
            let checks = join_all(checks.into_iter().map(run_check)).await;
            if let Some(failure) = self.rounds.failure.take() {
                return Err(failure);
            }

            let time = if self.options.wait {
                self.options.timeout
            } else {
                RETRY_TIME
            };
            let deadline = *deadline.get_or_insert(Instant::now() + time);
            let mut has_sent = false;
            let mut has_new_children = false;
            let mut steps = vec![];
            for (follower, result) in checks {
                let name = follower.subject().name.clone();
                self.rounds.end_check(follower, &result);
                if result.as_ref().is_ok_and(|check| check.has_new_children) {
                    has_new_children = true;
                    continue;
                }
                has_sent |= result.as_ref().is_ok_and(HeadCheck::is_in_progress);

                let step = Box::pin(self.conclude(&name, result, deadline, ui)).await;
                if step == NextStep::Nothing {
                    done.insert(name);
                }
                steps.push(step);
            }

            self.rounds.report_applications(&mut self.printer).await;

            let is_open = steps.contains(&NextStep::Recheck)
                || (has_sent && steps.contains(&NextStep::RecheckAfterOthers));
            if !has_new_children && (!is_open || Instant::now() >= deadline) {
                return Ok(());
            }
            sleep(RECHECK_PAUSE).await;
        }
    }

    /// Prints and stores the result of a check. With `--wait`, waits for its revision.
    async fn conclude(
        &mut self,
        name: &TaskName,
        check: Result<HeadCheck, Failure>,
        deadline: Instant,
        ui: &mut Ui,
    ) -> NextStep {
        let check = match check {
            Ok(check) => check,
            Err(failure) => {
                self.results.insert(name.clone(), Err(failure));
                return NextStep::Nothing;
            }
        };

        let mut step = NextStep::Nothing;
        let result = match &check.state {
            HeadState::Contended => {
                step = self.wait_at_most(name, RETRY_TIME);
                Err(Failure::new(Exit::TimedOut, check.describe()))
            }
            HeadState::Blocked(patience) | HeadState::AwaitsWave(patience) => {
                step = self.wait_at_most(name, *patience);
                if step == NextStep::Recheck {
                    self.printer
                        .report(name.as_str(), &format!("{name}: {}", check.describe()));
                }
                Err(Failure::new(Exit::TimedOut, check.describe()))
            }
            HeadState::Refused | HeadState::Unreadable => Err(Failure::failed(check.describe())),
            HeadState::Held(_) => Err(Failure::failed(check.describe())
                .hint(format_args!("see `{{marea}} history {name}`"))),
            HeadState::Current(revision) if self.options.wait && check.is_in_progress() => {
                self.waiting_since.remove(name);
                let ended = self.await_revision(&check, revision, deadline, ui).await;
                if ended.is_err() && self.has_failed_briefly(revision).await {
                    step = NextStep::Recheck;
                }
                ended
            }
            HeadState::Current(_) | HeadState::Behind { .. } => {
                self.printer.print_result(name, &Ok(check.clone()), ui)
            }
        };

        if result.is_ok() && self.options.wait && check.may_prune_later {
            step = NextStep::RecheckAfterOthers;
        }
        if result.is_ok() && check.is_for_earlier_commit {
            step = NextStep::Recheck;
        }
        self.results.insert(name.clone(), result);
        step
    }

    fn wait_at_most(&mut self, name: &TaskName, patience: Duration) -> NextStep {
        let since = self
            .waiting_since
            .entry(name.clone())
            .or_insert_with(Instant::now);
        if since.elapsed() < patience {
            NextStep::Recheck
        } else {
            NextStep::Nothing
        }
    }

    async fn await_revision(
        &self,
        check: &HeadCheck,
        revision: &Accepted,
        deadline: Instant,
        ui: &mut Ui,
    ) -> CommandResult {
        print_warnings(check, ui);
        let prefix = if self.printer.names_tasks {
            format!("{}: ", revision.name)
        } else {
            String::new()
        };
        report!("{prefix}{}", escape_controls(&check.describe()));

        let timeout = deadline.saturating_duration_since(Instant::now());
        let what = wait::Wait {
            can_undo: false,
            ..wait::Wait::new(revision, timeout)
        };
        wait::run(self.client, &what, ui).await
    }

    async fn has_failed_briefly(&self, revision: &Accepted) -> bool {
        let task = self.client.get_status(&revision.id.to_string()).await;
        task.is_ok_and(|task| {
            task.find_revision(revision.revision)
                .is_some_and(has_failed_briefly)
        })
    }
}
