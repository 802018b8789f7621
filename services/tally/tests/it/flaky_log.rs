//! A ballot log whose calls a test can refuse or block, or let panic.

use std::{collections::HashMap, sync::Arc, time::Duration};

use async_trait::async_trait;
use ballots::{
    BallotCounts, BallotLog, BallotStore, Coordination, EntryRange, Error, InFlightReport,
    IncomingBatch, KeyDigest, KeyRegistry, Ledger, LedgerContest, LedgerSums, LogPage, LogQuery,
    StoredEntry, UnfinishedBatch,
};
use contests::{BallotVerdict, EntryNumbers, LedgerEntry, seal::Seal};
use jiff::Timestamp;
use parking_lot::Mutex;
use tokio::sync::watch;
use uuid::Uuid;

/// Refuses or blocks calls, and counts them.
pub struct FlakyLog {
    inner: Arc<dyn BallotStore>,
    state: Mutex<State>,
    blocked: watch::Sender<Option<&'static str>>,
}

#[derive(Default)]
struct State {
    refused: Vec<(&'static str, String)>,
    panicking: Option<&'static str>,
    /// Round whose deletion does not end.
    endless_round: Option<String>,
    calls: HashMap<&'static str, usize>,
}

impl FlakyLog {
    pub fn new(inner: Arc<dyn BallotStore>) -> Arc<Self> {
        Arc::new(Self {
            inner,
            state: Mutex::default(),
            blocked: watch::Sender::default(),
        })
    }

    /// Refuses these calls from now on. An empty `contest` means any.
    pub fn refuse_calls(&self, call: &'static str, contest: &str) {
        self.state.lock().refused.push((call, contest.to_owned()));
    }

    /// Blocks these calls from now on.
    pub fn block_calls(&self, call: &'static str) {
        self.blocked.send_replace(Some(call));
    }

    /// Panics in these calls from now on.
    pub fn panic_in_calls(&self, call: &'static str) {
        self.state.lock().panicking = Some(call);
    }

    /// Lets a round seem too large to be deleted from now on.
    pub fn prolong_deletion(&self, contest: &str) {
        self.state.lock().endless_round = Some(contest.to_owned());
    }

    /// Refuses, blocks and prolongs nothing any more.
    pub fn answer_again(&self) {
        self.blocked.send_replace(None);
        let mut state = self.state.lock();
        state.refused.clear();
        state.endless_round = None;
    }

    /// Returns how often a call was made.
    pub fn count_calls(&self, call: &str) -> usize {
        self.state.lock().calls.get(call).copied().unwrap_or(0)
    }

    fn check_call(&self, call: &'static str, contest: &str) -> Result<(), Error> {
        let mut state = self.state.lock();
        *state.calls.entry(call).or_default() += 1;
        assert!(state.panicking != Some(call), "{call} panics on purpose");
        let refused = state
            .refused
            .iter()
            .any(|(name, of)| *name == call && (of.is_empty() || of == contest));
        if refused {
            Err(Error(format!("{call} is refused")))
        } else {
            Ok(())
        }
    }
}

#[async_trait]
impl BallotLog for FlakyLog {
    async fn log_batches(
        &self,
        batches: &[IncomingBatch<'_>],
    ) -> Result<Vec<Vec<BallotVerdict>>, Error> {
        self.check_call("log_batches", "")?;
        self.blocked
            .subscribe()
            .wait_for(|blocked| *blocked != Some("log_batches"))
            .await
            .expect("the sender lives");
        self.inner.log_batches(batches).await
    }

    async fn query_log(&self, contest: &str, query: &LogQuery) -> Result<LogPage, Error> {
        self.inner.query_log(contest, query).await
    }

    async fn read_counted(
        &self,
        contest: &str,
        entries: &[&LedgerEntry],
    ) -> Result<Vec<ballots::LoggedBallot>, Error> {
        self.inner.read_counted(contest, entries).await
    }

    async fn find_decided(
        &self,
        contest: &str,
        id: &str,
    ) -> Result<Option<ballots::LoggedBallot>, Error> {
        self.inner.find_decided(contest, id).await
    }

    async fn count_ballots(&self, contest: &str) -> Result<BallotCounts, Error> {
        self.inner.count_ballots(contest).await
    }

    async fn delete_expired(&self, contest: &str, before: Timestamp) -> Result<u64, Error> {
        self.inner.delete_expired(contest, before).await
    }

    async fn delete_expired_places(&self, contest: &str) -> Result<(), Error> {
        self.inner.delete_expired_places(contest).await
    }

    async fn list_unfinished(&self, contest: &str) -> Result<Vec<UnfinishedBatch>, Error> {
        self.inner.list_unfinished(contest).await
    }

    async fn forget_voter(
        &self,
        contest: &str,
        voter: &contests::forgetting::Forgetting,
    ) -> Result<u64, Error> {
        self.check_call("forget_voter", contest)?;
        self.inner.forget_voter(contest, voter).await
    }
}

#[async_trait]
impl Ledger for FlakyLog {
    async fn write_entries(&self, entries: &[LedgerEntry]) -> Result<Vec<StoredEntry>, Error> {
        self.blocked
            .subscribe()
            .wait_for(|blocked| *blocked != Some("write_entries"))
            .await
            .expect("the sender lives");
        self.inner.write_entries(entries).await
    }

