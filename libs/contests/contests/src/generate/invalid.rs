//! Generates invalid ballots.

use serde_json::{Map, Value};

use document::csv::csv_line;

use super::random::Random;
use crate::{
    decimal,
    definition::{Definition, FieldType},
};

/// One generated line.
#[derive(Debug, Clone, PartialEq)]
pub enum GeneratedLine {
    /// A valid ballot.
    Ballot(Map<String, Value>),
    /// A JSON object that the contest refuses.
    Refused(Map<String, Value>),
    /// Bytes that are not JSON.
    Broken(Vec<u8>),
}

impl GeneratedLine {
    /// Returns the line as NDJSON, without its line break.
    pub fn to_json(&self) -> Vec<u8> {
        match self {
            Self::Ballot(ballot) | Self::Refused(ballot) => {
                serde_json::to_vec(ballot).expect("a map with text keys is JSON")
            }
            Self::Broken(bytes) => bytes.clone(),
        }
    }

    /// Returns the line as CSV, without its line break and without values that have no column.
    pub fn to_csv(&self, columns: &[&str]) -> Vec<u8> {
        let ballot = match self {
            Self::Ballot(ballot) | Self::Refused(ballot) => ballot,
            Self::Broken(bytes) => return bytes.clone(),
        };
        let cells: Vec<String> = columns
            .iter()
            .map(|name| ballot.get(*name).map(csv_cell).unwrap_or_default())
            .collect();
        csv_line(cells.iter().map(String::as_str)).into_bytes()
    }
}

fn csv_cell(value: &Value) -> String {
    value
        .as_str()
        .map_or_else(|| value.to_string(), str::to_owned)
}

/// Makes a ballot invalid in one of several ways.
pub(super) fn make_invalid(
    definition: &Definition,
    mut ballot: Map<String, Value>,
    random: &mut Random,
) -> GeneratedLine {
    let chosen = random.below(definition.fields.len() as u64);
    let field = usize::try_from(chosen)
        .ok()
        .and_then(|i| definition.fields.get(i))
        .expect("below their number");
    let name = field.name.clone();
    let integer = matches!(field.field_type, FieldType::Integer { .. });

    let value: Value = match (random.below(9), integer, &field.field_type) {
        (0, ..) => return GeneratedLine::Broken(b"{\"name\": \"half a bal".to_vec()),
        (1, ..) => return GeneratedLine::Broken(b"{\"name\": \"\\ud800\"}".to_vec()),
        (2, ..) => {
            ballot.insert("surprise".to_owned(), true.into());
            return GeneratedLine::Refused(ballot);
        }
        (3, _, FieldType::Integer { min, .. }) => decimal::to_json(min - 1, field.decimals).into(),
        (4, _, FieldType::Integer { max, .. }) => decimal::to_json(max + 1, field.decimals).into(),
        (5, true, _) => "five".into(),
        (6, true, _) if field.decimals > 0 => serde_json::json!(0.123_456_7),
        (6, true, _) => serde_json::json!(2.5),
        (3 | 4, _, FieldType::Text { max_length, .. }) => "x".repeat(max_length + 1).into(),
        (5, false, _) => serde_json::json!([[7]]),
        (6, false, _) => "a\u{0}b\u{1b}[31m".into(),
        (7, ..) => serde_json::json!({ "$ne": name }),
        _ => serde_json::json!([name]),
    };

    ballot.insert(name, value);
    GeneratedLine::Refused(ballot)
}
