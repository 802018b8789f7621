//! Responses: 202 with ids, or problem+json.

use axum::{
    body::Body,
    response::{IntoResponse, Response},
};
use bootstrap::HttpError;
use contests::api::{CastAnswer, Ids, Rejected};
use document::amounts::format_phrase;
use http::{HeaderValue, StatusCode, header};
use serde::Serialize;
use utoipa::ToSchema;

use crate::{
    ballot_collector::CastResult,
    group_commit::BatchOutcome,
    refusal::{IdRange, PartialResult, Refusal, is_rate_limited},
};

impl From<IdRange> for Ids {
    fn from(IdRange { first, last }: IdRange) -> Self {
        if first == last {
            Self::One([first])
        } else {
            Self::Range { first, last }
        }
    }
}

/// Body of a refusal, `application/problem+json`.
// A `Refusal::Other` is answered with the `ProblemDetails` of its `HttpError` instead.
#[derive(Debug, Serialize, ToSchema)]
pub struct BallotProblem {
    /// Kind of error, `urn:marea:problem:<code>`.
    #[serde(rename = "type")]
    kind: String,
    /// Reason phrase of the status.
    title: String,
    /// HTTP status.
    status: u16,
    /// Description of the error, and advice.
    detail: String,
    /// Problems by position and field.
    errors: Vec<Rejected>,
    /// For `outcome-unknown`, the ids to repeat the ballots with. For a stream that ended early, the first and last
    /// accepted ballot.
    #[serde(skip_serializing_if = "Option::is_none")]
    ids: Option<Ids>,
    /// Number of ballots that were accepted anyway.
    #[serde(skip_serializing_if = "is_zero")]
    accepted: u64,
}

#[expect(
    clippy::trivially_copy_pass_by_ref,
    reason = "serde passes a reference"
)]
fn is_zero(n: &u64) -> bool {
    *n == 0
}

impl BallotProblem {
    fn new(status: StatusCode, code: &str, detail: &str) -> Self {
        Self {
            kind: format!("urn:marea:problem:{code}"),
            title: status.canonical_reason().unwrap_or_default().to_owned(),
            status: status.as_u16(),
            detail: detail.to_owned(),
            errors: vec![],
            ids: None,
            accepted: 0,
        }
    }

    fn with_ballots(self, ballots: PartialResult) -> Self {
        let PartialResult {
            ids,
            accepted,
            rejected,
        } = ballots;
        Self {
            ids: ids.map(Ids::from),
            accepted,
            errors: rejected,
            ..self
        }
    }

    /// Describes a refusal. Returns the error of a [`Refusal::Other`] unchanged, because `HttpError` has its own
    /// response.
    fn from_refusal(refusal: Refusal) -> Result<Self, HttpError> {
        Ok(match refusal {
            Refusal::NotAccepted => {
                let detail = "no ballots can be accepted now, for example because the broker does not confirm; nothing was accepted, try again";
                Self::new(StatusCode::SERVICE_UNAVAILABLE, "not-accepted", detail)
            }
            Refusal::OutcomeUnknown(ballots) => {
                let detail = "the broker did not confirm in time, so the ballots may or may not count; send them again \
                              with the given `ids`, which cannot count twice. `errors` lists invalid ballots";
                Self::new(StatusCode::SERVICE_UNAVAILABLE, "outcome-unknown", detail)
                    .with_ballots(ballots)
            }
            Refusal::Ended(error, ballots) => {
                let before = match ballots.accepted {
                    0 => "no earlier ballot was accepted".to_owned(),
                    accepted => format_phrase(
                        accepted,
                        "earlier ballot was accepted and counts; `ids` has its id",
                        "earlier ballots were accepted and count; `ids` has the first and last id",
                    ),
                };
                let detail = format!("{}; {before}", error.detail());
                Self::new(error.status(), error.code(), &detail).with_ballots(ballots)
            }
            Refusal::NoneValid(errors) if is_rate_limited(&errors) => {
                let problem = Self::new(
                    StatusCode::TOO_MANY_REQUESTS,
                    "rate-limited",
                    &errors[0].message,
                );
                Self { errors, ..problem }
            }
            Refusal::NoneValid(errors) => {
                let detail = "no ballot is valid; `errors` lists the problems";
                let problem = Self::new(StatusCode::UNPROCESSABLE_ENTITY, "invalid-ballot", detail);
                Self { errors, ..problem }
            }
            Refusal::Other(error) => return Err(error),
        })
    }
}

