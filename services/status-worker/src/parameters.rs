//! Parses and checks query parameters. Unknown ones are refused.

use std::time::Duration;

use axum::http::HeaderMap;
use bootstrap::HttpError;
use serde::{Deserialize, Deserializer, de::Error as _};
use task_model::{State, TaskId};
use utoipa::{
    IntoParams, PartialSchema, ToSchema,
    openapi::{ObjectBuilder, RefOr, Schema, Type},
};

#[cfg(test)]
mod tests;

/// Maximum time to wait for a change. Below the time after which silent connections are closed.
pub const MAX_WAIT: Duration = Duration::from_secs(60);
/// Default number of tasks per page.
const DEFAULT_LIMIT: u16 = 50;
/// Maximum number of tasks per page.
const MAX_LIMIT: u16 = 200;
/// Maximum length of a task's name in characters.
const MAX_NAME_CHARACTERS: usize = 52;
/// Highest version that a JSON number represents exactly.
const MAX_VERSION: u64 = (1 << 53) - 1;

/// Query parameters of `GET /status/{id}`.
#[derive(Debug, Default, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct StatusQuery {
    /// Time to wait for a version other than `after`, for example `10s`; at most `60s`. Then returns the current status.
    #[param(value_type = Option<String>, nullable = false)]
    wait: Option<String>,
    /// Version that the client knows. By default, the current one.
    #[param(value_type = Option<u64>, nullable = false, minimum = 0, maximum = 9_007_199_254_740_991_u64)]
    after: Option<u64>,
    /// List all revisions, instead of the newest 20 and the live one. Not for streams.
    #[param(value_type = Option<bool>, nullable = false)]
    pub all_revisions: bool,
}

impl StatusQuery {
    /// Returns the version that the client knows.
    pub fn parse_known_version(&self) -> Result<Option<u64>, HttpError> {
        match self.after {
            Some(version) if version > MAX_VERSION => {
                Err(HttpError::invalid_parameter("after", "expected a version"))
            }
            after => Ok(after),
        }
    }

    /// Returns the time to wait for a change.
    pub fn parse_wait(&self) -> Result<Option<Duration>, HttpError> {
        let Some(text) = &self.wait else {
            return Ok(None);
        };
        let wait = document::duration::parse(text).filter(|wait| *wait <= MAX_WAIT);
        wait.map(Some).ok_or_else(|| {
            HttpError::invalid_parameter("wait", "expected a duration up to 60s, for example 20s")
        })
    }
}

/// Query parameters of `GET /status`.
#[derive(Debug, Default, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct TaskListQuery {
    /// Return only tasks in this state. SUPERSEDED is a state of revisions, not of tasks.
    #[param(value_type = Option<TaskState>, inline, nullable = false)]
    #[serde(deserialize_with = "parse_task_state")]
    pub state: Option<State>,
    /// Return only tasks whose name contains this text. Ignores case.
    #[param(value_type = Option<String>, nullable = false, max_length = 52)]
    pub name: Option<String>,
    /// Position to continue from: `next` of the previous page.
    #[param(value_type = Option<String>, nullable = false, format = Uuid, pattern = "^[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}$")]
    pub cursor: Option<TaskId>,
    /// Maximum number of tasks per page. By default, 50.
    #[param(value_type = Option<u16>, nullable = false, minimum = 1, maximum = 200)]
    limit: Option<u16>,
}

/// Schema of task states for the OpenAPI document. A function in `schema_with` would drop the parameter's description.
enum TaskState {}

impl PartialSchema for TaskState {
    fn schema() -> RefOr<Schema> {
        let states = State::TASK_STATES.map(State::as_str);
        ObjectBuilder::new()
            .schema_type(Type::String)
            .enum_values(Some(states))
            .into()
    }
}

impl ToSchema for TaskState {}

fn parse_task_state<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<State>, D::Error> {
    let text = String::deserialize(deserializer)?;
    let found = State::TASK_STATES
        .into_iter()
        .find(|state| state.as_str() == text);
    if found.is_none() {
        let all = State::TASK_STATES.map(State::as_str).join(", ");
        return Err(D::Error::custom(format!(
            "not a state of a task; expected one of {all}"
        )));
    }
    Ok(found)
}

