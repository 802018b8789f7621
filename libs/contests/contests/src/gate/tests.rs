use super::*;

fn at(second: i64) -> Timestamp {
    Timestamp::from_second(second).expect("small")
}

fn period(from: Option<i64>, to: Option<i64>) -> OpenPeriod {
    OpenPeriod {
        from: from.map(at),
        to: to.map(at),
    }
}

fn states_over_time(gate: &Gate, period: OpenPeriod) -> [ContestState; 4] {
    [5, 15, 25, 35].map(|second| gate.state_at(&period, at(second)))
}

#[test]
fn a_contest_opens_and_closes_on_schedule() {
    use ContestState::{Closed, Open, Upcoming};
    let gate = Gate::default();
    assert_eq!(
        states_over_time(&gate, period(Some(10), Some(30))),
        [Upcoming, Open, Open, Closed]
    );
    assert_eq!(states_over_time(&gate, period(None, None)), [Open; 4]);
    assert_eq!(gate.state_at(&period(None, Some(30)), at(30)), Closed);
    assert_eq!(
        gate.next_change(&period(Some(10), Some(30)), at(10)),
        Some(at(30))
    );
}

#[test]
fn the_latest_command_decides() {
    use ContestState::{Closed, Open, Upcoming};
    let mut gate = Gate::default();
    gate.add_command(
        GateStep {
            open: false,
            at: at(20),
        },
        at(1),
    )
    .expect("one");
    assert_eq!(
        states_over_time(&gate, period(None, None)),
        [Open, Open, Closed, Closed]
    );
    gate.add_command(
        GateStep {
            open: true,
            at: at(10),
        },
        at(2),
    )
    .expect("one");
    assert_eq!(
        states_over_time(&gate, period(None, None)),
        [Upcoming, Open, Open, Open]
    );
    gate.add_command(
        GateStep {
            open: true,
            at: at(31),
        },
        at(3),
    )
    .expect("two");
    assert_eq!(
        states_over_time(&gate, period(Some(10), Some(30))),
        [Upcoming, Open, Open, Open]
    );
}

#[test]
fn closing_a_contest_at_its_start_keeps_it_closed() {
    let schedule = period(Some(10), None);
    let mut gate = Gate::default();
    gate.add_command(
        GateStep {
            open: false,
            at: at(2),
        },
        at(2),
    )
    .expect("one");
    assert_eq!(
        (
            gate.state_at(&schedule, at(5)),
            gate.next_opening(&schedule, at(2))
        ),
        (ContestState::Upcoming, Some(at(10)))
    );
    gate.add_command(
        GateStep {
            open: false,
            at: at(10),
        },
        at(3),
    )
    .expect("two");
    assert_eq!(states_over_time(&gate, schedule), [ContestState::Closed; 4]);
    assert_eq!(
        (
            gate.next_opening(&schedule, at(3)),
            gate.closed_since(&schedule, at(15))
        ),
        (None, Some(at(2)))
    );
}

#[test]
fn past_commands_are_dropped_and_future_ones_are_limited() {
    let mut gate = Gate::default();
    for second in 1..100 {
        gate.add_command(
            GateStep {
                open: second % 2 == 0,
                at: at(second),
            },
            at(second),
        )
        .expect("one remains");
    }
    assert_eq!(
        gate.steps,
        [GateStep {
            open: false,
            at: at(99)
        }]
    );
    let mut full = Ok(());
    for second in 200..220 {
        full = full.and(gate.add_command(
            GateStep {
                open: true,
                at: at(second),
            },
            at(100),
        ));
    }
    assert_eq!(full, Err(TooManySteps));
}

#[test]
fn the_closing_time_is_that_of_the_first_closing_command() {
    let mut gate = Gate::default();
    assert_eq!(gate.closed_since(&period(None, None), at(5)), None);
    assert_eq!(gate.closed_since(&period(Some(10), None), at(5)), None);
    assert_eq!(
        gate.closed_since(&period(Some(10), Some(30)), at(35)),
        Some(at(30))
    );
    gate.add_command(
        GateStep {
            open: false,
            at: at(20),
        },
        at(1),
    )
    .expect("one");
    assert_eq!(
        gate.closed_since(&period(Some(10), Some(30)), at(35)),
        Some(at(20))
    );
    assert_eq!(gate.closed_since(&period(Some(10), Some(30)), at(15)), None);
}

#[test]
fn a_withdrawn_contest_never_opens_and_a_closed_one_stays_closed() {
    use ContestState::{Closed, Withdrawn};
    let gate = Gate {
        withdrawn: Some(at(1)),
        ..Gate::default()
    };
    assert_eq!(
        states_over_time(&gate, period(Some(10), Some(30))),
        [Withdrawn, Withdrawn, Withdrawn, Closed]
    );
    assert_eq!(
        gate.next_change(&period(Some(10), Some(30)), at(5)),
        Some(at(30))
    );
    assert_eq!(gate.next_change(&period(Some(10), None), at(5)), None);
}

#[test]
fn only_a_command_closes_a_contest_whatever_the_end_of_its_schedule() {
    let (close, open) = (
        |second| GateStep {
            open: false,
            at: at(second),
        },
        |second| GateStep {
            open: true,
            at: at(second),
        },
    );
    let is_closed = |steps: &[GateStep]| {
        let gate = Gate {
            steps: steps.to_vec(),
            ..Gate::default()
        };
        gate.is_closed_by_command(&period(Some(10), Some(30)), at(35))
    };
    assert!(!is_closed(&[]), "the schedule may be extended");
    assert!(is_closed(&[close(20)]));
    assert!(is_closed(&[close(33)]));
    assert!(
        !is_closed(&[close(5)]),
        "the schedule opened it after the command"
    );
    assert!(
        !is_closed(&[close(33), open(50)]),
        "a later command opens it"
    );
    assert!(!is_closed(&[close(50)]), "the command is not in force yet");
}

#[test]
fn a_round_keeps_its_close_after_the_votes_are_cleared() {
    let (first, second) = (Round::FIRST, Round::FIRST.next());
    let always = period(None, None);
    let mut gate = Gate::default();
    let close = GateStep {
        open: false,
        at: at(10),
    };
    gate.add_command(close, at(10)).unwrap();
    assert_eq!(gate.find_close(first, &always, at(15)), Some(at(10)));

    gate.start_round(second, &always, at(20));
    assert_eq!(gate.find_close(second, &always, at(25)), None);
    let earlier = gate.clone().select_round(first, &always).unwrap();
    assert_eq!(earlier.find_close(first, &always, at(25)), Some(at(10)));

    // A round that is not closed ends when it is cleared.
    gate.start_round(second.next(), &always, at(30));
    assert_eq!(gate.find_close(second, &always, at(35)), Some(at(30)));

    for later in 40..60 {
        gate.start_round(gate.round.next(), &always, at(later));
    }
    assert_eq!(gate.ended_rounds.len(), 16);
    let earlier = gate.select_round(first, &always).unwrap();
    assert_eq!(earlier.find_close(first, &always, at(70)), None);
}
