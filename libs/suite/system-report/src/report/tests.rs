use super::*;

fn measure(values: &[(Measure, &str, f64)]) -> Flow {
    let mut reading = Reading::new(Timestamp::UNIX_EPOCH, Duration::from_secs(5));
    values
        .iter()
        .for_each(|(measure, part, value)| reading.set(*measure, part, *value));
    build_report(&[reading], Installation::default())
}

#[test]
fn without_readings_every_figure_is_unknown() {
    let flow = build_report(&[], Installation::default());
    assert_eq!(
        (flow.measured, flow.dead_letters, flow.ballots),
        (None, None, BallotFlow::default())
    );
    for service in &flow.services {
        assert_eq!(
            (service.replicas, service.load(), service.work_per_second()),
            (None, None, None),
            "{service:?}"
        );
    }
    assert!(
        flow.stores.iter().all(|store| store.answers.is_none()) && flow.findings.is_empty(),
        "{flow:?}"
    );
}

#[test]
fn the_groups_of_ballot_queues_add_up_except_those_that_were_never_used() {
    let flow = measure(&[
        (Measure::Depth, "tally", 70.0),
        (Measure::Depth, "marea.ballots.votes", 60.0),
        (Measure::Handled, "marea.ballots.votes", 10.0),
        (Measure::Growth, "marea.ballots.votes", 4.0),
        (Measure::Depth, "marea.ballots.scores", 10.0),
        (Measure::Handled, "marea.ballots.scores", 2.0),
        (Measure::Growth, "marea.ballots.scores", -2.5),
        (Measure::Handled, "marea.ballots.losers", 0.0),
    ]);
    let names: Vec<_> = flow
        .queues
        .iter()
        .map(|queue| queue.name.as_str())
        .collect();
    assert_eq!(names, ["marea.ballots.scores", "marea.ballots.votes"]);
    let expected = QueueFigures {
        depth: Some(70),
        in_per_second: Some(14.0),
        out_per_second: Some(12.0),
    };
    assert_eq!(
        flow.find_service("tally").and_then(|tally| tally.queue),
        Some(expected)
    );
}
