//! `status`: shows a task with its objects and problems.

use std::{collections::BTreeMap, time::Duration};

use cli_base::{
    CommandResult,
    connect::{RETRY_TIME, create_client},
    failure::Failure,
    options::{GlobalOptions, OutputFormat},
    table::{Table, cell},
    time::format_age,
    ui::{Tone, Ui, escape_controls},
};
use client::Client;
use jiff::Timestamp;
use pieces::RunStatus;
use task_model::{
    Health, ObjectStatus, State, TaskName, TaskStatus,
    api::FollowStatus,
    object::group_unhealthy,
    status::{CERTIFICATE_EXPIRES, REVERTED, RevisionStatus, format_elapsed},
};

use crate::{
    find::{Found, find_task_or_run},
    kept_claims, list,
    options::{ListOptions, StatusOptions},
    problems,
    progress::{MANY_OBJECTS, Progress, describe_added},
    runs::{self, FollowedTask},
    wait,
};

/// Time that one request waits for a change.
const POLL_TIME: Duration = Duration::from_secs(20);
/// Minimum time between two requests.
const MIN_PAUSE: Duration = Duration::from_millis(50);
/// Maximum number of rows for the unhealthy objects of a large task.
const MAX_GROUPS: usize = 20;

/// Runs the command `status`.
pub async fn run(options: &StatusOptions, global: &GlobalOptions, ui: &mut Ui) -> CommandResult {
    let Some(task) = &options.task else {
        let all = ListOptions {
            name: None,
            state: None,
            hide_deleted: false,
            limit: 50,
            local: options.local,
        };
        return if all.local {
            runs::list_local_runs(&all, ui)
        } else {
            list::run(&create_client(global)?, &all, ui).await
        };
    };
    let found = find_task_or_run(task, options.local, global).await;
    if found
        .as_ref()
        .is_err_and(|failure| failure.exit() != Some(cli_base::failure::Exit::Unreachable))
        && !options.local
        && let Ok(client) = create_client(global)
        && let Ok(applications) = client.list_applications().await
        && let Some(status) = applications
            .iter()
            .find(|status| status.report.has_name(task))
    {
        return crate::applications::show_application(status, ui);
    }

    match found? {
        Found::Local(_) if options.events || options.why => Err(Failure::usage(format!(
            "`{task}` is a run on this computer, which has no events and no objects"
        ))),
        Found::Local(run) => runs::show_local_run(&run, options.watch, ui).await,
        Found::Task(client, status) => show_task(&client, *status, options, ui).await,
    }
}

async fn show_task(
    client: &Client,
    mut status: TaskStatus,
    options: &StatusOptions,
    ui: &mut Ui,
) -> CommandResult {
    let is_for_people = matches!(ui.format, OutputFormat::Table | OutputFormat::Wide)
        && !options.events
        && !options.why;
    // The task is shown even if its progress cannot be read.
    let mut run = if is_for_people {
        client.find_progress(&status).await.ok().flatten()
    } else {
        None
    };
    if options.watch && run.is_some() {
        let task = FollowedTask {
            id: status.id,
            name: &status.name,
            revision: status.desired_revision,
            ends_with_run: false,
        };
        run = Some(runs::follow_task(client, task, None, None).await?);
        status = client.get_status(&status.id.to_string()).await?;
    } else if options.watch {
        return watch_task(client, status, ui).await;
    }
    if options.why {
        let why = client.explain_status(&status.id.to_string()).await?;
        if !ui.print_json_or_yaml(&why)? {
            ui.print_text(&manifests::to_yaml(&why))?;
        }
        return Ok(());
    }
    if ui.print_json_or_yaml(&status)? {
        return Ok(());
    }
    match (ui.format, options.events) {
        (OutputFormat::Name, _) => Ok(ui.print_line(&status.name)?),
        (_, true) => print_history(&client.complete_status(status.clone()).await?, ui),
        _ => {
            // The task is shown even if this cannot be read.
            let follows = client
                .find_follow(&status.id.to_string())
                .await
                .ok()
                .flatten();
            print_task(&status, run.as_ref(), follows.as_ref(), ui)?;

            if follows.is_some_and(|follows| {
                !follows.report.apps.is_empty() && !follows.report.problem.is_empty()
            }) {
                let applications = crate::applications::read_applications(client).await;
                if let Some(own) = applications
                    .iter()
                    .find(|one| one.report.name == status.name.as_str())
                {
                    crate::applications::print_changes(own, ui)?;
                }
            }
            Ok(())
        }
    }
}

