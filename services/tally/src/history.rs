//! Records how standings change, for charts. The history is in memory only: it can be made again from the ledger.

use std::{
    borrow::Cow,
    collections::{HashMap, HashSet},
    sync::{Arc, Weak},
    time::{Duration, Instant},
};

use ballots::Ledger;
use bootstrap::Periodic;
use contests::{
    ContestRevision, Definition, Standings,
    gate::ContestState,
    standings::{
        Counts, HistoryRecorder, MAX_HISTORY_ROWS, RankingInputs, Rankings, StandingsFilter,
        StandingsHistory, StandingsStatus,
    },
};
use futures::TryStreamExt as _;
use jiff::Timestamp;
use parking_lot::Mutex;
use tokio_util::sync::CancellationToken;

use crate::{
    StoreError,
    completeness::CountingProcesses,
    counter_cache::CounterCache,
    definitions::{CurrentContest, DefinitionCache},
    round_state::counters::CountsSum,
    schedule::{RoundSchedule, find_last_use},
};

/// Pause between two samples. The current rate of ballots is the average over this time.
const SAMPLE_PAUSE: Duration = Duration::from_secs(5);
/// Interval that leaves this pause despite the jitter.
const SAMPLE_INTERVAL: Duration = Duration::from_millis(5_560);
/// Number of quiet contests that each sample reads. Counts may change without a batch, for example in a repair.
const QUIET_CONTESTS: usize = 1;
/// Maximum number of ledger entries from which a history is made when the process starts. They take about a second.
const MAX_REPLAYED_ENTRIES: u64 = 20_000;
/// Maximum number of counters for such a replay, which needs a second copy of them.
const MAX_REPLAYED_COUNTERS: usize = 200_000;
/// Number of equal parts of the ledger after which a replay takes a sample, because each one ranks the board.
const REPLAYED_PARTS: u64 = 200;
/// A replay also shows a pause that is longer than this part of the time so far.
const SHOWN_PAUSES: i32 = 20;

/// Records and keeps the histories of all contests.
pub struct Histories {
    pub(crate) ballots: Arc<dyn Ledger>,
    pub(crate) definitions: Arc<DefinitionCache>,
    pub(crate) counter_cache: Arc<CounterCache>,
    pub(crate) processes: Arc<CountingProcesses>,
    /// Each with the revision whose rows it shows.
    pub(crate) by_contest: Mutex<HashMap<String, (ContestRevision, Arc<StandingsHistory>)>>,
    /// Contests that were redefined since their last sample.
    pub(crate) redefined: Mutex<HashSet<String>>,
}

/// Recorder of one contest.
struct RecordedContest {
    recorder: HistoryRecorder,
    /// Counts at the last sample, with their numbers of ballots and of supplements.
    counts: Weak<Counts>,
    counted: u64,
    supplemented: i64,
    /// Tally that the samples show.
    board: String,
    revision: ContestRevision,
    /// Time until which `counts` is complete.
    sampled: Instant,
    per_second: f64,
}

/// Takes samples of all contests until `shutdown`.
pub async fn record_regularly(histories: &Histories, shutdown: CancellationToken) {
    let state = tokio::sync::Mutex::new((HashMap::new(), RoundSchedule::default()));
    let samples = Periodic::every("standings_history", SAMPLE_INTERVAL).first_after(SAMPLE_PAUSE);
    samples
        .woken_by(&histories.definitions.catalog.needs_history)
        .run(&shutdown, || async {
            let (contests, due) = &mut *state.lock().await;
            histories.record_histories(contests, due).await
        })
        .await;
}

impl Histories {
    /// Returns the history of a contest. `None` if it has not counted a ballot, or the process has just started.
    pub(crate) fn find_history(
        &self,
        contest: &str,
        definition: &Definition,
    ) -> Option<Arc<StandingsHistory>> {
        let mut by_contest = self.by_contest.lock();
        let (revision, history) = by_contest.get_mut(contest)?;
        if std::mem::replace(revision, definition.revision()) != definition.revision() {
            // A removed text must disappear at once, not with the next sample.
            let mut edited = StandingsHistory::clone(history);
            edited.drop_edited_rows(definition);
            *history = Arc::new(edited);
            self.redefined.lock().insert(contest.to_owned());
        }
        Some(history.clone())
    }

