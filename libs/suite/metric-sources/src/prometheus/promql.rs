//! Checks PromQL without a server.
//!
//! The parser does not know everything that servers accept: newer functions, and the extensions of VictoriaMetrics. So
//! only a query that no server accepts is an error. Other doubts are warnings.

use std::{str::Chars, thread, time::Duration};

use promql_parser::parser::{self, value::ValueType};
use scaling::catalog::INVALID_SETTING;
use task_model::Problem;

#[cfg(test)]
mod tests;

/// Longest query that is checked, in bytes. The time for nested expressions grows with the square of their length.
const MAX_CHECKED_BYTES: usize = 2_048;
/// Stack for the longest query, in bytes. A debug build needs about 3 KiB for each of its nested expressions.
const STACK_BYTES: usize = 16 * 1024 * 1024;
/// Message of the parser about an error that it cannot describe.
const UNEXPLAINED: &str = "invalid promql query";
/// Beginnings of the parser's messages about syntax. The others are about functions, types and numbers.
const SYNTAX_ERRORS: [&str; 7] = [
    UNEXPLAINED,
    "invalid label matcher",
    "missing",
    "no expression",
    "unclosed",
    "unexpected",
    "unterminated",
];
/// Keywords of VictoriaMetrics, and of experimental features of Prometheus.
const OTHER_KEYWORDS: [&str; 8] = [
    "anchored",
    "default",
    "if",
    "ifnot",
    "keep_metric_names",
    "limit",
    "smoothed",
    "with",
];

/// Checks a query. Its problem has no location.
pub(super) fn check_query(query: &str) -> Result<(), Box<Problem>> {
    if query.len() > MAX_CHECKED_BYTES {
        return Ok(());
    }

    let code = mask_texts(query);
    let reason = match parse_type(code.clone()) {
        Ok(ValueType::Vector | ValueType::Scalar) => return Ok(()),
        Ok(other) => {
            let message =
                format!("the query returns a {other}; expected an instant vector or a scalar");
            return Err(Box::new(Problem::error(INVALID_SETTING, message)));
        }
        Err(reason) => reason,
    };

    let detail = if reason == UNEXPLAINED {
        String::new()
    } else {
        format!(": {reason}")
    };
    let is_syntax_error = SYNTAX_ERRORS.iter().any(|start| reason.starts_with(start));
    Err(Box::new(if is_syntax_error && !has_extensions(&code) {
        Problem::error(
            INVALID_SETTING,
            format!("the query has a syntax error{detail}"),
        )
    } else {
        Problem::warning(
            "unknown_promql",
            format!("not every server accepts this query{detail}"),
        )
    }))
}

/// Returns the type of a query's result, or the parser's message. The parser has a thread of its own, because it needs
/// much stack for nested expressions.
fn parse_type(code: String) -> Result<ValueType, String> {
    let unchecked = || Err("it cannot be checked".to_owned());
    if has_impossible_length(&code) {
        return unchecked();
    }
    let thread = thread::Builder::new()
        .stack_size(STACK_BYTES)
        .spawn(move || parser::parse(&code).map(|expression| expression.value_type()));
    thread
        .ok()
        .and_then(|thread| thread.join().ok())
        .unwrap_or_else(unchecked)
}

/// Returns true if a range, step or offset of a masked query is a number that is no length of time, for example
/// `[1e30]`. The parser panics there, and each panic causes an alert.
fn has_impossible_length(code: &str) -> bool {
    let code = code.to_ascii_lowercase().replace("e+", "e");
    let ranges = code
        .split('[')
        .skip(1)
        .filter_map(|rest| rest.split_once(']'));
    let mut lengths = ranges
        .flat_map(|(range, _)| range.split(':'))
        .chain(code.split("offset").skip(1));
    lengths.any(|length| {
        let length = length.trim_start_matches(|character: char| {
            character.is_whitespace() || "+-".contains(character)
        });
        let end =
            length.find(|character: char| !character.is_ascii_alphanumeric() && character != '.');
        let number = length[..end.unwrap_or(length.len())].parse::<f64>();
        number.is_ok_and(|seconds| Duration::try_from_secs_f64(seconds).is_err())
    })
}

/// Returns true if a masked query contains what only some servers know: their keywords, names with dots, with escapes
/// or in other scripts, or a computed range.
fn has_extensions(code: &str) -> bool {
    let has_foreign_character = code.contains(|character: char| {
        character == '\\' || (character.is_alphabetic() && !character.is_ascii())
    });

    let mut words = code.split(|character: char| !character.is_alphanumeric() && character != '_');
    let mut ranges = code
        .split('[')
        .skip(1)
        .filter_map(|rest| rest.split_once(']'));
    let mut names =
        code.split(|character: char| !character.is_alphanumeric() && !"_:.".contains(character));
    let has_dotted_name = names.any(|name| {
        name.starts_with(|first: char| first.is_alphabetic() || first == '_') && name.contains('.')
    });

    has_foreign_character
        || has_dotted_name
        || words.any(|word| {
            OTHER_KEYWORDS
                .iter()
                .any(|keyword| keyword.eq_ignore_ascii_case(word))
        })
        || ranges.any(|(range, _)| range.contains(['+', '-', '*', '/', '%', '^', '(']))
}

/// Returns the query without comments, and with an `x` for each character of its texts. So the parser compiles no
/// regular expressions, which can take long, and the words of a text are not taken for keywords.
fn mask_texts(query: &str) -> String {
    let mut masked = String::with_capacity(query.len());
    let mut characters = query.chars();
    while let Some(character) = characters.next() {
        match character {
            '#' => {
                let _end = characters.find(|next| ['\n', '\r'].contains(next));
                masked.push('\n');
            }
            '"' | '\'' | '`' => {
                masked.push(character);
                mask_text(&mut characters, character, &mut masked);
            }
            _ => masked.push(character),
        }
    }
    masked
}

/// Masks a text after its opening quote. The closing quote stays.
fn mask_text(characters: &mut Chars<'_>, quote: char, masked: &mut String) {
    while let Some(character) = characters.next() {
        if character == quote {
            masked.push(quote);
            return;
        }
        // Backquotes allow no escapes.
        if character == '\\' && quote != '`' {
            characters.next();
        }
        masked.push('x');
    }
}
