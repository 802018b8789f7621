//! Checks the ballots of a batch, and moves invalid ones to the dead letters.

use std::sync::Arc;

use contests::{
    Batch, Definition,
    batch::{EVENT_TYPE, SUBJECT_PREFIX},
};
use messaging::MAX_MESSAGE_BYTES;
use messaging::{Message, Route};

use super::{BatchCounter, DeliveredBatch, RoundError};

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

impl BatchCounter {
    /// Checks the ballots of a batch against the definition that ingest used. `None` if its contest is deleted.
    pub(super) async fn check_batch<'a>(
        &self,
        source: &'a DeliveredBatch,
        batch: Batch<'a>,
    ) -> Result<Option<CheckedBatch<'a>>, RoundError> {
        let header = &batch.header;
        let definition = self
            .definitions
            .read_definition(&header.contest, header.revision)
            .await?;
        if definition.is_none()
            && self
                .definitions
                .catalog
                .log
                .read()
                .await?
                .is_deleted(&header.contest)
        {
            return Ok(None);
        }

        let Some(definition) = definition.filter(|definition| definition.matches_header(header))
        else {
            let dead = (0..batch.ballots.len()).collect();
            let reason = "this contest has no such revision".to_owned();
            return Ok(Some(CheckedBatch {
                source,
                batch,
                definition: None,
                dead,
                is_late: false,
                reason,
            }));
        };

        let mut dead = Vec::new();
        let mut reason = String::new();
        for (position, ballot) in batch.ballots.iter().enumerate() {
            let Err(faults) = definition.check_ballot(&batch, ballot) else {
                continue;
            };
            if dead.is_empty()
                && let Some(fault) = faults.first()
            {
                reason = format!("{}: {}", fault.field, fault.message);
            }
            dead.push(position);
        }

        Ok(Some(CheckedBatch {
            source,
            batch,
            definition: Some(definition),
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
    ) -> Result<(), RoundError> {
        let CheckedBatch {
            source,
            batch,
            dead,
            reason,
            ..
        } = checked;
        let header = &batch.header;
        if dead.is_empty()
            || self
                .stores
                .ballots
                .find_entry(&header.contest, header.batch)
                .await?
                .is_some()
        {
            return Ok(());
        }

        let reason = format!(
            "{} of {} ballots do not fit; {reason}",
            dead.len(),
            batch.ballots.len()
        );
        for (part, body) in batch
            .extract_within(dead, MAX_MESSAGE_BYTES)
            .into_iter()
            .enumerate()
        {
            let id = format!("{}.dead.{part}", header.batch);
            // Same subject as from ingest: if the dead letter is requeued, `InFlightTracker` reads the contest from it.
            let subject = format!("{SUBJECT_PREFIX}{}", header.contest);
            let message = Message::binary(EVENT_TYPE, id, &subject, header.time, body.into());
            let route = Route::Dead(source.group, reason.clone());
            self.bus.publish(&route, message).await?;
        }

        tracing::warn!(contest = header.contest, batch.id = %header.batch, ballots = dead.len(), "invalid ballots; moved to the dead letters");
        Ok(())
    }
}
