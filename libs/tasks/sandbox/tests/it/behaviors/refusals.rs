//! Requests that the API server refuses, and the causes that it returns.

use http::Method;
use serde_json::{Value, json};

use super::Behavior;
use super::{apply::workload_body, defaults::job_body};
use crate::caller::{Caller, causes, path};

pub fn list_behaviors(caller: &Caller) -> Vec<Behavior<'_>> {
    vec![
        Box::pin(invalid_fields(caller)),
        Box::pin(immutable_fields(caller)),
        Box::pin(immutable_objects(caller)),
        Box::pin(missing_objects(caller)),
        Box::pin(invalid_and_duplicate_names(caller)),
        Box::pin(outdated_versions(caller)),
        Box::pin(unnamed_managers(caller)),
    ]
}

/// Applies an object, and expects 422 with exactly these causes.
async fn expect_refusal(caller: &Caller, kind: &str, body: &Value, expected: &[(&str, &str)]) {
    let (code, answer) = caller.apply("one", kind, "refused", body).await;
    assert_eq!(
        (code, &answer["reason"]),
        (422, &json!("Invalid")),
        "{kind}: {answer}"
    );
    let expected: Vec<(String, String)> = expected
        .iter()
        .map(|(reason, field)| (format!("FieldValue{reason}"), (*field).to_owned()))
        .collect();
    assert_eq!(causes(&answer), expected, "{kind}: {answer}");
}

async fn invalid_fields(caller: &Caller) {
    let mut body = workload_body();
    body["spec"]["template"]["metadata"]["labels"] = json!({"app": "y"});
    expect_refusal(
        caller,
        "Deployment",
        &body,
        &[("Invalid", "spec.template.metadata.labels")],
    )
    .await;
    let mut body = workload_body();
    body["spec"]["template"]["spec"]["containers"][0]["volumeMounts"] =
        json!([{"name": "v", "mountPath": "/v"}]);
    let field = "spec.template.spec.containers[0].volumeMounts[0].name";
    expect_refusal(caller, "Deployment", &body, &[("NotFound", field)]).await;
    let mut body = workload_body();
    body["spec"]["template"]["spec"]["restartPolicy"] = json!("Never");
    expect_refusal(
        caller,
        "Deployment",
        &body,
        &[("NotSupported", "spec.template.spec.restartPolicy")],
    )
    .await;
    let mut body = workload_body();
    body["spec"]["template"]["spec"]["containers"] = json!([]);
    expect_refusal(
        caller,
        "Deployment",
        &body,
        &[("Required", "spec.template.spec.containers")],
    )
    .await;
    let mut body = workload_body();
    body["spec"]["template"]["spec"]["containers"][0]
        .as_object_mut()
        .unwrap()
        .remove("image");
    expect_refusal(
        caller,
        "Deployment",
        &body,
        &[("Required", "spec.template.spec.containers[0].image")],
    )
    .await;
    let mut body = workload_body();
    body["spec"]["template"]["spec"]["volumes"] =
        json!([{"name": "v", "emptyDir": {}, "configMap": {"name": "c"}}]);
    expect_refusal(
        caller,
        "Deployment",
        &body,
        &[("Forbidden", "spec.template.spec.volumes[0].configMap")],
    )
    .await;
    let mut body = workload_body();
    let probe = json!({"exec": {"command": ["true"]}, "tcpSocket": {"port": 80}});
    body["spec"]["template"]["spec"]["containers"][0]["livenessProbe"] = probe;
    let field = "spec.template.spec.containers[0].livenessProbe.tcpSocket";
    expect_refusal(caller, "Deployment", &body, &[("Forbidden", field)]).await;
    let mut body = job_body();
    body["spec"]["template"]["spec"]["restartPolicy"] = json!("Always");
    expect_refusal(
        caller,
        "Job",
        &body,
        &[("Required", "spec.template.spec.restartPolicy")],
    )
    .await;
    let target = json!({"apiVersion": "apps/v1", "kind": "Deployment", "name": "x"});
    let body = json!({"spec": {"minReplicas": 5, "maxReplicas": 3, "scaleTargetRef": target}});
    expect_refusal(
        caller,
        "HorizontalPodAutoscaler",
        &body,
        &[("Invalid", "spec.maxReplicas")],
    )
    .await;
    let body = json!({"spec": {"accessModes": ["ReadWriteOnce"]}});
    expect_refusal(
        caller,
        "PersistentVolumeClaim",
        &body,
        &[("Required", "spec.resources[storage]")],
    )
    .await;
    expect_refusal(
        caller,
        "Service",
        &json!({"spec": {"selector": {"a": "b"}}}),
        &[("Required", "spec.ports")],
    )
    .await;
    expect_refusal(
        caller,
        "ConfigMap",
        &json!({"data": {"a b": "c"}}),
        &[("Invalid", "data[a b]")],
    )
    .await;
    expect_refusal(
        caller,
        "ConfigMap",
        &json!({"data": {"..a": "c"}}),
        &[("Invalid", "data[..a]")],
    )
    .await;
    let body = json!({"metadata": {"labels": {"a": "b c"}}});
    expect_refusal(
        caller,
        "ConfigMap",
        &body,
        &[("Invalid", "metadata.labels")],
    )
    .await;
}

