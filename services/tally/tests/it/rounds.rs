//! Crashes after each step, and repeated deliveries.

use contests::LedgerEntry;
use futures::future::join_all;
use tally::DeliveredBatch;

use crate::{
    harness::{Harness, expect_counted},
    on_both,
};

on_both! {
    "voters: {max_ballots: 2}\n":
    a_crash_after_any_step_counts_once,
    a_batch_handled_concurrently_counts_once,
    ids_count_once_in_one_batch_and_in_several,
    a_voter_cannot_exceed_the_limit_with_concurrent_ballots,
    a_process_that_was_paused_does_not_count_an_entry_again,
}

async fn log_entries(harness: &Harness, delivered: &[DeliveredBatch]) -> Vec<LedgerEntry> {
    let logged = harness
        .new_counter()
        .log_ballots(delivered)
        .await
        .expect("logged");
    logged
        .into_iter()
        .map(|logged| logged.expect("it fits"))
        .collect()
}

async fn count_all(harness: &Harness, delivered: &[DeliveredBatch]) {
    let done = harness.new_counter().count_batches(delivered).await;
    expect_counted(&done);
}

async fn a_crash_after_any_step_counts_once(harness: Harness) {
    for crash_after in 0..4 {
        let id = format!("id-{crash_after}");
        let batch = [harness.batch(&[(&id, "x", None), (&id, "x", None)])];
        if crash_after >= 1 {
            let entries = log_entries(&harness, &batch).await;
            if crash_after >= 2 {
                let stored = harness
                    .new_counter()
                    .write_entries(&entries)
                    .await
                    .expect("written");
                if crash_after >= 3 {
                    harness
                        .new_counter()
                        .update_counters(stored)
                        .await
                        .expect("counted");
                }
            }
        }
        // Without an acknowledgement, the batch is delivered to another replica; here twice.
        for _ in 0..2 {
            let done = harness.new_replica().count_batches(&batch).await;
            expect_counted(&done);
        }
        assert_eq!(harness.count_votes("x").await, crash_after + 1);
        assert_eq!(
            harness.read_counts().await.totals.duplicate,
            u64::try_from(crash_after + 1).expect("small")
        );
    }
    harness.expect_agreement().await;
}

async fn a_batch_handled_concurrently_counts_once(harness: Harness) {
    let casts: Vec<(String, String)> = (0..50)
        .map(|n| (n.to_string(), format!("v{}", n % 10)))
        .collect();
    let casts: Vec<_> = casts
        .iter()
        .map(|(id, voter)| (id.as_str(), "x", Some(voter.as_str())))
        .collect();
    let batch = [harness.batch(&casts)];
    let replicas: Vec<_> = (0..4).map(|_| harness.new_replica()).collect();
    let done = join_all(replicas.iter().map(|counter| counter.count_batches(&batch)))
        .await
        .concat();
    expect_counted(&done);
    let totals = harness.read_counts().await.totals;
    assert_eq!(
        (totals.batches, totals.counted, totals.over_limit),
        (1, 20, 30)
    );
    harness.expect_agreement().await;
}

async fn ids_count_once_in_one_batch_and_in_several(harness: Harness) {
    let first = harness.batch(&[("a", "x", None), ("a", "x", None), ("b", "x", None)]);
    let retry = harness.batch(&[("a", "x", None), ("b", "y", None), ("c", "y", None)]);
    count_all(&harness, &[first.clone(), retry.clone()]).await;
    count_all(&harness, &[retry, first]).await;
    let counts = harness.read_counts().await;
    let totals = counts.totals;
    assert_eq!(
        (totals.counted, totals.duplicate, totals.conflicting),
        (3, 3, 1)
    );
    // Both batches were in one round, so either `b` may count. The sum is the same: 3 votes, and a rank of 3 for each.
    let of_tallies = counts
        .counters
        .iter()
        .filter(|(name, _)| name.starts_with(char::is_alphabetic));
    assert_eq!(of_tallies.map(|(_, amount)| amount).sum::<i64>(), 3 + 9);
    assert_eq!(totals.received(), 6);
    harness.expect_agreement().await;
}

async fn a_voter_cannot_exceed_the_limit_with_concurrent_ballots(harness: Harness) {
    let batches: Vec<_> = (0..6)
        .map(|n| [harness.batch(&[(&format!("i{n}"), "x", Some("v"))])])
        .collect();
    let replicas: Vec<_> = (0..6).map(|_| harness.new_replica()).collect();
    join_all(
        replicas
            .iter()
            .zip(&batches)
            .map(|(counter, batch)| counter.count_batches(batch)),
    )
    .await;
    let totals = harness.read_counts().await.totals;
    assert_eq!((totals.counted, totals.over_limit), (2, 4));
    for batch in &batches {
        count_all(&harness, batch).await;
    }
    assert_eq!(harness.read_counts().await.totals, totals);
    harness.expect_agreement().await;
}

/// The process was paused between ledger and counters, and a sweep has counted its entry.
async fn a_process_that_was_paused_does_not_count_an_entry_again(harness: Harness) {
    let batch = [harness.batch(&[("a", "x", None)])];
    let entries = log_entries(&harness, &batch).await;
    let stored = harness
        .new_counter()
        .write_entries(&entries)
        .await
        .expect("written");
    assert_eq!(harness.tally.sweep(true).await.expect("swept").restored, 1);
    harness
        .new_counter()
        .update_counters(stored)
        .await
        .expect("an answer");
    count_all(&harness, &batch).await;
    assert_eq!(harness.count_votes("x").await, 1);
    harness.expect_agreement().await;
}
