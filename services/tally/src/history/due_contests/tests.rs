use ballots::InFlightReport;

use super::*;

const PROCESS: Uuid = Uuid::from_u128(1);

/// Returns the report of one process, with the last check that found each contest busy.
fn reports(check: u64, busy: &[(&str, u64)]) -> Reports {
    let busy_contests = busy
        .iter()
        .map(|(name, last)| ((*name).to_owned(), *last))
        .collect();
    Reports::from([(
        PROCESS,
        InFlightReport {
            process: PROCESS,
            check,
            busy_contests,
            ..InFlightReport::default()
        },
    )])
}

fn list_changed(due: &mut DueContests, reports: &Reports) -> Vec<String> {
    due.start_sample(reports);
    let mut changed: Vec<String> = due.changed.iter().cloned().collect();
    changed.sort();
    changed
}

#[test]
fn a_contest_is_read_for_two_samples_after_any_process_had_its_batches() {
    let mut due = DueContests::default();
    assert_eq!(
        list_changed(&mut due, &reports(5, &[("a", 5), ("b", 2)])),
        ["a", "b"]
    );
    // The last batch of `a` was in flight at check 5.
    assert_eq!(
        list_changed(&mut due, &reports(9, &[("a", 5), ("b", 2)])),
        ["a", "b"]
    );
    assert_eq!(
        list_changed(&mut due, &reports(12, &[("a", 5), ("b", 2)])),
        ["a"]
    );
    assert_eq!(
        list_changed(&mut due, &reports(15, &[("a", 5), ("b", 13)])),
        ["b"]
    );
    assert_eq!(
        list_changed(&mut due, &reports(18, &[("a", 5), ("b", 13)])),
        ["b"]
    );
    assert!(list_changed(&mut due, &reports(21, &[("a", 5), ("b", 13)])).is_empty());
}

#[test]
fn a_missing_report_hides_no_contest() {
    let mut due = DueContests::default();
    for check in [5, 6, 7] {
        list_changed(&mut due, &reports(check, &[("a", 1)]));
    }
    assert!(list_changed(&mut due, &Reports::new()).is_empty());
    assert_eq!(list_changed(&mut due, &reports(9, &[("a", 8)])), ["a"]);
}

#[test]
fn a_repeated_contest_is_due_once_more() {
    let mut due = DueContests::default();
    due.repeat("a".to_owned());
    assert_eq!(list_changed(&mut due, &Reports::new()), ["a"]);
    assert!(list_changed(&mut due, &Reports::new()).is_empty());
}

#[test]
fn quiet_contests_are_read_in_turn_after_the_first_sample() {
    let names: Vec<String> = (0..1_200).map(|number| format!("c{number}")).collect();
    let mut due = DueContests::default();
    due.start_sample(&Reports::new());
    assert!(names.iter().all(|name| due.is_due(name, 1_200)));
    let mut reads = HashMap::<&str, u32>::new();
    for _ in 0..names.len() {
        due.start_sample(&Reports::new());
        let read: Vec<&String> = names
            .iter()
            .filter(|name| due.is_due(name, 1_200))
            .collect();
        assert!(read.len() < 20, "{} at once", read.len());
        read.into_iter()
            .for_each(|name| *reads.entry(name).or_default() += 1);
    }
    assert!(reads.len() == names.len() && reads.values().all(|times| *times == 1));
}
