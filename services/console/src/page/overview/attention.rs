//! The top of the overview: everything that needs attention, the most serious first.

use maud::{Html, html};
use pieces::Phase;
use system_report::{api::Flow, parts::BALLOTS, wording::describe_problem};
use task_model::trial::TrialStep;
use version_board::VersionBoard;

use super::{
    MAX_OPEN_CONTESTS, OpenContest, Overview, PartError, ScalingSteps, TaskCoverage, is_stuck,
    services::list_services,
};
use crate::page::{
    format_count,
    message::render_message,
    reason::{needs_attention, summarize_problem},
    rules::rule_path,
    system::find_runbook_path,
};

/// Number of issues that are visible without a click.
const MAX_OPEN_ISSUES: usize = 6;
/// Maximum number of issues on the page.
const MAX_ISSUES: usize = 100;

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum IssueLevel {
    /// Something has failed, has stopped or is lost.
    Error,
    /// Something is slow, waits for a decision, or is unknown.
    Warning,
}

/// Something that needs attention.
#[derive(Debug)]
pub(super) struct Issue {
    level: IssueLevel,
    /// The thing that has the issue, for example `Task shop`.
    subject: String,
    /// Page with the details.
    path: String,
    text: String,
    /// Page that says what to do.
    runbook: Option<String>,
}

impl Issue {
    fn error(subject: impl Into<String>, path: impl Into<String>, text: impl Into<String>) -> Self {
        Self {
            level: IssueLevel::Error,
            subject: subject.into(),
            path: path.into(),
            text: text.into(),
            runbook: None,
        }
    }

    fn warning(
        subject: impl Into<String>,
        path: impl Into<String>,
        text: impl Into<String>,
    ) -> Self {
        Self {
            level: IssueLevel::Warning,
            ..Self::error(subject, path, text)
        }
    }
}

/// Lists the issues of all parts. Among those of one level, outages come before their effects.
pub(super) fn list_issues(overview: &Overview) -> Vec<Issue> {
    let mut issues = vec![];

    add_outages(&mut issues, overview);
    match &overview.flow {
        Ok(flow) => add_findings(&mut issues, flow),
        Err(PartError::NotResponding) => issues.push(Issue::warning(
            "System",
            "/system",
            "The metrics cannot be read",
        )),
        Err(PartError::NotInstalled | PartError::NotPermitted) => {}
    }

    add_tasks_and_runs(&mut issues, overview);
    for contest in overview.contests.iter().flatten() {
        add_contest(&mut issues, contest, overview.flow.as_ref().ok());
    }

    if let Ok(scaling) = &overview.scaling {
        add_scaling_rules(&mut issues, scaling);
    }
    if let Ok(board) = &overview.versions {
        add_environments(&mut issues, board);
    }

    issues.sort_by_key(|issue| issue.level);
    issues
}

/// Lists the parts that the page never checks for this reader. They are no issues, because nobody can fix them.
pub(super) fn list_unchecked(overview: &Overview) -> Vec<&'static str> {
    let mut unchecked = vec![];

    if matches!(overview.tasks, Err(PartError::NotPermitted)) {
        unchecked.push("tasks, which your token may not read");
    } else if overview.task_coverage == TaskCoverage::Newest {
        unchecked.push("tasks beyond the newest 1,000 of each state");
    }

    // The findings cover the lost ballots of all contests.
    let has_more_contests = overview
        .contests
        .as_ref()
        .is_ok_and(|shown| shown.len() >= MAX_OPEN_CONTESTS);
    if has_more_contests && overview.flow.is_err() {
        unchecked.push("contests that are not listed below");
    }

    unchecked
}

fn add_outages(issues: &mut Vec<Issue>, overview: &Overview) {
    for server in &overview.unresponsive_servers {
        issues.push(Issue::error(server, "/system", "Not responding"));
    }

    for (name, path, error) in list_services(overview) {
        if error == Some(PartError::NotResponding) {
            issues.push(Issue::error(name, path, "Not responding"));
        }
    }

    for workload in &overview.own_workloads {
        if workload.ready < workload.desired && !workload.text.is_empty() {
            let subject = format!(
                "{} in {}",
                workload.name,
                workload.environment.as_str().to_uppercase()
            );
            issues.push(Issue::warning(subject, "/releases/marea", &workload.text));
        }
    }
}

fn add_findings(issues: &mut Vec<Issue>, flow: &Flow) {
    if let Some(problem) = &flow.problem {
        issues.push(Issue::warning(
            "System",
            "/system",
            describe_problem(problem),
        ));
    }

    for finding in &flow.findings {
        let level = if finding.critical {
            IssueLevel::Error
        } else {
            IssueLevel::Warning
        };
        let runbook = find_runbook_path(&finding.runbook);

        issues.push(Issue {
            level,
            runbook,
            ..Issue::error("System", "/system", &finding.text)
        });
    }
}

fn add_tasks_and_runs(issues: &mut Vec<Issue>, overview: &Overview) {
    for task in overview.tasks.iter().flat_map(|page| &page.tasks) {
        let subject = format!("Task {}", task.name);
        let path = format!("/tasks/{}", task.id);

        if needs_attention(task) {
            let text = summarize_problem(task).unwrap_or_else(|| task.state.as_str().to_owned());
            issues.push(Issue::error(subject, path, text));
        } else if task.trial_step == Some(TrialStep::Canary) {
            // The status does not say whether the canary also ends without an approval.
            issues.push(Issue::warning(
                subject,
                path,
                "A canary is running, and can be approved or reverted",
            ));
        }
    }

    if overview.task_coverage == TaskCoverage::Failed {
        issues.push(Issue::warning(
            "Tasks",
            "/tasks",
            "Some older tasks could not be checked",
        ));
    }

    for run in overview
        .local_runs
        .iter()
        .filter(|run| run.status.phase == Phase::Failed)
    {
        let pieces = format_count(run.status.total, "piece");
        let text = match run.status.failed {
            0 => format!("Failed after {} of {pieces}", run.status.done),
            failed => format!("{failed} of {pieces} failed"),
        };
        issues.push(Issue::error(
            format!("Run {}", run.status.name),
            format!("/runs/{}", run.key),
            text,
        ));
    }
}

