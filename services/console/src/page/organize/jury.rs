//! The judges of a contest with their missing scores, and the page that strikes a judge or a score.

use contests::{
    Definition, Round,
    jury::{Judge, Jury},
    strike::describe_scores,
};
use maud::{Html, html};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};

use super::{
    manage_path, render_page,
    strike::{confirmed_path, render_result_warning},
};
use crate::account::Account;

/// Renders the progress of a jury. It has no scores, so it may be on a projector. `round` is the one in which the
/// reader may strike, if any.
pub(super) fn render_jury(definition: &Definition, jury: &Jury, round: Option<Round>) -> Html {
    let path = format!("{}/strike", manage_path(&definition.name));

    html! {
        section #jury data-key="jury" {
            h2 { "Judges" }
            @if definition.has_open_jury() {
                p.hint { "This jury has no codes, so anybody who finds its address can join it. Strike those who do not belong." }
            }
            ul.lines {
                @for judge in &jury.judges {
                    li data-key=(judge.voter) {
                        strong { bdi { (judge.name) } } " "
                        @if judge.lacks_seat { span.busy { "(no seat)" } " " }
                        @if judge.missing.is_empty() { span.good { "has scored all" } }
                        @else { span.busy { "has not scored " bdi { (judge.missing.join(", ")) } } }
                        @if round.is_some() {
                            " · "
                            a href={ (path) "?voter=" (utf8_percent_encode(&judge.voter, NON_ALPHANUMERIC)) }
                                aria-label={ "Strike " (judge.name) } { "Strike…" }
                        }
                    }
                }
                @if let Some(absent) = jury.describe_attendance() { li.busy data-key="absent" { (absent) } }
                @for struck in &jury.struck {
                    li data-key={ "struck " (struck.voter) " " (struck.choice.as_deref().unwrap_or_default()) } {
                        form.row method="post" action=(path) {
                            span.soft { "Struck: " bdi { (describe_scores(struck.choice.as_deref(), &struck.name)) } }
                            @if let Some(round) = round {
                                (render_subject(&struck.voter, round))
                                @if let Some(choice) = &struck.choice { input type="hidden" name="choice" value=(choice); }
                                button type="submit" name="undo" value="true" { "Restore" }
                            }
                        }
                    }
                }
            }
        }
    }
}

fn render_subject(voter: &str, round: Round) -> Html {
    html! {
        input type="hidden" name="voter" value=(voter);
        input type="hidden" name="round" value=(round);
    }
}

/// Renders the question what to strike of a judge.
pub fn confirm_strike(
    definition: &Definition,
    judge: &Judge,
    round: Round,
    is_result_shown: bool,
    signed_in: Option<&Account>,
) -> Html {
    let path = manage_path(&definition.name);
    let choices = definition
        .voters
        .per
        .map(|per| definition.fields[per].field_type.values())
        .unwrap_or_default();
    let voter = utf8_percent_encode(&judge.voter, NON_ALPHANUMERIC);

    let content = html! {
        h1 { "Strike scores of " bdi { (judge.name) } "?" }
        p {
            "Struck scores do not count. They stay in " a href={ "/standings/" (definition.name) "/ballots?voter=" (voter) } { "the log" }
            ", which gets an entry for the strike, and you can restore them."
        }
        (render_result_warning(is_result_shown))
        form method="post" action=(confirmed_path(&definition.name)) {
            (render_subject(&judge.voter, round))
            h2 { "The judge" }
            p.hint { "No score of this judge counts in this round, not even a later one. The seat goes to the next judge who scores, or who has scored without a seat." }
            p.actions { button.danger type="submit" { "Strike this judge" } a.button href=(path) { "Cancel" } }
            h2 { "One score" }
            p.hint { "The judge can enter another one until the close." }
            p.actions {
                @for choice in choices.iter().filter(|choice| !judge.missing.contains(choice)) {
                    button type="submit" name="choice" value=(choice) { span { "Strike the score for " bdi { (choice) } } }
                }
            }
        }
    };

    render_page("Strike scores", signed_in, &content)
}
