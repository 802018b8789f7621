//! Contract of every store for ids of all kinds, compared with a plain set.

use std::{collections::HashMap, sync::Arc};

use ballots::{BallotStore, LogQuery};
use contests::BallotVerdict::{self, Conflicting, Counted, Duplicate, Late};
use futures::future::join_all;
use jiff::Timestamp;
use rand::{RngExt as _, SeedableRng as _, rngs::StdRng};
use testkit::until;
use uuid::Uuid;

use crate::batches::{LONG, TestBatch, contest, insert, read_log};

type Store = Arc<dyn BallotStore>;

const REQUEST: Uuid = Uuid::from_u128(0x0190_a1b2_c3d4_7e5f_8a6b_7c8d_0000_0000);

/// Tenant, id and content of a ballot.
type Cast = (&'static str, String, &'static str);

/// Adds a ballot whose id is generated, the text of such an id, from a file, from Kafka, or the client's own.
fn add_any_ballot(batch: TestBatch, random: &mut StdRng) -> (TestBatch, Cast) {
    let tenant = ["", "", "acme"][random.random_range(0..3)];
    let name = ["x", "x", "y"][random.random_range(0..3)];
    let number = random.random_range(505..520_u32);
    let single = Uuid::from_u128(REQUEST.as_u128() + u128::from(number));

    let id = match random.random_range(0..7) {
        0 => {
            return (
                batch.ballot_from(tenant, single, None, name, None),
                (tenant, single.to_string(), name),
            );
        }
        1 => {
            return (
                batch.indexed_ballot(tenant, REQUEST, number, name),
                (tenant, format!("{REQUEST}.{number}"), name),
            );
        }
        2 => single.to_string(),
        3 => format!("{REQUEST}.{number}"),
        4 => format!("{}.{number}", REQUEST.simple()),
        5 => format!(
            "0.{number}.{}AAAAAAAAAA",
            ["A", "B"][random.random_range(0..2)]
        ),
        _ => format!("own/{number}"),
    };
    (
        batch.ballot_from(tenant, Uuid::nil(), Some(&id), name, None),
        (tenant, id, name),
    )
}

pub async fn every_kind_of_id_counts_once_through_repeats_late_batches_and_expiry(log: Store) {
    let mut random = StdRng::seed_from_u64(103);
    let definition = contest("");
    let mut used = HashMap::<(&str, String), (&str, i64)>::new();
    let mut logged = Vec::<(Cast, bool, i64)>::new();
    let mut repeatable = Vec::<(TestBatch, Vec<BallotVerdict>)>::new();

    for time in 1..=80 {
        if random.random_bool(0.1) {
            let before = time - random.random_range(0..20);
            let limit = Timestamp::from_millisecond(before).expect("a time");
            while log.delete_expired("c", limit).await.expect("an answer") > 0 {}
            used.retain(|_, (_, time)| *time >= before);
            logged.retain(|(.., time)| *time >= before);
            repeatable.clear();
        }

        let mut batch = TestBatch::new(&definition).built_at(time);
        batch.is_late = random.random_bool(0.1);
        let mut expected = Vec::new();
        for _ in 0..random.random_range(1..25) {
            let cast;
            (batch, cast) = add_any_ballot(batch, &mut random);
            let verdict = match used.get(&(cast.0, cast.1.clone())) {
                _ if batch.is_late => Late,
                Some((name, _)) if *name == cast.2 => Duplicate,
                Some(_) => Conflicting,
                None => Counted,
            };
            if verdict == Counted {
                used.insert((cast.0, cast.1.clone()), (cast.2, time));
            }
            if [Counted, Late].contains(&verdict) {
                logged.push((cast, batch.is_late, time));
            }
            expected.push(verdict);
        }

        repeatable.push((batch, expected));
        let together = [
            repeatable.len() - 1,
            random.random_range(0..repeatable.len()),
        ]
        .map(|at| &repeatable[at]);
        let verdicts = insert(&*log, &together.map(|(batch, _)| batch)).await;
        assert_eq!(
            verdicts,
            together.map(|(_, expected)| expected.clone()),
            "at {time}"
        );
    }

    let rows = read_log(
        &*log,
        LogQuery {
            limit: 7,
            ..LogQuery::default()
        },
    )
    .await;
    let shown = rows
        .iter()
        .rev()
        .map(|row| (row.tenant.as_str(), &row.id, row.is_late));
    let expected = logged
        .iter()
        .map(|((tenant, id, _), is_late, _)| (*tenant, id, *is_late));
    assert_eq!(Vec::from_iter(shown), Vec::from_iter(expected));

    for row in rows.iter().filter(|row| row.counted) {
        let found = read_log(
            &*log,
            LogQuery {
                id: Some(row.id.clone()),
                limit: 10,
                ..LogQuery::default()
            },
        )
        .await;
        assert!(found.contains(row), "{row:?}");
        if row.tenant.is_empty() {
            assert_eq!(
                log.find_decided("c", &row.id)
                    .await
                    .expect("an answer")
                    .as_ref(),
                Some(row)
            );
        }
    }
}

pub async fn a_late_ballot_is_found_and_uses_up_neither_its_id_nor_a_place(log: Store) {
    let definition = contest("voters: {max_ballots: 1}\n");
    let create = || TestBatch::new(&definition).ballot("a", "x", Some("ana"));
    let mut late = create();
    late.is_late = true;
    assert_eq!(late.insert(&*log).await, [Late]);

    let row = log
        .find_decided("c", "a")
        .await
        .expect("an answer")
        .expect("a row");
    assert_eq!((row.counted, row.is_late), (false, true));
    assert_eq!(
        log.count_ballots("c").await.expect("an answer"),
        Default::default()
    );

    assert_eq!(create().insert(&*log).await, [Counted]);
    assert!(
        log.find_decided("c", "a")
            .await
            .expect("an answer")
            .expect("a row")
            .counted
    );
}

/// A client's own UUIDs may all begin alike, and so fill their bucket.
pub async fn more_similar_ids_than_a_bucket_holds_count_once_among_concurrent_batches(log: Store) {
    let definition = contest("");
    let id = |number: u128| Uuid::from_u128(REQUEST.as_u128() + number).to_string();
    let create = |numbers: std::ops::Range<u128>| {
        numbers.fold(TestBatch::new(&definition), |batch, number| {
            batch.ballot(&id(number), "x", None)
        })
    };

    // The bucket stays full after its ids have expired, so each of the second ones needs its own.
    for ranges in [
        [0..2_200, 1_000..3_200, 2_000..4_200],
        [4_000..4_120, 4_050..4_170, 4_080..4_200],
    ] {
        let all = ranges[0].start..ranges[2].end;
        let batches = ranges.map(create);
        let verdicts = join_all(batches.iter().map(|batch| batch.insert(&*log))).await;
        let counted = verdicts.iter().flatten().filter(|one| **one == Counted);
        assert_eq!(counted.count(), all.clone().count());
        assert_eq!(batches[1].insert(&*log).await, verdicts[1]);

        for number in [all.start, all.start.midpoint(all.end), all.end - 1] {
            let id = id(number);
            let found = until("an answer", LONG, || log.find_decided("c", &id)).await;
            assert!(found.expect("an answer").is_some());
        }

        let expire = || log.delete_expired("c", Timestamp::now());
        while until("an answer", LONG, expire).await.expect("an answer") > 0 {}
    }
}
