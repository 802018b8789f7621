//! Ballots: one vote or score each, checked against a contest's definition.

use std::{borrow::Cow, fmt};

use serde::Serialize;
use utoipa::ToSchema;
use uuid::Uuid;

mod body;
mod check;
mod choices;
mod draw;
mod input;
#[cfg(test)]
mod limit_tests;
mod read;
mod scalar;
mod stored;
#[cfg(test)]
mod tests;
mod values;

pub use body::{BallotError, BallotResult, BodyError, JsonError};
pub(crate) use check::missing_fault;
pub use choices::split_at_commas;
pub use read::FaultDetail;
pub(crate) use stored::find_value_fault;

pub use crate::spelling::MAX_VOTER_LENGTH;

/// Longest ballot id that a client may choose, in characters.
pub const MAX_ID_LENGTH: usize = 64;

/// Value of one field of a ballot.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum FieldValue<'a> {
    /// The ballot lacks this optional field.
    Missing,
    /// Trimmed text, never empty.
    Text(Cow<'a, str>),
    /// Whole number above `i64::MIN`.
    Integer(i64),
}

/// Id of a ballot.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum BallotId<'a> {
    /// Chosen by the client.
    Client(&'a str),
    /// From a ballot that was sent alone, not in a JSON array or a stream: `<request>`.
    Request(Uuid),
    /// From a request with several ballots: `<request>.<index>`.
    Indexed(Uuid, u32),
}

impl fmt::Display for BallotId<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Client(id) => f.write_str(id),
            Self::Request(request) => write!(f, "{request}"),
            Self::Indexed(request, index) => write!(f, "{request}.{index}"),
        }
    }
}

/// A checked ballot.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Ballot<'a> {
    /// Id chosen by the client: 1 to [`MAX_ID_LENGTH`] printable ASCII characters without spaces.
    pub id: Option<Cow<'a, str>>,
    /// Name of the voter.
    pub voter: Option<Cow<'a, str>>,
    /// One value per field of the definition, in its order.
    pub values: Vec<FieldValue<'a>>,
}

/// One reason why a ballot is refused. Never repeats a value that was sent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, ToSchema)]
pub struct BallotFault {
    /// Name of the field; empty if the whole ballot is at fault.
    pub field: String,
    /// Stable `snake_case` code for programs.
    #[schema(value_type = String)]
    pub code: &'static str,
    /// Sentence for a person, with the expected value.
    pub message: String,
}

impl BallotFault {
    pub(crate) fn new(field: &str, code: &'static str, message: impl Into<String>) -> Self {
        Self {
            field: field.to_owned(),
            code,
            message: message.into(),
        }
    }
}

/// Returns true if a client may use this text as a ballot id.
pub fn is_ballot_id(text: &str) -> bool {
    (1..=MAX_ID_LENGTH).contains(&text.len()) && text.bytes().all(|b| b.is_ascii_graphic())
}

/// Trims a voter's name; an empty one is `None`.
///
/// # Errors
/// If the name is longer than [`MAX_VOTER_LENGTH`] characters or has a control character.
pub fn parse_voter(text: &str) -> Result<Option<&str>, BallotFault> {
    let text = text.trim();
    check::check_characters("voter", text, MAX_VOTER_LENGTH)?;
    Ok(if text.is_empty() { None } else { Some(text) })
}
