//! Validates query parameters and headers. Unknown parameters are rejected.

use std::ops::RangeInclusive;

use axum::http::{HeaderMap, header};
use bootstrap::{HttpError, http::single_header};
use document::duration;
use jiff::SignedDuration;
use serde::Deserialize;
use task_model::{
    OnFailure, Options, Provenance, Revision, TaskName,
    api::Form,
    limits,
    provenance::{MAX_PROVENANCE_BYTES, is_commit_id},
};
use utoipa::IntoParams;

#[cfg(test)]
mod tests;

/// Maximum of `ready_deadline`.
const MAX_READY_DEADLINE: SignedDuration = SignedDuration::from_hours(24);
/// Maximum of `stable_for`.
const MAX_STABLE_FOR: SignedDuration = SignedDuration::from_hours(1);
/// Upper limit of `delete_after`.
const MAX_LIFETIME: SignedDuration = SignedDuration::from_secs(limits::MAX_LIFETIME_SECONDS as i64);
/// Lower limit of `ready_deadline` and `delete_after`.
const ONE_SECOND: SignedDuration = SignedDuration::from_secs(1);

/// Query parameters of `POST /yaml`.
#[derive(Debug, Clone, Default, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct SubmitQuery {
    /// Name of the task, unique in the tenant. Generated if missing.
    #[param(value_type = Option<String>, nullable = false, pattern = "^[a-z]([a-z0-9-]{0,50}[a-z0-9])?$")]
    pub name: Option<TaskName>,
    /// Only report what would happen, without writing anything.
    #[param(value_type = Option<bool>, nullable = false)]
    pub dry_run: bool,
    /// Reaction to a failure: `keep` the applied objects, or `revert` to the live revision.
    #[param(value_type = Option<OnFailure>, inline, nullable = false)]
    pub on_failure: OnFailure,
    /// Time that objects have to become healthy, for example `10m`; at most `24h`. Does not limit how long a Job runs.
    #[param(value_type = Option<String>, nullable = false)]
    pub ready_deadline: Option<String>,
    /// Time for which all new containers have to stay up before they count as healthy, for example `30s`; at most `1h`.
    /// By default a few seconds, and only for containers without a readiness probe.
    #[param(value_type = Option<String>, nullable = false)]
    pub stable_for: Option<String>,
    /// Cluster to apply to; the default cluster if missing.
    #[param(value_type = Option<String>, nullable = false, min_length = 1)]
    pub target: Option<String>,
    /// Namespace of the objects that name none; by default the tenant's first one. A task that has them in that one
    /// without having asked for it cannot move.
    #[param(value_type = Option<String>, nullable = false, pattern = "^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$")]
    pub namespace: String,
    /// Take fields that others have edited, and objects that no live task has.
    #[param(value_type = Option<bool>, nullable = false)]
    pub take_over: bool,
    /// Time after which the task is deleted, for example `48h`; at most `8784h`. Files without it end the lifetime.
    #[param(value_type = Option<String>, nullable = false)]
    pub delete_after: Option<String>,
    /// Leave all objects in the cluster when the task is deleted. Lasts until files with `confirm_prune`.
    #[param(value_type = Option<bool>, nullable = false)]
    pub keep_objects: bool,
    /// Do not delete objects that have left the files. They stay the task's. Lasts until files with `confirm_prune`.
    #[param(value_type = Option<bool>, nullable = false)]
    pub no_prune: Option<bool>,
    /// Full id of the Git commit of the files.
    #[param(value_type = Option<String>, nullable = false, pattern = "^([0-9a-f]{40}|[0-9a-f]{64})$")]
    pub commit: String,
    /// The files differ from that commit.
    #[param(value_type = Option<bool>, nullable = false)]
    pub uncommitted: bool,
    /// Author of the commit; at most 500 bytes.
    #[param(value_type = Option<String>, nullable = false, max_length = 500)]
    pub author: String,
    /// Chart from a repository, with its exact version and its digest.
    #[param(value_type = Option<String>, nullable = false, max_length = 500)]
    pub chart: String,
    /// Reason for the revision; at most 500 bytes.
    #[param(value_type = Option<String>, nullable = false, max_length = 500)]
    pub message: String,
    /// Path in the repository that the sender follows; at most 500 bytes.
    #[param(value_type = Option<String>, nullable = false, max_length = 500)]
    pub followed_path: String,
    /// Text by which that sender recognizes its inputs and options; at most 500 bytes.
    #[param(value_type = Option<String>, nullable = false, max_length = 500)]
    pub fingerprint: String,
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
    #[param(value_type = Option<String>, nullable = false)]
    pub ready_deadline: Option<String>,
    /// Time for which all new containers have to stay up before they count as healthy, for example `30s`; at most `1h`.
    /// By default a few seconds, and only for containers without a readiness probe.
    #[param(value_type = Option<String>, nullable = false)]
    pub stable_for: Option<String>,
    /// Cluster of the task. May be omitted, because a task stays in its cluster.
    #[param(value_type = Option<String>, nullable = false, min_length = 1)]
    pub target: Option<String>,
    /// Namespace of the objects that name none; by default the tenant's first one. A task that has them in that one
    /// without having asked for it cannot move.
    #[param(value_type = Option<String>, nullable = false, pattern = "^[a-z0-9]([a-z0-9-]{0,61}[a-z0-9])?$")]
    pub namespace: String,
    /// Allow PersistentVolumeClaims and generated Secrets that are no longer in the files to be deleted.
    #[param(value_type = Option<bool>, nullable = false)]
    pub prune_volumes: bool,
    /// Also delete CustomResourceDefinitions with all their objects, and Namespaces with their content.
    #[param(value_type = Option<bool>, nullable = false)]
    pub prune_cluster_wide: bool,
    /// Allow more than half of the objects to be deleted.
    #[param(value_type = Option<bool>, nullable = false)]
    pub confirm_prune: bool,
    /// Give the task new credentials for the servers that Marea provides, and restart the pods that use them.
    #[param(value_type = Option<bool>, nullable = false)]
    pub rotate_credentials: bool,
    /// Replace the pods of the task's Deployments and StatefulSets.
    #[param(value_type = Option<bool>, nullable = false)]
    pub restart: bool,
    /// Run this Job of `?revision=` again, for example `Job/migrate`.
    #[param(value_type = Option<String>, nullable = false, pattern = "^Job/[a-z0-9.-]{1,63}$")]
    pub rerun: Option<String>,
    /// Take fields that others have edited, and objects that no live task has.
    #[param(value_type = Option<bool>, nullable = false)]
    pub take_over: bool,
    /// Time after which the task is deleted, for example `48h`; at most `8784h`. Files without it end the lifetime.
    #[param(value_type = Option<String>, nullable = false)]
    pub delete_after: Option<String>,
    /// Leave all objects in the cluster when the task is deleted. Lasts until files with `confirm_prune`.
    #[param(value_type = Option<bool>, nullable = false)]
    pub keep_objects: bool,
    /// Do not delete objects that have left the files. They stay the task's. Lasts until files with `confirm_prune`.
    #[param(value_type = Option<bool>, nullable = false)]
    pub no_prune: Option<bool>,
    /// Full id of the Git commit of the files.
    #[param(value_type = Option<String>, nullable = false, pattern = "^([0-9a-f]{40}|[0-9a-f]{64})$")]
    pub commit: String,
    /// The files differ from that commit.
    #[param(value_type = Option<bool>, nullable = false)]
    pub uncommitted: bool,
    /// Author of the commit; at most 500 bytes.
    #[param(value_type = Option<String>, nullable = false, max_length = 500)]
    pub author: String,
    /// Chart from a repository, with its exact version and its digest.
    #[param(value_type = Option<String>, nullable = false, max_length = 500)]
    pub chart: String,
    /// Reason for the revision; at most 500 bytes.
    #[param(value_type = Option<String>, nullable = false, max_length = 500)]
    pub message: String,
    /// Path in the repository that the sender follows; at most 500 bytes.
    #[param(value_type = Option<String>, nullable = false, max_length = 500)]
    pub followed_path: String,
    /// Text by which that sender recognizes its inputs and options; at most 500 bytes.
    #[param(value_type = Option<String>, nullable = false, max_length = 500)]
    pub fingerprint: String,
    /// Mark this revert as a repair of edits in the cluster.
    #[param(value_type = Option<bool>, nullable = false)]
    pub repair: bool,
    /// Let this revert continue a revision that has missed its deadline. Runs the Jobs and checks that it has not run.
    #[param(value_type = Option<bool>, nullable = false)]
    pub resume: bool,
    /// Take fields of the task's own objects that others have edited.
    #[param(value_type = Option<bool>, nullable = false)]
    pub undo_edits: bool,
}

