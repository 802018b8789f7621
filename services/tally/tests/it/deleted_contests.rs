//! Late batches and interrupted deletions.

use contest_records::{CatalogChange, CatalogEvent, CatalogLog, NameDigest};
use tally::CountError;

use crate::{
    harness::{Harness, expect_counted},
    on_both,
};

on_both! {
    "voters: {max_ballots: 2}\n":
    a_queued_batch_of_a_deleted_contest_is_dropped_with_all_that_the_contest_has_left,
}

async fn a_queued_batch_of_a_deleted_contest_is_dropped_with_all_that_the_contest_has_left(harness: Harness) {
    let name = &harness.contest.name;
    expect_counted(&harness.new_counter().count_batches(&[harness.batch(&[("1", "x", Some("ana"))])]).await);
    assert_eq!(harness.count_votes("x").await, 1);
    let deletion = CatalogChange::Event(CatalogEvent::Deleted(NameDigest::of(name)));
    CatalogLog::new(&harness.context.contest_records()).change(|_| Some(deletion.clone())).await.expect("stored");

    let late = [harness.batch(&[("2", "x", Some("eva"))])];
    let results = harness.new_replica().count_batches(&late).await;
    assert!(matches!(results[..], [Err(CountError::Deleted)]), "{results:?}");
    let ballots = &harness.stores.ballots;
    assert!(ballots.list_contests().await.expect("a list").iter().all(|listed| listed.name != *name));
    assert_eq!(ballots.count_ballots(name).await.expect("counts").counted, 0);
    assert_eq!(harness.count_votes("x").await, 0);
}
