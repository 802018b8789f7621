//! Limit of keys per tally.

use contests::{Definition, ledger::OTHERS_KEY};
use futures::future::join_all;
use tally::BatchCounter;

use crate::{
    harness::{Cast, Harness, LONG, expect_counted},
    on_both,
};

on_both! {
    "":
    ballots_with_keys_over_the_limit_count_as_others,
    replicas_agree_on_the_keys_and_a_rebuild_keeps_them,
    the_limit_of_keys_can_change_and_existing_keys_stay,
    existing_rows_keep_counting_after_a_tally_gets_a_limit,
}

impl Harness {
    /// Limits the keys of the tally `names`.
    pub async fn with_keys(mut self, max_keys: usize) -> Self {
        let mut value: serde_json::Value =
            serde_json::from_str(self.contest.canonical_json()).expect("JSON");
        value["tallies"]["names"]["max_keys"] = max_keys.into();
        self.contest = Definition::parse(&value.to_string()).expect("a contest");
        self.context
            .contest_records()
            .put_definition(&self.contest)
            .await
            .expect("stored");
        self
    }

    /// Lists the values of the field `name`.
    async fn with_names(mut self, names: &[&str]) -> Self {
        let mut value: serde_json::Value =
            serde_json::from_str(self.contest.canonical_json()).expect("JSON");
        value["fields"]["name"]["values"] = names.into();
        self.contest = Definition::parse(&value.to_string()).expect("a contest");
        self.context
            .contest_records()
            .put_definition(&self.contest)
            .await
            .expect("stored");
        self
    }

    async fn count_casts(&self, counter: &BatchCounter, casts: &[Cast<'_>]) {
        let done = counter.count_batches(&[self.batch(casts)]).await;
        expect_counted(&done);
    }

    /// Returns a tally's counters by key.
    pub async fn read_tally(&self, tally: &str) -> Vec<(String, i64)> {
        let prefix = format!("{tally}\u{1f}");
        let counts = self.read_counts().await.counters;
        counts
            .iter()
            .filter_map(|(name, value)| Some((name.strip_prefix(&prefix)?.to_owned(), value)))
            .collect()
    }
}

pub fn pairs(expected: &[(&str, i64)]) -> Vec<(String, i64)> {
    let mut pairs: Vec<_> = expected
        .iter()
        .map(|(key, value)| ((*key).to_owned(), *value))
        .collect();
    pairs.sort();
    pairs
}

async fn ballots_with_keys_over_the_limit_count_as_others(harness: Harness) {
    let harness = harness.with_keys(2).await;
    let counter = harness.new_counter();
    harness
        .count_casts(
            &counter,
            &[
                ("1", "a", None),
                ("2", "b", None),
                ("3", "c", None),
                ("4", "c", None),
            ],
        )
        .await;
    harness
        .count_casts(
            &counter,
            &[("5", "d", None), ("6", "a", None), ("6", "e", None)],
        )
        .await;
    // A new process reads the registered keys from the log.
    harness
        .count_casts(
            &harness.new_replica(),
            &[("7", "f", None), ("8", "b", None)],
        )
        .await;
    assert_eq!(
        harness.read_tally("names").await,
        pairs(&[("a", 2), ("b", 2), (OTHERS_KEY, 4)])
    );
    // Each tally has its own keys, even with the same field.
    assert_eq!(harness.read_tally("sums").await.len(), 5);
    let totals = harness.read_counts().await.totals;
    assert_eq!(
        (totals.counted, totals.duplicate, totals.received()),
        (8, 1, 9)
    );
    harness.expect_agreement().await;
}

async fn replicas_agree_on_the_keys_and_a_rebuild_keeps_them(harness: Harness) {
    let harness = harness.with_keys(30).await;
    let replicas = [
        harness.new_counter(),
        harness.new_replica(),
        harness.new_replica(),
    ];
    let batches: Vec<_> = (0..9)
        .map(|n| {
            let casts: Vec<(String, String)> = (0..20)
                .map(|i| (format!("{n}-{i}"), format!("{}", (n * 7 + i * 3) % 60)))
                .collect();
            let casts: Vec<Cast<'_>> = casts
                .iter()
                .map(|(id, name)| (id.as_str(), name.as_str(), None))
                .collect();
            harness.batch(&casts)
        })
        .collect();
    // All replicas handle every batch.
    let all = batches
        .iter()
        .flat_map(|batch| replicas.iter().map(move |counter| (counter, batch)));
    let done =
        join_all(all.map(|(counter, batch)| counter.count_batches(std::slice::from_ref(batch))))
            .await;
    expect_counted(&done.concat());
    let names = harness.read_tally("names").await;
    assert_eq!(
        (
            names.len(),
            names.iter().map(|(_, votes)| votes).sum::<i64>()
        ),
        (31, 180),
        "{names:?}"
    );
    harness
        .tally
        .rebuild(&harness.contest.name)
        .await
        .expect("rebuilt");
    let same = testkit::until("the same counts", LONG, || async {
        let rebuilt = harness.read_tally("names").await;
        if rebuilt == names {
            Ok(())
        } else {
            Err(format!("{rebuilt:?} instead of {names:?}"))
        }
    });
    same.await.expect("a rebuild gives the same");
    harness.expect_agreement().await;
}

async fn the_limit_of_keys_can_change_and_existing_keys_stay(harness: Harness) {
    let harness = harness.with_keys(3).await;
    let counter = harness.new_counter();
    harness
        .count_casts(
            &counter,
            &[("1", "a", None), ("2", "b", None), ("3", "c", None)],
        )
        .await;
    let harness = harness.with_keys(2).await;
    harness
        .count_casts(&counter, &[("6", "c", None), ("7", "e", None)])
        .await;
    assert_eq!(
        harness.read_tally("names").await,
        pairs(&[("a", 1), ("b", 1), ("c", 2), (OTHERS_KEY, 1)])
    );
    harness.expect_agreement().await;
}

async fn existing_rows_keep_counting_after_a_tally_gets_a_limit(harness: Harness) {
    let harness = harness.with_names(&["Luna", "Más", "Siempre"]).await;
    let (first, second) = (harness.new_counter(), harness.new_replica());
    harness
        .count_casts(&first, &[("1", "Luna", None), ("2", "Más", None)])
        .await;
    harness
        .count_casts(&second, &[("3", "Siempre", None)])
        .await;
    harness
        .count_casts(&first, &[("7", "Luna", None), ("8", "Siempre", None)])
        .await;
    let harness = harness.with_keys(2).await;
    harness
        .count_casts(&first, &[("4", "Siempre", None), ("5", "Más", None)])
        .await;
    harness
        .count_casts(&harness.new_replica(), &[("6", "Luna", None)])
        .await;
    assert_eq!(
        harness.read_tally("names").await,
        pairs(&[("Luna", 3), ("Más", 2), ("Siempre", 3)])
    );
    harness.expect_agreement().await;
}
