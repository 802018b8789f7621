//! Logins, against a stand-in for the provider. The tests of `console` use a real Keycloak.

use std::time::Duration;

use domain::access::Scope;
use reqwest::Url;
use serde_json::{Value, json};

use crate::{
    harness::{CONFIG_MAP, Harness, HarnessOptions, send},
    provider::Provider,
};

const CALLBACK: &str = "https://marea.example.org/login/callback";

async fn start() -> (Harness, Provider) {
    let provider = Provider::start().await;
    let groups = ["gone=deleted:read", "team-a=acme:read", "team-b=bank:read", "leads=acme:write"];
    let config = json!({"oidc_issuer": provider.issuer(), "oidc_groups": groups, "oidc_check_seconds": 4});
    let config = serde_json::from_value(config).expect("valid");
    let harness = Harness::start(HarnessOptions { tokens: true, config, ..HarnessOptions::default() }).await;
    for name in ["acme", "bank"] {
        harness.create_tenant(name, &[Scope::Read]).await;
    }
    (harness, provider)
}

async fn post(harness: &Harness, path: &str, body: Value) -> (u16, Value) {
    send(harness.http.post(format!("{}{path}", harness.url)).json(&body)).await
}

async fn log_in(harness: &Harness, tenant: Option<&str>) -> (u16, Value) {
    post(harness, "/sessions", json!({"proof": {"device": "verifier.code"}, "tenant": tenant})).await
}

async fn get_token(harness: &Harness) -> String {
    let (status, session) = log_in(harness, None).await;
    assert_eq!(status, 201, "{session}");
    session["token"].as_str().expect("a token").to_owned()
}