    async fn read_entries(
        &self,
        contest: &str,
        range: &EntryRange,
    ) -> Result<Vec<LedgerEntry>, Error> {
        self.inner.read_entries(contest, range).await
    }

    async fn find_entry(&self, contest: &str, batch: Uuid) -> Result<Option<LedgerEntry>, Error> {
        self.inner.find_entry(contest, batch).await
    }

    async fn list_numbers(&self, contest: &str) -> Result<EntryNumbers, Error> {
        self.check_call("list_numbers", contest)?;
        self.inner.list_numbers(contest).await
    }

    async fn sum_ledger(&self, contest: &str) -> Result<LedgerSums, Error> {
        self.check_call("sum_ledger", contest)?;
        self.inner.sum_ledger(contest).await
    }

    async fn sum_ballots_up_to(
        &self,
        contest: &str,
        producer: Uuid,
        number: u64,
    ) -> Result<u64, Error> {
        self.inner
            .sum_ballots_up_to(contest, producer, number)
            .await
    }

    async fn replace_increments(&self, entry: &LedgerEntry) -> Result<(), Error> {
        self.check_call("replace_increments", &entry.contest)?;
        self.inner.replace_increments(entry).await
    }

    async fn list_contests(&self) -> Result<Vec<LedgerContest>, Error> {
        self.check_call("list_contests", "")?;
        self.inner.list_contests().await
    }

    async fn read_seal(&self, contest: &str) -> Result<Option<Seal>, Error> {
        self.check_call("read_seal", contest)?;
        self.inner.read_seal(contest).await
    }

    async fn replace_seal(
        &self,
        contest: &str,
        old: Option<&Seal>,
        new: &Seal,
    ) -> Result<(), Error> {
        self.inner.replace_seal(contest, old, new).await
    }

    async fn start_generation(&self, contest: &str, from: u32) -> Result<bool, Error> {
        self.check_call("start_generation", contest)?;
        self.blocked
            .subscribe()
            .wait_for(|blocked| *blocked != Some("start_generation"))
            .await
            .expect("the sender lives");
        self.inner.start_generation(contest, from).await
    }
}

#[async_trait]
impl KeyRegistry for FlakyLog {
    async fn register_keys(
        &self,
        contest: &str,
        tally: &str,
        from: usize,
        keys: &[KeyDigest],
    ) -> Result<Vec<KeyDigest>, Error> {
        self.check_call("register_keys", contest)?;
        self.inner.register_keys(contest, tally, from, keys).await
    }

    async fn has_keys(&self, contest: &str, tally: &str) -> Result<bool, Error> {
        self.check_call("has_keys", contest)?;
        self.inner.has_keys(contest, tally).await
    }
}

#[async_trait]
impl Coordination for FlakyLog {
    async fn set_lease(
        &self,
        work: &str,
        holder: Uuid,
        time: std::time::Duration,
    ) -> Result<bool, Error> {
        self.check_call("set_lease", "")?;
        self.inner.set_lease(work, holder, time).await
    }

    async fn publish_report(&self, report: &InFlightReport) -> Result<(), Error> {
        self.inner.publish_report(report).await
    }

    async fn list_reports(&self) -> Result<Vec<InFlightReport>, Error> {
        self.inner.list_reports().await
    }

    async fn withdraw_report(&self, process: Uuid) -> Result<(), Error> {
        self.inner.withdraw_report(process).await
    }
}

#[async_trait]
impl BallotStore for FlakyLog {
    async fn delete_round(&self, contest: &str, time: Duration) -> Result<bool, Error> {
        self.check_call("delete_round", contest)?;
        self.blocked
            .subscribe()
            .wait_for(|blocked| *blocked != Some("delete_round"))
            .await
            .expect("the sender lives");

        if self.state.lock().endless_round.as_deref() == Some(contest) {
            tokio::time::sleep(time).await;
            return Ok(false);
        }
        self.inner.delete_round(contest, time).await
    }

    async fn check_ready(&self) -> Result<(), Error> {
        self.inner.check_ready().await
    }
}
