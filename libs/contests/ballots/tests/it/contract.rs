//! Contract of every store for ballots.

use std::sync::Arc;

use ballots::{BallotStore, KeyDigest};
use contests::BallotVerdict::{Conflicting, Counted, Dead, Duplicate, OverLimit};
use futures::future::{join, join_all};
use uuid::Uuid;

use crate::batches::{TestBatch, contest, insert};

type Store = Arc<dyn BallotStore>;

pub async fn the_first_ballot_with_an_id_counts(log: Store) {
    let contest = contest("");
    let first = TestBatch::new(&contest)
        .ballot("a", "x", None)
        .ballot("b", "x", None);
    let second = TestBatch::new(&contest)
        .ballot("b", "x", None)
        .ballot("c", "x", None);
    assert_eq!(first.insert(&*log).await, [Counted, Counted]);
    assert_eq!(second.insert(&*log).await, [Duplicate, Counted]);
}

pub async fn the_same_id_twice_in_a_batch_counts_once(log: Store) {
    let batch = TestBatch::new(&contest(""))
        .ballot("a", "x", None)
        .ballot("a", "x", None)
        .ballot("a", "y", None);
    assert_eq!(batch.insert(&*log).await, [Counted, Duplicate, Conflicting]);
    assert_eq!(batch.insert(&*log).await, [Counted, Duplicate, Conflicting]);
}

/// Stores may insert several ballots with one command.
pub async fn duplicates_in_a_large_batch_do_not_count(log: Store) {
    let contest = contest("");
    TestBatch::new(&contest)
        .ballot("1", "x", None)
        .ballot("2", "other", None)
        .insert(&*log)
        .await;
    let large = (0..40).fold(TestBatch::new(&contest), |batch, id| {
        batch.ballot(&id.to_string(), "x", None)
    });
    let large = large.ballot("5", "x", None).ballot("38", "other", None);
    let mut expected = vec![Counted; 40];
    (expected[1], expected[2]) = (Duplicate, Conflicting);
    expected.extend([Duplicate, Conflicting]);
    assert_eq!(large.insert(&*log).await, expected);
    let repeated = (30..60).fold(TestBatch::new(&contest), |batch, id| {
        batch.ballot(&id.to_string(), "x", None)
    });
    assert_eq!(
        repeated.insert(&*log).await,
        [vec![Duplicate; 10], vec![Counted; 20]].concat()
    );
}

pub async fn an_id_with_different_content_conflicts(log: Store) {
    let contest = contest("");
    assert_eq!(
        TestBatch::new(&contest)
            .ballot("a", "x", None)
            .insert(&*log)
            .await,
        [Counted]
    );
    assert_eq!(
        TestBatch::new(&contest)
            .ballot("a", "y", None)
            .insert(&*log)
            .await,
        [Conflicting]
    );
    assert_eq!(
        TestBatch::new(&contest)
            .ballot("a", "x", Some("v"))
            .insert(&*log)
            .await,
        [Conflicting]
    );
    assert_eq!(
        TestBatch::new(&contest)
            .ballot("a", "x", None)
            .insert(&*log)
            .await,
        [Duplicate]
    );
}

pub async fn an_id_belongs_to_its_tenant_and_contest(log: Store) {
    let contest = contest("");
    let batch = TestBatch::new(&contest).ballot_from("one", Uuid::nil(), Some("a"), "x", None);
    let batch = batch
        .ballot_from("two", Uuid::nil(), Some("a"), "x", None)
        .ballot("a", "x", None);
    assert_eq!(batch.insert(&*log).await, [Counted, Counted, Counted]);
    let mut other = TestBatch::new(&contest).ballot("a", "x", None);
    other.header.contest = "d".to_owned();
    assert_eq!(other.insert(&*log).await, [Counted]);
}

pub async fn a_generated_id_equals_the_same_id_sent_as_text(log: Store) {
    let (contest, request) = (contest(""), Uuid::now_v7());
    let given = TestBatch::new(&contest).ballot_from("", request, None, "x", None);
    assert_eq!(given.insert(&*log).await, [Counted]);
    assert_eq!(
        TestBatch::new(&contest)
            .ballot(&request.to_string(), "x", None)
            .insert(&*log)
            .await,
        [Duplicate]
    );
    let indexed = TestBatch::new(&contest).ballot(&format!("{request}.0"), "x", None);
    assert_eq!(indexed.insert(&*log).await, [Counted]);
    // The same UUID in another spelling is another id.
    let upper = TestBatch::new(&contest).ballot(&request.to_string().to_uppercase(), "x", None);
    assert_eq!(upper.insert(&*log).await, [Counted]);
}

