//! Late batches and interrupted deletions.

use contest_records::{CatalogChange, CatalogEvent, CatalogLog, NameDigest};
use tally::CountError;
use tokio_util::sync::CancellationToken;

use crate::{
    flaky_log::FlakyLog,
    harness::{Harness, Kind, LONG, expect_counted},
    on_both,
    queues::start_counting,
};

on_both! {
    "voters: {max_ballots: 2}\n":
    a_queued_batch_of_a_deleted_contest_is_dropped_with_all_that_the_contest_has_left,
    a_small_contest_is_erased_while_the_erasure_of_a_large_one_goes_on,
}

async fn vote_and_delete(harness: &Harness) {
    expect_counted(
        &harness
            .new_replica()
            .count_batches(&[harness.batch(&[("1", "x", Some("ana"))])])
            .await,
    );
    assert_eq!(harness.count_votes("x").await, 1);
    delete_contest(harness, &harness.contest.name).await;
}

async fn delete_contest(harness: &Harness, name: &str) {
    let deletion = CatalogChange::Event(CatalogEvent::Deleted(NameDigest::of(name)));
    CatalogLog::new(&harness.context.contest_records())
        .change(|_| Some(deletion.clone()))
        .await
        .expect("stored");
}

async fn wait_for_calls(log: &FlakyLog, call: &str, wanted: usize) {
    let is_called = async || {
        if log.count_calls(call) >= wanted {
            Ok(())
        } else {
            Err("not yet")
        }
    };
    testkit::until(call, LONG, is_called)
        .await
        .expect("it is called");
}

async fn expect_erased(harness: &Harness) {
    let catalog = CatalogLog::new(&harness.context.contest_records());
    let is_erased = async || {
        if catalog.read().await.expect("a catalog").has_erasures() {
            Err("not yet")
        } else {
            Ok(())
        }
    };
    testkit::until("it is erased", LONG, is_erased)
        .await
        .expect("it is erased");

    let name = &harness.contest.name;
    let ballots = &harness.stores.ballots;
    assert!(
        ballots
            .list_contests()
            .await
            .expect("a list")
            .iter()
            .all(|listed| listed.name != *name)
    );
    assert_eq!(
        ballots.count_ballots(name).await.expect("counts").counted,
        0
    );
    assert_eq!(harness.count_votes("x").await, 0);
}

async fn a_queued_batch_of_a_deleted_contest_is_dropped_with_all_that_the_contest_has_left(
    harness: Harness,
) {
    vote_and_delete(&harness).await;
    let log = FlakyLog::new(harness.stores.ballots.clone());
    let harness = harness.with_log(log.clone());

    let results = harness
        .new_counter()
        .count_batches(&[harness.batch(&[("2", "x", Some("eva"))])])
        .await;
    assert!(
        matches!(results[..], [Err(CountError::Deleted)]),
        "{results:?}"
    );
    harness.tally.sweep(false).await.expect("swept");
    assert_eq!(
        log.count_calls("delete_round"),
        0,
        "neither counting nor a sweep waits for the erasure"
    );

    let stop = CancellationToken::new();
    let counting = start_counting(&harness, &stop);
    expect_erased(&harness).await;
    stop.cancel();
    counting.await.expect("no panic");
}

async fn a_small_contest_is_erased_while_the_erasure_of_a_large_one_goes_on(harness: Harness) {
    vote_and_delete(&harness).await;
    let log = FlakyLog::new(harness.stores.ballots.clone());
    log.prolong_deletion(&harness.contest.name);
    let harness = harness.with_log(log.clone());
    let stop = CancellationToken::new();
    let counting = start_counting(&harness, &stop);
    wait_for_calls(&log, "delete_round", 1).await;

    delete_contest(&harness, "small").await;
    let catalog = CatalogLog::new(&harness.context.contest_records());
    let is_erased = async || {
        if catalog
            .read()
            .await
            .expect("a catalog")
            .is_being_erased("small")
        {
            Err("not yet")
        } else {
            Ok(())
        }
    };
    testkit::until("the small one is erased", LONG, is_erased)
        .await
        .expect("it is erased");
    assert!(catalog.last().is_being_erased(&harness.contest.name));

    log.answer_again();
    expect_erased(&harness).await;
    stop.cancel();
    counting.await.expect("no panic");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn one_replica_erases_a_contest_and_another_continues_after_its_crash() {
    let Some(harness) = Harness::new(Kind::Real, "").await else {
        return;
    };
    // More than one chunk.
    let ids: Vec<String> = (0..6_000).map(|number| format!("id-{number}")).collect();
    for ids in ids.chunks(500) {
        let casts: Vec<_> = ids.iter().map(|id| (id.as_str(), "y", None)).collect();
        expect_counted(
            &harness
                .new_counter()
                .count_batches(&[harness.batch(&casts)])
                .await,
        );
    }
    vote_and_delete(&harness).await;
    let first = FlakyLog::new(harness.stores.ballots.clone());
    let second = FlakyLog::new(harness.stores.ballots.clone());
    let stop = CancellationToken::new();

    first.block_calls("delete_round");
    let harness = harness.with_log(first.clone());
    let crashing = start_counting(&harness, &stop);
    wait_for_calls(&first, "delete_round", 1).await;

    let harness = harness.with_log(second.clone());
    let continuing = start_counting(&harness, &stop);
    wait_for_calls(&second, "set_lease", 7).await;
    assert_eq!(
        (
            first.count_calls("delete_round"),
            second.count_calls("delete_round")
        ),
        (1, 0)
    );

    crashing.abort();
    expect_erased(&harness).await;
    stop.cancel();
    continuing.await.expect("no panic");
}
