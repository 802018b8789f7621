//! Rights: the tenant's ServiceAccount writes, the process may only impersonate it, and quotas and namespaces have
//! their effect.

use std::time::Duration;

use apply_engine::{Engine, Limits, SendDeadline, StepError, Verdict};
use futures::future::join_all;
use http::Method;
use serde_json::json;

use crate::harness::{Harness, config_map, deployment, task};

/// Creates the tenant's account with its rights. Returns a client that may only impersonate that account.
async fn create_accounts(harness: &Harness, cluster: &testkit::Kubernetes) -> kube::Client {
    let namespace = &harness.namespace;
    harness
        .create(
            "/api/v1",
            "serviceaccounts",
            json!({"metadata": {"name": "tenant"}}),
        )
        .await;
    let rules = json!([{"apiGroups": ["", "apps"], "resources": ["configmaps", "deployments", "pods"],
        "verbs": ["get", "list", "create", "patch", "delete"]}]);
    let roles = "/apis/rbac.authorization.k8s.io/v1";
    harness
        .create(
            roles,
            "roles",
            json!({"metadata": {"name": "tenant"}, "rules": rules}),
        )
        .await;
    let subject = json!([{"kind": "ServiceAccount", "name": "tenant", "namespace": namespace}]);
    let role = json!({"apiGroup": "rbac.authorization.k8s.io", "kind": "Role", "name": "tenant"});
    harness
        .create(
            roles,
            "rolebindings",
            json!({"metadata": {"name": "tenant"}, "subjects": subject, "roleRef": role}),
        )
        .await;
    let rules = json!([{"apiGroups": [""], "resources": ["serviceaccounts"], "verbs": ["impersonate"], "resourceNames": ["tenant"]}]);
    harness
        .create(
            roles,
            "roles",
            json!({"metadata": {"name": "applier"}, "rules": rules}),
        )
        .await;
    let subject =
        json!([{"kind": "User", "name": "applier", "apiGroup": "rbac.authorization.k8s.io"}]);
    let role = json!({"apiGroup": "rbac.authorization.k8s.io", "kind": "Role", "name": "applier"});
    harness
        .create(
            roles,
            "rolebindings",
            json!({"metadata": {"name": "applier"}, "subjects": subject, "roleRef": role}),
        )
        .await;
    cluster.client_as("applier", &[]).await
}

#[tokio::test]
#[ignore = "servers"]
async fn only_the_tenants_account_may_write() {
    let Some(harness) = Harness::real().await else {
        return;
    };
    let Some(cluster) = testkit::Kubernetes::shared().await else {
        return;
    };
    let engine = Engine::new(create_accounts(&harness, cluster).await, Limits::default());
    let session = |run_as| {
        engine.session(
            harness.task.clone(),
            run_as,
            SendDeadline::unlimited(),
            Duration::from_secs(20),
        )
    };
    let rendered = harness.rendered([config_map("a", "1"), deployment("web", Some(1))]);
    let refused = session(None).apply(&rendered).await;
    assert!(
        matches!(refused, Err(StepError::Failed(ref p)) if p[0].code == "forbidden_by_cluster"),
        "{refused:?}"
    );
    let account = format!("system:serviceaccount:{}:tenant", harness.namespace);
    let session = session(Some(&account));
    session.apply(&rendered).await.unwrap();
    let seen = harness.await_healthy(&rendered).await;
    assert_eq!(seen.verdict, Verdict::Healthy);
    let probe = || async {
        match session.delete_task(std::slice::from_ref(&rendered)).await {
            Ok(apply_engine::Deletion::Done { .. }) => Ok(()),
            other => Err(format!("{other:?}")),
        }
    };
    testkit::until("the deletion of the task", crate::harness::SOON, probe)
        .await
        .unwrap();
}

#[tokio::test]
#[ignore = "servers"]
async fn a_terminating_namespace_is_reported() {
    let Some(harness) = Harness::real().await else {
        return;
    };
    harness
        .create(
            "/api/v1",
            "configmaps",
            json!({"metadata": {"name": "held", "finalizers": ["example.com/hold"]}}),
        )
        .await;
    let path = format!("/api/v1/namespaces/{}", harness.namespace);
    harness.send(Method::DELETE, &path, &json!({})).await;
    let problems = harness.expect_refusal([config_map("a", "1")]).await;
    assert_eq!(problems[0].code, "namespace_terminating");
    harness
        .send(
            Method::PATCH,
            &harness.path("/api/v1", "configmaps/held"),
            &json!({"metadata": {"finalizers": null}}),
        )
        .await;
}

/// The API server gives up on a concurrent quota update after three attempts and answers with a conflict.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "servers"]
async fn all_tasks_applied_concurrently_under_a_quota_succeed() {
    const TASKS: usize = 60;
    let Some(harness) = Harness::real().await else {
        return;
    };
    let quota =
        json!({"metadata": {"name": "small"}, "spec": {"hard": {"count/configmaps": "1000"}}});
    harness.create("/api/v1", "resourcequotas", quota).await;
    let counted = || async {
        let quota = harness
            .get("/api/v1", "resourcequotas/small")
            .await
            .unwrap_or_default();
        if quota["status"]["hard"].is_object() {
            Ok(())
        } else {
            Err(quota.to_string())
        }
    };
    testkit::until("the quota to be counted", crate::harness::SOON, counted)
        .await
        .unwrap();
    // Controllers and other API servers update quotas all the time, too.
    let path = harness.path("/api/v1", "resourcequotas/small");
    let counting = join_all((0..16).map(async |writer| {
        for number in 0..u64::MAX {
            let change = json!({"metadata": {"annotations": {format!("writer-{writer}"): number.to_string()}}});
            harness.send(Method::PATCH, &path, &change).await;
        }
    }));
    let applying = join_all((0..TASKS).map(async |n| {
        let task = task(&format!("task-{n}"));
        let rendered = harness.rendered_of(&task, [config_map(&format!("config-{n}"), "1")]);
        let probe = || async {
            match harness.session_of(&task).apply(&rendered).await {
                Err(StepError::Later(problems)) => Err(format!("{problems:?}")),
                last => Ok(last.map(drop)),
            }
        };
        testkit::until("a final response", crate::harness::SOON, probe)
            .await
            .unwrap()
    }));
    // Limited in time, because so many updates could delay the quota for ever.
    let (applied, _) = tokio::join!(
        applying,
        tokio::time::timeout(Duration::from_secs(5), counting)
    );
    let refused: Vec<_> = applied.into_iter().filter_map(Result::err).collect();
    assert!(
        refused.is_empty(),
        "{} of {TASKS} tasks, the first with {:?}",
        refused.len(),
        refused[0]
    );
}
