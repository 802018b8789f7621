use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
};

use axum::{Json, Router, routing::post};
use blobs::Blobs as _;
use bytes::Bytes;
use messaging::{Bus as _, Message, Route, topology::QueueSet};
use serde_json::{Value, json};
use task_model::{Problem, access::Scope};
use tokio::net::TcpListener;

use crate::harness::{CONFIG_MAP, Harness, HarnessOptions, send};

pub fn tenant_body(name: &str, namespace: &str) -> Value {
    json!({ "name": name, "namespaces": [namespace] })
}

pub async fn put_tenant(harness: &Harness, name: &str, body: &Value) -> (u16, Value) {
    send(
        harness
            .http
            .put(format!("{}/tenants/{name}", harness.url))
            .json(body),
    )
    .await
}

#[tokio::test]
async fn a_tenant_can_be_created_updated_and_deleted() {
    let harness = Harness::new().await;
    assert_eq!(
        put_tenant(&harness, "acme", &tenant_body("acme", "acme"))
            .await
            .0,
        201
    );
    let mut changed = tenant_body("acme", "acme");
    changed["policy"] = "restricted".into();
    assert_eq!(put_tenant(&harness, "acme", &changed).await.0, 200);
    let (_, shown) = send(harness.get("/tenants/acme")).await;
    assert_eq!(shown["policy"], "restricted");
    assert_eq!(
        send(harness.get("/tenants"))
            .await
            .1
            .as_array()
            .map(Vec::len),
        Some(1)
    );
    assert_eq!(send(harness.delete("/tenants/acme")).await.0, 204);
    assert_eq!(send(harness.get("/tenants/acme")).await.0, 404);
    assert_eq!(send(harness.delete("/tenants/acme")).await.0, 404);
}

#[tokio::test]
async fn an_invalid_tenant_is_rejected() {
    let harness = Harness::new().await;
    for (name, body) in [
        ("evil", tenant_body("other", "evil")),
        ("evil", tenant_body("evil", "kube-system")),
        ("evil", tenant_body("evil", "Not A Namespace")),
        ("evil", json!({ "name": "evil", "namespaces": [] })),
        (
            "evil",
            json!({ "name": "evil", "namespaces": ["evil"], "every_namespace": true }),
        ),
        (
            "evil",
            json!({ "name": "evil", "namespaces": ["evil"], "default_requests": { "cpu": "100mm" } }),
        ),
        (
            "evil",
            json!({ "name": "evil", "namespaces": ["evil"], "service_account": "" }),
        ),
        (
            "evil",
            json!({ "name": "evil", "namespaces": ["evil"], "service_account": "Not An Account" }),
        ),
        ("local", tenant_body("local", "mine")),
        ("marea-sweep", tenant_body("marea-sweep", "mine")),
        ("marea-refold", tenant_body("marea-refold", "mine")),
        (
            "evil",
            json!({ "name": "evil", "namespaces": ["evil"], "extra_kinds": vec![json!({ "name": "a.b" }); 21] }),
        ),
    ] {
        let (status, answer) = put_tenant(&harness, name, &body).await;
        assert_eq!(status, 422, "{body}: {answer}");
    }
    assert_eq!(
        put_tenant(
            &harness,
            "evil",
            &json!({ "name": "evil", "namespaces": ["a"], "root": true })
        )
        .await
        .0,
        400
    );
    assert_eq!(
        put_tenant(&harness, "EVIL", &tenant_body("evil", "evil"))
            .await
            .0,
        404
    );
}

