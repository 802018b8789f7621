//! Validates query parameters and headers. Unknown parameters are rejected.

use axum::http::{HeaderMap, header};
use bootstrap::{HttpError, http::single_header};
use domain::{OnFailure, Options, Revision, TaskName, api::Form, limits};
use jiff::{SignedDuration, fmt::friendly::SpanParser};
use serde::Deserialize;
use utoipa::IntoParams;

#[cfg(test)]
mod tests;

/// Maximum of `ready_deadline`.
const MAX_READY_DEADLINE: SignedDuration = SignedDuration::from_hours(24);
/// Maximum of `stable_for`.
const MAX_STABLE_FOR: SignedDuration = SignedDuration::from_hours(1);

/// Query parameters of `POST /yaml`.
#[derive(Debug, Clone, Default, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct SubmitQuery {
    /// Name of the task, unique in the tenant. Generated if missing.
    #[param(value_type = Option<String>, nullable = false, pattern = "^[a-z]([a-z0-9-]{0,50}[a-z0-9])?$", example = "swj-demo")]
    pub name: Option<TaskName>,
    /// Only report what would happen, without writing anything.
    #[param(value_type = Option<bool>, nullable = false)]
    pub dry_run: bool,
    /// Reaction to a failure: `keep` the applied objects, or `revert` to the live revision.
    #[param(value_type = Option<OnFailure>, inline, nullable = false)]
    pub on_failure: OnFailure,
    /// Time that objects have to become healthy, for example `10m`; at most `24h`. Does not limit how long a Job runs.
    #[param(value_type = Option<String>, nullable = false, pattern = "^([1-9][0-9]{0,3}s|([1-9][0-9]{0,2}|1[0-3][0-9]{2}|14[0-3][0-9]|1440)m|([1-9]|1[0-9]|2[0-4])h)$", example = "10m")]
    pub ready_deadline: Option<String>,
    /// Time for which all new containers have to stay up before they count as healthy, for example `30s`; at most `1h`.
    /// By default a few seconds, and only for containers without a readiness probe.
    #[param(value_type = Option<String>, nullable = false, pattern = "^((0|[1-9][0-9]{0,2})s|([1-9]|[1-5][0-9])m|1h)$", example = "30s")]
    pub stable_for: Option<String>,
    /// Cluster to apply to; the default cluster if missing.
    #[param(value_type = Option<String>, nullable = false, min_length = 1)]
    pub target: Option<String>,
    /// Take fields that others have edited, and objects that no live task has.
    #[param(value_type = Option<bool>, nullable = false)]
    pub take_over: bool,
}

/// Query parameters of `PUT /yaml/{id}`.
#[derive(Debug, Clone, Default, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct ReplaceQuery {
    /// Use the files of this revision. Without new images, this is a revert, and the request must not have a body.
    #[param(value_type = Option<u32>, nullable = false, minimum = 1, maximum = 999_999)]
    pub revision: Option<Revision>,
    /// Only report what would happen, without writing anything.
    #[param(value_type = Option<bool>, nullable = false)]
    pub dry_run: bool,
    /// Reaction to a failure: `keep` the applied objects, or `revert` to the live revision.
    #[param(value_type = Option<OnFailure>, inline, nullable = false)]
    pub on_failure: OnFailure,
    /// Time that objects have to become healthy, for example `10m`; at most `24h`. Does not limit how long a Job runs.
    #[param(value_type = Option<String>, nullable = false, pattern = "^([1-9][0-9]{0,3}s|([1-9][0-9]{0,2}|1[0-3][0-9]{2}|14[0-3][0-9]|1440)m|([1-9]|1[0-9]|2[0-4])h)$", example = "10m")]
    pub ready_deadline: Option<String>,
    /// Time for which all new containers have to stay up before they count as healthy, for example `30s`; at most `1h`.
    /// By default a few seconds, and only for containers without a readiness probe.
    #[param(value_type = Option<String>, nullable = false, pattern = "^((0|[1-9][0-9]{0,2})s|([1-9]|[1-5][0-9])m|1h)$", example = "30s")]
    pub stable_for: Option<String>,
    /// Cluster of the task. May be omitted, because a task stays in its cluster.
    #[param(value_type = Option<String>, nullable = false, min_length = 1)]
    pub target: Option<String>,
    /// Allow PersistentVolumeClaims that are no longer in the files to be deleted.
    #[param(value_type = Option<bool>, nullable = false)]
    pub prune_volumes: bool,
    /// Allow more than half of the objects to be deleted.
    #[param(value_type = Option<bool>, nullable = false)]
    pub confirm_prune: bool,
    /// Give the task new credentials for the servers that Marea provides, and restart the pods that use them.
    #[param(value_type = Option<bool>, nullable = false)]
    pub rotate_credentials: bool,
    /// Replace the pods of the task's Deployments and StatefulSets.
    #[param(value_type = Option<bool>, nullable = false)]
    pub restart: bool,
    /// Run this Job of `?revision=` again.
    #[param(value_type = Option<String>, nullable = false, pattern = "^Job/[a-z0-9.-]{1,63}$", example = "Job/migrate")]
    pub rerun: Option<String>,
    /// Take fields that others have edited, and objects that no live task has.
    #[param(value_type = Option<bool>, nullable = false)]
    pub take_over: bool,
}

