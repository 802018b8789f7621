//! Rounds of a contest whose votes were cleared.

use std::{convert::Infallible, sync::Arc};

use contests::{Gate, Round};

use crate::{
    harness::{Harness, expect_counted},
    on_both,
};

async fn a_late_batch_stays_in_its_round_and_its_voter_votes_again(harness: Harness) {
    let (name, second) = (&harness.contest.name, Round::FIRST.next());
    let late = harness.batch(&[("1", "rehearsal", Some("ana"))]);
    let start = |gate: &mut Gate| {
        gate.round = second;
        Ok::<_, Infallible>(())
    };
    let gate = harness
        .context
        .contest_records()
        .change_gate(name, start)
        .await
        .expect("a new round")
        .gate;
    let real = harness.batch_with_header(&[("1", "real", Some("ana"))], |header| {
        header.contest = second.name_log(name)
    });
    for batch in [real, late] {
        expect_counted(&harness.new_counter().count_batches(&[batch]).await);
    }
    let counts = harness
        .tally
        .read_standings_data(Arc::new(harness.contest.clone()), &gate)
        .await
        .expect("an answer")
        .counts()
        .clone();
    assert_eq!(
        (
            counts.totals.counted,
            counts.counters.get("names\u{1f}real")
        ),
        (1, Some(&1))
    );
    assert!(!counts.counters.contains_key("names\u{1f}rehearsal"));
    assert_eq!(
        (
            harness.count_votes("rehearsal").await,
            harness.count_votes("real").await
        ),
        (1, 0)
    );
}

on_both!("voters: {max_ballots: 1}\n": a_late_batch_stays_in_its_round_and_its_voter_votes_again);