impl TaskListQuery {
    /// Returns the text to search for in names; `None` for all names.
    pub fn search_text(&self) -> Result<Option<String>, HttpError> {
        let Some(name) = self.name.as_deref() else {
            return Ok(None);
        };
        if name.chars().count() > MAX_NAME_CHARACTERS {
            let expected =
                format!("expected up to {MAX_NAME_CHARACTERS} characters, part of a name");
            return Err(HttpError::invalid_parameter("name", expected));
        }

        let name = name.trim().to_lowercase();
        Ok(Some(name).filter(|name| !name.is_empty()))
    }

    /// Returns the number of tasks per page.
    pub fn page_size(&self) -> Result<usize, HttpError> {
        match self.limit.unwrap_or(DEFAULT_LIMIT) {
            limit @ 1..=MAX_LIMIT => Ok(limit.into()),
            _ => Err(HttpError::invalid_parameter("limit", "expected 1 to 200")),
        }
    }
}

/// Query parameters of `GET /status/{id}/why`.
#[derive(Debug, Default, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct ExplanationQuery {
    /// Return healthy objects with pods, too.
    #[param(value_type = Option<bool>, nullable = false)]
    pub healthy: bool,
}

/// Query parameters of `GET /status/{id}/object`.
#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct ObjectQuery {
    /// `Kind/name` of an object in the task's manifests.
    pub object: String,
    /// Its namespace, if the task has that name in several.
    #[param(value_type = Option<String>, nullable = false)]
    pub namespace: Option<String>,
}

/// Query parameters of `GET /status/{id}/logs`.
#[derive(Debug, Default, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct LogQuery {
    /// `Kind/name` of an object or of one of its pods, for example `Job/splitter`. By default, every object with pods.
    #[param(value_type = Option<String>, nullable = false, pattern = "^[A-Za-z]+/[a-z0-9.-]+$", max_length = 300)]
    object: Option<String>,
    /// Name of the container. By default, every container.
    #[param(value_type = Option<String>, nullable = false, pattern = "^[a-z0-9-]+$", max_length = 63)]
    container: Option<String>,
    /// Keep the response open for new lines.
    #[param(value_type = Option<bool>, nullable = false)]
    pub follow: bool,
    /// Number of last lines per container. By default, 1,000.
    #[param(value_type = Option<u32>, nullable = false, minimum = 1, maximum = 100_000)]
    tail: Option<u32>,
}

impl LogQuery {
    /// Returns the query for the internal request.
    pub fn to_pairs(&self) -> Result<Vec<(&'static str, String)>, HttpError> {
        let tail = self.tail.unwrap_or(1_000);
        if !(1..=100_000).contains(&tail) {
            return Err(HttpError::invalid_parameter("tail", "expected 1 to 100000"));
        }
        if self.object.as_ref().is_some_and(|o| !is_object(o)) {
            return Err(HttpError::invalid_parameter(
                "object",
                "expected Kind/name, for example Job/splitter",
            ));
        }
        if self
            .container
            .as_ref()
            .is_some_and(|c| !is_name(c, 63, "-"))
        {
            return Err(HttpError::invalid_parameter(
                "container",
                "expected the name of a container",
            ));
        }

        let mut pairs = vec![
            ("follow", self.follow.to_string()),
            ("tail", tail.to_string()),
        ];
        if let Some(object) = &self.object {
            pairs.push(("object", object.clone()));
        }
        if let Some(container) = &self.container {
            pairs.push(("container", container.clone()));
        }
        Ok(pairs)
    }
}

fn is_object(text: &str) -> bool {
    let Some((kind, name)) = text.split_once('/') else {
        return false;
    };
    let is_kind = !kind.is_empty() && kind.bytes().all(|b| b.is_ascii_alphabetic());
    text.len() <= 300 && is_kind && is_name(name, 253, "-.")
}

fn is_name(text: &str, max: usize, others: &str) -> bool {
    !text.is_empty()
        && text.len() <= max
        && text
            .chars()
            .all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || others.contains(c))
}

/// Returns the version after which a stream was interrupted.
pub fn read_last_event_id(headers: &HeaderMap) -> Option<u64> {
    headers.get("last-event-id")?.to_str().ok()?.parse().ok()
}
