//! Pages that ask before a contest is cleared, or closed with missing scores.

use client::Contest;
use contests::gate::ContestState;
use maud::{Html, html};

use super::{manage_path, render_page};
use crate::{account::Account, page::format_count};

/// Renders the question whether to clear the votes. `counted` is `None` if the standings cannot be read.
pub fn confirm_clear(contest: &Contest, counted: Option<u64>, signed_in: Option<&Account>) -> Html {
    let path = manage_path(&contest.name);

    let content = html! {
        h1 { "Clear the votes of " (contest.title) "?" }
        p {
            @if let Some(counted) = counted { "This sets " (format_count(counted, "ballot")) " aside. " }
            "A new round begins at the same address, with the same codes, and everybody can vote again."
            @if contest.state == ContestState::Closed { " It waits until you open it." }
            @else if contest.gate().steps.iter().any(|step| !step.open && step.at > jiff::Timestamp::now()) {
                " The planned closing still applies."
            }
        }
        p.hint { "The old round stays in the log, and you can still download it. It cannot be continued." }
        form.row method="post" action={ (path) "/clear" } {
            input type="hidden" name="round" value=(contest.gate().round.next());
            button.danger type="submit" { "Clear votes" }
            a.button href=(path) { "Cancel" }
        }
    };

    render_page("Clear votes", signed_in, &content)
}

/// Renders the question whether to close although a jury has these gaps. `minutes` is the time until the close.
pub fn confirm_close(
    contest: &str,
    gaps: &[String],
    minutes: Option<&str>,
    round: Option<contests::Round>,
    signed_in: Option<&Account>,
) -> Html {
    let path = manage_path(contest);

    let content = html! {
        h1 { "Scores are missing" }
        ul.problems { @for gap in gaps { li { (gap) "." } } }
        p { "An average of fewer scores can decide the winner. After the close, judges cannot add any." }
        form.row method="post" action={ (path) "/gate" } {
            input type="hidden" name="open" value="false";
            input type="hidden" name="is_confirmed" value="true";
            @if let Some(round) = round { input type="hidden" name="round" value=(round); }
            @if let Some(minutes) = minutes { input type="hidden" name="minutes" value=(minutes); }
            a.button.primary href=(path) { "Keep open" }
            button.danger type="submit" { "Close anyway" }
        }
    };

    render_page("Scores are missing", signed_in, &content)
}
