//! `follow`: applies the commits of a Git repository to one task, or to those that its Applications define.
//!
//! A task's history is the only state. Each check reads the task before the repository, and sends its revision only if
//! the task has not changed since. So no copy applies a commit twice, or an older commit after a newer one.

mod address;
mod applications;
mod check;
mod checkout;
mod decision;
mod fingerprint;
mod head;
mod inputs;
mod output;
mod repair;
mod repository;
mod rounds;
mod snapshot;
mod subject;
mod task;
#[cfg(test)]
mod tests;

use std::{
    collections::{BTreeMap, BTreeSet},
    pin::pin,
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
use client::Client;
use futures::{StreamExt as _, future::join_all, stream::FuturesUnordered};
use task_model::TaskName;
use tokio::{
    signal::unix::{SignalKind, signal},
    time::{Instant, sleep},
};

use self::{
    check::{HeadCheck, HeadState},
    output::{Printer, print_warnings},
    rounds::{DueCheck, Rounds},
    task::TaskFollower,
};
use crate::options::FollowOptions;

/// Pause after a check in which somebody else has changed the task.
const CONTENTION_PAUSE: Duration = Duration::from_secs(1);

/// Runs the command `follow`.
pub async fn run(client: &Client, options: &FollowOptions, ui: &mut Ui) -> CommandResult {
    repository::require_git().await?;
    let mut printer = Printer::default();
    printer.names_tasks = options.apps.is_some();
    let mut follower = Follower {
        client,
        options,
        rounds: Rounds::new(client, options).await?,
        printer,
    };

    // As the first process of a container, the program would ignore a signal without a handler.
    let mut terminate = signal(SignalKind::terminate())?;
    let follow = async {
        if options.once {
            follower.follow_once(ui).await
        } else {
            follower.follow_always(ui).await
        }
    };
    let signal = tokio::select! {
        ended = Box::pin(follow) => return ended,
        _ = terminate.recv() => "SIGTERM",
        Ok(()) = tokio::signal::ctrl_c() => "Ctrl-C",
    };
    if options.once {
        Err(Failure::new(
            Exit::Interrupted,
            format!("ended by {signal}"),
        ))
    } else {
        Ok(())
    }
}

struct Follower<'a> {
    client: &'a Client,
    options: &'a FollowOptions,
    rounds: Rounds<'a>,
    printer: Printer,
}

impl Follower<'_> {
    /// Succeeds only if the objects of the newest commit run, or are on their way.
    async fn follow_once(&mut self, ui: &mut Ui) -> CommandResult {
        let mut results = Box::pin(self.check_all()).await;
        let Some(folder) = &self.options.apps else {
            let (name, result) = results.pop_first().expect("the options define a task");
            return self
                .conclude(&name, result?, self.options.timeout, ui)
                .await;
        };
        if let Some(failure) = self.rounds.failure.take() {
            return Err(failure);
        }

        let mut failures = self.rounds.applications.count_unsupported();
        let total = results.len() + failures;
        if total == 0 {
            return Err(Failure::failed(format!("{folder} has no Application that can be followed"))
                .hint("name the folder with the files of Argo CD, and include subfolders with --recursive"));
        }

        let deadline = Instant::now() + self.options.timeout;
        let mut exits = vec![];
        for (name, result) in results {
            let concluded = match result {
                Ok(check) => {
                    self.conclude(
                        &name,
                        check,
                        deadline.saturating_duration_since(Instant::now()),
                        ui,
                    )
                    .await
                }
                Err(failure) => Err(failure),
            };
            let Err(failure) = concluded else { continue };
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
        Err(Failure::new(
            exit,
            format!(
                "not current: {failures} of {}",
                format_count(total, "application")
            ),
        ))
    }

    /// Checks each task, and again while others change it.
    async fn check_all(&mut self) -> BTreeMap<TaskName, Result<HeadCheck, Failure>> {
        let deadline = Instant::now() + RETRY_TIME;
        let mut results = BTreeMap::new();
        let mut done = BTreeSet::new();
        loop {
            let checks = Box::pin(self.rounds.begin_checks(&done, &mut self.printer)).await;
            let mut is_contended = false;
            for (follower, result) in join_all(checks.into_iter().map(run_check)).await {
                let name = follower.subject().name.clone();
                self.rounds.end_check(follower);
                if matches!(
                    result,
                    Ok(HeadCheck {
                        state: HeadState::Contended,
                        ..
                    })
                ) {
                    is_contended = true;
                } else {
                    done.insert(name.clone());
                }
                results.insert(name, result);
            }

            if !is_contended || Instant::now() >= deadline {
                return results;
            }
            sleep(CONTENTION_PAUSE).await;
        }
    }

    /// Prints the result of the only check of a task, or fails with it.
    async fn conclude(
        &mut self,
        name: &TaskName,
        check: HeadCheck,
        timeout: Duration,
        ui: &mut Ui,
    ) -> CommandResult {
        match &check.state {
            HeadState::Contended => Err(Failure::new(Exit::TimedOut, check.describe())),
            HeadState::Refused | HeadState::Unreadable => Err(Failure::failed(check.describe())),
            HeadState::Held(_) => Err(Failure::failed(check.describe())
                .hint(format_args!("see `{{marea}} history {name}`"))),
            HeadState::Current(revision) if self.options.wait && !revision.state.is_final() => {
                print_warnings(&check, ui);
                let prefix = if self.printer.names_tasks {
                    format!("{name}: ")
                } else {
                    String::new()
                };
                report!("{prefix}{}", escape_controls(&check.describe()));
                let what = wait::Wait {
                    can_undo: false,
                    ..wait::Wait::new(revision, timeout)
                };
                wait::run(self.client, &what, ui).await
            }
            HeadState::Current(_) => self.printer.print_result(name, &Ok(check), ui),
        }
    }

    /// Prints only changes. Ends only if the token is refused at the start.
    async fn follow_always(&mut self, ui: &mut Ui) -> CommandResult {
        if let Err(error) = self.client.get_session().await
            && error.status() == Some(401)
        {
            return Err(error.into());
        }

        // Later rounds do not wait for a slow check, so it holds up no other task.
        let mut running = FuturesUnordered::new();
        loop {
            let mut ended = vec![];
            let checks = {
                let none = BTreeSet::new();
                let mut beginning = Box::pin(self.rounds.begin_checks(&none, &mut self.printer));
                loop {
                    tokio::select! {
                        checks = &mut beginning => break checks,
                        Some(check) = running.next() => ended.push(check),
                    }
                }
            };
            running.extend(checks.into_iter().map(run_check));

            let mut pause = pin!(sleep(self.options.every));
            loop {
                for (follower, result) in ended.drain(..) {
                    let name = &follower.subject().name;
                    // An error about all Applications was printed once.
                    if self.rounds.failure.is_some()
                        && matches!(
                            result,
                            Ok(HeadCheck {
                                state: HeadState::Unreadable,
                                ..
                            })
                        )
                    {
                        self.printer.forget(name.as_str());
                    } else {
                        self.printer.print_result(name, &result, ui)?;
                    }
                    self.rounds.end_check(follower);
                }
                tokio::select! {
                    () = &mut pause => break,
                    Some(check) = running.next() => ended.push(check),
                }
            }
        }
    }
}

async fn run_check((mut follower, round): DueCheck) -> (TaskFollower, Result<HeadCheck, Failure>) {
    let result = match round {
        Ok(round) => Box::pin(follower.check(round)).await,
        Err(failure) => Err(failure),
    };
    (follower, result)
}