/// Starts a cluster-applier whose cluster serves only the kind `Run`. `requests` counts the look-ups.
async fn start_applier(requests: Arc<AtomicUsize>) -> String {
    let look_up = move |Json(tenant): Json<Value>| {
        requests.fetch_add(1, Ordering::SeqCst);
        let name = &tenant["extra_kinds"][0]["name"];
        let definition = json!({ "name": name, "kind": "Run", "api_versions": ["example.com/v1"] });
        let answer = if name == "runs.example.com" {
            json!({ "kinds": [definition], "problems": [] })
        } else {
            json!({ "kinds": [], "problems": [Problem::error("kind_not_allowed", "not served")] })
        };
        async move { Json(answer) }
    };
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let url = format!("http://{}", listener.local_addr().expect("bound"));
    let router = Router::new().route("/internal/kinds", post(look_up));
    tokio::spawn(async move { axum::serve(listener, router).await });
    url
}

#[tokio::test]
async fn the_definitions_of_extra_kinds_come_from_the_cluster() {
    let requests = Arc::new(AtomicUsize::new(0));
    let applier_url = start_applier(requests.clone()).await;
    let harness = Harness::start(HarnessOptions {
        applier_url,
        ..HarnessOptions::default()
    })
    .await;
    let mut body = tenant_body("acme", "acme");
    body["extra_kinds"] = json!([{ "name": "things.example.com" }]);
    let (status, answer) = put_tenant(&harness, "acme", &body).await;
    assert_eq!(
        (status, &answer["errors"][0]["message"]),
        (422, &"not served".into()),
        "{answer}"
    );
    assert_eq!(send(harness.get("/tenants/acme")).await.0, 404);
    body["extra_kinds"] = json!([{ "name": "runs.example.com" }]);
    let (status, mut saved) = put_tenant(&harness, "acme", &body).await;
    assert_eq!(
        (status, &saved["extra_kinds"][0]["kind"]),
        (201, &"Run".into()),
        "{saved}"
    );
    // Changes of other settings need no look-up, so they also work while the cluster does not respond.
    saved["max_tasks"] = 5.into();
    assert_eq!(put_tenant(&harness, "acme", &saved).await.0, 200);
    assert_eq!(requests.load(Ordering::SeqCst), 2);
    saved["policy"] = "restricted".into();
    assert_eq!(put_tenant(&harness, "acme", &saved).await.0, 200);
    assert_eq!(requests.load(Ordering::SeqCst), 3);
}

async fn find_owner(harness: &Harness, namespace: &str) -> Option<String> {
    let holder = harness
        .context
        .records
        .namespaces()
        .find_namespace_holder(namespace)
        .await
        .expect("read");
    holder.map(|name| name.to_string())
}

#[tokio::test]
async fn a_namespace_of_another_tenant_is_rejected_with_the_owners_name() {
    let harness = Harness::new().await;
    put_tenant(&harness, "acme", &tenant_body("acme", "shared")).await;
    let requested = json!({ "name": "evil", "namespaces": ["mine", "shared"] });
    let (status, answer) = put_tenant(&harness, "evil", &requested).await;
    assert_eq!(
        (status, &answer["type"]),
        (409, &"urn:marea:problem:namespace-taken".into()),
        "{answer}"
    );
    assert!(
        answer["detail"]
            .as_str()
            .is_some_and(|d| d.contains("`shared` already belongs to tenant `acme`")),
        "{answer}"
    );
    // Nothing was written, and the other namespace is still free.
    assert_eq!(
        put_tenant(&harness, "other", &tenant_body("other", "mine"))
            .await
            .0,
        201
    );
    assert_eq!(
        put_tenant(&harness, "acme", &tenant_body("acme", "shared"))
            .await
            .0,
        200
    );
}

