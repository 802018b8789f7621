//! The outcome of a ballot that was sent by the form.

use contests::{ContestKind, Definition, gate::ContestState};
use document::amounts::choose_form;
use maud::{Html, html};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};

use super::{
    super::{
        contest::{Section, section_links},
        format_count,
        frame::{Frame, NavigationItem},
    },
    describe_period, page_title,
};
use crate::account::Account;

/// Seconds after which the page reloads without script, while the ballot waits.
const REFRESH: u32 = 2;

/// Form field that starts a new ballot. No contest can have a field of this name.
pub const NEW_BALLOT: &str = "new-ballot";

/// Outcome of an accepted ballot, as far as it is known.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum BallotState {
    /// The ballot counts.
    Counted,
    /// The voter had already cast the maximum number of ballots.
    OverLimit,
    /// A later ballot of the voter counts instead.
    Replaced,
    /// The organizer has struck the ballot.
    Struck,
    /// The ballot is not in the log yet.
    Waiting,
    /// The log no longer keeps the ballot, or the reader may not read the log.
    NotShown,
}

/// An accepted ballot, without its content.
#[derive(Debug, Clone)]
pub struct SentBallot {
    /// Definition of the contest.
    pub definition: Definition,
    /// State of the contest.
    pub contest: ContestState,
    /// Outcome of the ballot; for a repeat, outcome of the first one.
    pub state: BallotState,
    /// True if the form had been sent before.
    pub is_repeat: bool,
    /// The ballot's id, while it may be shown.
    pub receipt: Option<String>,
}

/// Renders the page after a ballot was accepted.
pub fn sent(ballot: &SentBallot, signed_in: Option<&Account>) -> Html {
    let name = &ballot.definition.name;
    let title = page_title(&ballot.definition);
    let waits = ballot.state == BallotState::Waiting;
    let changes = waits.then(|| format!("/standings/{name}/vote?changes="));
    let another = if ballot.definition.kind == ContestKind::Votes {
        "Cast another ballot"
    } else {
        "Send another score"
    };

    let content = html! {
        h1 { (title) }
        (section_links(name, ballot.contest, Section::Vote))
        div #live data-changes=[changes] { (sent_live(ballot)) }
        @if ballot.contest == ContestState::Open {
            form.row method="post" action={ "/standings/" (name) "/vote" } {
                input type="hidden" name=(NEW_BALLOT) value="1";
                button type="submit" { (another) }
            }
        }
    };

    let refresh = waits.then_some(REFRESH);
    Frame {
        refresh,
        ..Frame::new(&title, NavigationItem::Contests, signed_in)
    }
    .around(&content)
}

/// Renders the part of the page that changes while the ballot waits.
pub fn sent_live(ballot: &SentBallot) -> Html {
    let (tone, word, rest) = describe_outcome(ballot);
    let contest = &ballot.definition.name;
    html! {
        div.note role="status" {
            p { strong class=(tone) { (word) } " " (rest) }
            @if let Some(id) = &ballot.receipt {
                p {
                    "Ballot " code { (id) } " · "
                    a href={ "/standings/" (contest) "/ballots?id=" (utf8_percent_encode(id, NON_ALPHANUMERIC)) } { "This ballot in the log" }
                }
            }
        }
    }
}

/// Returns the announcement for screen readers.
pub fn announce_ballot(ballot: &SentBallot) -> String {
    let (_, word, rest) = describe_outcome(ballot);
    format!("{word} {rest}")
}

/// Returns a tone, a short verdict and an explanation.
fn describe_outcome(ballot: &SentBallot) -> (&'static str, &'static str, String) {
    if ballot.is_repeat {
        let first = match ballot.state {
            BallotState::Counted => "The first one counts, as you sent it.",
            BallotState::OverLimit => "The first one was over its voter's limit.",
            BallotState::Replaced => "A later ballot has replaced the first one.",
            BallotState::Struck => "The organizer has struck the first one.",
            BallotState::Waiting => "The first one was accepted and will be counted soon.",
            BallotState::NotShown => "The first one was accepted.",
        };
        return (
            "busy",
            "Repeat, not counted.",
            format!("You have already sent this form. {first}"),
        );
    }

    match ballot.state {
        BallotState::Counted => (
            "good",
            "Counted.",
            "Your ballot is in the standings.".to_owned(),
        ),
        BallotState::OverLimit => ("bad", "Not counted.", describe_limit(&ballot.definition)),
        BallotState::Replaced => (
            "busy",
            "Replaced.",
            "A later ballot of this voter counts instead.".to_owned(),
        ),
        BallotState::Struck => (
            "bad",
            "Not counted.",
            "The organizer has struck this ballot.".to_owned(),
        ),
        BallotState::Waiting => (
            "busy",
            "Accepted, not counted yet.",
            "This page will show whether your ballot counts.".to_owned(),
        ),
        BallotState::NotShown => (
            "good",
            "Accepted.",
            "This page cannot show whether your ballot counts.".to_owned(),
        ),
    }
}

fn describe_limit(definition: &Definition) -> String {
    let most = definition
        .voters
        .max_ballots
        .map_or(0, |most| most as usize);
    let ballots = format_count(most, "ballot");
    let verb = choose_form(most, "counts", "count");
    let period = describe_period(&definition.voters);
    format!("Only {ballots} per voter {verb}{period}, and this voter had already cast that many.")
}
