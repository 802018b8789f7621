use std::sync::Arc;

use blobs::Blobs as _;
use serde_json::json;
use task_model::access::Scope;
use tokio::sync::Barrier;

use crate::{
    admin::{damage_record, put_tenant, tenant_body},
    harness::{CONFIG_MAP, Harness, HarnessOptions, send},
};

async fn start_with_tokens() -> Harness {
    Harness::start(HarnessOptions {
        tokens: true,
        ..HarnessOptions::default()
    })
    .await
}

#[tokio::test]
async fn a_request_needs_a_valid_token() {
    let harness = start_with_tokens().await;
    let (_, token) = harness
        .create_tenant("acme", &[Scope::Read, Scope::Write])
        .await;
    assert_eq!(send(harness.post("", CONFIG_MAP)).await.0, 401);
    let last = if token.ends_with('0') { '1' } else { '0' };
    let wrong = format!("{}{last}", &token[..token.len() - 1]);
    for bad in [wrong.as_str(), "x", "", "mrt_1_2"] {
        let response = harness
            .post("", CONFIG_MAP)
            .bearer_auth(bad)
            .send()
            .await
            .expect("sent");
        assert_eq!(response.status(), 401, "{bad}");
        assert!(response.headers().contains_key("www-authenticate"));
    }
    assert_eq!(
        send(harness.post("", CONFIG_MAP).bearer_auth(&token))
            .await
            .0,
        202
    );
}

#[tokio::test]
async fn a_request_needs_a_token_with_the_right_scope() {
    let harness = start_with_tokens().await;
    let (_, reader) = harness.create_tenant("acme", &[Scope::Read]).await;
    assert_eq!(
        send(harness.post("", CONFIG_MAP).bearer_auth(&reader))
            .await
            .0,
        403
    );
    for path in ["/tenants", "/tokens", "/dead-letters"] {
        assert_eq!(
            send(harness.get(path).bearer_auth(&reader)).await.0,
            403,
            "{path}"
        );
    }
}

#[tokio::test]
async fn the_tokens_of_a_deleted_tenant_do_not_work_for_a_new_one_of_the_same_name() {
    let harness = Harness::new().await;
    let (_, other) = harness.create_tenant("other", &[Scope::Write]).await;
    let (name, old) = harness.create_tenant("shop", &[Scope::Write]).await;
    assert_eq!(send(harness.delete("/tenants/shop")).await.0, 204);
    let left = harness
        .context
        .records
        .access()
        .list_tokens()
        .await
        .expect("read");
    assert!(left.iter().all(|token| token.tenant != name), "{left:?}");
    // Earlier versions deleted only the record of the tenant.
    let (_, leftover) = harness.create_tenant("shop", &[Scope::Write]).await;
    harness
        .context
        .records
        .access()
        .delete_tenant(&name)
        .await
        .expect("deleted");
    assert_eq!(
        put_tenant(&harness, "shop", &tenant_body("shop", "shop"))
            .await
            .0,
        201
    );
    for token in [old, leftover] {
        assert_eq!(
            send(harness.post("", CONFIG_MAP).bearer_auth(token))
                .await
                .0,
            401
        );
    }
    assert_eq!(
        send(harness.post("", CONFIG_MAP).bearer_auth(other))
            .await
            .0,
        202
    );
}

#[tokio::test]
async fn a_new_tenant_reads_the_tasks_of_a_deleted_one_of_the_same_name_only_on_request() {
    let harness = Harness::new().await;
    let (name, old) = harness.create_tenant("shop", &[Scope::Write]).await;
    let (_, body) = send(harness.post("", CONFIG_MAP).bearer_auth(old)).await;
    let id = body["id"].as_str().expect("an id");
    // `DELETE /tenants/shop` would require that the task is deleted first. It keeps the task's records, too.
    harness
        .context
        .records
        .access()
        .delete_tenant(&name)
        .await
        .expect("deleted");
    let requested = tenant_body("shop", "shop");
    let (status, answer) = put_tenant(&harness, "shop", &requested).await;
    assert_eq!(
        (status, &answer["type"]),
        (409, &"urn:marea:problem:tenant-name-used".into()),
        "{answer}"
    );
    // The refused request has claimed no namespace.
    assert_eq!(
        put_tenant(&harness, "other", &tenant_body("other", "shop"))
            .await
            .0,
        201
    );
    assert_eq!(
        put_tenant(&harness, "other", &tenant_body("other", "other"))
            .await
            .0,
        200
    );
    assert_eq!(
        put_tenant(&harness, "shop?inherit_tasks=true", &requested)
            .await
            .0,
        201
    );
    assert_eq!(put_tenant(&harness, "shop", &requested).await.0, 200);
    let (_, new) = harness.create_tenant("shop", &[Scope::Read]).await;
    assert_eq!(
        send(harness.get(&format!("/yaml/{id}")).bearer_auth(new))
            .await
            .0,
        200
    );
}

#[tokio::test]
async fn a_new_tenant_does_not_see_the_services_of_a_deleted_one_of_the_same_name() {
    let harness = Harness::new().await;
    let list = async |name: &str| {
        let tenant = name.parse().expect("a label");
        harness
            .context
            .records
            .version_histories()
            .list(&tenant)
            .await
            .expect("listed")
            .len()
    };
    for name in ["shop", "shop-2", "heir"] {
        for service in ["web", "payments"] {
            let history = format!("_versions/{name}/{service}/000000000001");
            harness
                .blobs
                .put(&history, "{}".into())
                .await
                .expect("stored");
        }
    }
    assert_eq!(
        put_tenant(&harness, "shop", &tenant_body("shop", "shop"))
            .await
            .0,
        201
    );
    assert_eq!(
        put_tenant(
            &harness,
            "heir?inherit_tasks=true",
            &tenant_body("heir", "heir")
        )
        .await
        .0,
        201
    );
    assert_eq!(
        (list("shop").await, list("shop-2").await, list("heir").await),
        (0, 2, 2)
    );
    // A changed tenant keeps its services.
    assert_eq!(
        put_tenant(&harness, "heir", &tenant_body("heir", "heir"))
            .await
            .0,
        200
    );
    assert_eq!(list("heir").await, 2);
}

