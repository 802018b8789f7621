//! Extra kinds: those that an administrator allows a tenant in addition to `schema::kinds::ALLOWED_KINDS`.

use std::time::Duration;

use apply_engine::{Deletion, StepError, Verdict};
use http::Method;
use serde_json::{Value, json};
use task_model::{ExtraKind, Problem, Rendered, ResourceName, Tenant, access::Policy};
use testkit::await_within;
use tokio::sync::mpsc;

use crate::harness::{Harness, SOON, config_map};

const DEFINITIONS: &str = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions";

/// Sets the Pod Security Standard of the namespace, or removes it with null.
pub async fn enforce_pod_security(harness: &Harness, level: Value) {
    let path = format!("/api/v1/namespaces/{}", harness.namespace);
    let labels = json!({"pod-security.kubernetes.io/enforce": level});
    harness
        .send(
            Method::PATCH,
            &path,
            &json!({"metadata": {"labels": labels}}),
        )
        .await;
}

async fn look_up(harness: &Harness, names: &[&str]) -> Result<Vec<ExtraKind>, Vec<Problem>> {
    let extra_kinds = names
        .iter()
        .map(|name| ExtraKind::from(name.parse::<ResourceName>().unwrap()))
        .collect();
    let tenant = Tenant {
        namespaces: vec![harness.namespace.clone()],
        extra_kinds,
        ..Tenant::local()
    };
    match harness
        .engine()
        .look_up_extra_kinds(&tenant, Duration::from_secs(20))
        .await
    {
        Err(StepError::Failed(problems)) => Err(problems),
        other => Ok(other.unwrap()),
    }
}

fn render(
    harness: &Harness,
    kind: &ExtraKind,
    objects: impl IntoIterator<Item = Value>,
) -> Rendered {
    let extra_kinds = vec![kind.clone()];
    Rendered {
        extra_kinds,
        pod_security: Some(Policy::Baseline),
        ..harness.rendered(objects)
    }
}

async fn expect_refusal(harness: &Harness, rendered: &Rendered) -> Problem {
    match harness.session().apply(rendered).await {
        Err(StepError::Failed(mut problems)) => problems.remove(0),
        other => panic!("expected a refusal, not {other:?}"),
    }
}

async fn delete_task(harness: &Harness, rendered: &Rendered) {
    let probe = || async {
        match harness
            .session()
            .delete_task(std::slice::from_ref(rendered))
            .await
        {
            Ok(Deletion::Done { .. }) => Ok(()),
            other => Err(format!("{other:?}")),
        }
    };
    testkit::until("the deletion of the task", SOON, probe)
        .await
        .unwrap();
}

pub async fn kinds_that_reach_beyond_the_tenant_are_refused(harness: Harness) {
    enforce_pod_security(&harness, json!("baseline")).await;
    for (name, reason) in [
        ("namespaces", "belongs to the whole cluster"),
        (
            "endpointslices.discovery.k8s.io",
            "rights beyond its namespaces",
        ),
        (
            "deployments.apps",
            "which every task may contain as `apps/v1`",
        ),
        ("things.example.com", "is not served by the cluster"),
    ] {
        let problems = look_up(&harness, &[name]).await.unwrap_err();
        assert!(
            problems.len() == 1 && problems[0].message.contains(reason),
            "{name}: {problems:?}"
        );
    }
}

pub async fn extra_kinds_need_a_namespace_that_enforces_pod_security(harness: Harness) {
    let code = |refused: Result<Vec<ExtraKind>, Vec<Problem>>| refused.unwrap_err().remove(0).code;
    let names = ["leases.coordination.k8s.io"];
    assert_eq!(
        code(look_up(&harness, &names).await),
        "pod_security_not_enforced"
    );
    enforce_pod_security(&harness, json!("privileged")).await;
    assert_eq!(
        code(look_up(&harness, &names).await),
        "pod_security_not_enforced"
    );
    enforce_pod_security(&harness, json!("baseline")).await;
    let kind = look_up(&harness, &names).await.unwrap().remove(0);
    assert_eq!(
        (kind.kind.as_str(), kind.api_versions[0].as_str()),
        ("Lease", "coordination.k8s.io/v1")
    );

    let lease = json!({"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": {"name": "a"},
        "spec": {"holderIdentity": "somebody"}});
    let rendered = render(&harness, &kind, [lease]);
    enforce_pod_security(&harness, Value::Null).await;
    let refused = expect_refusal(&harness, &rendered).await;
    assert_eq!(
        (refused.code.as_str(), refused.object.as_str()),
        ("pod_security_not_enforced", "Lease/a")
    );
    let parent = format!("configmaps/{}", harness.task.manager());
    assert!(
        harness.get("/api/v1", &parent).await.is_none(),
        "nothing was written"
    );

    enforce_pod_security(&harness, json!("restricted")).await;
    harness.session().apply(&rendered).await.unwrap();
    harness.await_healthy(&rendered).await;
    delete_task(&harness, &rendered).await;
    assert!(
        harness
            .get("/apis/coordination.k8s.io/v1", "leases/a")
            .await
            .is_none()
    );
}

