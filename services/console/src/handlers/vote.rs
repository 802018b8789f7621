//! The voting page: a form that casts a ballot, then the outcome of that ballot.

mod own_ballot;

use std::{collections::BTreeMap, time::Duration};

use axum::{
    Form,
    extract::{Path, Query, State},
    http::{HeaderMap, HeaderValue, StatusCode, header},
    response::{IntoResponse as _, Redirect, Response},
};
use client::{Client, Contest, Error};
use contests::{Definition, ballot::is_ballot_id};
use jiff::Timestamp;
use own_ballot::{Acceptance, OwnBallot};
use serde::Deserialize;
use serde_json::{Map, Value};

use crate::{
    ConsoleService,
    error::PageError,
    page::{self, BallotState, SentBallot, VoteForm},
    session::PageReader,
};

/// Time during which a ballot is sent again after transient failures. Its id makes it count once.
const RETRY_TIME: Duration = Duration::from_secs(3);
/// Number of rows per tally from which the form takes values to choose from.
const CHOICE_ROWS: &str = "50";

#[derive(Debug, Deserialize)]
pub struct VoteQuery {
    /// Set by the script, which needs only the live part of the page.
    changes: Option<String>,
    /// The form was sent just now.
    sent: Option<String>,
}

/// Shows the form, or the outcome of the ballot that this browser has sent.
pub async fn show_page(
    State(service): State<ConsoleService>,
    reader: PageReader,
    Path(name): Path<String>,
    Query(asked): Query<VoteQuery>,
    headers: HeaderMap,
) -> Result<Response, PageError> {
    let (contest, definition) = reader.client.contest_defined(&name).await?;
    if definition.audience.is_some() {
        return Ok(Redirect::to(&audience::vote_path(&definition.name)).into_response());
    }

    let own = OwnBallot::from_headers(&headers);
    if let Some((ballot, sent)) = own.as_ref().and_then(|ballot| Some((ballot, ballot.sent?))) {
        let state = find_outcome(&reader.client, &definition, ballot, sent).await;
        let receipt = ballot.receipt(Timestamp::now()).map(str::to_owned);
        let shown = SentBallot {
            definition,
            contest: contest.state,
            state,
            is_repeat: sent.is_repeat,
            receipt,
        };
        return Ok(match asked.changes {
            Some(_) => (change_headers(&shown), page::sent_live(&shown)).into_response(),
            None => page::sent(&shown, reader.signed_in()).into_response(),
        });
    }

    if asked.changes.is_some() {
        // A new ballot was started in the meantime; the redirect makes the script reload the page.
        return Ok(Redirect::to(&format!("/standings/{}/vote", definition.name)).into_response());
    }

    let ballot = own.unwrap_or_else(OwnBallot::new);
    let cookie = ballot.cookie(&definition.name, service.secure_cookie);
    let choices = read_choices(&reader.client, &definition).await;
    let form = VoteForm {
        without_cookie: asked.sent.is_some(),
        choices,
        ..new_form(&contest, definition, ballot.id)
    };

    Ok((
        [(header::SET_COOKIE, cookie)],
        page::vote(&form, reader.signed_in()),
    )
        .into_response())
}

/// Returns headers with the script's next step: ask again after a pause, or stop because the outcome is final.
fn change_headers(ballot: &SentBallot) -> HeaderMap {
    let then = match ballot.state {
        BallotState::Waiting => (super::PAUSE_HEADER, HeaderValue::from_static("500")),
        _ => (super::LAST_HEADER, HeaderValue::from_static("true")),
    };
    HeaderMap::from_iter([
        then,
        (
            super::ANNOUNCEMENT_HEADER,
            super::escape_header(&page::announce_ballot(ballot)),
        ),
    ])
}

/// Looks up a ballot in the log with the reader's own permissions. Counting takes a moment, and longer during an
/// outage.
async fn find_outcome(
    client: &Client,
    definition: &Definition,
    ballot: &OwnBallot,
    sent: Acceptance,
) -> BallotState {
    let verdict = match read_verdict(client, &definition.name, &ballot.id).await {
        Ok(verdict) => verdict,
        Err(error) if matches!(error.status(), Some(401 | 403)) => return BallotState::NotShown,
        Err(error) => {
            tracing::debug!(%error, "cannot read a ballot's outcome from the log");
            None
        }
    };

    let age = Duration::try_from(Timestamp::now().duration_since(sent.at)).unwrap_or_default();
    match verdict.as_deref() {
        Some("counted") => BallotState::Counted,
        Some("replaced") => BallotState::Replaced,
        Some("struck") => BallotState::Struck,
        // That is an earlier attempt, because this one was accepted.
        Some("late") => BallotState::Waiting,
        Some(_) => BallotState::OverLimit,
        None if definition.retention.is_some_and(|kept| age >= kept) => BallotState::NotShown,
        None => BallotState::Waiting,
    }
}

