//! Names the invisible characters that break a manifest or change its meaning.

use document::{StrayCharacter, find_invisible_cause, find_stray_character};
use granit_parser::Parser;
use task_model::Problem;

use super::{new_position, parser_options};
use crate::{node::Position, report::Report};

/// Returns the invisible character that causes the syntax error in a line. Parses only the document around that line
/// again, so that a file with many broken documents does not take quadratic time.
pub(super) fn find_cause(text: &str, line: u32) -> Option<StrayCharacter> {
    let (skipped_lines, document) = cut_document(text, line);
    let error = find_error(document).filter(|error| error.line + skipped_lines == line)?;
    let cause = find_invisible_cause(document, &error, find_error)?;
    Some(StrayCharacter {
        line: cause.line + skipped_lines,
        ..cause
    })
}

/// Warns about an invisible character in a key or value without quotes. YAML reads it as a letter, so that the text
/// is not what it looks like.
pub(super) fn check_plain_scalar(text: &str, at: Position, report: &mut Report) {
    if let Some(stray) = find_stray_character(text) {
        let message = format!(
            "the text that starts here has {}, or quote the text",
            stray.description
        );
        report.push(at, Problem::warning("invisible_character", message));
    }
}

/// Returns the number of lines before the last `---` above a line, and the text from there to the next `---` below it.
fn cut_document(text: &str, line: u32) -> (u32, &str) {
    let mut skipped_lines = 0;
    let mut start = 0;
    let mut end = 0;
    for (number, content) in (1..).zip(text.split_inclusive('\n')) {
        let is_marker =
            content.starts_with("---") && content.split_ascii_whitespace().next() == Some("---");
        if is_marker && number > line {
            break;
        }
        if is_marker && number < line {
            (skipped_lines, start) = (number - 1, end);
        }
        end += content.len();
    }
    (skipped_lines, &text[start..end])
}

fn find_error(text: &str) -> Option<Problem> {
    let error = Parser::new_from_str_with_options(text, parser_options()).find_map(Result::err)?;
    let line = new_position(error.marker().line(), error.marker().col()).line;
    Some(Problem {
        line,
        ..Problem::error("yaml_syntax", error.info())
    })
}
