//! The page that manages a contest. It shows no standings, because its reader may be connected to a projector.

use contests::{Definition, Round, definition::VoterProof};
use maud::{Html, html};
use task_model::Problem;

use super::{
    FILE_PATH, MAX_EXPORTED_CODES, MAX_PRINTED_CODES, ManagedContest, fields::render_summary,
    find_choice_field, manage_live, manage_path, render_local_warning, render_page,
    strike::render_strike_search,
};
use crate::{
    account::Account,
    page::{
        contest::{Section, section_links},
        format_number,
    },
};

/// Number of codes that the form suggests.
const DEFAULT_CODES: u32 = 60;
/// The same for a jury of unknown size.
const DEFAULT_JUDGES: u32 = 5;
/// Number of cleared rounds that have links.
const MAX_EARLIER_ROUNDS: usize = 5;
/// Name and label of each field.
const FIELDS: [(&str, &str); 3] = [
    ("minutes", "Minutes"),
    ("from", "First number"),
    ("count", "How many"),
];

/// Renders the page. `base_url` is the address at which phones reach Marea, and `copy_name` a free name for a copy.
pub fn render_manage_page(
    managed: &ManagedContest,
    base_url: &str,
    copy_name: Option<&str>,
    problems: &[Problem],
    signed_in: Option<&Account>,
) -> Html {
    let ManagedContest {
        contest,
        definition,
        ..
    } = managed;
    let path = manage_path(&contest.name);
    let can_change = contest.is_manageable() && !managed.is_withdrawn();
    let has_codes = definition
        .audience
        .is_some_and(|audience| audience.voters == VoterProof::Code);
    let screen = match definition.audience {
        Some(_) => audience::screen_path(&contest.name),
        None => format!("/standings/{}?view=screen", contest.name),
    };

    let content = html! {
        h1 { (definition.title) }
        (section_links(&contest.name, contest.state, Section::Manage))
        (render_summary(problems, &FIELDS))
        div #live data-changes={ (path) "/changes" } { (manage_live(managed)) }
        div.parts.managed {
            section.part {
                h2 { "Audience" }
                @if definition.audience.is_some() { (render_address(definition, base_url)) }
                @else { p.hint { "This contest has no page for phones, because its file lacks the key " code { "audience" } "." } }
                p.actions { a.button.primary href=(screen) target="_blank" rel="noopener" { "Big screen" } }
            }
            @if has_codes && can_change { section.part { (render_codes_form(definition, &path)) } }
            section.part { (render_downloads(definition, managed.gate.round, &path)) }
            @if can_change {
                section.part { (render_changes(managed, &path, copy_name)) }
                section.part { (render_strike_search(definition)) }
            }
        }
    };

    render_page(&format!("Manage {}", definition.title), signed_in, &content)
}

fn render_address(definition: &Definition, base_url: &str) -> Html {
    let url = format!("{base_url}{}", audience::vote_path(&definition.name));
    html! {
        p { "Phones vote at " a #address href=(url) target="_blank" rel="noopener" { code { (url) } } }
        (render_local_warning(&url))
        @if definition.voters.is_jury { p.hint { "Give it only to the judges. The big screen does not show it, and needs no login." } }
        @else { p.hint { "The big screen shows this address and its QR code. It needs no login." } }
    }
}

fn render_codes_form(definition: &Definition, path: &str) -> Html {
    let count = definition
        .voters
        .judges
        .unwrap_or(if definition.voters.is_jury {
            DEFAULT_JUDGES
        } else {
            DEFAULT_CODES
        });

    html! {
        h2 { "Codes" }
        p.hint {
            "A number always has the same code. For more voters, continue after the last number that you handed out. "
            "A sheet has up to " (format_number(MAX_PRINTED_CODES)) " codes, a CSV file up to "
            (format_number(MAX_EXPORTED_CODES)) "."
        }
        form.row method="get" action={ (path) "/codes" } {
            div {
                label for="f-from" { "First number" }
                input #f-from .narrow type="number" name="from" value="1" min="1" max=(audience::MAX_CODES) required;
            }
            div {
                label for="f-count" { "How many" }
                input #f-count .narrow type="number" name="count" value=(count) min="1" max=(MAX_EXPORTED_CODES) required;
            }
            button type="submit" { "Print codes" }
            button type="submit" formaction={ (path) "/codes.csv" } { "Codes as CSV" }
        }
    }
}

fn render_downloads(definition: &Definition, round: Round, path: &str) -> Html {
    html! {
        h2 { "Downloads" }
        p.hint {
            "The files can change until the state is final. Texts that a spreadsheet would run as a formula begin with "
            "an apostrophe."
            @if definition.is_secret() { " Ballots are sorted by their content, without voters, ids and times." }
        }

        p.actions {
            @for tally in &definition.tallies {
                a.button href={ (path) "/ranking.csv?tally=" (tally.name) } {
                    "Ranking as CSV"
                    @if definition.tallies.len() > 1 { ": " (tally.caption()) }
                }
            }
            a.button href={ (path) "/ballots.csv" } { "Ballots as CSV" }
        }

        @for earlier in std::iter::successors(round.previous(), |round| round.previous()).take(MAX_EARLIER_ROUNDS) {
            p.hint {
                "Round " (earlier) ", cleared: "
                a href={ (path) "/ranking.csv?round=" (earlier) } { "ranking" } ", "
                a href={ (path) "/ballots.csv?round=" (earlier) } { "ballots" }
            }
        }
        @if std::iter::successors(round.previous(), |round| round.previous()).nth(MAX_EARLIER_ROUNDS).is_some() {
            p.hint { "For earlier rounds, use " code { "marea contest export --round" } "." }
        }
    }
}

fn render_changes(managed: &ManagedContest, path: &str, copy_name: Option<&str>) -> Html {
    html! {
        h2 { "Edit" }
        form.row method="post" action={ (path) "/copy" @if let Some(name) = copy_name { "?name=" (name) } } {
            a.button href={ (path) "/clear" } { "Clear votes" }
            button type="submit" { "Copy contest" }
        }

        @if managed.contest.owner().is_none() {
            p.hint { "This contest comes from a file in the folder of contests. Change or remove that file." }
        } @else {
            p.actions {
                @if find_choice_field(&managed.definition).is_some() {
                    a.button href={ (path) "/edit" } { "Edit question and choices" }
                }
                a.button href=(FILE_PATH) { "Replace from a file" }
            }
            details {
                summary { "Withdraw" }
                p.hint { "A withdrawn contest accepts no ballots. Its ballots and standings stay." }
                form.row method="post" action={ (path) "/withdraw" } {
                    button.danger type="submit" { "Withdraw this contest" }
                }
            }
        }
    }
}