/// Query parameters of `DELETE /yaml/{id}`.
#[derive(Debug, Clone, Copy, Default, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct DeleteQuery {
    /// Only report what would happen, without writing anything.
    #[param(value_type = Option<bool>, nullable = false)]
    pub dry_run: bool,
    /// Also delete the volume claims and generated Secrets that have no mark to keep, even if the task is already deleted.
    #[param(value_type = Option<bool>, nullable = false)]
    pub prune_volumes: bool,
    /// Also delete CustomResourceDefinitions with all their objects, and Namespaces with their content.
    #[param(value_type = Option<bool>, nullable = false)]
    pub prune_cluster_wide: bool,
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
        let base = parse_options(
            self.on_failure,
            self.ready_deadline.as_deref(),
            self.target.as_deref(),
            targets,
        )?;

        let Self {
            commit,
            uncommitted,
            author,
            message,
            followed_path,
            fingerprint,
            ..
        } = self.clone();
        Ok(Options {
            delete_after_seconds: parse_lifetime(self.delete_after.as_deref())?,
            provenance: check_provenance(Provenance {
                approved_by: String::new(),
                chart: self.chart.clone(),
                commit,
                uncommitted,
                author,
                message,
                followed_path,
                fingerprint,
                repair: false,
                resume: false,
            })?,
            namespace: check_namespace(&self.namespace)?,
            stable_for_seconds: self
                .stable_for
                .as_deref()
                .map(parse_stable_for)
                .transpose()?,
            take_over: self.take_over,
            keep_objects: self.keep_objects,
            no_prune: self.no_prune,
            ..base
        })
    }
}

