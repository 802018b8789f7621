use serde_json::json;

use super::*;

fn decision(second: i64, from: u32, to: u32) -> RecordedDecision {
    let workload = json!({"kind": "Deployment", "namespace": "shop", "name": "gateway"});
    let decision = json!({
        "at": Timestamp::from_second(second).expect("a time"), "rule": "gateway", "workload": workload, "applied": true,
        "from": from, "to": to, "limits": {"min": 2, "max": 10}, "metrics": [],
        "reason": {"cause": "metric", "text": "96 requests/s per replica, above 80"},
    });
    serde_json::from_value(decision).expect("a decision")
}

fn details(decisions: Vec<RecordedDecision>, points: serde_json::Value) -> RuleDetails {
    let rule = json!({
        "name": "demo/gateway", "mode": "active", "limits": {"min": 2, "max": 10}, "last_decision": decision(3_000, 5, 5),
        "workload": {"kind": "Deployment", "namespace": "shop", "name": "gateway"},
    });
    let series = json!([{"name": "load", "unit": "requests/s", "points": points}]);
    RuleDetails {
        page: 0,
        rule: serde_json::from_value(rule).expect("a rule"),
        decisions,
        series: serde_json::from_value(series).expect("series"),
        period: Period::Hour,
        now: Timestamp::from_second(3_600).expect("a time"),
    }
}

#[test]
fn replicas_change_in_steps_between_their_limits() {
    let page = rule(
        &details(
            vec![decision(2_700, 8, 4), decision(1_800, 6, 8)],
            json!([]),
        ),
        false,
        None,
    )
    .into_string();
    assert!(
        page.contains(r#"d="M0 200H500V100H750V300H1000V300" data-name="replicas""#),
        "{page}"
    );
    assert!(
        page.contains(r#"d="M0 0H1000V0" data-name="maximum""#),
        "{page}"
    );
    assert!(
        page.contains("Replicas: 4 to 8 replicas") && page.contains("8 → 4"),
        "{page}"
    );
}

#[test]
fn a_quiet_period_shows_the_current_number() {
    let page = rule(&details(vec![], json!([])), false, None).into_string();
    assert!(page.contains(r#"d="M0 250H1000V250""#), "{page}");
}

#[test]
fn zero_set_by_hand_is_explained_and_can_be_ended() {
    let mut details = details(vec![], json!([]));
    details.rule.manual = Some(ManualReplicas::Zero);
    let page = rule(&details, false, None).into_string();
    assert!(
        page.contains("until a person scales up") && page.contains(">Resume</button>"),
        "{page}"
    );
}

#[test]
fn the_chart_of_a_metric_without_a_name_has_its_unit_as_title() {
    let caption = |name: &str, unit: &str| {
        let mut details = details(vec![], json!([]));
        (details.series[0].name, details.series[0].unit) = (name.to_owned(), unit.to_owned());
        let page = rule(&details, false, None).into_string();
        page.rsplit("<figcaption>")
            .next()
            .and_then(|rest| rest.split("</figcaption>").next())
            .map(str::to_owned)
    };
    let expected = |text: &str| Some(text.to_owned());
    assert_eq!(
        caption("load", "requests/s"),
        expected("<strong>load</strong> <span class=\"soft\">requests/s</span>")
    );
    assert_eq!(
        caption("target", "requests/s"),
        expected("<strong>requests/s</strong>")
    );
    assert_eq!(
        caption("threshold-2", ""),
        expected("<strong>Measured value</strong>")
    );
}

#[test]
fn missing_values_are_gaps_in_a_chart() {
    let at = |second: i64| Timestamp::from_second(second).expect("a time");
    let points = json!([
        {"at": at(0), "value": 10.0}, {"at": at(900), "value": 20.0}, {"at": at(1_800), "value": null},
        {"at": at(2_700), "value": 5.0}, {"at": at(3_600), "value": 0.0},
    ]);
    let page = rule(&details(vec![], points), false, None).into_string();
    assert!(
        page.contains(r#"d="M0 250L250 0M750 375L1000 500""#),
        "{page}"
    );
}

#[test]
fn the_charts_of_a_new_rule_begin_at_its_first_measurement() {
    let at = |second: i64| Timestamp::from_second(second).expect("a time");
    let points = json!([{"at": at(3_000), "value": 10.0}, {"at": at(3_600), "value": 5.0}]);
    let page = rule(&details(vec![decision(3_300, 6, 8)], points), false, None).into_string();
    assert!(page.contains(r#"d="M0 0L1000 250""#), "{page}");
    assert!(page.contains(r#"d="M0 200H500V100H1000V100""#), "{page}");
    assert_eq!(page.matches(r#"data-start="3000""#).count(), 2, "{page}");
}

#[test]
fn the_links_of_a_tenant_s_rule_escape_its_slash() {
    let page = rule(&details(vec![], json!([])), false, None).into_string();
    assert!(
        page.contains(r#"action="/autoscaling/demo%2Fgateway/pause""#),
        "{page}"
    );
}