/// Prints the repository that a task follows, with its last check.
pub fn print_follow(follows: &FollowStatus, ui: &mut Ui) -> CommandResult {
    let now = Timestamp::now();
    let overdue = if follows.is_overdue(now) {
        "; `marea follow` seems to have stopped"
    } else {
        ""
    };

    let source = escape_controls(&follows.report.describe_source());
    ui.print_line(format_args!(
        "follows   {source}; checked {} ago{overdue}",
        format_age(follows.checked, now)
    ))?;

    if let Some(problem) = follows.report.describe_problem() {
        ui.print_line(format_args!(
            "{:10}{}",
            "",
            ui.paint(Tone::Bad, escape_controls(&problem))
        ))?;
    }
    Ok(())
}

/// Prints every change as it happens, until the task's latest revision ends.
async fn watch_task(client: &Client, mut status: TaskStatus, ui: &mut Ui) -> CommandResult {
    let client = client.clone().retry_for(RETRY_TIME);
    let id = status.id.to_string();
    let mut progress = Progress::new(status.desired_revision, None);
    let mut revision = status.desired_revision;
    let mut printed = None;

    loop {
        if revision != status.desired_revision {
            revision = status.desired_revision;
            progress = Progress::new(revision, None);
        }

        match ui.format {
            OutputFormat::Json | OutputFormat::Yaml if printed == Some(status.version) => {}
            OutputFormat::Json | OutputFormat::Yaml => ui.print_next_value(&status).map(drop)?,
            _ => wait::print_progress(
                &mut progress,
                &status,
                wait::has_changed_objects(&client, &status).await,
                ui,
            )?,
        }
        printed = Some(status.version);

        if wait::find_end(&status, revision).is_some() {
            return wait::note_simulation(&client, &status, Ok(()), ui);
        }

        let poll = progress
            .until_next()
            .map_or(POLL_TIME, |soon| POLL_TIME.min(soon));
        let (answer, ()) = tokio::join!(
            client.wait_for_status(&id, status.version, poll),
            tokio::time::sleep(MIN_PAUSE)
        );
        status = answer?;
    }
}

/// Prints the history of all revisions.
fn print_history(status: &TaskStatus, ui: &mut Ui) -> CommandResult {
    let mut table = Table::new(&["REVISION", "AFTER", "STATE", "EVENT", "TIME"]);
    for revision in status.revisions.iter().rev() {
        let start = revision
            .transitions
            .first()
            .map_or(status.created, |t| t.time);
        for step in &revision.transitions {
            table.row(vec![
                revision.revision.to_string().into(),
                format_elapsed(step.time.duration_since(start)).into(),
                cell(step.state, step.state.as_str()),
                step.event.as_str().into(),
                step.time.to_string().into(),
            ]);
        }
    }
    Ok(table.print(ui)?)
}

fn print_task(
    status: &TaskStatus,
    run: Option<&RunStatus>,
    follows: Option<&FollowStatus>,
    ui: &mut Ui,
) -> CommandResult {
    let wide = ui.format == OutputFormat::Wide;
    print_head(status, ui)?;
    follows.map_or(Ok(()), |follows| print_follow(follows, ui))?;
    run.map_or(Ok(()), |run| runs::print_run(run, ui))?;

    // Marea wrote the manifests of a run, and the run reports its own waits and failures.
    if run.is_some() && !wide {
        return Ok(());
    }

    let many = status.objects.len() > MANY_OBJECTS && !wide;
    if many {
        print_grouped_objects(status, ui)?;
    } else if !status.objects.is_empty() {
        ui.print_line("")?;
        object_table(&status.objects.iter().collect::<Vec<_>>(), wide).print(ui)?;
    }

    if !status.kept.is_empty() {
        let kept = status
            .kept
            .iter()
            .map(ToString::to_string)
            .collect::<Vec<_>>()
            .join(", ");
        ui.print_line(format_args!("\nkept: {kept}"))?;
    }

    match status.revisions.first() {
        Some(deletion) if status.state == State::RolledBack => {
            kept_claims::print_explanation(status, &deletion.problems, true, ui)?
        }
        Some(revision) => print_problems(revision, &status.name, wide, ui)?,
        None => {}
    }

    for excerpt in &status.logs {
        ui.print_line(format_args!("\n{}", problems::format_excerpt(excerpt, ui)))?;
    }
    Ok(())
}

