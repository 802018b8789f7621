//! Score sheets. `tally` shows them, because it has the scores. This service says whose sheet it is, and takes changes.

use audience::{
    Answers, Notice, Outcome, Receipt, ReceiptLink, SHEET_COOKIE, Sheet, sheet_path,
    show_code_entry, show_outcome, show_sheet_link,
};
use axum::response::{IntoResponse as _, Redirect, Response};
use contests::{Ballot, definition::VoterProof, gate::ContestState};
use http::StatusCode;

use super::visit::{Visit, explain_faults, format_cookie, set_cookies};
use crate::service::Ingest;

/// Leads to the sheet of a code or a device, or asks for the code.
pub(super) fn open(visit: &Visit<'_>, parameters: &Answers) -> Response {
    let definition = &visit.contest.definition;
    let typed = parameters.get("code");
    let proof = match visit.proof {
        VoterProof::Code if !typed.is_empty() => Some(typed.to_owned()),
        VoterProof::Code if parameters.get("other").is_empty() => visit.cookie.map(str::to_owned),
        VoterProof::Code => None,
        _ => visit
            .cookie
            .map(str::to_owned)
            .or_else(|| visit.create_device()),
    };

    match proof.and_then(|proof| Some((visit.verify(&proof)?, proof))) {
        Some((key, proof)) => {
            let path = sheet_path(&definition.name);
            let cookies = [
                visit.remember_proof(&proof),
                format_cookie(SHEET_COOKIE, &key.to_cookie(), &path),
            ];
            set_cookies(Redirect::to(&path), cookies)
        }
        None if visit.proof == VoterProof::Code => {
            let notice = (!typed.is_empty()).then_some(Notice::WrongCode);
            show_code_entry(visit.texts, definition, typed, notice).into_response()
        }
        None => {
            let page = show_sheet_link(visit.texts, definition, Some(Notice::TooMany));
            page.with_status(StatusCode::TOO_MANY_REQUESTS)
                .into_response()
        }
    }
}

/// Casts one ballot for each changed row of the sheet of `voter`.
pub(super) async fn cast(
    ingest: &Ingest,
    visit: &Visit<'_>,
    voter: &str,
    answers: &Answers,
    body: &[u8],
) -> Response {
    let contest = &visit.contest;
    let definition = &contest.definition;
    let is_jury = definition.voters.is_jury;
    let proof = visit.cookie.filter(|proof| {
        visit
            .verify(proof)
            .is_some_and(|key| key.name_voter(is_jury) == voter)
    });
    let Some(proof) = proof else {
        let notice = visit.cookie.is_some().then_some(Notice::OtherJudge);
        let page = show_sheet_link(visit.texts, definition, notice);
        return page.with_status(StatusCode::FORBIDDEN).into_response();
    };

    let sheet = Sheet {
        definition,
        round: contest.round,
        voter,
        answers,
        closes: contest.find_planned_change(),
    };
    let refuse = |sheet: Sheet<'_>, notice, wrong_inputs: &[String], status| {
        sheet
            .render(visit.texts, notice, wrong_inputs)
            .with_status(status)
            .into_response()
    };

    if answers.is_from_other_round(contest.round) {
        // The scores of a rehearsal must not fill the new sheet.
        let answers = &Sheet::keep_changes(answers);
        return refuse(
            Sheet { answers, ..sheet },
            Some(Notice::Restarted),
            &[],
            StatusCode::CONFLICT,
        );
    }

    let changes = match sheet.list_changes(proof) {
        Ok(changes) if changes.is_empty() => {
            return Redirect::to(&sheet_path(&definition.name)).into_response();
        }
        Ok(changes) => changes,
        Err(inputs) => {
            return refuse(
                sheet,
                Some(Notice::WrongAnswer),
                &inputs,
                StatusCode::UNPROCESSABLE_ENTITY,
            );
        }
    };

    let scores = u16::try_from(changes.len()).expect("a field lists at most 256 values");
    let link = ReceiptLink {
        receipt: Receipt::of_form(body, voter),
        round: contest.round,
        scores,
    };
    let admitted = changes
        .into_iter()
        .zip(link.list_ids())
        .map(|(ballot, id)| {
            contest.admit_ballot(
                &visit.sender,
                Ballot {
                    id: Some(id.into()),
                    ..ballot
                },
            )
        });
    let ballots = match admitted.collect() {
        Ok(ballots) => ballots,
        Err(faults) => {
            ingest.count_faults(&faults);
            let (notice, status) = explain_faults(&faults);
            return refuse(sheet, notice, &[], status);
        }
    };

    if !visit.publish(ingest, ballots, body.len()).await {
        return refuse(
            sheet,
            Some(Notice::NotSent),
            &[],
            StatusCode::SERVICE_UNAVAILABLE,
        );
    }

    show_outcome(
        visit.texts,
        definition,
        ContestState::Open,
        Outcome::Received(link),
        &[],
    )
    .into_response()
}
