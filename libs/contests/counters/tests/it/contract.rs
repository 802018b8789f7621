//! Behaviour of contest counters that all stores share.

use std::{
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use contests::{
    EntryNumbers, Increment, LedgerEntry,
    definition::ContestRevision,
    standings::{Counts, Totals},
};
use counters::{CounterCopy, CounterSet, CounterStore, EmbeddedCounterStore, RedisCounterStore};
use embedded::Database;
use futures::future::join_all;
use jiff::Timestamp;
use rand::{RngExt as _, SeedableRng as _, rngs::StdRng};
use testkit::RedisCluster;
use uuid::Uuid;

type Store = Arc<dyn CounterStore>;

static LAST_NUMBER: AtomicU64 = AtomicU64::new(0);

pub const LONG: Duration = Duration::from_secs(60);

pub fn new_set(generation: u32) -> CounterSet {
    CounterSet {
        contest: Uuid::now_v7().simple().to_string(),
        generation,
    }
}

pub fn entry(set: &CounterSet, increments: usize) -> LedgerEntry {
    let increment = |n: usize| Increment {
        tally: "names".into(),
        key: format!("key-{n:05}"),
        amount: 2,
    };
    LedgerEntry {
        batch: Uuid::now_v7(),
        contest: set.contest.clone(),
        revision: ContestRevision(1),
        producer: Uuid::from_u128(7),
        number: LAST_NUMBER.fetch_add(1, Ordering::Relaxed) + 1,
        cumulative: 9,
        confirmed: 0,
        last: false,
        time: Timestamp::now(),
        ballots: 9,
        counted: 4,
        duplicate: 2,
        conflicting: 1,
        over_limit: 2,
        dead: 1,
        increments: (0..increments).map(increment).collect(),
    }
}

pub async fn apply(store: &dyn CounterStore, entries: &[LedgerEntry]) -> Vec<bool> {
    let set = CounterSet {
        contest: entries[0].contest.clone(),
        generation: 1,
    };
    store.apply_entries(&set, entries).await.expect("an answer")
}

pub fn expected(entries: &[LedgerEntry]) -> Counts {
    let mut counts = Counts::default();
    entries.iter().for_each(|entry| counts.add_entry(entry));
    counts
}

async fn a_counter_of_best_values_keeps_its_highest_amount(store: Store) {
    let set = new_set(1);
    let best = |amount| LedgerEntry {
        increments: vec![Increment {
            tally: "^best".into(),
            key: "a".into(),
            amount,
        }],
        ..entry(&set, 0)
    };
    for (amounts, highest) in [([-9, -7], -7), ([-8, -20], -7), ([4, 1], 4)] {
        apply(&*store, &amounts.map(best)).await;
        assert_eq!(
            store
                .read_counts(&set)
                .await
                .expect("an answer")
                .counters
                .get("^best\u{1f}a"),
            Some(&highest)
        );
    }
}

async fn a_copy_follows_a_large_set_through_changes_and_a_loss(store: Store) {
    let set = new_set(1);
    let mut copy = CounterCopy::default();
    let mut entries = Vec::new();

    // The set is small at first. Later the copy falls further behind than Redis keeps changes.
    let steps: [&[usize]; 5] = [
        &[3],
        &[300],
        &[12_000],
        &[1, 0, 2],
        &[6_000, 7_000, 1, 13_000],
    ];
    for sizes in steps {
        for size in sizes {
            entries.push(entry(&set, *size));
            apply(&*store, &entries[entries.len() - 1..]).await;
        }
        let counts = copy.update(&*store, &set).await.expect("an answer");
        assert!(*counts == expected(&entries), "after {sizes:?}");
    }

    // The new set has as many entries as the lost one.
    store.delete_set(&set).await.expect("an answer");
    let entries = Vec::from_iter(entries.iter().map(|_| entry(&set, 400)));
    apply(&*store, &entries).await;
    let counts = copy.update(&*store, &set).await.expect("an answer");
    assert_eq!(*counts, expected(&entries));
}

async fn a_copy_that_is_read_during_writes_has_whole_entries(store: Store) {
    let set = new_set(1);
    apply(&*store, &[entry(&set, 16_000)]).await;

    let write = async {
        for _ in 0..30 {
            apply(&*store, &[entry(&set, 100)]).await;
        }
    };
    let read = async {
        for _ in 0..3 {
            let counts = store.read_counts(&set).await.expect("an answer");
            let sum: i64 = counts.counters.iter().map(|(_, amount)| amount).sum();
            assert_eq!(
                sum.unsigned_abs(),
                32_000 + 200 * (counts.totals.batches - 1)
            );
        }
    };
    tokio::join!(write, read);
}

/// Applies entries of three producers in any order, with gaps and repeats, and compares with a plain set.
async fn each_entry_is_applied_once_in_any_order(store: Store) {
    let mut random = StdRng::seed_from_u64(103);
    let set = new_set(1);
    let (mut numbers, mut counts) = (EntryNumbers::default(), Counts::default());

    for _ in 0..60 {
        let mut entries = Vec::new();
        for _ in 0..random.random_range(1..8) {
            let first = if random.random_bool(0.1) {
                (1 << 46) - 40
            } else {
                0
            };
            entries.push(LedgerEntry {
                producer: Uuid::from_u128(random.random_range(1..4)),
                number: first + random.random_range(1..=40),
                ..entry(&set, [0, 3, 499, 500, 1_201][random.random_range(0..5)])
            });
        }

        for (entry, is_new) in entries.iter().zip(apply(&*store, &entries).await) {
            assert_eq!(is_new, !numbers.contains(entry.producer, entry.number));
            if is_new {
                numbers.insert(entry.producer, entry.number..=entry.number);
                counts.add_entry(entry);
            }
        }
        assert_eq!(store.read_numbers(&set).await.expect("an answer"), numbers);
    }
    assert_eq!(store.read_counts(&set).await.expect("an answer"), counts);
}

async fn an_entry_applied_concurrently_counts_once(store: Store) {
    let set = new_set(1);
    let entries = [entry(&set, 12_345)];
    let all = join_all((0..8).map(|_| apply(&*store, &entries))).await;
    assert_eq!(all.concat().into_iter().filter(|is_new| *is_new).count(), 1);
    assert_eq!(
        store.read_counts(&set).await.expect("an answer"),
        expected(&entries)
    );
}

async fn a_set_has_a_version_only_after_it_was_filled(store: Store) {
    let set = new_set(1);
    let read_version = async || store.read_version(&set).await.expect("an answer");
    apply(&*store, &[entry(&set, 1)]).await;
    store.mark_filled(&set, 2).await.expect("an answer");
    assert_eq!(read_version().await, None);

    store.mark_filled(&set, 1).await.expect("an answer");
    apply(&*store, &[entry(&set, 1)]).await;
    assert_eq!(read_version().await, Some(2));

    store.delete_set(&set).await.expect("an answer");
    apply(&*store, &[entry(&set, 1)]).await;
    assert_eq!(read_version().await, None);
}

async fn generations_are_separate(store: Store) {
    let one = new_set(1);
    let entries = [entry(&one, 1)];
    apply(&*store, &entries).await;

    let next = CounterSet {
        generation: 2,
        ..one.clone()
    };
    assert_eq!(
        store
            .apply_entries(&next, &entries)
            .await
            .expect("an answer"),
        [true]
    );
    store.delete_set(&one).await.expect("an answer");
    assert_eq!(
        store.read_counts(&one).await.expect("an answer"),
        Counts::default()
    );
    assert!(
        store
            .read_numbers(&one)
            .await
            .expect("an answer")
            .is_empty()
    );
    assert_eq!(
        store.read_counts(&next).await.expect("an answer"),
        expected(&entries)
    );
}

async fn an_entry_without_ballots_counts_as_a_batch(store: Store) {
    let set = new_set(1);
    let empty = LedgerEntry {
        ballots: 0,
        counted: 0,
        duplicate: 0,
        conflicting: 0,
        over_limit: 0,
        dead: 0,
        ..entry(&set, 0)
    };
    apply(&*store, &[empty]).await;
    let totals = store.read_counts(&set).await.expect("an answer").totals;
    assert_eq!(
        totals,
        Totals {
            batches: 1,
            ..Totals::default()
        }
    );
}

/// A sum must never cause an error, because the entry would be applied again without end.
async fn a_counter_stops_at_its_highest_value(store: Store) {
    let set = new_set(1);
    let large = |_| {
        let mut one = entry(&set, 2);
        one.increments[0].amount = 1 << 52;
        one.increments[1].amount = -(1 << 52);
        one
    };
    let entries: Vec<LedgerEntry> = (0..5).map(large).collect();
    for one in &entries {
        assert_eq!(apply(&*store, std::slice::from_ref(one)).await, [true]);
    }
    let counts = store.read_counts(&set).await.expect("an answer");
    let sums: Vec<i64> = counts.counters.iter().map(|(_, sum)| sum).collect();
    assert_eq!(sums, [1 << 53, -(1 << 53)]);
    assert_eq!(counts.totals.batches, 5);
}

macro_rules! contract {
    ($($name:ident),+ $(,)?) => {
        mod on_embedded {
            $(#[tokio::test(flavor = "multi_thread")]
            async fn $name() {
                let database = super::Database::open_temporary().expect("a database");
                let store = super::EmbeddedCounterStore::open(database).await.expect("the tables are made");
                super::$name(std::sync::Arc::new(store)).await;
            })+
        }
        mod on_redis {
            $(#[tokio::test(flavor = "multi_thread")]
            #[ignore = "servers"]
            async fn $name() {
                let Some(cluster) = super::RedisCluster::shared().await else { return };
                let store = super::RedisCounterStore::connect(&cluster.url()).await.expect("the cluster answers");
                super::$name(std::sync::Arc::new(store)).await;
            })+
        }
    };
}

contract! {
    each_entry_is_applied_once_in_any_order,
    a_counter_of_best_values_keeps_its_highest_amount,
    an_entry_applied_concurrently_counts_once,
    a_set_has_a_version_only_after_it_was_filled,
    generations_are_separate,
    a_copy_follows_a_large_set_through_changes_and_a_loss,
    a_copy_that_is_read_during_writes_has_whole_entries,
    an_entry_without_ballots_counts_as_a_batch,
    a_counter_stops_at_its_highest_value,
}