/// Returns the verdict on a ballot; `None` if it is not in the log.
async fn read_verdict(client: &Client, contest: &str, id: &str) -> Result<Option<String>, Error> {
    let found = client
        .ballots(contest, &[("id", id), ("limit", "1")])
        .await?;
    let verdict = found
        .ballots
        .first()
        .and_then(|ballot| ballot.get("verdict")?.as_str());
    Ok(verdict.map(str::to_owned))
}

fn new_form(contest: &Contest, definition: Definition, id: String) -> VoteForm {
    let (typed, faults, choices) = Default::default();
    let next_change = contest
        .gate()
        .find_planned_change(&definition.open, Timestamp::now());
    VoteForm {
        definition,
        state: contest.state,
        next_change,
        id,
        typed,
        choices,
        faults,
        trouble: None,
        without_cookie: false,
    }
}

/// Returns values to choose from. The form also works without them, for example if the reader may only vote.
async fn read_choices(client: &Client, definition: &Definition) -> BTreeMap<String, Vec<String>> {
    match client
        .standings(&definition.name, &[("top", CHOICE_ROWS)])
        .await
    {
        Ok(standings) => page::collect_choices(definition, &standings),
        Err(error) => {
            tracing::debug!(%error, "cannot read the values to choose from");
            BTreeMap::new()
        }
    }
}

/// Casts the form's ballot, or starts a new one. Redirects after success, so that a reload of the page sends nothing.
pub async fn cast_ballot(
    State(service): State<ConsoleService>,
    reader: PageReader,
    Path(name): Path<String>,
    headers: HeaderMap,
    Form(sent): Form<Vec<(String, String)>>,
) -> Result<Response, PageError> {
    let mut typed = VoteForm::collect_input(sent);
    let (contest, definition) = match reader.client.contest_defined(&name).await {
        Ok(defined) => defined,
        Err(error) => return keep_ballot(&typed, error, &reader),
    };
    if definition.audience.is_some() {
        return Ok(Redirect::to(&audience::vote_path(&definition.name)).into_response());
    }

    let answer = |ballot: &OwnBallot, path: &str| {
        let to = Redirect::to(&format!("/standings/{}/vote{path}", definition.name));
        (
            [(
                header::SET_COOKIE,
                ballot.cookie(&definition.name, service.secure_cookie),
            )],
            to,
        )
            .into_response()
    };
    if typed.contains_key(page::NEW_BALLOT) {
        return Ok(answer(&OwnBallot::new(), ""));
    }

    let own = OwnBallot::from_headers(&headers);
    let Some(id) = typed.remove("id").filter(|id| is_ballot_id(id)) else {
        return Ok(reject_missing_id(&contest, definition, typed, &reader, &service).await);
    };

    let is_repeat = match own.filter(|own| own.id == id) {
        Some(own) => own.sent.is_some(),
        // This browser's cookie names another ballot, or is missing.
        None => matches!(
            read_verdict(&reader.client, &definition.name, &id).await,
            Ok(Some(_))
        ),
    };

    let form = VoteForm {
        typed,
        ..new_form(&contest, definition.clone(), id)
    };
    match reader
        .client
        .clone()
        .retry_for(RETRY_TIME)
        .cast(&form.definition.name, ballot_json(&form))
        .await
    {
        Ok(_) => {
            let sent = Some(Acceptance {
                is_repeat,
                at: Timestamp::now(),
            });
            Ok(answer(&OwnBallot { id: form.id, sent }, "?sent=1"))
        }
        Err(error) => show_refusal(form, error, &reader).await,
    }
}

