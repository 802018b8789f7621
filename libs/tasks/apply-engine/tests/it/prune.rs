//! Pruning of objects that a new revision does not have.

use apply_engine::Verdict;
use http::Method;
use serde_json::{Value, json};
use task_model::{ObjectRef, Options, Problem, Rendered, annotations};

use crate::{
    deletion::delete_task,
    harness::{Harness, claim, config_map, job, pod_template, service},
};

/// Returns the request for confirmation of a change between two revisions, if there is one.
async fn confirmation_problem(
    harness: &Harness,
    after: &Rendered,
    before: &Rendered,
    options: &Options,
) -> Option<Problem> {
    harness
        .session()
        .find_prune_problem(after, std::slice::from_ref(before), options)
        .await
        .unwrap()
}

pub async fn objects_that_a_revision_no_longer_has_are_deleted(harness: Harness) {
    let before = harness.rendered([
        config_map("a", "1"),
        config_map("b", "1"),
        service("c"),
        service("d"),
    ]);
    harness.session().apply(&before).await.unwrap();
    let after = harness.rendered([config_map("a", "1"), service("c")]);
    assert_eq!(
        confirmation_problem(&harness, &after, &before, &Options::default()).await,
        None
    );
    let none = harness.rendered([]);
    assert!(
        confirmation_problem(&harness, &none, &before, &Options::default())
            .await
            .is_some()
    );
    let seen = harness.session().apply(&after).await.unwrap().observation;
    let pruned = harness
        .session()
        .prune(
            &after,
            std::slice::from_ref(&before),
            &Options::default(),
            &seen,
        )
        .await
        .unwrap();
    let names: Vec<_> = pruned.deleted.iter().map(ToString::to_string).collect();
    // In reverse order of tiers.
    assert_eq!(names, ["Service/d", "ConfigMap/b"]);
    harness.await_gone("/api/v1", "configmaps/b").await;
    assert!(harness.get("/api/v1", "configmaps/a").await.is_some());
    // Only two of the four recorded objects exist, and one is not more than half of two.
    let one = harness.rendered([service("c")]);
    assert_eq!(
        confirmation_problem(&harness, &one, &before, &Options::default()).await,
        None
    );
    // Deletes two of the four recorded objects, which are all that exist.
    let others = harness.rendered([config_map("b", "1"), service("d")]);
    let problem = confirmation_problem(&harness, &others, &before, &Options::default())
        .await
        .unwrap();
    assert!(
        problem.message.starts_with("would delete 2 of 2 objects"),
        "{problem}"
    );
}

pub async fn a_job_that_was_deleted_after_its_end_still_counts(harness: Harness) {
    let before = harness.rendered([
        config_map("settings-1", "1"),
        job("migrate", "example/main:1"),
    ]);
    // As if the Job had ended and its TTL had deleted it.
    harness
        .session()
        .apply(&harness.rendered([config_map("settings-1", "1")]))
        .await
        .unwrap();
    let after = harness.rendered([
        config_map("settings-2", "1"),
        job("migrate", "example/main:1"),
    ]);
    assert_eq!(
        confirmation_problem(&harness, &after, &before, &Options::default()).await,
        None
    );
}

pub async fn volumes_and_kept_objects_stay(harness: Harness) {
    let mut kept = config_map("kept", "1");
    kept["metadata"]["annotations"] = json!({annotations::ON_DELETE: "keep"});
    let before = harness.rendered([config_map("a", "1"), claim("disk"), kept]);
    let seen = harness.session().apply(&before).await.unwrap().observation;
    let after = harness.rendered([config_map("a", "1")]);
    let options = Options::default();
    assert_eq!(
        confirmation_problem(&harness, &after, &before, &options).await,
        None,
        "nothing would be deleted"
    );
    let pruned = harness
        .session()
        .prune(&after, std::slice::from_ref(&before), &options, &seen)
        .await
        .unwrap();
    assert_eq!(
        (
            pruned.deleted.len(),
            pruned.kept.len(),
            pruned.warnings.len()
        ),
        (0, 2, 2)
    );
    let volumes = Options {
        prune_volumes: true,
        ..options
    };
    let nothing = harness.rendered([service("c")]);
    let problem = confirmation_problem(&harness, &nothing, &before, &volumes)
        .await
        .unwrap();
    assert!(
        problem.message.starts_with("would delete 2 of 2 objects"),
        "{problem}"
    );
    let confirmed = Options {
        confirm_prune: true,
        ..volumes.clone()
    };
    assert_eq!(
        confirmation_problem(&harness, &nothing, &before, &confirmed).await,
        None
    );
    // From now on only the outcome of the revision names the kept objects.
    let left = apply_engine::revision_of_kept_objects(&pruned.kept);
    let again = harness
        .session()
        .prune(
            &after,
            std::slice::from_ref(&left),
            &Options::default(),
            &seen,
        )
        .await
        .unwrap();
    assert_eq!((again.deleted.len(), again.kept), (0, pruned.kept));
    assert_eq!(
        confirmation_problem(&harness, &after, &left, &Options::default()).await,
        None
    );
    let pruned = harness
        .session()
        .prune(&after, &[left], &volumes, &seen)
        .await
        .unwrap();
    assert_eq!(pruned.deleted[0].to_string(), "PersistentVolumeClaim/disk");
    assert!(harness.get("/api/v1", "configmaps/kept").await.is_some());
}

