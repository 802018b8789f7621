//! Standings without navigation, for frames of other sites.

use contests::{ContestKind, chart::ChartKind};
use document::amounts::choose_form;
use maud::{DOCTYPE, Html, html};

use super::{
    contest_content::{ContestPage, describe_hiding},
    dashboard::{format_rate, render_course, render_tally},
    format_number,
    frame::Frame,
    standings::state_badge,
};

/// Renders a page around the live part.
pub(super) fn render_bare_page(contest: &str, frame: &Frame<'_>, live: &Html) -> Html {
    let path = format!("/standings/{contest}");
    html! {
        (DOCTYPE)
        html.embedded lang="en" {
            (frame.render_head())
            body {
                main #main { (live) }
                p #said .skip role="status" aria-live="polite" {}
                footer {
                    // Opens outside of the frame, because other pages cannot be embedded.
                    a href=(path) target="_blank" rel="noopener" { "All standings" }
                }
            }
        }
    }
}

/// Renders the live part: the title, the totals, the first rows of the board, its history and the first medal table.
pub(super) fn render_live(page: &ContestPage) -> Html {
    let standings = &page.standings;
    let ballots = match standings.kind {
        ContestKind::Votes => choose_form(standings.totals.counted, "vote", "votes"),
        ContestKind::Scores => choose_form(standings.totals.counted, "score", "scores"),
    };

    let medals = page.tallies().find(|tally| {
        tally.rules.name != standings.board
            && matches!(
                tally.choose_chart(),
                ChartKind::Stacked(_) | ChartKind::Table
            )
    });
    html! {
        h1 { (standings.title) }
        p.sum {
            strong #counted { (format_number(standings.totals.counted)) } " " (ballots) " "
            @if !standings.r#final && let Some(history) = &page.history {
                span.soft { (format_rate(history.per_second)) " per second" } " "
            }
            (state_badge(standings.state, standings.r#final))
            @if standings.lost > 0 { " " span #loss .badge.bad { (format_number(standings.lost)) " lost" } }
        }
        @match page.board() {
            Some(board) => div.panels {
                (render_tally(board, &html! {}))
                (render_course(page, &html! {}))
                @if let Some(medals) = medals { (render_tally(medals, &html! {})) }
            },
            None if page.hides_standings() => p.soft { (describe_hiding(page)) },
            None => p.soft { (page.describe_emptiness()) }
        }
    }
}
