//! Completes the rankings that were added after the first ballots of a round, in the background. See
//! [`contests::catch_up`].
//!
//! The counters show what is missing, so this work has no state of its own. Any process may begin or repeat it.

mod pass;

use std::{
    collections::HashMap,
    hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher},
    sync::Arc,
    time::Duration,
};

use contests::{
    Definition, Increment,
    catch_up::{Coverage, Cut},
};
use futures::TryStreamExt as _;
use parking_lot::Mutex;
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

use self::pass::CatchUpPass;
use crate::{
    BatchCounter, StoreError,
    counter_cache::MAX_COUNTER_AGE,
    definitions::CurrentContest,
    lease::WorkLease,
    round_state::counters::{CountsSum, KnownCoverage},
};

/// One lease per round that all replicas may complete at the same time. A round's name decides which one it needs.
const LEASES: [&str; 4] = ["catch-up-0", "catch-up-1", "catch-up-2", "catch-up-3"];
/// Pause after a pass that has failed or added nothing. It doubles with each further one.
const FIRST_RETRY_PAUSE: Duration = Duration::from_secs(1);
const MAX_RETRY_PAUSE: Duration = Duration::from_mins(1);
/// Time for which a rebuild waits for the work.
const REBUILD_TIMEOUT: Duration = Duration::from_mins(10);
/// Time for which standings wait for the effects of a strike.
const STRIKE_TIMEOUT: Duration = Duration::from_millis(300);

/// Finds out what the rankings of a round lack, and adds it.
pub(crate) struct CatchUp {
    counter: BatchCounter,
    leases: [WorkLease; LEASES.len()],
    stopping: CancellationToken,
    /// Rounds that a task of this process is completing, each with a token that is cancelled at its end.
    running: Mutex<HashMap<String, CancellationToken>>,
}

impl CatchUp {
    pub(crate) fn new(counter: &BatchCounter, stopping: &CancellationToken) -> Self {
        Self {
            leases: LEASES.map(|name| WorkLease::new(counter.stores.ballots.clone(), name)),
            counter: counter.clone(),
            stopping: stopping.clone(),
            running: Mutex::default(),
        }
    }

    /// Returns what these counts of a round lack, and starts to add it.
    pub(crate) async fn check_counts(
        self: &Arc<Self>,
        contest: &CurrentContest,
        sum: &CountsSum,
    ) -> Result<Arc<Coverage>, StoreError> {
        let coverage = self.read_coverage(contest, sum).await?;
        if !coverage.is_complete() {
            self.start(contest.log_name());
        }
        Ok(coverage)
    }

    /// Checks a round that nobody may be watching, unless it has the same definition and batches as the last time.
    pub(crate) async fn check_if_changed(
        self: &Arc<Self>,
        log_name: &str,
        batches: u64,
    ) -> Result<(), StoreError> {
        let Some(contest) = self.counter.definitions.read_round(log_name).await? else {
            return Ok(());
        };
        let state = (contest.definition.revision(), batches);
        let round = self.counter.rounds.open(log_name);
        if *round.catch_up_check.lock() == Some(state) {
            return Ok(());
        }

        let sum = self.counter.counter_cache.read_counts(log_name).await?;
        self.check_counts(&contest, &sum).await?;
        if sum.counts.totals.batches >= batches {
            *round.catch_up_check.lock() = Some(state);
        }
        Ok(())
    }

    /// Returns true if this process is completing a round, or waits for another one that does.
    pub(crate) fn is_running(&self, log_name: &str) -> bool {
        let running = self.running.lock();
        running.get(log_name).is_some_and(|end| !end.is_cancelled())
    }

    /// Returns true if any revision of a contest lacks one of its tallies, or has another limit per voter.
    pub(crate) async fn may_have_gaps(&self, contest: &CurrentContest) -> Result<bool, StoreError> {
        let revisions = self.read_revisions(contest).await?;
        let mut earlier = revisions.iter();
        Ok(earlier.any(|earlier| contest.definition.counts_differently_from(earlier)))
    }

    async fn read_revisions(
        &self,
        contest: &CurrentContest,
    ) -> Result<Vec<Arc<Definition>>, StoreError> {
        let (definitions, log_name) = (&self.counter.definitions, contest.log_name());
        let mut revisions = Vec::new();
        for revision in &definitions.read_changes(contest).await?.revisions {
            match definitions.read_definition(&log_name, *revision).await {
                // A newer version may have stored it. If it has ballots, reading their coverage fails.
                Err(blobs::Error::Corrupt { .. }) => {}
                read => revisions.extend(read?),
            }
        }
        Ok(revisions)
    }

    async fn read_coverage(
        &self,
        contest: &CurrentContest,
        sum: &CountsSum,
    ) -> Result<Arc<Coverage>, StoreError> {
        let definition = &contest.definition;
        let (revision, is_closed) = (definition.revision(), contest.has_ended());
        if let Some(known) = &*sum.coverage.lock()
            && (known.revision, known.is_closed) == (revision, is_closed)
        {
            return Ok(known.coverage.clone());
        }

        let definitions = &self.counter.definitions;
        let mut coverage = definitions.assess_coverage(contest, &sum.counts).await?;
        coverage.assess_cuts(definition, &sum.counts, is_closed);

        // An upgrade alone must not change the result of a closed round.
        if sum.counts.count_unsurveyed() > 0
            && self.may_have_gaps(contest).await?
            && (!is_closed || definitions.read_changes(contest).await?.allows_recount)
        {
            let revisions = self.read_revisions(contest).await?;
            let revisions = Vec::from_iter(revisions.iter().map(Arc::as_ref));
            coverage.await_survey(definition, &revisions, &sum.counts);
        }

        let coverage = Arc::new(coverage);
        *sum.coverage.lock() = Some(KnownCoverage {
            revision,
            is_closed,
            coverage: coverage.clone(),
        });
        Ok(coverage)
    }

