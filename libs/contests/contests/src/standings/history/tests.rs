use super::*;
use crate::{samples::bands, standings::RowValue};

fn row(name: &str, value: i64) -> RankingRow {
    RankingRow {
        key: vec![name.to_owned()],
        value: Some(RowValue::whole(value)),
        place: Some(1),
        ..RankingRow::default()
    }
}

fn at(second: i64) -> Timestamp {
    Timestamp::from_second(second).expect("in range")
}

#[test]
fn a_long_contest_keeps_few_samples_that_cover_all_of_it() {
    let contest = bands();
    let mut recorder = HistoryRecorder::default();
    assert_eq!(recorder.history(0.0), None);
    let day = 24 * 3_600;
    for second in (0..=day).step_by(5) {
        recorder.add(
            at(second),
            second.unsigned_abs(),
            &contest,
            &[row("a", second)],
        );
    }
    let history = recorder.history(0.2).expect("samples");
    assert!(
        (MAX_SAMPLES / 2..=MAX_SAMPLES).contains(&history.times.len()),
        "{}",
        history.times.len()
    );
    assert_eq!((history.times[0], history.times.last()), (0, Some(&day)));
    let recent = history
        .times
        .iter()
        .filter(|time| **time >= day - 300)
        .count();
    assert!(
        recent >= 10,
        "the last five minutes keep their detail: {:?}",
        history.times
    );
    assert!(history.times.is_sorted() && history.counted.is_sorted());
    let [only] = &history.rows[..] else {
        panic!("one row: {history:?}")
    };
    assert_eq!(
        (only.values.len(), only.values.last()),
        (history.times.len(), Some(&Some(day)))
    );
}

#[test]
fn the_last_sample_is_always_the_latest() {
    let contest = bands();
    let mut recorder = HistoryRecorder::default();
    for second in [0, 5, 6, 7] {
        recorder.add(
            at(second),
            second.unsigned_abs(),
            &contest,
            &[row("a", second)],
        );
    }
    assert_eq!(recorder.history(0.0).expect("samples").times, [0, 5, 7]);
}

#[test]
fn a_pause_is_a_level_line() {
    let contest = bands();
    let mut recorder = HistoryRecorder::default();
    recorder.add(at(0), 3, &contest, &[row("a", 3)]);
    recorder.end_pause(at(3_600));
    recorder.add(at(3_600), 9, &contest, &[row("a", 9)]);
    let history = recorder.history(0.0).expect("samples");
    assert_eq!(
        (history.times, history.counted),
        (vec![0, 3_595, 3_600], vec![3, 3, 9])
    );
}

#[test]
fn a_row_has_no_value_while_it_was_not_among_the_first() {
    let contest = bands();
    let mut recorder = HistoryRecorder::default();
    let eight: Vec<_> = (0..9).map(|n| row(&n.to_string(), 9 - n)).collect();
    recorder.add(at(0), 45, &contest, &eight);
    recorder.add(at(5), 55, &contest, &[row("8", 11), row("0", 9)]);
    let rows = recorder.history(0.0).expect("samples").rows;
    let values: Vec<_> = rows
        .iter()
        .map(|row| (row.key[0].as_str(), row.values.clone()))
        .collect();
    assert_eq!(
        values,
        [("8", vec![None, Some(11)]), ("0", vec![Some(9), Some(9)])]
    );
}

#[test]
fn a_row_keeps_its_line_in_another_spelling_and_leaves_the_history_when_it_is_removed() {
    let contest = bands();
    let mut recorder = HistoryRecorder::default();
    recorder.add(at(0), 2, &contest, &[row("luna", 1), row("turnip", 1)]);
    recorder.add(at(5), 4, &contest, &[row("Luna", 3), row("turnip", 1)]);
    let mut history = recorder.history(0.0).expect("samples");
    history.drop_edited_rows(&contest.remove_choice("name", "Turnip").unwrap());
    assert_eq!(
        history.rows,
        [RowHistory {
            key: vec!["Luna".into()],
            values: vec![Some(1), Some(3)]
        }]
    );
}
