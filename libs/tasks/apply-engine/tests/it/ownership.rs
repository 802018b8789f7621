//! Objects that do not belong to the task.

use serde_json::json;

use crate::harness::{Harness, config_map, deployment, service, task};

pub async fn a_foreign_object_is_refused_before_anything_is_written(harness: Harness) {
    harness
        .create("/api/v1", "configmaps", config_map("b", "theirs"))
        .await;
    let problems = harness
        .expect_refusal([
            config_map("a", "1"),
            config_map("b", "1"),
            config_map("c", "1"),
        ])
        .await;
    assert_eq!(problems.len(), 1);
    assert_eq!(
        (problems[0].code.as_str(), problems[0].object.as_str()),
        ("already_exists", "ConfigMap/b")
    );
    assert_eq!((problems[0].file.as_str(), problems[0].line), ("a.yaml", 1));
    assert_eq!(harness.counts().1, 0);
    assert_eq!(
        harness.get("/api/v1", "configmaps/b").await.unwrap()["data"]["key"],
        "theirs"
    );
}

pub async fn an_object_of_another_task_is_refused_with_the_tasks_name(harness: Harness) {
    let other = task("garden");
    let theirs = harness.rendered_of(&other, [config_map("a", "theirs")]);
    harness.session_of(&other).apply(&theirs).await.unwrap();
    let written = harness.counts().1;
    let problems = harness.expect_refusal([config_map("a", "1")]).await;
    assert_eq!(problems[0].code, "owned_by_task");
    assert!(problems[0].message.contains("`garden`"), "{}", problems[0]);
    assert_eq!(harness.counts().1, written);
}

pub async fn a_conflict_names_the_manager_and_the_field(harness: Harness) {
    harness.apply([config_map("a", "1")]).await;
    let mut theirs = config_map("a", "theirs");
    theirs["metadata"]["namespace"] = json!(harness.namespace);
    harness
        .apply_as("kubectl", &harness.path("/api/v1", "configmaps/a"), &theirs)
        .await;
    let problems = harness.expect_refusal([config_map("a", "2")]).await;
    assert_eq!(problems[0].code, "conflict");
    assert_eq!(problems[0].field, "data.key");
    assert!(problems[0].message.contains("`kubectl`"), "{}", problems[0]);
    assert_eq!(
        harness.get("/api/v1", "configmaps/a").await.unwrap()["data"]["key"],
        "theirs"
    );
}

pub async fn a_conflict_with_our_own_manager_is_forced(harness: Harness) {
    harness.apply([config_map("a", "1")]).await;
    let path = harness.path("/api/v1", "configmaps/a");
    let own = format!("{}-state", harness.task.manager());
    let mut theirs = config_map("a", "2");
    theirs["metadata"]["namespace"] = json!(harness.namespace);
    harness.apply_as(&own, &path, &theirs).await;
    harness.apply([config_map("a", "3")]).await;
    assert_eq!(
        harness.get("/api/v1", "configmaps/a").await.unwrap()["data"]["key"],
        "3"
    );
}

pub async fn unknown_fields_are_refused(harness: Harness) {
    let mut unknown = service("web");
    unknown["spec"]["foo"] = json!(1);
    let problems = harness.expect_refusal([unknown]).await;
    assert_eq!(
        (problems[0].code.as_str(), problems[0].object.as_str()),
        ("refused_by_cluster", "Service/web")
    );
    assert!(
        problems[0]
            .message
            .contains(".spec.foo: field not declared in schema"),
        "{}",
        problems[0]
    );
    assert!(harness.get("/api/v1", "services/web").await.is_none());
}

pub async fn immutable_fields_are_refused_by_name(harness: Harness) {
    harness.apply([deployment("web", Some(1))]).await;
    let mut changed = deployment("web", Some(1));
    changed["spec"]["selector"]["matchLabels"] = json!({"app": "web", "more": "x"});
    changed["spec"]["template"]["metadata"]["labels"] = json!({"app": "web", "more": "x"});
    let problems = harness.expect_refusal([changed]).await;
    assert_eq!(
        (problems[0].code.as_str(), problems[0].field.as_str()),
        ("immutable_field", "spec.selector")
    );
}