fn add_contest(issues: &mut Vec<Issue>, open: &OpenContest, flow: Option<&Flow>) {
    let subject = format!("Contest {}", open.contest.name);
    let path = format!("/standings/{}", open.contest.name);
    // The findings cover the lost ballots of all contests, but only administrators may read them.
    let is_loss_reported =
        flow.is_some_and(|flow| flow.findings.iter().any(|finding| finding.part == BALLOTS));

    match &open.standings {
        Ok(standings) if standings.lost > 0 && !standings.loss_accepted && !is_loss_reported => {
            let text = format!("{} lost", format_count(standings.lost, "accepted ballot"));
            issues.push(Issue::error(subject, path, text));
        }
        Ok(standings) if !standings.cut.is_empty() => {
            let text = format!("Rows are missing in {}", standings.cut.join(", "));
            issues.push(Issue::warning(subject, path, text));
        }
        Err(PartError::NotResponding) => issues.push(Issue::warning(
            subject,
            path,
            "The standings cannot be read",
        )),
        _ => {}
    }
}

fn add_scaling_rules(issues: &mut Vec<Issue>, scaling: &ScalingSteps) {
    for rule in scaling.rules.iter().filter(|rule| is_stuck(rule)) {
        issues.push(Issue::warning(
            format!("Scaling rule {}", rule.name),
            rule_path(&rule.name),
            rule.condition().as_str(),
        ));
    }

    if scaling.file_errors > 0 {
        let text = format!(
            "{} in rule files",
            format_count(scaling.file_errors, "error")
        );
        issues.push(Issue::warning("Scaling", "/autoscaling", text));
    }
    if scaling.steps.is_none() {
        issues.push(Issue::warning(
            "Scaling",
            "/autoscaling",
            "The latest decisions cannot be read",
        ));
    }
}

fn add_environments(issues: &mut Vec<Issue>, board: &VersionBoard) {
    for environment in &board.environments {
        let name = &environment.name;
        let subject = format!("Environment {}", name.as_str().to_uppercase());

        if let Some(problem) = &environment.problem {
            issues.push(Issue::warning(
                &subject,
                format!("/releases?environment={name}"),
                problem,
            ));
        }

        let cells = board
            .services
            .iter()
            .filter_map(|row| Some((&row.name, row.cells.get(name)?)));
        let problems: Vec<_> = cells.filter(|(_, cell)| cell.state.is_problem()).collect();
        let text = match problems.as_slice() {
            [] => continue,
            [(service, cell)] => format!("{service}: {}", cell.text),
            several => format!(
                "{} have failed or drifted",
                format_count(several.len(), "service")
            ),
        };
        issues.push(Issue::error(
            subject,
            format!("/releases?problems=true&environment={name}"),
            text,
        ));
    }
}

/// Returns the heading, which screen readers also announce.
pub(super) fn summarize_issues(issues: &[Issue], unchecked: &[&str]) -> String {
    match issues.len() {
        0 if unchecked.is_empty() => "Healthy: nothing needs attention".to_owned(),
        0 => "No issues found".to_owned(),
        1 => "1 issue needs attention".to_owned(),
        count => format!("{} need attention", format_count(count, "issue")),
    }
}

/// Renders the issues. The section is green only if there are none, and everything was checked.
pub(super) fn render_issues(issues: &[Issue], unchecked: &[&str]) -> Html {
    let tone = match issues.first().map(|issue| issue.level) {
        Some(IssueLevel::Error) => "bad",
        Some(IssueLevel::Warning) => "busy",
        None if unchecked.is_empty() => "good",
        None => "soft",
    };
    let (first, others) = issues.split_at(issues.len().min(MAX_OPEN_ISSUES));

    html! {
        section #attention data-tone=(tone) aria-labelledby="attention-title" {
            h2 #attention-title class=(tone) { (summarize_issues(issues, unchecked)) }
            @if !unchecked.is_empty() { p.hint { "Not checked: " (unchecked.join("; ")) "." } }
            @if !first.is_empty() { ul.lines { @for issue in first { (render_issue(issue)) } } }
            @if !others.is_empty() {
                details data-key="more" {
                    summary { (format_count(others.len(), "more issue")) }
                    ul.lines { @for issue in others.iter().take(MAX_ISSUES - MAX_OPEN_ISSUES) { (render_issue(issue)) } }
                    @if issues.len() > MAX_ISSUES { p.hint { "Only the first " (MAX_ISSUES) " issues are listed." } }
                }
            }
        }
    }
}

fn render_issue(issue: &Issue) -> Html {
    html! {
        li {
            @match issue.level {
                IssueLevel::Error => span.badge.bad { "Error" },
                IssueLevel::Warning => span.badge.warning { "Warning" },
            }
            " " a href=(issue.path) { (issue.subject) } ": " (render_message(&issue.text))
            @if let Some(path) = &issue.runbook { " · " a href=(path) { "Runbook" } }
        }
    }
}