    /// Completes a round, even a closed one of an earlier version. The work continues if the caller stops waiting.
    pub(crate) async fn complete_round(
        self: &Arc<Self>,
        contest: &CurrentContest,
    ) -> Result<(), StoreError> {
        let has_old_cuts = self.note_cuts(contest, |_, cut| cut.request_recount());
        if !has_old_cuts.await? && !self.may_have_gaps(contest).await? {
            return Ok(());
        }

        let pass = CatchUpPass::begin(&self.counter, contest).await?;
        pass.survey_if_needed().await?;
        sleep(MAX_COUNTER_AGE).await;

        let ended = self.start(contest.log_name()).cancelled_owned();
        let reason = "earlier ballots are still being counted; the standings show the progress";
        let waited = timeout(REBUILD_TIMEOUT, ended).await;
        waited.map_err(|_| StoreError::interrupted(reason))
    }

    /// Adds the counters to a round that `create` returns for the cuts of its tallies. Returns false if there are none.
    pub(crate) async fn note_cuts(
        &self,
        contest: &CurrentContest,
        create: impl Fn(&String, Cut<'_>) -> Option<Increment>,
    ) -> Result<bool, StoreError> {
        let log_name = contest.log_name();
        let sum = self.counter.counter_cache.read_counts(&log_name).await?;
        let mut increments = Vec::new();
        for tally in &contest.definition.tallies {
            increments.extend(create(&tally.name, Cut::new(tally, &sum.counts.counters)));
        }
        if increments.is_empty() {
            return Ok(false);
        }

        let mut entries = self.counter.stores.ballots.stream_entries(&log_name, None);
        let first = entries.try_next().await?;
        let note = first.map(|first| first.create_note(increments));
        self.counter.count_supplements(Vec::from_iter(note)).await?;
        Ok(true)
    }

    /// Waits a moment for a round whose late tallies lack only strikes, because organizers look at once. Returns true if
    /// it is complete.
    pub(crate) async fn wait_for_strikes(
        self: &Arc<Self>,
        log_name: &str,
        coverage: &Coverage,
    ) -> bool {
        if coverage.untraced.is_empty() || !coverage.lacks_only_strikes() {
            return false;
        }
        let ended = self.start(log_name.to_owned()).cancelled_owned();
        timeout(STRIKE_TIMEOUT, ended).await.is_ok()
    }

    /// Starts the task for a round unless it runs. Returns a token that is cancelled at its end.
    fn start(self: &Arc<Self>, log_name: String) -> CancellationToken {
        let mut running = self.running.lock();
        running.retain(|_, ended| !ended.is_cancelled());
        let ended = running.entry(log_name.clone()).or_insert_with(|| {
            let ended = self.stopping.child_token();
            let (catch_up, task_ended) = (self.clone(), ended.clone());
            tokio::spawn(async move {
                let _also_after_a_panic = task_ended.clone().drop_guard();
                let work = Box::pin(catch_up.repeat_until_complete(&log_name));
                task_ended.run_until_cancelled(work).await;
            });
            ended
        });
        ended.clone()
    }

    async fn repeat_until_complete(&self, log_name: &str) {
        let hash = BuildHasherDefault::<DefaultHasher>::default().hash_one(log_name);
        let lease = &self.leases[hash as usize % LEASES.len()];

        let mut pause = FIRST_RETRY_PAUSE;
        loop {
            let written = match lease.hold(Box::pin(self.run_pass(log_name))).await {
                Ok(None) => return,
                Ok(Some(written)) => written,
                Err(error) => {
                    tracing::warn!(%error, contest = log_name, "earlier ballots not counted yet; trying again");
                    0
                }
            };

            if written > 0 {
                pause = FIRST_RETRY_PAUSE;
                sleep(MAX_COUNTER_AGE).await;
            } else {
                sleep(pause).await;
                pause = MAX_RETRY_PAUSE.min(2 * pause);
            }
        }
    }

    /// Returns the number of entries that it has written; `None` if the round lacks nothing.
    async fn run_pass(&self, log_name: &str) -> anyhow::Result<Option<u64>> {
        let Some(contest) = self.counter.definitions.read_round(log_name).await? else {
            return Ok(None);
        };
        let sum = self.counter.counter_cache.read_counts(log_name).await?;
        let coverage = self.read_coverage(&contest, &sum).await?;
        drop(sum);
        if coverage.is_complete() {
            return Ok(None);
        }

        // An earlier pass may have crashed between ledger and counters.
        let repairer = &self.counter.counter_cache.repairer;
        repairer.repair(log_name, false).await?;
        let pass = CatchUpPass::begin(&self.counter, &contest).await?;
        let written = pass.run(&coverage).await?;
        if written > 0 {
            tracing::info!(
                contest = log_name,
                entries = written,
                "earlier ballots counted for later tallies"
            );
        }
        Ok(Some(written))
    }
}
