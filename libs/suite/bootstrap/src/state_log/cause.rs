//! Words the causes of states from codes, names and places. The messages of problems and objects are left out, because
//! they may quote a value from a manifest or the output of a container.

use task_model::{FactBody, Health, ObjectStatus, Problem, State};

/// Maximum number of problems, and of unhealthy objects, in a cause. The task's status has all.
const MAX_LISTED: usize = 3;

/// Returns the state of a revision after a fact, and its cause. `None` for progress.
pub(super) fn explain_fact(body: &FactBody) -> Option<(State, String)> {
    Some(match body {
        FactBody::Submitted {
            to: None, actor, ..
        } => (
            State::Pending,
            add_actor("files submitted", actor.as_deref()),
        ),
        FactBody::Submitted {
            to: Some(to),
            actor,
            ..
        } => (
            State::Pending,
            add_actor(
                &format!("revision {} requested again", to.revision),
                actor.as_deref(),
            ),
        ),
        FactBody::Validated { .. } => (State::Pending, "manifests accepted".to_owned()),
        FactBody::Rejected { problems } => (State::Rejected, describe_failure(problems, &[])),
        FactBody::ApplyStarted { .. } => (State::ApplyingInCluster, "apply started".to_owned()),
        FactBody::Progress { .. } => return None,
        FactBody::Applied { .. } => (State::Done, "all objects are healthy".to_owned()),
        FactBody::Failed { problems, objects } => {
            (State::Failed, describe_failure(problems, objects))
        }
        FactBody::Reverted { to, .. } => (State::Failed, format!("reverted to revision {to}")),
        FactBody::RollbackRequested { actor } => (
            State::RollingBack,
            add_actor("deletion requested", actor.as_deref()),
        ),
        FactBody::RollbackBlocked { problems, .. } => {
            (State::RollbackBlocked, describe_failure(problems, &[]))
        }
        FactBody::RolledBack { .. } => (State::RolledBack, "deletion finished".to_owned()),
    })
}

fn add_actor(event: &str, actor: Option<&str>) -> String {
    actor.map_or_else(|| event.to_owned(), |actor| format!("{event} by {actor}"))
}

fn describe_failure(problems: &[Problem], objects: &[ObjectStatus]) -> String {
    let has_errors = problems.iter().any(Problem::is_error);
    let causes: Vec<_> = problems
        .iter()
        .filter(|problem| problem.is_error() == has_errors)
        .collect();
    let mut parts: Vec<_> = causes
        .iter()
        .copied()
        .take(MAX_LISTED)
        .map(describe_problem)
        .collect();
    if causes.len() > MAX_LISTED {
        parts.push(format!("{} more", causes.len() - MAX_LISTED));
    }

    // The controller of a custom resource may write any text as a reason.
    let unhealthy = objects
        .iter()
        .filter(|status| status.health != Health::Healthy && is_plain(&status.reason));
    for status in unhealthy.take(MAX_LISTED) {
        parts.push(format!("{}: {}", status.object, status.reason));
    }
    parts.join("; ")
}

/// Describes a problem without any value: `wrong_type in Deployment/web at spec.replicas (web.yaml:7)`.
pub fn describe_problem(problem: &Problem) -> String {
    let Problem {
        code,
        object,
        field,
        file,
        line,
        ..
    } = problem;
    let mut parts = vec![code.clone()];
    if !object.is_empty() {
        parts.push(format!("in {object}"));
    }

    // A typing error can turn a value into a key, as in `{password: ab,cd}`.
    let may_be_value = object.is_empty() || object.starts_with("Secret") || code == "unknown_field";
    if !may_be_value && is_plain(field) {
        parts.push(format!("at {field}"));
    }

    if !file.is_empty() && *line > 0 {
        parts.push(format!("({file}:{line})"));
    }
    parts.join(" ")
}

/// Returns true for one word, or the path of a field.
fn is_plain(text: &str) -> bool {
    !text.is_empty()
        && text
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || ".[]".contains(c))
}