    /// Reads only the contests that are due, because there may be thousands.
    async fn record_histories(
        &self,
        contests: &mut HashMap<String, RecordedContest>,
        due: &mut RoundSchedule,
    ) -> Result<(), StoreError> {
        let catalog = &self.definitions.catalog;
        catalog.log.read_once().await?;
        let known = self.ballots.list_contests().await?;
        contests.retain(|name, _| catalog.is_active(name));
        self.by_contest
            .lock()
            .retain(|name, _| contests.contains_key(name));

        let began = Instant::now();
        self.processes.read_reports().await?;
        let mut last_uses = HashMap::new();
        for name in known.into_iter().map(|contest| contest.name) {
            if catalog.is_active(&name) {
                // One more sample, because a reported batch may still have been in flight.
                let last_use = find_last_use(catalog, &self.processes, &name) + SAMPLE_PAUSE;
                last_uses.insert(name, last_use);
            }
        }

        let selected = due.take_due(&last_uses, QUIET_CONTESTS, Instant::now());
        for (name, quiet) in contests.iter_mut() {
            if !selected.contains(name) {
                // Nothing was counted until now, so the next rate is the average since this sample.
                quiet.sampled = began;
            }
        }

        for name in selected {
            // Continues after a contest that fails.
            match self.record_history(&name, contests).await {
                Ok(false) => {}
                Ok(true) => due.repeat(&name),
                Err(error) => {
                    tracing::debug!(%error, contest = name, "cannot record a history");
                    due.repeat(&name);
                }
            }
        }
        Ok(())
    }

    /// Adds a sample if the counts changed. Returns true if the next sample must include the contest: its rate has to
    /// return to zero.
    async fn record_history(
        &self,
        name: &str,
        contests: &mut HashMap<String, RecordedContest>,
    ) -> Result<bool, StoreError> {
        let sum = self.counter_cache.read_counts(name).await?;
        let counts = &sum.counts;
        let is_redefined = self.redefined.lock().contains(name);
        if let Some(same) = contests.get_mut(name)
            && same.counts.as_ptr() == Arc::as_ptr(counts)
            && !is_redefined
        {
            same.sampled = Instant::now();
            if std::mem::take(&mut same.per_second) > 0.0 {
                self.publish_history(name, same);
            }
            return Ok(false);
        }

        // Read only after a change, because object storage charges for requests.
        let Some(CurrentContest { definition, .. }) = self.definitions.read_round(name).await?
        else {
            return Ok(false);
        };
        let board = &definition.tallies[definition.board].name;
        self.redefined.lock().remove(name);

        // A replay shows earlier samples with today's names.
        let last = contests.remove(name).filter(|last| {
            let is_same_past = last.supplemented == counts.count_supplemented();
            let is_current = last.revision == definition.revision() && is_same_past;
            last.board == *board && (is_current || !can_replay(counts))
        });
        let contest = match last {
            Some(last) => last.add_sample(&definition, &sum),
            None => self.start_history(name, &definition, &sum).await?,
        };

        self.publish_history(name, &contest);
        let is_rising = contest.per_second > 0.0;
        contests.insert(name.to_owned(), contest);
        Ok(is_rising)
    }

    fn publish_history(&self, name: &str, contest: &RecordedContest) {
        if let Some(history) = contest.recorder.history(contest.per_second) {
            let shown = (contest.revision, Arc::new(history));
            self.by_contest.lock().insert(name.to_owned(), shown);
        }
    }

    /// Makes the history of earlier ballots from the ledger. If the ledger is long, the history begins now.
    async fn start_history(
        &self,
        log_name: &str,
        definition: &Arc<Definition>,
        sum: &CountsSum,
    ) -> Result<RecordedContest, StoreError> {
        let mut recorder = HistoryRecorder::default();
        let counts = &sum.counts;
        let latest = if can_replay(counts) {
            self.replay_ledger(&mut recorder, log_name, definition, counts)
                .await?
        } else {
            Some(Timestamp::now())
        };
        if let Some(time) = latest {
            add_current_board(&mut recorder, time, definition, sum);
        }

        Ok(RecordedContest {
            recorder,
            counts: Arc::downgrade(counts),
            counted: counts.totals.counted,
            supplemented: counts.count_supplemented(),
            board: definition.tallies[definition.board].name.clone(),
            revision: definition.revision(),
            sampled: Instant::now(),
            per_second: 0.0,
        })
    }

