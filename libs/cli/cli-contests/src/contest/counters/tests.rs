use std::collections::BTreeMap;

use super::*;

fn explain(logged: u64, in_counters: u64, expires: bool) -> String {
    let totals = |counted| {
        BTreeMap::from([
            ("counted".to_owned(), counted),
            ("over_limit".to_owned(), 0),
        ])
    };
    let result = VerifyResult {
        agrees: false,
        lost: 0,
        loss_accepted: false,
        moving: false,
        ledger: totals(5),
        counters: totals(in_counters),
        logged,
        logged_over_limit: 0,
        expires,
        differences: vec![],
        gaps: BTreeMap::new(),
    };
    format!("{:?}", explain_difference("bands", &result))
}

#[test]
fn a_rebuild_is_advised_only_if_log_and_ledger_agree() {
    let rebuild = "contest rebuild bands";
    assert!(explain(5, 4, false).contains(rebuild));
    assert!(
        explain(3, 4, true).contains(rebuild),
        "the log may have fewer ballots if they expire"
    );
    for (logged, in_counters) in [(4, 5), (6, 5), (4, 4)] {
        let text = explain(logged, in_counters, false);
        assert!(
            !text.contains(rebuild) && text.contains("audit-does-not-settle"),
            "{text}"
        );
    }
}
