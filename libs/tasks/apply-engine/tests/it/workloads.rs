//! Health of workloads, and their number of replicas.

use apply_engine::{HealthyObjects, Verdict};
use http::Method;
use serde_json::{Value, json};
use task_model::{ExtraKind, Options, Rendered};

use crate::{
    extra_kinds::enforce_pod_security,
    harness::{Harness, SOON, autoscaler, config_map, deployment, job, pod_template},
};

pub async fn a_deployment_becomes_healthy(harness: Harness) {
    let rendered = harness.rendered([deployment("web", Some(2))]);
    let applied = harness.session().apply(&rendered).await.unwrap();
    assert!(
        matches!(applied.observation.verdict, Verdict::Pending(ref unready) if !unready.is_empty())
    );
    let seen = harness.await_healthy(&rendered).await;
    assert_eq!(seen.objects[0].message, "ready 2/2");
    assert!(seen.objects[0].since.is_some());
    let explained = harness
        .session()
        .explain_health(&rendered, HealthyObjects::Include)
        .await
        .unwrap();
    assert_eq!(
        explained.objects[0]
            .pods
            .iter()
            .filter(|pod| pod.ready)
            .count(),
        2,
        "{explained:?}"
    );
    assert!(
        harness
            .session()
            .explain_health(&rendered, HealthyObjects::Omit)
            .await
            .unwrap()
            .objects
            .is_empty()
    );
}

pub async fn an_image_that_cannot_be_pulled_is_reported(harness: Harness) {
    let mut broken = deployment("web", Some(1));
    broken["spec"]["template"]["metadata"]["annotations"] =
        json!({"sandbox.marea.dev/outcome": "ImagePullBackOff"});
    let rendered = harness.rendered([broken]);
    harness.session().apply(&rendered).await.unwrap();
    let seen = harness
        .await_verdict(&rendered, |seen| {
            seen.objects[0].reason == "ImagePullBackOff"
        })
        .await;
    assert!(
        matches!(seen.verdict, Verdict::Pending(ref unready) if !unready.is_empty()),
        "{seen:?}"
    );
    assert!(
        seen.objects[0]
            .message
            .starts_with("ready 0/1: container `main`"),
        "{}",
        seen.objects[0].message
    );
    let why = harness
        .session()
        .explain_health(&rendered, HealthyObjects::Omit)
        .await
        .unwrap();
    assert_eq!(why.objects[0].pods[0].reason, "ImagePullBackOff");
}

pub async fn many_unhealthy_objects_are_explained_with_one_list_of_pods_and_events(
    harness: Harness,
) {
    let broken = |name: &str| {
        let mut object = deployment(name, Some(1));
        object["spec"]["template"]["metadata"]["annotations"] =
            json!({"sandbox.marea.dev/outcome": "ImagePullBackOff"});
        object
    };
    let rendered = harness.rendered(["api", "web", "worker"].map(broken));
    harness.session().apply(&rendered).await.unwrap();
    harness
        .await_verdict(&rendered, |seen| {
            seen.objects.iter().all(|o| o.reason == "ImagePullBackOff")
        })
        .await;
    let about = json!({"kind": "Deployment", "apiVersion": "apps/v1", "namespace": harness.namespace, "name": "web"});
    let event = json!({"apiVersion": "v1", "kind": "Event", "metadata": {"name": "web.1"}, "involvedObject": about,
        "reason": "Noticed", "message": "too large", "type": "Normal"});
    harness.create("/api/v1", "events", event).await;
    let before = harness.counts().0;
    harness.session().check(&rendered).await.unwrap();
    let checked = harness.counts().0;
    let why = harness
        .session()
        .explain_health(&rendered, HealthyObjects::Omit)
        .await
        .unwrap();
    let reads = harness.counts().0 - checked;
    assert_eq!(
        reads - (checked - before),
        3 + 2,
        "each object is read, and the pods and events are listed once"
    );
    for explained in &why.objects {
        let name = &explained.status.object.name;
        assert!(
            explained.pods.len() == 1 && explained.pods[0].name.starts_with(name.as_str()),
            "{explained:?}"
        );
        let has_event = explained
            .events
            .iter()
            .any(|event| event == "Noticed: too large");
        assert_eq!(has_event, name == "web", "{explained:?}");
    }
    assert_eq!(why.objects.len(), 3);
}

/// Returns a Deployment without `replicas`, as it is rendered next to an autoscaler.
fn autoscaled() -> [Value; 2] {
    [deployment("worker", None), autoscaler("worker")]
}

