//! Counters of a contest with corrections: one per accepted ballot, whose name contains the ballot and its time.
//!
//! Which ballot counts is decided when the counters are read, so the order in which batches arrive does not matter.

use super::{BallotVerdict, Increment, KEY_SEPARATOR};
use crate::{
    ballot::FieldValue,
    batch::Batch,
    definition::{Definition, FieldType, JUDGE_FIELD},
    strike::Ruling,
};

/// Name under which these counters take the place of all tallies. No tally can have it.
pub const VERSIONS: &str = "!";
/// Number of entries at which `ingest` refuses further ballots for a round, because standings read all of these counters
/// after each change. Ballots that it has accepted always get one.
pub const MAX_VERSIONS: usize = 50_000;
/// The name for an organizer's strikes, which must also work in a round that a flood of ballots has filled.
pub const RULINGS: &str = "!!";
/// Number of these per round at which `ingest` refuses further ones.
pub const MAX_RULINGS: usize = 10_000;
/// Name of the counter that limits a jury to `voters.judges`. Rounds whose ballots were all counted in an older format
/// lack it, so they keep their results.
pub(crate) const SEAT_LIMIT: &str = "!seats";

/// Takes the place of a field's name in a key, before the name of a field that no tally may count.
const WITHHELD: &str = "~h";

/// One accepted copy of a ballot.
#[derive(Debug, Clone)]
pub struct BallotVersion<'c> {
    /// Sorts in the order in which ingest accepted the ballots.
    pub(crate) order: &'c str,
    /// Tenant of the sender's token, and the ballot's id.
    pub id: (&'c str, &'c str),
    /// Name of the voter.
    pub voter: &'c str,
    /// One value per field of the definition, with the current names of choices.
    pub values: Vec<FieldValue<'c>>,
    /// Positions of the fields that were hidden from tallies when it was cast.
    pub(crate) withheld: Vec<usize>,
}

/// Returns the counters of a batch. A duplicate has the amount 0. It is needed because the log may get a repeat before
/// its original, and only the original's time counts.
pub(super) fn list_versions(
    definition: &Definition,
    batch: &Batch<'_>,
    verdicts: &[BallotVerdict],
) -> Vec<Increment> {
    let kept: Vec<usize> = (0..definition.fields.len())
        .filter(|field| is_kept(definition, *field))
        .collect();
    let withheld: Vec<usize> = (0..definition.fields.len())
        .filter(|field| definition.is_withheld(*field))
        .collect();
    let mut increments: Vec<Increment> = batch
        .ballots
        .iter()
        .zip(verdicts)
        .enumerate()
        .filter_map(|(position, (ballot, verdict))| {
            let amount = match verdict {
                BallotVerdict::Counted => 1,
                BallotVerdict::Duplicate => 0,
                _ => return None,
            };
            // The ids of one process's batches increase even within a millisecond.
            let order = format!(
                "{:012x}{}{position:05x}",
                batch.header.time.as_millisecond(),
                batch.header.batch.simple()
            );
            // A tenant in a queue's message is unchecked.
            let tenant = ballot.tenant.replace(KEY_SEPARATOR, " ");
            let mut parts = vec![
                order,
                tenant,
                ballot.id.to_string(),
                ballot.voter?.to_owned(),
            ];
            for field in &kept {
                let value = match batch.values(ballot).get(*field)? {
                    FieldValue::Missing => continue,
                    FieldValue::Text(text) => text.to_string(),
                    FieldValue::Integer(number) => number.to_string(),
                };
                parts.extend([definition.fields[*field].name.clone(), value]);
            }
            for field in &withheld {
                parts.extend([WITHHELD.to_owned(), definition.fields[*field].name.clone()]);
            }
            let tally = if Ruling::of_tenant(ballot.tenant).is_some() {
                RULINGS
            } else {
                VERSIONS
            };
            Some(Increment {
                tally: tally.to_owned(),
                key: parts.join(&KEY_SEPARATOR.to_string()),
                amount,
            })
        })
        .collect();

    if definition.voters.is_jury
        && increments
            .iter()
            .any(|one| one.tally == VERSIONS && one.amount > 0)
    {
        increments.push(Increment {
            tally: SEAT_LIMIT.to_owned(),
            key: String::new(),
            amount: 1,
        });
    }
    increments
}

/// Returns false for free text that only the log needs, such as a comment.
pub(crate) fn is_kept(definition: &Definition, position: usize) -> bool {
    let field = &definition.fields[position];
    !field.is_typed() || definition.counts_field(position) || field.name == JUDGE_FIELD
}

impl<'c> BallotVersion<'c> {
    /// Parses the key of a counter.
    pub(crate) fn parse(definition: &Definition, key: &'c str) -> Option<Self> {
        let mut parts = key.split(KEY_SEPARATOR);
        let order = parts.next()?;
        let id = (parts.next()?, parts.next()?);
        let voter = parts.next()?;

        let mut values = vec![FieldValue::Missing; definition.fields.len()];
        let mut withheld = Vec::new();
        while let Some((name, text)) = parts.next().zip(parts.next()) {
            if name == WITHHELD {
                withheld.extend(definition.field_position(text));
            }

            let Some(position) = definition.field_position(name) else {
                continue;
            };
            let field = &definition.fields[position];
            values[position] = match field.field_type {
                FieldType::Integer { .. } => text
                    .parse()
                    .map_or(FieldValue::Missing, FieldValue::Integer),
                FieldType::Text { .. } => FieldValue::Text(field.rename_choices(text).into()),
            };
        }

        Some(Self {
            order,
            id,
            voter,
            values,
            withheld,
        })
    }

    /// Returns the text of a field.
    pub fn find_text(&self, field: Option<usize>) -> Option<&str> {
        match self.values.get(field?)? {
            FieldValue::Text(text) => Some(text),
            _ => None,
        }
    }
}
