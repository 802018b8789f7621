//! The error of a step.

use serde_json::Value;
use task_model::{Health, ObjectStatus, Problem, Rendered};

use crate::{WAITING, api::Error, desired::DesiredObject, problems, view};

/// Code of the reason why a Job cannot start yet: one of an earlier revision still runs.
pub(crate) const JOB_AWAITED: &str = "job_awaited";

/// Reason why a step did not succeed.
#[derive(Debug, Clone, thiserror::Error)]
pub enum StepError {
    /// Cannot succeed without a change by a person.
    #[error("refused")]
    Failed(Vec<Problem>),
    /// Not possible yet. Repeat the step later.
    #[error("not yet")]
    Later(Vec<Problem>),
    /// The lease is about to end. The next holder continues.
    #[error("the task's lease is about to end")]
    LeaseEnds,
}

impl StepError {
    /// Returns true if the revision only waits for Jobs of earlier ones, which has no deadline.
    pub fn waits_for_jobs(&self) -> bool {
        matches!(self, Self::Later(problems) if problems.iter().any(|problem| problem.code == JOB_AWAITED))
    }

    /// Returns the status of each Job of `rendered` that waits for one of an earlier revision.
    pub fn list_waiting_jobs(&self, rendered: &Rendered) -> Vec<ObjectStatus> {
        let Self::Later(problems) = self else {
            return vec![];
        };

        let objects = rendered
            .objects
            .iter()
            .map(|object| view::object_ref(&object.manifest));
        objects
            .filter_map(|object| {
                let name = object.to_string();
                let wait = problems
                    .iter()
                    .find(|problem| problem.code == JOB_AWAITED && problem.object == name)?;
                Some(ObjectStatus {
                    object,
                    health: Health::Progressing,
                    reason: WAITING.to_owned(),
                    message: wait.message.clone(),
                    since: None,
                })
            })
            .collect()
    }
}

impl From<Error> for StepError {
    fn from(error: Error) -> Self {
        match error {
            Error::LeaseEnds => Self::LeaseEnds,
            Error::Later(text) | Error::NoResponse(text) => Self::Later(vec![Problem::error(
                "cluster_unavailable",
                problems::shorten(&text),
            )]),
            Error::Identity(_) => Self::Failed(vec![Problem::error(
                "invalid_service_account",
                problems::shorten(&error.to_string()),
            )]),
            Error::Refused(r) => Self::Failed(vec![Problem::error(
                "refused_by_cluster",
                problems::shorten(&r.to_string()),
            )]),
        }
    }
}

/// Converts an error about an object.
pub(crate) fn object_error(desired: &DesiredObject, error: Error) -> StepError {
    object_error_with_live(desired, None, error)
}

/// Converts an error about an object. `live` is the object before the write. If the API server refuses a change without
/// naming the field, a comparison with `live` finds the field.
pub(crate) fn object_error_with_live(
    desired: &DesiredObject,
    live: Option<&Value>,
    error: Error,
) -> StepError {
    match error {
        Error::LeaseEnds | Error::Identity(_) => error.into(),
        Error::Later(_) | Error::NoResponse(_) => {
            StepError::Later(problems::from_error(desired, live, &error))
        }
        Error::Refused(_) => StepError::Failed(problems::from_error(desired, live, &error)),
    }
}
