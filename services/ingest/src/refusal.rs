//! Reasons to refuse ballots, for HTTP and gRPC.

use bootstrap::HttpError;
use contests::{
    api::{RATE_LIMITED, Rejected},
    ballot::BodyError,
};
use http::StatusCode;

/// Formats a problem for gRPC statuses, which have no room for a list.
pub(crate) fn format_for_status(fault: &Rejected) -> String {
    format!(
        "`{}` of ballot {}: {}",
        fault.field, fault.position, fault.message
    )
}

/// Returns true if the only fault of some ballots is that their address has reached its limit.
pub(crate) fn is_rate_limited(faults: &[Rejected]) -> bool {
    !faults.is_empty() && faults.iter().all(|fault| fault.code == RATE_LIMITED)
}

/// Ids of several ballots.
#[derive(Debug, Clone, Default)]
pub struct IdRange {
    /// Id of the first ballot.
    pub first: String,
    /// Id of the last ballot.
    pub last: String,
}

impl IdRange {
    /// Returns the range of a single ballot.
    pub fn one(id: String) -> Self {
        Self {
            first: id.clone(),
            last: id,
        }
    }
}

/// Known results for the ballots of a request that ended with an error. Some may have been accepted.
#[derive(Debug, Default)]
pub struct PartialResult {
    /// Ids of the valid ballots, if there are any.
    pub ids: Option<IdRange>,
    /// Number of confirmed ballots.
    pub accepted: u64,
    /// Problems of the first invalid ballots.
    pub rejected: Vec<Rejected>,
}

/// Reason why a request was refused.
#[derive(Debug)]
pub enum Refusal {
    /// Nothing was published, for example because the broker does not confirm or memory is used up.
    NotAccepted,
    /// Published, but not confirmed in time.
    OutcomeUnknown(PartialResult),
    /// An error ended the stream early: the error, and the result of the ballots before it.
    Ended(HttpError, PartialResult),
    /// No ballot was valid.
    NoneValid(Vec<Rejected>),
    /// Any other error.
    Other(HttpError),
}

impl From<HttpError> for Refusal {
    fn from(error: HttpError) -> Self {
        Self::Other(error)
    }
}

impl From<BodyError> for Refusal {
    fn from(error: BodyError) -> Self {
        let detail = error.to_string();
        match error {
            BodyError::Json(_) => HttpError::bad_request("invalid-json", detail).into(),
            BodyError::TooMany { .. } => {
                HttpError::new(StatusCode::PAYLOAD_TOO_LARGE, "too-large", detail).into()
            }
        }
    }
}
