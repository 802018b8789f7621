use super::*;

fn at(second: i64) -> Timestamp {
    Timestamp::from_second(1_000 + second).unwrap()
}

#[test]
fn a_gate_can_be_used_for_five_seconds_without_a_warning() {
    let warnings = GateWarnings::default();
    assert!(warnings.prevent_final(at(0), at(4)));
    assert!(!warnings.prevent_final(at(0), at(5)));
}

#[test]
fn each_warning_prolongs_that_from_the_time_when_it_was_sent() {
    let warnings = GateWarnings::default();
    warnings.record(at(3), at(4));
    warnings.record(at(7), at(8));

    assert!(warnings.prevent_final(at(0), at(12)));
    assert!(!warnings.prevent_final(at(0), at(13)));
}

#[test]
fn after_a_gap_in_the_warnings_only_a_newer_gate_can_be_used() {
    let late_first = [(at(3), at(5))];
    let late_second = [(at(3), at(4)), (at(8), at(9))];

    for confirms in [&late_first[..], &late_second] {
        let warnings = GateWarnings::default();
        for (sent, confirmed) in confirms {
            warnings.record(*sent, *confirmed);
        }
        warnings.record(at(8), at(10));

        assert!(!warnings.prevent_final(at(0), at(13)));
        assert!(warnings.prevent_final(at(6), at(13)));
    }
}
