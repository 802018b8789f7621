use ballots::InFlightReport;
use uuid::Uuid;

use super::*;

fn report_busy(round: &str, check: u64) -> Reports {
    let report = InFlightReport {
        busy_contests: [(round.to_owned(), check)].into(),
        ..InFlightReport::default()
    };
    [(Uuid::nil(), report)].into()
}

#[test]
fn a_round_is_quiet_only_while_the_reports_prove_it() {
    let start = Instant::now();
    let at = |seconds| start + Duration::from_secs(seconds);
    let mut activity = RoundActivity::new(start);
    let steps = [
        (1, report_busy("a", 5), [1, 0]),
        (2, report_busy("a", 5), [1, 0]),
        (3, report_busy("a", 6), [3, 0]),
        (4, report_busy("b", 7), [3, 4]),
        // Nobody has read the reports for a long time.
        (90, report_busy("b", 7), [90, 90]),
        // The process has ended, perhaps with batches after its last report.
        (91, Reports::new(), [91, 91]),
    ];

    for (second, reports, expected) in steps {
        activity.add_reports(&reports, at(second));
        assert_eq!(
            ["a", "b"].map(|round| activity.find_quiet_since(round, at(second))),
            expected.map(at),
            "{second}"
        );
    }
    assert_eq!(activity.find_quiet_since("a", at(200)), at(200));
}
