use jiff::Timestamp;
use scaling::RecordedDecision;
use serde_json::json;

use super::list_latest_steps;

fn decision(rule: &str, from: u32, to: u32) -> RecordedDecision {
    let workload = json!({ "kind": "Deployment", "namespace": "shop", "name": "web" });
    let decision = json!({
        "at": Timestamp::UNIX_EPOCH, "rule": rule, "workload": workload, "applied": true, "from": from, "to": to,
        "limits": { "min": 1, "max": 9 }, "metrics": [], "reason": { "cause": "metric", "text": "" },
    });
    serde_json::from_value(decision).expect("a decision")
}

#[test]
fn only_the_latest_step_of_each_rule_is_shown() {
    let decisions = [
        decision("web", 4, 4),
        decision("web", 3, 4),
        decision("mail", 1, 2),
        decision("web", 2, 3),
    ];
    let steps = list_latest_steps(decisions.to_vec());
    let shown: Vec<_> = steps
        .iter()
        .map(|one| (one.rule.as_str(), one.decision.to))
        .collect();
    assert_eq!(shown, [("web", 4), ("mail", 2)]);
}