/// Installs the kind `Run` in an API group of the test case.
async fn install_kind(harness: &Harness) -> ExtraKind {
    enforce_pod_security(harness, json!("baseline")).await;
    let group = format!("{}.example.com", harness.namespace);
    let count = json!({"type": "object", "properties": {"count": {"type": "integer"}}});
    let status = json!({"type": "object", "x-kubernetes-preserve-unknown-fields": true});
    let schema = json!({"type": "object", "properties": {"spec": count, "status": status}});
    let version = json!({"name": "v1alpha1", "served": true, "storage": true, "subresources": {"status": {}},
        "schema": {"openAPIV3Schema": schema}});
    let names = json!({"kind": "Run", "plural": "runs", "singular": "run", "listKind": "RunList"});
    let definition = json!({"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": {"name": format!("runs.{group}")},
        "spec": {"group": group, "scope": "Namespaced", "names": names, "versions": [version]}});
    harness.send(Method::POST, DEFINITIONS, &definition).await;
    let (name, root) = (format!("runs.{group}"), format!("/apis/{group}/v1alpha1"));
    let probe = || async {
        let mut found = look_up(harness, &[&name])
            .await
            .map_err(|problems| format!("{problems:?}"))?;
        harness
            .get(&root, "runs")
            .await
            .map(|_| found.remove(0))
            .ok_or_else(|| "it is not served yet".to_owned())
    };
    testkit::until("the new kind", SOON, probe).await.unwrap()
}

async fn remove_kind(harness: &Harness, kind: &ExtraKind) {
    harness
        .send(
            Method::DELETE,
            &format!("{DEFINITIONS}/{}", kind.name),
            &json!({}),
        )
        .await;
}

fn run(kind: &ExtraKind, count: Value) -> Value {
    json!({"apiVersion": kind.api_versions[0], "kind": "Run", "metadata": {"name": "a"}, "spec": {"count": count}})
}

pub async fn the_health_of_a_custom_resource_follows_its_conditions(harness: Harness) {
    let kind = install_kind(&harness).await;
    let rendered = render(&harness, &kind, [run(&kind, json!(1))]);
    harness.session().apply(&rendered).await.unwrap();

    let (sender, mut changed) = mpsc::channel(100);
    let (engine, watched, namespaces) = (
        harness.engine(),
        kind.clone(),
        vec![harness.namespace.clone()],
    );
    let watching =
        tokio::spawn(async move { engine.watch_extra_kind(&watched, &namespaces, sender).await });
    let path = harness.path(&format!("/apis/{}", kind.api_versions[0]), "runs/a/status");
    let set_condition = async |name: &str, status: &str| {
        let conditions =
            json!([{"type": name, "status": status, "reason": "Told", "message": "by the test"}]);
        harness
            .send(
                Method::PATCH,
                &path,
                &json!({"status": {"conditions": conditions}}),
            )
            .await;
    };
    set_condition("Ready", "False").await;
    let reported = await_within("the report of the watch", SOON, changed.recv()).await;
    assert_eq!(reported, Some(harness.task.key.clone()));
    watching.abort();
    let seen = harness
        .await_verdict(&rendered, |seen| seen.objects[0].reason == "Told")
        .await;
    assert!(matches!(seen.verdict, Verdict::Pending(_)), "{seen:?}");
    set_condition("Ready", "True").await;
    harness.await_healthy(&rendered).await;
    set_condition("Failed", "True").await;
    harness
        .await_verdict(&rendered, |seen| matches!(seen.verdict, Verdict::Failed(_)))
        .await;
    delete_task(&harness, &rendered).await;
    remove_kind(&harness, &kind).await;
}

pub async fn the_cluster_checks_a_custom_resource_before_anything_is_written(harness: Harness) {
    let kind = install_kind(&harness).await;
    let refused = expect_refusal(
        &harness,
        &render(
            &harness,
            &kind,
            [config_map("a", "1"), run(&kind, json!("many"))],
        ),
    )
    .await;
    assert!(
        refused.object == "Run/a" && refused.message.contains("count"),
        "{refused:?}"
    );
    assert!(harness.get("/api/v1", "configmaps/a").await.is_none());
    // A task can be deleted after its kind was removed.
    let rendered = render(
        &harness,
        &kind,
        [config_map("a", "1"), run(&kind, json!(1))],
    );
    harness.session().apply(&rendered).await.unwrap();
    remove_kind(&harness, &kind).await;
    let root = format!("/apis/{}", kind.api_versions[0]);
    let probe = || async {
        harness
            .get(&root, "runs")
            .await
            .map_or(Ok(()), |list| Err(list.to_string()))
    };
    testkit::until("the kind to be removed", SOON, probe)
        .await
        .unwrap();
    delete_task(&harness, &rendered).await;
    assert!(harness.get("/api/v1", "configmaps/a").await.is_none());
}