pub async fn live_replicas_are_sent_while_only_this_task_owns_them(harness: Harness) {
    harness.apply([deployment("worker", Some(3))]).await;
    harness.apply(autoscaled()).await;
    assert_eq!(
        harness
            .get("/apis/apps/v1", "deployments/worker")
            .await
            .unwrap()["spec"]["replicas"],
        3
    );
}

async fn replicas(harness: &Harness) -> Value {
    harness
        .get("/apis/apps/v1", "deployments/worker")
        .await
        .unwrap()["spec"]["replicas"]
        .clone()
}

async fn scale(harness: &Harness, manager: &str, replicas: u32) {
    let path = harness.path("/apis/apps/v1", "deployments/worker/scale");
    harness
        .send(
            Method::PATCH,
            &format!("{path}?fieldManager={manager}"),
            &json!({"spec": {"replicas": replicas}}),
        )
        .await;
}

pub async fn an_autoscaler_sets_replicas_until_it_is_deleted(harness: Harness) {
    harness.apply([deployment("worker", Some(2))]).await;
    scale(&harness, "kube-controller-manager", 4).await;
    harness.apply(autoscaled()).await;
    assert_eq!(replicas(&harness).await, 4);
    // The autoscaler is no longer in the revision, but exists until it is pruned.
    let (before, after) = (
        harness.rendered(autoscaled()),
        harness.rendered([deployment("worker", Some(2))]),
    );
    assert!(apply_engine::drops_autoscaler(
        &after,
        std::slice::from_ref(&before)
    ));
    let plan = harness
        .session()
        .plan(&after, std::slice::from_ref(&before), &Options::default())
        .await
        .unwrap();
    let field = &plan.changes[0].fields[0];
    assert_eq!(
        (field.field.as_str(), &field.from, &field.to),
        ("spec.replicas", &Some(json!(4)), &Some(json!(2)))
    );
    let applied = harness.session().apply(&after).await.unwrap();
    assert_eq!(
        (replicas(&harness).await, applied.warnings[0].code.as_str()),
        (json!(4), "replicas_left")
    );
    harness
        .session()
        .prune(&after, &[before], &Options::default(), &applied.observation)
        .await
        .unwrap();
    let applied = harness.session().apply(&after).await.unwrap();
    assert_eq!(
        (replicas(&harness).await, applied.warnings),
        (json!(2), vec![])
    );
    harness.await_healthy(&after).await;
}

pub async fn the_manifest_overrides_replicas_that_a_person_set(harness: Harness) {
    harness.apply([deployment("worker", Some(2))]).await;
    scale(&harness, "kubectl", 5).await;
    let applied = harness.apply([deployment("worker", Some(2))]).await;
    assert_eq!(
        (replicas(&harness).await, applied.warnings[0].code.as_str()),
        (json!(2), "replicas_reset")
    );
    assert_eq!(
        applied.warnings[0].message,
        "`kubectl` had set 5 replicas; reset to 2, as in the manifest"
    );
    // Without `replicas` in the manifest, the person's number stays.
    scale(&harness, "kubectl", 3).await;
    harness.apply([deployment("worker", None)]).await;
    assert_eq!(replicas(&harness).await, 3);
}

/// Writes the annotation of the autoscaler, or removes it.
async fn claim(harness: &Harness, rule: Option<&str>) {
    let path = harness.path("/apis/apps/v1", "deployments/worker/status");
    let patch = json!({"metadata": {"annotations": {"marea.dev/scaled-by": rule}}});
    harness
        .send(
            Method::PATCH,
            &format!("{path}?fieldManager=marea-autoscaler"),
            &patch,
        )
        .await;
}

pub async fn a_workload_with_a_scaling_rule_keeps_its_replicas(harness: Harness) {
    harness.apply([deployment("worker", Some(2))]).await;
    claim(&harness, Some("web")).await;
    // The autoscaler sets a number. Then a person sets others, one of them zero.
    for (manager, number) in [("marea-autoscaler", 5), ("kubectl", 3), ("kubectl", 0)] {
        scale(&harness, manager, number).await;
        let applied = harness.apply([deployment("worker", Some(2))]).await;
        assert_eq!(
            (replicas(&harness).await, applied.warnings[0].code.as_str()),
            (json!(number), "replicas_left")
        );
    }
    // After the rule was deleted, the manifest applies again.
    scale(&harness, "marea-autoscaler", 5).await;
    claim(&harness, None).await;
    let applied = harness.apply([deployment("worker", Some(2))]).await;
    assert_eq!(
        (replicas(&harness).await, applied.warnings),
        (json!(2), vec![])
    );
}