/// Shows the typed ballot again if its contest cannot be read now, but perhaps later.
fn keep_ballot(
    typed: &BTreeMap<String, String>,
    error: Error,
    reader: &PageReader,
) -> Result<Response, PageError> {
    let (status, reason) = match error.status() {
        _ if typed.contains_key(page::NEW_BALLOT) => return Err(error.into()),
        Some(401) => (
            StatusCode::UNAUTHORIZED,
            "Your ballot was not sent, because you are not signed in, or your token has expired. Sign in at `/login` in \
             another tab, and then send it again.",
        ),
        _ if error.is_temporary() => {
            tracing::warn!(%error, "cannot read the contest of a ballot");
            let reason = "Your ballot was not sent, because Marea's API is not responding. Send it again in a moment.";
            (StatusCode::SERVICE_UNAVAILABLE, reason)
        }
        _ => return Err(error.into()),
    };
    Ok((status, page::unsent(typed, reason, reader.signed_in())).into_response())
}

/// Shows the form again with a new id. A ballot without an id could count twice.
async fn reject_missing_id(
    contest: &Contest,
    definition: Definition,
    typed: BTreeMap<String, String>,
    reader: &PageReader,
    service: &ConsoleService,
) -> Response {
    let ballot = OwnBallot::new();
    let cookie = ballot.cookie(&definition.name, service.secure_cookie);
    let trouble = Some(
        "The ballot was not cast, because the form had no ballot id. Please send it again."
            .to_owned(),
    );
    let form = VoteForm {
        typed,
        trouble,
        ..new_form(contest, definition, ballot.id)
    };

    let shown = show_form_again(form, StatusCode::UNPROCESSABLE_ENTITY, reader).await;
    ([(header::SET_COOKIE, cookie)], shown).into_response()
}

/// Returns the ballot as JSON, without empty fields. All values are texts, which the API reads by its own rule.
fn ballot_json(form: &VoteForm) -> Vec<u8> {
    let typed = |name: &str| {
        let text = form.typed.get(name).or_else(|| {
            let other_spelling = form
                .typed
                .iter()
                .find(|(sent, _)| form.definition.guess_name(sent) == Some(name));
            other_spelling.map(|(_, text)| text)
        })?;
        Some(text.trim()).filter(|text| !text.is_empty())
    };

    let mut ballot: Map<String, Value> = Map::new();
    for field in &form.definition.fields {
        if let Some(text) = typed(&field.name) {
            ballot.insert(field.name.clone(), Value::from(text));
        }
    }

    ballot.insert("id".to_owned(), form.id.clone().into());
    ballot.extend(typed("voter").map(|voter| ("voter".to_owned(), voter.into())));
    Value::from(ballot).to_string().into_bytes()
}

/// Shows the form again with the same id and input.
async fn show_refusal(
    form: VoteForm,
    error: Error,
    reader: &PageReader,
) -> Result<Response, PageError> {
    let (form, status) = match error {
        Error::Refused(mut refusal) if !refusal.rejected.is_empty() => {
            // Sorted by the order of the form.
            refusal
                .rejected
                .sort_by_key(|fault| form.definition.field_position(&fault.field));
            (
                VoteForm {
                    faults: refusal.rejected,
                    ..form
                },
                StatusCode::UNPROCESSABLE_ENTITY,
            )
        }
        Error::Refused(refusal) if matches!(refusal.body.status, 400 | 409 | 413 | 415 | 422) => {
            let status =
                StatusCode::from_u16(refusal.body.status).unwrap_or(StatusCode::BAD_REQUEST);
            (
                VoteForm {
                    trouble: Some(format!("Not accepted: {}.", refusal.body.detail)),
                    ..form
                },
                status,
            )
        }
        error if error.is_temporary() => {
            tracing::warn!(%error, "ballot not confirmed");
            let trouble =
                "Your ballot may not have been accepted. Send the form again without changes: it will count only once."
                    .to_owned();
            (
                VoteForm {
                    trouble: Some(trouble),
                    ..form
                },
                StatusCode::SERVICE_UNAVAILABLE,
            )
        }
        error => return Err(error.into()),
    };

    Ok(show_form_again(form, status, reader).await)
}

async fn show_form_again(form: VoteForm, status: StatusCode, reader: &PageReader) -> Response {
    let choices = read_choices(&reader.client, &form.definition).await;
    (
        status,
        page::vote(&VoteForm { choices, ..form }, reader.signed_in()),
    )
        .into_response()
}
