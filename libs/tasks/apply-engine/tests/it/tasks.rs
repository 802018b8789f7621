//! Applying and checking a task.

use apply_engine::Verdict;
use http::Method;
use serde_json::{Value, json};
use task_model::Health;

use crate::harness::{Harness, config_map, secret, service, waiting_job};

fn five_objects() -> [Value; 5] {
    // Without a selector, a Service needs no pods.
    let [d, e] = ["d", "e"].map(|name| {
        let mut service = service(name);
        service["spec"].as_object_mut().unwrap().remove("selector");
        service
    });
    [
        config_map("a", "1"),
        config_map("b", "1"),
        secret("c", "1"),
        d,
        e,
    ]
}

pub async fn services_without_pods_are_named_after_one_more_read(harness: Harness) {
    let seen = harness
        .apply([service("d"), service("e")])
        .await
        .observation;
    assert_eq!(harness.counts(), (2 + 1, 2 + 2));
    assert_eq!(
        (&seen.verdict, seen.health()),
        (&Verdict::Healthy, Health::Degraded)
    );
    assert_eq!(seen.objects[1].message, "selects no ready pod with app=e");
}

pub async fn a_first_apply_reads_and_writes_each_object_once(harness: Harness) {
    harness.apply(five_objects()).await;
    // Two more writes: the parent is created, and gets the records at the end.
    assert_eq!(harness.counts(), (5, 5 + 2));
}

pub async fn a_first_revision_without_jobs_needs_no_records(harness: Harness) {
    let parent = format!("configmaps/{}", harness.task.manager());
    let records = async || harness.get("/api/v1", &parent).await.unwrap()["data"]["state"].clone();
    let first = harness.session().for_first_revision();
    first
        .apply(&harness.rendered(five_objects()))
        .await
        .unwrap();
    assert_eq!(
        (harness.counts(), records().await),
        ((5, 5 + 1), Value::Null)
    );
    first
        .apply(&harness.rendered([config_map("a", "1"), waiting_job("once", "example/main:1")]))
        .await
        .unwrap();
    assert!(records().await.as_str().unwrap().contains("jobs/once"));
}

pub async fn writes_of_the_first_revision_are_detected_in_the_second(harness: Harness) {
    let [first, second] = ["1", "2"].map(|value| harness.rendered([config_map("a", value)]));
    harness
        .session()
        .for_first_revision()
        .apply(&first)
        .await
        .unwrap();
    harness.session().apply(&second).await.unwrap();
    assert_eq!(
        harness.session().check(&second).await.unwrap().overwritten,
        vec![]
    );
    let path = harness.path("/api/v1", "configmaps/a");
    harness
        .apply_as(&harness.task.manager(), &path, &first.objects[0].manifest)
        .await;
    let seen = harness.session().check(&second).await.unwrap();
    assert_eq!(seen.overwritten[0].to_string(), "ConfigMap/a");
}

pub async fn objects_that_only_have_to_be_accepted_are_healthy_immediately(harness: Harness) {
    let seen = harness.apply(five_objects()).await.observation;
    assert_eq!(seen.verdict, Verdict::Healthy);
    assert!(seen.resource_version > 0);
    let object = harness.get("/api/v1", "configmaps/a").await.unwrap();
    let parent = harness
        .get("/api/v1", &format!("configmaps/{}", harness.task.manager()))
        .await
        .unwrap();
    assert_eq!(
        object["metadata"]["ownerReferences"][0]["uid"],
        parent["metadata"]["uid"]
    );
    assert_eq!(
        object["metadata"]["ownerReferences"][0]["blockOwnerDeletion"],
        Value::Null
    );
}

pub async fn applying_again_changes_nothing(harness: Harness) {
    harness.apply(five_objects()).await;
    let before = harness.get("/api/v1", "configmaps/a").await;
    let counted = harness.counts();
    harness.apply(five_objects()).await;
    assert_eq!(harness.get("/api/v1", "configmaps/a").await, before);
    // The parent is written once, because its records did not change.
    assert_eq!(harness.counts(), (counted.0 + 5, counted.1 + 5 + 1));
}

pub async fn an_object_that_a_stale_writer_changed_is_applied_again(harness: Harness) {
    let rendered = harness.rendered(five_objects());
    harness.session().apply(&rendered).await.unwrap();
    let calm = harness.session().check(&rendered).await.unwrap();
    assert_eq!(calm.overwritten, vec![]);
    let mut stale = harness.rendered([service("d")]).objects.remove(0).manifest;
    stale["spec"]["ports"][0]["port"] = json!(81);
    // Field managers have times in whole seconds, so the first write may not be detected.
    let probe = || async {
        harness
            .apply_as(
                &harness.task.manager(),
                &harness.path("/api/v1", "services/d"),
                &stale,
            )
            .await;
        let seen = harness.session().check(&rendered).await.unwrap();
        if seen.overwritten.is_empty() {
            Err("the write was not detected")
        } else {
            Ok(seen)
        }
    };
    let seen = testkit::until(
        "the stale write to be detected",
        crate::harness::SOON,
        probe,
    )
    .await
    .unwrap();
    assert_eq!(seen.overwritten[0].to_string(), "Service/d");
    harness.session().apply(&rendered).await.unwrap();
    let repaired = harness.get("/api/v1", "services/d").await.unwrap();
    assert_eq!(repaired["spec"]["ports"][0]["port"], 80);
    assert_eq!(
        harness
            .session()
            .check(&rendered)
            .await
            .unwrap()
            .overwritten,
        vec![]
    );
}

pub async fn a_missing_object_is_reported_and_applied_again(harness: Harness) {
    let rendered = harness.rendered(five_objects());
    harness.session().apply(&rendered).await.unwrap();
    harness
        .send(
            Method::DELETE,
            &harness.path("/api/v1", "configmaps/b"),
            &Value::Null,
        )
        .await;
    let seen = harness.session().check(&rendered).await.unwrap();
    assert_eq!(seen.overwritten[0].to_string(), "ConfigMap/b");
    assert_eq!(seen.health(), Health::Progressing);
    assert_eq!(seen.objects[1].reason, "Missing");
    harness.session().apply(&rendered).await.unwrap();
    assert_eq!(
        harness.session().check(&rendered).await.unwrap().verdict,
        Verdict::Healthy
    );
}

pub async fn a_missing_namespace_is_reported_by_name(mut harness: Harness) {
    harness.namespace.push_str("-none");
    let problems = harness.expect_refusal([config_map("a", "1")]).await;
    assert_eq!(problems[0].code, "namespace_missing");
    assert!(
        problems[0].message.contains(&harness.namespace),
        "{}",
        problems[0]
    );
}

pub async fn a_missing_namespace_is_created_if_allowed(mut harness: Harness) {
    harness.namespace.push_str("-new");
    let mut rendered = harness.rendered([config_map("a", "1")]);
    rendered.make_namespaces = true;
    let applied = harness.session().apply(&rendered).await.unwrap();
    assert_eq!(applied.observation.verdict, Verdict::Healthy);
}
