//! Standings that are final stay the same on every replica.

use std::sync::Arc;

use ballots::LogQuery;
use contest_records::{CatalogChange, CatalogEvent, CountSource, NameDigest, Rest};
use contests::{Gate, Standings, audit::AcceptedCount, gate::GateStep, standings::StandingsFilter};
use counters::CounterSet;
use jiff::Timestamp;
use messaging::{Message, Route, topology::VOTES};
use tally::{DeliveredBatch, TallyService};
use uuid::Uuid;

use crate::{
    flaky_log::FlakyLog,
    harness::{Harness, LONG, expect_counted},
    on_both,
};

on_both! {
    "voters: {max_ballots: 1}\n":
    a_late_ballot_is_logged_changes_nothing_and_uses_up_neither_its_id_nor_its_place,
    a_new_replica_says_final_at_once_even_if_it_can_prove_nothing,
    counters_that_lost_a_batch_show_no_other_numbers_as_final,
    a_loss_that_one_replica_finds_ends_final_on_all_and_the_lost_batch_counts_if_it_returns,
}

/// The producer of the batches of a [`Harness`].
const PRODUCER: Uuid = Uuid::from_u128(7);

async fn set_open(harness: &Harness, open: bool) -> Gate {
    let at = Timestamp::now();
    let records = harness.context.contest_records();
    let command = |gate: &mut Gate| gate.add_command(GateStep { open, at }, at);
    records
        .change_gate(&harness.contest.name, command)
        .await
        .expect("success")
        .gate
}

pub fn start_replica(harness: &Harness) -> TallyService {
    TallyService::new(&harness.context, harness.stores.clone(), &harness.config)
}

async fn count(harness: &Harness, batches: &[DeliveredBatch]) {
    expect_counted(&harness.new_counter().count_batches(batches).await);
}

pub async fn read(harness: &Harness, tally: &TallyService, gate: &Gate) -> Standings {
    let definition = Arc::new(harness.contest.clone());
    let data = testkit::until("standings", LONG, || {
        tally.read_standings_data(definition.clone(), gate)
    });
    data.await
        .expect("success")
        .rank(StandingsFilter::default())
}

pub async fn await_standings(
    harness: &Harness,
    gate: &Gate,
    is_expected: impl Fn(&Standings) -> bool,
) -> Standings {
    let found = testkit::until("the expected standings", LONG, async || {
        let standings = read(harness, &harness.tally, gate).await;
        if is_expected(&standings) {
            Ok(standings)
        } else {
            Err(format!("{standings:?}"))
        }
    });
    found.await.expect("success")
}

/// Closes the contest, and counts one ballot and a beat.
pub async fn close_with_a_ballot(harness: &Harness) -> (Gate, [DeliveredBatch; 2]) {
    let gate = set_open(harness, false).await;
    // Object storage may round its times.
    let time = Timestamp::now() + jiff::SignedDuration::from_secs(1);
    let ballot = harness.batch(&[("a", "x", None)]);
    let batches = [
        ballot,
        harness.batch_with_header(&[], |header| header.time = time),
    ];
    count(harness, &batches).await;
    (gate, batches)
}

pub async fn store_count(harness: &Harness, ballots: u64, confirmed: u64) {
    let count = AcceptedCount {
        producer: PRODUCER,
        ballots,
        confirmed,
        ballots_up_to_confirmed: ballots,
        time: Timestamp::now(),
    };
    let records = harness.context.contest_records();
    records
        .put_accepted(&harness.contest.name, &count, CountSource::Producer)
        .await
        .expect("success");
}

