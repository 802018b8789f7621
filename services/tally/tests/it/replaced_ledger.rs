//! Entries that are written just as MongoDB's database is replaced, and whose batches are never delivered again.

use std::sync::Arc;

use ballots::mongo::MongoBallots;
use testkit::Mongo;
use uuid::Uuid;

use crate::harness::{Harness, expect_counted};

async fn count_audited_batches(harness: &Harness) -> u64 {
    harness
        .stores
        .ballots
        .sum_ledger(&harness.contest.name)
        .await
        .expect("summed")
        .totals
        .batches
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn the_audit_sees_every_entry_that_the_counters_have() {
    let Some(mongo) = Mongo::shared().await else {
        return;
    };
    let database = format!("replaced-{}", Uuid::now_v7().simple());
    let url = mongo.url(&database);
    let harness = Harness::embedded("")
        .await
        .with_log(Arc::new(MongoBallots::connect(&url).await.unwrap()));
    expect_counted(
        &harness
            .new_counter()
            .count_batches(&[harness.batch(&[("a", "x", None)])])
            .await,
    );

    // The writer notices the replacement only after its write.
    let batch = [harness.batch(&[("b", "x", None)])];
    let entry = harness
        .new_counter()
        .log_ballots(&batch)
        .await
        .unwrap()
        .remove(0)
        .unwrap();
    mongo.drop_database(&database).await;
    assert!(
        harness
            .stores
            .ballots
            .write_entries(&[entry])
            .await
            .is_err()
    );
    assert_eq!(count_audited_batches(&harness).await, 1);

    // So does the next process, if the writer is killed at that moment.
    let harness = harness.with_log(Arc::new(MongoBallots::connect(&url).await.unwrap()));
    assert_eq!(count_audited_batches(&harness).await, 1);
}
