//! Behaviour of contest counters that all stores share.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::Duration,
};

use contests::{
    Increment, LedgerEntry,
    definition::ContestRevision,
    standings::{Counts, Totals},
};
use counters::{CounterSlot, CounterStore, EmbeddedCounterStore, EntryOutcome, RedisCounterStore};
use embedded::Database;
use futures::future::join_all;
use jiff::{SignedDuration, Timestamp};
use testkit::{RedisCluster, until};
use uuid::Uuid;

type Store = Arc<dyn CounterStore>;

pub const LONG: Duration = Duration::from_secs(60);

pub fn slot(generation: u32) -> CounterSlot {
    CounterSlot {
        contest: Uuid::now_v7().simple().to_string(),
        generation,
        slot: 3,
    }
}

pub fn entry(slot: &CounterSlot, increments: usize) -> LedgerEntry {
    let increment = |n: usize| Increment {
        tally: "names".into(),
        key: format!("key-{n:05}"),
        amount: 2,
    };
    LedgerEntry {
        batch: Uuid::now_v7(),
        contest: slot.contest.clone(),
        revision: ContestRevision(1),
        slot: slot.slot,
        producer: Uuid::from_u128(7),
        number: 1,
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

pub fn soon() -> Timestamp {
    Timestamp::now() + SignedDuration::from_secs(60)
}

pub async fn apply(store: &dyn CounterStore, entries: &[LedgerEntry]) -> Vec<EntryOutcome> {
    store
        .apply_entries(1, entries, soon())
        .await
        .expect("an answer")
}

pub fn expected(entries: &[LedgerEntry]) -> Counts {
    let mut counts = Counts::default();
    entries.iter().for_each(|entry| counts.add_entry(entry));
    counts
}

async fn a_counter_of_best_values_keeps_its_highest_amount(store: Store) {
    let slot = slot(1);
    let best = |amount| LedgerEntry {
        increments: vec![Increment {
            tally: "^best".into(),
            key: "a".into(),
            amount,
        }],
        ..entry(&slot, 0)
    };
    for (amounts, highest) in [([-9, -7], -7), ([-8, -20], -7), ([4, 1], 4)] {
        apply(&*store, &amounts.map(best)).await;
        assert_eq!(
            store.read_counts(&slot).await.expect("an answer").counters["^best\u{1f}a"],
            highest
        );
    }
}

async fn an_entry_is_applied_once(store: Store) {
    let slot = slot(1);
    assert_eq!(store.read_version(&slot).await.expect("an answer"), 0);
    assert_eq!(
        store.read_counts(&slot).await.expect("an answer"),
        Counts::default()
    );
    let (one, two) = (entry(&slot, 3), entry(&slot, 2));
    assert_eq!(
        apply(&*store, &[one.clone(), two.clone()]).await,
        [EntryOutcome::Applied, EntryOutcome::Applied]
    );
    let again = apply(&*store, &[one.clone(), two.clone()]).await;
    assert!(
        again
            .iter()
            .all(|applied| matches!(applied, EntryOutcome::AlreadyApplied(since) if *since < LONG)),
        "{again:?}"
    );
    assert_eq!(
        store.read_counts(&slot).await.expect("an answer"),
        expected(&[one, two])
    );
    assert_eq!(store.read_version(&slot).await.expect("an answer"), 2);
}

async fn an_entry_applied_concurrently_counts_once(store: Store) {
    let slot = slot(1);
    let one = entry(&slot, 700);
    let entries = [one.clone()];
    let all = join_all((0..8).map(|_| apply(&*store, &entries))).await;
    assert!(
        all.iter()
            .flatten()
            .any(|applied| *applied == EntryOutcome::Applied)
    );
    assert_eq!(
        store.read_counts(&slot).await.expect("an answer"),
        expected(&[one])
    );
}

/// Has more counters than fit into one script call.
async fn a_large_entry_is_applied_completely(store: Store) {
    let slot = slot(1);
    let one = entry(&slot, 2_345);
    assert_eq!(
        apply(&*store, std::slice::from_ref(&one)).await,
        [EntryOutcome::Applied]
    );
    assert!(matches!(
        apply(&*store, std::slice::from_ref(&one)).await[..],
        [EntryOutcome::AlreadyApplied(_)]
    ));
    assert_eq!(
        store.read_counts(&slot).await.expect("an answer"),
        expected(&[one])
    );
}

async fn an_entry_is_not_applied_after_its_deadline(store: Store) {
    let slot = slot(1);
    let one = [entry(&slot, 1)];
    let past = Timestamp::now() - SignedDuration::from_secs(5);
    assert_eq!(
        store.apply_entries(1, &one, past).await.expect("an answer"),
        [EntryOutcome::TooLate]
    );
    assert_eq!(
        store.read_counts(&slot).await.expect("an answer"),
        Counts::default()
    );
    apply(&*store, &one).await;
    assert!(matches!(
        store.apply_entries(1, &one, past).await.expect("an answer")[..],
        [EntryOutcome::AlreadyApplied(_)]
    ));
}

async fn generations_and_slots_are_separate(store: Store) {
    let one = slot(1);
    let entries = [entry(&one, 1)];
    apply(&*store, &entries).await;
    let next = CounterSlot {
        generation: 2,
        ..one.clone()
    };
    assert_eq!(
        store.read_counts(&next).await.expect("an answer"),
        Counts::default()
    );
    assert_eq!(
        store
            .apply_entries(2, &entries, soon())
            .await
            .expect("an answer"),
        [EntryOutcome::Applied]
    );
    store.delete_slot(&one).await.expect("an answer");
    assert_eq!(
        store.read_counts(&one).await.expect("an answer"),
        Counts::default()
    );
    assert_eq!(
        store.read_counts(&next).await.expect("an answer"),
        expected(&entries)
    );
    let other = CounterSlot { slot: 4, ..next };
    assert_eq!(store.read_version(&other).await.expect("an answer"), 0);
}

async fn forgotten_entries_keep_their_counts(store: Store) {
    let slot = slot(1);
    let one = [entry(&slot, 1_100)];
    apply(&*store, &one).await;
    assert!(
        store
            .list_applied_parts(&slot, Timestamp::now() - LONG, 100)
            .await
            .expect("an answer")
            .is_empty()
    );
    let members = until("it is remembered", LONG, || async {
        let members = store
            .list_applied_parts(&slot, Timestamp::now(), 100)
            .await
            .map_err(|e| e.to_string())?;
        if members.is_empty() {
            Err("not yet".to_owned())
        } else {
            Ok(members)
        }
    });
    let members = members.await.expect("it is remembered");
    assert!(members.iter().all(|member| member.batch == one[0].batch));
    store
        .forget_parts(&slot, &members)
        .await
        .expect("an answer");
    assert!(
        store
            .list_applied_parts(&slot, Timestamp::now(), 100)
            .await
            .expect("an answer")
            .is_empty()
    );
    assert_eq!(
        store.read_counts(&slot).await.expect("an answer"),
        expected(&one)
    );
}

async fn an_entry_without_ballots_counts_as_a_batch(store: Store) {
    let slot = slot(1);
    let empty = LedgerEntry {
        ballots: 0,
        counted: 0,
        duplicate: 0,
        conflicting: 0,
        over_limit: 0,
        dead: 0,
        ..entry(&slot, 0)
    };
    apply(&*store, &[empty]).await;
    let totals = store.read_counts(&slot).await.expect("an answer").totals;
    assert_eq!(
        totals,
        Totals {
            batches: 1,
            ..Totals::default()
        }
    );
}

/// Mixes entries that share a call with large, already applied and repeated ones.
async fn many_entries_in_one_call_are_applied_once_each(store: Store) {
    let (here, there) = (slot(1), CounterSlot { slot: 4, ..slot(1) });
    let sizes = [3, 0, 480, 20, 499, 1, 500, 2, 1_200, 40];
    let entries: Vec<LedgerEntry> = sizes
        .iter()
        .flat_map(|n| [entry(&here, *n), entry(&there, *n / 2)])
        .collect();
    let early: Vec<LedgerEntry> = entries.iter().step_by(7).cloned().collect();
    assert!(
        apply(&*store, &early)
            .await
            .iter()
            .all(|applied| *applied == EntryOutcome::Applied)
    );
    let twice: Vec<LedgerEntry> = entries.iter().chain(&entries[3..6]).cloned().collect();
    let applied = apply(&*store, &twice).await;
    assert_eq!(applied.len(), twice.len());
    for (at, applied) in applied[..entries.len()].iter().enumerate() {
        let twice = (3..6).contains(&at);
        assert!(
            twice || (*applied == EntryOutcome::Applied) == (at % 7 != 0),
            "{at}: {applied:?}"
        );
    }
    for slot in [&here, &there] {
        let of: Vec<LedgerEntry> = entries
            .iter()
            .filter(|entry| entry.contest == slot.contest)
            .cloned()
            .collect();
        assert_eq!(
            store.read_counts(slot).await.expect("an answer"),
            expected(&of)
        );
        assert_eq!(
            store.read_version(slot).await.expect("an answer"),
            u64::try_from(of.len()).expect("few")
        );
    }
}

/// A sum must never cause an error, because the entry would be applied again without end.
async fn a_counter_stops_at_its_highest_value(store: Store) {
    let slot = slot(1);
    let large = |_| {
        let mut one = entry(&slot, 2);
        one.increments[0].amount = 1 << 52;
        one.increments[1].amount = -(1 << 52);
        one
    };
    let entries: Vec<LedgerEntry> = (0..5).map(large).collect();
    for one in &entries {
        assert_eq!(
            apply(&*store, std::slice::from_ref(one)).await,
            [EntryOutcome::Applied]
        );
    }
    let counts = store.read_counts(&slot).await.expect("an answer");
    let sums: Vec<i64> = counts.counters.values().copied().collect();
    assert_eq!(sums, [1 << 53, -(1 << 53)]);
    assert_eq!(counts.totals.batches, 5);
}

/// Readers that see an entry applied in part notice that the version changes later, and read again.
async fn readers_notice_that_an_entry_was_applied_only_in_part(store: Store) {
    let slot = slot(1);
    let (checks, over) = (AtomicU64::new(0), AtomicBool::new(false));
    let seen = parking_lot::Mutex::new((0, Counts::default()));
    let watching = async {
        while !over.load(Ordering::Relaxed) {
            let version = store.read_version(&slot).await.expect("an answer");
            if version != seen.lock().0 {
                let counts = store.read_counts(&slot).await.expect("an answer");
                *seen.lock() = (counts.totals.batches, counts);
            }
            checks.fetch_add(1, Ordering::Relaxed);
            // Otherwise a store that answers immediately would never let the other future run.
            tokio::task::yield_now().await;
        }
    };
    let applying = async {
        let mut all = Counts::default();
        for _ in 0..8 {
            let entry = entry(&slot, 2_345);
            all.add_entry(&entry);
            apply(&*store, &[entry]).await;
            let checked = checks.load(Ordering::Relaxed) + 2;
            until("two more checks", LONG, || async {
                if checks.load(Ordering::Relaxed) >= checked {
                    Ok(())
                } else {
                    Err("not yet")
                }
            })
            .await
            .expect("two more checks");
            assert_eq!(seen.lock().1, all);
        }
        over.store(true, Ordering::Relaxed);
    };
    futures::future::join(watching, applying).await;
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
    an_entry_is_applied_once,
    a_counter_of_best_values_keeps_its_highest_amount,
    an_entry_applied_concurrently_counts_once,
    a_large_entry_is_applied_completely,
    readers_notice_that_an_entry_was_applied_only_in_part,
    many_entries_in_one_call_are_applied_once_each,
    an_entry_is_not_applied_after_its_deadline,
    generations_and_slots_are_separate,
    forgotten_entries_keep_their_counts,
    an_entry_without_ballots_counts_as_a_batch,
    a_counter_stops_at_its_highest_value,
}
