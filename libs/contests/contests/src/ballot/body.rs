//! Parses request bodies: one ballot, or an array of ballots.

use std::fmt;

use serde::de::{DeserializeSeed, Deserializer, Error as _, SeqAccess, Visitor};

use super::{Ballot, BallotFault, FaultDetail, read::BallotReader};
use crate::definition::Definition;

/// A checked ballot, or its faults.
pub type BallotResult<'a> = Result<Ballot<'a>, Vec<BallotFault>>;

/// The text is not one JSON value.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("expected JSON: {message} (line {line}, column {column})")]
pub struct JsonError {
    /// Line, from 1.
    pub line: usize,
    /// Column in bytes, from 1; 0 at the end of a line.
    pub column: usize,
    /// Message of the JSON parser.
    pub message: String,
}

/// Reason to refuse the only ballot of a text.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum BallotError {
    /// The text is not JSON.
    Json(JsonError),
    /// The ballot does not fit the contest.
    Invalid(Vec<BallotFault>),
}

/// Reason to refuse a whole body.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum BodyError {
    /// The body is not JSON.
    #[error(transparent)]
    Json(#[from] JsonError),
    /// The array has too many ballots.
    #[error(
        "expected at most {max} ballots in one array; send more as NDJSON or in several requests"
    )]
    TooMany {
        /// Highest number allowed.
        max: usize,
    },
}

impl Definition {
    /// Parses one ballot, for example a line of NDJSON. `voter` (from [`super::parse_voter`]) applies if the ballot
    /// names none. Fields that the contest draws stay missing until [`Definition::draw_missing_fields`].
    ///
    /// # Errors
    /// If `json` is not one JSON value, or the ballot does not fit the contest.
    pub fn parse_ballot<'a>(
        &self,
        json: &'a [u8],
        voter: Option<&'a str>,
    ) -> Result<Ballot<'a>, BallotError> {
        self.parse_in_detail(json, voter, FaultDetail::Full)
    }

    /// Parses like [`Definition::parse_ballot`], with this much detail about faults.
    ///
    /// # Errors
    /// As for [`Definition::parse_ballot`].
    pub fn parse_in_detail<'a>(
        &self,
        json: &'a [u8],
        voter: Option<&'a str>,
        detail: FaultDetail,
    ) -> Result<Ballot<'a>, BallotError> {
        let not_json = |error: serde_json::Error| BallotError::Json(JsonError::new(&error));
        let mut deserializer = serde_json::Deserializer::from_slice(json);
        let ballot = BallotReader {
            definition: self,
            voter,
            detail,
        }
        .deserialize(&mut deserializer)
        .map_err(not_json)?;
        deserializer.end().map_err(not_json)?;
        ballot.map_err(BallotError::Invalid)
    }

    /// Parses an object as one ballot, or an array of at most `max` ballots, in order. An element that is not JSON is a
    /// fault of that ballot only. Once a response has no room for more faults, each further ballot gets only its first.
    ///
    /// # Errors
    /// If a single ballot is not JSON, if the elements of an array cannot be separated (for example, because its `]` is
    /// missing), or if there are more than `max` ballots.
    pub fn parse_ballots<'a>(
        &self,
        json: &'a [u8],
        voter: Option<&'a str>,
        max: usize,
    ) -> Result<Vec<BallotResult<'a>>, BodyError> {
        if json.iter().find(|b| !b.is_ascii_whitespace()) != Some(&b'[') {
            return match self.parse_ballot(json, voter) {
                Ok(ballot) => Ok(vec![Ok(ballot)]),
                Err(BallotError::Invalid(faults)) => Ok(vec![Err(faults)]),
                Err(BallotError::Json(error)) => Err(error.into()),
            };
        }

        let mut deserializer = serde_json::Deserializer::from_slice(json);
        let mut array = ArrayReader {
            element: BallotReader {
                definition: self,
                voter,
                detail: FaultDetail::Full,
            },
            max,
            has_too_many: false,
        };

        let parsed = (&mut deserializer).deserialize_seq(&mut array);
        match parsed.and_then(|ballots| deserializer.end().map(|()| ballots)) {
            Ok(ballots) => Ok(ballots),
            Err(_) if array.has_too_many => Err(BodyError::TooMany { max }),
            Err(error) => match split_array(json, max) {
                Some(elements) => self.parse_elements(&elements, voter, max),
                None => Err(JsonError::new(&error).into()),
            },
        }
    }

    /// Parses each element on its own, so that broken JSON is a fault of one ballot only.
    fn parse_elements<'a>(
        &self,
        elements: &[&'a [u8]],
        voter: Option<&'a str>,
        max: usize,
    ) -> Result<Vec<BallotResult<'a>>, BodyError> {
        if elements.len() > max {
            return Err(BodyError::TooMany { max });
        }

        let mut ballots = Vec::with_capacity(elements.len());
        let mut fault_count = 0;
        for &json in elements {
            let parsed = self.parse_in_detail(json, voter, FaultDetail::after(fault_count));
            let ballot = parsed.map_err(|error| match error {
                BallotError::Invalid(faults) => faults,
                BallotError::Json(JsonError {
                    line,
                    column,
                    message,
                }) => {
                    let message = format!("{message} (line {line}, column {column} of the ballot)");
                    vec![BallotFault::new("", "invalid_json", message)]
                }
            });

            fault_count += ballot.as_ref().map_or_else(Vec::len, |_| 0);
            ballots.push(ballot);
        }
        Ok(ballots)
    }
}

