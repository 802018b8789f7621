//! Credentials of a task on the servers for tasks.

use std::collections::BTreeMap;

use apply_engine::Session;
use http::Method;
use serde_json::{Value, json};
use task_model::{Options, Revision, api::ChangeKind, credentials_secret_name};

use crate::{
    deletion::delete_task,
    harness::{Harness, config_map, deployment, waiting_job},
};

const VALUE: &str = "planted-value-7431";
/// The value in base64, as in `data`.
const VALUE_BASE64: &str = "cGxhbnRlZC12YWx1ZS03NDMx";

/// Adds the credentials to the environment of the object's pods.
fn with_credentials(harness: &Harness, mut manifest: Value) -> Value {
    let secret = json!({"secretRef": {"name": credentials_secret_name(harness.task.key.id)}});
    manifest["spec"]["template"]["spec"]["containers"][0]["envFrom"] = json!([secret]);
    manifest
}

fn session(harness: &Harness, generation: Revision) -> Session {
    let variables = BTreeMap::from([("REDIS_PASSWORD".to_owned(), VALUE.to_owned())]);
    harness.session().with_credentials(variables, generation)
}

fn secret_path(harness: &Harness) -> String {
    format!("secrets/{}", credentials_secret_name(harness.task.key.id))
}

pub async fn pods_get_credentials_in_a_secret_that_is_deleted_with_the_task(harness: Harness) {
    let rendered = harness.rendered([
        with_credentials(&harness, deployment("web", Some(1))),
        config_map("a", "1"),
    ]);
    assert!(
        harness
            .session()
            .read_credentials(&[&rendered])
            .await
            .unwrap()
            .is_none()
    );
    let applied = session(&harness, 1).apply(&rendered).await.unwrap();
    let secret = harness
        .get("/api/v1", &secret_path(&harness))
        .await
        .unwrap();
    assert_eq!(
        (&secret["data"], &secret["metadata"]["labels"]),
        (&json!({"REDIS_PASSWORD": VALUE_BASE64}), &Value::Null)
    );
    let known = harness
        .session()
        .read_credentials(&[&rendered])
        .await
        .unwrap()
        .unwrap();
    assert_eq!(
        (known.generation, known.variables["REDIS_PASSWORD"].as_str()),
        (1, VALUE)
    );
    let seen = harness.await_healthy(&rendered).await;
    assert_eq!(seen.objects.len(), 2);
    let reported = format!("{applied:?}{seen:?}");
    assert!(
        !reported.contains(VALUE) && !reported.contains(VALUE_BASE64),
        "{reported}"
    );
    assert_eq!(delete_task(&harness, &[rendered]).await, vec![]);
    harness.await_gone("/api/v1", &secret_path(&harness)).await;
}

pub async fn new_credentials_restart_deployments_but_not_jobs(harness: Harness) {
    let objects = [
        deployment("web", Some(1)),
        waiting_job("once", "example/a:1"),
    ];
    let rendered = harness.rendered(objects.map(|manifest| with_credentials(&harness, manifest)));
    session(&harness, 1).apply(&rendered).await.unwrap();
    let plan = session(&harness, 1)
        .plan(&rendered, &[], &Options::default())
        .await
        .unwrap();
    assert!(
        plan.changes
            .iter()
            .all(|change| change.change == ChangeKind::Unchanged),
        "{plan:?}"
    );
    let plan = session(&harness, 4)
        .plan(&rendered, &[], &Options::default())
        .await
        .unwrap();
    assert_eq!(plan.changes[0].fields.len(), 1, "{plan:?}");
    assert_eq!(
        (&plan.changes[0].fields[0].to, plan.changes[1].change),
        (&Some(json!("4")), ChangeKind::Unchanged)
    );
    let job = harness.get("/apis/batch/v1", "jobs/once").await.unwrap()["metadata"]["uid"].clone();
    session(&harness, 4).apply(&rendered).await.unwrap();
    let live = harness
        .get("/apis/apps/v1", "deployments/web")
        .await
        .unwrap();
    assert_eq!(
        live["spec"]["template"]["metadata"]["annotations"]["marea.dev/credentials"],
        "4"
    );
    assert_eq!(
        harness.get("/apis/batch/v1", "jobs/once").await.unwrap()["metadata"]["uid"],
        job
    );
}

pub async fn a_deleted_secret_is_noticed_and_written_again(harness: Harness) {
    let rendered = harness.rendered([with_credentials(&harness, deployment("web", Some(1)))]);
    session(&harness, 1).apply(&rendered).await.unwrap();
    assert!(
        !harness
            .session()
            .lacks_credentials(&rendered)
            .await
            .unwrap()
    );
    harness
        .send(
            Method::DELETE,
            &harness.path("/api/v1", &secret_path(&harness)),
            &Value::Null,
        )
        .await;
    assert!(
        harness
            .session()
            .lacks_credentials(&rendered)
            .await
            .unwrap()
    );
    session(&harness, 1).apply(&rendered).await.unwrap();
    assert!(
        !harness
            .session()
            .lacks_credentials(&rendered)
            .await
            .unwrap()
    );
}
