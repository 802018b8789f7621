//! The overview: what needs attention, and then one section per part of Marea with a link to its page.

mod attention;
mod services;
mod tasks;
mod versions;

use client::{Contest, RuleCondition, RuleStatus, ServiceWorkload, TaskPage};
use contests::{Definition, Standings};
use jiff::Timestamp;
use maud::{Html, html};
use scaling::RecordedDecision;
use system_report::api::Flow;
use version_board::VersionBoard;

use super::{
    dashboard::render_ranking,
    format_count, format_number,
    frame::{Frame, NavigationItem},
    message::render_message,
    organize::NEW_PATH,
    rules::{condition_badge, rule_path},
    run::{ListedRun, render_local_runs},
    standings::TitledTally,
    system::{render_rate_chart, render_summary},
};
use crate::{account::Account, time::render_age};

/// Seconds after which the page reloads without script.
const REFRESH: u32 = 15;
/// Maximum number of contests on the page.
pub const MAX_OPEN_CONTESTS: usize = 7;
/// Number of rows of each.
pub const MAX_LEADING_ROWS: usize = 4;

/// Reason why a part of the page cannot be shown.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PartError {
    /// This installation does not have the part.
    NotInstalled,
    /// The reader's token has no permission.
    NotPermitted,
    /// The service does not respond, or responds with an error.
    NotResponding,
}

/// A part of the page, or why it cannot be shown.
pub type Part<T> = Result<T, PartError>;

/// Extent of the search for tasks that need attention, from best to worst.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum TaskCoverage {
    /// It has read all tasks, or has found as many as the page shows.
    All,
    /// It has stopped at its limit.
    Newest,
    /// It has failed, or is still running.
    Failed,
}

/// An open contest.
#[derive(Debug, Clone)]
pub struct OpenContest {
    /// The contest.
    pub contest: Contest,
    /// Its definition; `None` if it could not be read.
    pub definition: Option<Definition>,
    /// Its standings.
    pub standings: Part<Standings>,
}

/// Scaling rules with their latest steps.
#[derive(Debug, Clone)]
pub struct ScalingSteps {
    /// All rules.
    pub rules: Vec<RuleStatus>,
    /// Number of errors in the files of rules.
    pub file_errors: usize,
    /// Latest change of the number of replicas by each rule, newest first; `None` if they could not be read.
    pub steps: Option<Vec<RecordedDecision>>,
}

/// Content of the overview.
#[derive(Debug, Clone)]
pub struct Overview {
    /// Flow of work through Marea's services.
    pub flow: Part<Flow>,
    /// True if the cluster is simulated.
    pub is_simulated: bool,
    /// Newest tasks.
    pub tasks: Part<TaskPage>,
    /// Extent of the search for older tasks that need attention.
    pub task_coverage: TaskCoverage,
    /// Open contests.
    pub contests: Part<Vec<OpenContest>>,
    /// Scaling rules.
    pub scaling: Part<ScalingSteps>,
    /// Version board.
    pub versions: Part<VersionBoard>,
    /// Names of servers that do not respond.
    pub unresponsive_servers: Vec<String>,
    /// Workloads of Marea's own services, if the reader may see them.
    pub own_workloads: Vec<ServiceWorkload>,
    /// Runs on this computer, if the reader may see them.
    pub local_runs: Vec<ListedRun>,
    /// Time of the request.
    pub now: Timestamp,
}

/// Renders the overview.
pub fn overview(overview: &Overview, signed_in: Option<&Account>) -> Html {
    let content = html! {
        h1 { "Overview" }
        div #live data-changes="/changes/overview" { (overview_live(overview)) }
    };
    Frame {
        refresh: Some(REFRESH),
        ..Frame::new("Overview", NavigationItem::Overview, signed_in)
    }
    .around(&content)
}

/// Returns the text that a screen reader announces after a change.
pub fn announce_overview(overview: &Overview) -> String {
    attention::summarize_issues(
        &attention::list_issues(overview),
        &attention::list_unchecked(overview),
    )
}

/// Renders the live part of the page.
pub fn overview_live(overview: &Overview) -> Html {
    let now = overview.now;
    html! {
        (attention::render_issues(&attention::list_issues(overview), &attention::list_unchecked(overview)))
        // Most readers see one tenant only, and need no reminder of that.
        @if !matches!(overview.flow, Err(PartError::NotPermitted)) {
            (render_section("system", "/system", "System", &overview.flow, render_summary))
        }
        (render_section("contests", "/standings", "Open contests", &overview.contests, |all| render_contests(all, overview.flow.as_ref().ok())))
        @if !overview.local_runs.is_empty() { (render_local_runs(&overview.local_runs, now)) }
        (tasks::render_search())
        (render_section("tasks", "/tasks", "Tasks", &overview.tasks, |page| tasks::render_tasks(page, overview.task_coverage, now)))
        div.parts {
            (render_section("scaling", "/autoscaling", "Scaling", &overview.scaling, |all| render_scaling(all, overview.is_simulated, now)))
            (render_section("versions", "/releases", "Versions", &overview.versions, versions::render_versions))
            (services::render_services(overview))
        }
    }
}

