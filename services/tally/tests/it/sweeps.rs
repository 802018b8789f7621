//! Sweeps count entries after a crash or a loss, and delete expired ballots.

use futures::StreamExt;
use jiff::{SignedDuration, Timestamp};

use crate::{
    flaky_log::FlakyLog,
    harness::{Harness, LONG, expect_counted},
    on_both,
};

on_both! {
    "":
    the_sweeper_counts_the_entry_of_a_process_that_crashed_before_later_batches,
    only_a_loss_counts_as_restored_and_not_a_batch_that_the_sweep_overtakes,
}

/// Writes a batch to log and ledger, and not to the counters.
async fn crash_before_counters(harness: &Harness, batch: tally::DeliveredBatch) {
    let counter = harness.new_counter();
    let entry = counter
        .log_ballots(&[batch])
        .await
        .expect("logged")
        .remove(0);
    counter
        .write_entries(&[entry.expect("it fits")])
        .await
        .expect("written");
}

async fn the_sweeper_counts_the_entry_of_a_process_that_crashed_before_later_batches(
    harness: Harness,
) {
    let early = harness.batch(&[("a", "x", None)]);
    let later = [harness.batch(&[("b", "x", None)])];
    expect_counted(&harness.new_counter().count_batches(&later).await);
    assert_eq!(harness.tally.sweep(true).await.expect("swept").restored, 0);

    crash_before_counters(&harness, early.clone()).await;
    assert_eq!(harness.count_votes("x").await, 1);
    assert_eq!(harness.tally.sweep(true).await.expect("swept").restored, 1);
    assert_eq!(harness.count_votes("x").await, 2);

    expect_counted(&harness.new_counter().count_batches(&[early]).await);
    assert_eq!(harness.count_votes("x").await, 2);
    harness.expect_agreement().await;
}

async fn only_a_loss_counts_as_restored_and_not_a_batch_that_the_sweep_overtakes(harness: Harness) {
    crash_before_counters(&harness, harness.batch(&[("a", "x", None)])).await;
    for _ in 0..2 {
        assert_eq!(harness.tally.sweep(false).await.expect("swept").restored, 0);
        harness.expect_agreement().await;
    }

    harness.lose_counters().await;
    assert_eq!(harness.tally.sweep(false).await.expect("swept").restored, 1);
    harness.expect_agreement().await;
}

#[tokio::test]
async fn the_sweeper_deletes_old_ballots_and_the_names_of_their_voters() {
    let harness = Harness::embedded("voters: {max_ballots: 1, every: 24h}\nretention: 1d\n").await;
    let time = Timestamp::now() - SignedDuration::from_hours(40 * 24);
    let old_batch =
        |id| [harness.batch_with_header(&[(id, "x", Some("ana"))], |header| header.time = time)];
    expect_counted(&harness.new_counter().count_batches(&old_batch("a")).await);
    harness.tally.sweep(false).await.expect("swept");
    let log = harness
        .stores
        .ballots
        .count_ballots(&harness.contest.name)
        .await
        .expect("an answer");
    assert_eq!(log.counted, 0);
    expect_counted(&harness.new_counter().count_batches(&old_batch("b")).await);
    assert_eq!(
        harness.count_votes("x").await,
        2,
        "the voter has a free place again"
    );
}

#[tokio::test]
async fn a_rebuild_continues_without_its_caller_and_leftovers_are_deleted() {
    let harness = Harness::embedded("").await;
    let flaky = FlakyLog::new(harness.stores.ballots.clone());
    let harness = harness.with_log(flaky.clone());
    expect_counted(
        &harness
            .new_counter()
            .count_batches(&[harness.batch(&[("a", "x", None)])])
            .await,
    );
    flaky.block_calls("start_generation");
    let (tally, name) = (harness.tally.clone(), harness.contest.name.clone());
    let asked = tokio::spawn(async move { tally.rebuild(&name).await.map(drop) });
    let begun = || async {
        if flaky.count_calls("start_generation") == 1 {
            Ok(())
        } else {
            Err("not yet")
        }
    };
    testkit::until("the first pass", LONG, begun)
        .await
        .expect("the first pass ended");
    asked.abort();
    flaky.answer_again();
    let generation = || async {
        let known = harness
            .stores
            .ballots
            .list_contests()
            .await
            .map_err(|e| e.to_string())?;
        if known[0].generation == 2 {
            Ok(())
        } else {
            Err(format!("{known:?}"))
        }
    };
    testkit::until("the next generation", LONG, generation)
        .await
        .expect("the next generation is current");
    let counters = &harness.stores.counters;
    let over = || async {
        if counters
            .read_numbers(&harness.counter_set(1))
            .await
            .is_ok_and(|numbers| numbers.is_empty())
        {
            Ok(())
        } else {
            Err("not yet")
        }
    };
    testkit::until("the end of the rebuild without a caller", LONG, over)
        .await
        .expect("old counters are deleted");
    // A call during the last moments of the first rebuild returns its result.
    let again = || async {
        let again = harness
            .tally
            .rebuild(&harness.contest.name)
            .await
            .map_err(|e| e.to_string())?;
        if again.generation == 3 {
            Ok(again.entries)
        } else {
            Err(format!("generation {}", again.generation))
        }
    };
    assert_eq!(testkit::until("another rebuild", LONG, again).await, Ok(1));
    // Simulates a crash right after a switch of generations.
    let entry = harness
        .stores
        .ballots
        .stream_entries(&harness.contest.name, None)
        .next()
        .await;
    counters
        .apply_entries(
            &harness.counter_set(1),
            &[entry.expect("one").expect("read")],
        )
        .await
        .expect("applied");
    assert_eq!(
        counters
            .read_numbers(&harness.counter_set(1))
            .await
            .expect("read")
            .count(),
        1
    );
    for _ in 0..2 {
        harness.tally.sweep(true).await.expect("swept");
    }
    assert_eq!(
        counters
            .read_numbers(&harness.counter_set(1))
            .await
            .expect("read")
            .count(),
        0
    );
    harness.expect_agreement().await;
}
