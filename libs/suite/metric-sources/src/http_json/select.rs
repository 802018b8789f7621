//! Finds numbers, times and pods in JSON.

use std::time::Duration;

use jiff::Timestamp;
use jsonpath_rust::{JsonPath, parser::parse_json_path};
use scaling::catalog::INVALID_SETTING;
use serde_json::Value;
use task_model::Problem;

use crate::{
    PodValues, SourceError,
    answer::{add_up_pods, parse_number},
};

/// Unix times above this limit are in milliseconds. In seconds, it is the year 5138.
const MAX_UNIX_SECONDS: f64 = 1e11;
/// Longest JSONPath, in bytes.
const MAX_PATH_BYTES: usize = 1_000;
/// Limit of the memory for the selected values, in bytes.
const MAX_SELECTED_BYTES: usize = 64 * 1024 * 1024;
/// Memory for a selected value without the names of the objects around it, in bytes.
const VALUE_BYTES: usize = 48;
/// Maximum number of functions in a JSONPath. The parser tries the argument of a function three times, and thus the
/// innermost of 30 functions 3^30 times.
const MAX_FUNCTIONS: usize = 3;
/// Maximum number of values that a query may visit, which takes about a second.
const MAX_VISITS: usize = 100_000_000;
/// Problem of a path that can take hours.
const TOO_COMPLEX: &str = "expected a JSONPath of at most 1,000 bytes with at most 3 functions";

/// Checks the syntax of a JSONPath.
pub(super) fn check_path(path: &str) -> Result<(), Box<Problem>> {
    let refuse = |message: &str| Box::new(Problem::error(INVALID_SETTING, message));
    if mask_path(path).is_none() {
        return Err(refuse(TOO_COMPLEX));
    }
    // The parser's own error names rules of its grammar.
    parse_json_path(path)
        .map(drop)
        .map_err(|_| refuse("expected a JSONPath such as $.requests"))
}

/// Returns the values that a JSONPath (RFC 9535) selects. `key` names it in errors.
pub(super) fn find_values<'a>(
    answer: &'a Value,
    key: &str,
    path: &str,
) -> Result<Vec<&'a Value>, SourceError> {
    let Some(code) = mask_path(path) else {
        return Err(SourceError::setting(key, TOO_COMPLEX));
    };

    let size = AnswerSize::measure(answer);
    if size.estimate_visits(&code) > MAX_VISITS
        || size.estimate_selected_bytes(&code) > MAX_SELECTED_BYTES
    {
        return Err(SourceError::setting(
            key,
            "may select too many values of this answer",
        ));
    }

    answer
        .query(path)
        .map_err(|error| SourceError::setting(key, format!("is not a JSONPath: {error}")))
}

/// Returns a path without its texts; `None` if the parser could take hours to read it.
fn mask_path(path: &str) -> Option<String> {
    let code = (path.len() <= MAX_PATH_BYTES).then(|| remove_texts(path))?;
    (count_functions(&code) <= MAX_FUNCTIONS).then_some(code)
}

fn count_functions(code: &str) -> usize {
    code.match_indices('(')
        .filter(|(at, _)| code[..*at].trim_end().ends_with(char::is_alphanumeric))
        .count()
}

/// Size of an answer, for estimates of the work that a masked path causes.
#[derive(Default)]
struct AnswerSize {
    /// Number of values, including lists and objects.
    values: usize,
    /// Memory for the selection of every value once, in bytes.
    selected_bytes: usize,
}

impl AnswerSize {
    fn measure(answer: &Value) -> Self {
        let mut size = Self::default();
        size.add(answer, 0);
        size
    }

    /// Adds a value and all values in it. `outer` is the length of the names around it.
    fn add(&mut self, value: &Value, outer: usize) {
        self.values += 1;
        self.selected_bytes += VALUE_BYTES + outer;
        match value {
            Value::Array(items) => items.iter().for_each(|item| self.add(item, outer + 8)),
            Value::Object(entries) => entries
                .iter()
                .for_each(|(name, item)| self.add(item, outer + name.len() + 4)),
            _ => {}
        }
    }

    /// Estimates the highest number of values that a query visits. Each further `$` and each further `..` may visit the
    /// whole answer for each of its values.
    fn estimate_visits(&self, code: &str) -> usize {
        let nested = code.matches("..").count().max(1) + code.matches('$').count();
        (2..nested).fold(self.values, |visits, _| visits.saturating_mul(self.values))
    }

    /// Estimates the highest memory for the values that a path selects. Each is stored with the names of all objects
    /// around it, and may be selected again by each further selector of a list such as `[0,0]`.
    fn estimate_selected_bytes(&self, code: &str) -> usize {
        if !code.contains(['*', '?', ':', ',']) && !code.contains("..") {
            return 0;
        }
        code.matches(',')
            .fold(self.selected_bytes, |bytes, _| bytes.saturating_mul(2))
    }
}

/// Returns a path without the content of its quoted names and texts.
fn remove_texts(path: &str) -> String {
    let mut code = String::with_capacity(path.len());
    let mut characters = path.chars();
    while let Some(character) = characters.next() {
        code.push(character);
        if ['"', '\''].contains(&character) {
            while let Some(next) = characters.next().filter(|next| *next != character) {
                if next == '\\' {
                    characters.next();
                }
            }
        }
    }
    code
}

/// Returns the age of the answer by the time that it contains; zero without a path.
pub(super) fn find_age(answer: &Value, path: &str) -> Result<Duration, SourceError> {
    if path.is_empty() {
        return Ok(Duration::ZERO);
    }
    let time = find_values(answer, "time_path", path)?
        .first()
        .and_then(|value| parse_time(value));
    let time = time.ok_or_else(|| {
        SourceError::setting(
            "time_path",
            "selects no time; expected RFC 3339 text or a Unix time in the answer",
        )
    })?;
    Ok(Duration::try_from(Timestamp::now().duration_since(time)).unwrap_or_default())
}

fn parse_time(value: &Value) -> Option<Timestamp> {
    if let Some(text) = value.as_str() {
        return text.parse().ok();
    }
    let number = value.as_f64()?;
    let seconds = if number > MAX_UNIX_SECONDS {
        number / 1e3
    } else {
        number
    };
    Timestamp::from_second(seconds as i64).ok()
}

/// Returns the numbers per pod.
pub(super) fn read_pods(found: &[&Value], pod_label: &str) -> Result<PodValues, SourceError> {
    // An object without the label has the pods as its keys.
    if let [Value::Object(pods)] = found
        && !pods.contains_key(pod_label)
    {
        return Ok(pods
            .iter()
            .map(|(pod, number)| (pod.clone(), parse_number(number).unwrap_or(f64::NAN)))
            .collect());
    }

    let mut values = Vec::new();
    for entry in found {
        let Some(pod) = entry.get(pod_label).and_then(Value::as_str) else {
            return Err(SourceError::UnexpectedAnswer(format!(
                "an entry has no text in `{pod_label}`"
            )));
        };
        let value = parse_number(&entry["value"]).unwrap_or(f64::NAN);
        values.push((pod.to_owned(), value));
    }
    Ok(add_up_pods(values))
}
