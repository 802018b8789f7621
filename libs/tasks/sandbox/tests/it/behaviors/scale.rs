//! The `scale` subresource.

use http::Method;
use serde_json::{Value, json};

use super::{Behavior, apply::workload_body};
use crate::caller::{Caller, path};

pub fn list_behaviors(caller: &Caller) -> Vec<Behavior<'_>> {
    vec![
        Box::pin(absent_replicas_are_zero(caller)),
        Box::pin(outdated_scales(caller)),
    ]
}

async fn absent_replicas_are_zero(caller: &Caller) {
    let mut body = workload_body();
    body["spec"]["selector"]["matchExpressions"] = json!([
        {"key": "other", "operator": "DoesNotExist"}, {"key": "a", "operator": "NotIn", "values": ["c", "b"]},
    ]);
    caller.apply("one", "Deployment", "sized", &body).await;
    let uri = format!("{}/sized/scale", path(&caller.namespace, "Deployment"));
    let (code, mut scale) = caller.send(Method::GET, &uri, "", &Value::Null).await;
    assert_eq!((code, &scale["spec"]), (200, &json!({})), "{scale}");
    assert_eq!(
        scale["status"],
        json!({"replicas": 0, "selector": "a notin (b,c),app=x,!other"})
    );
    let patch = json!({"spec": {"replicas": 2}});
    let (code, body) = caller
        .send(Method::PATCH, &uri, "application/merge-patch+json", &patch)
        .await;
    assert_eq!((code, &body["spec"]), (200, &patch["spec"]), "{body}");
    scale["metadata"]
        .as_object_mut()
        .unwrap()
        .remove("resourceVersion");
    let (code, body) = caller.send(Method::PUT, &uri, "", &scale).await;
    assert_eq!((code, &body["spec"]), (200, &json!({})), "{body}");
}

async fn outdated_scales(caller: &Caller) {
    caller
        .apply("one", "Deployment", "scaled", &workload_body())
        .await;
    let uri = format!("{}/scaled/scale", path(&caller.namespace, "Deployment"));
    let (code, mut scale) = caller.send(Method::GET, &uri, "", &Value::Null).await;
    assert_eq!(code, 200, "{scale}");
    caller
        .merge(
            "Deployment",
            "scaled",
            &json!({"metadata": {"annotations": {"a": "b"}}}),
        )
        .await;
    scale["spec"]["replicas"] = json!(5);
    let (code, body) = caller.send(Method::PUT, &uri, "", &scale).await;
    assert_eq!((code, &body["reason"]), (409, &json!("Conflict")), "{body}");
    scale["metadata"]
        .as_object_mut()
        .unwrap()
        .remove("resourceVersion");
    let (code, body) = caller.send(Method::PUT, &uri, "", &scale).await;
    assert_eq!(
        (code, &body["spec"]["replicas"]),
        (200, &json!(5)),
        "{body}"
    );
}
