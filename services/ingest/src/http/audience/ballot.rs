//! The form for one ballot.

use audience::{
    Answers, Form, Identity, Notice, Outcome, Receipt, ReceiptLink, SentBallots, VOTED_COOKIE,
    list_cookies, show_outcome, vote_path,
};
use axum::response::{IntoResponse as _, Response};
use contests::{Definition, FieldValue, definition::VoterProof, gate::ContestState};
use http::StatusCode;

use super::visit::{Visit, explain_faults, format_cookie, set_cookies};
use crate::service::Ingest;

/// What this process and the browser's cookie know about a voter's earlier ballots. They may not know all; `tally` decides.
struct KnownVoter {
    identity: Identity,
    sent: SentBallots,
}

impl KnownVoter {
    fn find(visit: &Visit<'_>, proof: &str) -> Option<Self> {
        let identity = visit.verify(proof)?.identity;
        Some(Self {
            identity,
            sent: SentBallots::read(
                read_voted_cookie(visit),
                visit.contest.label_round(),
                identity,
            ),
        })
    }

    /// Returns the choices that the voter cannot rate again.
    fn list_rated<'d>(&self, definition: &'d Definition) -> Vec<&'d str> {
        let Some(per) = definition.voters.per else {
            return vec![];
        };
        if !counts_once(definition) {
            return vec![];
        }

        let field = &definition.fields[per];
        let choices = field.field_type.values().iter().map(String::as_str);
        choices
            .filter(|choice| self.sent.contains(field.original_name(choice)))
            .collect()
    }

    /// Returns true if no further ballot of the voter can count.
    fn has_finished(&self, visit: &Visit<'_>) -> bool {
        let definition = &visit.contest.definition;
        match definition.voters.per {
            _ if !counts_once(definition) => false,
            Some(per) => {
                self.list_rated(definition).len()
                    == definition.fields[per].field_type.values().len()
            }
            None => {
                !self.sent.is_empty() || visit.contest.spent_codes.lock().contains(&self.identity)
            }
        }
    }
}

fn counts_once(definition: &Definition) -> bool {
    definition.voters.max_ballots == Some(1) && definition.voters.every.is_none()
}

fn read_voted_cookie<'a>(visit: &Visit<'a>) -> &'a str {
    list_cookies(visit.headers, VOTED_COOKIE)
        .next()
        .unwrap_or_default()
}

fn show_voted_before(visit: &Visit<'_>) -> Response {
    show_outcome(
        visit.texts,
        &visit.contest.definition,
        ContestState::Open,
        Outcome::VotedBefore,
        &[],
    )
    .into_response()
}

/// Returns the empty form, or says that the voter has voted.
pub(super) fn show_form(visit: &Visit<'_>, parameters: &Answers) -> Response {
    let code = Some(parameters.get("code"))
        .filter(|code| !code.is_empty() && visit.proof == VoterProof::Code);
    let proof = code.or(visit.cookie);
    let voter = proof.and_then(|proof| KnownVoter::find(visit, proof));

    let has_voted_here = match &voter {
        Some(voter) if voter.has_finished(visit) => return show_voted_before(visit),
        Some(voter) => !voter.sent.is_empty() && visit.contest.definition.voters.per.is_none(),
        None => SentBallots::is_from_round(read_voted_cookie(visit), visit.contest.label_round()),
    };

    let notice = match (code, &voter) {
        (Some(_), None) => Some(Notice::WrongCode),
        _ => has_voted_here.then_some(Notice::VotedHere),
    };

    let answers = Answers::with_code(if visit.proof == VoterProof::Code {
        proof
    } else {
        None
    });
    show_again(visit, &answers, notice, &[], StatusCode::OK)
}