/// Renders a section, or the reason why it cannot be shown. Parts that the installation does not have are left out.
fn render_section<T>(
    id: &str,
    path: &str,
    title: &str,
    part: &Part<T>,
    render: impl FnOnce(&T) -> Html,
) -> Html {
    let content = match part {
        Ok(content) => render(content),
        Err(PartError::NotInstalled) => return html! {},
        Err(PartError::NotPermitted) => {
            html! { p.soft { "Your token has no permission to read this." } }
        }
        Err(PartError::NotResponding) => {
            html! { p.bad { "Not responding. Nothing is lost; this page tries again." } }
        }
    };

    html! {
        section.part aria-labelledby={ "part-" (id) } data-key=(id) {
            h2 #{ "part-" (id) } { a href=(path) { (title) } }
            (content)
        }
    }
}

fn render_contests(contests: &[OpenContest], flow: Option<&Flow>) -> Html {
    html! {
        @if contests.is_empty() { p.soft { "No contest is open." } }
        @else {
            div.lead {
                @for open in contests { (render_contest(open)) }
                @if let Some(flow) = flow { (render_rate_chart(flow)) }
            }
        }
        p.actions {
            a.button href=(NEW_PATH) data-needs="contests" { "New contest" }
            @if contests.len() >= MAX_OPEN_CONTESTS { a.button href="/standings" { "All contests (here: the first " (MAX_OPEN_CONTESTS) ")" } }
        }
    }
}

fn render_contest(
    OpenContest {
        contest,
        definition,
        standings,
    }: &OpenContest,
) -> Html {
    let standings = standings.as_ref().ok();
    let counted = standings.map(|standings| standings.totals.counted);

    let board = definition.as_ref().zip(
        standings
            .filter(|standings| !standings.hidden && standings.has_ballots_for(&standings.board)),
    );
    let board = board.and_then(|(definition, standings)| {
        let rules = &definition.tallies[definition.board];
        Some(TitledTally {
            definition,
            rules,
            ranking: standings.tallies.get(&rules.name)?,
        })
    });

    html! {
        figure.chart data-key=(contest.name) {
            figcaption {
                strong { a href={ "/standings/" (contest.name) } { (contest.title) } }
                @if let Some(counted @ 1..) = counted { " " span.soft { (format_number(counted)) " counted" } }
            }
            @match board {
                Some(board) => {
                    (board.render_warnings())
                    (render_ranking(board, &board.ranking.rows))
                    @if !board.rules.order.is_descending() { p.hint { "Lowest wins" } }
                },
                None if standings.is_some_and(|standings| !standings.has_ballots_for(&standings.board)) => p.soft { "No ballots yet" },
                None if standings.is_some_and(|standings| standings.hidden) => p.soft { "The standings are hidden" },
                None => {},
            }
            @if definition.as_ref().is_some_and(|definition| definition.audience.is_some()) {
                p.hint { a href=(audience::screen_path(&contest.name)) { "Big screen" } }
            }
        }
    }
}

fn is_stuck(rule: &RuleStatus) -> bool {
    matches!(
        rule.condition(),
        RuleCondition::NotApplied | RuleCondition::MetricMissing
    )
}

fn render_scaling(scaling: &ScalingSteps, is_simulated: bool, now: Timestamp) -> Html {
    html! {
        @match &scaling.steps {
            _ if scaling.rules.is_empty() => p.soft { "No scaling rules yet." },
            None => p.soft { (format_count(scaling.rules.len(), "rule")) ". The latest decisions cannot be read." },
            Some(steps) if steps.is_empty() => p.soft {
                (format_count(scaling.rules.len(), "rule")) ". No workload was scaled in the last hour."
            },
            Some(_) => {}
        }

        ul.lines {
            @for rule in scaling.rules.iter().filter(|rule| is_stuck(rule)) {
                li { a href=(rule_path(&rule.name)) { (rule.name) } " " (condition_badge(rule)) }
            }
            @for step in scaling.steps.iter().flatten() {
                li {
                    a href=(rule_path(&step.rule)) { (step.rule) } ": "
                    strong { (step.decision.from) " → " (step.decision.to) } (if is_simulated { " simulated replicas, " } else { " replicas, " }) (render_age(step.at, now))
                    div.soft { (render_message(&step.decision.reason.text)) }
                }
            }
        }

        @if let Some(steps) = &scaling.steps {
            @if !steps.is_empty() && steps.len() < scaling.rules.len() {
                p.hint { "The latest steps of " (steps.len()) " of " (format_count(scaling.rules.len(), "rule")) "." }
            }
        }
    }
}
