//! A service in one environment.

use jiff::Timestamp;
use maud::{Html, html};
use version_board::{CellState, Name, VersionCell};

use crate::time::render_age;

/// Number of colors for letters. Further letters use them again.
const COLORS: u32 = 6;

/// Renders a cell of the board. `None` if nothing was deployed.
pub fn render_cell(environment: &Name, cell: Option<&VersionCell>, now: Timestamp) -> Html {
    let problem = cell.is_some_and(|cell| cell.state.is_problem());
    html! {
        td.problem[problem] role="cell" data-environment=(environment.as_str().to_uppercase()) {
            @match cell {
                Some(cell) => (render_version(cell, now)),
                None => span.soft { "–" },
            }
        }
    }
}

/// Renders version, state, person, time and lag.
pub fn render_version(cell: &VersionCell, now: Timestamp) -> Html {
    html! {
        div {
            span class={ "letter c" (color_index(cell.letter)) } { (cell.letter) } " "
            span title=[cell.commit.as_deref()] { (render_link(cell.link.as_deref(), &cell.version)) }
        }
        @if !cell.text.is_empty() { (render_state(cell)) }
        @if cell.by.is_some() || cell.at.is_some() {
            div.soft {
                (cell.by.as_deref().unwrap_or("author unknown"))
                @if let Some(at) = cell.at { ", " (render_age(at, now)) }
            }
        }
        @if let Some(lag) = &cell.behind {
            div.soft {
                (lag.to_string())
                @if is_web_address(lag.changes.as_deref()) {
                    ": " a href=[lag.changes.as_deref()] { "pending changes" }
                }
            }
        }
    }
}

/// Renders the explanation. A sign marks problems for people who see no red.
fn render_state(cell: &VersionCell) -> Html {
    let (tone, sign) = match cell.state {
        CellState::Drifted | CellState::Failed => ("bad", "✗ "),
        CellState::RollingOut => ("busy", "↻ "),
        CellState::Ready | CellState::Stopped | CellState::Reported => ("soft", ""),
    };
    html! {
        div class=(tone) { span aria-hidden="true" { (sign) } (cell.explain()) }
    }
}

/// Renders a text, with a link if the address is one of the web.
pub fn render_link(address: Option<&str>, text: &str) -> Html {
    html! {
        @if is_web_address(address) { a href=[address] { (text) } } @else { (text) }
    }
}

fn is_web_address(address: Option<&str>) -> bool {
    address.is_some_and(|address| address.starts_with("https://") || address.starts_with("http://"))
}

fn color_index(letter: char) -> u32 {
    u32::from(letter).saturating_sub(u32::from('A')) % COLORS
}
