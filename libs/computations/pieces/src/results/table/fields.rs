//! Cells of a table, and the fields of an output that is a JSON object. Numbers keep their digits.

use std::{borrow::Cow, fmt};

use document::csv::escape_formula;
use serde::{
    Deserializer as _,
    de::{MapAccess, Visitor},
};
use serde_json::value::RawValue;

/// Words that Python prints for numbers that JSON does not have.
const SPECIAL_NUMBERS: [&str; 3] = ["NaN", "-Infinity", "Infinity"];

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Cell {
    Empty,
    Text(String),
    /// Any other value, as JSON in one line.
    Json(String),
}

impl Cell {
    pub fn text(&self) -> &str {
        match self {
            Self::Empty => "",
            Self::Text(text) | Self::Json(text) => text,
        }
    }

    pub fn to_number(&self) -> Option<f64> {
        self.text()
            .parse()
            .ok()
            .filter(|number: &f64| number.is_finite())
    }

    /// Returns the text for a spreadsheet. A negative number is no formula.
    pub fn to_csv(&self) -> Cow<'_, str> {
        let is_number = self.to_number().is_some() && !self.text().starts_with('+');
        if is_number {
            self.text().into()
        } else {
            escape_formula(self.text())
        }
    }

    pub fn to_json(&self) -> Cow<'_, str> {
        match self {
            Self::Empty => "null".into(),
            Self::Text(text) => serde_json::json!(text).to_string().into(),
            Self::Json(json) => json.into(),
        }
    }
}

/// Returns the fields in their order, if the whole text is one object that has any.
pub(super) fn parse_object(text: &str) -> Option<Vec<(String, Cell)>> {
    let parse = |text: &str| {
        let mut reader = serde_json::Deserializer::from_str(text);
        let fields = reader.deserialize_map(FieldReader).ok()?;
        reader.end().ok().map(|()| fields)
    };
    let text = Some(text.trim()).filter(|text| text.starts_with('{'))?;
    parse(text)
        .or_else(|| parse(&quote_special_numbers(text)))
        .filter(|fields| !fields.is_empty())
}

/// Returns the fields of such an object as texts: a string without its quotes, `null` empty, and anything else as JSON.
pub fn parse_texts(text: &str) -> Option<Vec<(String, String)>> {
    Some(
        parse_object(text)?
            .into_iter()
            .map(|(name, cell)| (name, cell.text().to_owned()))
            .collect(),
    )
}

/// Puts quotes around `NaN` and the infinities, so that a diverged fit still has its other columns.
fn quote_special_numbers(text: &str) -> String {
    let mut quoted = String::with_capacity(text.len());
    let mut rest = text;
    let mut is_in_text = false;
    while let Some(character) = rest.chars().next() {
        if let Some(word) = SPECIAL_NUMBERS
            .iter()
            .find(|word| !is_in_text && rest.starts_with(**word))
        {
            quoted.extend(["\"", word, "\""]);
            rest = &rest[word.len()..];
            continue;
        }

        is_in_text ^= character == '"';
        let length = rest
            .chars()
            .take(if character == '\\' { 2 } else { 1 })
            .map(char::len_utf8)
            .sum();
        quoted.push_str(&rest[..length]);
        rest = &rest[length..];
    }

    quoted
}

struct FieldReader;

impl<'de> Visitor<'de> for FieldReader {
    type Value = Vec<(String, Cell)>;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<Self::Value, A::Error> {
        let mut fields = vec![];
        while let Some((name, value)) = map.next_entry::<String, &RawValue>()? {
            let cell = match serde_json::from_str::<Option<String>>(value.get()) {
                Ok(text) => text.map_or(Cell::Empty, Cell::Text),
                // JSON has line breaks only between its tokens.
                Err(_) => Cell::Json(value.get().lines().map(str::trim).collect()),
            };
            fields.push((name, cell));
        }
        Ok(fields)
    }
}
