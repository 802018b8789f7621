//! Explains why a heading is refused.

use cli_base::{failure::Failure, shell::quote_text, ui::escape_controls};
use client::Contest;
use contests::generate::csv_columns;
use document::amounts::choose_form;
use document::csv::csv_line;
use document::csv::normalize_name;

use super::ExpectedColumns;

/// Maximum characters of a line in a message.
const MAX_SHOWN_CHARACTERS: usize = 80;

pub fn missing_heading(
    place: &str,
    text: &str,
    found: Option<u64>,
    expected: &ExpectedColumns<'_>,
) -> Failure {
    let line: String = text.trim().chars().take(MAX_SHOWN_CHARACTERS).collect();
    let failure = Failure::usage(format!(
        "{place}: expected the names of the fields, found `{}`",
        escape_controls(&line)
    ));

    match found {
        Some(line) => failure.hint(format_args!(
            "the header row is in line {line}, and a line above it could be a ballot: move it below the header row, or delete it"
        )),
        None => {
            let definition = expected.definition();
            let columns = match &definition {
                Some(definition) => csv_columns(definition),
                None => expected.contest.map(Contest::fields).unwrap_or_default(),
            };
            let example = csv_line(columns);
            let example = if example.is_empty() { "name,album,stars" } else { &example };
            failure.hint(format_args!("begin the file with a line that names its columns, for example: {example}"))
        }
    }
}

pub fn duplicate_column(file: &str, first: &str, second: &str) -> Failure {
    let message =
        format!("the header row of {file} has two columns for one field: `{first}` and `{second}`");
    // The option would leave out both columns if their names are alike.
    let hint = if normalize_name(first) == normalize_name(second) {
        "rename or remove one of them".to_owned()
    } else {
        format!(
            "rename one of them, or leave it out: --ignore-column {}",
            quote_text(second)
        )
    };
    Failure::usage(escape_controls(&message)).hint(escape_controls(&hint))
}

/// `missing` are the required fields that no column holds: an unknown column may be one of them.
pub fn unknown_columns(
    file: &str,
    unknown: &[&str],
    missing: &[String],
    expected: &ExpectedColumns<'_>,
) -> Failure {
    let contest = expected
        .contest
        .map(|contest| contest.name.as_str())
        .unwrap_or_default();
    let fields = expected
        .contest
        .map(Contest::fields)
        .unwrap_or_default()
        .join(", ");
    let names = unknown
        .iter()
        .map(|name| format!("`{name}`"))
        .collect::<Vec<_>>()
        .join(", ");

    let options: Vec<String> = unknown
        .iter()
        .map(|name| format!("--ignore-column {}", quote_text(name)))
        .collect();
    let options = options.join(" ");
    let needed = missing.join(" and ");

    let columns = choose_form(unknown.len(), "column", "columns");
    let verdict = choose_form(unknown.len(), "is no field", "are no fields");
    let message =
        format!("the header row of {file} has the {columns} {names}, which {verdict} of {contest}");

    let advice = match (unknown, missing) {
        ([_], []) => format!("Rename the column, or leave it out: {options}"),
        (_, []) => format!("Rename the columns, or leave them out: {options}"),
        ([_], _) => format!("Every ballot also needs {needed}: if {names} holds that, rename it"),
        _ => format!(
            "Every ballot also needs {needed}: rename the column that holds it, and leave out the others: {options}"
        ),
    };
    let hint = format!("its fields: {fields}; and `id` and `voter`. {advice}");
    Failure::usage(escape_controls(&message)).hint(escape_controls(&hint))
}