/// Splits an array into its elements by brackets and commas alone. Stops after `max` + 1 elements; returns `None` if
/// the text is not a complete array.
fn split_array(json: &[u8], max: usize) -> Option<Vec<&[u8]>> {
    let mut depth = 0_usize;
    let mut start = 0;
    let mut elements = Vec::new();
    let mut quoted = false;
    let mut escaped = false;

    for (at, byte) in json.iter().enumerate() {
        match byte {
            _ if escaped => escaped = false,
            b'\\' if quoted => escaped = true,
            b'"' => quoted = !quoted,
            _ if quoted => {}
            b'[' | b'{' => {
                depth += 1;
                start = if depth == 1 { at + 1 } else { start };
            }
            b',' | b']' | b'}' if depth == 1 => {
                if json[start..at].trim_ascii().is_empty() {
                    return None;
                }
                elements.push(json[start..at].trim_ascii());
                if elements.len() > max {
                    return Some(elements);
                }
                start = at + 1;
                if *byte != b',' {
                    let is_complete = *byte == b']' && json[start..].trim_ascii().is_empty();
                    return is_complete.then_some(elements);
                }
            }
            b']' | b'}' => depth = depth.checked_sub(1)?,
            _ => {}
        }
    }
    None
}

impl JsonError {
    fn new(error: &serde_json::Error) -> Self {
        let text = error.to_string();
        let message = text
            .split(" at line ")
            .next()
            .unwrap_or_default()
            .to_owned();
        Self {
            line: error.line(),
            column: error.column(),
            message,
        }
    }
}

struct ArrayReader<'d, 'v> {
    element: BallotReader<'d, 'v>,
    max: usize,
    has_too_many: bool,
}

impl<'de: 'v, 'v> Visitor<'de> for &mut ArrayReader<'_, 'v> {
    type Value = Vec<BallotResult<'v>>;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an array of ballots")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut seq: A) -> Result<Self::Value, A::Error> {
        let mut ballots = Vec::new();
        let mut fault_count = 0;
        while let Some(ballot) = seq.next_element_seed(self.element)? {
            if ballots.len() == self.max {
                self.has_too_many = true;
                return Err(A::Error::custom("too many"));
            }
            if let Err(faults) = &ballot {
                fault_count += faults.len();
                self.element.detail = FaultDetail::after(fault_count);
            }
            ballots.push(ballot);
        }
        Ok(ballots)
    }
}
