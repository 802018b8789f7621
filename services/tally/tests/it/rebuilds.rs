//! Counters that are partly or completely lost, and rebuilt.

use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};

use ::embedded::Database;
use ballots::embedded::EmbeddedBallots;
use counters::RedisCounterStore;
use futures::future::join;
use tally::Stores;
use testkit::{RedisCluster, until};

use crate::{
    harness::{Harness, LONG, expect_counted},
    on_both,
};

on_both! {
    "":
    a_rebuild_gives_the_same_counts,
    a_rebuild_under_load_loses_no_ballot,
    standings_never_show_counters_that_have_only_the_batches_after_a_loss,
    counters_with_a_batch_that_the_ledger_lacks_are_rebuilt,
}

async fn cast(harness: &Harness, first: usize, batches: usize) {
    for n in first..first + batches {
        let ids: Vec<String> = (0..5).map(|i| format!("{n}.{i}")).collect();
        let casts: Vec<_> = ids
            .iter()
            .map(|id| (id.as_str(), if n % 2 == 0 { "x" } else { "y" }, None))
            .collect();
        expect_counted(
            &harness
                .new_counter()
                .count_batches(&[harness.batch(&casts)])
                .await,
        );
    }
}

/// Waits for this number of counted ballots. Standings may be 25 ms old, and generations 1 s.
async fn await_counted(harness: &Harness, counted: u64) {
    until("all are counted", LONG, || async {
        let totals = harness.read_counts().await.totals;
        if totals.counted == counted {
            Ok(())
        } else {
            Err(format!("{totals:?}"))
        }
    })
    .await
    .expect("all are counted");
}

async fn a_rebuild_gives_the_same_counts(harness: Harness) {
    cast(&harness, 0, 9).await;
    let before = harness.read_counts().await;
    let rebuilt = harness
        .tally
        .rebuild(&harness.contest.name)
        .await
        .expect("rebuilt");
    assert_eq!((rebuilt.generation, rebuilt.entries), (2, 9));
    await_counted(&harness, 45).await;
    assert_eq!(harness.read_counts().await, before);
    harness.expect_agreement().await;
}

async fn a_rebuild_under_load_loses_no_ballot(harness: Harness) {
    cast(&harness, 0, 20).await;
    let (rebuilt, goes_on) = (AtomicBool::new(false), AtomicBool::new(true));
    let casting = async {
        let mut n = 20;
        while goes_on.load(Ordering::Relaxed) {
            goes_on.store(!rebuilt.load(Ordering::Relaxed), Ordering::Relaxed);
            cast(&harness, n, 1).await;
            n += 1;
        }
        n
    };
    let rebuilding = async {
        // Two concurrent rebuilds.
        let name = &harness.contest.name;
        let (one, two) = join(harness.tally.rebuild(name), harness.tally.rebuild(name)).await;
        rebuilt.store(true, Ordering::Relaxed);
        (one.expect("rebuilt"), two.expect("rebuilt"))
    };
    let (batches, _) = join(casting, rebuilding).await;
    harness.tally.sweep(true).await.expect("swept");
    await_counted(&harness, 5 * u64::try_from(batches).expect("few")).await;
    harness.expect_agreement().await;
}

async fn standings_never_show_counters_that_have_only_the_batches_after_a_loss(harness: Harness) {
    cast(&harness, 0, 9).await;
    assert_eq!(harness.read_counts().await.totals.counted, 45);

    harness.lose_counters().await;
    cast(&harness, 9, 30).await;
    assert_eq!(harness.read_counts().await.totals.counted, 195);
    harness.expect_agreement().await;
    assert_eq!(
        harness.tally.sweep(true).await.expect("swept"),
        tally::RepairResult::default()
    );
}

async fn counters_with_a_batch_that_the_ledger_lacks_are_rebuilt(harness: Harness) {
    cast(&harness, 0, 3).await;
    let before = harness.read_counts().await;

    let batch = harness.batch(&[("lost", "x", None)]);
    let batch = contests::Batch::decode(&batch.body).expect("a batch");
    let entry = contests::LedgerEntry::all_dead(&batch);
    let counters = &harness.stores.counters;
    counters
        .apply_entries(&harness.counter_set(1), &[entry])
        .await
        .expect("applied");

    assert_eq!(harness.tally.sweep(false).await.expect("swept").rebuilt, 1);
    assert_eq!(harness.read_counts().await, before);
    assert_eq!(harness.tally.sweep(false).await.expect("swept").rebuilt, 0);
}

/// First all masters lose everything, then a fail-over loses what the replica did not have.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn a_cluster_that_lost_all_counters_is_restored_from_the_ledger() {
    let Some(cluster) = RedisCluster::start().await else {
        return;
    };
    let database = Database::open_temporary().expect("a database");
    let stores = Stores {
        ballots: Arc::new(
            EmbeddedBallots::open(database.clone())
                .await
                .expect("tables"),
        ),
        counters: Arc::new(
            RedisCounterStore::connect(&cluster.url())
                .await
                .expect("it answers"),
        ),
    };
    let harness = Harness::with_stores(stores, database, "").await;
    cast(&harness, 0, 12).await;
    let before = harness.read_counts().await;
    for node in 0..6 {
        // Replicas refuse this command.
        let _ = cluster.ask(node, &["FLUSHALL"]).await;
    }
    harness.tally.sweep(true).await.expect("swept");
    await_counted(&harness, 60).await;
    assert_eq!(harness.read_counts().await, before);

    let key = format!("{{counts:{}}}:g1", harness.contest.name);
    let master = cluster.master_of(&key).await.expect("a master");
    let replica = cluster.replica_of(master).await.expect("a replica");
    cluster.pause(replica);
    cast(&harness, 12, 6).await;
    cluster.kill(master);
    cluster.resume(replica);
    until("it is swept after the fail-over", LONG, || {
        harness.tally.sweep(true)
    })
    .await
    .expect("swept");
    await_counted(&harness, 90).await;
    harness.expect_agreement().await;
}