#[tokio::test]
async fn only_one_of_several_concurrent_tenants_gets_a_namespace() {
    let harness = Harness::new().await;
    for round in 0..5 {
        let shared = format!("shared-{round}");
        let requested = |n: usize| {
            let (harness, name, shared) = (&harness, format!("t{round}-{n}"), shared.clone());
            async move {
                put_tenant(
                    harness,
                    &name,
                    &json!({ "name": name, "namespaces": [name, shared] }),
                )
                .await
                .0
            }
        };
        let codes = futures::future::join_all((0..8).map(requested)).await;
        let made = codes.iter().filter(|c| **c == 201).count();
        assert!(
            made == 1 && codes.iter().all(|c| matches!(c, 201 | 409)),
            "{codes:?}"
        );
        let all = harness
            .context
            .records
            .access()
            .list_tenants()
            .await
            .expect("read");
        assert_eq!(
            all.iter()
                .filter(|t| t.namespaces.contains(&shared))
                .count(),
            1
        );
    }
}

#[tokio::test]
async fn a_namespace_that_a_tenant_gives_up_is_free() {
    let harness = Harness::new().await;
    put_tenant(
        &harness,
        "acme",
        &json!({ "name": "acme", "namespaces": ["a", "b"] }),
    )
    .await;
    assert_eq!(
        put_tenant(&harness, "acme", &tenant_body("acme", "a"))
            .await
            .0,
        200
    );
    assert_eq!(find_owner(&harness, "b").await, None);
    assert_eq!(
        put_tenant(&harness, "next", &tenant_body("next", "b"))
            .await
            .0,
        201
    );
    assert_eq!(send(harness.delete("/tenants/acme")).await.0, 204);
    assert_eq!(
        put_tenant(
            &harness,
            "next",
            &json!({ "name": "next", "namespaces": ["b", "a"] })
        )
        .await
        .0,
        200
    );
    assert_eq!(
        (
            find_owner(&harness, "a").await,
            find_owner(&harness, "b").await
        ),
        (Some("next".into()), Some("next".into()))
    );
}

#[tokio::test]
async fn a_claim_left_by_a_crash_blocks_only_other_tenants_and_for_a_minute() {
    let harness = Harness::new().await;
    let (records, crashed) = (&harness.context.records, "crashed".parse().expect("label"));
    let before = jiff::Timestamp::now();
    records
        .namespaces()
        .claim_namespace("mine", &crashed, before)
        .await
        .expect("claimed");
    let (status, answer) = put_tenant(&harness, "other", &tenant_body("other", "mine")).await;
    assert!(
        status == 409
            && answer["detail"]
                .as_str()
                .is_some_and(|d| d.contains("try again in a minute")),
        "{answer}"
    );
    assert_eq!(
        put_tenant(&harness, "crashed", &tenant_body("crashed", "mine"))
            .await
            .0,
        201
    );
}

#[tokio::test]
async fn a_tenant_is_not_deleted_while_its_tasks_cannot_be_listed() {
    let harness = Harness::new().await;
    put_tenant(&harness, "acme", &tenant_body("acme", "acme")).await;
    *harness.blobs.refused_prefix.lock() = Some("acme/tasks/".to_owned());
    let (status, refused) = send(harness.delete("/tenants/acme")).await;
    assert_eq!(status, 503, "{refused}");
    *harness.blobs.refused_prefix.lock() = None;
    assert_eq!(send(harness.get("/tenants/acme")).await.0, 200);
    assert_eq!(send(harness.delete("/tenants/acme")).await.0, 204);
}

#[tokio::test]
async fn a_tenant_without_claims_keeps_its_namespaces() {
    let harness = Harness::new().await;
    harness.create_tenant("acme", &[Scope::Read]).await;
    assert_eq!(find_owner(&harness, "acme").await, None);
    assert_eq!(
        put_tenant(&harness, "evil", &tenant_body("evil", "acme"))
            .await
            .0,
        409
    );
    assert_eq!(
        put_tenant(&harness, "acme", &tenant_body("acme", "acme"))
            .await
            .0,
        200
    );
    assert_eq!(find_owner(&harness, "acme").await.as_deref(), Some("acme"));
}

/// Replaces the record of a tenant by one that cannot be read.
pub async fn damage_record(harness: &Harness, name: &str) {
    harness
        .blobs
        .put(
            &format!("_access/tenants/{name}"),
            Bytes::from_static(b"{}"),
        )
        .await
        .expect("stored");
}

