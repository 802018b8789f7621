//! Contract of every store for the ledger.

use std::{sync::Arc, time::Duration};

use ballots::{BallotStore, InFlightReport};
use contests::{
    BallotVerdict::{Conflicting, Counted, Dead, Duplicate, OverLimit},
    LedgerEntry,
    seal::{LastActs, Seal},
};
use futures::{StreamExt, TryStreamExt};
use uuid::Uuid;

use crate::batches::{TestBatch, contest};

type Store = Arc<dyn BallotStore>;

fn entry(number: u64) -> LedgerEntry {
    let mut batch = TestBatch::new(&contest(""))
        .ballot("a", "x", None)
        .ballot("b", "y", None);
    batch.header.number = number;
    batch.header.cumulative = 2 * number;
    batch.entry(&[Counted, Duplicate])
}

async fn write_entries(log: &Store, entries: &[LedgerEntry]) {
    // In parts, because a busy server must finish each within the time of one call.
    for part in entries.chunks(100) {
        let written = testkit::until("an answer", Duration::from_mins(1), || {
            log.write_entries(part)
        });
        written.await.expect("an answer");
    }
}

pub async fn the_first_entry_of_a_batch_is_final(log: Store) {
    let first = entry(1);
    let stored = log
        .write_entries(&[first.clone(), entry(2)])
        .await
        .expect("an answer");
    assert!(stored.iter().all(|stored| stored.is_new));
    let later = LedgerEntry {
        counted: 9,
        increments: vec![],
        ..first.clone()
    };
    let stored = log
        .write_entries(&[entry(3), later])
        .await
        .expect("an answer");
    assert_eq!((stored[0].is_new, stored[1].is_new), (true, false));
    assert_eq!(stored[1].entry, first);
}

pub async fn entries_are_sorted_by_batch(log: Store) {
    let entries: Vec<LedgerEntry> = (1..=5).map(entry).collect();
    let mut reversed = entries.clone();
    reversed.reverse();
    write_entries(&log, &reversed).await;
    let page: Vec<LedgerEntry> = log
        .stream_entries("c", None)
        .take(3)
        .try_collect()
        .await
        .expect("an answer");
    let rest: Vec<LedgerEntry> = log
        .stream_entries("c", Some(page[2].batch))
        .try_collect()
        .await
        .expect("an answer");
    let all: Vec<LedgerEntry> = page.into_iter().chain(rest).collect();
    assert_eq!(all, entries);
    assert!(log.stream_entries("other", None).next().await.is_none());
    let one = log
        .find_entry("c", entries[1].batch)
        .await
        .expect("an answer");
    assert_eq!(one.as_ref(), Some(&entries[1]));
    assert!(
        log.find_entry("other", entries[1].batch)
            .await
            .expect("an answer")
            .is_none()
    );
}

pub async fn a_deletion_that_runs_out_of_time_is_continued(log: Store) {
    TestBatch::new(&contest(""))
        .ballot("a", "x", None)
        .insert(&*log)
        .await;
    write_entries(&log, &[entry(1)]).await;

    assert!(
        !log.delete_round("c", Duration::ZERO)
            .await
            .expect("an answer")
    );
    assert_eq!(
        log.list_contests().await.expect("an answer").len(),
        1,
        "the rest can be found"
    );

    assert!(
        log.delete_round("c", Duration::MAX)
            .await
            .expect("an answer")
    );
    assert!(log.list_contests().await.expect("an answer").is_empty());
    assert!(log.stream_entries("c", None).next().await.is_none());
}

/// More entries than any store reads per page.
pub async fn many_entries_are_read_completely(log: Store) {
    let entries: Vec<LedgerEntry> = (1..=603).map(entry).collect();
    write_entries(&log, &entries).await;
    let all: Vec<LedgerEntry> = log
        .stream_entries("c", None)
        .try_collect()
        .await
        .expect("an answer");
    assert_eq!(all, entries);

    let some = log.stream_range(
        "c",
        ballots::EntryRange::Numbered(entries[0].producer, 3..=590),
    );
    assert_eq!(
        some.try_collect::<Vec<_>>().await.expect("an answer"),
        entries[2..590]
    );
}