pub async fn no_pods_are_removed_while_an_autoscaler_is_active(harness: Harness) {
    harness.apply([deployment("worker", Some(4))]).await;
    // The autoscaler has not changed anything yet, so it owns no field.
    harness
        .create(
            "/apis/autoscaling/v2",
            "horizontalpodautoscalers",
            autoscaler("worker"),
        )
        .await;
    let applied = harness.apply([deployment("worker", Some(2))]).await;
    assert_eq!(
        (replicas(&harness).await, applied.warnings[0].code.as_str()),
        (json!(4), "replicas_left")
    );
    harness.apply([deployment("worker", None)]).await;
    assert_eq!(replicas(&harness).await, 4);
}

/// API of KEDA's kind.
const KEDA: &str = "/apis/keda.sh/v1alpha1";

/// Defines KEDA's kind in the cluster. KEDA itself does not run.
async fn define_scaled_objects(harness: &Harness) -> ExtraKind {
    let names =
        json!({"plural": "scaledobjects", "singular": "scaledobject", "kind": "ScaledObject"});
    let schema = json!({"openAPIV3Schema": {"type": "object", "x-kubernetes-preserve-unknown-fields": true}});
    let version = json!({"name": "v1alpha1", "served": true, "storage": true, "schema": schema});
    let definition = json!({"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": {"name": "scaledobjects.keda.sh"},
        "spec": {"group": "keda.sh", "scope": "Namespaced", "names": names, "versions": [version]}});
    let path = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/scaledobjects.keda.sh";
    harness.apply_as("tests", path, &definition).await;
    let served = || async {
        let request = http::Request::get(harness.path(KEDA, "scaledobjects"))
            .body(vec![])
            .unwrap();
        harness
            .client
            .request::<Value>(request)
            .await
            .map_err(|e| e.to_string())
    };
    testkit::until("the API of KEDA", SOON, served)
        .await
        .unwrap();
    let (name, api_versions) = (
        "scaledobjects.keda.sh".parse().unwrap(),
        vec!["keda.sh/v1alpha1".to_owned()],
    );
    ExtraKind {
        name,
        kind: "ScaledObject".to_owned(),
        api_versions,
        cluster_scoped: false,
    }
}

fn scaled_object() -> Value {
    json!({"apiVersion": "keda.sh/v1alpha1", "kind": "ScaledObject", "metadata": {"name": "w"},
        "spec": {"scaleTargetRef": {"name": "worker"}}})
}

pub async fn a_workload_that_keda_scales_keeps_its_replicas(harness: Harness) {
    define_scaled_objects(&harness).await;
    harness.apply([deployment("worker", Some(2))]).await;
    scale(&harness, "keda-operator", 6).await;
    harness.create(KEDA, "scaledobjects", scaled_object()).await;
    let applied = harness.apply([deployment("worker", Some(2))]).await;
    assert_eq!(
        (replicas(&harness).await, applied.warnings[0].code.as_str()),
        (json!(6), "replicas_left")
    );
    harness
        .send(
            Method::DELETE,
            &harness.path(KEDA, "scaledobjects/w"),
            &Value::Null,
        )
        .await;
    harness.apply([deployment("worker", Some(2))]).await;
    assert_eq!(replicas(&harness).await, 2);
}

/// Does what KEDA does for a new ScaledObject: delays its deletion, creates a HorizontalPodAutoscaler, and scales.
async fn act_as_keda(harness: &Harness) {
    let finalizers = json!({"metadata": {"finalizers": ["finalizer.keda.sh"]}});
    let live = harness
        .send(
            Method::PATCH,
            &harness.path(KEDA, "scaledobjects/w"),
            &finalizers,
        )
        .await;
    let mut created = autoscaler("worker");
    created["metadata"]["ownerReferences"] = json!([{"apiVersion": "keda.sh/v1alpha1", "kind": "ScaledObject",
        "name": "w", "uid": live["metadata"]["uid"], "controller": true}]);
    harness
        .create("/apis/autoscaling/v2", "horizontalpodautoscalers", created)
        .await;
    scale(harness, "kube-controller-manager", 4).await;
}