pub async fn a_redelivered_batch_keeps_its_verdicts(log: Store) {
    let contest = contest("voters: {max_ballots: 1}\n");
    let before = TestBatch::new(&contest).ballot("a", "x", Some("v"));
    before.insert(&*log).await;
    let batch = TestBatch::new(&contest)
        .ballot("a", "x", Some("v"))
        .ballot("b", "x", Some("v"))
        .ballot("c", "x", Some("w"));
    for _ in 0..3 {
        assert_eq!(batch.insert(&*log).await, [Duplicate, OverLimit, Counted]);
    }
    assert_eq!(before.insert(&*log).await, [Counted]);
}

pub async fn a_batch_inserted_concurrently_counts_once(log: Store) {
    let contest = contest("voters: {max_ballots: 2}\n");
    let mut batch = TestBatch::new(&contest);
    for n in 0..60 {
        batch = batch.ballot(&n.to_string(), "x", Some(&format!("v{}", n % 20)));
    }
    let all = join_all((0..4).map(|_| batch.insert(&*log))).await;
    assert_eq!(all[0].iter().filter(|v| **v == Counted).count(), 40);
    assert!(all.iter().all(|verdicts| *verdicts == all[0]), "{all:?}");
}

pub async fn invalid_ballots_are_not_logged(log: Store) {
    let contest = contest("");
    let mut batch = TestBatch::new(&contest)
        .ballot("a", "x", None)
        .ballot("b", "x", None)
        .ballot("c", "x", None);
    batch.dead = vec![1];
    assert_eq!(batch.insert(&*log).await, [Counted, Dead, Counted]);
    assert_eq!(
        TestBatch::new(&contest)
            .ballot("b", "x", None)
            .insert(&*log)
            .await,
        [Counted]
    );
    assert_eq!(log.count_ballots("c").await.expect("an answer").counted, 3);
}

pub async fn as_many_ballots_per_voter_count_as_the_contest_allows(log: Store) {
    let contest = contest("voters: {max_ballots: 2}\n");
    let batch = TestBatch::new(&contest)
        .ballot("a", "x", Some("v"))
        .ballot("b", "x", Some("v"))
        .ballot("c", "x", Some("v"));
    assert_eq!(batch.insert(&*log).await, [Counted, Counted, OverLimit]);
    // Retrying a ballot above the limit is a duplicate.
    let retry = TestBatch::new(&contest)
        .ballot("c", "x", Some("v"))
        .ballot("d", "x", None);
    assert_eq!(retry.insert(&*log).await, [Duplicate, Counted]);
    let logged = log.count_ballots("c").await.expect("an answer");
    assert_eq!((logged.counted, logged.over_limit), (3, 1));
}

pub async fn concurrent_ballots_do_not_exceed_a_voters_limit(log: Store) {
    let contest = contest("voters: {max_ballots: 3}\n");
    let batches: Vec<TestBatch> = (0..8)
        .map(|n| {
            TestBatch::new(&contest)
                .ballot(&n.to_string(), "x", Some("v"))
                .ballot(&format!("w{n}"), "x", Some("w"))
        })
        .collect();
    let verdicts = join_all(batches.iter().map(|batch| batch.insert(&*log)))
        .await
        .concat();
    assert_eq!(
        verdicts.iter().filter(|v| **v == Counted).count(),
        6,
        "{verdicts:?}"
    );
    let again = join_all(batches.iter().map(|batch| batch.insert(&*log)))
        .await
        .concat();
    assert_eq!(again, verdicts);
}

pub async fn concurrent_inserts_in_different_orders_agree_on_the_verdicts(log: Store) {
    let contest = contest("voters: {max_ballots: 3}\n");
    for round in 0..10 {
        let voter = format!("v{round}");
        let batch = |name: &str| {
            let ids = (0..4).map(|n| format!("{round}{name}{n}"));
            ids.fold(TestBatch::new(&contest), |batch, id| {
                batch.ballot(&id, "x", Some(&voter))
            })
        };
        let (one, two) = (batch("a"), batch("b"));
        let (forth, back) = join(insert(&*log, &[&one, &two]), insert(&*log, &[&two, &one])).await;
        assert!(forth.iter().eq(back.iter().rev()), "{forth:?}, {back:?}");
        assert_eq!(
            forth.concat().iter().filter(|v| **v == Counted).count(),
            3,
            "{forth:?}"
        );
    }
    let logged = log.count_ballots(&contest.name).await.expect("an answer");
    assert_eq!((logged.counted, logged.over_limit), (30, 50));
}

