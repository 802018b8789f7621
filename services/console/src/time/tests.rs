use super::*;

#[test]
fn an_age_has_its_largest_unit() {
    let age = |seconds| format_length(SignedDuration::from_secs(seconds)).replace('\u{a0}', " ");
    assert_eq!(
        [0, 59, 60, 119, 3_599].map(age),
        ["0 s", "59 s", "1 min", "1 min", "59 min"]
    );
    assert_eq!(
        [3_600, 86_399, 86_400, 172_800].map(age),
        ["1 h", "23 h", "1 day", "2 days"]
    );
}