fn print_head(status: &TaskStatus, ui: &mut Ui) -> CommandResult {
    let state = ui.paint(Tone::from(status.state), status.state.as_str());
    let health = ui.paint(Tone::from(status.health), list::health(status));
    let live = match status.live_revision {
        Some(live) if live != status.desired_revision => format!(", live: {live}"),
        _ => String::new(),
    };
    let age = format_age(state_since(status), Timestamp::now());

    ui.print_line(format_args!("task      {} ({})", status.name, status.id))?;
    let reverted = status
        .describe_automatic_revert()
        .map(|text| format!("; {text}"))
        .unwrap_or_default();
    ui.print_line(format_args!("state     {state} for {age}{reverted}"))?;
    if let Some(step) = status.trial_step {
        ui.print_line(format_args!("trial     {}", step.describe()))?;
    }

    let late = if status.find_late_revision().is_some() {
        "; the errors below are from its deadline"
    } else {
        ""
    };
    ui.print_line(format_args!("health    {health}{late}"))?;
    ui.print_line(format_args!("revision  {}{live}", status.desired_revision))?;

    if let Some(actor) = status
        .revisions
        .first()
        .and_then(|revision| revision.actor.as_ref())
        .filter(|actor| *actor != "local")
    {
        ui.print_line(format_args!("sent by   {}", escape_controls(actor)))?;
    }

    let provenance = status
        .revisions
        .first()
        .map(|latest| status.find_provenance(latest))
        .unwrap_or_default();
    for (label, text) in [
        ("commit", provenance.format_commit()),
        ("chart", provenance.chart.clone()),
        ("message", provenance.message),
    ] {
        if !text.is_empty() {
            ui.print_line(format_args!("{label:<10}{}", escape_controls(&text)))?;
        }
    }

    if let Some(time) = status.delete_at {
        ui.print_line(format_args!(
            "expires   {time}, in {}",
            format_age(Timestamp::now(), time)
        ))?;
    }
    Ok(())
}

/// Returns the time at which the task entered its state. The last transition may be later, because it can repeat the
/// state.
fn state_since(status: &TaskStatus) -> Timestamp {
    let own = status.find_revision(status.desired_revision);
    let transitions = own.map_or(&[][..], |revision| &revision.transitions);
    let same = transitions
        .iter()
        .rev()
        .take_while(|step| step.state == status.state);
    same.last().map_or(status.updated, |step| step.time)
}

/// Prints the number of objects per kind, and the unhealthy ones by reason, the worst first.
fn print_grouped_objects(status: &TaskStatus, ui: &mut Ui) -> CommandResult {
    ui.print_line("")?;
    let mut kinds = BTreeMap::<&str, [usize; 3]>::new();
    for object in &status.objects {
        kinds.entry(&object.object.kind).or_default()[health_column(object.health)] += 1;
    }

    let mut table = Table::new(&["KIND", "HEALTHY", "PROGRESSING", "DEGRADED"]);
    for (kind, counts) in kinds {
        let tones = [Tone::Good, Tone::Busy, Tone::Bad].into_iter().zip(counts);
        let mut row = vec![kind.into()];
        row.extend(tones.map(|(tone, n)| {
            if n == 0 {
                cell(Tone::Dim, "-")
            } else {
                cell(tone, n.to_string())
            }
        }));
        table.row(row);
    }
    table.print(ui)?;

    let groups = group_unhealthy(&status.objects);
    if !groups.is_empty() {
        ui.print_line("")?;
        print_unhealthy_groups(&groups, ui)?;
    }

    let hint = ui.paint(Tone::Dim, "\nshow every object: -o wide");
    Ok(ui.print_line(hint)?)
}

/// Prints one row per kind and reason.
fn print_unhealthy_groups(groups: &[(&ObjectStatus, usize)], ui: &mut Ui) -> CommandResult {
    let mut table = Table::new(&["OBJECT", "HEALTH", "REASON", "MESSAGE"]);
    for (first, n) in groups.iter().take(MAX_GROUPS) {
        let more = if *n > 1 {
            format!(" and {} more", n - 1)
        } else {
            String::new()
        };
        table.row(vec![
            format!("{}{more}", first.object).into(),
            cell(first.health, health_word(first.health)),
            or_dash(&first.reason).into(),
            first.message.as_str().into(),
        ]);
    }

    table.print(ui)?;
    match groups.len().checked_sub(MAX_GROUPS) {
        Some(more @ 1..) => Ok(ui.print_line(format_args!("and {more} more reasons"))?),
        _ => Ok(()),
    }
}