pub async fn the_numbers_of_entries_are_listed_with_their_gaps(log: Store) {
    let mut expected = contests::EntryNumbers::default();
    for numbers in [&[][..], &[1, 2], &[5, 7, 8], &[3], &[4, 6], &[10]] {
        for number in numbers {
            write_entries(&log, &[entry(*number)]).await;
            expected.insert(Uuid::from_u128(7), *number..=*number);
        }
        assert_eq!(log.list_numbers("c").await.expect("an answer"), expected);
    }
    assert!(
        log.list_numbers("other")
            .await
            .expect("an answer")
            .is_empty()
    );
}

pub async fn a_generation_advances_once(log: Store) {
    write_entries(&log, &[entry(1)]).await;
    assert!(!log.start_generation("c", 2).await.expect("an answer"));
    assert!(log.start_generation("c", 1).await.expect("an answer"));
    assert!(!log.start_generation("c", 1).await.expect("an answer"));
    assert_eq!(
        log.list_contests().await.expect("an answer")[0].generation,
        2
    );
}

pub async fn ledger_sums_match_the_entries(log: Store) {
    assert_eq!(
        log.sum_ledger("c").await.expect("an answer").totals.batches,
        0
    );
    let five =
        |batch: TestBatch| (0..5).fold(batch, |batch, n| batch.ballot(&n.to_string(), "x", None));
    let mut one = five(TestBatch::new(&contest("")));
    one.header.confirmed = 0;
    let mut two = TestBatch::new(&contest(""));
    (
        two.header.number,
        two.header.cumulative,
        two.header.confirmed,
    ) = (2, 5, 1);
    let one = one.entry(&[Counted, Duplicate, Conflicting, OverLimit, Dead]);
    write_entries(&log, &[one.clone(), two.entry(&[])]).await;
    let sums = log.sum_ledger("c").await.expect("an answer");
    let totals = sums.totals;
    assert_eq!(
        (
            totals.batches,
            totals.counted,
            totals.duplicate,
            totals.conflicting
        ),
        (2, 1, 2, 1)
    );
    assert_eq!(
        (totals.over_limit, totals.dead, totals.received()),
        (1, 1, 4)
    );
    let [producer] = sums.producers.as_slice() else {
        panic!("{sums:?}")
    };
    assert_eq!(
        (
            producer.entries,
            producer.highest,
            producer.confirmed,
            producer.entries_confirmed
        ),
        (2, 2, 1, 1)
    );
    assert_eq!(
        (
            producer.cumulative,
            producer.ballots,
            producer.beat,
            producer.last
        ),
        (5, 5, true, false)
    );
    assert_eq!(producer.newest, one.time);
}

pub async fn ledger_sums_show_gaps(log: Store) {
    let mut last = entry(4);
    (last.last, last.confirmed) = (true, 3);
    let other = LedgerEntry {
        producer: Uuid::from_u128(8),
        ..entry(1)
    };
    write_entries(&log, &[last, entry(1), other, entry(3)]).await;
    let sums = log.sum_ledger("c").await.expect("an answer");
    let producer = &sums.producers[0];
    assert_eq!(
        (
            producer.entries,
            producer.highest,
            producer.confirmed,
            producer.entries_confirmed
        ),
        (3, 4, 3, 2)
    );
    assert_eq!(
        (
            producer.last,
            producer.beat,
            producer.cumulative,
            producer.ballots
        ),
        (true, false, 8, 6)
    );
    assert_eq!(sums.producers.len(), 2);
}

