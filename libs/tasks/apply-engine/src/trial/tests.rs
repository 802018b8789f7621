use serde_json::{Value, json};

use super::{
    lost_labels::{find_scheduling_obstacle, replace_labels},
    policies::{extend_policy, remove_closed_egress},
    state::PlannedCopy,
};

const REQUIRED: &str = "requiredDuringSchedulingIgnoredDuringExecution";

fn list_copy_labels() -> Value {
    json!({"marea.dev/copy-of": "web", "tier": "front"})
}

fn build_workload(app: &str, spec: &Value) -> Value {
    let template = json!({"metadata": {"labels": {"app": app, "tier": "front"}}, "spec": spec});
    json!({"kind": "Deployment", "metadata": {"name": app, "namespace": "shop"}, "spec": {"template": template}})
}

fn avoid(selector: &Value) -> Value {
    json!({"affinity": {"podAntiAffinity": {REQUIRED: [{"labelSelector": selector}]}}})
}

#[test]
fn variables_and_rules_of_a_copy_need_no_label_that_it_lacks() {
    let read_label = |key: &str| json!({"valueFrom": {"fieldRef": {"fieldPath": format!("metadata.labels['{key}']")}}});
    let mut spec = avoid(&json!({"matchLabels": {"app": "web"}}));
    spec["containers"] = json!([{"env": [read_label("app"), read_label("tier")]}]);
    spec["topologySpreadConstraints"] = json!([{"labelSelector": {"matchLabels": {"app": "db"}}}]);
    let mut template = build_workload("web", &spec)["spec"]["template"].clone();
    replace_labels(&mut template, &list_copy_labels(), &[]);

    assert_eq!(
        template["metadata"]["annotations"],
        json!({"marea.dev/label-0": "web"})
    );
    let mut expected = spec;
    expected["affinity"] =
        avoid(&json!({"matchLabels": {"marea.dev/copy-of": "web"}}))["affinity"].clone();
    expected["containers"][0]["env"][0]["valueFrom"]["fieldRef"]["fieldPath"] =
        "metadata.annotations['marea.dev/label-0']".into();
    assert_eq!(template["spec"], expected);
}

#[test]
fn a_copy_is_refused_if_it_could_land_next_to_a_workload_that_its_original_avoids() {
    let is_refused = |own: &Value, other: &Value| {
        find_scheduling_obstacle(
            &build_workload("web", own),
            &list_copy_labels(),
            &[&build_workload("db", other)],
        )
        .is_some()
    };
    let select = |apps: &[&str]| {
        avoid(&json!({"matchExpressions": [{"key": "app", "operator": "In", "values": apps}]}))
    };
    assert!(!is_refused(&select(&["web"]), &select(&["db"])));
    assert!(!is_refused(&select(&["db"]), &json!({})));
    assert!(is_refused(&select(&["web", "db"]), &json!({})));
    assert!(is_refused(&json!({}), &select(&["web"])));
}

#[test]
fn a_trial_repeats_only_the_egress_that_a_tenant_may_allow() {
    let original =
        json!({"namespace": "shop", "api_version": "apps/v1", "kind": "Deployment", "name": "web"});
    let copy = json!({"original": original, "is_canary": true, "has_checks": false, "replicas": 1, "labels": list_copy_labels(), "services": {}});
    let copy: PlannedCopy = serde_json::from_value(copy).unwrap();
    let workload = build_workload("web", &json!({}));
    let copies = [(&copy, &workload)];
    let build_policy = |labels: Value, rule: &Value| json!({"metadata": {"name": "out"}, "spec": {"podSelector": {"matchLabels": labels}, "egress": [rule]}});
    let is_refused = |rule: &Value, existing: &[Value]| {
        let mut extension =
            extend_policy(&build_policy(json!({"app": "web"}), rule), &copies).remove(0);
        remove_closed_egress(&mut extension, &copies, existing).is_some()
    };
    let to_range = |range: &str| json!({"to": [{"ipBlock": {"cidr": range}}]});
    for open in [
        to_range("11.0.0.0/8"),
        json!({"to": [{"podSelector": {}}]}),
        json!({"ports": [{"port": 53}]}),
    ] {
        assert!(!is_refused(&open, &[]), "{open}");
    }
    for closed in [
        to_range("10.1.2.3/32"),
        to_range("0.0.0.0/0"),
        json!({}),
        json!({"to": [{"namespaceSelector": {}}]}),
    ] {
        assert!(is_refused(&closed, &[]), "{closed}");
        assert!(
            !is_refused(
                &closed,
                &[build_policy(json!({"marea.dev/copy-of": "web"}), &closed)]
            ),
            "{closed}"
        );
    }
}
