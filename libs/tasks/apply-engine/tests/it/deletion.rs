//! Deletion of a whole task.

use std::time::Duration;

use apply_engine::{Deletion, Engine, Limits, SendDeadline, Session};
use http::{Method, Request};
use kube::{Client, client::Body};
use serde_json::{Value, json};
use task_model::{ObjectRef, Rendered, annotations};

use crate::harness::{Harness, SOON, claim, config_map, deployment, job, service, task};

pub async fn delete_task(harness: &Harness, inventory: &[Rendered]) -> Vec<ObjectRef> {
    let probe = || async {
        match harness.session().delete_task(inventory).await {
            Ok(Deletion::Done { kept }) => Ok(kept),
            other => Err(format!("{other:?}")),
        }
    };
    testkit::until("the deletion of the task", SOON, probe)
        .await
        .unwrap()
}

pub async fn all_objects_are_deleted_and_the_parent_last(harness: Harness) {
    let rendered = harness.rendered([
        config_map("a", "1"),
        service("web"),
        deployment("web", Some(2)),
        job("once", "example/a:1"),
    ]);
    harness.session().apply(&rendered).await.unwrap();
    harness.await_healthy(&rendered).await;
    assert_eq!(
        delete_task(&harness, std::slice::from_ref(&rendered)).await,
        vec![]
    );
    for (root, rest) in [
        ("/api/v1", "configmaps/a"),
        ("/api/v1", "services/web"),
        ("/apis/apps/v1", "deployments/web"),
    ] {
        assert!(harness.get(root, rest).await.is_none(), "{rest}");
    }
    assert!(
        harness
            .get("/api/v1", &format!("configmaps/{}", harness.task.manager()))
            .await
            .is_none()
    );
    let pods = harness
        .get(
            "/api/v1",
            &format!(
                "pods?labelSelector={}%3D{}",
                annotations::TASK,
                harness.task.key.id
            ),
        )
        .await;
    assert_eq!(pods.unwrap()["items"], json!([]));
    // A second deletion changes nothing.
    assert_eq!(delete_task(&harness, &[rendered]).await, vec![]);
}

