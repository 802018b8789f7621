//! Pages as pure functions of their content. maud escapes all text. Functions called `…_live` render the part that the
//! script updates, as the section "Live pages" in `lib.rs` explains.

mod applications;
mod audit;
mod ballots;
mod chart;
mod confirm;
mod contest;
mod contest_content;
mod contests;
mod costs;
mod dashboard;
mod embedded;
mod failure;
mod frame;
mod health;
mod live_object;
mod login;
mod logs;
mod manifests;
mod medals;
mod message;
mod object_tree;
mod objects;
pub mod organize;
mod overview;
mod reason;
mod releases;
mod result;
mod revision_diff;
mod revision_options;
mod revisions;
mod rollout;
mod rule;
mod rules;
mod run;
mod run_form;
mod standings;
pub mod system;
mod table_page;
mod tally;
mod tally_period;
mod task;
mod task_list;
#[cfg(test)]
mod tests;
mod timeline;
mod topology;
mod tree_view;
mod upload;
mod vote;

pub use audit::{audit, audit_live};
pub use ballots::{BallotLog, FILTERS, ballots, is_reserved, render_secret_log};
pub use chart::{Period, PeriodQuery};
pub use confirm::{RevertPage, confirm_delete, confirm_revert};
pub use contest::{announce_contest, contest, contest_live};
pub use contest_content::{ContestLayout, ContestPage};
pub use contests::{CONTESTS_PER_PAGE, ContestList, ListedContest, contests, contests_live};
pub use costs::render_costs;
use document::amounts::{format_count, format_number};
pub use failure::Failure;
pub use health::health_word;
pub use live_object::render_live_object;
pub use login::{LoginPage, render_login, render_tenant_choice};
pub use logs::{LogPart, join_lines, logs, logs_live};
pub use manifests::{RevisionManifests, manifests};
use maud::{Html, html};
pub use objects::{ObjectChoice, lists_pods};
pub use overview::{
    MAX_LEADING_ROWS, MAX_OPEN_CONTESTS, OpenContest, Overview, Part, PartError, ScalingSteps,
    TaskCoverage, announce_overview, overview, overview_live,
};
pub use reason::needs_attention;
pub use releases::{
    BoardPage, ServiceDetails, announce_releases, releases, releases_live, service, service_live,
};
pub use result::{PreviewContent, ResultPreview};
pub use revision_diff::{RevisionPair, revision_diff};
pub use revision_options::{CONFIRM_PRUNE_LABEL, PRUNE_VOLUMES_LABEL, TAKE_OVER_LABEL};
pub use revisions::{HISTORY_PAGE_SIZE, MAX_REVISIONS, task_history};
pub use rule::{RuleDetails, rule, rule_live};
pub use rules::{rule_path, rules, rules_live};
pub use run::{
    ListedRun, MAX_LISTED_RUNS, RunView, find_picture_type, local_run, piece_table, run_live,
};
pub use run_form::{
    LastRun, RunForm,
    command::{COMMAND_PATH, render_command_form},
    inputs::name_server_input,
    render_run_form, runs_computation,
};
pub use table_page::TablePage;
pub use tally::{ROWS_PER_PAGE, tally};
pub use task::{TaskDetails, task, task_live};
pub use task_list::{TaskList, task_list, task_list_live};
use task_model::{Problem, State};
pub use topology::Topology;
pub use upload::{UploadForm, upload};
pub use vote::{
    BallotState, NEW_BALLOT, SentBallot, VoteForm, announce_ballot, collect_choices, sent,
    sent_live, unsent, vote,
};

/// Says that the cluster is simulated, on pages that show its replicas.
fn render_simulation_note(is_simulated: bool) -> Html {
    html! {
        @if is_simulated {
            p.hint #simulated { span.badge { "simulated" } " The cluster of this computer is simulated: its pods run no containers." }
        }
    }
}

/// Describes how many ballots of a contest may wait, given the number of all contests.
fn describe_waiting(ballots: Option<u64>) -> String {
    match ballots {
        Some(0) => "0 in the queues".to_owned(),
        Some(ballots) => format!("up to about {}", format_number(ballots)),
        None => "unknown".to_owned(),
    }
}

/// Renders a state as a badge, in words and color.
fn task_state_badge(state: State) -> Html {
    let tone = match state {
        State::Done => "good",
        State::Pending | State::ApplyingInCluster | State::RollingBack => "busy",
        State::Rejected | State::Failed | State::RollbackBlocked => "bad",
        State::RolledBack | State::Superseded => "soft",
    };
    html! { span class={ "badge " (tone) } { (state.as_str()) } }
}

/// Renders the state of a task, and says in words if it is a state of a deletion.
fn render_task_state(state: State) -> Html {
    html! { (task_state_badge(state)) @if let Some(words) = describe_deletion(state) { " " span.soft { (words) } } }
}

/// Describes the states of a deletion, whose names sound like those of a revert.
fn describe_deletion(state: State) -> Option<&'static str> {
    match state {
        State::RollingBack => Some("being deleted"),
        State::RollbackBlocked => Some("not deleted yet"),
        State::RolledBack => Some("deleted"),
        _ => None,
    }
}

/// Renders problems with their places, errors first. Problems that differ only in their object share an entry.
fn render_problems(problems: &[Problem]) -> Html {
    html! {
        ul.problems {
            @for (problem, n) in task_model::problem::group_problems(problems) {
                li.error[problem.is_error()] {
                    strong { (if problem.is_error() { "Error" } else { "Warning" }) } " "
                    @if !problem.file.is_empty() {
                        code { (problem.file)
                            @if problem.line > 0 { ":" (problem.line) @if problem.column > 0 { ":" (problem.column) } } } " "
                    }
                    @if !problem.object.is_empty() { (problem.object) " " }
                    @if n > 1 { "and " (n - 1) " more " }
                    @if !problem.field.is_empty() { code { (problem.field) } " " }
                    div { (message::render_message(&problem.message)) " " span.soft { "[" (problem.code) "]" } }
                }
            }
        }
    }
}

/// Formats units of the last decimal with separators: 1,234.50.
fn format_decimal(units: i64, decimals: u8) -> String {
    let text = ::contests::decimal::format(units, decimals);
    let Some((_, fraction)) = text.split_once('.') else {
        return format_number(units);
    };
    let whole = format_number((units / ::contests::decimal::scale(decimals)).unsigned_abs());
    format!("{}{whole}.{fraction}", if units < 0 { "−" } else { "" })
}
