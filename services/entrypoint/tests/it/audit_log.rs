//! The audit log.

use serde_json::json;
use task_model::access::Scope;

use crate::harness::{Harness, HarnessOptions, send};

#[tokio::test]
async fn changes_of_tenants_and_tokens_are_listed_with_their_author_and_without_secrets() {
    let harness = Harness::start(HarnessOptions {
        tokens: true,
        ..HarnessOptions::default()
    })
    .await;
    let (_, admin) = harness.create_tenant("operators", &[Scope::Admin]).await;
    let url = |path: &str| format!("{}{path}", harness.url);
    for max_tasks in [1, 1, 2] {
        let tenant = json!({"name": "acme", "namespaces": ["acme"], "max_tasks": max_tasks});
        assert!(
            send(
                harness
                    .http
                    .put(url("/tenants/acme"))
                    .json(&tenant)
                    .bearer_auth(&admin)
            )
            .await
            .0 < 300
        );
    }
    let request = json!({"tenant": "acme", "scopes": ["read"], "note": "ci"});
    let (_, created) = send(
        harness
            .http
            .post(url("/tokens"))
            .json(&request)
            .bearer_auth(&admin),
    )
    .await;
    let (id, token) = (
        created["id"].as_str().expect("an id"),
        created["token"].as_str().expect("a token"),
    );
    assert_eq!(
        send(harness.get("/audit-log").bearer_auth(token)).await.0,
        403
    );
    assert_eq!(
        send(harness.delete(&format!("/tokens/{id}")).bearer_auth(&admin))
            .await
            .0,
        204
    );
    assert_eq!(
        send(harness.delete("/tenants/acme").bearer_auth(&admin))
            .await
            .0,
        204
    );

    let (_, newer) = send(harness.get("/audit-log?limit=3").bearer_auth(&admin)).await;
    let cursor = newer["next"].as_str().expect("more");
    let (_, older) = send(
        harness
            .get(&format!("/audit-log?cursor={cursor}"))
            .bearer_auth(&admin),
    )
    .await;
    let entries: Vec<_> = [&newer, &older]
        .into_iter()
        .flat_map(|page| page["entries"].as_array().expect("a list"))
        .collect();
    let actions: Vec<_> = entries.iter().map(|entry| &entry["action"]).collect();
    assert_eq!(
        actions,
        [
            "tenant.deleted",
            "token.revoked",
            "token.created",
            "tenant.changed",
            "tenant.created"
        ]
    );
    assert_eq!(
        [
            &entries[2]["subject"],
            &entries[2]["detail"],
            &entries[3]["detail"]
        ],
        [id, "read for acme: ci", "max_tasks: 1 → 2"]
    );
    assert!(
        entries
            .iter()
            .all(|entry| entry["actor"] == admin.split('_').nth(1).expect("an id")),
        "{entries:?}"
    );
    assert!(
        older["next"].is_null() && !newer.to_string().contains(token),
        "{older}"
    );
}
