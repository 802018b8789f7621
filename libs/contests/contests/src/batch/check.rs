//! Checks decoded batches against a contest's definition.

use super::{Batch, BatchHeader, DecodedBallot, FieldHeader};
use crate::{
    ballot::{BallotFault, FieldValue, find_value_fault, missing_fault, parse_voter},
    definition::{Definition, FieldType},
    round::strip_round,
    strike::Ruling,
};

impl Definition {
    /// Returns the field names and types for a batch's header.
    pub fn field_headers(&self) -> Vec<FieldHeader> {
        self.fields
            .iter()
            .map(|f| FieldHeader {
                name: f.name.clone(),
                integer: matches!(f.field_type, FieldType::Integer { .. }),
            })
            .collect()
    }

    /// Returns true if a decoded batch has this contest, revision and fields.
    pub fn matches_header(&self, header: &BatchHeader) -> bool {
        strip_round(&header.contest) == self.name
            && header.revision == self.revision()
            && header.fields == self.field_headers()
    }

    /// Checks one ballot of a decoded batch that passed [`Definition::matches_header`]. Ballots from a queue are
    /// untrusted: another program may have written them.
    ///
    /// # Errors
    /// All faults of the ballot.
    pub fn check_ballot(
        &self,
        batch: &Batch<'_>,
        ballot: &DecodedBallot<'_>,
    ) -> Result<(), Vec<BallotFault>> {
        let is_ruling = Ruling::of_tenant(ballot.tenant).is_some();
        let values = self.fields.iter().zip(batch.values(ballot));
        let values = values.filter(|(_, value)| !is_ruling || **value != FieldValue::Missing);
        let mut faults: Vec<_> = values
            .filter_map(|(field, value)| find_value_fault(field, value))
            .collect();

        match ballot.voter.map_or(Ok(None), parse_voter) {
            Err(fault) => faults.push(fault),
            Ok(None) if self.voters.required => faults.push(missing_fault("voter")),
            Ok(_) => {}
        }

        if faults.is_empty() {
            Ok(())
        } else {
            Err(faults)
        }
    }
}
