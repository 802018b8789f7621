//! The error of a step.

use serde_json::Value;
use task_model::Problem;

use crate::{api::Error, desired::DesiredObject, problems};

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