    /// Returns the time of the last entry.
    async fn replay_ledger(
        &self,
        recorder: &mut HistoryRecorder,
        log_name: &str,
        definition: &Definition,
        current: &Counts,
    ) -> Result<Option<Timestamp>, StoreError> {
        let index = Arc::default();
        let mut sum = Counts::default();
        let mut sampled_batches = 0;
        // Times of the first and the latest entry.
        let mut span = None;
        let mut entries = self.ballots.stream_entries(log_name, None);

        while let Some(entry) = entries.try_next().await? {
            // It has the id of an old batch, but the time at which the loss was accepted.
            if entry.is_given_up() {
                continue;
            }

            let (first, latest) = span.get_or_insert_with(|| {
                // Charts need two samples, so the first ballots rise from an empty board.
                recorder.add(entry.time - SAMPLE_PAUSE, 0, definition, &[]);
                (entry.time, entry.time)
            });

            // An entry may have an earlier time than the previous one, because the clocks of ingest processes differ.
            let time = entry.time.max(*latest);
            let gap = time.duration_since(*latest);
            let is_pause = gap.unsigned_abs() > 2 * SAMPLE_PAUSE
                && gap * SHOWN_PAUSES > latest.duration_since(*first);
            let is_next_part = (sum.totals.batches - sampled_batches) * REPLAYED_PARTS
                >= current.totals.batches.max(1);

            if is_pause || (is_next_part && recorder.is_due(*latest)) {
                let mut counts = Cow::Borrowed(&sum);
                if sum.count_rulings() > 0 {
                    counts.to_mut().deduct_struck(None);
                }
                let rankings = Rankings::with_index(definition, counts, Arc::clone(&index));
                let status = StandingsStatus::new(ContestState::Open);
                let standings = rankings.select(status, select_board(definition));
                add_board(recorder, *latest, definition, &standings);
                sampled_batches = sum.totals.batches;
            }
            if is_pause {
                recorder.end_pause(time);
            }

            sum.add_entry(&entry);
            *latest = time;
        }

        Ok(span.map(|(_, latest)| latest))
    }
}

impl RecordedContest {
    fn add_sample(mut self, definition: &Arc<Definition>, sum: &CountsSum) -> Self {
        let counts = &sum.counts;
        let added = counts.totals.counted.saturating_sub(self.counted);
        let seconds = self.sampled.elapsed().as_secs_f64().max(1.0);
        self.recorder.end_pause(Timestamp::now());
        add_current_board(&mut self.recorder, Timestamp::now(), definition, sum);
        let per_second = f64::from(u32::try_from(added).unwrap_or(u32::MAX)) / seconds;
        Self {
            counts: Arc::downgrade(counts),
            counted: counts.totals.counted,
            supplemented: counts.count_supplemented(),
            revision: definition.revision(),
            sampled: Instant::now(),
            per_second,
            ..self
        }
    }
}

fn can_replay(counts: &Counts) -> bool {
    counts.totals.batches <= MAX_REPLAYED_ENTRIES && counts.counters.len() <= MAX_REPLAYED_COUNTERS
}

fn add_current_board(
    recorder: &mut HistoryRecorder,
    time: Timestamp,
    definition: &Arc<Definition>,
    sum: &CountsSum,
) {
    let rankings = sum.rank(definition);
    let status = StandingsStatus::new(ContestState::Open);
    let standings = rankings.select(status, select_board(definition), &RankingInputs::default());
    add_board(recorder, time, definition, &standings);
}

/// Selects the first rows of the contest's board. Selects no tally if the board has no history.
fn select_board(definition: &Definition) -> StandingsFilter<'_> {
    let board = &definition.tallies[definition.board];
    StandingsFilter {
        tally: Some(if definition.has_history() {
            &board.name
        } else {
            ""
        }),
        top: Some(MAX_HISTORY_ROWS),
        ..StandingsFilter::default()
    }
}

/// Adds a sample, which shows neither state nor version.
fn add_board(recorder: &mut HistoryRecorder, time: Timestamp, of: &Definition, shown: &Standings) {
    let board = shown.tallies.get(&shown.board);
    let rows = board.map_or(&[][..], |ranking| &ranking.rows);
    recorder.add(time, shown.totals.counted, of, rows);
}