pub async fn a_voters_limit_restarts_in_the_next_period(log: Store) {
    let contest = contest("voters: {max_ballots: 1, every: 24h}\n");
    let day = 86_400_000;
    let start = 20_000 * day;
    let early = TestBatch::new(&contest)
        .ballot("a", "x", Some("v"))
        .built_at(start);
    let late = TestBatch::new(&contest)
        .ballot("b", "x", Some("v"))
        .built_at(start + day - 1);
    let next = TestBatch::new(&contest)
        .ballot("c", "x", Some("v"))
        .built_at(start + day);
    assert_eq!(early.insert(&*log).await, [Counted]);
    assert_eq!(late.insert(&*log).await, [OverLimit]);
    assert_eq!(next.insert(&*log).await, [Counted]);
}

pub async fn many_batches_are_inserted_in_one_call(log: Store) {
    let contest = contest("");
    let batch = |first: usize| {
        (first..first + 700).fold(TestBatch::new(&contest), |batch, n| {
            batch.ballot(&n.to_string(), "x", None)
        })
    };
    let (one, two, three) = (batch(0), batch(600), batch(5_000));
    let verdicts = insert(&*log, &[&one, &two, &three]).await;
    let counted: usize = verdicts.iter().flatten().filter(|v| **v == Counted).count();
    assert_eq!(counted, 2_000);
    assert!(verdicts[2].iter().all(|v| *v == Counted));
}

async fn register_keys(log: &Store, tally: &str, from: usize, keys: &[&str]) -> Vec<KeyDigest> {
    log.register_keys("c", tally, from, &digests(keys))
        .await
        .expect("an answer")
}

fn digests(keys: &[&str]) -> Vec<KeyDigest> {
    keys.iter().map(|key| KeyDigest::of(key)).collect()
}

pub async fn keys_of_a_tally_are_registered_once_in_order(log: Store) {
    assert_eq!(
        register_keys(&log, "t", 0, &["a", "b"]).await,
        digests(&["a", "b"])
    );
    // A caller that does not know all registered keys gets the missing ones, and registers nothing.
    assert_eq!(
        register_keys(&log, "t", 0, &["c"]).await,
        digests(&["a", "b"])
    );
    assert_eq!(register_keys(&log, "t", 2, &["c"]).await, digests(&["c"]));
    assert_eq!(register_keys(&log, "t", 3, &["d"]).await, digests(&["d"]));
    // Without keys, the call only reads.
    assert_eq!(register_keys(&log, "t", 2, &[]).await, digests(&["c", "d"]));
    assert_eq!(register_keys(&log, "t", 4, &[]).await, digests(&[]));
    assert_eq!(register_keys(&log, "t2", 0, &["a"]).await, digests(&["a"]));
    assert_eq!(
        log.register_keys("c2", "t", 0, &digests(&["b"]))
            .await
            .expect("an answer"),
        digests(&["b"])
    );
}

pub async fn keys_registered_concurrently_get_one_number_each(log: Store) {
    let names: Vec<String> = (0..40).map(|n| n.to_string()).collect();
    let all: Vec<&str> = names.iter().map(String::as_str).collect();
    let one = async |keys: Vec<&str>| {
        let mut known: Vec<KeyDigest> = vec![];
        loop {
            let new: Vec<&str> = keys
                .iter()
                .copied()
                .filter(|key| !known.contains(&KeyDigest::of(key)))
                .collect();
            if new.is_empty() {
                return known;
            }
            known.extend(register_keys(&log, "t", known.len(), &new).await);
        }
    };
    let (first, second) = join(one(all.clone()), one(all.iter().rev().copied().collect())).await;
    let (longer, shorter) = if first.len() > second.len() {
        (first, second)
    } else {
        (second, first)
    };
    assert!(longer.starts_with(&shorter), "{longer:?}, {shorter:?}");
    assert_eq!(longer.len(), 40);
}

pub async fn phones_that_ask_together_each_get_their_own_verdict(log: Store) {
    let contest = contest("voters: {max_ballots: 1}\n");
    let batch = TestBatch::new(&contest)
        .ballot("a", "x", Some("v"))
        .ballot("b", "y", Some("v"));
    let verdicts = batch.insert(&*log).await;
    log.write_entries(&[batch.entry(&verdicts)])
        .await
        .expect("written");
    let found =
        join_all(["a", "b", "unknown", "a"].map(|id| log.find_decided(&contest.name, id))).await;
    let counted: Vec<_> = found
        .into_iter()
        .map(|row| row.expect("an answer").map(|row| (row.id, row.counted)))
        .collect();
    assert_eq!(
        counted,
        [
            Some(("a".into(), true)),
            Some(("b".into(), false)),
            None,
            Some(("a".into(), true))
        ]
    );
}
