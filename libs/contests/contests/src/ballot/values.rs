//! Checks ballots whose values are already typed, as gRPC sends them.

use std::{borrow::Cow, mem};

use super::{Ballot, BallotFault, BallotResult, FieldValue, check, input, is_ballot_id};
use crate::definition::Definition;

impl Definition {
    /// Checks a ballot with one value per field of the definition, in its order. Texts are trimmed; an empty text, `id`
    /// or `voter` counts as missing. Fields that the contest draws may be missing.
    ///
    /// # Errors
    /// All faults of the ballot.
    pub fn check_values<'a>(
        &self,
        id: &'a str,
        voter: &'a str,
        mut values: Vec<FieldValue<'a>>,
    ) -> BallotResult<'a> {
        let mut faults = Vec::new();
        for (field, value) in self.fields.iter().zip(&mut values) {
            let checked = match value {
                FieldValue::Text(text) => input::read_text(field, mem::take(text)),
                FieldValue::Integer(number) => input::read_integer(field, *number),
                FieldValue::Missing => Ok(FieldValue::Missing),
            };
            match checked {
                Ok(FieldValue::Missing) if !field.optional && !field.draw => {
                    faults.push(check::missing_fault(&field.name));
                }
                Ok(checked) => *value = checked,
                Err(fault) => faults.push(fault),
            }
        }

        if !id.is_empty() && !is_ballot_id(id) {
            // Over HTTP, the code of this fault is `not_an_id`.
            faults.push(BallotFault::new(
                "id",
                "invalid_id",
                "expected 1 to 64 printable ASCII characters without spaces",
            ));
        }

        let voter = super::parse_voter(voter).unwrap_or_else(|fault| {
            faults.push(fault);
            None
        });
        if self.voters.required && voter.is_none() && !faults.iter().any(|f| f.field == "voter") {
            faults.push(check::missing_fault("voter"));
        }

        if !faults.is_empty() {
            return Err(faults);
        }
        Ok(Ballot {
            id: Some(id).filter(|id| !id.is_empty()).map(Cow::Borrowed),
            voter: voter.map(Cow::Borrowed),
            values,
        })
    }
}
