//! Fields that annotations leave to others.

use apply_engine::WriteRules;
use http::Method;
use manifests::annotations::ignored::{IGNORE_CHANGES, IGNORE_EDITS};
use serde_json::{Value, json};
use task_model::{Health, Options, Rendered, api::ChangeKind};

use crate::harness::{Harness, config_map, deployment, service};

const IMAGE: &str = "/spec/template/spec/containers/0/image";

fn annotate(mut manifest: Value, key: &str, entries: &str) -> Value {
    manifest["metadata"]["annotations"] = json!({key: entries});
    manifest
}

async fn edit(harness: &Harness, manager: &str, root: &str, object: &str, patch: Value) {
    let path = format!("{}?fieldManager={manager}", harness.path(root, object));
    harness.send(Method::PATCH, &path, &patch).await;
}

async fn repair(harness: &Harness, rendered: &Rendered) {
    let rules = WriteRules {
        take_over: true,
        ..WriteRules::default()
    };
    let session = harness.session().with_rules(rules);
    session.apply(rendered).await.unwrap();
}

pub async fn ignored_edits_are_no_drift_and_no_write_resets_them(harness: Harness) {
    let render = |replicas: u32, value: &str| {
        let entries = format!("/spec/replicas\n{IMAGE}");
        harness.rendered([
            annotate(deployment("web", Some(replicas)), IGNORE_EDITS, &entries),
            annotate(config_map("a", value), IGNORE_CHANGES, ".data.key"),
            annotate(service("web"), IGNORE_EDITS, "/spec/selector/color"),
        ])
    };
    let read_fields = async || {
        let web = harness
            .get("/apis/apps/v1", "deployments/web")
            .await
            .unwrap();
        let setting = harness.get("/api/v1", "configmaps/a").await.unwrap();
        let service = harness.get("/api/v1", "services/web").await.unwrap();
        json!([
            web["spec"]["replicas"],
            web.pointer(IMAGE),
            setting["data"]["key"],
            service["spec"]["selector"]["color"]
        ])
    };
    let edit_web = async |replicas: u32| {
        let containers = json!([{"name": "main", "image": "example/main:2"}]);
        let spec = json!({"replicas": replicas, "template": {"spec": {"containers": containers}}});
        let patch = json!({"spec": spec});
        edit(
            &harness,
            "updater",
            "/apis/apps/v1",
            "deployments/web",
            patch,
        )
        .await;
    };

    let first = render(1, "placeholder");
    harness.session().apply(&first).await.unwrap();
    edit_web(4).await;
    let filled = json!({"data": {"key": "filled"}});
    edit(&harness, "kubectl-edit", "/api/v1", "configmaps/a", filled).await;
    let switched = json!({"spec": {"selector": {"color": "blue"}}});
    edit(&harness, "switcher", "/api/v1", "services/web", switched).await;

    let seen = harness
        .session()
        .finding_edits()
        .check(&first)
        .await
        .unwrap();
    let is_edited = |status: &task_model::ObjectStatus| status.message.contains("was edited");
    assert!(!seen.objects.iter().any(is_edited), "{:?}", seen.objects);
    assert_eq!(seen.objects[1].health, Health::Healthy);
    let plan = harness
        .session()
        .plan(&first, &[], &Options::default())
        .await
        .unwrap();
    assert!(
        !plan.problems.iter().any(|problem| problem.is_error()),
        "{plan:?}"
    );
    assert_eq!(plan.changes[2].change, ChangeKind::Unchanged);

    // The second repair finds fields that only the task owns.
    for _ in 0..2 {
        repair(&harness, &first).await;
        assert_eq!(
            read_fields().await,
            json!([4, "example/main:2", "filled", "blue"])
        );
    }

    edit_web(5).await;
    let second = render(2, "other");
    let session = harness.session().replacing(&second, &[first]);
    session.apply(&second).await.unwrap();
    assert_eq!(
        read_fields().await,
        json!([2, "example/main:2", "filled", "blue"])
    );
}

pub async fn the_fields_of_an_ignored_manager_outlast_a_take_over(harness: Harness) {
    let mut setting = annotate(config_map("a", "files"), IGNORE_EDITS, "manager=filler");
    setting["data"]["other"] = "files".into();
    let rendered = harness.rendered([setting]);
    harness.session().apply(&rendered).await.unwrap();

    for (manager, key) in [("filler", "key"), ("stranger", "other")] {
        let patch = json!({"data": {key: manager}});
        edit(&harness, manager, "/api/v1", "configmaps/a", patch).await;
    }
    for _ in 0..2 {
        repair(&harness, &rendered).await;
        assert_eq!(
            harness.get("/api/v1", "configmaps/a").await.unwrap()["data"],
            json!({"key": "filler", "other": "files"})
        );
    }
}