fn health_word(health: Health) -> String {
    format!("{health:?}").to_lowercase()
}

fn health_column(health: Health) -> usize {
    match health {
        Health::Healthy => 0,
        Health::Progressing => 1,
        Health::Degraded => 2,
    }
}

fn object_table(shown: &[&ObjectStatus], wide: bool) -> Table {
    let mut columns = vec!["OBJECT", "HEALTH", "REASON", "SINCE", "MESSAGE"];
    if wide {
        columns.insert(0, "NAMESPACE");
    }

    let mut table = Table::new(&columns);
    let now = Timestamp::now();
    for object in shown {
        let health = health_word(object.health);
        let mut row = vec![
            object.object.to_string().into(),
            cell(object.health, health),
            or_dash(&object.reason).into(),
            object
                .since
                .map_or("-".to_owned(), |since| format_age(since, now))
                .into(),
            object.message.as_str().into(),
        ];
        if wide {
            row.insert(0, object.object.namespace.as_str().into());
        }
        table.row(row);
    }

    table
}

fn or_dash(text: &str) -> &str {
    if text.is_empty() { "-" } else { text }
}

/// Prints the errors; with `-o wide` also the warnings and the added defaults.
fn print_problems(
    revision: &RevisionStatus,
    task: &TaskName,
    wide: bool,
    ui: &mut Ui,
) -> CommandResult {
    let shown: Vec<String> = if wide {
        revision
            .problems
            .iter()
            .map(|problem| problems::format_problem(problem, ui))
            .collect()
    } else {
        let errors = revision
            .problems
            .iter()
            .filter(|p| p.is_error())
            .cloned()
            .collect::<Vec<_>>();
        let expiring = revision
            .problems
            .iter()
            .filter(|problem| problem.code == CERTIFICATE_EXPIRES);
        let mut lines = problems::summarize(&errors, task, ui);
        lines.extend(expiring.map(|problem| problems::format_problem(problem, ui)));
        lines
    };

    for (index, line) in shown.iter().enumerate() {
        let gap = if index == 0 { "\n" } else { "" };
        ui.print_line(format_args!("{gap}{line}"))?;
    }
    if wide && !revision.added.is_empty() {
        ui.print_line(format_args!("\nadded: {}", describe_added(&revision.added)))?;
    }

    let warnings = revision
        .problems
        .iter()
        .filter(|p| !p.is_error() && ![REVERTED, CERTIFICATE_EXPIRES].contains(&p.code.as_str()))
        .count();
    if !wide && warnings > 0 {
        let text = format!(
            "\n{}; show them: -o wide",
            cli_base::ui::format_count(warnings, "warning")
        );
        let text = ui.paint(Tone::Dim, text);
        ui.print_line(text)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use task_model::{Fact, FactBody, TaskId, fact::CommandKind, status::compute_status};

    use super::*;

    #[test]
    fn changes_of_health_do_not_reset_the_age_of_a_state() {
        let task = TaskId::new();
        let at = |seconds: i64| Timestamp::from_second(1_790_000_000 + seconds).expect("in range");
        let fact = |seconds, body| Fact {
            tenant: "local".parse().expect("a label"),
            task,
            name: TaskName::generated(task),
            revision: 1,
            time: at(seconds),
            stamps: Default::default(),
            body,
        };

        let applied = FactBody::Applied {
            observed_version: 1,
            objects: vec![],
            kept: vec![],
            warnings: vec![],
        };
        let mut facts = vec![
            fact(
                0,
                FactBody::Submitted {
                    command: CommandKind::Apply,
                    files: 1,
                    to: None,
                    actor: None,
                    take_over: false,
                    context: Box::default(),
                },
            ),
            fact(5, applied),
        ];

        assert_eq!(state_since(&compute_status(&facts).expect("facts")), at(5));

        facts.push(fact(
            900,
            FactBody::Progress {
                observed_version: 2,
                health: Health::Degraded,
                objects: vec![],
                trial_step: None,
                after_failure: false,
            },
        ));

        let status = compute_status(&facts).expect("facts");
        assert_eq!(
            (status.state, status.updated, state_since(&status)),
            (State::Done, at(900), at(5))
        );
    }
}