impl ReplaceQuery {
    /// Returns the options of the revision.
    pub fn revision_options(&self, targets: &[String]) -> Result<Options, HttpError> {
        let base = parse_options(
            self.on_failure,
            self.ready_deadline.as_deref(),
            self.target.as_deref(),
            targets,
        )?;
        let Self {
            prune_volumes,
            confirm_prune,
            rotate_credentials,
            restart,
            take_over,
            ..
        } = *self;
        let stable_for_seconds = self
            .stable_for
            .as_deref()
            .map(parse_stable_for)
            .transpose()?;

        if self.rerun.is_some() && self.revision.is_none() {
            return Err(HttpError::invalid_parameter(
                "rerun",
                "expected `?revision=` with the revision that has the Job",
            ));
        }
        if self.delete_after.is_some() && self.revision.is_some() {
            return Err(HttpError::invalid_parameter(
                "delete_after",
                "only new files change the lifetime of a task",
            ));
        }
        if self.repair && self.revision.is_none() {
            return Err(HttpError::invalid_parameter(
                "repair",
                "expected `?revision=` with the revision that runs",
            ));
        }
        if self.resume && self.revision.is_none() {
            return Err(HttpError::invalid_parameter(
                "resume",
                "expected `?revision=` with the failed revision",
            ));
        }
        if !self.namespace.is_empty() && self.revision.is_some() {
            return Err(HttpError::invalid_parameter(
                "namespace",
                "an earlier revision keeps its namespace",
            ));
        }

        let Self {
            rerun,
            commit,
            uncommitted,
            author,
            message,
            followed_path,
            fingerprint,
            repair,
            ..
        } = self.clone();
        Ok(Options {
            delete_after_seconds: parse_lifetime(self.delete_after.as_deref())?,
            provenance: check_provenance(Provenance {
                approved_by: String::new(),
                chart: self.chart.clone(),
                commit,
                uncommitted,
                author,
                message,
                followed_path,
                fingerprint,
                repair,
                resume: self.resume,
            })?,
            namespace: check_namespace(&self.namespace)?,
            undo_edits: self.undo_edits,
            keep_objects: self.keep_objects,
            no_prune: self.no_prune,
            stable_for_seconds,
            prune_cluster_wide: self.prune_cluster_wide,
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
    let mut options = Options {
        on_failure,
        ..Options::default()
    };
    if let Some(text) = deadline {
        options.ready_deadline_seconds = parse_deadline(text)?;
    }

    if let Some(name) = target {
        if !targets.iter().any(|known| known == name) {
            let known = if targets.is_empty() {
                "there is only the default cluster".to_owned()
            } else {
                format!("expected one of: {}", targets.join(", "))
            };
            return Err(HttpError::invalid_parameter(
                "target",
                format!(
                    "unknown cluster `{name}`; {known}; for an Application, choose one with --destination NAME=TARGET"
                ),
            ));
        }
        name.clone_into(&mut options.target);
    }

    Ok(options)
}

/// Returns the seconds of `delete_after`.
pub fn parse_lifetime(text: Option<&str>) -> Result<Option<u32>, HttpError> {
    let Some(text) = text else { return Ok(None) };
    // `48` must not delete a task after 48 seconds.
    let seconds = duration::require_unit(text)
        .and_then(|text| parse_seconds(text, ONE_SECOND..=MAX_LIFETIME));
    seconds.map(Some).ok_or_else(|| {
        HttpError::invalid_parameter(
            "delete_after",
            "expected a duration of 1s to 366d, with its unit, for example 48h",
        )
    })
}

fn check_namespace(name: &str) -> Result<String, HttpError> {
    match manifests::names::check_label(name) {
        Some(expected) if !name.is_empty() => {
            Err(HttpError::invalid_parameter("namespace", expected))
        }
        _ => Ok(name.to_owned()),
    }
}

fn check_provenance(provenance: Provenance) -> Result<Provenance, HttpError> {
    let Provenance {
        commit,
        author,
        message,
        followed_path,
        fingerprint,
        ..
    } = &provenance;
    if !commit.is_empty() && !is_commit_id(commit) {
        return Err(HttpError::invalid_parameter(
            "commit",
            "expected the full id: 40 or 64 hexadecimal digits",
        ));
    }

    for (name, text) in [
        ("author", author),
        ("chart", &provenance.chart),
        ("message", message),
        ("followed_path", followed_path),
        ("fingerprint", fingerprint),
    ] {
        if text.len() > MAX_PROVENANCE_BYTES {
            return Err(HttpError::invalid_parameter(
                name,
                format!("expected at most {MAX_PROVENANCE_BYTES} bytes"),
            ));
        }
    }
    Ok(provenance)
}

fn parse_deadline(text: &str) -> Result<u32, HttpError> {
    parse_seconds(text, ONE_SECOND..=MAX_READY_DEADLINE).ok_or_else(|| {
        HttpError::invalid_parameter(
            "ready_deadline",
            "expected a duration of 1s to 24h, for example 10m",
        )
    })
}

fn parse_stable_for(text: &str) -> Result<u32, HttpError> {
    parse_seconds(text, SignedDuration::ZERO..=MAX_STABLE_FOR).ok_or_else(|| {
        HttpError::invalid_parameter(
            "stable_for",
            "expected a duration of 0s to 1h, for example 30s",
        )
    })
}

fn parse_seconds(text: &str, allowed: RangeInclusive<SignedDuration>) -> Option<u32> {
    let duration = SignedDuration::try_from(duration::parse(text)?)
        .ok()
        .filter(|duration| allowed.contains(duration))?;
    duration.as_secs().try_into().ok()
}

/// Returns the revision in `If-Match`; `None` if the header is missing or `*`.
pub fn read_if_match(headers: &HeaderMap) -> Result<Option<Revision>, HttpError> {
    let Some(value) = single_header(headers, header::IF_MATCH.as_str())? else {
        return Ok(None);
    };
    let text = value.to_str().unwrap_or_default().trim();
    let number = text
        .strip_prefix('"')
        .and_then(|t| t.strip_suffix('"'))
        .unwrap_or(text);
    match (text, number.parse()) {
        ("*", _) => Ok(None),
        (_, Ok(revision)) if number.bytes().all(|b| b.is_ascii_digit()) => Ok(Some(revision)),
        _ => Err(HttpError::invalid_parameter(
            "if-match",
            "expected the number of the latest revision",
        )),
    }
}

/// Returns the `Idempotency-Key`, if present.
pub fn read_idempotency_key(headers: &HeaderMap) -> Result<Option<&str>, HttpError> {
    let Some(value) = single_header(headers, "idempotency-key")? else {
        return Ok(None);
    };
    match value.to_str() {
        Ok(key) if is_idempotency_key(key) => Ok(Some(key)),
        _ => Err(HttpError::invalid_parameter(
            "idempotency-key",
            "expected 1 to 255 visible ASCII characters",
        )),
    }
}

fn is_idempotency_key(key: &str) -> bool {
    !key.is_empty()
        && key.len() <= limits::MAX_IDEMPOTENCY_KEY_BYTES
        && key.bytes().all(|b| b.is_ascii_graphic())
}
