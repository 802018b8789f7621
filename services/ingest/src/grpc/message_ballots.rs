//! Converts messages to ballots.

use std::borrow::Cow;

use contests::{
    BallotFault, ContestRevision, Definition, FieldValue, ballot::BallotResult,
    definition::MAX_FIELDS,
};

use crate::proto::{self, CastRequest, value::Value as Sent};

/// Contest and fields that a message names. In a stream they apply until a message names others.
#[derive(Debug, Clone, Default)]
pub(super) struct MessageNames {
    contest: String,
    fields: Vec<String>,
    /// Positions of the fields in a revision, so that a stream does not guess them for each message.
    positions: Option<(ContestRevision, Vec<usize>)>,
}

impl MessageNames {
    pub(super) fn from_message(message: &CastRequest) -> Self {
        let mut names = Self::default();
        names.update_from(message);
        names
    }

    /// Takes over the names of a stream's next message.
    pub(super) fn update_from(&mut self, message: &CastRequest) {
        if !message.contest.is_empty() {
            self.contest.clone_from(&message.contest);
        }
        if !message.fields.is_empty() && message.fields != self.fields {
            // One more than a contest can have, so that these still contain an unknown or a repeated one.
            self.fields = message
                .fields
                .iter()
                .take(MAX_FIELDS + 1)
                .cloned()
                .collect();
            self.positions = None;
        }
    }

    pub(super) fn contest(&self) -> &str {
        &self.contest
    }

    /// Returns the positions of the named fields in the definition.
    pub(super) fn find_positions(&mut self, definition: &Definition) -> Result<Vec<usize>, String> {
        if let Some((revision, positions)) = &self.positions
            && *revision == definition.revision()
        {
            return Ok(positions.clone());
        }

        let mut positions = Vec::with_capacity(self.fields.len());
        for name in &self.fields {
            let shown: String = name.chars().take(40).collect();
            let position = definition
                .guess_position(name)
                .ok_or_else(|| format!("the contest has no field `{shown}`"))?;
            if positions.contains(&position) {
                return Err(format!("the field `{shown}` is listed twice"));
            }
            positions.push(position);
        }

        self.positions = Some((definition.revision(), positions.clone()));
        Ok(positions)
    }
}

/// Checks one ballot; `voter` applies if the ballot names none.
pub(super) fn read_ballot<'a>(
    definition: &Definition,
    positions: &[usize],
    voter: &'a str,
    ballot: &'a proto::Ballot,
) -> BallotResult<'a> {
    if ballot.values.len() != positions.len() {
        let message = format!(
            "expected {} values, one per field that the message names",
            positions.len()
        );
        return Err(vec![BallotFault {
            field: String::new(),
            code: "wrong_count",
            message,
        }]);
    }

    let mut values = vec![FieldValue::Missing; definition.fields.len()];
    for (position, sent) in positions.iter().zip(&ballot.values) {
        values[*position] = match &sent.value {
            None => FieldValue::Missing,
            Some(Sent::Text(text)) => FieldValue::Text(Cow::Borrowed(text)),
            Some(Sent::Integer(number)) => FieldValue::Integer(*number),
        };
    }

    let voter = if ballot.voter.is_empty() {
        voter
    } else {
        &ballot.voter
    };
    definition.check_values(&ballot.id, voter, values)
}
