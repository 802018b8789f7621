//! Contest, tenant and voter of a request, from its path and headers.

use std::sync::Arc;

use bootstrap::{HttpError, http::single_header};
use contests::unread::ROUND_HEADER;
use http::{HeaderMap, StatusCode};

use super::cast_target::CastTarget;
use crate::{
    active_contests::ActiveContest,
    admission::AdmittedCaller,
    refusal::Refusal,
    service::Ingest,
    voters::{Peer, Sender},
};

/// Request that may cast ballots.
pub(super) struct AdmittedRequest {
    pub(super) contest: Arc<ActiveContest>,
    pub(super) sender: Sender,
    /// Voter of ballots that name none.
    pub(super) voter: Option<String>,
}

impl Ingest {
    /// Returns the request's contest, if it accepts ballots now and from this caller.
    pub(super) async fn admit_request(
        &self,
        target: &CastTarget,
        headers: &HeaderMap,
        peer: Peer,
    ) -> Result<AdmittedRequest, Refusal> {
        let AdmittedCaller { contest, sender } = self
            .admit_caller(&target.contest, target.kind, headers, peer)
            .await?;
        target.check_further_path(&contest.definition)?;
        check_round(&contest, headers)?;
        Ok(AdmittedRequest {
            contest,
            sender,
            voter: read_voter(headers)?,
        })
    }
}

/// Refuses ballots whose header `X-Round` names another round than the one that they would enter.
fn check_round(contest: &ActiveContest, headers: &HeaderMap) -> Result<(), Refusal> {
    match single_header(headers, ROUND_HEADER)? {
        Some(wanted) if wanted.as_bytes() != contest.label_round().as_bytes() => {
            let detail = format!(
                "the header X-Round names another round than the current one, `{}`; nothing was accepted",
                contest.label_round()
            );
            Err(HttpError::conflict("wrong-round", detail).into())
        }
        _ => Ok(()),
    }
}

/// Returns the default voter from the header `X-Voter`.
fn read_voter(headers: &HeaderMap) -> Result<Option<String>, Refusal> {
    let Some(header) = single_header(headers, "x-voter")? else {
        return Ok(None);
    };
    let text =
        std::str::from_utf8(header.as_bytes()).map_err(|_| invalid_voter("expected UTF-8"))?;
    let voter =
        contests::ballot::parse_voter(text).map_err(|fault| invalid_voter(&fault.message))?;
    Ok(voter.map(str::to_owned))
}

fn invalid_voter(why: &str) -> Refusal {
    HttpError::new(
        StatusCode::BAD_REQUEST,
        "invalid-voter",
        format!("the header X-Voter: {why}"),
    )
    .into()
}
