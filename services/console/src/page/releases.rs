//! The version board: a row per service, a column per environment.

mod cell;
mod service;

use client::BoardSelection;
use jiff::Timestamp;
use maud::{Html, html};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use version_board::{EnvironmentColumn, ServiceRow, VersionBoard};

use super::{
    TablePage, format_count,
    frame::{Frame, NavigationItem},
};
use crate::account::Account;
use cell::render_cell;
pub use service::{ServiceDetails, service, service_live};

/// Path of the board. `/versions` belongs to the API, which sends browsers here.
const PATH: &str = "/releases";
/// Seconds after which the page reloads without script.
const REFRESH: u32 = 10;
/// Cells per page. Their layout takes most of the time until a browser shows the page.
const MAX_CELLS: usize = 300;
/// Smallest and largest number of services per page.
const PAGE_SIZES: (usize, usize) = (20, 100);

/// One page of the board.
#[derive(Debug)]
pub struct BoardPage {
    /// Selected part of the board.
    pub board: VersionBoard,
    /// Tag of its content.
    pub tag: String,
    /// Filters.
    pub selection: BoardSelection,
    /// Number of the page, from 0.
    pub number: usize,
    /// Time of the request.
    pub now: Timestamp,
}

impl BoardPage {
    /// Returns the address of a page of the board, with these environments.
    fn url(&self, path: &str, environments: &str, number: usize) -> String {
        build_url(
            path,
            &BoardSelection {
                environments: environments.to_owned(),
                ..self.selection.clone()
            },
            number,
        )
    }

    /// Returns the address of the services with problems.
    fn problems_url(&self) -> String {
        build_url(
            PATH,
            &BoardSelection {
                problems: true,
                ..self.selection.clone()
            },
            0,
        )
    }

    /// Returns the address for the script, which adds the tag of the board that it has.
    fn live_url(&self, path: &str) -> String {
        let url = self.url(path, &self.selection.environments, self.number);
        let separator = if url.contains('?') { '&' } else { '?' };
        format!("{url}{separator}after=")
    }

    fn table_page(&self) -> TablePage {
        let size =
            (MAX_CELLS / self.board.environments.len().max(1)).clamp(PAGE_SIZES.0, PAGE_SIZES.1);
        TablePage::new(self.number, size, self.board.services.len())
    }
}

/// Returns the address of a page of this part of the board.
fn build_url(path: &str, selection: &BoardSelection, number: usize) -> String {
    let text = |key: &str, value: &str| {
        (!value.is_empty())
            .then(|| format!("{key}={}", utf8_percent_encode(value, NON_ALPHANUMERIC)))
    };
    let flag = |key: &str, set: bool| set.then(|| format!("{key}=true"));

    let BoardSelection {
        environments,
        search,
        problems,
        drift,
    } = selection;
    let query = [
        text("environment", environments),
        text("search", search),
        flag("problems", *problems),
        flag("drift", *drift),
        (number > 0).then(|| format!("page={number}")),
    ];

    let query = query.into_iter().flatten().collect::<Vec<_>>().join("&");
    if query.is_empty() {
        path.to_owned()
    } else {
        format!("{path}?{query}")
    }
}

/// Renders the board.
pub fn releases(page: &BoardPage, is_simulated: bool, signed_in: Option<&Account>) -> Html {
    let changes = page.live_url("/changes/releases");
    let events = page.live_url("/changes/releases/events");
    let content = html! {
        h1 { "Versions" }
        (super::render_simulation_note(is_simulated))
        (render_filter(page))
        div #live data-changes=(changes) data-events=(events) data-version=(page.tag) { (releases_live(page)) }
    };
    Frame {
        refresh: Some(REFRESH),
        ..Frame::new("Versions", NavigationItem::Versions, signed_in)
    }
    .around(&content)
}

