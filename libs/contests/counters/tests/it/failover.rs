//! Contest counters after a fail-over of a Redis Cluster, and with invalid data.

use counters::{CounterStore, RedisCounterStore};
use testkit::{RedisCluster, until};

use crate::contract::{LONG, apply, entry, expected, new_set};

/// A fail-over loses acknowledged writes that had not reached the replica: the counters together with the numbers, so
/// that applying the entries again restores the same counts.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn entries_lost_in_a_failover_can_be_applied_again_once() {
    let Some(cluster) = RedisCluster::start().await else {
        return;
    };
    let store = RedisCounterStore::connect(&cluster.url())
        .await
        .expect("the cluster answers");
    let set = new_set(1);
    let key = format!("{{counts:{}}}:g1", set.contest);
    let (kept, lost) = (entry(&set, 3), entry(&set, 800));
    apply(&store, std::slice::from_ref(&kept)).await;
    let master = cluster.master_of(&key).await.expect("a master");
    let replica = cluster.replica_of(master).await.expect("a replica");
    cluster.await_replica(master).await;
    let before = store.read_incarnation().await.expect("an answer");
    cluster.pause(replica);
    apply(&store, std::slice::from_ref(&lost)).await;
    cluster.kill(master);
    cluster.resume(replica);
    until("a fail-over", LONG, || async {
        let now = cluster.master_of(&key).await?;
        if now == master {
            Err("not yet".to_owned())
        } else {
            Ok(())
        }
    })
    .await
    .expect("a fail-over");
    let entries = [kept, lost];
    let again = until("it is applied", LONG, || {
        store.apply_entries(&set, &entries)
    })
    .await
    .expect("it is applied");
    assert!(!again[0], "{again:?}");
    assert_eq!(
        store.read_counts(&set).await.expect("an answer"),
        expected(&entries)
    );
    until("it is known", LONG, || async {
        let now = store.read_incarnation().await.map_err(|e| e.to_string())?;
        if now == before {
            Err("no change seen".to_owned())
        } else {
            Ok(())
        }
    })
    .await
    .expect("the fail-over is seen");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn an_invalid_counter_is_an_error_and_nothing_is_written() {
    let Some(cluster) = RedisCluster::start().await else {
        return;
    };
    let store = RedisCounterStore::connect(&cluster.url())
        .await
        .expect("the cluster answers");
    for node in 0..6 {
        cluster
            .ask(node, &["SCRIPT", "FLUSH"])
            .await
            .expect("an answer");
    }
    let set = new_set(1);
    let key = format!("{{counts:{}}}:g1", set.contest);
    let master = cluster.master_of(&key).await.expect("a master");
    cluster
        .ask(master, &["HSET", &key, "names\u{1f}key-00001", "no number"])
        .await
        .expect("an answer");
    assert!(store.apply_entries(&set, &[entry(&set, 3)]).await.is_err());
    assert_eq!(
        cluster
            .ask(master, &["HLEN", &key])
            .await
            .expect("an answer"),
        "1"
    );
    cluster
        .ask(master, &["DEL", &key])
        .await
        .expect("an answer");
    assert_eq!(apply(&store, &[entry(&set, 3)]).await, [true]);
}