async fn await_status(harness: &Harness, token: &str, expected: u16) {
    let wait = async {
        while send(harness.get("/usage").bearer_auth(token)).await.0 != expected {
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(30), wait).await.unwrap_or_else(|_| panic!("never {expected}"));
}

#[tokio::test]
async fn groups_give_tenants_and_scopes_and_a_task_records_its_person() {
    let (harness, provider) = start().await;
    provider.0.lock().claims = json!({"groups": ["leads", "team-b", "team-a", "gone"]});
    let (_, session) = log_in(&harness, None).await;
    let shown = json!([session["person"], session["tenant"], session["scopes"], session["other_tenants"]]);
    assert_eq!(shown, json!(["user-a (1)", "acme", ["read", "write"], ["bank"]]));
    let (_, task) = send(harness.post("", CONFIG_MAP).bearer_auth(session["token"].as_str().expect("a token"))).await;
    let key = domain::TaskKey {
        tenant: "acme".parse().expect("a name"),
        id: serde_json::from_value(task["id"].clone()).expect("an id"),
    };
    assert_eq!(harness.context.records.read_command(&key, 1).await.expect("read").expect("stored").actor, "user-a (1)");
    assert_eq!(log_in(&harness, Some("bank")).await.1["scopes"], json!(["read"]));
    assert_eq!(
        log_in(&harness, Some("shop")).await.1["detail"],
        "user-a (1) may not act for tenant `shop`, only for acme, bank"
    );
    provider.0.lock().claims = json!({"groups": "guests", "email_verified": true});
    let (status, refusal) = log_in(&harness, None).await;
    assert!(status == 401 && refusal.to_string().contains("no group of other@example.org (guests)"), "{refusal}");
    provider.0.lock().claims = json!({"groups": ["gone"]});
    assert!(log_in(&harness, None).await.1["detail"].to_string().contains("tenant `deleted`, which does not exist"));
    let logins = harness.context.records.list_logins().await.expect("listed");
    assert!(logins.len() == 2 && !format!("{logins:?}").contains("long-lived"), "{logins:?}");
}

#[tokio::test]
async fn invalid_id_tokens_are_refused_and_keys_can_rotate() {
    let (harness, provider) = start().await;
    let invalid = [
        ("exp", json!(1_000), "Expired"),
        ("aud", json!("other"), "audience"),
        ("iss", json!("https://other.example"), "issuer"),
    ];
    for (claim, value, reason) in invalid {
        provider.0.lock().claims = json!({ claim: value });
        let (status, refusal) = log_in(&harness, None).await;
        assert!(status == 401 && refusal["detail"].to_string().contains(reason), "{claim}: {refusal}");
    }
    provider.0.lock().claims = Value::Null;
    get_token(&harness).await;
    provider.0.lock().signing_key = 1;
    let (status, refusal) = log_in(&harness, None).await;
    assert!(status == 401 && refusal["detail"].to_string().contains("Signature"), "{refusal}");
    provider.0.lock().published_key = 1;
    get_token(&harness).await;
    provider.0.lock().error = Some((400, "authorization_pending"));
    assert_eq!(log_in(&harness, None).await.0, 409);
}

#[tokio::test]
async fn only_the_browser_that_has_begun_a_login_completes_it() {
    let (harness, provider) = start().await;
    let begin = async || {
        let (_, login) = post(&harness, "/sessions/redirect", json!({"redirect_uri": CALLBACK})).await;
        let url = Url::parse(login["url"].as_str().expect("an address")).expect("valid");
        let find = |name| url.query_pairs().find(|(key, _)| key == name).expect("a parameter").1.into_owned();
        (login["verifier"].clone(), find("state"), find("nonce"))
    };
    let ((verifier, state, nonce), (_, other_state, other_nonce)) = (begin().await, begin().await);
    for (state, nonce, expected) in [(&other_state, &nonce, 401), (&state, &other_nonce, 401), (&state, &nonce, 201)] {
        provider.0.lock().claims = json!({ "nonce": nonce });
        let proof = json!({"browser": {"code": "c", "state": state, "verifier": verifier, "redirect_uri": CALLBACK}});
        let (status, answer) = post(&harness, "/sessions", json!({ "proof": proof })).await;
        assert_eq!(status, expected, "{answer}");
    }
}

#[tokio::test]
async fn a_login_lasts_while_the_provider_confirms_it_and_tokens_do_not_need_the_provider() {
    let (harness, provider) = start().await;
    let (_, plain) = harness.create_tenant("shop", &[Scope::Read]).await;
    let token = get_token(&harness).await;
    let ended = get_token(&harness).await;
    provider.0.lock().error = Some((503, "invalid_grant"));
    await_status(&harness, &token, 401).await;
    await_status(&harness, &ended, 401).await;
    await_status(&harness, &plain, 200).await;
    assert_eq!(send(harness.delete("/sessions/current").bearer_auth(&ended)).await.0, 204);
    provider.0.lock().error = None;
    await_status(&harness, &token, 200).await;
    assert_eq!(harness.context.records.list_logins().await.expect("listed").len(), 1, "a logout lasts");

    // A new key that is published late.
    provider.0.lock().signing_key = 1;
    await_status(&harness, &token, 401).await;
    provider.0.lock().published_key = 1;
    await_status(&harness, &token, 200).await;

    provider.0.lock().claims = json!({"groups": ["leads"]});
    await_status(&harness, &token, 403).await;
    provider.0.lock().error = Some((400, "invalid_grant"));
    await_status(&harness, &token, 401).await;
}

#[tokio::test]
async fn logging_out_revokes_a_login_but_no_other_token() {
    let (harness, _provider) = start().await;
    let (_, plain) = harness.create_tenant("shop", &[Scope::Read]).await;
    for (token, expected) in [(get_token(&harness).await, 401), (plain, 200)] {
        assert_eq!(send(harness.delete("/sessions/current").bearer_auth(&token)).await.0, 204);
        assert_eq!(send(harness.get("/usage").bearer_auth(&token)).await.0, expected);
    }
}

#[test]
fn settings_refuse_a_provider_without_encryption_and_incomplete_rules() {
    for config in [
        json!({"oidc_issuer": "http://login.example.org"}),
        json!({"oidc_groups": ["a=acme"]}),
        json!({"oidc_groups": ["a=acme:all"]}),
    ] {
        assert!(serde_json::from_value::<entrypoint::Config>(config.clone()).is_err(), "{config}");
    }
}
