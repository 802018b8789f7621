//! Converts results and refusals to replies and status codes.

use bootstrap::HttpError;
use contests::api::Rejected;
use document::amounts::format_phrase;
use http::StatusCode;
use tonic::{Code, Status};

use crate::{
    ballot_collector::CastResult,
    group_commit::BatchOutcome,
    proto::{self, CastReply},
    refusal::{IdRange, Refusal, format_for_status},
};

/// Returns the reply to a message with these results, or the status if its ballots are not confirmed.
pub(super) fn to_reply(result: CastResult) -> Result<CastReply, Status> {
    let outcome = result.overall_outcome();
    let CastResult {
        accepted,
        ids,
        rejected,
        rejections,
        ..
    } = result;
    let IdRange {
        first: first_id,
        last: last_id,
    } = ids.unwrap_or_default();

    match outcome {
        BatchOutcome::Unknown => {
            let why = "the broker did not confirm in time, so the ballots may or may not count; send them again with the ids";
            let invalid = rejected.first().map(format_for_status).map(|first| {
                format!(
                    "; {} invalid: {first}",
                    format_phrase(rejections, "is", "are")
                )
            });
            let invalid = invalid.unwrap_or_default();
            let detail =
                format!("{why} {first_id} to {last_id}, which cannot count twice{invalid}");
            return Err(Status::deadline_exceeded(detail));
        }
        BatchOutcome::NotAccepted => return Err(to_status(Refusal::NotAccepted)),
        BatchOutcome::Confirmed => {}
    }

    let rejected = rejected.into_iter().map(
        |Rejected {
             position,
             field,
             code,
             message,
         }| proto::Rejected {
            position,
            field,
            code,
            message,
        },
    );
    let accepted = u32::try_from(accepted).unwrap_or(u32::MAX);
    let rejections = u32::try_from(rejections).unwrap_or(u32::MAX);
    Ok(CastReply {
        accepted,
        first_id,
        last_id,
        rejected: rejected.collect(),
        rejections,
    })
}

/// Returns the status of a refused request.
pub(super) fn to_status(refusal: Refusal) -> Status {
    match refusal {
        Refusal::NotAccepted => Status::unavailable(
            "no ballots can be accepted now, for example because the broker does not confirm; nothing was accepted, try again",
        ),
        Refusal::OutcomeUnknown(_) => {
            Status::deadline_exceeded("the broker did not confirm in time")
        }
        Refusal::NoneValid(_) => Status::invalid_argument("no ballot is valid"),
        Refusal::Other(error) | Refusal::Ended(error, _) => error_status(&error),
    }
}

fn error_status(error: &HttpError) -> Status {
    let detail = error.detail().to_owned();
    match error.status() {
        StatusCode::UNAUTHORIZED => Status::unauthenticated(detail),
        StatusCode::FORBIDDEN => Status::permission_denied(detail),
        StatusCode::NOT_FOUND => Status::not_found(detail),
        StatusCode::CONFLICT => Status::failed_precondition(detail),
        StatusCode::SERVICE_UNAVAILABLE => Status::unavailable(detail),
        _ => Status::invalid_argument(detail),
    }
}

/// Returns the status for an invalid message. tonic reports invalid Protobuf or UTF-8 as an internal error, but the
/// client caused it.
pub(super) fn correct_status(status: Status) -> Status {
    if status.code() == Code::Internal {
        Status::invalid_argument(status.message())
    } else {
        status
    }
}
