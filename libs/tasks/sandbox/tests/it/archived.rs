//! Objects that have left memory behave like all others, also after a restart.

use std::{sync::Arc, time::Duration};

use http::Method;
use sandbox::{Clock, Options, Sandbox};
use serde_json::{Value, json};

use crate::{behaviors, caller::Caller, memory_archive::MemoryArchive, random};

fn manual_clock() -> Options {
    Options {
        clock: Clock::Manual("2026-01-02T03:04:05Z".parse().unwrap()),
        ..Options::default()
    }
}

/// Starts a sandbox that continues from an archive and keeps as few objects in memory as possible.
async fn start(archive: &Arc<MemoryArchive>) -> (Sandbox, Caller) {
    let sandbox = Sandbox::new(archive.options(manual_clock(), 1));
    sandbox.advance(Duration::ZERO).await;
    let caller = Caller {
        client: sandbox.client(),
        namespace: "default".to_owned(),
    };
    (sandbox, caller)
}

#[tokio::test]
async fn the_sandbox_behaves_the_same_with_an_archive() {
    let archive = Arc::new(MemoryArchive::default());
    behaviors::check_all(
        Sandbox::new(archive.options(manual_clock(), 1_000)).client(),
        "behaviors",
    )
    .await;
}

#[tokio::test]
async fn random_calls_have_the_same_results_with_and_without_an_archive() {
    let (_archived, archived) = start(&Arc::new(MemoryArchive::default())).await;
    let in_memory = Sandbox::new(manual_clock());
    let in_memory = Caller {
        client: in_memory.client(),
        namespace: "default".to_owned(),
    };
    random::compare(&in_memory, &archived).await;
}

#[tokio::test]
async fn a_restart_keeps_confirmed_changes_and_finds_objects_by_label() {
    let archive = Arc::new(MemoryArchive::default());
    let (_sandbox, first) = start(&archive).await;
    for n in 0..30 {
        let body =
            json!({"metadata": {"labels": {"task": (n / 5).to_string()}}, "data": {"a": "b"}});
        first
            .apply("one", "ConfigMap", &format!("a-{n}"), &body)
            .await;
    }
    first
        .apply(
            "one",
            "ConfigMap",
            "a-7",
            &json!({"metadata": {"labels": {"task": "x"}}}),
        )
        .await;
    first.delete("ConfigMap", "a-8", &Value::Null).await;
    let (_sandbox, second) = start(&archive).await;
    for caller in [&first, &second] {
        assert_eq!(
            caller.list("ConfigMap", "labelSelector=task").await.len(),
            29
        );
        assert_eq!(
            caller
                .list("ConfigMap", "labelSelector=task%3D1")
                .await
                .len(),
            3
        );
        assert_eq!(
            caller
                .list("ConfigMap", "labelSelector=task%3Dx")
                .await
                .len(),
            1
        );
        assert_eq!(caller.get("ConfigMap", "a-8").await.0, 404);
    }
    assert_eq!(
        second.get("ConfigMap", "a-7").await,
        first.get("ConfigMap", "a-7").await
    );
}

#[tokio::test]
async fn a_garbage_collection_continues_after_a_restart() {
    let archive = Arc::new(MemoryArchive::default());
    let (_sandbox, caller) = start(&archive).await;
    for (owner, dependent, policy) in [("a", "b", "Background"), ("c", "d", "Foreground")] {
        let (_, created) = caller.apply("one", "ConfigMap", owner, &json!({})).await;
        let reference = json!({"apiVersion": "v1", "kind": "ConfigMap", "name": owner, "uid": created["metadata"]["uid"],
            "blockOwnerDeletion": true});
        let body = json!({"metadata": {"ownerReferences": [reference]}});
        caller.apply("one", "ConfigMap", dependent, &body).await;
        // The controllers do not run until the restart.
        caller
            .delete("ConfigMap", owner, &json!({"propagationPolicy": policy}))
            .await;
        assert_eq!(caller.get("ConfigMap", dependent).await.0, 200);
    }
    let missing =
        json!({"apiVersion": "v1", "kind": "ConfigMap", "name": "missing", "uid": "missing"});
    caller
        .apply(
            "one",
            "ConfigMap",
            "e",
            &json!({"metadata": {"ownerReferences": [missing]}}),
        )
        .await;
    assert_eq!(
        archive.count_rows("reconcile"),
        3,
        "two have no owner, and another one is being deleted"
    );
    let (sandbox, caller) = start(&archive).await;
    sandbox.advance(Duration::from_secs(5)).await;
    for name in ["a", "b", "c", "d", "e"] {
        let uri = format!("/api/v1/namespaces/default/configmaps/{name}");
        assert_eq!(
            caller.send(Method::GET, &uri, "", &Value::Null).await.0,
            404,
            "{name}"
        );
    }
    assert_eq!(archive.count_rows("reconcile"), 0);
}
