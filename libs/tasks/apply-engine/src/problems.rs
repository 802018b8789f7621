//! Converts refusals of the API server to problems for a person. Pure.
//!
//! The API server's messages repeat submitted values, so messages about Secrets and their copies are withheld.

use serde_json::Value;
use task_model::{Problem, limits};

use task_model::record::TAKE_OVER_OPTION;

use crate::{
    api::{Error, Refusal, RefusalCause},
    claim_templates,
    desired::DesiredObject,
};

const SECRET_REFUSED: &str =
    "refused by the API server; its message is withheld because it may contain a value of a Secret";

const SECRET_NOT_ACCEPTED: &str = "the API server did not accept it in time; its message is withheld because it may contain a value of a Secret";

/// Returns the problems of an object that could not be applied. `live` is the whole object in the cluster, if known.
pub(crate) fn from_error(
    desired: &DesiredObject,
    live: Option<&Value>,
    error: &Error,
) -> Vec<Problem> {
    let refusal = match error {
        Error::Refused(refusal) => refusal,
        Error::Later(_) if desired.has_secret_values() => {
            return vec![
                desired.locate_problem(Problem::error("not_applied", SECRET_NOT_ACCEPTED)),
            ];
        }
        other => {
            return vec![
                desired.locate_problem(Problem::error("not_applied", shorten(&other.to_string()))),
            ];
        }
    };

    let problems = if refusal.is_conflict() {
        refusal
            .conflicts()
            .map(|(manager, field)| describe_conflict(manager, field))
            .collect()
    } else if refusal.code == 422 && !refusal.causes.is_empty() {
        refusal
            .causes
            .iter()
            .map(|cause| describe_invalid_field(cause, desired, live))
            .collect()
    } else {
        vec![describe_refusal(refusal, desired)]
    };

    problems
        .into_iter()
        .map(|p| desired.locate_problem(p))
        .collect()
}

fn describe_conflict(manager: &str, field: &str) -> Problem {
    let text = format!(
        "the field is managed by `{manager}`: take it with {TAKE_OVER_OPTION}, or remove it from the manifest"
    );
    Problem::error("conflict", text).at(field.trim_start_matches('.'))
}

fn describe_invalid_field(
    cause: &RefusalCause,
    desired: &DesiredObject,
    live: Option<&Value>,
) -> Problem {
    if cause.message.contains("updates to statefulset spec") {
        return claim_templates::explain_refusal(desired, live);
    }

    let immutable = cause.message.contains("immutable") || cause.message.contains("updates to");
    let (code, advice) = if immutable {
        (
            "immutable_field",
            "; it cannot change in place: give the object another name, or delete it first",
        )
    } else {
        ("refused_by_cluster", "")
    };
    let text = match (desired.has_secret_values(), immutable) {
        (true, true) => "field is immutable",
        (true, false) => SECRET_REFUSED,
        _ => without_value(&cause.message),
    };

    Problem::error(code, shorten(&format!("{text}{advice}"))).at(cause.field.clone())
}

/// Removes the value from `Invalid value: {…}: field is immutable`.
fn without_value(message: &str) -> &str {
    if message.starts_with("Invalid value: ") {
        message.rsplit_once(": ").map_or(message, |(_, text)| text)
    } else {
        message
    }
}

fn describe_refusal(refusal: &Refusal, desired: &DesiredObject) -> Problem {
    let namespace = &desired.object.namespace;
    if refusal.lacks_namespace() {
        return Problem::error(
            "namespace_missing",
            format!(
                "the namespace `{namespace}` does not exist: ask an administrator to create it"
            ),
        );
    }
    if refusal.namespace_terminates() {
        return Problem::error(
            "namespace_terminating",
            format!("the namespace `{namespace}` is being deleted: wait, or choose another"),
        );
    }

    let code = match refusal.code {
        403 => "forbidden_by_cluster",
        413 => "too_large",
        _ => "refused_by_cluster",
    };
    let text = if desired.has_secret_values() && !names_rights_only(refusal) {
        SECRET_REFUSED
    } else {
        &refusal.message
    };
    Problem::error(code, shorten(text))
}

/// Returns true if the message only names missing rights or an exceeded quota, in the API server's own words. Messages
/// of webhooks and policies may repeat the object.
fn names_rights_only(refusal: &Refusal) -> bool {
    let own = refusal
        .message
        .strip_prefix("secrets ")
        .and_then(|text| text.split_once("is forbidden: "));
    refusal.code == 403
        && own.is_some_and(|(_, why)| {
            why.starts_with("User \"") || why.starts_with("exceeded quota: ")
        })
}

/// Shortens a message, because messages of the cluster have no length limit.
pub(crate) fn shorten(text: &str) -> String {
    match text
        .char_indices()
        .nth(limits::MAX_PROBLEM_MESSAGE_BYTES / 2)
    {
        None => text.to_owned(),
        Some((end, _)) => format!("{}…", &text[..end]),
    }
}
