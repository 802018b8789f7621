//! A phone's request: its contest, its cookies, and the way of its ballots to the broker.

use std::sync::Arc;

use audience::{
    Answers, Notice, Outcome, Page, Sheet, SheetKey, Texts, list_cookies, show_late_form,
    show_message, show_outcome, show_state, vote_path,
};
use axum::{
    Extension,
    response::{AppendHeaders, IntoResponse, Response},
};
use contests::{
    Ballot, BallotFault, api::RATE_LIMITED, definition::VoterProof, gate::ContestState,
};
use cookie::{Cookie, SameSite};
use http::{HeaderMap, StatusCode, header};

use crate::{
    active_contests::{ActiveContest, ContestAbsence},
    group_commit::BatchOutcome,
    service::Ingest,
    voters::{Peer, Sender, UNKNOWN_VOTER, find_client},
};

/// Cookie with the identity of a device, or with the code of somebody who rates several choices.
const PROOF_COOKIE: &str = "marea_voter";
/// Longest lifetime of a cookie that browsers allow.
const COOKIE_LIFETIME: cookie::time::Duration = cookie::time::Duration::days(400);

/// A phone's request to an open contest.
pub(super) struct Visit<'a> {
    pub(super) contest: Arc<ActiveContest>,
    pub(super) proof: VoterProof,
    pub(super) sender: Sender,
    pub(super) texts: &'static Texts,
    pub(super) headers: &'a HeaderMap,
    /// Device or code in the cookie, if its signature is valid.
    pub(super) cookie: Option<&'a str>,
}

impl<'a> Visit<'a> {
    /// Returns the page that says why if the contest takes no ballots. People type names in any letter case.
    pub(super) fn begin(
        ingest: &Ingest,
        name: &str,
        peer: Option<Extension<Peer>>,
        headers: &'a HeaderMap,
        sent: Option<&Answers>,
    ) -> Result<Self, Page> {
        let texts = Texts::for_request(headers);
        let contests = &ingest.0.contests;
        let refuse = |status| show_message(texts, status);

        let contest =
            contests
                .look_up(&name.to_ascii_lowercase())
                .map_err(|absence| match absence {
                    ContestAbsence::Loading | ContestAbsence::Resting => {
                        refuse(StatusCode::SERVICE_UNAVAILABLE)
                    }
                    ContestAbsence::Withdrawn | ContestAbsence::Missing => {
                        refuse(StatusCode::NOT_FOUND)
                    }
                })?;
        let proof = contest
            .definition
            .audience
            .ok_or_else(|| refuse(StatusCode::NOT_FOUND))?
            .voters;

        let state = contest.current_state();
        if state != ContestState::Open {
            return Err(
                match sent.filter(|answers| {
                    Sheet::find_owner(answers).is_none() || Sheet::has_changes(answers)
                }) {
                    Some(_) => show_late_form(texts, &contest.definition, state),
                    None => show_state(
                        texts,
                        &contest.definition,
                        state,
                        contest.find_planned_change(),
                    )
                    .with_status(StatusCode::CONFLICT),
                },
            );
        }

        if sent.is_some() && contest.is_round_full() {
            let page = show_outcome(texts, &contest.definition, state, Outcome::Full, &[]);
            return Err(page.with_status(StatusCode::CONFLICT));
        }

        let cookie = list_cookies(headers, PROOF_COOKIE)
            .find(|value| contest.signer.verify(proof, value).is_some());
        let client = find_client(
            peer.unwrap_or_default().0,
            headers,
            &ingest.0.trusted_proxies,
        );
        Ok(Self {
            contest,
            proof,
            sender: Sender {
                tenant: Arc::default(),
                client,
            },
            texts,
            headers,
            cookie,
        })
    }

    /// Checks a device or code.
    pub(super) fn verify(&self, proof: &str) -> Option<SheetKey> {
        self.contest.signer.verify(self.proof, proof)
    }

    /// Returns a new identity for a device, unless its address has reached its limit.
    pub(super) fn create_device(&self) -> Option<String> {
        self.contest
            .identity_limit
            .admit(&self.sender.client)
            .then(|| self.contest.signer.create_device())
    }

    /// Returns the cookie that keeps a valid device or code.
    pub(super) fn remember_proof(&self, proof: &str) -> String {
        let value: String = proof.chars().filter(char::is_ascii_alphanumeric).collect();
        format_cookie(
            PROOF_COOKIE,
            &value,
            &vote_path(&self.contest.definition.name),
        )
    }

    /// Publishes admitted ballots. Returns true when the broker has confirmed all of them.
    pub(super) async fn publish(
        &self,
        ingest: &Ingest,
        ballots: Vec<Ballot<'_>>,
        body_bytes: usize,
    ) -> bool {
        if !ingest.0.commit.backpressure.accepts_requests()
            || ingest.0.contests.may_have_missed_close(&self.contest)
        {
            return false;
        }

        let bytes = body_bytes / ballots.len().max(1);
        let added: Vec<_> = ballots
            .into_iter()
            .map(|ballot| {
                ingest
                    .add_single_ballot(&self.contest, "", bytes, ballot)
                    .ok()
            })
            .collect();

        for ballot in added {
            let Some(ballot) = ballot else { return false };
            if ballot.ticket.wait().await != BatchOutcome::Confirmed {
                return false;
            }
        }
        true
    }
}

/// Returns the message and the status for a refused ballot. Without a message, the form marks the wrong fields.
pub(super) fn explain_faults(faults: &[BallotFault]) -> (Option<Notice>, StatusCode) {
    match faults.first().map(|fault| fault.code) {
        Some(RATE_LIMITED) => (Some(Notice::TooMany), StatusCode::TOO_MANY_REQUESTS),
        Some(UNKNOWN_VOTER) => (Some(Notice::WrongCode), StatusCode::UNPROCESSABLE_ENTITY),
        _ => (None, StatusCode::UNPROCESSABLE_ENTITY),
    }
}

/// Not `Secure`, because halls have no TLS, and not `Strict`, because people arrive by a link.
pub(super) fn format_cookie(name: &str, value: &str, path: &str) -> String {
    Cookie::build((name, value))
        .path(path)
        .max_age(COOKIE_LIFETIME)
        .http_only(true)
        .same_site(SameSite::Lax)
        .to_string()
}

/// Adds results of [`format_cookie`] to a response.
pub(super) fn set_cookies(
    response: impl IntoResponse,
    cookies: impl IntoIterator<Item = String>,
) -> Response {
    (
        AppendHeaders(
            cookies
                .into_iter()
                .map(|cookie| (header::SET_COOKIE, cookie)),
        ),
        response,
    )
        .into_response()
}
