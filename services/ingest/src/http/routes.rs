//! The documented routes.
//!
//! [`FrontService`](crate::FrontService) usually answers requests that cast ballots before they reach these handlers,
//! which do the same. They exist for the API description, and for servers without a `FrontService`.

use axum::{
    extract::{Request, State},
    response::{IntoResponse, Response},
};
use contests::api::{CastAnswer, Ids, Rejected};
use utoipa::OpenApi;
use utoipa_axum::{router::OpenApiRouter, routes};

use super::{audience_routes, gate, organize, response::BallotProblem, round, strike};
use crate::{
    active_contests::ContestAbsence, admission::explain_absence, refusal::Refusal, service::Ingest,
    voters::Peer,
};

/// Schemas of response bodies that `IntoResponses` does not add.
#[derive(OpenApi)]
#[openapi(components(schemas(Ids, Rejected)))]
struct Bodies;

/// Returns the documented routes.
pub fn routes(ingest: &Ingest) -> OpenApiRouter {
    OpenApiRouter::with_openapi(Bodies::openapi())
        .routes(routes!(ballots))
        .routes(routes!(votes))
        .routes(routes!(votes_in))
        .routes(routes!(scores))
        .routes(routes!(scores_in))
        .routes(routes!(gate::put_gate))
        .routes(routes!(round::put_round))
        .routes(routes!(strike::post_strike))
        .routes(routes!(organize::put_contest, organize::withdraw_contest))
        .routes(routes!(organize::list_codes))
        .routes(routes!(organize::list_file_problems))
        .with_state(ingest.clone())
        .merge(audience_routes(ingest).into())
}

/// Responses of all routes that cast ballots.
#[derive(utoipa::IntoResponses)]
#[expect(dead_code, reason = "only described")]
enum Answers {
    /// A quorum of the broker has the ballots.
    #[response(status = 202)]
    Accepted(#[to_schema] CastAnswer),
    /// The path is refused, or the body is empty, not JSON or not UTF-8. A stream ends at the first line that is not
    /// UTF-8; `accepted` and `ids` describe the ballots before it.
    #[response(status = 400, content_type = "application/problem+json")]
    Malformed(#[to_schema] BallotProblem),
    /// The contest requires a token, and the request has none or an invalid one.
    #[response(status = 401, content_type = "application/problem+json")]
    Unauthorized(#[to_schema] BallotProblem),
    /// The token lacks the scope `ballots`, or the contest belongs to another tenant.
    #[response(status = 403, content_type = "application/problem+json")]
    Forbidden(#[to_schema] BallotProblem),
    /// The contest does not exist or takes the other kind of ballots; the response names the right route.
    #[response(status = 404, content_type = "application/problem+json")]
    NotFound(#[to_schema] BallotProblem),
    /// The body arrived too slowly. Bodies must arrive with at least 64 KiB per 10 seconds and within 60 seconds.
    /// Streams must not pause for 10 seconds, and each line must arrive within 60. For a stream, `accepted` and `ids`
    /// describe the ballots before the end.
    #[response(status = 408, content_type = "application/problem+json")]
    TooSlow(#[to_schema] BallotProblem),
    /// `contest-not-open`: the contest is not open yet, or closed. `round-full`: a round with corrections has reached
    /// its limit of ballots. For a stream, `accepted` and `ids` describe the ballots before the end.
    #[response(status = 409, content_type = "application/problem+json")]
    NotOpen(#[to_schema] BallotProblem),
    /// The body has more than 4 MiB, or the array more than 10,000 ballots. NDJSON has no such limit, but a line of
    /// more than 4 MiB ends the stream.
    #[response(status = 413, content_type = "application/problem+json")]
    TooLarge(#[to_schema] BallotProblem),
    /// The body is neither JSON nor NDJSON.
    #[response(status = 415, content_type = "application/problem+json")]
    Unsupported(#[to_schema] BallotProblem),
    /// No ballot is valid. If some are, they count, and `rejected` lists the problems of the others. A stream ends
    /// once its invalid ballots outnumber the valid ones by more than 10,000; `accepted` and `ids` describe the ballots before.
    #[response(status = 422, content_type = "application/problem+json")]
    NoneValid(#[to_schema] BallotProblem),
    /// No ballot was accepted, because the client's address has reached the contest's limit.
    #[response(status = 429, content_type = "application/problem+json")]
    RateLimited(#[to_schema] BallotProblem),
    /// `not-accepted`: nothing was accepted, try again. `outcome-unknown`: send the ballots again with the given ids.
    /// `stream-ended`: the ballots in `accepted` and `ids` count, send the rest again.
    #[response(status = 503, content_type = "application/problem+json")]
    Unavailable(#[to_schema] BallotProblem),
}

async fn cast_ballots(ingest: Ingest, request: Request) -> Response {
    match ingest.find_cast_target(request.uri().path()) {
        Some(target) => {
            let (head, body) = request.into_parts();
            let peer = head.extensions.get::<Peer>().copied().unwrap_or_default();
            ingest
                .cast_over_http(target, peer, Box::new(head), body)
                .await
        }
        // The name of the contest is empty, as in /contests//ballots.
        None => Refusal::from(explain_absence("", ContestAbsence::Missing)).into_response(),
    }
}

macro_rules! route {
    ($(#[$doc:meta])+ $name:ident, $path:literal $(, $contest:literal)?) => {
        $(#[$doc])+
        #[utoipa::path(
            post, path = $path, tag = "contests", operation_id = concat!("cast_", stringify!($name)),
            params(
                $(($contest = String, Path, description = "Name of the contest."),)?
                ("X-Voter" = Option<String>, Header, description = "Voter for ballots that name none."),
            ),
            request_body(
                description = "One ballot, or an array of at most 10,000; or any number of ballots, one per line.",
                content((serde_json::Value = "application/json"), (String = "application/x-ndjson")),
            ),
            responses(Answers),
        )]
        async fn $name(State(ingest): State<Ingest>, request: Request) -> Response {
            cast_ballots(ingest, request).await
        }
    };
}

route! {
    /// Cast ballots in a contest
    ballots, "/contests/{contest}/ballots", "contest"
}
route! {
    /// Vote in the default contest
    votes, "/votes"
}
route! {
    /// Vote in a contest
    ///
    /// A further path is ignored. It must not have a dot segment, an encoded slash, or a value of a drawn field.
    votes_in, "/votes/{contest}", "contest"
}
route! {
    /// Send scores to the default contest
    scores, "/scores"
}
route! {
    /// Send scores to a contest
    ///
    /// A further path is ignored. It must not have a dot segment, an encoded slash, or a value of a drawn field.
    scores_in, "/scores/{contest}", "contest"
}
