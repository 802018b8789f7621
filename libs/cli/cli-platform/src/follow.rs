//! `follow`: applies the commits of a Git repository to one task, or to those that its Applications define.
//!
//! A task's history is the only state. Each check reads the task before the repository, and sends its revision only if
//! the task has not changed since. So no copy applies a commit twice, or an older commit after a newer one.

mod applications;
mod approval;
mod branches;
mod check;
mod checkout;
mod children;
mod conflicts;
mod decision;
mod dry_run;
mod fingerprint;
mod folder;
mod hand_over;
mod head;
mod inputs;
mod newest_commit;
mod object_names;
mod once;
mod output;
mod overview;
mod remotes;
mod render;
mod repair;
mod repository;
mod rounds;
mod siblings;
mod snapshot;
mod source_versions;
mod sources;
mod subject;
mod task;
#[cfg(test)]
mod tests;
mod trust;
mod waves;

use std::{collections::BTreeSet, pin::pin};

use cli_base::{
    CommandResult,
    failure::{Exit, Failure},
    ui::Ui,
};
use client::Client;
use futures::{StreamExt as _, stream::FuturesUnordered};
use tokio::{
    signal::unix::{SignalKind, signal},
    time::sleep,
};

use self::{
    check::{HeadCheck, HeadState},
    once::SingleRun,
    output::Printer,
    rounds::{Rounds, run_check},
};
use crate::options::FollowOptions;

/// Pause before the Applications that wait for an earlier sync wave are checked again.
const WAVE_PAUSE: std::time::Duration = std::time::Duration::from_secs(3);

/// Runs the command `follow`.
pub async fn run(client: &Client, options: &FollowOptions, ui: &mut Ui) -> CommandResult {
    repository::require_git().await?;
    let mut printer = Printer::default();
    printer.names_tasks = options.apps.is_some();
    let rounds = Rounds::new(client, options).await?;

    // As the first process of a container, the program would ignore a signal without a handler.
    let mut terminate = signal(SignalKind::terminate())?;
    let follow = async {
        if options.dry_run {
            dry_run::run(client, rounds, ui).await
        } else if options.once {
            SingleRun::new(client, options, rounds, printer)
                .run(ui)
                .await
        } else {
            follow_always(client, options, rounds, printer, ui).await
        }
    };
    let signal = tokio::select! {
        ended = Box::pin(follow) => return ended,
        _ = terminate.recv() => "SIGTERM",
        Ok(()) = tokio::signal::ctrl_c() => "Ctrl-C",
    };
    if options.once || options.dry_run {
        Err(Failure::new(
            Exit::Interrupted,
            format!("ended by {signal}"),
        ))
    } else {
        Ok(())
    }
}

/// Prints only changes. Ends only if the token is refused at the start.
async fn follow_always(
    client: &Client,
    options: &FollowOptions,
    mut rounds: Rounds<'_>,
    mut printer: Printer,
    ui: &mut Ui,
) -> CommandResult {
    if let Err(error) = client.get_session().await
        && error.status() == Some(401)
    {
        return Err(error.into());
    }

    // Later rounds do not wait for a slow check, so it holds up no other task.
    let mut running = FuturesUnordered::new();
    let mut settled = BTreeSet::new();
    let mut next_round = tokio::time::Instant::now();
    loop {
        let mut ended = vec![];
        let checks = {
            let mut beginning = Box::pin(rounds.begin_checks(&settled, &mut printer));
            loop {
                tokio::select! {
                    checks = &mut beginning => break checks,
                    Some(check) = running.next() => ended.push(check),
                }
            }
        };
        running.extend(checks.into_iter().map(run_check));

        if settled.is_empty() {
            next_round = tokio::time::Instant::now() + options.every;
        }
        let mut pause = pin!(tokio::time::sleep_until(next_round));
        loop {
            for (follower, result) in ended.drain(..) {
                let name = &follower.subject().name;
                // An error about all Applications was printed once.
                if rounds.failure.is_some()
                    && matches!(
                        result,
                        Ok(HeadCheck {
                            state: HeadState::Unreadable,
                            ..
                        })
                    )
                {
                    printer.forget(name.as_str());
                } else {
                    printer.print_result(name, &result, ui)?;
                }
                rounds.end_check(follower, &result);
            }
            if running.is_empty() {
                rounds.report_applications(&mut printer).await;
            }

            let early = rounds.list_settled();
            tokio::select! {
                () = &mut pause => {
                    rounds.report_applications(&mut printer).await;
                    settled.clear();
                    break;
                }
                () = sleep(WAVE_PAUSE), if early.is_some() => {
                    settled = early.unwrap_or_default();
                    break;
                }
                Some(check) = running.next() => ended.push(check),
            }
        }
    }
}
