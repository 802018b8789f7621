use super::*;
use crate::ContestKind;

#[test]
fn samples_are_valid_and_cover_both_kinds() {
    assert_eq!(
        all().map(|d| (d.name.clone(), d.kind)),
        [
            ("bands".into(), ContestKind::Votes),
            ("olympics".into(), ContestKind::Scores)
        ]
    );
}
