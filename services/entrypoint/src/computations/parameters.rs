//! Query parameters of computations.

use bootstrap::HttpError;
use serde::Deserialize;
use task_model::{OnFailure, Options};
use utoipa::IntoParams;

use crate::parameters::{parse_lifetime, parse_options};

/// Query parameters of `POST /swj`.
#[derive(Debug, Default, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct RunQuery {
    /// Only report what would happen, without writing anything.
    #[param(value_type = Option<bool>, nullable = false)]
    pub dry_run: bool,
    /// Reaction to a failure: `keep` the applied objects, or `revert` to the live revision.
    #[param(value_type = Option<OnFailure>, inline, nullable = false)]
    on_failure: OnFailure,
    /// Time that the workers have to become healthy, for example `10m`; at most `24h`. Does not limit the computation.
    #[param(value_type = Option<String>, nullable = false)]
    ready_deadline: Option<String>,
    /// Cluster to apply to; the default cluster if missing.
    #[param(value_type = Option<String>, nullable = false, min_length = 1)]
    target: Option<String>,
    /// Time after which the task is deleted, for example `48h`; at most `8784h`. Files without it end the lifetime.
    #[param(value_type = Option<String>, nullable = false)]
    delete_after: Option<String>,
}

/// Query parameters of `PUT /swj/{id}`.
#[derive(Debug, Default, Deserialize, IntoParams)]
#[serde(default, deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct RerunQuery {
    /// Only report what would happen, without writing anything.
    #[param(value_type = Option<bool>, nullable = false)]
    pub dry_run: bool,
    /// Reaction to a failure: `keep` the applied objects, or `revert` to the live revision.
    #[param(value_type = Option<OnFailure>, inline, nullable = false)]
    on_failure: OnFailure,
    /// Time that the workers have to become healthy, for example `10m`; at most `24h`. Does not limit the computation.
    #[param(value_type = Option<String>, nullable = false)]
    ready_deadline: Option<String>,
    /// Cluster of the task. May be omitted, because a task stays in its cluster.
    #[param(value_type = Option<String>, nullable = false, min_length = 1)]
    target: Option<String>,
    /// Allow PersistentVolumeClaims that are no longer in the files to be deleted.
    #[param(value_type = Option<bool>, nullable = false)]
    prune_volumes: bool,
    /// Allow more than half of the objects to be deleted.
    #[param(value_type = Option<bool>, nullable = false)]
    confirm_prune: bool,
    /// Time after which the task is deleted, for example `48h`; at most `8784h`. Files without it end the lifetime.
    #[param(value_type = Option<String>, nullable = false)]
    delete_after: Option<String>,
}

impl RunQuery {
    /// Returns the options of the revision.
    pub fn revision_options(&self, targets: &[String]) -> Result<Options, HttpError> {
        let base = parse_options(
            self.on_failure,
            self.ready_deadline.as_deref(),
            self.target.as_deref(),
            targets,
        )?;
        Ok(Options {
            delete_after_seconds: parse_lifetime(self.delete_after.as_deref())?,
            ..base
        })
    }
}

impl RerunQuery {
    /// Returns the options of the revision.
    pub fn revision_options(&self, targets: &[String]) -> Result<Options, HttpError> {
        let base = parse_options(
            self.on_failure,
            self.ready_deadline.as_deref(),
            self.target.as_deref(),
            targets,
        )?;
        let delete_after_seconds = parse_lifetime(self.delete_after.as_deref())?;
        Ok(Options {
            prune_volumes: self.prune_volumes,
            confirm_prune: self.confirm_prune,
            delete_after_seconds,
            ..base
        })
    }
}
