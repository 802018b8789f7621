use std::sync::Arc;

use super::*;
use crate::group_commit::Backpressure;

fn code(ended: Result<(), Refusal>) -> &'static str {
    match ended {
        Err(Refusal::Other(error)) => error.code(),
        Err(_) => "not-accepted",
        Ok(()) => "",
    }
}

#[test]
fn an_incomplete_line_is_counted_until_it_ends() {
    let backpressure = Arc::new(Backpressure::default());
    let mut line = IncompleteLine::new(IncompleteUpload::new(&backpressure));
    assert_eq!(line.take_line(), EndedLine::NotStarted);
    line.add_part(b"{\"name\"").unwrap();
    line.add_part(b":1}").unwrap();
    assert_eq!(backpressure.incomplete_bytes(), 10);
    assert_eq!(
        line.take_line(),
        EndedLine::Complete(b"{\"name\":1}".to_vec())
    );
    assert_eq!(backpressure.incomplete_bytes(), 0);
}

#[test]
fn skipped_lines_take_no_memory_and_are_limited() {
    let backpressure = Arc::new(Backpressure::default());
    let mut line = IncompleteLine::new(IncompleteUpload::new(&backpressure));
    line.add_part(&[b'x'; MAX_LINE_BYTES]).unwrap();
    assert_eq!(backpressure.incomplete_bytes(), MAX_LINE_BYTES);
    line.add_part(b"x").unwrap();
    assert_eq!(
        (backpressure.incomplete_bytes(), line.bytes.capacity()),
        (0, 0)
    );
    assert_eq!(line.take_line(), EndedLine::TooLong);
    let ended = (0..=MAX_SKIPPED_BYTES / MAX_LINE_BYTES)
        .map(|_| line.add_part(&[b'x'; MAX_LINE_BYTES]))
        .find(Result::is_err);
    assert_eq!(ended.map(code), Some("too-large"));
}

#[test]
fn a_slow_line_ends_the_stream() {
    let mut line = IncompleteLine::new(IncompleteUpload::new(&Arc::new(Backpressure::default())));
    line.add_part(b"{").unwrap();
    line.started = line
        .started
        .and_then(|started| started.checked_sub(LINE_TIMEOUT));
    assert_eq!(code(line.add_part(b" ")), "request-timeout");
}

#[test]
fn incomplete_lines_share_a_budget() {
    let backpressure = Arc::new(Backpressure::default());
    let mut lines: Vec<_> = (0..100)
        .map(|_| IncompleteLine::new(IncompleteUpload::new(&backpressure)))
        .collect();
    let refused = lines
        .iter_mut()
        .filter_map(|line| line.add_part(&[b'x'; 200 << 10]).err())
        .count();
    assert!((1..100).contains(&refused), "{refused}");
    IncompleteLine::new(IncompleteUpload::new(&backpressure))
        .add_part(b"{\"name\":1}")
        .unwrap();
}