impl IntoResponse for Refusal {
    fn into_response(self) -> Response {
        let problem = match BallotProblem::from_refusal(self) {
            Ok(problem) => problem,
            Err(error) => return error.into_response(),
        };

        let status = StatusCode::from_u16(problem.status)
            .expect("the problem was created with a valid status");
        let body = serde_json::to_vec(&problem).expect("a problem has string keys only");
        let mut response = create_response(status, "application/problem+json", body);

        if matches!(
            status,
            StatusCode::SERVICE_UNAVAILABLE | StatusCode::TOO_MANY_REQUESTS
        ) {
            response
                .headers_mut()
                .insert(header::RETRY_AFTER, HeaderValue::from_static("1"));
        }
        response
    }
}

/// Responds to a single accepted ballot. Writes the JSON without serde, because this is the most frequent response.
pub(super) fn respond_to_single(id: &str) -> Response {
    const BEFORE: &str = r#"{"accepted":1,"ids":[""#;
    const AFTER: &str = "\"]}";

    // The exact size, because `Bytes` takes over only a full vector without another allocation.
    let mut body = Vec::with_capacity(BEFORE.len() + id.len() + AFTER.len());
    body.extend_from_slice(BEFORE.as_bytes());
    if id.bytes().any(|b| b == b'"' || b == b'\\') {
        // Ids chosen by clients may contain characters that JSON escapes.
        body.extend_from_slice(id.replace('\\', r"\\").replace('"', r#"\""#).as_bytes());
    } else {
        body.extend_from_slice(id.as_bytes());
    }
    body.extend_from_slice(AFTER.as_bytes());

    create_response(StatusCode::ACCEPTED, "application/json", body)
}

/// Responds to a request with several ballots.
pub(super) fn respond_with_result(result: CastResult) -> Result<Response, Refusal> {
    match result.overall_outcome() {
        BatchOutcome::Unknown => return Err(Refusal::OutcomeUnknown(result.into())),
        BatchOutcome::NotAccepted => return Err(Refusal::NotAccepted),
        BatchOutcome::Confirmed => {}
    }

    let CastResult {
        accepted,
        ids,
        rejected,
        rejections,
        ..
    } = result;
    let Some(ids) = ids.map(Ids::from) else {
        return Err(Refusal::NoneValid(rejected));
    };
    let body = CastAnswer {
        accepted,
        ids,
        rejected,
        rejections,
    };
    let body = serde_json::to_vec(&body).expect("a response has string keys only");
    Ok(create_response(
        StatusCode::ACCEPTED,
        "application/json",
        body,
    ))
}

/// Returns the refusal of a stream that ended early, with the result of the ballots before it.
pub(super) fn create_stream_refusal(error: HttpError, result: CastResult) -> Refusal {
    match result.overall_outcome() {
        BatchOutcome::Unknown => Refusal::OutcomeUnknown(result.into()),
        BatchOutcome::NotAccepted => Refusal::NotAccepted,
        BatchOutcome::Confirmed => Refusal::Ended(error, result.into()),
    }
}

fn create_response(status: StatusCode, kind: &'static str, body: Vec<u8>) -> Response {
    let mut response = Response::new(Body::from(body));
    *response.status_mut() = status;
    response
        .headers_mut()
        .insert(header::CONTENT_TYPE, HeaderValue::from_static(kind));
    response
}