async fn a_late_ballot_is_logged_changes_nothing_and_uses_up_neither_its_id_nor_its_place(
    harness: Harness,
) {
    let name = &harness.contest.name;
    let (gate, counted) = close_with_a_ballot(&harness).await;
    let unconfirmed = [harness.batch(&[("b", "x", Some("bea"))])];
    let result = await_standings(&harness, &gate, |standings| standings.r#final).await;

    // Each batch may arrive any number of times.
    for batches in [
        &unconfirmed[..],
        &counted,
        &[harness.batch(&[])],
        &unconfirmed,
    ] {
        count(&harness, batches).await;
        assert_eq!(
            read(&harness, &start_replica(&harness), &gate).await,
            result
        );
        assert_eq!(read(&harness, &harness.tally, &gate).await, result);
    }

    store_count(&harness, 2, 4).await;
    let audit = harness.tally.audit(name).await.expect("success");
    assert_eq!(
        (
            audit.accepted,
            audit.received,
            audit.late,
            audit.lost,
            audit.settled
        ),
        (1, 1, 1, 0, true)
    );
    let query = LogQuery {
        limit: 10,
        ..LogQuery::default()
    };
    let rows = harness
        .stores
        .ballots
        .query_log(name, &query)
        .await
        .expect("success")
        .rows;
    let mut rows: Vec<_> = rows
        .iter()
        .map(|row| (&*row.id, row.counted, row.is_late))
        .collect();
    rows.sort_unstable();
    assert_eq!(rows, [("a", true, false), ("b", false, true)]);
    harness.expect_agreement().await;
    harness.tally.rebuild(name).await.expect("success");
    assert_eq!(read(&harness, &harness.tally, &gate).await, result);

    // The clock of this ingest is behind, so only the gate shows that the ballot is not late.
    let gate = set_open(&harness, true).await;
    let time = Timestamp::now() - jiff::SignedDuration::from_mins(10);
    let again = harness.batch_with_header(&[("b", "x", Some("bea"))], |header| header.time = time);
    count(&harness, &[again]).await;
    count(&harness, &unconfirmed).await;
    let totals = read(&harness, &start_replica(&harness), &gate).await.totals;
    assert_eq!(
        (totals.counted, totals.duplicate, totals.over_limit),
        (2, 0, 0)
    );
}

async fn a_new_replica_says_final_at_once_even_if_it_can_prove_nothing(harness: Harness) {
    let (gate, _) = close_with_a_ballot(&harness).await;
    let earlier = start_replica(&harness);
    read(&harness, &earlier, &gate).await;
    let result = await_standings(&harness, &gate, |standings| standings.r#final).await;

    // Nobody consumes this message, so no proof is possible.
    let kind = contests::batch::EVENT_TYPE;
    let message = Message::binary(
        kind,
        "1".to_owned(),
        "contests/other",
        Timestamp::now(),
        bytes::Bytes::new(),
    );
    harness
        .context
        .bus
        .publish(&Route::Queue(&VOTES), message)
        .await
        .expect("success");

    for tally in [earlier, start_replica(&harness)] {
        assert_eq!(read(&harness, &tally, &gate).await, result);
        assert!(
            tally
                .audit(&harness.contest.name)
                .await
                .expect("success")
                .settled
        );
        assert_eq!(read(&harness, &tally, &gate).await, result);
    }

    // A replica that cannot read the seal does not say that the standings are provisional.
    let log = FlakyLog::new(harness.stores.ballots.clone());
    log.refuse_calls("read_seal", "");
    let cut_off = harness.with_log(log);
    let definition = Arc::new(cut_off.contest.clone());
    assert!(
        cut_off
            .tally
            .read_standings_data(definition, &gate)
            .await
            .is_err()
    );
}

async fn counters_that_lost_a_batch_show_no_other_numbers_as_final(harness: Harness) {
    let (gate, [_, beat]) = close_with_a_ballot(&harness).await;
    let result = await_standings(&harness, &gate, |standings| standings.r#final).await;

    // As after a fail-over, and with a late beat that makes up for the number of batches.
    let contest = harness.contest.name.clone();
    let set = CounterSet {
        contest,
        generation: 1,
    };
    harness
        .stores
        .counters
        .delete_set(&set)
        .await
        .expect("success");
    count(&harness, &[beat, harness.batch(&[])]).await;
    harness
        .stores
        .counters
        .mark_filled(&set, 2)
        .await
        .expect("success");

    assert_eq!(
        read(&harness, &start_replica(&harness), &gate).await,
        result
    );
}

async fn a_loss_that_one_replica_finds_ends_final_on_all_and_the_lost_batch_counts_if_it_returns(
    harness: Harness,
) {
    let name = &harness.contest.name;
    let (gate, _) = close_with_a_ballot(&harness).await;
    let lost = harness.batch(&[("b", "x", None)]);
    await_standings(&harness, &gate, |standings| standings.r#final).await;

    store_count(&harness, 2, 3).await;
    assert_eq!(
        start_replica(&harness)
            .audit(name)
            .await
            .expect("success")
            .lost,
        1
    );
    let seal = harness
        .stores
        .ballots
        .read_seal(name)
        .await
        .expect("success")
        .expect("success");
    assert_eq!(seal.result, None);
    await_standings(&harness, &gate, |standings| {
        !standings.r#final && standings.lost == 1
    })
    .await;

    harness
        .context
        .contest_records()
        .accept_loss(name, 1)
        .await
        .expect("success");
    let result = await_standings(&harness, &gate, |standings| standings.r#final).await;
    assert_eq!((result.lost, result.loss_accepted), (1, true));
    assert_eq!(
        read(&harness, &start_replica(&harness), &gate).await,
        result
    );

    count(&harness, &[lost]).await;
    count(&harness, &[harness.batch(&[])]).await;
    let has_all = |standings: &Standings| standings.r#final && standings.totals.counted == 2;
    assert_eq!(await_standings(&harness, &gate, has_all).await.lost, 0);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_round_that_rests_as_final_without_a_seal_is_final_at_once() {
    let harness = Harness::embedded("").await;
    let (gate, _) = close_with_a_ballot(&harness).await;
    let records = harness.context.contest_records();
    let changes = records
        .find_contest_changes(&harness.contest.name)
        .await
        .expect("changes");
    let rest = Rest {
        revision: Some(harness.contest.revision()),
        gate: 1,
        closed: changes.commanded.max(Some(gate.steps[0].at)),
        batches: 2,
        retention: None,
        has_audience: false,
        is_jury: false,
        since: Timestamp::now(),
    };
    let rested = CatalogEvent::Rested(NameDigest::of(&harness.contest.name), rest);
    let catalog = records.catalog();
    catalog
        .change(|_| Some(CatalogChange::Event(rested.clone())))
        .await
        .expect("stored");

    let standings = read(&harness, &start_replica(&harness), &gate).await;
    assert_eq!((standings.r#final, standings.version), (true, 2));
}
