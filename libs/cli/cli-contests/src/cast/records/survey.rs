//! Reads a whole table before its first ballot is used.

use std::{collections::HashMap, io};

use cli_base::failure::Failure;
use document::csv::{read_cells, read_row};

use crate::cast::{
    columns::{Column, ExpectedColumns},
    heading::Heading,
    notation::{NotationSurvey, is_numeric},
    text::TextFile,
    unreadable,
};

/// Cells that SurveyMonkey writes below its questions.
const SECOND_HEADER_CELLS: [&str; 2] = ["Response", "Open-Ended Response"];

/// Surveys each column that may be numeric below the heading's line, and finds a second header row.
///
/// # Errors
/// If a quote is never closed: all rows after it would be read as one cell.
pub(super) fn survey_table(
    file: &TextFile,
    heading: &mut Heading,
    heading_line: u64,
    expected: &ExpectedColumns<'_>,
) -> Result<HashMap<String, NotationSurvey>, Failure> {
    let definition = expected.definition();
    let mut surveys = Vec::new();
    for (position, column) in heading.columns.iter().enumerate() {
        if let Column::Field(name) = column
            && definition.as_ref().is_none_or(|contest| {
                contest
                    .field_position(name)
                    .is_some_and(|position| is_numeric(&contest.fields[position]))
            })
        {
            surveys.push((position, name.clone(), NotationSurvey::default()));
        }
    }

    let failed = |e: io::Error| unreadable(file.path(), &e);
    let mut reader = file.open().map_err(failed)?;
    let mut lines = 0;
    let mut is_first = true;
    while let Some(row) = read_row(&mut reader, heading.dialect, &mut lines).map_err(failed)? {
        if row.open {
            let place = format!("{}:{}", file.path().display(), row.line);
            return Err(Failure::usage(format!(
                "{place}: a quote opens a text here and is never closed; nothing was cast"
            ))
            .hint("close it, or write the quote twice and the whole text in quotes"));
        }

        let repeats_heading = row.text.trim_ascii() == heading.text.trim_ascii();
        if row.line <= heading_line || repeats_heading || (surveys.is_empty() && !is_first) {
            continue;
        }

        let cells = read_cells(&String::from_utf8_lossy(&row.text), heading.dialect);
        if is_first && is_second_header(&cells) {
            heading.second_line = Some(row.line);
        } else {
            for (position, _, survey) in &mut surveys {
                survey.add_cell(cells.get(*position).map_or("", String::as_str));
            }
        }
        is_first = false;
    }
    Ok(surveys
        .into_iter()
        .map(|(_, name, survey)| (name, survey))
        .collect())
}

/// Returns true for the row below the questions of a survey. It has no respondent in its first cell, unless that column
/// was removed.
fn is_second_header(cells: &[String]) -> bool {
    let marked = cells
        .iter()
        .filter(|cell| SECOND_HEADER_CELLS.contains(&cell.as_str()))
        .count();
    marked > 1 || (marked == 1 && cells[0].is_empty())
}
