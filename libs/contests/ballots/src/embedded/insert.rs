//! Logs one batch. All preparation happens before the transaction, because other writers wait until it ends.

use bytes::Bytes;
use contests::BallotVerdict;
use rusqlite::{OptionalExtension, Transaction, params};
use uuid::Uuid;

use super::{
    batch_row::{decode_verdicts, encode_verdict},
    claims::{claim_place, register_period},
    find_or_add_contest,
    ids::edit_buckets,
};
use crate::{
    IncomingBatch,
    ids::{BucketRequest, IdEdit, count_verdicts, group_ids, list_first_verdicts},
    key::VoterName,
    voter_limit::VoterLimit,
};

/// A batch that is ready to be written.
pub(super) struct PreparedBatch {
    contest: String,
    batch: Uuid,
    /// Milliseconds since 1970.
    time: i64,
    body: Bytes,
    limit: Option<VoterLimit>,
    verdicts: Vec<BallotVerdict>,
    ids: Vec<BucketRequest>,
    /// One per ballot if the contest limits voters.
    voters: Vec<Option<VoterName>>,
}

impl PreparedBatch {
    pub(super) fn new(incoming: &IncomingBatch<'_>) -> Self {
        let batch = incoming.batch;
        let limit = VoterLimit::for_batch(incoming.definition, batch.header.time);
        let verdicts = list_first_verdicts(incoming);

        let mut voters = Vec::new();
        if limit.is_some() {
            let names = batch.ballots.iter().map(|one| one.find_limited_voter());
            voters.extend(names.map(|name| name.map(VoterName::new)));
        }

        Self {
            contest: batch.header.contest.clone(),
            batch: batch.header.batch,
            time: batch.header.time.as_millisecond(),
            body: incoming.body.clone(),
            limit,
            ids: group_ids([(batch, &verdicts[..])]),
            verdicts,
            voters,
        }
    }
}

/// Logs a batch and returns the verdicts in order.
pub(super) fn log_batch(
    tx: &Transaction<'_>,
    batch: PreparedBatch,
) -> rusqlite::Result<Vec<BallotVerdict>> {
    if batch.verdicts.is_empty() {
        return Ok(vec![]);
    }
    let stored: Option<Vec<u8>> = tx
        .prepare_cached("SELECT verdicts FROM log WHERE batch = ?1")?
        .query_row([batch.batch.as_bytes()], |row| row.get(0))
        .optional()?;
    if let Some(codes) = stored {
        return Ok(decode_verdicts(&codes));
    }

    let contest = find_or_add_contest(tx, &batch.contest)?;
    let mut verdicts = [batch.verdicts];
    for request in edit_buckets(tx, contest, IdEdit::Claim, batch.ids)? {
        request.mark_duplicates(&mut verdicts);
    }
    let [mut verdicts] = verdicts;

    if let Some(limit) = batch.limit {
        register_period(tx, contest, limit)?;
        for (verdict, voter) in verdicts.iter_mut().zip(&batch.voters) {
            if let (BallotVerdict::Counted, Some(voter)) = (*verdict, voter)
                && !claim_place(tx, contest, limit, voter)?
            {
                *verdict = BallotVerdict::OverLimit;
            }
        }
    }

    let sql = "INSERT INTO log (contest, batch, time, body, verdicts, counted, over_limit) VALUES (?1, ?2, ?3, ?4, ?5, ?6, ?7)";
    tx.prepare_cached(sql)?.execute(params![
        contest,
        batch.batch.as_bytes(),
        batch.time,
        batch.body.as_ref(),
        Vec::from_iter(verdicts.iter().map(encode_verdict)),
        count_verdicts(&verdicts, BallotVerdict::Counted),
        count_verdicts(&verdicts, BallotVerdict::OverLimit)
    ])?;
    Ok(verdicts)
}
