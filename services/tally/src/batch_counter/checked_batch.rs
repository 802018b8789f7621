//! Checks the ballots of a batch, and moves invalid ones to the dead letters.

use std::sync::Arc;

use ballots::IncomingBatch;
use contests::{
    Batch, Definition,
    batch::{EVENT_TYPE, SUBJECT_PREFIX},
};
use messaging::{MAX_MESSAGE_BYTES, Message, Route};

use super::{BatchCounter, DeliveredBatch};
use crate::StoreError;

/// A batch whose ballots were checked.
pub(super) struct CheckedBatch<'a> {
    pub(super) source: &'a DeliveredBatch,
    pub(super) batch: Batch<'a>,
    /// `None` if no revision of the contest matches the batch's header. All ballots are invalid then.
    pub(super) definition: Option<Arc<Definition>>,
    /// Positions of invalid ballots, in ascending order.
    pub(super) dead: Vec<usize>,
    /// True if the seal of its round shuts it out.
    pub(super) is_late: bool,
    /// Fault of the first invalid ballot.
    reason: String,
}

impl CheckedBatch<'_> {
    /// Returns the batch for the log. Without a definition, it has no valid ballot.
    pub(super) fn to_incoming(&self) -> Option<IncomingBatch<'_>> {
        Some(IncomingBatch {
            batch: &self.batch,
            body: self.source.body.clone(),
            dead: &self.dead,
            definition: self.definition.as_deref()?,
            is_late: self.is_late,
        })
    }
}

impl BatchCounter {
    /// Checks the ballots of a batch against the definition that ingest used. `None` if its contest is deleted.
    pub(super) async fn check_batch<'a>(
        &self,
        source: &'a DeliveredBatch,
        batch: Batch<'a>,
    ) -> Result<Option<CheckedBatch<'a>>, StoreError> {
        let (definitions, header) = (&self.definitions, &batch.header);
        let stored = definitions
            .read_definition(&header.contest, header.revision)
            .await?;
        let catalog = &definitions.catalog.log;
        if stored.is_none() && catalog.read().await?.is_deleted(&header.contest) {
            return Ok(None);
        }

        let definition = stored.filter(|definition| definition.matches_header(header));
        let mut dead = Vec::new();
        let mut reason = String::new();
        if let Some(definition) = &definition {
            for (position, ballot) in batch.ballots.iter().enumerate() {
                if let Err(faults) = definition.check_ballot(&batch, ballot) {
                    if let (true, Some(fault)) = (dead.is_empty(), faults.first()) {
                        reason = format!("{}: {}", fault.field, fault.message);
                    }
                    dead.push(position);
                }
            }
        } else {
            dead.extend(0..batch.ballots.len());
            reason.push_str("this contest has no such revision");
        }

        Ok(Some(CheckedBatch {
            source,
            batch,
            definition,
            dead,
            is_late: false,
            reason,
        }))
    }

    /// Publishes invalid ballots to the dead letters, as batches with ids derived from this one's. Does nothing if the
    /// batch has a ledger entry: its ballots were published before the entry was written.
    pub(super) async fn publish_dead_ballots(
        &self,
        checked: &CheckedBatch<'_>,
    ) -> Result<(), StoreError> {
        let CheckedBatch { batch, dead, .. } = checked;
        let (header, ledger) = (&batch.header, &self.stores.ballots);
        if dead.is_empty() || (ledger.find_entry(&header.contest, header.batch).await?).is_some() {
            return Ok(());
        }

        let (invalid, all) = (dead.len(), batch.ballots.len());
        let reason = format!("{invalid} of {all} ballots do not fit; {}", checked.reason);
        let route = Route::Dead(checked.source.group, reason);
        for (part, body) in (0..).zip(batch.extract_within(dead, MAX_MESSAGE_BYTES)) {
            let id = format!("{}.dead.{part}", header.batch);
            // Same subject as from ingest: if the dead letter is requeued, `InFlightTracker` reads the contest from it.
            let subject = format!("{SUBJECT_PREFIX}{}", header.contest);
            let message = Message::binary(EVENT_TYPE, id, &subject, header.time, body.into());
            let published = self.bus.publish(&route, message).await;
            published.map_err(StoreError::interrupted)?;
        }

        tracing::warn!(contest = header.contest, batch.id = %header.batch, ballots = dead.len(), "invalid ballots; moved to the dead letters");
        Ok(())
    }
}
