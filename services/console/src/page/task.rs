//! The page of one task: details, rollout, objects, problems, history.

use client::ObjectPods;
use jiff::Timestamp;
use maud::{Html, html};
use task_model::{
    Revision, State, TaskStatus,
    api::{FollowStatus, HistoryEntry},
    status::RevisionStatus,
    trial::TrialStep,
};

use super::{
    frame::{Frame, NavigationItem},
    health::health_badge,
    message::{render_code, render_message},
    object_tree::build_trees,
    objects::{ObjectChoice, render_objects},
    reason::render_reason,
    render_problems, render_task_state,
    result::{ResultPreview, render_result},
    revisions::render_newest_revisions,
    rollout::render_rollout,
    run::{RunView, run_live},
    run_form::{self, command::COMMAND_PATH, runs_computation},
    timeline::render_timeline,
    topology::Topology,
    topology::has_pods,
};
use crate::{
    account::Account,
    time::{format_exact, render_age, render_time_left},
};

/// Seconds after which the page reloads without script, until the task reaches a final state.
const REFRESH: u32 = 3;

/// Parts of a task's page that are not in its status.
#[derive(Debug, Clone, Default)]
pub struct TaskDetails {
    /// Pods by object; empty if they are unknown.
    pub pods: Vec<ObjectPods>,
    /// Connections between the objects; empty if they are unknown.
    pub topology: Topology,
    /// Result, or the reason why it cannot be read; `None` if the task has none.
    pub result: Option<Result<ResultPreview, String>>,
    /// Progress and result, if the task runs a command over pieces.
    pub run: Option<RunView>,
    /// True if the cluster is simulated.
    pub is_simulated: bool,
    /// Senders and new images of the newest revisions; empty if they are unknown.
    pub history: Vec<HistoryEntry>,
    /// Last check of the repository that the task follows.
    pub follows: Option<FollowStatus>,
    /// The task's Application, while it is behind.
    pub application: Option<task_model::api::ApplicationStatus>,
}

/// Renders the page of one task.
pub fn task(
    task: &TaskStatus,
    details: &TaskDetails,
    chosen: &ObjectChoice,
    now: Timestamp,
    signed_in: Option<&Account>,
) -> Html {
    let run = if details.run.is_some() {
        "run=true&"
    } else {
        ""
    };
    let path = |what| format!("/tasks/{}/{what}?{}{run}after=", task.id, chosen.query());
    // Events follow the versions of the task, not the progress of a run.
    let events = details.run.is_none().then(|| path("events"));

    let content = html! {
        h1 { (task.name) }
        div #live data-changes=(path("changes")) data-events=[events] data-version=(task.version) {
            (task_live(task, details, chosen, now))
        }
    };

    let refresh = (!task.state.is_final()).then_some(REFRESH);
    Frame {
        refresh,
        ..Frame::new(task.name.as_str(), NavigationItem::Tasks, signed_in)
    }
    .around(&content)
}

/// Renders the links to the other pages of a task. They depend on its objects and its state, so they are live. The
/// script recognizes each link by its `data-key`. Without it, the focus could move to another link when one appears.
fn render_actions(task: &TaskStatus, run: Option<&RunView>) -> Html {
    let path = |what| format!("/tasks/{}/{what}", task.id);

    html! {
        nav.actions aria-label="This task" data-key="actions" {
            a.button href=(path("manifests")) data-key="manifests" { "Manifests" }
            @if task.objects.iter().any(|status| has_pods(&status.object.kind)) {
                a.button href=(path("logs")) data-key="logs" { "Logs" }
            }
            @if runs_computation(task) {
                a.button href={ (run_form::PATH) "?task=" (task.id) } data-needs="tasks" data-key="run" { "Run again" }
            } @else if run.is_some() {
                a.button href={ (COMMAND_PATH) "?task=" (task.id) } data-needs="tasks" data-key="run" { "Run again" }
            }
            @if run.is_some_and(|run| !run.status.phase.has_ended()) {
                form method="post" action={ (path("stop")) "?revision=" (task.desired_revision) } data-needs="tasks" data-key="stop" {
                    button title="End the pods, and keep the finished pieces" { "Stop" }
                }
            }
            @if let Some(revision) = find_canary_revision(task) {
                form method="post" action=(path("approve")) data-needs="tasks" data-key={ "approve-" (revision) } {
                    input type="hidden" name="revision" value=(revision);
                    button.primary title="Promote the canary now" { "Approve revision " (revision) }
                }
            }
            @if task.trial_step.is_some() && let Some(live) = task.live_revision {
                a.button href={ (path("revert")) "?to=" (live) } data-needs="tasks" data-key="abort" title="Abort the rollout" {
                    "Revert to revision " (live)
                }
            }
            @if !task.state.is_deletion() {
                a.button href=(path("replace")) data-needs="tasks" data-key="replace" { "Deploy new revision" }
            }
            @if task.state != State::RolledBack {
                a.button.danger href=(path("delete")) data-needs="tasks" data-key="delete" { "Delete" }
            }
        }
    }
}

