//! Places of voters: ballots claim them, and they are deleted some time after their period.

use jiff::Timestamp;
use rusqlite::{Connection, Transaction, params};

use super::EmbeddedBallots;
use crate::{
    Error,
    key::VoterName,
    voter_limit::{KEPT_AFTER_PERIOD_MS, VoterLimit},
};

/// Maximum number of voters whose places are deleted per transaction, because other writers wait meanwhile.
const MAX_DELETED_VOTERS: u16 = 1_000;
/// Label of the metrics for deleting places.
const DELETE_OPERATION: &str = "expire_places";

/// Stores when the places of a period may be deleted. Must be called before places of the period are claimed.
pub(super) fn register_period(
    tx: &Transaction<'_>,
    contest: i64,
    limit: VoterLimit,
) -> rusqlite::Result<()> {
    let Some(expires) = limit.places_expire else {
        return Ok(());
    };
    // If the contest changes the length of its periods, two periods can have the same number.
    let sql = "INSERT INTO claim_period (contest, period, expires) VALUES (?1, ?2, ?3)
               ON CONFLICT (contest, period) DO UPDATE SET expires = excluded.expires
               WHERE excluded.expires > expires";
    tx.prepare_cached(sql)?
        .execute(params![contest, limit.period, expires])
        .map(drop)
}

/// Registers the periods of places that earlier versions claimed. Those versions did not store when a period ends. So
/// this assumes the latest possible end: period `n` began `n` periods after 1970, so each lasts at most 1/`n` of the
/// time since then.
pub(super) fn register_earlier_periods(tx: &Transaction<'_>) -> rusqlite::Result<()> {
    // Period 0 never ends.
    let sql = "INSERT INTO claim_period (contest, period, expires)
               SELECT DISTINCT contest, period, ?1 + ?1 / period + ?2 FROM claim WHERE period > 0";
    let now = Timestamp::now().as_millisecond();
    tx.execute(sql, [now, KEPT_AFTER_PERIOD_MS]).map(drop)
}

/// Claims the voter's next place; returns `false` if none is left.
pub(super) fn claim_place(
    tx: &Transaction<'_>,
    contest: i64,
    limit: VoterLimit,
    voter: &VoterName,
) -> rusqlite::Result<bool> {
    let select = "SELECT count(*), coalesce(max(place) + 1, 0) FROM claim
                  WHERE contest = ?1 AND voter = ?2 AND period = ?3";
    let mut select = tx.prepare_cached(select)?;
    let mut count_places = |name: &str| -> rusqlite::Result<(i64, i64)> {
        select.query_row(params![contest, name, limit.period], |row| row.try_into())
    };

    // Not always equal to `taken`, because a ballot with an unusual spelling may find more places than later ones do.
    let (mut taken, next) = count_places(&voter.name)?;
    for other in &voter.others {
        taken += count_places(other)?.0;
    }
    if taken >= i64::from(limit.max) {
        return Ok(false);
    }

    tx.prepare_cached("INSERT INTO claim (contest, voter, period, place) VALUES (?1, ?2, ?3, ?4)")?
        .execute(params![contest, voter.name, limit.period, next])?;
    Ok(true)
}

/// Deletes the places of a contest's expired periods. No index lists places by period, so finding them takes long in a
/// large contest. Other writers wait only for the deletions.
pub(super) async fn delete_expired_places(
    store: &EmbeddedBallots,
    name: &str,
) -> Result<(), Error> {
    let now = Timestamp::now().as_millisecond();
    let sql = "SELECT 1 FROM claim_period WHERE contest = ?1 AND expires <= ?2";
    let find = store.scan(DELETE_OPERATION, name, move |db, contest| {
        let has_expired = db.prepare_cached(sql)?.exists([contest, now])?;
        Ok(has_expired.then_some(contest))
    });
    let Some(contest) = find.await? else {
        return Ok(());
    };

    let mut after = VoterPeriod::default();
    loop {
        let expired = store
            .scan(DELETE_OPERATION, name, move |db, _| {
                list_expired_places(db, contest, now, after)
            })
            .await?;
        let Some(last) = expired.last() else { break };
        after = last.clone();
        let delete = store.write(DELETE_OPERATION, move |tx| {
            delete_places(tx, contest, expired)
        });
        delete.await?;
    }

    // Last, so that the next call continues after an interruption.
    let sql = "DELETE FROM claim_period WHERE contest = ?1 AND expires <= ?2";
    let delete = store.write(DELETE_OPERATION, move |tx| tx.execute(sql, [contest, now]));
    delete.await.map(drop)
}

/// Name of a voter, and a period in which the voter has places.
type VoterPeriod = (String, i64);

/// Lists the next voters after this one with places in expired periods.
fn list_expired_places(
    db: &Connection,
    contest: i64,
    now: i64,
    (voter, period): VoterPeriod,
) -> rusqlite::Result<Vec<VoterPeriod>> {
    let sql =
        "SELECT DISTINCT voter, period FROM claim WHERE contest = ?1 AND (voter, period) > (?2, ?3)
        AND period IN (SELECT period FROM claim_period WHERE contest = ?1 AND expires <= ?4)
        ORDER BY voter, period LIMIT ?5";
    let parameters = (contest, voter, period, now, MAX_DELETED_VOTERS);
    let mut select = db.prepare_cached(sql)?;
    let rows = select.query(parameters)?;
    rows.mapped(|row| row.try_into()).collect()
}

fn delete_places(
    tx: &Transaction<'_>,
    contest: i64,
    expired: Vec<VoterPeriod>,
) -> rusqlite::Result<()> {
    let sql = "DELETE FROM claim WHERE contest = ?1 AND voter = ?2 AND period = ?3";
    let mut delete = tx.prepare_cached(sql)?;
    for (voter, period) in expired {
        delete.execute((contest, voter, period))?;
    }
    ::embedded::note_erasure(tx)
}
