//! Explains in one sentence why a task is not healthy, and adds notices that must not be overlooked.

use client::ObjectPods;
use computation::{RUN_FAILED, RUN_STOPPED};
use document::amounts::format_phrase;
use maud::{Html, html};
use task_model::{Health, ObjectStatus, PodFailure, State, TaskStatus, status::RevisionStatus};

use super::message::render_message;

/// Maximum length of a summary in characters.
const MAX_SUMMARY_LENGTH: usize = 200;
/// Reasons of objects that get a notice, because the task is `DONE` despite them.
const NOTICED_REASONS: [&str; 2] = ["NoReadyPods", "Edited"];
/// Maximum number of notices about objects. The tree of objects has the rest.
const MAX_OBJECT_NOTICES: usize = 5;

/// Reason why a task is not healthy.
#[derive(Debug, PartialEq, Eq)]
struct Explanation {
    /// One sentence.
    text: String,
    /// Message of the cluster, if the sentence does not quote it.
    detail: Option<String>,
    /// True if the task needs attention. Otherwise, it may only need time.
    is_problem: bool,
}

/// Problem of an object's pods.
struct PodCause {
    /// Problem in plain words.
    plain: String,
    /// Message of the cluster.
    message: String,
}

/// Renders the explanation, the notices and the last lines of crashed containers.
pub(super) fn render_reason(task: &TaskStatus, pods: &[ObjectPods]) -> Html {
    let explanation = explain_task(task, pods);
    let notices = render_notices(
        task,
        explanation
            .as_ref()
            .map_or("", |explanation| explanation.text.as_str()),
    );

    html! {
        @if let Some(Explanation { text, detail, is_problem }) = explanation {
            p.reason.bad[is_problem].busy[!is_problem] #reason {
                (render_message(&text))
                @if let Some(detail) = detail.filter(|detail| !detail.is_empty()) {
                    " " span.soft { (render_message(&detail)) }
                }
            }
        }
        (notices)
        @for (index, excerpt) in task.logs.iter().enumerate() {
            figure.excerpt data-key={ "excerpt-" (index) } {
                figcaption { "Last lines of " (excerpt.object) ", container " code { (excerpt.container) } }
                pre tabindex="0" { (excerpt.lines.join("\n")) }
            }
        }
    }
}

/// Renders deleted volume claims, Services without ready pods and edited objects. Skips the subject of `explanation`.
fn render_notices(task: &TaskStatus, explanation: &str) -> Html {
    let noticed = task
        .objects
        .iter()
        .filter(|status| NOTICED_REASONS.contains(&status.reason.as_str()));
    let unexplained: Vec<_> = noticed
        .filter(|status| !explanation.starts_with(&format!("{} ", status.object)))
        .collect();

    let problems = task
        .revisions
        .iter()
        .take(1)
        .flat_map(|revision| &revision.problems);
    let deleted: Vec<_> = problems
        .filter(|problem| problem.code == "claim_deleted")
        .map(|problem| problem.object.as_str())
        .collect();

    html! {
        @for status in unexplained.iter().take(MAX_OBJECT_NOTICES) {
            @let is_problem = status.health == Health::Degraded;
            p.reason.bad[is_problem].busy[!is_problem] { (status.object) ": " (render_message(&status.message)) }
        }
        @if unexplained.len() > MAX_OBJECT_NOTICES {
            p.hint { (format_phrase(unexplained.len() - MAX_OBJECT_NOTICES, "more object has", "more objects have")) " such a notice below." }
        }
        @if !deleted.is_empty() {
            p.reason.busy #deleted-claims {
                (format_phrase(deleted.len(), "volume claim was", "volume claims were")) " deleted: " (deleted.join(", "))
            }
        }
    }
}

/// Returns true if somebody has to do something about a task. A task that is still being applied needs attention as
/// soon as it is known why its pods cannot run.
pub fn needs_attention(task: &TaskStatus) -> bool {
    match task.state {
        State::Failed | State::RollbackBlocked | State::Rejected => true,
        State::Done => task.health == Health::Degraded,
        State::ApplyingInCluster => task
            .objects
            .iter()
            .any(|object| find_severity(object, &[]) != Severity::Progressing),
        State::Pending | State::RollingBack | State::RolledBack | State::Superseded => false,
    }
}

/// Returns the problem of a task that needs attention, for a table.
pub(super) fn summarize_problem(task: &TaskStatus) -> Option<String> {
    if !needs_attention(task) {
        return None;
    }

    let text = explain_task(task, &[])?.text;
    Some(match text.char_indices().nth(MAX_SUMMARY_LENGTH) {
        Some((end, _)) => format!("{}…", &text[..end]),
        None => text,
    })
}

