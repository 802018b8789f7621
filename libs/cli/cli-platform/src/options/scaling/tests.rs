use jiff::SignedDuration;

use super::*;

#[test]
fn a_pause_ends_at_a_time_or_after_a_length_of_time() {
    assert_eq!(
        parse_end("2026-12-01T01:00:00+01:00"),
        Ok("2026-12-01T00:00:00Z".parse().expect("a time"))
    );
    let left = parse_end("2h")
        .expect("a time")
        .duration_since(Timestamp::now());
    assert!(
        (SignedDuration::from_mins(119)..=SignedDuration::from_hours(2)).contains(&left),
        "{left:?}"
    );
    for text in ["18:00", "18:00:00", "2026-12-01", "120", "soon"] {
        let error = parse_end(text).expect_err("not a time");
        assert!(
            error.contains("2026-12-01T18:00:00Z")
                && error.ends_with("a length of time such as 2h"),
            "{error}"
        );
    }
}