#[tokio::test]
async fn a_tenant_with_an_invalid_record_can_be_replaced_and_deleted() {
    let harness = Harness::new().await;
    put_tenant(
        &harness,
        "acme",
        &json!({ "name": "acme", "namespaces": ["a", "b"] }),
    )
    .await;
    damage_record(&harness, "acme").await;
    let (status, answer) = send(harness.get("/tenants/acme")).await;
    assert_eq!(
        (status, &answer["type"]),
        (500, &"urn:marea:problem:invalid-record".into()),
        "{answer}"
    );
    assert!(
        answer["detail"]
            .as_str()
            .is_some_and(|d| d.contains("`_access/tenants/acme` is invalid")),
        "{answer}"
    );
    assert_eq!(
        put_tenant(&harness, "acme", &tenant_body("acme", "a"))
            .await
            .0,
        200
    );
    assert_eq!(
        (
            find_owner(&harness, "a").await.as_deref(),
            find_owner(&harness, "b").await
        ),
        (Some("acme"), None)
    );
    damage_record(&harness, "acme").await;
    assert_eq!(send(harness.delete("/tenants/acme")).await.0, 204);
    assert_eq!(find_owner(&harness, "a").await, None);
    assert_eq!(send(harness.get("/tenants/acme")).await.0, 404);
}

#[tokio::test]
async fn nobody_can_take_the_namespaces_of_a_tenant_with_an_invalid_record() {
    let harness = Harness::new().await;
    put_tenant(&harness, "acme", &tenant_body("acme", "shared")).await;
    damage_record(&harness, "acme").await;
    let (status, answer) = put_tenant(&harness, "evil", &tenant_body("evil", "shared")).await;
    assert_eq!(
        (status, &answer["type"]),
        (409, &"urn:marea:problem:namespace-taken".into()),
        "{answer}"
    );
    assert_eq!(
        put_tenant(&harness, "other", &tenant_body("other", "mine"))
            .await
            .0,
        201
    );
    // The namespaces of an older tenant, which has no claims, are unknown.
    harness.create_tenant("old", &[Scope::Read]).await;
    damage_record(&harness, "old").await;
    let (status, answer) = put_tenant(&harness, "evil", &tenant_body("evil", "old")).await;
    assert!(
        status == 409
            && answer["detail"]
                .as_str()
                .is_some_and(|d| d.contains("delete `old` first")),
        "{answer}"
    );
    assert_eq!(
        put_tenant(&harness, "other", &tenant_body("other", "mine"))
            .await
            .0,
        200
    );
    assert_eq!(send(harness.delete("/tenants/old")).await.0, 204);
    assert_eq!(
        put_tenant(&harness, "next", &tenant_body("next", "old"))
            .await
            .0,
        201
    );
}

#[tokio::test]
async fn a_token_is_shown_once_and_is_valid_until_revoked() {
    let harness = Harness::new().await;
    put_tenant(&harness, "acme", &tenant_body("acme", "acme")).await;
    let requested =
        json!({ "tenant": "acme", "scopes": ["read", "write"], "expires": null, "note": "CI" });
    let (status, made) = send(
        harness
            .http
            .post(format!("{}/tokens", harness.url))
            .json(&requested),
    )
    .await;
    assert!(status == 201 && made.get("hash").is_none(), "{made}");
    let token = made["token"].as_str().expect("a token");
    assert_eq!(
        send(harness.post("", CONFIG_MAP).bearer_auth(token))
            .await
            .0,
        202
    );
    let (_, listed) = send(harness.get("/tokens?tenant=acme")).await;
    assert_eq!(
        (listed[0]["note"].as_str(), listed[0].get("hash")),
        (Some("CI"), None)
    );
    assert!(!listed.to_string().contains(token));
    assert_eq!(send(harness.delete("/tenants/acme")).await.0, 409);
    let id = made["id"].as_str().expect("an id");
    assert_eq!(send(harness.delete(&format!("/tokens/{id}"))).await.0, 204);
    assert_eq!(
        send(harness.post("", CONFIG_MAP).bearer_auth(token))
            .await
            .0,
        401
    );
    assert_eq!(send(harness.delete(&format!("/tokens/{id}"))).await.0, 404);
}

