//! Adds to a ledger entry what its rulings strike or restore, in a contest without corrections.

use std::{
    collections::{BTreeMap, HashMap},
    time::Duration,
};

use ballots::{LogQuery, LoggedBallot};
use contests::{
    Definition, FieldValue, Increment, LedgerEntry,
    standings::Counts,
    strike::{
        BatchRuling, CountedBatch, MARKS, MAX_STRUCK_BALLOTS, RULING_COUNT, Ruling, StrikeTarget,
    },
};
use jiff::{SignedDuration, Timestamp};
use tokio::time::{Instant, timeout};
use uuid::Uuid;

use super::{BatchCounter, EntryResult};
use crate::{
    StoreError,
    verdicts::{name_logged_ballot, order_values, search_log, select_target},
};

/// Time for a ruling on a voter, since voters have no index. The other batches of its round wait meanwhile. Another strike
/// continues with the ballots that were found but not reached.
const VOTER_TIME: Duration = Duration::from_secs(8);
/// Time for all rulings of a batch.
const BATCH_TIME: Duration = Duration::from_secs(20);
/// Time after which further batches with rulings wait for a later round, so that this one ends in time.
const ROUND_TIME: Duration = Duration::from_secs(5);
/// Age up to which a ruling waits for the ledger entry of a logged ballot.
const MAX_WAIT: SignedDuration = SignedDuration::from_mins(2);
/// Size of an entry's keys after which no further batch is read. An entry is one document of MongoDB, of up to 16 MB.
const MAX_ENTRY_BYTES: usize = 4 << 20;

