//! The voting page: a form with the contest's fields, and the outcome of a ballot.

mod choices;
mod inputs;
mod known_values;
mod sent;
mod several;
mod unsent;

use std::collections::BTreeMap;

use client::Rejected;
use contests::{
    ContestKind, Definition, ballot::MAX_VOTER_LENGTH, definition::VoterRules, gate::ContestState,
};
use jiff::Timestamp;
use maud::{Html, html};

use super::{
    contest::{Section, section_links},
    format_count,
    frame::{Frame, NavigationItem},
    message::render_message,
};
use crate::{
    account::{Account, Permission},
    assets::CONTEST_STYLES,
    time::{format_period, render_local_time},
};

pub use choices::collect_choices;
use inputs::{description_ids, render_field, render_labeled};
use known_values::render_known_values;
pub use sent::{BallotState, NEW_BALLOT, SentBallot, announce_ballot, sent, sent_live};
use several::render_several;
pub use unsent::unsent;

/// Content of the form: the user's input and its problems.
#[derive(Debug, Clone)]
pub struct VoteForm {
    /// Definition of the contest.
    pub definition: Definition,
    /// State of the contest. The form is shown only while it is open.
    pub state: ContestState,
    /// Time at which it opens or closes, if that is planned.
    pub next_change: Option<Timestamp>,
    /// Id of the ballot that this form casts. It counts once, even if the form is sent twice.
    pub id: String,
    /// Input by field name.
    pub typed: BTreeMap<String, String>,
    /// Values that the standings know, by name of a field with free text.
    pub choices: BTreeMap<String, Vec<String>>,
    /// Problems of the input.
    pub faults: Vec<Rejected>,
    /// Any other reason why the ballot was not accepted.
    pub trouble: Option<String>,
    /// True if the browser seems to reject cookies.
    pub without_cookie: bool,
}

impl VoteForm {
    fn faults_of<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a Rejected> {
        self.faults.iter().filter(move |fault| fault.field == name)
    }

    fn has_field(&self, name: &str) -> bool {
        self.definition.field_position(name).is_some() || (name == "voter" && self.asks_for_voter())
    }

    fn asks_for_voter(&self) -> bool {
        self.definition.voters != VoterRules::default()
    }
}

fn page_title(definition: &Definition) -> String {
    match definition.kind {
        ContestKind::Votes => format!("Vote: {}", definition.title),
        ContestKind::Scores => format!("Send a score: {}", definition.title),
    }
}

/// Renders the page with the form.
pub fn vote(form: &VoteForm, signed_in: Option<&Account>) -> Html {
    let title = page_title(&form.definition);

    let content = html! {
        h1 { (title) }
        (section_links(&form.definition.name, form.state, Section::Vote))
        @if form.without_cookie { (render_cookie_note(&form.definition.name)) }
        (render_refusals(form))
        @match (form.state, form.next_change) {
            (ContestState::Open, Some(time)) => p #schedule { "Closes " b { (render_local_time(time)) } },
            (ContestState::Upcoming, Some(time)) => p #schedule { "Opens " b { (render_local_time(time)) } },
            _ => {},
        }
        @match form.state {
            ContestState::Open if signed_in.is_some_and(|account| !account.may(Permission::Ballots)) => {
                div.note { p { "Your token lacks the scope " code { "ballots" } ", so you cannot cast one while you are signed in with it." } }
            }
            ContestState::Open => (render_fields(form)),
            ContestState::Upcoming => div.note { p { "This contest is not open yet." } },
            ContestState::Closed => div.note { p { "This contest is closed." } },
            ContestState::Withdrawn => div.note { p { "This contest accepts no ballots: it was withdrawn, or its file is not in the folder of contests." } },
        }
    };

    Frame {
        more_styles: Some(&CONTEST_STYLES),
        ..Frame::new(&title, NavigationItem::Contests, signed_in)
    }
    .around(&content)
}

/// Shown after the form's redirect if the cookie is missing. Links can lead here too, so the text does not claim that a
/// ballot was cast.
fn render_cookie_note(contest: &str) -> Html {
    html! {
        div.note role="status" {
            p {
                "Your browser does not keep cookies for this page, so the page cannot show whether you have voted. "
                a href={ "/standings/" (contest) "/ballots" } { "The log" } " lists every ballot."
            }
        }
    }
}

/// Returns the problem in the form's words.
fn problem_text(fault: &Rejected) -> &str {
    if fault.code == "missing" {
        "this field is required"
    } else {
        &fault.message
    }
}

fn render_refusals(form: &VoteForm) -> Html {
    html! {
        @if let Some(trouble) = &form.trouble { p.bad role="alert" { (render_message(trouble)) } }
        @if !form.faults.is_empty() {
            section role="alert" aria-labelledby="refused" {
                h2 #refused { "Not sent: " (format_count(form.faults.len(), "problem")) }
                ul.problems {
                    @for fault in &form.faults {
                        li.error {
                            @if form.has_field(&fault.field) { a href={ "#f-" (fault.field) } { (form.definition.caption_field(&fault.field)) } ": " }
                            @else if !fault.field.is_empty() { (fault.field) ": " }
                            (render_message(problem_text(fault)))
                        }
                    }
                }
            }
        }
    }
}

fn render_fields(form: &VoteForm) -> Html {
    html! {
        form.stack method="post" action={ "/standings/" (form.definition.name) "/vote" } {
            input type="hidden" name="id" value=(form.id);
            @for field in &form.definition.fields {
                (render_several(form, field).or_else(|| render_known_values(form, field)).unwrap_or_else(|| render_field(form, field)))
            }
            @if form.asks_for_voter() { (render_voter(form)) }
            div { button.primary type="submit" { @match form.definition.kind { ContestKind::Votes => "Vote", ContestKind::Scores => "Send" } } }
        }
    }
}

/// Returns the period of the limit per voter, or nothing if the limit is for the whole contest.
fn describe_period(voters: &VoterRules) -> String {
    voters
        .every
        .map(|period| format!(" {}", format_period(period)))
        .unwrap_or_default()
}

fn render_voter(form: &VoteForm) -> Html {
    let voters = &form.definition.voters;
    let mut hint = match voters.max_ballots {
        Some(most) => {
            format!(
                "At most {} per voter{}.",
                format_count(most, "ballot"),
                describe_period(voters)
            )
        }
        None => String::new(),
    };
    if form.definition.is_hidden("voter") {
        hint.push_str(" The public log does not show it.");
    }
    let hint = hint.trim();

    let typed = form.typed.get("voter").map_or("", String::as_str);
    let invalid = form.faults_of("voter").next().map(|_| "true");
    let input = html! {
        input #f-voter type="text" name="voter" value=(typed) maxlength=(MAX_VOTER_LENGTH) autocomplete="off"
            required[voters.required] aria-invalid=[invalid] aria-describedby=[description_ids(form, "voter", !hint.is_empty())];
    };
    render_labeled(form, "voter", hint, &input)
}