/// Returns the revision whose canary can be approved. It is not the newest one if that was rejected.
fn find_canary_revision(task: &TaskStatus) -> Option<Revision> {
    let applying = task
        .revisions
        .iter()
        .find(|revision| revision.state == State::ApplyingInCluster)?;
    (task.trial_step == Some(TrialStep::Canary)).then_some(applying.revision)
}

/// Renders the live part of the page.
pub fn task_live(
    task: &TaskStatus,
    details: &TaskDetails,
    chosen: &ObjectChoice,
    now: Timestamp,
) -> Html {
    let trees = build_trees(task, &details.topology, &details.pods);
    // Marea has written the manifests of a run, so their notes are of no use to its owner.
    let noted = if details.run.is_some() {
        None
    } else {
        task.revisions.first()
    };

    html! {
        (render_actions(task, details.run.as_ref()))
        @if details.is_simulated && !task.state.is_deletion() {
            p.reason.busy #simulated {
                "The cluster is simulated: no container ran. To use a real one, start Marea with "
                (render_code("marea up --kube-context NAME")) "."
            }
        }
        // A run shows its own reasons for waiting or failing.
        @if details.run.is_none() { (render_reason(task, &details.pods)) }
        @if let Some(run) = &details.run { (run_live(run)) h2 #task { "Task" } }
        (render_details(task, details, now))
        @if details.run.is_none() { (render_rollout(task, &details.topology)) }
        @if let Some(result) = &details.result { (render_result(task, result)) }
        @if let Some(revision) = noted { (render_revision_problems(revision)) }
        h2 #objects { "Objects" }
        (render_objects(task, trees, chosen, now))
        @if !task.kept.is_empty() { (render_kept(task)) }
        @if let Some(revision) = noted { (render_additions(revision)) }
        h2 #history { "History" }
        (render_newest_revisions(task, &details.history, now))
        @if let Some(revision) = task.revisions.first() { (render_timeline(revision)) }
    }
}

fn render_kept(task: &TaskStatus) -> Html {
    let has_claims = task
        .kept
        .iter()
        .any(|object| object.kind == "PersistentVolumeClaim");
    html! {
        h3 { "Kept in the cluster" }
        ul { @for object in &task.kept { li { (object) " " span.soft { (object.namespace) } } } }
        @if has_claims && task.state == State::RolledBack {
            p.hint data-needs="tasks" {
                "The volume claims keep their data for the next task of this name. "
                a href={ "/tasks/" (task.id) "/delete?prune_volumes=true" } { "Delete them" }
            }
        }
    }
}

fn render_details(task: &TaskStatus, details: &TaskDetails, now: Timestamp) -> Html {
    let follows = details.follows.as_ref();

    html! {
        dl.facts {
            div { dt { "State" } dd { (render_task_state(task.state)) } }
            div { dt { "Health" } dd { @if task.objects.is_empty() { "–" } @else { (health_badge(task.health)) } } }
            div {
                dt { "Revision" }
                dd {
                    (task.desired_revision)
                    @match task.live_revision {
                        Some(live) if live == task.desired_revision => " (live)",
                        Some(live) => { " (" (task.describe_automatic_revert().unwrap_or(format!("live: {live}"))) ")" }
                        None => "",
                    }
                }
            }
            div { dt { "Created" } dd { (render_age(task.created, now)) } }
            div { dt { "Updated" } dd { (render_age(task.updated, now)) } }
            div.wide { dt { "ID" } dd { code { (task.id) } } }
            @if let Some(time) = task.delete_at {
                div.wide { dt { "Expires" } dd { (render_time_left(time, now)) ", " (format_exact(time)) } }
            }
            @if let Some(follows) = follows {
                div.wide { dt { "Repository" } dd { (follows.report.describe_source()) } }
                // The page is not updated by a check, so it has the exact time.
                div.wide { dt { "Repository checked" } dd { time datetime=(follows.checked) { (format_exact(follows.checked)) } } }
            }
        }
        @if let Some(application) = &details.application {
            (super::applications::render_application(application))
        } @else if let Some(follows) = follows {
            (render_follow_problems(follows, now))
        }
    }
}

fn render_follow_problems(follows: &FollowStatus, now: Timestamp) -> Html {
    html! {
        @if follows.is_overdue(now) {
            p.reason.busy {
                "New commits are not applied: " code { "marea follow" } " last checked the repository "
                (render_age(follows.checked, now)) "."
            }
        } @else if let Some(problem) = follows.report.describe_problem() {
            p.reason.bad { "The task may differ from its repository: " (problem) }
        }
    }
}

fn render_revision_problems(revision: &RevisionStatus) -> Html {
    html! {
        @if !revision.problems.is_empty() {
            h2 #problems { "Problems of revision " (revision.revision) }
            (render_problems(&revision.problems))
        }
    }
}

fn render_additions(revision: &RevisionStatus) -> Html {
    html! {
        @if !revision.added.is_empty() {
            h2 #added { "Added by Marea" }
            ul { @for line in &revision.added { li { (render_message(line)) } } }
        }
    }
}
