//! Logs one batch. All preparation happens before the transaction, because other writers wait until it ends.

use std::{collections::HashSet, sync::LazyLock};

use bytes::Bytes;
use contests::BallotVerdict;
use rusqlite::{CachedStatement, OptionalExtension, Statement, Transaction, params};
use uuid::Uuid;

use super::{
    claims::{claim_place, register_period},
    find_or_add_contest,
    ledger::to_limit,
};
use crate::{
    IncomingBatch,
    key::{self, VoterName},
    voter_limit::VoterLimit,
};

/// Number of ballots per insert. Several rows per statement take two thirds of the time of single ones.
const ROWS_PER_INSERT: usize = 16;
static INSERT_GROUP: LazyLock<String> = LazyLock::new(|| build_insert(ROWS_PER_INSERT));
static INSERT_ONE: LazyLock<String> = LazyLock::new(|| build_insert(1));

/// A batch that is ready to be written.
pub(super) struct PreparedBatch {
    contest: String,
    batch: Uuid,
    /// Milliseconds since 1970.
    time: i64,
    body: Bytes,
    limit: Option<VoterLimit>,
    ballots: Vec<PreparedBallot>,
}

enum PreparedBallot {
    Dead,
    Cast(CastBallot),
}

impl PreparedBallot {
    fn cast(&self) -> Option<&CastBallot> {
        match self {
            Self::Dead => None,
            Self::Cast(ballot) => Some(ballot),
        }
    }
}

struct CastBallot {
    key: Vec<u8>,
    digest: i64,
    /// Only set if the contest limits voters.
    voter: Option<VoterName>,
}

impl PreparedBatch {
    pub(super) fn new(incoming: &IncomingBatch<'_>) -> Self {
        let header = &incoming.batch.header;
        let limit = VoterLimit::for_batch(incoming.definition, header.time);
        let mut dead = incoming.dead.iter().peekable();
        let prepare = |(position, ballot): (usize, &contests::batch::DecodedBallot<'_>)| {
            if dead.next_if_eq(&&position).is_some() {
                return PreparedBallot::Dead;
            }
            let voter = limit
                .and_then(|_| ballot.find_limited_voter())
                .map(VoterName::new);
            PreparedBallot::Cast(CastBallot {
                key: key::encode_key(ballot.tenant, &ballot.id),
                digest: key::hash_content(incoming.batch, ballot),
                voter,
            })
        };
        Self {
            contest: header.contest.clone(),
            batch: header.batch,
            time: header.time.as_millisecond(),
            body: incoming.body.clone(),
            limit,
            ballots: incoming
                .batch
                .ballots
                .iter()
                .enumerate()
                .map(prepare)
                .collect(),
        }
    }
}

/// Logs a batch and returns the verdicts in order.
pub(super) fn log_batch(
    tx: &Transaction<'_>,
    batch: PreparedBatch,
) -> rusqlite::Result<Vec<BallotVerdict>> {
    if batch.ballots.is_empty() {
        return Ok(vec![]);
    }
    let contest = find_or_add_contest(tx, &batch.contest)?;
    let select = "SELECT verdicts FROM log WHERE batch = ?1";
    let stored: Option<Vec<u8>> = tx
        .prepare_cached(select)?
        .query_row([batch.batch.as_bytes()], |row| row.get(0))
        .optional()?;
    if let Some(verdicts) = stored {
        return Ok(verdicts.into_iter().map(verdict_from_code).collect());
    }
    let number: i64 = tx
        .prepare_cached("SELECT coalesce(max(number), 0) + 1 FROM log")?
        .query_row([], |row| row.get(0))?;
    if let Some(limit) = batch.limit {
        register_period(tx, contest, limit)?;
    }
    let verdicts = decide_verdicts(tx, contest, number, &batch)?;
    let count = |wanted| to_limit(verdicts.iter().filter(|v| **v == wanted).count());
    let counted = count(BallotVerdict::Counted);
    let over_limit = count(BallotVerdict::OverLimit);
    let codes: Vec<u8> = verdicts.iter().map(|v| verdict_code(*v)).collect();
    tx.prepare_cached(
        "INSERT INTO log (number, contest, batch, time, body, verdicts, counted, over_limit)
         VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7, ?8)",
    )?
    .execute(params![
        number,
        contest,
        batch.batch.as_bytes(),
        batch.time,
        batch.body.as_ref(),
        codes,
        counted,
        over_limit
    ])?;
    Ok(verdicts)
}

