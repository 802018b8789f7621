//! The standings of a contest as a dashboard: large figures, the board and its course, and a chart per further tally.

mod figures;
mod history;
mod tallies;
#[cfg(test)]
mod tests;

use contests::{chart::ChartKind, standings::WITHHELD_REASON};
pub(super) use history::{format_rate, render_course};
use maud::{Html, html};
pub(super) use tallies::{render_ranking, render_tally};

use super::{
    chart::render_periods,
    contest_content::{ContestPage, describe_hiding},
    format_count,
    standings::TitledTally,
};
use crate::page::Period;

/// Periods of the charts over time.
const PERIODS: [Option<Period>; 4] = [
    Some(Period::FiveMinutes),
    Some(Period::Hour),
    Some(Period::Day),
    None,
];

pub(super) fn render_dashboard(page: &ContestPage) -> Html {
    let path = format!("/standings/{}", page.standings.contest);
    let periods = render_periods(
        &format!("{path}?{}", page.layout.query()),
        &PERIODS,
        page.period,
    );

    let mut cards = page
        .tallies()
        .filter(|tally| tally.choose_chart() != ChartKind::Figure)
        .peekable();
    let board = cards.next_if(|tally| tally.rules.name == page.standings.board);
    let render_card = |tally: TitledTally<'_>| render_tally(tally, &render_table_link(page, tally));

    html! {
        (figures::render_figures(page))
        @for tally in &page.standings.withheld { p.note { strong { (tally) } ": " (WITHHELD_REASON.replace('`', "")) } }
        @if page.standings.is_concealed() {
            p.note.soft { (describe_hiding(page)) }
        } @else if page.hides_standings() {
            p.note.soft {
                "The standings are hidden until you reveal them, in case this page is on a projector. "
                a href={ (path) "?view=private" } { "Show them only here" }
            }
        } @else if page.tallies().next().is_none() {
            p.note.soft { (page.describe_emptiness()) }
        }
        @if page.board().is_some() && !page.definition.has_history() {
            @if let Some(board) = board { div.panels #board { (render_card(board)) } }
        } @else if page.board().is_some() {
            div.panels.leading #board {
                @if let Some(board) = board { (render_card(board)) }
                (render_course(page, &periods))
            }
        }
        div.panels {
            @for tally in cards { (render_card(tally)) }
            (history::render_rate_chart(page))
        }
    }
}

fn render_table_link(page: &ContestPage, tally: TitledTally<'_>) -> Html {
    let standings = &page.standings;
    let text = format!("Table · {}", format_count(tally.ranking.total, "row"));

    // The label begins with the visible text, because that is what users of voice control say.
    html! {
        a href={ "/standings/" (standings.contest) "/tallies/" (tally.rules.name) @if standings.hidden { "?view=private" } }
            aria-label={ (text) ": " (tally.title()) } { (text) }
    }
}

/// Renders a chart in its frame. `key` is unique on the page, and `corner` has links.
fn render_panel(key: &str, title: &str, corner: &Html, content: &Html) -> Html {
    html! {
        figure.chart.panel #(key) {
            figcaption { h2 { (title) } " " (corner) }
            (content)
        }
    }
}
