//! Reads and changes the [seals](contests::seal) of rounds. They are stored with the ledger, so counting needs no other
//! store, and a restored ledger has the seals that fit it.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use ballots::Ledger;
use contest_records::AcceptedBallots;
use contests::{
    Batch,
    round::strip_round,
    seal::{FinalResult, Seal},
};

use crate::{
    StoreError, contest_close::ContestClose, definitions::DefinitionCache, round_state::RoundStates,
};

/// Maximum time from the start of a read until a process uses the seal that it has returned.
pub(crate) const MAX_SEAL_AGE: Duration = Duration::from_secs(1);

/// The seals, with a cache.
pub(crate) struct Seals {
    pub(crate) ledger: Arc<dyn Ledger>,
    pub(crate) definitions: Arc<DefinitionCache>,
    pub(crate) rounds: Arc<RoundStates>,
}

impl Seals {
    /// Returns the seal of a round, at most `max_age` old.
    pub(crate) async fn read_seal(
        &self,
        contest: &str,
        max_age: Duration,
    ) -> Result<Option<Seal>, ballots::Error> {
        let state = self.rounds.open(contest);
        if let Some((read_at, seal)) = &*state.seal.lock()
            && read_at.elapsed() < max_age
        {
            return Ok(seal.clone());
        }

        let began = Instant::now();
        let seal = self.ledger.read_seal(contest).await?;
        let mut known = state.seal.lock();
        if known.as_ref().is_none_or(|(read_at, _)| *read_at < began) {
            *known = Some((began, seal.clone()));
        }
        Ok(seal)
    }

    /// Stores a seal, unless the round has another one than `old`. Returns the seal that it has afterwards.
    pub(crate) async fn replace_seal(
        &self,
        contest: &str,
        old: Option<&Seal>,
        new: &Seal,
    ) -> Result<Option<Seal>, ballots::Error> {
        if !self.definitions.catalog.is_deleted(contest) {
            self.ledger.replace_seal(contest, old, new).await?;
        }
        self.read_seal(contest, Duration::ZERO).await
    }

    /// Returns true if a batch is late.
    pub(crate) async fn is_late(&self, batch: &Batch<'_>) -> Result<bool, StoreError> {
        let contest = &batch.header.contest;
        let Some(seal) = self.read_seal(contest, MAX_SEAL_AGE).await? else {
            return Ok(false);
        };
        if batch.ballots.is_empty() {
            return Ok(true);
        }
        // A later batch is from a contest that is open again, or from an ingest whose warning of stale gates was lost.
        if batch.header.time > seal.at {
            return Ok(false);
        }

        if let Some(entry) = self.ledger.find_entry(contest, batch.header.batch).await? {
            return Ok(entry.is_late());
        }
        // Not from a cache, because the contest may just have been opened again, and clocks differ.
        Ok(!seal.admits(batch) && self.definitions.read_last_acts(contest).await? == seal.acts)
    }

    /// Returns the result with which a round is final after this close. Returns `None` only if no process could have
    /// found one when the call began.
    pub(crate) async fn read_result(
        &self,
        contest: &str,
        close: ContestClose,
    ) -> Result<Option<FinalResult>, StoreError> {
        let seal = match self.read_seal(contest, MAX_SEAL_AGE).await {
            // A result may follow at any moment. A new seal gets none before every cache has it.
            Ok(Some(seal)) if seal.acts == close.acts && seal.result.is_none() => {
                self.read_seal(contest, Duration::ZERO).await?
            }
            Ok(None) => self.seal_if_resting(contest, close).await?,
            Ok(seal) => seal,
            Err(error) => {
                let last = self.read_seal(contest, Duration::MAX).await?;
                return Ok(Some(find_result(last, close).ok_or(error)?));
            }
        };
        Ok(find_result(seal, close))
    }

    /// Takes a result back, unless the round has another one by now. The round stays sealed.
    pub(crate) async fn revoke_result(
        &self,
        contest: &str,
        result: FinalResult,
    ) -> Result<(), ballots::Error> {
        if let Some(old) = self.read_seal(contest, Duration::ZERO).await?
            && old.result == Some(result)
        {
            let mut new = old.clone();
            new.result = None;
            self.replace_seal(contest, Some(&old), &new).await?;
        }
        Ok(())
    }

    /// Seals a round that has come to rest as final, if the ledger has all its batches, but no seal. Formats up to 7 have
    /// none, and a backup may be older than the seal.
    async fn seal_if_resting(
        &self,
        contest: &str,
        close: ContestClose,
    ) -> Result<Option<Seal>, StoreError> {
        let catalog = self.definitions.catalog.log.last();
        let Some(rest) = catalog.find_rest(strip_round(contest)) else {
            return Ok(None);
        };
        if rest.closed != Some(close.at)
            || close.acts.redefined > Some(rest.since)
            || self.ledger.sum_ledger(contest).await?.totals.batches != rest.batches
        {
            return Ok(None);
        }

        let mut accepted = AcceptedBallots::default();
        let records = &self.definitions.records;
        records.follow_accepted(contest, &mut accepted).await?;
        let (version, lost) = (rest.batches, accepted.accepted_loss);
        let mut seal = Seal::new(close.acts, rest.since);
        seal.result = Some(FinalResult { version, lost });
        Ok(self.replace_seal(contest, None, &seal).await?)
    }
}

fn find_result(seal: Option<Seal>, close: ContestClose) -> Option<FinalResult> {
    seal.filter(|seal| seal.acts == close.acts)?.result
}