fn render_filter(page: &BoardPage) -> Html {
    let BoardSelection {
        environments,
        search,
        problems,
        drift,
    } = &page.selection;

    html! {
        form.row method="get" action=(PATH) role="search" aria-label="Versions" {
            div.whole {
                label for="search" { "Search" }
                input.medium #search type="search" name="search" value=(search) maxlength="200" autocomplete="off"
                    placeholder="name, version, person";
            }
            div.tick {
                input #problems type="checkbox" name="problems" value="true" checked[*problems];
                label for="problems" { "Only problems" }
            }
            div.tick {
                input #drift type="checkbox" name="drift" value="true" checked[*drift];
                label for="drift" { "Only drift" }
            }
            @if !environments.is_empty() { input type="hidden" name="environment" value=(environments); }
            button type="submit" { "Filter" }
        }
        @if !environments.is_empty() {
            p { "Only " strong { (environments) } ". " a href=(page.url(PATH, "", 0)) { "Show all environments" } }
        }
    }
}

/// Returns the text that a screen reader announces after a change.
pub fn announce_releases(page: &BoardPage) -> String {
    match count_problems(&page.board) {
        0 => "Every service runs as deployed".to_owned(),
        number => format_count(number, "problem"),
    }
}

fn count_problems(board: &VersionBoard) -> usize {
    board
        .services
        .iter()
        .flat_map(|row| row.cells.values())
        .filter(|cell| cell.state.is_problem())
        .count()
}

/// Renders the live part of the board.
pub fn releases_live(page: &BoardPage) -> Html {
    let all = page.board.services.len();
    let problems = count_problems(&page.board);

    html! {
        @if all == 0 { (render_empty(page)) } @else {
            p #summary {
                (format_count(all, "service")) ", "
                @if problems == 0 { span.good { "no problems" } } @else {
                    a.bad href=(page.problems_url()) { strong { (format_count(problems, "problem")) } }
                }
            }
            (render_table(page))
            (page.table_page().render_links("services", |number| page.url(PATH, &page.selection.environments, number)))
        }
        @for environment in &page.board.environments {
            @if let Some(problem) = &environment.problem {
                p.bad data-key={ "outage-" (environment.name) } {
                    strong { (environment.name) } ": " (problem) ". The last known state is shown."
                }
            }
        }
    }
}

fn render_empty(page: &BoardPage) -> Html {
    html! {
        div.note {
            @if page.selection == BoardSelection::default() {
                p { "No services yet. They appear once they run in a watched cluster, or a pipeline reports them:" }
                pre { code { "marea versions record payments pro 1.4.2" } }
            } @else {
                p { "No service matches. " a href=(PATH) { "Show all" } }
            }
        }
    }
}

// The roles keep the table a table for screen readers on phones, where CSS shows each row as a card.
fn render_table(page: &BoardPage) -> Html {
    let environments = &page.board.environments;

    html! {
        div.scroll tabindex="0" role="region" aria-label="Versions" #versions {
            table.versions role="table" {
                caption { "Equal letters in a row are equal versions" }
                thead role="rowgroup" {
                    tr role="row" {
                        th scope="col" role="columnheader" { "Service" }
                        @for one in environments { (render_column(page, one)) }
                    }
                }
                tbody role="rowgroup" {
                    @for row in page.table_page().select(&page.board.services) {
                        tr data-key=(row.name) role="row" {
                            th scope="row" role="rowheader" { a href=(service_path(row)) { (row.name) } }
                            @for one in environments { (render_cell(&one.name, row.cells.get(&one.name), page.now)) }
                        }
                    }
                }
            }
        }
    }
}

fn render_column(page: &BoardPage, environment: &EnvironmentColumn) -> Html {
    let name = environment.name.as_str();
    html! {
        th scope="col" role="columnheader" {
            a href=(page.url(PATH, name, 0)) { (name.to_uppercase()) }
            @if !environment.watched { " " span.soft { "(reports only)" } }
        }
    }
}

/// Returns the path of a service's page. Names have no characters that must be escaped.
fn service_path(row: &ServiceRow) -> String {
    format!("{PATH}/{}", row.name)
}