/// Query parameters of `DELETE /yaml/{id}`.
#[derive(Debug, Clone, Copy, Default, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct DeleteQuery {
    /// Only report what would happen, without writing anything.
    #[param(value_type = Option<bool>, nullable = false)]
    pub dry_run: bool,
    /// Leave all objects in the cluster.
    #[param(value_type = Option<bool>, nullable = false)]
    pub keep_objects: bool,
}

/// Query parameters of `GET /yaml/{id}`.
#[derive(Debug, Clone, Copy, Default, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct ReadQuery {
    /// Revision to read; the latest one if missing.
    #[param(value_type = Option<u32>, nullable = false, minimum = 1, maximum = 999_999)]
    pub revision: Option<Revision>,
    /// `source`: submitted files; `rendered`: objects as applied; `report`: result of validation. By default, `source`.
    #[param(value_type = Option<Form>, inline, nullable = false)]
    pub form: Form,
}

impl SubmitQuery {
    /// Returns the options of the revision.
    pub fn revision_options(&self, targets: &[String]) -> Result<Options, HttpError> {
        let base = parse_options(self.on_failure, self.ready_deadline.as_deref(), self.target.as_deref(), targets)?;
        Ok(Options {
            stable_for_seconds: self.stable_for.as_deref().map(parse_stable_for).transpose()?,
            take_over: self.take_over,
            ..base
        })
    }
}

impl ReplaceQuery {
    /// Returns the options of the revision.
    pub fn revision_options(&self, targets: &[String]) -> Result<Options, HttpError> {
        let base = parse_options(self.on_failure, self.ready_deadline.as_deref(), self.target.as_deref(), targets)?;
        let Self { prune_volumes, confirm_prune, rotate_credentials, restart, take_over, .. } = *self;
        let stable_for_seconds = self.stable_for.as_deref().map(parse_stable_for).transpose()?;
        if self.rerun.is_some() && self.revision.is_none() {
            return Err(HttpError::invalid_parameter(
                "rerun",
                "expected `?revision=` with the revision that has the Job",
            ));
        }
        let rerun = self.rerun.clone();
        Ok(Options {
            stable_for_seconds,
            prune_volumes,
            confirm_prune,
            rotate_credentials,
            restart,
            take_over,
            rerun,
            ..base
        })
    }
}

/// Returns the options that new tasks and new revisions share.
pub fn parse_options(
    on_failure: OnFailure,
    deadline: Option<&str>,
    target: Option<&str>,
    targets: &[String],
) -> Result<Options, HttpError> {
    let mut options = Options { on_failure, ..Options::default() };
    if let Some(text) = deadline {
        options.ready_deadline_seconds = parse_deadline(text)?;
    }
    if let Some(name) = target {
        if !targets.iter().any(|known| known == name) {
            let known = if targets.is_empty() {
                "there is only the default cluster; omit the parameter".to_owned()
            } else {
                format!("expected one of: {}", targets.join(", "))
            };
            return Err(HttpError::invalid_parameter("target", format!("unknown cluster; {known}")));
        }
        name.clone_into(&mut options.target);
    }
    Ok(options)
}

fn parse_deadline(text: &str) -> Result<u32, HttpError> {
    let parsed = SpanParser::new().parse_duration(text).ok().filter(|d| *d <= MAX_READY_DEADLINE);
    let seconds = parsed.and_then(|d| u32::try_from(d.as_secs()).ok()).filter(|s| *s > 0);
    seconds.ok_or_else(|| {
        HttpError::invalid_parameter("ready_deadline", "expected a duration of 1s to 24h, for example 10m")
    })
}

fn parse_stable_for(text: &str) -> Result<u32, HttpError> {
    let parsed = SpanParser::new().parse_duration(text).ok().filter(|d| !d.is_negative() && *d <= MAX_STABLE_FOR);
    parsed
        .and_then(|d| u32::try_from(d.as_secs()).ok())
        .ok_or_else(|| HttpError::invalid_parameter("stable_for", "expected a duration of 0s to 1h, for example 30s"))
}

/// Returns the revision in `If-Match`; `None` if the header is missing or `*`.
pub fn read_if_match(headers: &HeaderMap) -> Result<Option<Revision>, HttpError> {
    let Some(value) = single_header(headers, header::IF_MATCH.as_str())? else { return Ok(None) };
    let text = value.to_str().unwrap_or_default().trim();
    let number = text.strip_prefix('"').and_then(|t| t.strip_suffix('"')).unwrap_or(text);
    match (text, number.parse()) {
        ("*", _) => Ok(None),
        (_, Ok(revision)) if number.bytes().all(|b| b.is_ascii_digit()) => Ok(Some(revision)),
        _ => Err(HttpError::invalid_parameter("if-match", "expected the number of the latest revision")),
    }
}

/// Returns the `Idempotency-Key`, if present.
pub fn read_idempotency_key(headers: &HeaderMap) -> Result<Option<&str>, HttpError> {
    let Some(value) = single_header(headers, "idempotency-key")? else { return Ok(None) };
    let visible = |key: &str| key.bytes().all(|b| b.is_ascii_graphic());
    let valid = |key: &&str| !key.is_empty() && key.len() <= limits::MAX_IDEMPOTENCY_KEY_BYTES && visible(key);
    let key = value.to_str().ok().filter(valid);
    key.map(Some)
        .ok_or_else(|| HttpError::invalid_parameter("idempotency-key", "expected 1 to 255 visible ASCII characters"))
}