pub async fn a_scaled_object_sets_replicas_until_it_is_pruned(harness: Harness) {
    let extra_kinds = vec![define_scaled_objects(&harness).await];
    let before = harness.rendered([deployment("worker", Some(2)), scaled_object()]);
    let before = Rendered {
        extra_kinds,
        ..before
    };
    harness.session().apply(&before).await.unwrap();
    act_as_keda(&harness).await;
    let (earlier, after) = (
        std::slice::from_ref(&before),
        harness.rendered([deployment("worker", Some(2))]),
    );
    assert!(apply_engine::drops_autoscaler(&after, earlier));
    let plan = harness
        .session()
        .plan(&after, earlier, &Options::default())
        .await
        .unwrap();
    let field = &plan.changes[0].fields[0];
    assert_eq!(
        (field.field.as_str(), &field.from, &field.to),
        ("spec.replicas", &Some(json!(4)), &Some(json!(2)))
    );
    let applied = harness.session().apply(&after).await.unwrap();
    assert_eq!(
        (replicas(&harness).await, applied.warnings[0].code.as_str()),
        (json!(4), "replicas_left")
    );
    harness
        .session()
        .prune(&after, earlier, &Options::default(), &applied.observation)
        .await
        .unwrap();
    // KEDA has not confirmed the deletion yet.
    assert!(harness.get(KEDA, "scaledobjects/w").await.is_some());
    let applied = harness.session().apply(&after).await.unwrap();
    assert_eq!(
        (replicas(&harness).await, applied.warnings),
        (json!(2), vec![])
    );
    let confirmed = json!({"metadata": {"finalizers": null}});
    harness
        .send(
            Method::PATCH,
            &harness.path(KEDA, "scaledobjects/w"),
            &confirmed,
        )
        .await;
}

pub async fn a_deployment_without_pods_reports_why(harness: Harness) {
    let mut lacking = deployment("web", Some(1));
    lacking["spec"]["template"]["spec"]["serviceAccountName"] = json!("absent");
    let rendered = harness.rendered([lacking]);
    harness.session().apply(&rendered).await.unwrap();
    let seen = harness
        .await_verdict(&rendered, |seen| seen.objects[0].reason == "FailedCreate")
        .await;
    assert!(
        seen.objects[0]
            .message
            .contains("serviceaccount \"absent\" not found"),
        "{seen:?}"
    );
    assert!(
        matches!(seen.verdict, Verdict::Pending(ref unready) if unready.len() == 1),
        "{seen:?}"
    );
}

/// Applies a Deployment, and waits until its status says why the cluster refuses its pods.
async fn await_refused_pods(harness: &Harness, name: &str, reason: &str) {
    let rendered = harness.rendered([deployment(name, Some(1))]);
    harness.session().apply(&rendered).await.unwrap();
    let says_why = |seen: &apply_engine::Observation| {
        seen.objects[0].reason == "FailedCreate" && seen.objects[0].message.contains(reason)
    };
    harness.await_verdict(&rendered, says_why).await;
}

pub async fn pods_that_admission_or_a_quota_refuses_are_reported(harness: Harness) {
    enforce_pod_security(&harness, json!("restricted")).await;
    await_refused_pods(&harness, "unsafe", "violates PodSecurity").await;
    enforce_pod_security(&harness, Value::Null).await;
    let quota = json!({"metadata": {"name": "none"}, "spec": {"hard": {"pods": "0"}}});
    harness.create("/api/v1", "resourcequotas", quota).await;
    let counted = || async {
        let quota = harness
            .get("/api/v1", "resourcequotas/none")
            .await
            .unwrap_or_default();
        if quota["status"]["hard"].is_object() {
            Ok(())
        } else {
            Err(quota.to_string())
        }
    };
    testkit::until("the quota to be counted", SOON, counted)
        .await
        .unwrap();
    await_refused_pods(&harness, "many", "exceeded quota").await;
}

pub async fn a_stateful_set_and_a_job_without_pods_report_why(harness: Harness) {
    let mut template = pod_template("db");
    template["spec"]["serviceAccountName"] = json!("absent");
    let database = json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "db"},
        "spec": {"serviceName": "db", "selector": {"matchLabels": {"app": "db"}}, "template": template}});
    let mut once = job("once", "example/a:1");
    once["spec"]["template"]["spec"]["serviceAccountName"] = json!("absent");
    let rendered = harness.rendered([database, once]);
    harness.session().apply(&rendered).await.unwrap();
    let all = |seen: &apply_engine::Observation| {
        seen.objects
            .iter()
            .all(|object| object.reason == "FailedCreate")
    };
    let seen = harness.await_verdict(&rendered, all).await;
    assert!(
        seen.objects
            .iter()
            .all(|o| o.message.contains("serviceaccount \"absent\" not found")),
        "{seen:?}"
    );
}

