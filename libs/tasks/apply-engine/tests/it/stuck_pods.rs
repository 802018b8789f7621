//! StatefulSets that are blocked by a bad template.

use std::sync::{
    Arc,
    atomic::{AtomicUsize, Ordering},
};

use apply_engine::{Engine, Limits, SendDeadline, Session, Verdict};
use http::{Method, Request};
use kube::{Client, client::Body};
use parking_lot::Mutex;
use serde_json::{Value, json};
use task_model::Rendered;

use crate::harness::{Harness, SOON, pod_template};

fn database(image: &str, outcome: &str) -> Value {
    let mut template = pod_template("db");
    template["spec"]["containers"][0]["image"] = json!(image);
    if !outcome.is_empty() {
        template["metadata"]["annotations"] = json!({"sandbox.marea.dev/outcome": outcome});
    }
    let claim = json!({"metadata": {"name": "data"},
        "spec": {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}});
    json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "db"},
        "spec": {"serviceName": "db", "replicas": 2, "selector": {"matchLabels": {"app": "db"}}, "template": template,
            "volumeClaimTemplates": [claim]}})
}

async fn uid(harness: &Harness, item: &str) -> Value {
    harness.get("/api/v1", item).await.unwrap()["metadata"]["uid"].clone()
}

/// Applies a revision, then checks it and deletes stuck pods until it is healthy. Returns the number of deleted pods.
async fn recover(harness: &Harness, rendered: &Rendered, healthy: Option<&Rendered>) -> usize {
    harness.session().apply(rendered).await.unwrap();
    let deleted = AtomicUsize::new(0);
    let probe = || async {
        let seen = harness.session().check(rendered).await.unwrap();
        if seen.verdict == Verdict::Healthy {
            return Ok(());
        }
        let gone = harness
            .session()
            .delete_stuck_pods(rendered, &seen, healthy)
            .await
            .unwrap();
        deleted.fetch_add(gone.len(), Ordering::SeqCst);
        Err(format!("{seen:?}"))
    };
    testkit::until("the StatefulSet", SOON, probe)
        .await
        .unwrap();
    deleted.into_inner()
}

pub async fn a_stateful_set_with_a_bad_template_is_corrected_and_reverted(harness: Harness) {
    let revision = |image: &str, outcome: &str| harness.rendered([database(image, outcome)]);
    // The first revision is already bad.
    let first = revision("example/db:1", "ImagePullBackOff");
    harness.session().apply(&first).await.unwrap();
    harness
        .await_verdict(&first, |seen| seen.objects[0].reason == "ImagePullBackOff")
        .await;
    let good = revision("example/db:2", "");
    assert_eq!(recover(&harness, &good, None).await, 1);
    let (pod, claim) = (
        uid(&harness, "pods/db-0").await,
        uid(&harness, "persistentvolumeclaims/data-db-1").await,
    );
    for corrected in [revision("example/db:4", ""), good.clone()] {
        let bad = revision("example/db:3", "ImagePullBackOff");
        harness.session().apply(&bad).await.unwrap();
        harness
            .await_verdict(&bad, |seen| seen.objects[0].reason == "ImagePullBackOff")
            .await;
        assert_eq!(recover(&harness, &corrected, Some(&good)).await, 1);
    }
    assert_ne!(
        uid(&harness, "pods/db-0").await,
        pod,
        "the corrected template was rolled out"
    );
    assert_eq!(
        uid(&harness, "persistentvolumeclaims/data-db-1").await,
        claim,
        "the data stays"
    );
}

async fn read_pod(client: &Client, path: &str) -> Value {
    client
        .request(Request::get(path).body(vec![]).unwrap())
        .await
        .unwrap_or_default()
}

/// Deletes a pod as somebody else, and waits until its controller has created it again.
async fn replace_pod(client: &Client, path: &str) {
    let old = read_pod(client, path).await["metadata"]["uid"].clone();
    let options = json!({"gracePeriodSeconds": 0}).to_string().into_bytes();
    let request = Request::delete(path)
        .header("content-type", "application/json")
        .body(options)
        .unwrap();
    let _: Value = client.request(request).await.unwrap();
    let probe = || async {
        let uid = read_pod(client, path).await["metadata"]["uid"].clone();
        if uid.is_null() || uid == old {
            Err(format!("its uid is {uid}"))
        } else {
            Ok(())
        }
    };
    testkit::until("the new pod", SOON, probe).await.unwrap();
}

/// Returns a session whose deletions of pods come too late, because the pods were replaced. Stores their status codes.
fn late_session(harness: &Harness, codes: &Arc<Mutex<Vec<u16>>>) -> Session {
    let (client, codes) = (harness.client.clone(), codes.clone());
    let service = tower::service_fn(move |request: Request<Body>| {
        let (client, codes) = (client.clone(), codes.clone());
        async move {
            if request.method() != Method::DELETE {
                return client.send(request).await;
            }
            let path = request.uri().path().to_owned();
            replace_pod(&client, &path).await;
            // The controller may replace the new pod once more, and in between there is none.
            let (head, body) = request.into_parts();
            let body = body.collect_bytes().await?;
            let probe = || async {
                let request = Request::from_parts(head.clone(), body.clone().into());
                match client.send(request).await {
                    Ok(response) if response.status() == 404 => Err("there is no pod"),
                    answer => Ok(answer),
                }
            };
            let answer = testkit::until("a pod to delete", SOON, probe)
                .await
                .unwrap();
            answer.inspect(|response| codes.lock().push(response.status().as_u16()))
        }
    });
    let limits = Limits {
        request_timeout: SOON,
        ..Limits::default()
    };
    let engine = Engine::new(Client::new(service, "default"), limits);
    engine.session(harness.task.clone(), None, SendDeadline::unlimited(), SOON)
}

pub async fn a_pod_that_was_replaced_in_the_meantime_stays(harness: Harness) {
    let bad = harness.rendered([database("example/db:1", "ImagePullBackOff")]);
    harness.session().apply(&bad).await.unwrap();
    harness
        .await_verdict(&bad, |seen| seen.objects[0].reason == "ImagePullBackOff")
        .await;
    let good = harness.rendered([database("example/db:2", "")]);
    harness.session().apply(&good).await.unwrap();
    let codes = Arc::default();
    let session = late_session(&harness, &codes);
    let probe = || async {
        let seen = harness.session().check(&good).await.unwrap();
        let deleted = session.delete_stuck_pods(&good, &seen, None).await.unwrap();
        if deleted.is_empty() {
            Err(format!("{seen:?}"))
        } else {
            Ok(())
        }
    };
    testkit::until("the stuck pod", SOON, probe).await.unwrap();
    assert_eq!(*codes.lock(), [409]);
    recover(&harness, &good, None).await;
}
