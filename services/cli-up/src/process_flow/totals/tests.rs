use std::time::Duration;

use jiff::Timestamp;

use super::*;

const BEFORE: &str = r#"
http_requests_total{method="POST",path="/contests/{contest}/ballots",status="202"} 1000
messaging_handle_seconds_bucket{queue="marea.ballots.votes",le="0.1"} 0
messaging_handle_seconds_bucket{queue="marea.ballots.votes",le="0.5"} 900
messaging_handle_seconds_bucket{queue="marea.ballots.votes",le="+Inf"} 900
"#;
const NOW: &str = r#"
# HELP http_requests_total Requests by status, for example 202
http_requests_total{method="POST",path="/contests/{contest}/ballots",status="202"} 1490
http_requests_total{method="POST",path="/contests/{contest}/ballots",status="503"} 10
http_requests_total{method="GET",path="/readyz",status="503"} 70
messaging_deliveries_total{queue="marea.ballots.votes",outcome="handled"} 95
messaging_deliveries_total{queue="marea.ballots.votes",outcome="retried"} 5
tally_ballots_total{contest="bands",outcome="counted"} 300
tally_ballots_total{contest="bands",outcome="duplicate"} 9
tally_ballots_total{contest="olympics",outcome="counted"} 100
tally_finished_ballots_total{outcome="counted"} 350
messaging_handle_seconds_bucket{queue="marea.ballots.votes",le="0.1"} 48
messaging_handle_seconds_bucket{queue="marea.ballots.votes",le="0.5"} 950
messaging_handle_seconds_bucket{queue="marea.ballots.votes",le="+Inf"} 950
messaging_handle_seconds_bucket{queue="marea.ballots.scores",le="0.1"} 50
messaging_handle_seconds_bucket{queue="marea.ballots.scores",le="0.5"} 50
messaging_handle_seconds_bucket{queue="marea.ballots.scores",le="+Inf"} 50
"#;

#[test]
fn rates_and_percentiles_cover_only_the_time_between_two_samples() {
    let mut reading = Reading::new(Timestamp::UNIX_EPOCH, Duration::from_secs(5));
    Totals::parse(NOW).add_rates(&Totals::parse(BEFORE), &mut reading);
    Totals::parse(NOW).add_percentiles(&Totals::parse(BEFORE), &mut reading);
    let expected = [
        (Measure::Requests, "ingest", 100.0),
        (Measure::Errors, "ingest", 2.0),
        (Measure::Requests, "console", 0.0),
        (Measure::Handled, "marea.ballots.votes", 19.0),
        (Measure::Errors, "tally", 1.0),
        (Measure::Counted, BALLOTS, 70.0),
        (Measure::CountedTotal, BALLOTS, 350.0),
        (Measure::DuplicateTotal, BALLOTS, 9.0),
    ];
    for (measure, part, value) in expected {
        assert_eq!(
            reading.get(measure, part),
            Some(value),
            "{measure:?} of {part}"
        );
    }
    assert_eq!(
        reading
            .get(Measure::P99, "tally")
            .map(|seconds| (seconds * 1_000.0).round()),
        Some(300.0)
    );
    assert_eq!(reading.get(Measure::P99, "entrypoint"), None);
}
