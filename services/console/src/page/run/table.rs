//! The pieces of a run as a table. Each heading has a link for each direction, so any order is one click away.

use maud::{Html, html};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use pieces::{
    format::{format_bytes, format_count, format_number},
    results::{SortedTable, TableOrder},
};

use crate::{
    account::Account,
    page::frame::{Frame, NavigationItem},
};

/// Number of rows on the page of the run itself.
const PREVIEW_ROWS: usize = 12;
/// Longer numbers are rounded, and longer texts may be cut off. The whole cell is then a tooltip.
const MAX_NUMBER_CHARACTERS: usize = 10;
/// Marea's own columns, which follow those of the pieces and their outputs here.
const LAST_COLUMNS: [&str; 5] = ["state", "exit_code", "seconds", "memory_bytes", "error"];

/// Renders the page with the table. `base` is as in a [`RunView`](super::RunView), and `back` the page of the run.
pub fn piece_table(
    table: &SortedTable,
    order: &TableOrder,
    (name, base, back): (&str, &str, &str),
    signed_in: Option<&Account>,
) -> Html {
    let content = html! {
        h1 { "Pieces of " a href=(back) { (name) } }
        (render_table(table, order, base, usize::MAX))
    };
    Frame::new(
        &format!("Pieces of {name}"),
        NavigationItem::Overview,
        signed_in,
    )
    .around(&content)
}

/// Renders the first rows, or only a link if the run is too large to read at each refresh.
pub(super) fn render_preview(table: Option<&SortedTable>, base: &str) -> Html {
    html! {
        section #piece-table {
            h2 { "Table" }
            @match table {
                Some(table) => (render_table(table, &TableOrder::default(), base, PREVIEW_ROWS)),
                None => p { a href={ (base) "/pieces" } { "Show the pieces as a table" } },
            }
        }
    }
}

fn render_table(table: &SortedTable, order: &TableOrder, base: &str, max_rows: usize) -> Html {
    let rows = &table.rows[..table.rows.len().min(max_rows)];
    let is_sorted = |at: usize| table.columns[at] == order.sort.as_deref().unwrap_or("index");
    let cells = |at: usize| {
        table
            .rows
            .iter()
            .map(move |row| &row[at])
            .filter(|cell| !cell.is_empty())
    };

    let mut shown: Vec<usize> = (0..table.columns.len())
        .filter(|at| cells(*at).next().is_some() || is_sorted(*at))
        .collect();
    shown.sort_by_key(|at| {
        LAST_COLUMNS
            .iter()
            .position(|name| *name == table.columns[*at])
    });
    let shown: Vec<(usize, bool)> = shown
        .into_iter()
        .map(|at| (at, cells(at).all(|cell| cell.parse::<f64>().is_ok())))
        .collect();

    let direction = if order.descending {
        "descending"
    } else {
        "ascending"
    };

    html! {
        div.scroll tabindex="0" role="region" aria-label="Pieces" {
            table.pieces {
                thead { tr {
                    @for (at, is_number) in &shown {
                        th.number[*is_number] scope="col" aria-sort=[is_sorted(*at).then_some(direction)] {
                            (render_heading(&table.columns[*at], base))
                        }
                    }
                } }
                tbody {
                    @for row in rows { tr {
                        @for (at, is_number) in &shown { td.number[*is_number] { (render_cell(&table.columns[*at], &row[*at], base)) } }
                    } }
                }
            }
        }
        p.hint {
            @if rows.len() < table.total as usize {
                "The first " (format_number(rows.len() as u64)) " of " (format_count(table.total, "row")) ". "
                @if rows.len() < table.rows.len() { a href={ (base) "/pieces" } { "Show more" } ". " }
            }
            a href={ (base) "/table" } { "Download all as CSV" } "."
        }
    }
}

fn render_heading(name: &str, base: &str) -> Html {
    let address = format!(
        "{base}/pieces?sort={}",
        utf8_percent_encode(name, NON_ALPHANUMERIC)
    );
    html! {
        (if name == "memory_bytes" { "memory" } else { name })
        a.ascending href=(address) aria-label={ "Sort by " (name) ", lowest first" } { "▲" }
        a.descending href={ (address) "&descending=true" } aria-label={ "Sort by " (name) ", highest first" } { "▼" }
    }
}

fn render_cell(column: &str, text: &str, base: &str) -> Html {
    html! {
        @match (column, text.parse::<f64>()) {
            ("index", _) => a href={ (base) "/log?piece=%23" (text) } title="Log" { (text) },
            ("memory_bytes", Ok(bytes)) => (format_bytes(bytes as u64)),
            ("seconds", Ok(seconds)) => (format!("{seconds:.3}")),
            ("state", _) => span.bad[text == "failed"] { (text) },
            (_, Ok(number)) if text.len() > MAX_NUMBER_CHARACTERS && text.contains('.') => span title=(text) { (round_number(number)) },
            _ if text.len() > MAX_NUMBER_CHARACTERS => span.long title=(text) { (text) },
            _ => (text),
        }
    }
}

/// Returns a number with six significant digits.
fn round_number(number: f64) -> String {
    let rounded = format!("{number:.5e}");
    if (1e-4..1e9).contains(&number.abs()) {
        rounded.parse::<f64>().unwrap_or(number).to_string()
    } else {
        rounded
    }
}
