//! Features that only the sandbox has: persistence, faults, manual clock, and its own labelling.

use std::{
    collections::BTreeMap,
    sync::{Arc, Mutex},
    time::Duration,
};

use async_trait::async_trait;
use futures::{StreamExt, TryStreamExt};
use http::Method;
use k8s_openapi::api::core::v1::{ConfigMap, Pod};
use kube::{
    Api, Client,
    api::{GroupVersionKind, LogParams, PostParams, WatchEvent, WatchParams},
    discovery::Discovery,
};
use sandbox::{
    Clock, Error, Journal, ObjectChange, Options, Sandbox, SavedState,
    faults::{FaultLayer, Faults},
};
use serde_json::{Value, json, value::to_raw_value};

use crate::{behaviors, caller::Caller};

fn manual_clock() -> Options {
    Options {
        clock: Clock::Manual("2026-01-02T03:04:05Z".parse().unwrap()),
        ..Options::default()
    }
}

fn caller(sandbox: &Sandbox) -> Caller {
    Caller {
        client: sandbox.client(),
        namespace: "default".to_owned(),
    }
}

#[tokio::test]
async fn the_sandbox_behaves_as_the_real_api_server() {
    behaviors::check_all(Sandbox::new(manual_clock()).client(), "behaviors").await;
}

#[tokio::test]
async fn a_watch_reports_changes_in_order_and_objects_that_leave_the_selection() {
    let sandbox = Sandbox::new(manual_clock());
    let (api, caller) = (
        Api::<ConfigMap>::namespaced(sandbox.client(), "default"),
        caller(&sandbox),
    );
    let params = WatchParams::default().labels("app=x");
    let mut events = api.watch(&params, "0").await.unwrap().boxed();
    caller
        .apply(
            "one",
            "ConfigMap",
            "a",
            &json!({"metadata": {"labels": {"app": "x"}}}),
        )
        .await;
    caller
        .apply(
            "one",
            "ConfigMap",
            "a",
            &json!({"metadata": {"labels": {"app": "x"}}, "data": {"a": "b"}}),
        )
        .await;
    caller
        .apply(
            "one",
            "ConfigMap",
            "a",
            &json!({"metadata": {"labels": {"app": "y"}}}),
        )
        .await;
    let mut kinds = Vec::new();
    while let Some(event) = events.try_next().await.unwrap() {
        kinds.push(match event {
            WatchEvent::Added(_) => "added",
            WatchEvent::Modified(_) => "modified",
            WatchEvent::Deleted(map) => {
                assert_eq!(
                    map.metadata.labels.unwrap()["app"],
                    "x",
                    "it is sent as it was last selected"
                );
                "deleted"
            }
            _ => "other",
        });
        if kinds.len() == 3 {
            break;
        }
    }
    assert_eq!(kinds, ["added", "modified", "deleted"]);
}

#[tokio::test]
async fn a_watch_from_a_dropped_version_gets_410() {
    let sandbox = Sandbox::new(Options {
        history: 5,
        ..manual_clock()
    });
    let caller = caller(&sandbox);
    for n in 0..20 {
        caller
            .apply(
                "one",
                "ConfigMap",
                "a",
                &json!({"data": {"n": n.to_string()}}),
            )
            .await;
    }
    let api = Api::<ConfigMap>::namespaced(sandbox.client(), "default");
    let mut events = api
        .watch(&WatchParams::default().timeout(5), "3")
        .await
        .unwrap()
        .boxed();
    match events.try_next().await.unwrap().expect("an event") {
        WatchEvent::Error(status) => {
            assert_eq!((status.code, status.reason.as_str()), (410, "Expired"))
        }
        other => panic!("{other:?}"),
    }
    assert!(
        events.try_next().await.unwrap().is_none(),
        "the watch ends after the error"
    );
}

#[tokio::test]
async fn unsupported_requests_get_501_with_an_explanation() {
    let caller = caller(&Sandbox::new(manual_clock()));
    for (method, uri) in [
        (Method::POST, "/api/v1/namespaces/default/pods/x/eviction"),
        (Method::GET, "/openapi/v3"),
    ] {
        let (code, body) = caller.send(method, uri, "", &Value::Null).await;
        assert_eq!((code, &body["kind"]), (501, &json!("Status")), "{uri}");
        assert!(
            body["message"].as_str().unwrap().contains("not simulated"),
            "{body}"
        );
    }
    let uri = "/api/v1/namespaces/default/configmaps/a";
    let (code, _) = caller
        .send(
            Method::PATCH,
            uri,
            "application/strategic-merge-patch+json",
            &json!({}),
        )
        .await;
    assert_eq!(code, 501);
}

#[tokio::test]
async fn a_body_that_is_not_an_object_is_refused() {
    let caller = caller(&Sandbox::new(manual_clock()));
    for uri in [
        "/api/v1/namespaces",
        "/apis/authorization.k8s.io/v1/selfsubjectaccessreviews",
    ] {
        assert_eq!(
            caller.send(Method::POST, uri, "", &json!([])).await.0,
            400,
            "{uri}"
        );
    }
}

