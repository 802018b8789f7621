//! Prints a log page by page, so that even a long one needs little memory.

use cli_base::{CommandResult, failure::Failure, options::OutputFormat, table::Table, ui::Ui};
use serde_json::{Map, Value, json};

use super::{flatten_ballot, order_cells, order_columns};

/// Number of rows that are collected to find the widths of a table's columns.
const MEASURED_ROWS: usize = 1_000;
/// Indentation of a ballot in pretty-printed JSON.
const INDENT: &str = "    ";

/// Log that is being printed.
pub struct Printer {
    /// Columns to print first, in order, if any row has them.
    order: Vec<String>,
    /// Every possible column. A table that is longer than the first rows shows all of them.
    possible: Vec<String>,
    printed: usize,
    /// Rows of a table that have not been printed yet.
    rows: Vec<Vec<(String, String)>>,
    /// Columns and their widths, once the heading has been printed.
    heading: Option<(Vec<String>, Vec<usize>)>,
}

impl Printer {
    pub fn new(order: Vec<String>, possible: Vec<String>) -> Self {
        Self {
            order,
            possible,
            printed: 0,
            rows: vec![],
            heading: None,
        }
    }

    /// Prints the ballots of one page.
    pub fn print(&mut self, ballots: Vec<Map<String, Value>>, ui: &mut Ui) -> CommandResult {
        if ballots.is_empty() {
            return Ok(());
        }

        let is_first = self.printed == 0;
        self.printed += ballots.len();
        match ui.format {
            OutputFormat::Json => Ok(ui.print_text(&json_items(&ballots, is_first)?)?),
            OutputFormat::Yaml => {
                let items = ballots.into_iter().map(Value::from).collect::<Vec<_>>();
                let key = if is_first { "ballots:\n" } else { "" };
                Ok(ui.print_text(&format!("{key}{}", manifests::to_yaml(&items.into())))?)
            }
            OutputFormat::Name => {
                let ids = ballots
                    .iter()
                    .filter_map(|ballot| ballot.get("id")?.as_str());
                Ok(ui.print_text(&ids.map(|id| format!("{id}\n")).collect::<String>())?)
            }
            OutputFormat::Table | OutputFormat::Wide => {
                self.rows.extend(ballots.iter().map(flatten_ballot));
                if self.rows.len() >= MEASURED_ROWS {
                    self.print_rows(false, ui)
                } else {
                    Ok(())
                }
            }
        }
    }

    /// Prints the remaining rows, and the cursor of the next page.
    pub fn finish(mut self, next: Option<&str>, ui: &mut Ui) -> CommandResult {
        let is_empty = self.printed == 0;
        match ui.format {
            OutputFormat::Json if is_empty => ui
                .print_json_or_yaml(&json!({ "ballots": [], "next": next }))
                .map(drop)?,
            OutputFormat::Json => {
                ui.print_text(&format!("\n  ],\n  \"next\": {}\n}}\n", json!(next)))?
            }
            OutputFormat::Yaml if is_empty => ui
                .print_json_or_yaml(&json!({ "ballots": [], "next": next }))
                .map(drop)?,
            OutputFormat::Yaml => ui.print_json_or_yaml(&json!({ "next": next })).map(drop)?,
            OutputFormat::Name => {}
            OutputFormat::Table | OutputFormat::Wide if is_empty => ui.print_line("no ballots")?,
            OutputFormat::Table | OutputFormat::Wide => self.print_rows(true, ui)?,
        }
        Ok(())
    }

    fn print_rows(&mut self, is_last: bool, ui: &mut Ui) -> CommandResult {
        let rows = std::mem::take(&mut self.rows);
        let is_heading = self.heading.is_none();
        let (columns, widths) = self.heading.get_or_insert_with(|| {
            let mut found = order_columns(&rows, &self.order);
            if !is_last {
                let missing = self
                    .possible
                    .iter()
                    .filter(|name| !found.contains(name))
                    .cloned()
                    .collect::<Vec<_>>();
                found.extend(missing);
            }
            (found, vec![])
        });

        let titles: Vec<String> = columns.iter().map(|column| column.to_uppercase()).collect();
        let titles: Vec<&str> = titles.iter().map(String::as_str).collect();
        let mut table = if is_heading {
            Table::new(&titles)
        } else {
            Table::continued()
        };

        for row in &rows {
            table.row(
                order_cells(row, columns)
                    .into_iter()
                    .map(Into::into)
                    .collect(),
            );
        }
        Ok(table.print_within(widths, ui)?)
    }
}

/// Formats items of the list `ballots`, as they appear in the whole answer.
fn json_items(ballots: &[Map<String, Value>], is_first: bool) -> Result<String, Failure> {
    let mut text = if is_first {
        "{\n  \"ballots\": [\n"
    } else {
        ",\n"
    }
    .to_owned();
    for (at, ballot) in ballots.iter().enumerate() {
        text.push_str(if at > 0 { ",\n" } else { "" });
        let pretty = serde_json::to_string_pretty(ballot).map_err(Failure::failed)?;
        let lines: Vec<String> = pretty
            .lines()
            .map(|line| format!("{INDENT}{line}"))
            .collect();
        text.push_str(&lines.join("\n"));
    }
    Ok(text)
}
