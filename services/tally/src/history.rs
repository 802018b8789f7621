//! Records how standings change, for charts. The history is in memory only: it can be made again from the ledger.

mod due_contests;

use std::{
    collections::HashMap,
    sync::Arc,
    time::{Duration, Instant},
};

use ballots::{BallotLog, LedgerContest};
use contests::{
    Definition, Standings,
    gate::ContestState,
    standings::{Counts, HistoryRecorder, MAX_HISTORY_ROWS, StandingsFilter, StandingsHistory, StandingsStatus},
};
use futures::TryStreamExt as _;
use jiff::Timestamp;
use parking_lot::Mutex;
use tokio_util::sync::CancellationToken;

use self::due_contests::DueContests;
use crate::{
    StoreError,
    completeness::CountingProcesses,
    counter_cache::CounterCache,
    definitions::{CurrentContest, DefinitionCache},
};

/// Pause between two samples. The current rate of ballots is the average over this time.
const SAMPLE_PAUSE: Duration = Duration::from_secs(5);
/// Maximum number of ledger entries from which a history is made when the process starts. They take about a second.
const MAX_REPLAYED_ENTRIES: u64 = 20_000;

/// Records and keeps the histories of all contests.
pub struct Histories {
    ballots: Arc<dyn BallotLog>,
    definitions: Arc<DefinitionCache>,
    counter_cache: Arc<CounterCache>,
    processes: Arc<CountingProcesses>,
    by_contest: Mutex<HashMap<String, Arc<StandingsHistory>>>,
}

/// Recorder of one contest.
struct RecordedContest {
    recorder: HistoryRecorder,
    /// Counts at the last sample.
    counts: Arc<Counts>,
    /// Tally that the samples show.
    board: String,
    /// Time until which `counts` is complete.
    sampled: Instant,
    per_second: f64,
}

/// Takes samples of all contests until `shutdown`.
pub async fn record_regularly(histories: &Histories, shutdown: CancellationToken) {
    let (mut contests, mut due) = (HashMap::new(), DueContests::default());
    loop {
        tokio::select! {
            () = shutdown.cancelled() => return,
            () = tokio::time::sleep(SAMPLE_PAUSE) => {}
        }
        tokio::select! {
            () = shutdown.cancelled() => return,
            recorded = histories.record_histories(&mut contests, &mut due) => {
                if let Err(error) = recorded {
                    tracing::debug!(%error, "cannot record the history of standings");
                }
            }
        }
    }
}

impl Histories {
    pub(crate) fn new(
        ballots: &Arc<dyn BallotLog>,
        definitions: &Arc<DefinitionCache>,
        counter_cache: &Arc<CounterCache>,
        processes: &Arc<CountingProcesses>,
    ) -> Self {
        Self {
            ballots: ballots.clone(),
            definitions: definitions.clone(),
            counter_cache: counter_cache.clone(),
            processes: processes.clone(),
            by_contest: Mutex::default(),
        }
    }

    /// Returns the history of a contest. `None` if it has not counted a ballot, or the process has just started.
    pub(crate) fn find_history(&self, contest: &str) -> Option<Arc<StandingsHistory>> {
        self.by_contest.lock().get(contest).cloned()
    }

    /// Reads only the contests that are due, because there may be thousands.
    async fn record_histories(
        &self,
        contests: &mut HashMap<String, RecordedContest>,
        due: &mut DueContests,
    ) -> Result<(), StoreError> {
        let known = self.ballots.list_contests().await?;
        let began = Instant::now();
        due.start_sample(&self.processes.read_reports().await.unwrap_or_default());
        for LedgerContest { name, .. } in known {
            if !due.is_due(&name) {
                // Nothing was counted until now, so the next rate is the average since this sample.
                if let Some(quiet) = contests.get_mut(&name) {
                    quiet.sampled = began;
                }
                continue;
            }
            // Continues after a contest that fails.
            let again = self.record_history(&name, contests).await.unwrap_or_else(|error| {
                tracing::debug!(%error, contest = name, "cannot record the history of a contest");
                true
            });
            if again {
                due.repeat(name);
            }
        }
        Ok(())
    }

