//! Versions on the overview: environments that are behind or have problems.

use maud::{Html, html};
use version_board::{Name, VersionBoard, VersionCell};

use crate::page::format_count;

/// Maximum number of problems per environment.
const MAX_PROBLEMS: usize = 3;

/// State of one environment.
struct EnvironmentSummary<'b> {
    name: &'b Name,
    /// Services that need attention.
    problems: Vec<(&'b Name, &'b VersionCell)>,
    /// Number of services that lack a release.
    behind: usize,
    /// Largest distance in days.
    days: u32,
}

impl<'b> EnvironmentSummary<'b> {
    fn new(board: &'b VersionBoard, name: &'b Name) -> Self {
        let cells = || {
            board
                .services
                .iter()
                .filter_map(|row| Some((&row.name, row.cells.get(name)?)))
        };
        let lags = || cells().filter_map(|(_, cell)| cell.behind.as_ref());
        Self {
            name,
            problems: cells()
                .filter(|(_, cell)| cell.state.is_problem())
                .collect(),
            behind: lags().count(),
            days: lags().map(|lag| lag.days).max().unwrap_or_default(),
        }
    }

    fn is_current(&self) -> bool {
        self.problems.is_empty() && self.behind == 0
    }
}

/// Renders the environments that need attention or are behind.
pub fn render_versions(board: &VersionBoard) -> Html {
    let environments = board
        .environments
        .iter()
        .map(|one| EnvironmentSummary::new(board, &one.name));
    let shown: Vec<_> = environments.filter(|one| !one.is_current()).collect();
    html! {
        @if board.services.is_empty() { p.soft { "No services yet." } }
        @else if shown.is_empty() { p.good { "Every environment is up to date." } }
        ul.lines { @for one in &shown { (render_environment(one)) } }
    }
}

fn render_environment(one: &EnvironmentSummary<'_>) -> Html {
    let problems = one.problems.len();

    html! {
        li data-key=(one.name) {
            a href={ "/releases?environment=" (one.name) } { (one.name.as_str().to_uppercase()) } " "
            @if problems > 0 { span.badge.bad { (format_count(problems, "problem")) } " " }
            @if one.behind > 0 {
                span.soft {
                    (format_count(one.behind, "service")) " behind"
                    @if one.days > 0 { ", up to " (format_count(one.days, "day")) }
                }
            }
            @for (service, cell) in one.problems.iter().take(MAX_PROBLEMS) {
                div { a href={ "/releases/" (service) } { (service) } ": " (cell.text) }
            }
            @if problems > MAX_PROBLEMS {
                div { a href={ "/releases?problems=true&environment=" (one.name) } { (problems - MAX_PROBLEMS) " more" } }
            }
        }
    }
}
