//! Standings without navigation: for the big screen of a hall, and for frames of other sites.

use contests::{ContestKind, gate::ContestState};
use document::amounts::choose_form;
use maud::{DOCTYPE, Markup, html};

use super::{
    contest_content::{ContestLayout, ContestPage},
    format_number,
    medals::MedalTable,
    standings::{render_chart, state_badge},
    standings_history::{format_rate, render_rows_chart},
};
use crate::assets::{CONTEST_STYLES, LIVE_SCRIPT, PAGE_STYLES};

/// Maximum number of rows of the medal table.
const MAX_MEDAL_ROWS: usize = 10;
/// The screen of a hall shows the medal table only if the board and the table have at most this many rows together,
/// because nobody can scroll there. Without the medal table, the chart of the board has up to ten rows.
const MAX_SCREEN_ROWS: usize = 7;

/// Renders a page around the live part.
pub(super) fn render_bare_page(page: &ContestPage, refresh: Option<u32>, live: &Markup) -> Markup {
    let (standings, is_screen) = (&page.standings, page.layout == ContestLayout::Screen);
    let path = format!("/standings/{}", standings.contest);
    html! {
        (DOCTYPE)
        html.screen[is_screen].embedded[!is_screen] lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                title { (standings.title) " · Marea" }
                link rel="icon" href="data:,";
                link rel="stylesheet" href=(PAGE_STYLES.path);
                link rel="stylesheet" href=(CONTEST_STYLES.path);
                script src=(LIVE_SCRIPT.path) defer {}
                @if let Some(seconds) = refresh { noscript { meta http-equiv="refresh" content=(seconds); } }
            }
            body {
                main #main { (live) }
                p #said .skip role="status" aria-live="polite" {}
                footer {
                    @if is_screen { a href=(path) { "Details" } }
                    // Opens outside of the frame, because other pages cannot be embedded.
                    @else { a href=(path) target="_blank" rel="noopener" { "All standings" } }
                }
            }
        }
    }
}

fn describe_hiding(page: &ContestPage) -> &'static str {
    if page.definition.has_reveal() {
        "The standings appear when they are revealed."
    } else if page.definition.hides_standings(ContestState::Closed, None) {
        "The standings are not public."
    } else {
        "The standings appear when the contest closes."
    }
}

/// Renders the live part: the title, the totals, the first rows of the board, its history and the first medal table.
pub(super) fn render_live(page: &ContestPage) -> Markup {
    let standings = &page.standings;
    let ballots = match standings.kind {
        ContestKind::Votes => choose_form(standings.totals.counted, "vote", "votes"),
        ContestKind::Scores => choose_form(standings.totals.counted, "score", "scores"),
    };
    let bars = page.board().map_or(0, |board| board.ranking.size);
    let has_room =
        |medals: &MedalTable<'_>| page.layout != ContestLayout::Screen || bars + medals.count_rows() <= MAX_SCREEN_ROWS;
    let medals = page.tallies().find_map(MedalTable::new).filter(has_room);
    html! {
        h1 { (standings.title) }
        p.sum {
            strong #counted { (format_number(standings.totals.counted)) } " " (ballots) " "
            @if let Some(history) = page.history.as_ref().filter(|_| !standings.r#final) {
                span.soft { (format_rate(history.per_second)) " per second" } " "
            }
            (state_badge(standings.state, standings.r#final))
            @if standings.lost > 0 { " " span #loss .badge.bad { (format_number(standings.lost)) " lost" } }
        }
        @match page.board() {
            Some(board) => {
                (render_chart(board))
                @if let Some(history) = &page.history { (render_rows_chart(board, history)) }
            }
            None if page.hides_standings() => p.soft { (describe_hiding(page)) },
            None => p.soft { "No ballots counted yet." }
        }
        @if let Some(medals) = &medals {
            h2 #medals { (medals.title()) }
            (medals.render("medals", MAX_MEDAL_ROWS))
        }
    }
}
