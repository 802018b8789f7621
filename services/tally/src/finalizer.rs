//! Makes a closed round final for all processes:
//!
//! 1. An audit finds that no accepted ballot is missing, and that none will follow.
//! 2. The round gets a [seal](contests::seal), and every process has time to read it. Later batches are late.
//! 3. A second audit proves that the batches which were delivered before that are in the ledger.
//! 4. The seal gets its result. No process says `final` without it.

use std::{sync::Arc, time::Duration};

use contests::seal::Seal;
use jiff::Timestamp;
use tokio::time::{sleep, timeout};

use crate::{
    StoreError,
    announcer::EndAnnouncer,
    audit::Auditor,
    contest_close::ContestClose,
    counter_cache::CounterCache,
    round_state::RoundStates,
    seals::{MAX_SEAL_AGE, Seals},
};

/// Time after which every process knows a seal. Also longer than any process caches the records of a contest.
const SEALING_TIME: Duration = MAX_SEAL_AGE.saturating_add(Duration::from_millis(250));
/// Time for which a caller waits for these steps.
const FINALIZING_TIMEOUT: Duration = Duration::from_secs(3);

/// Runs steps 2 to 4. Any number of processes may do so at the same time, and one may continue the work of another.
pub(crate) struct Finalizer {
    pub(crate) seals: Arc<Seals>,
    pub(crate) auditor: Arc<Auditor>,
    pub(crate) counter_cache: Arc<CounterCache>,
    pub(crate) announcer: EndAnnouncer,
    pub(crate) rounds: Arc<RoundStates>,
}

impl Finalizer {
    /// Starts to make the standings with this version final, unless this process is doing so.
    pub(crate) fn start(self: &Arc<Self>, contest: &str, close: ContestClose, version: u64) {
        let lock = self.rounds.open(contest).finalizing.clone();
        let Ok(turn) = lock.try_lock_owned() else {
            return;
        };

        let (finalizer, contest) = (self.clone(), contest.to_owned());
        tokio::spawn(async move {
            if let Err(error) = finalizer.finalize(&contest, close, version).await {
                tracing::warn!(%error, contest, "standings not made final; trying again");
            }
            drop(turn);
        });
    }

    /// Waits a moment for the work that was started for a round.
    pub(crate) async fn wait(&self, contest: &str) {
        let state = self.rounds.open(contest);
        let _turn = timeout(FINALIZING_TIMEOUT, state.finalizing.lock()).await;
    }

    async fn finalize(
        &self,
        contest: &str,
        close: ContestClose,
        version: u64,
    ) -> Result<(), StoreError> {
        let seals = &self.seals;
        let mut seal = seals.read_seal(contest, Duration::ZERO).await?;
        if seal.as_ref().is_none_or(|seal| seal.acts != close.acts) {
            // A process that was paused must not replace the seal of a later close.
            if seals.definitions.read_last_acts(contest).await? != close.acts {
                return Ok(());
            }
            // Batches that were late stay so, even if this clock is behind.
            let earlier = seal.as_ref().map_or(Timestamp::MIN, |earlier| earlier.at);
            let new = Seal::new(close.acts, Timestamp::now().max(earlier));
            seal = seals.replace_seal(contest, seal.as_ref(), &new).await?;
        }
        let Some(seal) = seal.filter(|seal| seal.acts == close.acts && seal.result.is_none())
        else {
            return Ok(());
        };
        sleep(SEALING_TIME).await;

        let audited = self.auditor.audit(contest).await?;
        let counts = self.counter_cache.read_counts(contest).await?.counts;
        if !audited.is_final(close)
            || counts.totals.batches < audited.audit.totals.batches
            || counts.version() != version
        {
            return Ok(());
        }

        let finished = seal.with_result(&audited.audit, version);
        let stored = seals.replace_seal(contest, Some(&seal), &finished).await?;
        if let Some(result) = stored.and_then(|stored| stored.result) {
            self.announcer.note_end(contest, close, result);
        }
        Ok(())
    }
}
