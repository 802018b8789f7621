//! Slots that move between masters during commands.

use std::sync::atomic::{AtomicBool, Ordering};

use contests::LedgerEntry;
use counters::{CounterStore, RedisCounterStore};
use futures::future::join_all;
use testkit::{RedisCluster, until};

use crate::contract::{LONG, entry, expected, new_set};

/// Concurrent callers apply entries, some of them twice, while the slot moves between all masters.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn counters_are_exact_after_their_slot_moved_under_load() {
    let Some(cluster) = &RedisCluster::start().await else {
        return;
    };
    const MOVES: usize = 12;
    const APPLIERS: usize = 8;
    let store = RedisCounterStore::connect(&cluster.url())
        .await
        .expect("the cluster answers");
    let set = new_set(1);
    let key = format!("{{counts:{}}}:g1", set.contest);
    let over = AtomicBool::new(false);
    let apply_until_moved = async |applier: usize| {
        let mut entries: Vec<LedgerEntry> = vec![];
        while !over.load(Ordering::Relaxed) || entries.len() < 20 {
            let batch: Vec<LedgerEntry> = (0..3).map(|n| entry(&set, 40 * n + applier)).collect();
            // Unanswered entries are applied again, as tally does.
            until("the entries are applied", LONG, || {
                store.apply_entries(&set, &batch)
            })
            .await
            .expect("they are applied");
            entries.extend(batch);
        }
        let again = until("an answer", LONG, || {
            store.apply_entries(&set, &entries[..3])
        })
        .await
        .expect("an answer");
        assert!(again.iter().all(|is_new| !is_new), "{again:?}");
        entries
    };
    let moving = async {
        for _ in 0..MOVES {
            cluster.move_slot(&key).await.expect("the slot moves");
        }
        over.store(true, Ordering::Relaxed);
    };
    let (applied, ()) = tokio::join!(join_all((0..APPLIERS).map(apply_until_moved)), moving);
    assert_eq!(
        store.read_counts(&set).await.expect("an answer"),
        expected(&applied.concat())
    );
}