pub async fn a_paused_deployment_is_healthy_with_a_warning_and_delays_prune(harness: Harness) {
    let before = harness.rendered([deployment("web", Some(2)), config_map("conf-1", "1")]);
    harness.session().apply(&before).await.unwrap();
    harness.await_healthy(&before).await;
    let mut changed = deployment("web", Some(2));
    changed["spec"]["template"]["spec"]["containers"][0]["image"] = json!("example/main:2");
    let mut paused = changed.clone();
    paused["spec"]["paused"] = json!(true);
    let after = harness.rendered([paused, config_map("conf-2", "1")]);
    harness.session().apply(&after).await.unwrap();
    let seen = harness.await_healthy(&after).await;
    assert_eq!(
        (
            seen.objects[0].reason.as_str(),
            seen.warnings[0].code.as_str()
        ),
        ("Paused", "deployment_paused")
    );
    assert_eq!(seen.with_old_pods.len(), 1, "{seen:?}");
    let earlier = std::slice::from_ref(&before);
    let pruned = harness
        .session()
        .prune(&after, earlier, &Options::default(), &seen)
        .await
        .unwrap();
    assert_eq!(
        (pruned.deleted.len(), pruned.warnings[0].code.as_str()),
        (0, apply_engine::PRUNE_HELD)
    );
    let resumed = harness.rendered([changed, config_map("conf-2", "1")]);
    harness.session().apply(&resumed).await.unwrap();
    let seen = harness
        .await_verdict(&resumed, |seen| {
            seen.verdict == Verdict::Healthy && seen.warnings.is_empty()
        })
        .await;
    let pruned = harness
        .session()
        .prune(&resumed, earlier, &Options::default(), &seen)
        .await
        .unwrap();
    assert_eq!(pruned.deleted[0].to_string(), "ConfigMap/conf-1");
}

pub async fn a_missed_deadline_of_an_earlier_rollout_does_not_count(harness: Harness) {
    let mut good = deployment("web", Some(2));
    good["spec"]["progressDeadlineSeconds"] = json!(6);
    let mut broken = good.clone();
    broken["spec"]["template"]["metadata"]["annotations"] =
        json!({"sandbox.marea.dev/outcome": "ImagePullBackOff"});
    let (good, broken) = (harness.rendered([good]), harness.rendered([broken]));
    harness.session().apply(&good).await.unwrap();
    harness.await_healthy(&good).await;
    harness.session().apply(&broken).await.unwrap();
    let late = harness
        .await_verdict(&broken, |seen| matches!(seen.verdict, Verdict::Failed(_)))
        .await;
    assert_eq!(late.objects[0].reason, "ImagePullBackOff", "{late:?}");
    harness.session().apply(&good).await.unwrap();
    let seen = harness
        .await_verdict(&good, |seen| !matches!(seen.verdict, Verdict::Pending(_)))
        .await;
    assert_eq!(seen.verdict, Verdict::Healthy, "{seen:?}");
}

pub async fn a_pause_by_hand_keeps_a_revision_waiting_until_it_ends(harness: Harness) {
    let before = harness.rendered([deployment("web", Some(1))]);
    harness.session().apply(&before).await.unwrap();
    harness.await_healthy(&before).await;
    let path = harness.path(
        "/apis/apps/v1",
        "deployments/web?fieldManager=kubectl-rollout",
    );
    let pause = json!({"spec": {"paused": true}});
    harness.send(Method::PATCH, &path, &pause).await;
    harness.await_healthy(&before).await;

    let mut changed = deployment("web", Some(1));
    changed["spec"]["template"]["spec"]["containers"][0]["image"] = json!("example/main:2");
    let after = harness.rendered([changed]);
    harness.session().apply(&after).await.unwrap();
    let seen = harness
        .await_verdict(&after, |seen| seen.objects[0].reason == "Paused")
        .await;
    assert!(
        matches!(&seen.verdict, Verdict::Pending(problems) if problems[0].message.contains("rollout resume")),
        "{seen:?}"
    );

    let resume = json!({"spec": {"paused": null}});
    harness.send(Method::PATCH, &path, &resume).await;
    harness.await_healthy(&after).await;
}