fn decide_verdicts(
    tx: &Transaction<'_>,
    contest: i64,
    log: i64,
    batch: &PreparedBatch,
) -> rusqlite::Result<Vec<BallotVerdict>> {
    let mut duplicates = insert_ballots(tx, contest, log, batch)?;
    let mut verdicts = Vec::with_capacity(batch.ballots.len());
    for ballot in &batch.ballots {
        let PreparedBallot::Cast(ballot) = ballot else {
            verdicts.push(BallotVerdict::Dead);
            continue;
        };
        let first_digest = match &mut duplicates {
            Some(duplicates) => duplicates.find_first(ballot)?,
            None => None,
        };
        verdicts.push(match first_digest {
            Some(first) if first == ballot.digest => BallotVerdict::Duplicate,
            Some(_) => BallotVerdict::Conflicting,
            None if claim_place(tx, contest, batch.limit, ballot.voter.as_ref())? => {
                BallotVerdict::Counted
            }
            None => BallotVerdict::OverLimit,
        });
    }
    Ok(verdicts)
}

/// Inserts the ballots whose keys are new. Returns `None` if all keys were new, otherwise a search for the duplicates.
fn insert_ballots<'a>(
    tx: &'a Transaction<'_>,
    contest: i64,
    log: i64,
    batch: &'a PreparedBatch,
) -> rusqlite::Result<Option<DuplicateSearch<'a>>> {
    let cast: Vec<&CastBallot> = batch
        .ballots
        .iter()
        .filter_map(PreparedBallot::cast)
        .collect();
    let mut inserted = 0;
    let (groups, rest) = cast.as_chunks::<ROWS_PER_INSERT>();
    let mut insert = tx.prepare_cached(&INSERT_GROUP)?;
    for group in groups {
        inserted += insert_rows(&mut insert, contest, log, group)?;
    }
    let mut insert = tx.prepare_cached(&INSERT_ONE)?;
    for ballot in rest {
        inserted += insert_rows(&mut insert, contest, log, &[ballot])?;
    }
    if inserted == cast.len() {
        return Ok(None);
    }
    let select =
        tx.prepare_cached("SELECT log, digest FROM ballot WHERE contest = ?1 AND key = ?2")?;
    Ok(Some(DuplicateSearch {
        select,
        contest,
        log,
        seen: HashSet::new(),
    }))
}

/// Runs an insert of as many rows as there are ballots. Returns how many keys were new.
fn insert_rows(
    insert: &mut Statement<'_>,
    contest: i64,
    log: i64,
    rows: &[&CastBallot],
) -> rusqlite::Result<usize> {
    insert.raw_bind_parameter(1, contest)?;
    insert.raw_bind_parameter(2, log)?;
    for (row, ballot) in rows.iter().enumerate() {
        insert.raw_bind_parameter(3 + 2 * row, &ballot.key)?;
        insert.raw_bind_parameter(4 + 2 * row, ballot.digest)?;
    }
    insert.raw_execute()
}

/// Returns a statement that inserts this many ballots and skips those whose key exists.
fn build_insert(rows: usize) -> String {
    let rows: Vec<_> = (0..rows)
        .map(|row| format!("(?1, ?{}, ?2, ?{})", 3 + 2 * row, 4 + 2 * row))
        .collect();
    format!(
        "INSERT OR IGNORE INTO ballot (contest, key, log, digest) VALUES {}",
        rows.join(", ")
    )
}

/// Finds ballots of a batch whose key was used before.
struct DuplicateSearch<'a> {
    select: CachedStatement<'a>,
    contest: i64,
    /// Number of the batch in the log.
    log: i64,
    /// Keys of the batch's earlier ballots.
    seen: HashSet<&'a [u8]>,
}

impl<'a> DuplicateSearch<'a> {
    /// Returns the digest of the first ballot with the same key, unless that is this ballot. Must be called for each
    /// ballot of the batch, in order.
    fn find_first(&mut self, ballot: &'a CastBallot) -> rusqlite::Result<Option<i64>> {
        let (log, digest): (i64, i64) = self
            .select
            .query_row(params![self.contest, ballot.key], |row| {
                Ok((row.get(0)?, row.get(1)?))
            })?;
        let is_first = self.seen.insert(&ballot.key) && log == self.log;
        Ok((!is_first).then_some(digest))
    }
}

/// Returns the stored code of a verdict.
fn verdict_code(verdict: BallotVerdict) -> u8 {
    match verdict {
        BallotVerdict::Counted => 0,
        BallotVerdict::Duplicate => 1,
        BallotVerdict::Conflicting => 2,
        BallotVerdict::OverLimit => 3,
        BallotVerdict::Dead => 4,
    }
}

/// Returns the verdict of a stored code.
pub(super) fn verdict_from_code(code: u8) -> BallotVerdict {
    match code {
        0 => BallotVerdict::Counted,
        1 => BallotVerdict::Duplicate,
        2 => BallotVerdict::Conflicting,
        3 => BallotVerdict::OverLimit,
        _ => BallotVerdict::Dead,
    }
}
