//! Forms that strike ballots or restore them, other than the scores of a judge.

use contests::{
    Definition,
    strike::{MAX_STRUCK_BALLOTS, StrikeCommand, StrikeState},
};
use document::text::format_sentence;
use maud::{Html, html};

use super::{manage_path, render_page};
use crate::{
    account::Account,
    page::{ballots::render_excerpt, format_count, message::render_message},
};

/// Returns the address of a form that strikes. The reader who sends it has read any warning.
pub(super) fn confirmed_path(contest: &str) -> String {
    format!("{}/strike?is_confirmed=true", manage_path(contest))
}

pub(super) fn render_result_warning(is_result_shown: bool) -> Html {
    html! {
        @if is_result_shown { p #result-shown .reason.busy role="alert" { "People have seen the result, and this may change it." } }
    }
}

/// Renders the forms that find ballots to strike.
pub(super) fn render_strike_search(definition: &Definition) -> Html {
    let takes_voters = !definition.is_secret() && !definition.voters.is_jury;
    let inputs = takes_voters
        .then_some(("voter", "Voter"))
        .into_iter()
        .chain([("ballot", "Ballot ID")]);

    html! {
        h2 { "Strike ballots" }
        p.hint {
            "For a test entry or a mistake. The next page asks first."
            @if definition.is_secret() { " This vote is secret, so no page shows the id of a ballot: only a program that has sent one knows it. "
                "To undo a rehearsal, clear the votes."
            }
        }
        @for (name, label) in inputs {
            form.row method="get" action={ (manage_path(&definition.name)) "/strike" } {
                div { label for={ "f-" (name) } { (label) } input.medium id={ "f-" (name) } type="search" name=(name) required autocomplete="off"; }
                button type="submit" { "Find " (name) }
            }
        }
    }
}

/// Renders the question whether to strike or restore ballots. `state` is `None` for a judge's.
pub fn confirm_ballots(
    definition: &Definition,
    command: &StrikeCommand,
    state: Option<StrikeState>,
    ballots: Option<&client::LogPage>,
    is_result_shown: bool,
    signed_in: Option<&Account>,
) -> Html {
    let [can_strike, can_restore] = state.map_or([!command.undo, command.undo], |state| {
        [
            (1..=MAX_STRUCK_BALLOTS as u64).contains(&state.counted),
            state.struck > 0,
        ]
    });

    let title = format!(
        "{} {}?",
        if can_restore && !can_strike {
            "Restore"
        } else {
            "Strike"
        },
        command.describe_subject(definition)
    );

    let refusal = if can_strike || can_restore {
        None
    } else {
        state.and_then(|state| state.find_refusal(command, definition))
    };
    let named = [
        ("voter", &command.voter),
        ("ballot", &command.ballot),
        ("choice", &command.choice),
    ];

    let content = html! {
        h1 { bdi { (title) } }
        @if let Some(refusal) = refusal { p.bad role="alert" { (render_message(&format_sentence(&refusal))) } }
        @else {
            (render_result_warning(is_result_shown))
            @if let Some(ballots) = ballots { (render_excerpt(definition, ballots)) }
            @if let Some(state) = state {
                p #strike-state role="status" { "Counted: " (format_count(state.counted, "ballot")) ". Struck: " (format_count(state.struck, "ballot")) "." }
            }
            p.hint {
                "Struck ballots do not count. They stay in the log, which gets an entry for the strike, and you can restore them."
                @if command.voter.is_some() && !definition.voters.corrections { " Later ballots of this voter count." }
            }
        }
        form.row method="post" action=(confirmed_path(&definition.name)) {
            @for (name, value) in named { @if let Some(value) = value { input type="hidden" name=(name) value=(value); } }
            @if let Some(round) = command.round { input type="hidden" name="round" value=(round); }
            @if can_strike { button.danger type="submit" { "Strike" } }
            @if can_restore { button type="submit" name="undo" value="true" { "Restore" } }
            a.button href=(manage_path(&definition.name)) { "Back" }
        }
    };

    render_page("Strike ballots", signed_in, &content)
}