/// Returns a StatefulSet with one pod, which has a claim.
fn database() -> Value {
    json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "db"}, "spec": {
        "replicas": 1, "serviceName": "db", "selector": {"matchLabels": {"app": "db"}},
        "template": crate::harness::pod_template("db"),
        "volumeClaimTemplates": [{"metadata": {"name": "data"}, "spec": {
            "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}}]}})
}

async fn await_claim(harness: &Harness) {
    let made = || async {
        harness
            .get("/api/v1", "persistentvolumeclaims/data-db-0")
            .await
            .ok_or("no claim yet")
    };
    testkit::until("the claim", SOON, made).await.unwrap();
}

pub async fn claims_that_another_task_uses_are_not_listed(harness: Harness) {
    let other = task("garden");
    let theirs = harness.rendered_of(&other, [database()]);
    harness.session_of(&other).apply(&theirs).await.unwrap();
    await_claim(&harness).await;
    assert_eq!(
        delete_task(&harness, &[harness.rendered([database()])]).await,
        vec![]
    );
}

pub async fn kept_objects_and_claims_are_listed(harness: Harness) {
    let mut kept = config_map("kept", "1");
    kept["metadata"]["annotations"] = json!({annotations::ON_DELETE: "keep"});
    let rendered = harness.rendered([kept, database()]);
    harness.session().apply(&rendered).await.unwrap();
    await_claim(&harness).await;
    let kept = delete_task(&harness, &[rendered]).await;
    let names: Vec<_> = kept.iter().map(ToString::to_string).collect();
    assert_eq!(names, ["ConfigMap/kept", "PersistentVolumeClaim/data-db-0"]);
    assert!(harness.get("/api/v1", "configmaps/kept").await.is_some());
}

/// Returns a session whose API server refuses patches.
fn session_without_patches(harness: &Harness) -> Session {
    let client = harness.client.clone();
    let service = tower::service_fn(move |request: Request<Body>| {
        let client = client.clone();
        async move {
            if request.method() != Method::PATCH {
                return client.send(request).await.map_err(tower::BoxError::from);
            }
            let status = json!({"kind": "Status", "code": 403, "reason": "Forbidden", "message": "no patches"});
            let body = Body::from(status.to_string().into_bytes());
            Ok(http::Response::builder()
                .status(403)
                .body(body)
                .expect("the response is valid"))
        }
    });
    let engine = Engine::new(Client::new(service, "default"), Limits::default());
    engine.session(
        harness.task.clone(),
        None,
        SendDeadline::unlimited(),
        Duration::from_secs(20),
    )
}

pub async fn an_object_that_was_annotated_in_the_cluster_outlives_its_task(harness: Harness) {
    let rendered = harness.rendered([claim("disk")]);
    harness.session().apply(&rendered).await.unwrap();
    let (disk, parent) = (
        "persistentvolumeclaims/disk",
        format!("configmaps/{}", harness.task.manager()),
    );
    let patch = json!({"metadata": {"annotations": {annotations::ON_DELETE: "keep"}}});
    harness
        .send(Method::PATCH, &harness.path("/api/v1", disk), &patch)
        .await;
    session_without_patches(&harness)
        .delete_task(std::slice::from_ref(&rendered))
        .await
        .unwrap_err();
    assert!(
        harness.get("/api/v1", &parent).await.is_some(),
        "the claim still refers to its parent"
    );
    let kept = delete_task(&harness, &[rendered]).await;
    assert_eq!(
        kept.iter().map(ToString::to_string).collect::<Vec<_>>(),
        ["PersistentVolumeClaim/disk"]
    );
    assert!(harness.get("/api/v1", &parent).await.is_none());
    assert_eq!(
        harness.get("/api/v1", disk).await.unwrap()["metadata"]["ownerReferences"],
        Value::Null
    );
}

pub async fn a_blocking_finalizer_is_reported(harness: Harness) {
    let rendered = harness.rendered([config_map("a", "1"), config_map("b", "1")]);
    harness.session().apply(&rendered).await.unwrap();
    let path = harness.path("/api/v1", "configmaps/a");
    harness
        .send(
            Method::PATCH,
            &path,
            &json!({"metadata": {"finalizers": ["example.com/hold"]}}),
        )
        .await;
    let Deletion::Pending { problems, objects } = harness
        .session()
        .delete_task(std::slice::from_ref(&rendered))
        .await
        .unwrap()
    else {
        panic!("the finalizer does not block the deletion")
    };
    assert_eq!((problems.len(), objects.len()), (1, 1));
    assert_eq!(
        (problems[0].code.as_str(), problems[0].object.as_str()),
        ("rollback_blocked", "ConfigMap/a")
    );
    assert!(
        problems[0].message.contains("`example.com/hold`"),
        "{}",
        problems[0]
    );
    assert!(
        harness
            .get("/api/v1", &format!("configmaps/{}", harness.task.manager()))
            .await
            .is_some()
    );
    harness
        .send(
            Method::PATCH,
            &path,
            &json!({"metadata": {"finalizers": []}}),
        )
        .await;
    assert_eq!(delete_task(&harness, &[rendered]).await, vec![]);
}

pub async fn objects_written_after_the_task_was_deleted_are_collected(harness: Harness) {
    let rendered = harness.rendered([config_map("a", "1")]);
    harness.session().apply(&rendered).await.unwrap();
    let owner =
        harness.get("/api/v1", "configmaps/a").await.unwrap()["metadata"]["ownerReferences"]
            .clone();
    delete_task(&harness, std::slice::from_ref(&rendered)).await;
    let mut zombie = rendered.objects[0].manifest.clone();
    zombie["metadata"]["ownerReferences"] = owner;
    harness
        .apply_as(
            &harness.task.manager(),
            &harness.path("/api/v1", "configmaps/a"),
            &zombie,
        )
        .await;
    harness.await_gone("/api/v1", "configmaps/a").await;
}
