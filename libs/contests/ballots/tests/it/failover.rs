//! Ballots while the primary of a replica set changes.

use std::{
    sync::atomic::{AtomicBool, AtomicU64, Ordering},
    time::Duration,
};

use ballots::{BallotLog, Ledger, mongo::MongoBallots};
use contests::{
    BallotVerdict::{Counted, Duplicate, OverLimit},
    Definition, LedgerEntry,
};
use futures::TryStreamExt;
use testkit::{MongoReplicaSet, until};

use crate::batches::{TestBatch, contest};

const LONG: Duration = Duration::from_secs(60);

/// Logs batches until `over`, and returns their ledger entries. Each batch has a ballot that counts, one over the
/// voter's limit, and a repeated one.
async fn log_batches(
    log: &MongoBallots,
    contest: &Definition,
    logged: &AtomicU64,
    over: &AtomicBool,
) -> Vec<LedgerEntry> {
    let mut entries = Vec::new();
    while !over.load(Ordering::Relaxed) {
        let number = entries.len();
        let (voter, ids) = (
            format!("voter-{number}"),
            [format!("{number}-a"), format!("{number}-b")],
        );
        let batch = ids.iter().fold(TestBatch::new(contest), |batch, id| {
            batch.ballot(id, "x", Some(&voter))
        });
        let batch = batch.ballot("first", "x", Some("first"));
        let verdicts = batch.insert(log).await;
        assert_eq!(verdicts, [Counted, OverLimit, Duplicate], "batch {number}");
        let entry = [batch.entry(&verdicts)];
        let stored = until("an answer", LONG, || log.write_entries(&entry))
            .await
            .expect("an answer");
        assert_eq!(stored[0].entry, entry[0]);
        entries.extend(entry);
        logged.fetch_add(1, Ordering::Relaxed);
    }
    entries
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn ballots_count_once_while_primaries_are_killed_and_paused() {
    let Some(servers) = MongoReplicaSet::start(3).await else {
        return;
    };
    let log = MongoBallots::connect(&servers.url("failover"))
        .await
        .expect("the servers answer");
    let contest = contest("voters: {max_ballots: 1}\n");
    assert_eq!(
        TestBatch::new(&contest)
            .ballot("first", "x", Some("first"))
            .insert(&log)
            .await,
        [Counted]
    );
    let (logged, over) = (AtomicU64::new(0), AtomicBool::new(false));
    let await_batch = async || {
        let before = logged.load(Ordering::Relaxed);
        let batch = until("another batch", LONG, async || {
            if logged.load(Ordering::Relaxed) > before {
                Ok(())
            } else {
                Err("none was logged")
            }
        });
        batch.await.expect("the new primary accepts ballots");
    };
    let faults = async {
        await_batch().await;
        let killed = servers.kill_primary().await;
        await_batch().await;
        servers.restart(killed).await;
        let paused = servers.pause_primary().await;
        await_batch().await;
        servers.resume(paused);
        await_batch().await;
        over.store(true, Ordering::Relaxed);
    };
    let (entries, ()) = tokio::join!(log_batches(&log, &contest, &logged, &over), faults);
    let rows = log.count_ballots("c").await.expect("an answer");
    assert_eq!(
        (rows.counted, rows.over_limit),
        (entries.len() as u64 + 1, entries.len() as u64)
    );
    let stored: Vec<_> = log
        .stream_entries("c", None)
        .try_collect()
        .await
        .expect("an answer");
    assert_eq!(stored, entries);
}
