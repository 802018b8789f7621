use task_model::Problem;

use super::*;

#[test]
fn only_errors_keep_earlier_rules_in_force() {
    let show = |problem| {
        let all = ScalingOverview {
            problems: vec![problem],
            ..ScalingOverview::default()
        };
        rules_live(&all, 0, Timestamp::UNIX_EPOCH).into_string()
    };
    assert!(show(Problem::error("a", "wrong")).contains("last valid rules"));
    assert!(!show(Problem::warning("a", "unusual")).contains("last valid rules"));
}