async fn immutable_fields(caller: &Caller) {
    let forced = |kind: &'static str, body: Value| async move {
        let (code, answer) = caller
            .apply_with("one", kind, "fixed", &body, "&force=true")
            .await;
        (code, causes(&answer), answer)
    };
    let mut body = workload_body();
    caller.apply("one", "Deployment", "fixed", &body).await;
    caller.apply("one", "StatefulSet", "fixed", &body).await;
    body["spec"]["selector"]["matchLabels"] = json!({"app": "x", "b": "c"});
    body["spec"]["template"]["metadata"]["labels"] = json!({"app": "x", "b": "c"});
    let (code, list, answer) = forced("Deployment", body.clone()).await;
    assert_eq!(
        (code, list),
        (
            422,
            vec![("FieldValueInvalid".into(), "spec.selector".into())]
        ),
        "{answer}"
    );
    let (code, list, answer) = forced("StatefulSet", body).await;
    assert_eq!(
        (code, list),
        (422, vec![("FieldValueForbidden".into(), "spec".into())]),
        "{answer}"
    );
    let mut body = job_body();
    caller.apply("one", "Job", "fixed", &body).await;
    body["spec"]["template"]["spec"]["containers"][0]["image"] = json!("other");
    let (code, list, answer) = forced("Job", body).await;
    assert_eq!(
        (code, list),
        (
            422,
            vec![("FieldValueInvalid".into(), "spec.template".into())]
        ),
        "{answer}"
    );
    let claim = |modes: &str| json!({"spec": {"accessModes": [modes], "storageClassName": "s", "resources": {"requests": {"storage": "1Gi"}}}});
    caller
        .apply(
            "one",
            "PersistentVolumeClaim",
            "fixed",
            &claim("ReadWriteOnce"),
        )
        .await;
    let (code, list, answer) = forced("PersistentVolumeClaim", claim("ReadWriteMany")).await;
    assert_eq!(
        (code, list),
        (422, vec![("FieldValueForbidden".into(), "spec".into())]),
        "{answer}"
    );
    caller
        .apply(
            "one",
            "Service",
            "fixed",
            &json!({"spec": {"ports": [{"port": 80}]}}),
        )
        .await;
    let body = json!({"spec": {"clusterIP": "None", "ports": [{"port": 80}]}});
    let (code, list, answer) = forced("Service", body).await;
    assert_eq!(
        (code, list),
        (
            422,
            vec![("FieldValueInvalid".into(), "spec.clusterIPs[0]".into())]
        ),
        "{answer}"
    );
}

async fn immutable_objects(caller: &Caller) {
    caller
        .apply(
            "one",
            "ConfigMap",
            "frozen",
            &json!({"immutable": true, "data": {"a": "b"}}),
        )
        .await;
    let (code, body) = caller
        .apply("one", "ConfigMap", "frozen", &json!({"data": {"a": "c"}}))
        .await;
    let expected = ["data", "immutable"].map(|f| ("FieldValueForbidden".to_owned(), f.to_owned()));
    assert_eq!((code, causes(&body)), (422, expected.to_vec()), "{body}");
    caller
        .apply("one", "Secret", "typed", &json!({"type": "a/b"}))
        .await;
    let (code, body) = caller
        .apply("one", "Secret", "typed", &json!({"type": "a/c"}))
        .await;
    assert_eq!(
        (code, causes(&body)),
        (422, vec![("FieldValueInvalid".into(), "type".into())]),
        "{body}"
    );
}

