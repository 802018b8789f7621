//! Pages with one message: what became of a ballot, or why nobody can vote.

use std::hash::{DefaultHasher, Hasher as _};

use axum::http::StatusCode;
use contests::{Definition, FieldValue, definition::BallotField, gate::ContestState};
use jiff::Timestamp;
use maud::{Html, html};

use crate::{
    Page, ReceiptLink, Texts,
    document::{PHONE_STYLES, RECEIPT_SCRIPT, SHEET_SCRIPT, WAIT_SCRIPT},
    form::{find_title, format_value},
    schedule::render_schedule,
    screen_path,
    sheet::{has_sheet, name_draft},
    vote_path,
};

/// Seconds after which a page that waits for the contest or for Marea checks for a change.
const RELOAD_SECONDS: u32 = 5;

/// State of a ballot, as its voter sees it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Outcome {
    /// The broker has stored it.
    Received(ReceiptLink),
    /// Tally has not decided yet, or has never seen it.
    Undecided(ReceiptLink),
    /// It counts.
    Counted,
    /// Its voter has reached the limit.
    AlreadyVoted,
    /// Its voter has sent one before, and gets no form.
    VotedBefore,
    /// A later one of its voter counts.
    Replaced,
    /// The organizer has struck it.
    Struck,
    /// It arrived after the standings were final.
    Late,
    /// Its judge has no seat in the jury.
    NoSeat,
    /// The round has reached its limit of ballots.
    Full,
    /// The votes were cleared afterwards.
    Cleared,
}