#[tokio::test]
async fn every_response_and_message_says_simulated() {
    let sandbox = Sandbox::new(manual_clock());
    sandbox.advance(Duration::ZERO).await;
    let client = sandbox.client();
    let request = http::Request::get("/version")
        .body(kube::client::Body::empty())
        .unwrap();
    assert_eq!(
        client.send(request).await.unwrap().headers()["x-marea-simulated"],
        "true"
    );
    let version = client.apiserver_version().await.unwrap();
    assert!(version.git_version.ends_with("simulated"), "{version:?}");
    let pods = Api::<Pod>::namespaced(client, "default");
    let pod =
        json!({"metadata": {"name": "p"}, "spec": {"containers": [{"name": "c", "image": "i"}]}});
    pods.create(
        &PostParams::default(),
        &serde_json::from_value(pod).unwrap(),
    )
    .await
    .unwrap();
    assert!(
        pods.logs("p", &LogParams::default()).await.is_err(),
        "a pod that has not started has no logs"
    );
    sandbox.advance(Duration::from_secs(2)).await;
    let logs = pods.logs("p", &LogParams::default()).await.unwrap();
    assert!(
        logs.lines().count() > 1 && logs.lines().all(|line| line.starts_with("simulated: ")),
        "{logs}"
    );
    let found = pods.get("p").await.unwrap();
    let conditions = found.status.and_then(|s| s.conditions).unwrap();
    assert!(
        conditions
            .iter()
            .all(|c| c.message.as_ref().is_some_and(|m| m.contains("simulated"))),
        "{conditions:?}"
    );
}

#[tokio::test]
async fn logs_of_several_containers_are_read_by_the_name_of_one() {
    let sandbox = Sandbox::new(manual_clock());
    sandbox.advance(Duration::ZERO).await;
    let pods = Api::<Pod>::namespaced(sandbox.client(), "default");
    let containers = json!([{"name": "a", "image": "i"}, {"name": "b", "image": "i"}]);
    let pod = json!({"metadata": {"name": "p"}, "spec": {"containers": containers}});
    pods.create(
        &PostParams::default(),
        &serde_json::from_value(pod).unwrap(),
    )
    .await
    .unwrap();
    sandbox.advance(Duration::from_secs(2)).await;
    let error = pods.logs("p", &LogParams::default()).await.unwrap_err();
    assert!(
        error
            .to_string()
            .contains("a container name must be specified"),
        "{error}"
    );
    let params = LogParams {
        container: Some("b".to_owned()),
        ..LogParams::default()
    };
    assert!(
        pods.logs("p", &params)
            .await
            .unwrap()
            .contains("container b")
    );
}

#[tokio::test]
async fn discovery_lists_the_served_resources() {
    let client = Sandbox::new(manual_clock()).client();
    let groups = client.list_api_groups().await.unwrap();
    assert!(groups.groups.iter().any(|g| g.name == "apps"));
    let resources = client.list_api_group_resources("apps/v1").await.unwrap();
    assert!(
        resources
            .resources
            .iter()
            .any(|r| r.name == "deployments/scale")
    );
    let discovery = Discovery::new(client).run_aggregated().await.unwrap();
    let (deployment, capabilities) = discovery
        .resolve_gvk(&GroupVersionKind::gvk("apps", "v1", "Deployment"))
        .unwrap();
    assert_eq!(deployment.plural, "deployments");
    assert!(
        capabilities
            .subresources
            .iter()
            .any(|(subresource, _)| subresource.plural == "scale")
    );
    assert!(
        discovery
            .resolve_gvk(&GroupVersionKind::gvk("", "v1", "Pod"))
            .is_some()
    );
}

/// A journal in memory: the last version, the objects by key, and the number of batches.
#[derive(Default)]
struct MemoryJournal(Mutex<(u64, BTreeMap<String, Arc<Value>>, usize)>);

#[async_trait]
impl Journal for MemoryJournal {
    async fn append(&self, changes: &[ObjectChange]) -> Result<(), Error> {
        tokio::task::yield_now().await;
        let mut kept = self.0.lock().unwrap();
        kept.2 += 1;
        for change in changes {
            kept.0 = change.version.max(kept.0);
            match &change.object {
                Some(object) => kept.1.insert(change.key.clone(), object.clone()),
                None => kept.1.remove(&change.key),
            };
        }
        Ok(())
    }
}