/// A store may cache sums. Entries that arrive later, even with lower numbers or in a gap, must still be included.
pub async fn ledger_sums_include_later_entries(log: Store) {
    let figures = async || {
        let sums = log.sum_ledger("c").await.expect("an answer");
        let of = |p: &contests::audit::ProducerSummary| {
            (
                p.entries,
                p.highest,
                p.entries_confirmed,
                p.cumulative,
                p.last,
            )
        };
        (
            sums.totals.counted,
            sums.producers.iter().map(of).collect::<Vec<_>>(),
        )
    };
    let confirming = |number: u64, confirmed: u64| LedgerEntry {
        confirmed,
        ..entry(number)
    };
    write_entries(&log, &[entry(1), entry(2)]).await;
    assert_eq!(figures().await, (2, vec![(2, 2, 0, 4, false)]));
    write_entries(&log, &[confirming(5, 4)]).await;
    assert_eq!(figures().await, (3, vec![(3, 5, 2, 10, false)]));
    write_entries(&log, &[confirming(3, 2)]).await;
    assert_eq!(figures().await, (4, vec![(4, 5, 3, 10, false)]));
    write_entries(&log, &[confirming(4, 2)]).await;
    assert_eq!(figures().await, (5, vec![(5, 5, 4, 10, false)]));
    let last = LedgerEntry {
        last: true,
        ..confirming(6, 5)
    };
    write_entries(
        &log,
        &[
            LedgerEntry {
                producer: Uuid::from_u128(u128::MAX - 1),
                ..entry(1)
            },
            last,
        ],
    )
    .await;
    for _ in 0..2 {
        assert_eq!(
            figures().await,
            (7, vec![(6, 6, 5, 12, true), (1, 1, 0, 2, false)])
        );
    }
}

/// Only MongoDB keeps reports, because the embedded store has a single process.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn process_reports_are_kept_until_they_are_withdrawn() {
    let Some(store) = crate::store::Store::open(crate::store::Kind::Mongo, "process-reports").await
    else {
        return;
    };
    let log = &store.log;
    let busy_since = |last| [("c".to_owned(), last)].into_iter().collect();
    let one = InFlightReport {
        process: Uuid::from_u128(1),
        check: 9,
        busy_contests: busy_since(7),
        ..InFlightReport::default()
    };
    log.publish_report(&one).await.expect("an answer");
    assert_eq!(
        log.list_reports().await.expect("an answer"),
        std::slice::from_ref(&one)
    );
    let two = InFlightReport {
        process: Uuid::from_u128(2),
        ..one.clone()
    };
    let one = InFlightReport { check: 10, ..one };
    log.publish_report(&one).await.expect("an answer");
    log.publish_report(&two).await.expect("an answer");
    let mut all = log.list_reports().await.expect("an answer");
    all.sort_by_key(|report| report.process);
    assert_eq!(all, [one.clone(), two.clone()]);
    log.withdraw_report(one.process).await.expect("an answer");
    assert_eq!(
        log.list_reports().await.expect("an answer"),
        std::slice::from_ref(&two)
    );
    assert!(!two.was_busy("c", 8) && two.was_busy("c", 7) && !two.was_busy("d", 0));
}

pub async fn a_seal_replaces_only_the_expected_one_and_is_deleted_with_its_round(log: Store) {
    let first = Seal::new(LastActs::default(), jiff::Timestamp::now());
    let second = Seal {
        awaited: [(Uuid::now_v7(), 3)].into(),
        ..first.clone()
    };
    let steps = [
        (Some(&first), &second, None),
        (None, &first, Some(&first)),
        (None, &second, Some(&first)),
        (Some(&second), &second, Some(&first)),
        (Some(&first), &second, Some(&second)),
        (Some(&second), &first, Some(&first)),
    ];
    for (old, new, expected) in steps {
        log.replace_seal("sealed", old, new)
            .await
            .expect("an answer");
        assert_eq!(
            log.read_seal("sealed").await.expect("an answer").as_ref(),
            expected
        );
    }

    assert_eq!(log.read_seal("other").await.expect("an answer"), None);
    assert!(
        log.delete_round("sealed", Duration::MAX)
            .await
            .expect("an answer")
    );
    assert_eq!(log.read_seal("sealed").await.expect("an answer"), None);
}