pub async fn hooks_that_are_left_out_stay_until_the_task_is_deleted(harness: Harness) {
    let before = harness.rendered(["a", "b", "c", "old"].map(|name| config_map(name, "1")));
    let seen = harness.session().apply(&before).await.unwrap().observation;
    let is_hook = |object: &ObjectRef| matches!(object.name.as_str(), "b" | "c");
    let left_out = seen
        .objects
        .iter()
        .map(|status| status.object.clone())
        .filter(is_hook)
        .collect();
    let after = Rendered {
        left_out,
        ..harness.rendered([config_map("a", "1")])
    };
    let options = Options::default();
    assert_eq!(
        confirmation_problem(&harness, &after, &before, &options).await,
        None,
        "deletes one of four"
    );
    let pruned = harness
        .session()
        .prune(&after, std::slice::from_ref(&before), &options, &seen)
        .await
        .unwrap();
    let names: Vec<_> = pruned.deleted.iter().map(ToString::to_string).collect();
    assert_eq!(names, ["ConfigMap/old"]);
    assert!(harness.get("/api/v1", "configmaps/b").await.is_some());
    assert!(delete_task(&harness, &[after, before]).await.is_empty());
    harness.await_gone("/api/v1", "configmaps/b").await;
}

pub async fn stored_revisions_keep_objects_with_the_policies_of_helm_and_argo_cd(harness: Harness) {
    let (mut helm, mut argo) = (config_map("helm", "1"), config_map("argo", "1"));
    helm["metadata"]["annotations"] = json!({"helm.sh/resource-policy": "keep"});
    argo["metadata"]["annotations"] =
        json!({"argocd.argoproj.io/sync-options": "Validate=false,Prune=false"});
    let before = harness.rendered([config_map("a", "1"), helm, argo]);
    let seen = harness.session().apply(&before).await.unwrap().observation;
    let (after, options) = (harness.rendered([config_map("a", "1")]), Options::default());
    let pruned = harness
        .session()
        .prune(&after, std::slice::from_ref(&before), &options, &seen)
        .await
        .unwrap();
    assert_eq!((pruned.deleted.len(), pruned.kept.len()), (0, 2));
    assert_eq!(
        pruned.warnings[0].message,
        "was kept because of `helm.sh/resource-policy: keep`"
    );
    let kept = delete_task(&harness, &[after, before]).await;
    assert_eq!(
        kept.iter()
            .map(|object| object.name.as_str())
            .collect::<Vec<_>>(),
        ["argo", "helm"]
    );
}

/// Returns a StatefulSet whose pods read a ConfigMap, and get a new template only after somebody has deleted them.
fn database(config: &str) -> Value {
    let mut template = pod_template("db");
    template["spec"]["containers"][0]["envFrom"] = json!([{"configMapRef": {"name": config}}]);
    json!({"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "db"},
        "spec": {"serviceName": "db", "updateStrategy": {"type": "OnDelete"},
            "selector": {"matchLabels": {"app": "db"}}, "template": template}})
}

pub async fn objects_that_old_pods_of_a_stateful_set_read_stay_until_these_are_replaced(
    harness: Harness,
) {
    // The Service has the name of the container, but no pod needs it to start.
    let before = harness.rendered([
        database("conf-1"),
        config_map("conf-1", "1"),
        service("main"),
    ]);
    harness.session().apply(&before).await.unwrap();
    harness.await_healthy(&before).await;
    let after = harness.rendered([database("conf-2"), config_map("conf-2", "1")]);
    harness.session().apply(&after).await.unwrap();
    let seen = harness.await_healthy(&after).await;
    let (earlier, options) = (std::slice::from_ref(&before), Options::default());
    let pruned = harness
        .session()
        .prune(&after, earlier, &options, &seen)
        .await
        .unwrap();
    assert_eq!(
        (pruned.deleted.len(), pruned.deleted[0].name.as_str()),
        (1, "main")
    );
    assert_eq!(pruned.warnings[0].code, apply_engine::PRUNE_HELD);
    harness
        .send(
            Method::DELETE,
            &harness.path("/api/v1", "pods/db-0"),
            &Value::Null,
        )
        .await;
    let is_replaced = |seen: &apply_engine::Observation| {
        seen.verdict == Verdict::Healthy && seen.with_old_pods.is_empty()
    };
    let seen = harness.await_verdict(&after, is_replaced).await;
    let pruned = harness
        .session()
        .prune(&after, earlier, &options, &seen)
        .await
        .unwrap();
    assert_eq!(
        (pruned.deleted[0].name.as_str(), pruned.warnings),
        ("conf-1", vec![])
    );
}