async fn missing_objects(caller: &Caller) {
    let (code, body) = caller.get("ConfigMap", "nothing").await;
    assert_eq!((code, &body["reason"]), (404, &json!("NotFound")));
    assert_eq!(body["message"], "configmaps \"nothing\" not found");
    assert_eq!(
        body["details"],
        json!({"name": "nothing", "kind": "configmaps"})
    );
    let nowhere = Caller {
        namespace: "nowhere".to_owned(),
        ..caller.clone()
    };
    let (code, body) = nowhere
        .apply("one", "ConfigMap", "a", &json!({"data": {"a": "b"}}))
        .await;
    assert_eq!(
        (code, &body["message"]),
        (404, &json!("namespaces \"nowhere\" not found")),
        "{body}"
    );
    let (code, body) = caller.delete("Deployment", "nothing", &Value::Null).await;
    assert_eq!((code, &body["details"]["group"]), (404, &json!("apps")));
    assert_eq!(nowhere.list("ConfigMap", "").await, Vec::<Value>::new());
}

async fn invalid_and_duplicate_names(caller: &Caller) {
    let (code, body) = caller
        .apply("one", "ConfigMap", "Not_a_name", &json!({}))
        .await;
    assert_eq!(
        (code, causes(&body)),
        (
            422,
            vec![("FieldValueInvalid".into(), "metadata.name".into())]
        ),
        "{body}"
    );
    let (code, body) = caller
        .create("ConfigMap", &json!({"metadata": {"generateName": "made-"}}))
        .await;
    assert_eq!(code, 201, "{body}");
    assert_eq!(
        body["metadata"]["name"].as_str().map(str::len),
        Some("made-".len() + 5)
    );
    let (code, body) = caller
        .create(
            "ConfigMap",
            &json!({"metadata": {"generateName": "long-".repeat(20)}}),
        )
        .await;
    assert_eq!(
        (code, body["metadata"]["name"].as_str().map(str::len)),
        (201, Some(63)),
        "{body}"
    );
    let (code, body) = caller
        .apply(
            "one",
            "Service",
            "1-digit",
            &json!({"spec": {"ports": [{"port": 80}]}}),
        )
        .await;
    assert_eq!(
        (code, causes(&body)),
        (
            422,
            vec![("FieldValueInvalid".into(), "metadata.name".into())]
        ),
        "{body}"
    );
    let twice = json!({"metadata": {"name": "twice"}});
    assert_eq!(caller.create("ConfigMap", &twice).await.0, 201);
    let (code, body) = caller.create("ConfigMap", &twice).await;
    assert_eq!(
        (code, &body["reason"]),
        (409, &json!("AlreadyExists")),
        "{body}"
    );
}

async fn outdated_versions(caller: &Caller) {
    let (_, first) = caller
        .create(
            "ConfigMap",
            &json!({"metadata": {"name": "old"}, "data": {"a": "1"}}),
        )
        .await;
    let mut second = first.clone();
    second["data"]["a"] = json!("2");
    assert_eq!(caller.replace("ConfigMap", "old", &second).await.0, 200);
    let (code, body) = caller.replace("ConfigMap", "old", &second).await;
    assert_eq!((code, &body["reason"]), (409, &json!("Conflict")), "{body}");
    // Only some kinds can be replaced without a version.
    let spec = json!({"minAvailable": 1, "selector": {"matchLabels": {"app": "x"}}});
    let (_, mut budget) = caller
        .create(
            "PodDisruptionBudget",
            &json!({"metadata": {"name": "old"}, "spec": spec}),
        )
        .await;
    budget["metadata"]
        .as_object_mut()
        .unwrap()
        .remove("resourceVersion");
    let (code, body) = caller.replace("PodDisruptionBudget", "old", &budget).await;
    assert_eq!(
        (code, causes(&body)),
        (
            422,
            vec![(
                "FieldValueInvalid".into(),
                "metadata.resourceVersion".into()
            )]
        )
    );
    let uri = format!(
        "{}/old?fieldManager=one",
        path(&caller.namespace, "ConfigMap")
    );
    let other = json!({"apiVersion": "v2", "kind": "ConfigMap", "metadata": {"name": "old"}});
    let (code, body) = caller
        .send(Method::PATCH, &uri, "application/apply-patch+yaml", &other)
        .await;
    assert_eq!(code, 400, "{body}");
}

async fn unnamed_managers(caller: &Caller) {
    let uri = format!("{}/unnamed", path(&caller.namespace, "ConfigMap"));
    let body = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "unnamed"}});
    let (code, body) = caller
        .send(Method::PATCH, &uri, "application/apply-patch+yaml", &body)
        .await;
    assert_eq!(
        (code, &body["reason"]),
        (422, &json!("Invalid")),
        "an apply must name its manager: {body}"
    );
}