    /// Adds a sample if the counts changed. Returns true if the next sample must include the contest: its rate has to
    /// return to zero, or its definition cannot be read now.
    async fn record_history(
        &self,
        name: &str,
        contests: &mut HashMap<String, RecordedContest>,
    ) -> Result<bool, StoreError> {
        let counts = self.counter_cache.read_counts(name).await?.counts;
        if let Some(same) = contests.get_mut(name).filter(|last| Arc::ptr_eq(&last.counts, &counts)) {
            same.sampled = Instant::now();
            if std::mem::take(&mut same.per_second) > 0.0 {
                self.publish_history(name, same);
            }
            return Ok(false);
        }
        // Read only after a change, because object storage charges for requests.
        let Ok(current) = self.definitions.read_round(name).await else { return Ok(true) };
        let Some(CurrentContest { definition, .. }) = current else { return Ok(false) };
        let board = definition.tallies.get(definition.board).map(|tally| tally.name.clone()).unwrap_or_default();
        let contest = match contests.remove(name).filter(|last| last.board == board) {
            Some(last) => last.add_sample(&definition, counts),
            None => self.start_history(name, board, &definition, counts).await?,
        };
        self.publish_history(name, &contest);
        let is_rising = contest.per_second > 0.0;
        contests.insert(name.to_owned(), contest);
        Ok(is_rising)
    }

    fn publish_history(&self, name: &str, contest: &RecordedContest) {
        if let Some(history) = contest.recorder.history(contest.per_second) {
            self.by_contest.lock().insert(name.to_owned(), Arc::new(history));
        }
    }

    /// Makes the history of earlier ballots from the ledger. If the ledger is long, the history begins now.
    async fn start_history(
        &self,
        log_name: &str,
        board: String,
        definition: &Definition,
        counts: Arc<Counts>,
    ) -> Result<RecordedContest, StoreError> {
        let mut recorder = HistoryRecorder::default();
        if counts.totals.batches > MAX_REPLAYED_ENTRIES {
            add_board(&mut recorder, Timestamp::now(), definition, &counts);
        } else {
            self.replay_ledger(&mut recorder, log_name, definition).await?;
        }
        Ok(RecordedContest { recorder, counts, board, sampled: Instant::now(), per_second: 0.0 })
    }

    async fn replay_ledger(
        &self,
        recorder: &mut HistoryRecorder,
        log_name: &str,
        definition: &Definition,
    ) -> Result<(), StoreError> {
        let (mut sum, mut latest) = (Counts::default(), Timestamp::MIN);
        let mut entries = self.ballots.stream_entries(log_name, None);
        while let Some(stored) = entries.try_next().await? {
            // An entry may have an earlier time than the previous one, because the clocks of ingest processes differ.
            latest = latest.max(stored.entry.time);
            if sum.totals.batches == 0 {
                // Charts need two samples, so the first ballots rise from an empty board.
                recorder.add(latest - SAMPLE_PAUSE, 0, &[]);
            }
            sum.add_entry(&stored.entry);
            if recorder.is_due(latest) {
                add_board(recorder, latest, definition, &sum);
            }
        }
        if sum.totals.batches > 0 {
            add_board(recorder, latest, definition, &sum);
        }
        Ok(())
    }
}

impl RecordedContest {
    fn add_sample(mut self, definition: &Definition, counts: Arc<Counts>) -> Self {
        let added = counts.totals.counted.saturating_sub(self.counts.totals.counted);
        let seconds = self.sampled.elapsed().as_secs_f64().max(1.0);
        add_board(&mut self.recorder, Timestamp::now(), definition, &counts);
        let per_second = f64::from(u32::try_from(added).unwrap_or(u32::MAX)) / seconds;
        Self { counts, sampled: Instant::now(), per_second, ..self }
    }
}

/// Adds the first rows of the contest's board to the recorder.
fn add_board(recorder: &mut HistoryRecorder, time: Timestamp, definition: &Definition, counts: &Counts) {
    let board = definition.tallies.get(definition.board).map(|tally| tally.name.as_str());
    // A sample shows neither state nor version.
    let status = StandingsStatus::new(ContestState::Open);
    let filter = StandingsFilter { tally: board, top: Some(MAX_HISTORY_ROWS) };
    let standings = Standings::rank(definition, counts, status, filter);
    let rows = standings.tallies.get(&standings.board).map(|ranking| ranking.rows.as_slice()).unwrap_or_default();
    recorder.add(time, standings.totals.counted, rows);
}