/// Returns the page about a ballot, which repeats its `values`. Its status is 202 until the ballot is decided.
pub fn show_outcome(
    texts: &Texts,
    definition: &Definition,
    state: ContestState,
    outcome: Outcome,
    values: &[FieldValue<'_>],
) -> Page {
    let (class, mark, heading, detail) = match outcome {
        // No tick yet, because the ballot may be over its voter's limit.
        Outcome::Received(_) => ("wait", "…", &texts.received, &texts.received_detail),
        Outcome::Undecided(_) => ("wait", "…", &texts.waiting, &texts.waiting_detail),
        Outcome::Counted => ("good", "✓", &texts.counted, &texts.counted_detail),
        Outcome::AlreadyVoted => (
            "bad",
            "!",
            &texts.already_voted,
            &texts.already_voted_detail,
        ),
        Outcome::VotedBefore => (
            "wait",
            "✓",
            &texts.already_voted,
            &texts.voted_before_detail,
        ),
        Outcome::Replaced => ("wait", "!", &texts.replaced, &texts.replaced_detail),
        Outcome::Struck => ("bad", "!", &texts.full, &texts.struck_detail),
        Outcome::Late => ("bad", "!", &texts.full, &texts.too_late),
        Outcome::NoSeat => ("bad", "!", &texts.full, &texts.no_seat),
        Outcome::Full => ("bad", "!", &texts.full, &texts.full_detail),
        Outcome::Cleared => ("bad", "!", &texts.restarted, &texts.restarted_detail),
    };

    let awaited = match outcome {
        Outcome::Received(link) | Outcome::Undecided(link) => Some(link.path(&definition.name)),
        _ => None,
    };
    let again = match outcome {
        Outcome::Cleared => Some(&texts.vote),
        Outcome::VotedBefore | Outcome::Full => None,
        _ => (definition.voters.per.is_some() && state == ContestState::Open)
            .then_some(&texts.rate_another),
    };

    let head = html! { @if let Some(path) = &awaited { noscript { meta http-equiv="refresh" content={ "2;url=" (path) }; } } };
    let body = html! {
        main.message role="status" {
            p.question dir="auto" { (definition.title) }
            div.mark.(class) aria-hidden="true" { (mark) }
            h1 { (heading) }
            @for (field, value) in definition.fields.iter().zip(values).filter(|(field, value)| is_shown(field, value)) {
                p.answer {
                    @if let Some(title) = find_title(definition, texts, field) { small { (title) ": " } }
                    bdi { (format_value(texts, field, value)) }
                }
            }
            p { (detail) }
            @if let Some(path) = &awaited {
                // The broker has the changes of a sheet now.
                @let draft = matches!(outcome, Outcome::Received(link) if link.scores > 0).then(|| name_draft(definition));
                script data-next=(path) data-draft=[draft] { (Html::from_already_escaped_const(RECEIPT_SCRIPT)) }
            } @else {
                @if state == ContestState::Closed { (render_lost(texts, definition, false)) }
                @if let Some(label) = again { a.button href=(vote_path(&definition.name)) { (label) } }
                @if has_results(definition, state) {
                    p { a href=(screen_path(&definition.name)) { (texts.see_standings) } }
                }
            }
        }
    };

    let status = if awaited.is_some() {
        StatusCode::ACCEPTED
    } else {
        StatusCode::OK
    };
    Page::new(texts, heading, &PHONE_STYLES, &head, &body).with_status(status)
}

fn is_shown(field: &BallotField, value: &FieldValue<'_>) -> bool {
    match value {
        FieldValue::Missing => false,
        FieldValue::Text(text) => !(field.is_typed() && field.is_removed(text)),
        FieldValue::Integer(_) => true,
    }
}

/// Returns true if the big screen shows results, or will when the organizer reveals them.
fn has_results(definition: &Definition, state: ContestState) -> bool {
    !definition.hides_standings(state, Some(1))
}

/// Returns the page for a status without a contest: 404 if there is none, and any other if Marea cannot answer now.
pub fn show_message(texts: &Texts, status: StatusCode) -> Page {
    let is_unknown = status == StatusCode::NOT_FOUND;
    let heading = if is_unknown {
        &texts.unknown
    } else {
        &texts.unavailable
    };
    // The advice is the same for every name, so that strangers do not learn which contests exist.
    let body =
        html! { main.message { h1 { (heading) } @if is_unknown { p { (texts.unknown_detail) } } } };
    let head = html! { @if !is_unknown { (render_reload(&body)) } };

    Page::new(texts, heading, &PHONE_STYLES, &head, &body).with_status(status)
}

/// Returns the page for a contest that takes no ballots in its state. `opens` is the time at which it will.
pub fn show_state(
    texts: &Texts,
    definition: &Definition,
    state: ContestState,
    opens: Option<Timestamp>,
) -> Page {
    let heading = if state == ContestState::Upcoming {
        &texts.upcoming
    } else {
        &texts.closed
    };

    let body = html! {
        main.message {
            p.question dir="auto" { (definition.title) }
            h1 { (heading) }
            (render_schedule(&texts.opens_at, opens))
            @if state == ContestState::Closed { (render_close(texts, definition, false)) }
        }
    };
    Page::new(texts, heading, &PHONE_STYLES, &render_reload(&body), &body)
}

/// Renders the head of a page that loads again once the server has another `body`.
fn render_reload(body: &Html) -> Html {
    let mut hasher = DefaultHasher::new();
    hasher.write(body.clone().into_string().as_bytes());

    html! {
        noscript { meta http-equiv="refresh" content=(RELOAD_SECONDS); }
        script data-wait-version=(hasher.finish()) data-seconds=(RELOAD_SECONDS) { (Html::from_already_escaped_const(WAIT_SCRIPT)) }
    }
}

/// Returns the page for a form that has arrived while its contest was not open. It does not reload, so that it is read.
pub fn show_late_form(texts: &Texts, definition: &Definition, state: ContestState) -> Page {
    let is_upcoming = state == ContestState::Upcoming;
    let body = html! {
        main.message role="alert" {
            p.question dir="auto" { (definition.title) }
            div.mark.bad aria-hidden="true" { "!" }
            h1 { (texts.full) }
            p { b { (if is_upcoming { &texts.upcoming } else { &texts.closed }) } }
            p { (texts.too_late) }
            @if is_upcoming { a.button href=(vote_path(&definition.name)) { (texts.next) } }
            @else { (render_close(texts, definition, true)) }
        }
    };
    Page::new(texts, &texts.full, &PHONE_STYLES, &html! {}, &body).with_status(StatusCode::CONFLICT)
}

/// Renders the changes that a judge has not saved. `is_late` says that the last form was refused; otherwise, only its
/// answer may have been lost.
fn render_lost(texts: &Texts, definition: &Definition, is_late: bool) -> Html {
    let unconfirmed = (!is_late).then_some(&texts.unconfirmed_changes);
    html! {
        @if has_sheet(definition) {
            div #lost .notice hidden { (texts.lost_changes) }
            script data-draft=(name_draft(definition)) data-unconfirmed=[unconfirmed] { (Html::from_already_escaped_const(SHEET_SCRIPT)) }
        }
    }
}

/// Renders those changes, and the way to the results.
fn render_close(texts: &Texts, definition: &Definition, is_late: bool) -> Html {
    html! {
        (render_lost(texts, definition, is_late))
        @if has_results(definition, ContestState::Closed) {
            a.button href=(screen_path(&definition.name)) { (texts.see_standings) }
        }
    }
}

/// Returns links to the forms of contests. Without any, the page waits for one.
pub fn show_choice_of_contests(texts: &Texts, contests: &[&Definition]) -> Page {
    let heading = if contests.is_empty() {
        &texts.upcoming
    } else {
        &texts.vote
    };
    let body = html! {
        main.message {
            h1 { (heading) }
            @for contest in contests { p { a.button href=(vote_path(&contest.name)) dir="auto" { (contest.title) } } }
        }
    };
    let head = html! { @if contests.is_empty() { (render_reload(&body)) } };
    Page::new(texts, heading, &PHONE_STYLES, &head, &body)
}
