//! Finds ballots in the log, and says whether they count. The log knows only the limits of voters; strikes and
//! corrections are in the counters.

use std::{
    sync::Arc,
    time::{Duration, Instant},
};

use ballots::{BallotLog, KeyRegistry, LogQuery, LoggedBallot};
use contests::{
    Definition, FieldValue,
    corrections::{Corrections, LogVerdict},
    standings::Counts,
    strike::{RULING_COUNT, Ruling, StrikeTarget, name_ballot},
};

use crate::{
    StoreError, counter_cache::CounterCache, definitions::CurrentContest, round_state::RoundStates,
};

/// Rows per request of a search.
const PAGE_ROWS: usize = 1_000;
/// Time for which phones reuse the answer that a round has no rulings.
const MAX_ANSWER_AGE: Duration = Duration::from_secs(1);

/// Reads the counters for verdicts, but only of rounds that need them. The others do not depend on Redis.
pub(crate) struct VerdictReader {
    pub(crate) keys: Arc<dyn KeyRegistry>,
    pub(crate) counter_cache: Arc<CounterCache>,
    pub(crate) rounds: Arc<RoundStates>,
}

impl VerdictReader {
    /// Returns the counts of a round with corrections or rulings.
    pub(crate) async fn read_counts(
        &self,
        contest: &CurrentContest,
    ) -> Result<Option<Arc<Counts>>, StoreError> {
        let log_name = contest.log_name();
        if !contest.definition.voters.corrections
            && !self.keys.has_keys(&log_name, RULING_COUNT).await?
        {
            return Ok(None);
        }
        let sum = self.counter_cache.read_counts(&log_name).await?;
        Ok(Some(sum.counts))
    }

    /// Returns true if a ballot of a contest without corrections is struck. A whole hall may ask at once.
    pub(crate) async fn is_struck(
        &self,
        contest: &CurrentContest,
        row: &LoggedBallot,
    ) -> Result<bool, StoreError> {
        let state = self.rounds.open(&contest.log_name());
        let age = state.without_rulings_at.lock().map(|at| at.elapsed());
        if age.is_some_and(|age| age < MAX_ANSWER_AGE) {
            return Ok(false);
        }

        let asked = Instant::now();
        let Some(counts) = self.read_counts(contest).await? else {
            *state.without_rulings_at.lock() = Some(asked);
            return Ok(false);
        };

        Ok(counts.is_struck(&name_logged_ballot(row)))
    }
}

/// Returns the function that judges the rows of a round with these counts.
pub(crate) fn judge_by<'a>(
    definition: &Definition,
    counts: &'a Counts,
) -> impl Fn(&LoggedBallot) -> LogVerdict + use<'a> {
    let corrections = Corrections::read(definition, &counts.counters);
    move |row| {
        if row.is_late {
            return LogVerdict::Late;
        }

        corrections
            .find_verdict(&row.tenant, &row.id)
            .unwrap_or_else(|| match Ruling::of_tenant(&row.tenant) {
                Some(ruling) => LogVerdict::Ruling(ruling),
                None if !row.counted => LogVerdict::OverLimit,
                None if counts.totals.struck > 0 && counts.is_struck(&name_logged_ballot(row)) => {
                    LogVerdict::Struck
                }
                None => LogVerdict::Counted,
            })
    }
}

pub(crate) fn name_logged_ballot(row: &LoggedBallot) -> String {
    name_ballot(row.batch, &row.tenant, &row.id)
}

/// Returns one value per field of a definition.
pub(crate) fn order_values(
    definition: &Definition,
    row: &LoggedBallot,
) -> Vec<FieldValue<'static>> {
    let values = definition.fields.iter().map(|field| {
        let found = row.values.iter().find(|(name, _)| *name == field.name);
        found.map_or(FieldValue::Missing, |(_, value)| value.clone())
    });
    values.collect()
}

/// Returns the query for the ballots that a ruling concerns. It also finds rulings.
pub(crate) fn select_target(target: StrikeTarget<'_>) -> LogQuery {
    let mut query = LogQuery::default();
    match target {
        StrikeTarget::Voter(voter) => query.voter = Some(voter.to_owned()),
        StrikeTarget::Ballot(id) => query.id = Some(id.to_owned()),
    }
    query
}

/// Adds pages of rows to `found`, newest first, until it has more than `limit`. If the search is cancelled, `found`
/// keeps the rows so far.
pub(crate) async fn search_log(
    ballots: &dyn BallotLog,
    contest: &str,
    mut query: LogQuery,
    limit: usize,
    found: &mut Vec<LoggedBallot>,
) -> Result<(), ballots::Error> {
    query.limit = PAGE_ROWS;
    loop {
        let page = ballots.query_log(contest, &query).await?;
        found.extend(page.rows);
        query.cursor = page.next;
        if query.cursor.is_none() || found.len() > limit {
            return Ok(());
        }
    }
}
