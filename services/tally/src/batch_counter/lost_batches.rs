//! Batches that were lost between their claims and their ledger entry, so that their ids are used but do not count.
//!
//! Such a batch is *given up* before its ids are freed: a supplement takes its place in the ledger. So either the batch
//! gets its entry and keeps its ids, or it does not count under this id. If it returns, it is counted under a new one.

use std::collections::BTreeSet;

use ballots::UnfinishedBatch;
use contests::{Batch, LedgerEntry};
use jiff::{SignedDuration, Timestamp};
use messaging::topology::VOTES;

use super::{BatchCounter, DeliveredBatch};
use crate::{StoreError, audit::Auditor};

/// Age from which a batch is looked up before it is counted. This only saves a command: a younger one that was given up
/// gets no entry, and is tried again.
pub(super) const MIN_AGE: SignedDuration = SignedDuration::from_secs(2);

impl BatchCounter {
    /// Counts the lost batches of a round that the log has whole, and frees the ids and places of the others. Only for a
    /// loss that an organizer accepts, because a restore cannot bring back the entry of a batch that was given up.
    pub(crate) async fn resolve_lost(
        &self,
        contest: &str,
        auditor: &Auditor,
    ) -> Result<(), StoreError> {
        let unfinished = self.stores.ballots.list_unfinished(contest).await?;
        let round = self.definitions.read_round(contest).await?;
        let Some(round) = round else {
            return Ok(());
        };
        if unfinished.is_empty() {
            return Ok(());
        }

        // Most of them are not lost, but in flight.
        if !auditor.audit(contest).await?.is_proven {
            return Err(StoreError::interrupted(
                "some ballots are still being counted",
            ));
        }

        let mut supplements = Vec::new();
        for batch in unfinished {
            match batch {
                UnfinishedBatch::Whole(body) => {
                    let group = &VOTES;
                    let counted = self.count_batches(&[DeliveredBatch { group, body }]).await;
                    if let [Err(error)] = &counted[..] {
                        return Err(StoreError::interrupted(error));
                    }
                }
                UnfinishedBatch::Claims(batch) => {
                    let revision = round.definition.revision();
                    supplements.push(LedgerEntry::give_up(batch, contest, revision));
                }
            }
        }

        if !supplements.is_empty() {
            self.count_supplements(supplements).await?;
            self.stores.ballots.release_given_up(contest).await?;
        }
        Ok(())
    }

    /// Returns the batches, with new ids for those from `before` that were given up.
    pub(super) async fn renew_given_up(
        &self,
        mut delivered: Vec<DeliveredBatch>,
        before: Timestamp,
    ) -> Result<Vec<DeliveredBatch>, StoreError> {
        let find_old_id = |source: &DeliveredBatch| {
            let header = Batch::decode_header(&source.body).ok()?;
            (header.ballots > 0 && header.time < before).then_some(header.batch)
        };

        // A new id may have been given up, too.
        loop {
            let old = BTreeSet::from_iter(delivered.iter().filter_map(find_old_id));
            if old.is_empty() {
                return Ok(delivered);
            }
            let given_up = self.stores.ballots.find_given_up(&old).await?;
            if given_up.is_empty() {
                return Ok(delivered);
            }

            for source in &mut delivered {
                if find_old_id(source).is_some_and(|id| given_up.contains(&id)) {
                    self.release_claims(source).await?;
                    let renewed = Batch::renew_id(&source.body).expect("it has a header");
                    source.body = renewed.into();
                }
            }
        }
    }

    /// Takes back what any attempt has claimed under the old id of a batch.
    async fn release_claims(&self, source: &DeliveredBatch) -> Result<(), StoreError> {
        if let Ok(batch) = Batch::decode(&source.body)
            && let Some(mut checked) = self.check_batch(source, batch).await?
        {
            checked.is_late = true;
            if let Some(late) = checked.to_incoming() {
                self.stores.ballots.log_batches(&[late]).await?;
            }
        }
        Ok(())
    }
}