#[tokio::test]
async fn confirmed_changes_are_in_the_journal_and_can_be_restored() {
    let memory = Arc::new(MemoryJournal::default());
    let sandbox = Sandbox::new(Options {
        journal: Some(memory.clone()),
        ..manual_clock()
    });
    let first = caller(&sandbox);
    sandbox.advance(Duration::ZERO).await;
    let many = futures::future::join_all((0..50).map(|n| {
        let first = first.clone();
        async move {
            first
                .apply(
                    "one",
                    "ConfigMap",
                    &format!("a-{n}"),
                    &json!({"data": {"a": "b"}}),
                )
                .await
        }
    }));
    assert!(many.await.iter().all(|(code, _)| *code == 201));
    first.delete("ConfigMap", "a-7", &Value::Null).await;
    let (version, objects, batches) = memory.0.lock().unwrap().clone();
    assert!(batches < 40, "writers share a batch: {batches}");
    let objects = objects
        .values()
        .map(|object| to_raw_value(&**object).unwrap())
        .collect();
    let restored = SavedState { version, objects };
    let second = Sandbox::new(Options {
        restored: Some(restored),
        ..manual_clock()
    });
    let again = caller(&second);
    assert_eq!(
        again.list("ConfigMap", "").await.len(),
        first.list("ConfigMap", "").await.len()
    );
    assert_eq!(again.get("ConfigMap", "a-7").await.0, 404);
    assert_eq!(
        again.get("ConfigMap", "a-8").await.1,
        first.get("ConfigMap", "a-8").await.1
    );
}

#[tokio::test]
async fn a_snapshot_restores_the_whole_cluster() {
    let sandbox = Sandbox::new(manual_clock());
    caller(&sandbox)
        .apply("one", "ConfigMap", "a", &json!({"data": {"a": "b"}}))
        .await;
    let bytes = sandbox.snapshot();
    let second = Sandbox::restore(&bytes, manual_clock()).unwrap();
    assert_eq!(
        caller(&second).get("ConfigMap", "a").await,
        caller(&sandbox).get("ConfigMap", "a").await
    );
    assert_eq!(second.snapshot(), bytes);
    assert!(Sandbox::restore(b"{", manual_clock()).is_err());
}

#[tokio::test]
async fn the_real_clock_drives_the_controllers_until_shutdown() {
    let sandbox = Sandbox::new(Options::default());
    let shutdown = tokio_util::sync::CancellationToken::new();
    let running = tokio::spawn({
        let (sandbox, shutdown) = (sandbox.clone(), shutdown.clone());
        async move { sandbox.run(shutdown).await }
    });
    let caller = caller(&sandbox);
    let api = Api::<Pod>::namespaced(sandbox.client(), "default");
    let mut events = api
        .watch(&WatchParams::default(), "0")
        .await
        .unwrap()
        .boxed();
    let pod = json!({"restartPolicy": "Never", "containers": [{"name": "c", "image": "i"}]});
    let annotations = json!({"sandbox.marea.dev/run-for": "50ms"});
    let body =
        json!({"spec": {"template": {"metadata": {"annotations": annotations}, "spec": pod}}});
    let (code, body) = caller.apply("one", "Job", "x", &body).await;
    assert_eq!(code, 201, "{body}");
    loop {
        if let WatchEvent::Modified(pod) =
            events.try_next().await.unwrap().expect("events continue")
            && pod
                .status
                .is_some_and(|s| s.phase.as_deref() == Some("Succeeded"))
        {
            break;
        }
    }
    shutdown.cancel();
    running.await.unwrap();
}

#[tokio::test]
async fn faults_occur_with_their_probability_and_documented_effect() {
    let sandbox = Sandbox::new(manual_clock());
    let layer = FaultLayer::new(Faults {
        seed: 7,
        too_many_requests: 1.0,
        ..Faults::default()
    });
    let client = Client::new(tower::Layer::layer(&layer, sandbox.service()), "default");
    let faulty = Caller {
        client,
        namespace: "default".to_owned(),
    };
    let (code, body) = faulty
        .apply("one", "ConfigMap", "a", &json!({"data": {"a": "b"}}))
        .await;
    assert_eq!((code, &body["reason"]), (429, &json!("TooManyRequests")));
    layer.set_faults(Faults {
        reset_after: 1.0,
        ..Faults::default()
    });
    let request = http::Request::post("/api/v1/namespaces/default/configmaps?fieldManager=one");
    let body = json!({"metadata": {"name": "a"}}).to_string().into_bytes();
    let answer = faulty
        .client
        .send(request.body(kube::client::Body::from(body)).unwrap())
        .await;
    assert!(answer.is_err_and(|e| format!("{e:?}").contains("simulated fault")));
    layer.set_faults(Faults::default());
    assert_eq!(
        faulty.get("ConfigMap", "a").await.0,
        200,
        "the object was created before the connection reset"
    );
}

#[test]
fn testkit_has_the_stages_of_the_sandbox() {
    let (text, path) = (
        sandbox::kwok_stages(),
        concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/../../testing/testkit/servers/stages.yaml"
        ),
    );
    if std::env::var_os("TESTKIT_WRITE").is_some() {
        std::fs::write(path, &text).unwrap();
    }
    let committed = std::fs::read_to_string(path).unwrap_or_default();
    let command = "TESTKIT_WRITE=1 cargo test -p sandbox testkit_has_the_stages_of_the_sandbox";
    assert!(
        committed == text,
        "stages.yaml differs from the sandbox's table; update it with {command}"
    );
}