#[tokio::test]
async fn a_token_with_an_invalid_record_can_be_revoked() {
    let harness = Harness::new().await;
    harness
        .blobs
        .put("_access/tokens/0123456789ab", Bytes::from_static(b"{}"))
        .await
        .expect("stored");
    assert_eq!(send(harness.delete("/tokens/0123456789ab")).await.0, 204);
    assert_eq!(send(harness.delete("/tokens/0123456789ab")).await.0, 404);
}

#[tokio::test]
async fn a_request_for_an_invalid_token_is_rejected() {
    let harness = Harness::new().await;
    put_tenant(&harness, "acme", &tenant_body("acme", "acme")).await;
    for (requested, expected) in [
        (json!({ "tenant": "acme", "scopes": [] }), 422),
        (
            json!({ "tenant": "acme", "scopes": ["read"], "expires": "2020-01-01T00:00:00Z" }),
            422,
        ),
        (json!({ "tenant": "acme", "scopes": ["root"] }), 400),
        (json!({ "tenant": "nobody", "scopes": ["read"] }), 404),
        (json!([]), 400),
    ] {
        let (status, body) = send(
            harness
                .http
                .post(format!("{}/tokens", harness.url))
                .json(&requested),
        )
        .await;
        assert_eq!(status, expected, "{requested}: {body}");
    }
    let text = harness
        .http
        .post(format!("{}/tokens", harness.url))
        .body("{}");
    assert_eq!(send(text).await.0, 415);
}

#[tokio::test]
async fn dead_letters_can_be_listed_and_a_missing_one_returns_404() {
    let harness = Harness::new().await;
    assert_eq!(
        send(harness.get("/dead-letters?limit=5")).await,
        (200, json!([]))
    );
    assert_eq!(send(harness.get("/dead-letters?limit=0")).await.0, 400);
    assert_eq!(send(harness.delete("/dead-letters/x")).await.0, 404);
    assert_eq!(
        send(
            harness
                .http
                .post(format!("{}/dead-letters/x/requeue", harness.url))
        )
        .await
        .0,
        404
    );
    let (_, token) = harness.create_tenant("acme", &[Scope::Read]).await;
    assert_eq!(
        send(harness.get("/dead-letters").bearer_auth(token))
            .await
            .0,
        403
    );
}

#[tokio::test]
async fn requeuing_a_message_of_a_removed_queue_names_the_setting_that_brings_the_queue_back() {
    static REMOVED: QueueSet = QueueSet {
        name: "marea.ballots.removed",
        facts: &[],
        prefetch: 1,
        is_group: true,
    };
    let harness = Harness::new().await;
    let kind = "dev.marea.test.v1".to_owned();
    let message = Message {
        id: "x".to_owned(),
        kind,
        body: "{}".into(),
        headers: BTreeMap::new(),
    };
    harness
        .bus
        .publish(&Route::Dead(&REMOVED, "on purpose".to_owned()), message)
        .await
        .expect("a dead letter");
    let (status, body) = send(
        harness
            .http
            .post(format!("{}/dead-letters/x/requeue", harness.url)),
    )
    .await;
    assert_eq!(
        (status, &body["type"]),
        (409, &json!("urn:marea:problem:unknown-queue")),
        "{body}"
    );
    assert!(
        body["detail"]
            .as_str()
            .is_some_and(|detail| detail.contains("`ballot_groups`")),
        "{body}"
    );
}
