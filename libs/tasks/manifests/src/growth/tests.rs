use serde_json::json;
use task_model::{ExtraKind, record::RenderedObject};

use super::*;
use crate::annotations::ROLE;

fn compare(earlier: &[Value], next: &[Value]) -> Vec<String> {
    let render = |objects: &[Value]| {
        let place = |manifest: &Value| RenderedObject {
            manifest: manifest.clone(),
            file: String::new(),
            document: 0,
            line: 0,
        };
        let extra_kinds = ["RayCluster", "PodMonitor"].map(|kind| ExtraKind {
            name: "things.example.org".parse().expect("a name"),
            kind: kind.to_owned(),
            api_versions: vec![],
            cluster_scoped: false,
        });
        Rendered {
            objects: objects.iter().map(place).collect(),
            extra_kinds: extra_kinds.into(),
            ..Rendered::default()
        }
    };
    list_growth(&render(earlier), &render(next))
}

fn describe(kind: &str, name: &str, image: &str, cpu: &str) -> Value {
    let container = json!({"image": image, "resources": {"requests": {"cpu": cpu}}});
    json!({"kind": kind, "metadata": {"name": name}, "spec": {"template": {"spec": {"containers": [container]}}}})
}

fn change(mut object: Value, field: &str, value: Value) -> Value {
    object["spec"][field] = value;
    object
}

#[test]
fn a_server_may_change_move_and_shrink_but_not_grow() {
    let web = || describe("Deployment", "web", "web:1", "300m");
    let more = ["its pods may request more CPU"];
    let split = [
        describe("StatefulSet", "a", "web:2", "100m"),
        describe("Deployment", "b", "web:2", "200m"),
    ];
    assert_eq!(compare(&[web()], &split), [""; 0]);
    assert_eq!(
        compare(&[web()], &[describe("Deployment", "web", "web:1", "301m")]),
        more
    );
    assert_eq!(
        compare(&[web()], &[change(web(), "replicas", json!(2))]),
        more
    );

    let autoscaler = |max| json!({"kind": "HorizontalPodAutoscaler", "spec": {"scaleTargetRef": {"name": "web"}, "maxReplicas": max}});
    assert_eq!(
        compare(&[web(), autoscaler(5)], &[web(), autoscaler(4)]),
        [""; 0]
    );
    assert_eq!(
        compare(&[web(), autoscaler(5)], &[web(), autoscaler(6)]),
        more
    );
    let unbounded = json!({"kind": "ScaledObject", "spec": {"scaleTargetRef": {"name": "web"}}});
    assert_eq!(compare(&[web(), autoscaler(99)], &[web(), unbounded]), more);
    let rules = |max| {
        let text = format!(
            "rules:\n- workload: {{name: web}}\n  replicas: {{max: 2}}\n  schedule: [{{max: {max}}}]\n"
        );
        json!({"kind": "ConfigMap", "metadata": {"labels": {SCALING_RULES: "true"}}, "data": {"rules.yaml": text}})
    };
    assert_eq!(
        compare(&[web(), autoscaler(5)], &[web(), rules(5)]),
        [""; 0]
    );
    assert_eq!(compare(&[web(), autoscaler(5)], &[web(), rules(6)]), more);
}

#[test]
fn a_job_may_only_stay_as_it_is_unless_it_is_a_check() {
    let job = |image| describe("Job", "sum", image, "1");
    assert_eq!(compare(&[job("a")], &[job("a")]), [""; 0]);
    assert_eq!(compare(&[], &[job("a")]), ["Job/sum would start new pods"]);
    assert_eq!(
        compare(&[job("a")], &[job("b")]),
        ["Job/sum would run again, because it has changed"]
    );
    let check = |image, cpu| {
        let mut job = describe("Job", "test", image, cpu);
        job["metadata"]["annotations"][ROLE] = json!("check");
        job
    };
    assert_eq!(compare(&[check("a", "1")], &[check("b", "1")]), [""; 0]);
    assert_eq!(
        compare(&[check("a", "1")], &[check("a", "2")]),
        ["Job/test requests more"]
    );
    let renamed = compare(&[describe("Job", "test", "a", "1")], &[check("a", "1")]);
    assert_eq!(
        renamed,
        ["Job/test would run again, because it has changed"]
    );
    for (field, reason) in [
        ("activeDeadlineSeconds", "may run longer"),
        ("completions", "requests more"),
    ] {
        let [old, new] = [60, 61].map(|amount| [change(check("a", "1"), field, json!(amount))]);
        assert_eq!(compare(&old, &new), [format!("Job/test {reason}")]);
    }
}

#[test]
fn a_cron_job_may_get_another_image_and_be_suspended() {
    let cron = |image| describe("CronJob", "report", image, "1");
    let suspended = || change(cron("a"), "suspend", json!(true));
    assert_eq!(compare(&[cron("a")], &[cron("b")]), [""; 0]);
    assert_eq!(compare(&[cron("a")], &[suspended()]), [""; 0]);
    assert_eq!(
        compare(&[suspended()], &[cron("a")]),
        ["CronJob/report would start new pods"]
    );
    let often = change(cron("a"), "schedule", json!("* * * * *"));
    assert_eq!(
        compare(&[cron("a")], &[often]),
        ["CronJob/report has another schedule"]
    );
}

#[test]
fn an_extra_kind_counts_if_it_looks_as_if_it_had_pods() {
    let ray = |image, workers| {
        change(
            describe("RayCluster", "ray", image, "1"),
            "groups",
            json!([{"maxReplicas": workers}]),
        )
    };
    assert_eq!(
        compare(
            &[],
            &[json!({"kind": "PodMonitor", "spec": {"selector": {}}})]
        ),
        [""; 0]
    );
    assert_eq!(
        compare(&[], &[ray("a", 2)]),
        ["RayCluster/ray would start new pods"]
    );
    assert_eq!(compare(&[ray("a", 2)], &[ray("b", 1)]), [""; 0]);
    assert_eq!(
        compare(&[ray("a", 2)], &[ray("a", 3)]),
        ["RayCluster/ray requests more"]
    );
}
