//! Creates ledger entries from batches and their verdicts.

use super::{BallotVerdict, Increment, LedgerEntry, count_tally, versions::list_versions};
use crate::{
    Definition,
    batch::Batch,
    catch_up::count_revision,
    strike::{BatchRuling, RULING_COUNT, Ruling},
};

/// The verdicts or the definition do not belong to the batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("expected one verdict per ballot, and the definition that the batch was checked against")]
pub struct BatchMismatch;

impl LedgerEntry {
    /// Creates the entry of a batch from one verdict per ballot. Counted ballots must have passed
    /// [`Definition::check_ballot`].
    ///
    /// # Errors
    /// If the number of verdicts differs, or the batch has another contest, revision or fields.
    pub fn from_verdicts(
        definition: &Definition,
        batch: &Batch<'_>,
        verdicts: &[BallotVerdict],
    ) -> Result<Self, BatchMismatch> {
        if verdicts.len() != batch.ballots.len() || !definition.matches_header(&batch.header) {
            return Err(BatchMismatch);
        }

        let increments = if definition.voters.corrections {
            list_versions(definition, batch, verdicts)
        } else {
            count_tallies(definition, batch, verdicts)
        };

        let mut entry = Self {
            increments,
            ..Self::without_increments(batch, verdicts)
        };
        entry.increments.extend(count_revision(&entry));
        entry.note_periods(&definition.tallies);
        entry.increments.sort();
        Ok(entry)
    }

    /// Creates the entry of a batch without any valid ballot, for example of an unknown contest.
    pub fn all_dead(batch: &Batch<'_>) -> Self {
        Self::without_increments(batch, &vec![BallotVerdict::Dead; batch.ballots.len()])
    }

    fn without_increments(batch: &Batch<'_>, verdicts: &[BallotVerdict]) -> Self {
        let header = &batch.header;
        let count =
            |wanted: BallotVerdict| verdicts.iter().filter(|v| **v == wanted).count() as u64;
        let conflicting = count(BallotVerdict::Conflicting);

        Self {
            batch: header.batch,
            contest: header.contest.clone(),
            revision: header.revision,
            producer: header.producer,
            number: header.number,
            cumulative: header.cumulative,
            confirmed: header.confirmed,
            last: header.last,
            time: header.time,
            ballots: verdicts.len() as u64,
            counted: count(BallotVerdict::Counted),
            duplicate: count(BallotVerdict::Duplicate) + conflicting,
            conflicting,
            over_limit: count(BallotVerdict::OverLimit),
            dead: count(BallotVerdict::Dead),
            increments: vec![],
        }
    }
}

/// Returns what a batch adds to all tallies, and to the number of rulings.
fn count_tallies(
    definition: &Definition,
    batch: &Batch<'_>,
    verdicts: &[BallotVerdict],
) -> Vec<Increment> {
    let logged = batch
        .ballots
        .iter()
        .zip(verdicts)
        .filter(|(_, verdict)| **verdict == BallotVerdict::Counted);
    let ballots = logged.filter(|(ballot, _)| Ruling::of_tenant(ballot.tenant).is_none());
    let counted: Vec<_> = ballots.map(|(ballot, _)| batch.values(ballot)).collect();

    let amount = BatchRuling::list(batch, verdicts).len() as i64;
    let rulings = (amount > 0).then(|| Increment {
        tally: RULING_COUNT.to_owned(),
        key: String::new(),
        amount,
    });

    definition
        .tallies
        .iter()
        .flat_map(|tally| {
            count_tally(
                tally,
                &definition.fields,
                counted.iter().copied().enumerate(),
            )
        })
        .chain(rulings)
        .collect()
}