/// Returns the explanation. `None` if the task is healthy or deleted.
fn explain_task(task: &TaskStatus, pods: &[ObjectPods]) -> Option<Explanation> {
    if task.state == State::RolledBack {
        return None;
    }
    if let Some(explanation) = task
        .revisions
        .first()
        .and_then(|revision| explain_revision(task, revision, pods))
    {
        return Some(explanation);
    }

    let unhealthy = || {
        task.objects
            .iter()
            .filter(|object| object.health != Health::Healthy)
    };
    let severity = |object: &ObjectStatus| find_severity(object, pods);
    let worst = unhealthy().reduce(|worst, next| {
        // A Service without pods only follows its workload, which names the cause.
        let rank = |object: &ObjectStatus| (severity(object), object.object.kind != "Service");
        if rank(next) > rank(worst) {
            next
        } else {
            worst
        }
    })?;

    let copy = task
        .trial_step
        .and_then(|step| unhealthy().find(|object| object.reason == step.as_str()));
    if let Some(copy) = copy
        && severity(worst) == Severity::Progressing
    {
        let text = format!("Rollout with {}: {}", copy.object, copy.message);
        return Some(Explanation {
            text,
            detail: None,
            is_problem: false,
        });
    }

    let state = match severity(worst) {
        Severity::Degraded => "is not healthy",
        Severity::Stuck => "is not ready",
        Severity::Progressing => "is not ready yet",
    };
    let more = match unhealthy().count() - 1 {
        0 => String::new(),
        others => format!(
            "; {} not healthy",
            format_phrase(others, "more object is", "more objects are")
        ),
    };

    let (cause, detail) = explain_object(worst, pods);
    let text = format!("{} {state}{cause}{more}", worst.object);
    Some(Explanation {
        text,
        detail,
        is_problem: severity(worst) != Severity::Progressing,
    })
}

/// Explains a revision that was rejected or failed by its first error.
fn explain_revision(
    task: &TaskStatus,
    revision: &RevisionStatus,
    pods: &[ObjectPods],
) -> Option<Explanation> {
    let ending = match revision.state {
        State::Rejected => "was rejected",
        State::Failed => "failed",
        State::RollbackBlocked => "cannot delete all objects",
        _ => return None,
    };

    let error = revision
        .problems
        .iter()
        .find(|problem| problem.is_error())?;
    if [RUN_FAILED, RUN_STOPPED].contains(&error.code.as_str()) {
        return Some(Explanation {
            text: error.message.clone(),
            detail: None,
            is_problem: true,
        });
    }

    let object = if error.object.is_empty() {
        String::new()
    } else {
        format!("{}: ", error.object)
    };
    let status = task
        .objects
        .iter()
        .find(|status| status.object.to_string() == error.object);
    let cause = if revision.state == State::Failed {
        status.and_then(|status| find_cause(status, pods))
    } else {
        None
    };
    let (cause, detail) = match cause {
        Some(PodCause { plain, message }) => (plain, Some(message)),
        None => (error.message.clone(), None),
    };

    let text = match task.describe_automatic_revert() {
        Some(reverted) => {
            format!(
                "The task was {reverted}, because revision {} failed: {object}{cause}",
                revision.revision
            )
        }
        None => format!("Revision {} {ending}: {object}{cause}", revision.revision),
    };
    Some(Explanation {
        text,
        detail,
        is_problem: true,
    })
}

/// Returns the cause, after a colon, and the cluster's message if the cause does not quote it.
fn explain_object(status: &ObjectStatus, pods: &[ObjectPods]) -> (String, Option<String>) {
    if let Some(PodCause { plain, message }) = find_cause(status, pods) {
        return (format!(": {plain}"), Some(message));
    }
    let cause = match (status.reason.as_str(), status.message.as_str()) {
        ("", "") => String::new(),
        (text, "") | ("", text) => format!(": {text}"),
        (reason, message) => format!(": {message} ({reason})"),
    };
    (cause, None)
}

/// Finds out why an object's pods cannot run. `None` if they may only need time.
fn find_cause(status: &ObjectStatus, pods: &[ObjectPods]) -> Option<PodCause> {
    if status.health == Health::Healthy {
        return None;
    }

    let cause = |reason: &str, message: &str| {
        let failure =
            PodFailure::classify(reason, message).filter(|failure| failure.is_failure())?;
        Some(PodCause {
            plain: failure.to_string(),
            message: message.to_owned(),
        })
    };

    // In older records, a missed deadline replaces the reason of the object, but not that of its pods.
    let pods = pods
        .iter()
        .filter(|of| of.status.object == status.object)
        .flat_map(|of| &of.pods);
    cause(&status.reason, &status.message).or_else(|| {
        pods.filter(|pod| !pod.ready)
            .find_map(|pod| cause(&pod.reason, &pod.message))
    })
}

/// Severity of an unhealthy object.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Severity {
    /// It may only need time.
    Progressing,
    /// Its pods cannot run.
    Stuck,
    /// It failed, or was healthy before.
    Degraded,
}

fn find_severity(status: &ObjectStatus, pods: &[ObjectPods]) -> Severity {
    match status.health {
        Health::Degraded => Severity::Degraded,
        _ if find_cause(status, pods).is_some() => Severity::Stuck,
        _ => Severity::Progressing,
    }
}