/// Returns the form with these answers, and a new identity for a device without one.
pub(super) fn show_again(
    visit: &Visit<'_>,
    answers: &Answers,
    notice: Option<Notice>,
    wrong_fields: &[String],
    status: StatusCode,
) -> Response {
    let definition = &visit.contest.definition;
    let needs_identity = visit.proof == VoterProof::Device && visit.cookie.is_none();
    let device = needs_identity.then(|| visit.create_device()).flatten();
    let is_limited = needs_identity && device.is_none();

    let (notice, status) = if is_limited {
        (Some(Notice::TooMany), StatusCode::TOO_MANY_REQUESTS)
    } else {
        (notice, status)
    };

    let voter = if definition.voters.per.is_some() {
        KnownVoter::find(visit, choose_proof(visit, answers))
    } else {
        None
    };
    let rated = voter
        .map(|voter| voter.list_rated(definition))
        .unwrap_or_default();
    let closes = visit.contest.find_planned_change();
    let form = Form {
        closes,
        definition,
        answers,
        notice,
        wrong_fields,
        round: visit.contest.round,
        rated: &rated,
    };
    set_cookies(
        form.render(visit.texts).with_status(status),
        device.map(|device| visit.remember_proof(&device)),
    )
}

/// Returns the device, or else the typed code or name.
fn choose_proof<'a>(visit: &Visit<'a>, answers: &'a Answers) -> &'a str {
    match visit.cookie {
        Some(device) if visit.proof == VoterProof::Device => device,
        _ => answers.get("voter"),
    }
}

/// Casts the ballot of a sent form.
pub(super) async fn cast(
    ingest: &Ingest,
    visit: &Visit<'_>,
    answers: &Answers,
    body: &[u8],
) -> Response {
    let contest = &visit.contest;
    let definition = &contest.definition;
    let refuse = |notice, status| show_again(visit, answers, Some(notice), &[], status);

    let device = if visit.proof == VoterProof::Device {
        visit.cookie
    } else {
        None
    };
    if visit.proof == VoterProof::Device && device.is_none() {
        return refuse(Notice::NeedsCookie, StatusCode::FORBIDDEN);
    }
    if answers.is_from_other_round(contest.round) {
        return refuse(Notice::Restarted, StatusCode::CONFLICT);
    }

    let proof = choose_proof(visit, answers);
    let receipt = Receipt::of_form(body, device.unwrap_or_default());
    let id = receipt.ballot_id();
    let voter = KnownVoter::find(visit, proof);

    // The same form again leads to its receipt. So does one whose response never reached the browser.
    if definition.voters.per.is_none()
        && let Some(voter) = &voter
        && !voter.sent.is_empty()
        && !voter.sent.contains(&id)
        && voter.has_finished(visit)
    {
        return show_voted_before(visit);
    }

    let checked = answers.to_ballot(definition, &id, proof);
    let ballot = match checked.and_then(|ballot| contest.admit_ballot(&visit.sender, ballot)) {
        Ok(ballot) => ballot,
        Err(faults) => {
            ingest.count_faults(&faults);
            let (notice, status) = explain_faults(&faults);
            let wrong_fields: Vec<String> = faults.into_iter().map(|fault| fault.field).collect();
            return show_again(visit, answers, notice, &wrong_fields, status);
        }
    };

    let values = ballot.values.clone();
    if !visit.publish(ingest, vec![ballot], body.len()).await {
        return refuse(Notice::NotSent, StatusCode::SERVICE_UNAVAILABLE);
    }

    let link = ReceiptLink {
        receipt,
        round: contest.round,
        scores: 0,
    };
    let page = show_outcome(
        visit.texts,
        definition,
        ContestState::Open,
        Outcome::Received(link),
        &values,
    );

    let rated = definition.voters.per.and_then(|per| match &values[per] {
        FieldValue::Text(choice) => Some(definition.fields[per].original_name(choice)),
        _ => None,
    });

    let Some(KnownVoter { identity, mut sent }) = voter else {
        return page.into_response();
    };
    sent.add(rated.unwrap_or(&id));
    let mut cookies = vec![format_cookie(
        VOTED_COOKIE,
        &sent.to_cookie(),
        &vote_path(&definition.name),
    )];
    if visit.proof == VoterProof::Code {
        contest.spent_codes.lock().insert(identity);
        if rated.is_some() {
            cookies.insert(0, visit.remember_proof(proof));
        }
    }

    set_cookies(page, cookies)
}
