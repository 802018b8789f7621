//! Sweeps count entries after a crash, let the counters forget durable ones, and do not skip late ones.

use counters::CounterSlot;
use futures::StreamExt;
use jiff::{SignedDuration, Timestamp};
use tally::TallyService;

use crate::{
    flaky_log::FlakyLog,
    harness::{Harness, LONG, expect_counted},
    on_both,
};

on_both! {
    "":
    the_sweeper_counts_entries_of_crashed_processes,
    a_batch_with_a_durable_entry_is_only_acknowledged,
    the_sweeper_does_not_skip_late_entries,
    only_a_loss_counts_as_restored_and_not_a_batch_that_the_sweep_overtakes,
}

async fn the_sweeper_counts_entries_of_crashed_processes(harness: Harness) {
    let batch = [harness.batch(&[("a", "x", None)])];
    let entry = harness
        .new_counter()
        .log_ballots(&batch)
        .await
        .expect("logged")
        .remove(0)
        .expect("it fits");
    harness
        .new_counter()
        .write_entries(&[entry])
        .await
        .expect("written");
    assert_eq!(harness.count_votes("x").await, 0);
    let swept = harness.tally.sweep(true).await.expect("swept");
    assert_eq!(swept.restored, 1);
    testkit::until("it is counted", LONG, || async {
        let votes = harness.count_votes("x").await;
        if votes == 1 { Ok(()) } else { Err(votes) }
    })
    .await
    .expect("it is counted");
}

async fn only_a_loss_counts_as_restored_and_not_a_batch_that_the_sweep_overtakes(harness: Harness) {
    let tally = TallyService::new(
        &harness.context,
        harness.stores.clone(),
        &tally::Config::default(),
    );
    let batch = [harness.batch(&[("a", "x", None)])];
    let entry = harness
        .new_counter()
        .log_ballots(&batch)
        .await
        .expect("logged")
        .remove(0)
        .expect("it fits");
    let slot = CounterSlot {
        contest: entry.contest.clone(),
        generation: 1,
        slot: entry.slot,
    };
    harness
        .new_counter()
        .write_entries(&[entry])
        .await
        .expect("written");
    for _ in 0..2 {
        assert_eq!(tally.sweep(false).await.expect("swept").restored, 0);
        assert_eq!(harness.count_votes("x").await, 1);
    }

    harness
        .stores
        .counters
        .delete_slot(&slot)
        .await
        .expect("deleted");
    assert_eq!(tally.sweep(false).await.expect("swept").restored, 1);

    // A new process has not seen the counters decrease, but the entry is too old to be on its way.
    let config = tally::Config {
        settle_seconds: 2,
        ..tally::Config::default()
    };
    testkit::until("a new process reports the loss", LONG, async || {
        harness
            .stores
            .counters
            .delete_slot(&slot)
            .await
            .expect("deleted");
        let swept = TallyService::new(&harness.context, harness.stores.clone(), &config)
            .sweep(false)
            .await;
        if swept.as_ref().is_ok_and(|swept| swept.restored == 1) {
            Ok(())
        } else {
            Err(format!("{swept:?}"))
        }
    })
    .await
    .expect("it reports the loss");
}

async fn wait_until_forgotten(tally: &TallyService) {
    testkit::until("it is settled and forgotten", LONG, || async {
        let swept = tally.sweep(true).await.map_err(|e| e.to_string())?;
        if swept.forgotten > 0 {
            Ok(())
        } else {
            Err(format!("{swept:?}"))
        }
    })
    .await
    .expect("it is settled and forgotten");
}

async fn a_batch_with_a_durable_entry_is_only_acknowledged(harness: Harness) {
    let batch = [harness.batch(&[("a", "x", None)])];
    expect_counted(&harness.new_counter().count_batches(&batch).await);
    wait_until_forgotten(&harness.tally).await;
    expect_counted(&harness.new_counter().count_batches(&batch).await);
    assert_eq!(harness.count_votes("x").await, 1);
    assert_eq!(harness.tally.sweep(true).await.expect("swept").restored, 0);
}

/// A process was paused between log and ledger until all later batches were durable.
async fn the_sweeper_does_not_skip_late_entries(harness: Harness) {
    let late = [harness.batch(&[("late", "x", None)])];
    let entry = harness
        .new_counter()
        .log_ballots(&late)
        .await
        .expect("logged")
        .remove(0)
        .expect("it fits");
    expect_counted(
        &harness
            .new_counter()
            .count_batches(&[harness.batch(&[("b", "x", None)])])
            .await,
    );
    wait_until_forgotten(&harness.tally).await;
    harness
        .new_counter()
        .write_entries(&[entry])
        .await
        .expect("written");
    // Only a sweep can count the entry, because the batch is not redelivered.
    assert_eq!(harness.tally.sweep(true).await.expect("swept").restored, 1);
    testkit::until("both count", LONG, || async {
        let votes = harness.count_votes("x").await;
        if votes == 2 { Ok(()) } else { Err(votes) }
    })
    .await
    .expect("both count");
    harness.expect_agreement().await;
}

#[tokio::test]
async fn a_contest_is_swept_although_it_cannot_be_compared() {
    let harness = Harness::embedded("").await;
    let flaky = FlakyLog::new(harness.stores.ballots.clone());
    let harness = harness.with_log(flaky.clone());
    let batch = [harness.batch(&[("a", "x", None)])];
    let entry = harness
        .new_counter()
        .log_ballots(&batch)
        .await
        .expect("logged")
        .remove(0)
        .expect("it fits");
    harness
        .new_counter()
        .write_entries(&[entry])
        .await
        .expect("written");
    flaky.refuse_calls("count_durable_entries", "");
    assert!(
        harness.tally.sweep(true).await.is_err(),
        "the failed comparison is reported"
    );
    assert_eq!(harness.read_counts().await.totals.counted, 1);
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
    let slot = |generation| CounterSlot {
        contest: harness.contest.name.clone(),
        generation,
        slot: 1,
    };
    let counters = &harness.stores.counters;
    let over = || async {
        if counters.read_version(&slot(1)).await.is_ok_and(|n| n == 0) {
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
        .stream_entries_by_durable_generation(&harness.contest.name, 0, Timestamp::MAX)
        .next()
        .await;
    counters
        .apply_entries(1, &[entry.expect("one").expect("read")], Timestamp::MAX)
        .await
        .expect("applied");
    assert_eq!(counters.read_version(&slot(1)).await.expect("read"), 1);
    for _ in 0..2 {
        harness.tally.sweep(true).await.expect("swept");
    }
    assert_eq!(counters.read_version(&slot(1)).await.expect("read"), 0);
    harness.expect_agreement().await;
}