#[tokio::test]
async fn a_tenant_gets_its_first_token_right_after_another_replica_has_created_it() {
    let harness = Harness::new().await;
    let request = json!({"tenant": "shop", "scopes": ["write"]});
    let create_token = || {
        send(
            harness
                .http
                .post(format!("{}/tokens", harness.url))
                .json(&request),
        )
    };
    assert_eq!(create_token().await.0, 404);
    let tenant = serde_json::from_value(tenant_body("shop", "shop")).expect("a tenant");
    harness
        .context
        .records
        .access()
        .put_tenant(&tenant)
        .await
        .expect("written");
    assert_eq!(create_token().await.0, 201);
}

#[tokio::test]
async fn a_tenant_that_is_created_twice_at_the_same_time_keeps_its_first_token() {
    let harness = Harness::new().await;
    let barrier = Arc::new(Barrier::new(2));
    *harness.blobs.delayed_prefix.lock() = Some(("_access/tokens/", barrier.clone()));
    let create_token = async {
        // The other request has seen that the tenant does not exist.
        barrier.wait().await;
        let (_, token) = harness.create_tenant("shop", &[Scope::Write]).await;
        barrier.wait().await;
        token
    };
    let body = tenant_body("shop", "shop");
    let ((status, answer), token) = tokio::join!(put_tenant(&harness, "shop", &body), create_token);
    assert_eq!(status, 201, "{answer}");
    assert_eq!(
        send(harness.post("", CONFIG_MAP).bearer_auth(token))
            .await
            .0,
        202
    );
}

#[tokio::test]
async fn a_changed_tenant_keeps_its_tokens() {
    let harness = Harness::new().await;
    let (_, token) = harness.create_tenant("shop", &[Scope::Write]).await;
    assert_eq!(
        put_tenant(&harness, "shop", &tenant_body("shop", "shop"))
            .await
            .0,
        200
    );
    damage_record(&harness, "shop").await;
    assert_eq!(
        put_tenant(&harness, "shop", &tenant_body("shop", "shop"))
            .await
            .0,
        200
    );
    assert_eq!(
        send(harness.post("", CONFIG_MAP).bearer_auth(token))
            .await
            .0,
        202
    );
}

#[tokio::test]
async fn tasks_of_other_tenants_are_not_found() {
    let harness = start_with_tokens().await;
    let (_, acme) = harness
        .create_tenant("acme", &[Scope::Read, Scope::Write])
        .await;
    let (_, evil) = harness
        .create_tenant("evil", &[Scope::Read, Scope::Write])
        .await;
    let (_, body) = send(harness.post("?name=demo", CONFIG_MAP).bearer_auth(&acme)).await;
    let id = body["id"].as_str().expect("id");
    for text in [id, "demo", &id[24..]] {
        let path = format!("/yaml/{text}");
        assert_eq!(
            send(harness.get(&path).bearer_auth(&acme)).await.0,
            200,
            "{text}"
        );
        assert_eq!(
            send(harness.get(&path).bearer_auth(&evil)).await.0,
            404,
            "{text}"
        );
        assert_eq!(
            send(harness.put(text, "", CONFIG_MAP).bearer_auth(&evil))
                .await
                .0,
            404
        );
        assert_eq!(send(harness.delete(&path).bearer_auth(&evil)).await.0, 404);
    }
    // A name is unique only within its tenant.
    assert_eq!(
        send(harness.post("?name=demo", CONFIG_MAP).bearer_auth(&evil))
            .await
            .0,
        202
    );
}

#[tokio::test]
async fn a_foreign_host_or_origin_is_rejected() {
    let harness = Harness::new().await;
    let origin = |value: &str| harness.post("", CONFIG_MAP).header("origin", value);
    assert_eq!(send(origin("https://evil.example")).await.0, 403);
    assert_eq!(send(origin("null")).await.0, 403);
    assert_eq!(
        send(harness.post("", CONFIG_MAP).header("host", "evil.example"))
            .await
            .0,
        403
    );
    assert_eq!(harness.count_tasks().await, 0);
    assert_eq!(send(origin(&harness.url)).await.0, 202);
}

#[tokio::test]
async fn a_task_beyond_the_tenants_limit_is_rejected() {
    let harness = start_with_tokens().await;
    let (tenant, token) = harness.create_tenant("acme", &[Scope::Write]).await;
    let mut record = harness
        .context
        .records
        .access()
        .read_tenant(&tenant)
        .await
        .expect("read")
        .expect("there");
    record.max_tasks = 2;
    harness
        .context
        .records
        .access()
        .put_tenant(&record)
        .await
        .expect("written");
    let post = || send(harness.post("", CONFIG_MAP).bearer_auth(&token));
    assert_eq!((post().await.0, post().await.0), (202, 202));
    let (status, body) = post().await;
    assert_eq!(
        (status, &body["type"]),
        (403, &"urn:marea:problem:quota-exceeded".into())
    );
}