impl BatchCounter {
    /// Adds marks and effects to the entry of the rulings. `unwritten` has the entries that are written with it, and
    /// `began` is the time of the round's first ruling.
    pub(super) async fn apply_rulings(
        &self,
        mut entry: LedgerEntry,
        rulings: &[BatchRuling<'_>],
        unwritten: &[EntryResult],
        began: Instant,
    ) -> Result<LedgerEntry, StoreError> {
        if began.elapsed() >= ROUND_TIME {
            return Err(StoreError::interrupted("earlier strikes took long"));
        }
        // The ledger keeps the first entry of a batch.
        let (ledger, contest) = (&self.stores.ballots, &entry.contest.clone());
        if ledger.find_entry(contest, entry.batch).await?.is_some() {
            return Ok(entry);
        }

        // Shows to readers of the log that they need the counters.
        self.key_limits
            .find_excess_keys(contest, RULING_COUNT, 1, &[""])
            .await?;
        let counts = self.counter_cache.read_counts(contest).await?.counts;

        let voters = rulings
            .iter()
            .filter(|one| matches!(one.target, StrikeTarget::Voter(_)))
            .count();
        let time = VOTER_TIME.min(BATCH_TIME.div_f64(voters.max(1) as f64));
        for ruling in rulings {
            let deadline = Instant::now() + time;
            let targets = self.find_targets(contest, ruling, time * 3 / 4).await?;
            self.apply_ruling(ruling, targets, &counts, &mut entry, unwritten, deadline)
                .await?;
        }
        Ok(entry)
    }

    /// Returns the counted ballots that a ruling concerns, as far as the round's limit allows.
    async fn find_targets(
        &self,
        contest: &str,
        ruling: &BatchRuling<'_>,
        time: Duration,
    ) -> Result<Vec<LoggedBallot>, StoreError> {
        let query = LogQuery {
            until: Some(ruling.time),
            counted: Some(true),
            ..select_target(ruling.target)
        };
        let mut found = Vec::new();
        let log = &*self.stores.ballots;
        let search = search_log(log, contest, query, MAX_STRUCK_BALLOTS, &mut found);

        match ruling.target {
            StrikeTarget::Ballot(_) => search.await?,
            StrikeTarget::Voter(_) => timeout(time, search).await.unwrap_or_else(|_| {
                tracing::warn!(
                    contest,
                    "log too long to find all ballots of a voter; strike the others by their ids"
                );
                Ok(())
            })?,
        }

        found.retain(|row| Ruling::of_tenant(&row.tenant).is_none());
        let names: Vec<String> = found.iter().map(name_logged_ballot).collect();
        let names: Vec<&str> = names.iter().map(String::as_str).collect();
        let limits = &self.key_limits;
        let excess = limits
            .find_excess_keys(contest, MARKS, MAX_STRUCK_BALLOTS, &names)
            .await?;
        found.retain(|row| !excess.contains(&name_logged_ballot(row)));
        Ok(found)
    }

    async fn apply_ruling(
        &self,
        ruling: &BatchRuling<'_>,
        targets: Vec<LoggedBallot>,
        counts: &Counts,
        entry: &mut LedgerEntry,
        unwritten: &[EntryResult],
        deadline: Instant,
    ) -> Result<(), StoreError> {
        let mut increments = Vec::new();
        let mut by_batch = BTreeMap::<Uuid, Vec<LoggedBallot>>::new();
        for row in targets {
            let name = name_logged_ballot(&row);
            // The ledger has the effects of a struck ballot already.
            if ruling.ruling == Ruling::Restore || counts.is_struck(&name) {
                increments.push(ruling.mark(name));
            } else {
                by_batch.entry(row.batch).or_default().push(row);
            }
        }

        let mut bytes = count_key_bytes(&entry.increments) + count_key_bytes(&increments);
        let (definitions, contest) = (&self.definitions, &entry.contest);
        for (batch, rows) in by_batch {
            let stored = self.stores.ballots.find_entry(contest, batch).await?;
            let mut known = stored.iter().chain(unwritten.iter().flatten());
            let Some(counted) = known.find(|other| other.batch == batch) else {
                if Timestamp::now().duration_since(ruling.time) < MAX_WAIT {
                    let reason = "a ballot to strike is logged, but not counted yet";
                    return Err(StoreError::interrupted(reason));
                }
                continue;
            };

            let definition = definitions.read_definition(contest, counted.revision);
            let Some(definition) = definition.await? else {
                continue;
            };
            let (all, rows) = self
                .read_batch_if_needed(&definition, counted, rows)
                .await?;
            let mut counted = CountedBatch::new(&definition, counted, &all);

            for (position, row) in &rows {
                let name = name_logged_ballot(row);
                let effects =
                    counted.list_effects(&name, *position, &order_values(&definition, row));
                bytes += count_key_bytes(&effects);
                increments.extend(effects.into_iter().chain([ruling.mark(name)]));
                if bytes > MAX_ENTRY_BYTES {
                    break;
                }
            }

            if bytes > MAX_ENTRY_BYTES || Instant::now() > deadline {
                break;
            }
        }

        entry.add_rulings(increments);
        Ok(())
    }

    /// Returns the values of all counted ballots of a batch, if best values or ties need them, and `rows` with their positions
    /// among these. Drops the rows that cannot be struck: `retention` has deleted their batch since the search.
    async fn read_batch_if_needed(
        &self,
        definition: &Definition,
        entry: &LedgerEntry,
        rows: Vec<LoggedBallot>,
    ) -> Result<(Vec<Vec<FieldValue<'static>>>, Vec<(usize, LoggedBallot)>), StoreError> {
        if !CountedBatch::needs_ballots(definition) {
            return Ok((vec![], rows.into_iter().enumerate().collect()));
        }

        let log = &self.stores.ballots;
        let mut all = log.read_counted(&entry.contest, &[entry]).await?;

        if all.len() as u64 != entry.counted {
            return Ok((vec![], vec![]));
        }
        all.retain(|row| Ruling::of_tenant(&row.tenant).is_none());

        let positions: HashMap<_, _> = all
            .iter()
            .map(|row| (&row.tenant, &row.id))
            .zip(0..)
            .collect();
        let mut found = Vec::new();
        for row in rows {
            if let Some(position) = positions.get(&(&row.tenant, &row.id)).copied() {
                found.push((position, row));
            }
        }
        Ok((
            all.iter()
                .map(|row| order_values(definition, row))
                .collect(),
            found,
        ))
    }
}

fn count_key_bytes(increments: &[Increment]) -> usize {
    increments.iter().map(|increment| increment.key.len()).sum()
}
