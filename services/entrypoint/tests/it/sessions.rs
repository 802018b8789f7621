//! Logins, against a stand-in for the provider. The tests of `console` use a real Keycloak.

use std::time::Duration;

use reqwest::Url;
use serde_json::{Value, json};
use task_model::access::Scope;
use testkit_base::await_within;

use crate::{
    harness::{CONFIG_MAP, Harness, HarnessOptions, send},
    provider::Provider,
};

const CALLBACK: &str = "https://marea.example.org/login/callback";
const RULES: [&str; 4] = [
    "gone=deleted:read",
    "team-a=acme:read",
    "team-b=bank:read",
    "leads=acme:write",
];

/// No login is renewed or expires during the test, whatever the provider answers later.
async fn start() -> (Harness, Provider) {
    start_with(json!({"oidc_groups": RULES, "oidc_check_seconds": 3_600})).await
}

async fn start_with_renewals() -> (Harness, Provider) {
    start_with(json!({"oidc_groups": RULES, "oidc_check_seconds": 4})).await
}

async fn start_with(mut config: Value) -> (Harness, Provider) {
    let provider = Provider::start().await;
    config["oidc_issuer"] = json!(provider.issuer());
    config["oidc_device_url"] = json!(format!("{}/device", provider.issuer()));
    let config = serde_json::from_value(config).expect("valid");
    let harness = Harness::start(HarnessOptions {
        tokens: true,
        config,
        ..HarnessOptions::default()
    })
    .await;
    for name in ["acme", "bank"] {
        harness.create_tenant(name, &[Scope::Read]).await;
    }
    (harness, provider)
}

async fn post(harness: &Harness, path: &str, body: Value) -> (u16, Value) {
    send(
        harness
            .http
            .post(format!("{}{path}", harness.url))
            .json(&body),
    )
    .await
}

async fn log_in(harness: &Harness, tenant: Option<&str>) -> (u16, Value) {
    post(
        harness,
        "/sessions",
        json!({"proof": {"device": "verifier.code"}, "tenant": tenant}),
    )
    .await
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
    await_within(&format!("status {expected}"), Duration::from_secs(30), wait).await;
}

#[tokio::test]
async fn groups_give_tenants_and_scopes_and_a_task_records_its_person() {
    let (harness, provider) = start().await;
    provider.0.lock().claims = json!({"groups": ["leads", "team-b", "team-a", "gone"]});
    let (_, session) = log_in(&harness, None).await;
    let shown = json!([
        session["person"],
        session["tenant"],
        session["scopes"],
        session["other_tenants"]
    ]);
    assert_eq!(
        shown,
        json!(["user-a (1)", "acme", ["read", "write"], ["bank"]])
    );
    let (_, task) = send(
        harness
            .post("", CONFIG_MAP)
            .bearer_auth(session["token"].as_str().expect("a token")),
    )
    .await;
    let key = task_model::TaskKey {
        tenant: "acme".parse().expect("a name"),
        id: serde_json::from_value(task["id"].clone()).expect("an id"),
    };
    assert_eq!(
        harness
            .context
            .records
            .read_command(&key, 1)
            .await
            .expect("read")
            .expect("stored")
            .actor,
        "user-a (1)"
    );
    assert_eq!(
        log_in(&harness, Some("bank")).await.1["scopes"],
        json!(["read"])
    );
    assert_eq!(
        log_in(&harness, Some("shop")).await.1["detail"],
        "user-a (1) may not act for tenant `shop`, only for acme, bank"
    );
    provider.0.lock().claims = json!({"groups": "guests", "email_verified": true});
    let (status, refusal) = log_in(&harness, None).await;
    assert!(
        status == 401
            && refusal
                .to_string()
                .contains("no group of other@example.org (guests)"),
        "{refusal}"
    );
    provider.0.lock().claims = json!({"groups": ["gone"]});
    assert!(
        log_in(&harness, None).await.1["detail"]
            .to_string()
            .contains("tenant `deleted`, which does not exist")
    );
    let logins = harness
        .context
        .records
        .access()
        .list_logins()
        .await
        .expect("listed");
    assert!(
        logins.len() == 2 && !format!("{logins:?}").contains("long-lived"),
        "{logins:?}"
    );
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
        assert!(
            status == 401 && refusal["detail"].to_string().contains(reason),
            "{claim}: {refusal}"
        );
    }
    provider.0.lock().claims = Value::Null;
    get_token(&harness).await;
    provider.0.lock().signing_key = 1;
    let (status, refusal) = log_in(&harness, None).await;
    assert!(
        status == 401 && refusal["detail"].to_string().contains("Signature"),
        "{refusal}"
    );
    provider.0.lock().published_key = 1;
    get_token(&harness).await;
    provider.0.lock().error = Some((400, "authorization_pending"));
    assert_eq!(log_in(&harness, None).await.0, 409);
}

#[tokio::test]
async fn only_the_browser_that_has_begun_a_login_completes_it() {
    let (harness, provider) = start().await;
    let begin = async || {
        let (_, login) = post(
            &harness,
            "/sessions/redirect",
            json!({"redirect_uri": CALLBACK}),
        )
        .await;
        let url = Url::parse(login["url"].as_str().expect("an address")).expect("valid");
        let find = |name| {
            url.query_pairs()
                .find(|(key, _)| key == name)
                .expect("a parameter")
                .1
                .into_owned()
        };
        (login["verifier"].clone(), find("state"), find("nonce"))
    };
    let ((verifier, state, nonce), (_, other_state, other_nonce)) = (begin().await, begin().await);
    for (state, nonce, expected) in [
        (&other_state, &nonce, 401),
        (&state, &other_nonce, 401),
        (&state, &nonce, 201),
    ] {
        provider.0.lock().claims = json!({ "nonce": nonce });
        let proof = json!({"browser": {"code": "c", "state": state, "verifier": verifier, "redirect_uri": CALLBACK}});
        let (status, answer) = post(&harness, "/sessions", json!({ "proof": proof })).await;
        assert_eq!(status, expected, "{answer}");
    }
}

#[tokio::test]
async fn a_login_lasts_while_the_provider_confirms_it_and_tokens_do_not_need_the_provider() {
    let (harness, provider) = start_with_renewals().await;
    let (_, plain) = harness.create_tenant("shop", &[Scope::Read]).await;
    let token = get_token(&harness).await;
    let ended = get_token(&harness).await;
    provider.0.lock().error = Some((503, "invalid_grant"));
    await_status(&harness, &token, 401).await;
    await_status(&harness, &ended, 401).await;
    await_status(&harness, &plain, 200).await;
    assert_eq!(
        send(harness.delete("/sessions/current").bearer_auth(&ended))
            .await
            .0,
        204
    );
    provider.0.lock().error = None;
    await_status(&harness, &token, 200).await;
    await_logins(&harness, 1).await;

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
        assert_eq!(
            send(harness.delete("/sessions/current").bearer_auth(&token))
                .await
                .0,
            204
        );
        assert_eq!(
            send(harness.get("/usage").bearer_auth(&token)).await.0,
            expected
        );
    }
}

async fn await_logins(harness: &Harness, expected: usize) {
    let wait = async {
        while harness
            .context
            .records
            .access()
            .list_logins()
            .await
            .expect("listed")
            .len()
            != expected
        {
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    };
    await_within(&format!("{expected} logins"), Duration::from_secs(30), wait).await;
}

/// Waits until the provider has confirmed the only login again.
async fn await_renewal(harness: &Harness) {
    let since = jiff::Timestamp::now();
    let wait = async {
        while harness
            .context
            .records
            .access()
            .list_logins()
            .await
            .expect("listed")[0]
            .confirmed
            < since
        {
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    };
    await_within("the renewal", Duration::from_secs(30), wait).await;
}

#[tokio::test]
async fn only_a_rule_for_platform_makes_administrators_of_all_tenants() {
    let (harness, provider) =
        start_with(json!({"oidc_groups": ["leads=acme:admin", "/operators=platform:admin"], "oidc_check_seconds": 12}))
            .await;
    harness.create_tenant("platform", &[]).await;
    provider.0.lock().claims = json!({"groups": ["leads", "/physics/operators"]});
    let token = get_token(&harness).await;
    await_renewal(&harness).await;
    let (_, sender) = send(harness.get("/sessions/current").bearer_auth(&token)).await;
    let scopes = ["read", "write", "ballots", "contests"];
    assert_eq!(
        sender,
        json!({"person": "user-a (1)", "token_name": null, "tenant": "acme", "scopes": scopes, "namespace": "acme", "cluster_wide": false})
    );
    for path in ["/tenants", "/tokens", "/usage?tenant=bank"] {
        assert_eq!(
            send(harness.get(path).bearer_auth(&token)).await.0,
            403,
            "{path}"
        );
    }
    assert_eq!(log_in(&harness, Some("platform")).await.0, 401);
    provider.0.lock().claims = json!({"groups": ["/operators"]});
    assert_eq!(
        send(
            harness
                .get("/tenants")
                .bearer_auth(get_token(&harness).await)
        )
        .await
        .0,
        200
    );
}

#[tokio::test]
async fn rules_name_addresses_and_domains_which_count_only_if_they_are_verified() {
    let rules = [
        "email:User-A@example.org=acme:write",
        "domain:example.org=acme:read",
    ];
    let (harness, provider) = start_with(json!({ "oidc_groups": rules })).await;
    let cases = [
        (
            json!({"email": "user-a@Example.org", "email_verified": true}),
            json!(["read", "write"]),
        ),
        (json!({"email_verified": "true"}), json!(["read"])),
        (
            json!({"email": "user-a@example.org", "email_verified": false}),
            Value::Null,
        ),
        (json!({"email": "user-a@example.org"}), Value::Null),
        (
            json!({"email": "user-a@not-example.org", "email_verified": true}),
            Value::Null,
        ),
        (
            json!({"groups": ["email:user-a@example.org", "domain:example.org"]}),
            Value::Null,
        ),
    ];
    for (claims, scopes) in cases {
        provider.0.lock().claims = claims.clone();
        assert_eq!(log_in(&harness, None).await.1["scopes"], scopes, "{claims}");
    }
    provider.0.lock().claims = json!({"groups": null});
    let refusal =
        "the provider has not verified an address of user-a (1); ask an administrator for access";
    assert_eq!(log_in(&harness, None).await.1["detail"], refusal);
}

#[tokio::test]
async fn a_separate_client_begins_completes_and_renews_a_login_on_a_device() {
    let (harness, provider) = start_with(json!({
        "oidc_groups": ["team-a=acme:read"], "oidc_client_secret": "of-page", "oidc_secret_in_body": true,
        "oidc_device_client_id": "terminal", "oidc_device_client_secret": "of-terminal",
        "oidc_parameters": {"access_type": "offline"}, "oidc_audiences": ["project"], "oidc_check_seconds": 4,
    }))
    .await;
    let (_, begun) = post(
        &harness,
        "/sessions/redirect",
        json!({"redirect_uri": CALLBACK}),
    )
    .await;
    let url = begun["url"].to_string();
    assert!(
        url.contains("client_id=marea&") && url.contains("&access_type=offline"),
        "{url}"
    );
    assert_eq!(
        post(&harness, "/sessions/device", json!({})).await.1["user_code"],
        "AB-CD"
    );
    provider.0.lock().error = Some((428, "authorization_pending"));
    assert_eq!(log_in(&harness, None).await.0, 409);
    provider.0.lock().error = None;
    for audiences in [json!("marea"), json!(["terminal", "other"])] {
        provider.0.lock().claims = json!({ "aud": audiences });
        assert_eq!(log_in(&harness, None).await.0, 401);
    }
    provider.0.lock().claims =
        json!({"aud": ["terminal", "project"], "updated_at": "2026-01-02T03:04:05.678Z"});
    get_token(&harness).await;
    await_renewal(&harness).await;
    let requests = provider.0.lock().requests.clone();
    assert_eq!(
        (requests.len(), requests["device"]["access_type"].as_str()),
        (3, "offline")
    );
    for fields in requests.values() {
        let client = [&fields["client_id"], &fields["client_secret"]];
        assert!(
            client == ["terminal", "of-terminal"] && !fields.contains_key("authorization"),
            "{fields:?}"
        );
    }
}

#[tokio::test]
async fn the_secret_of_the_page_is_not_sent_for_a_public_device_client() {
    let config = json!({
        "oidc_groups": ["team-a=acme:read"], "oidc_client_secret": "s", "oidc_device_client_id": "marea",
        "oidc_check_seconds": 4,
    });
    let (harness, provider) = start_with(config).await;
    get_token(&harness).await;
    await_renewal(&harness).await;
    let fields = provider.0.lock().requests["refresh_token"].clone();
    assert_eq!(
        fields.keys().collect::<Vec<_>>(),
        ["client_id", "grant_type", "refresh_token"]
    );
}

#[tokio::test]
async fn groups_come_from_the_user_info_if_the_id_token_lacks_them() {
    let (harness, provider) = start_with_renewals().await;
    provider.0.lock().claims = json!({"groups": null, "_claim_names": {"groups": "src1"}});
    assert!(
        log_in(&harness, None).await.1["detail"]
            .to_string()
            .contains("has too many groups")
    );
    provider.0.lock().claims = json!({"groups": null});
    provider.0.lock().user_info = json!({"groups": ["team-a"], "sub": "somebody else"});
    assert_eq!(log_in(&harness, None).await.0, 401);
    provider.0.lock().user_info = json!({"groups": ["team-a"]});
    let token = get_token(&harness).await;
    // An unusable answer is an outage, which the login outlasts.
    provider.0.lock().user_info = json!({"sub": "somebody else"});
    await_status(&harness, &token, 401).await;
    provider.0.lock().user_info = json!({"groups": ["team-a"]});
    await_renewal(&harness).await;
    provider.0.lock().user_info = json!({"groups": ["guests"]});
    await_logins(&harness, 0).await;
}

#[tokio::test]
async fn a_removed_rule_takes_effect_also_if_a_refresh_brings_no_id_token() {
    let (harness, provider) = start_with_renewals().await;
    provider.0.lock().omits_id_token = true;
    let secret = get_token(&harness).await;
    // A rule that is gone has given the token a further scope.
    let records = &harness.context.records;
    let id = records
        .access()
        .list_logins()
        .await
        .expect("listed")
        .remove(0)
        .token;
    let mut token = records
        .access()
        .read_token(&id)
        .await
        .expect("read")
        .expect("stored");
    token.scopes.insert(Scope::Admin);
    records.access().put_token(&token).await.expect("stored");
    await_renewal(&harness).await;
    await_renewal(&harness).await;
    await_status(&harness, &secret, 200).await;
    assert_eq!(
        records
            .access()
            .read_token(&id)
            .await
            .expect("read")
            .expect("stored")
            .scopes,
        [Scope::Read].into()
    );
}

#[tokio::test]
async fn a_refresh_token_that_dex_has_dropped_ends_the_login_but_a_wrong_secret_does_not() {
    let (harness, provider) = start_with_renewals().await;
    let token = get_token(&harness).await;
    provider.0.lock().error = Some((401, "invalid_client"));
    await_status(&harness, &token, 401).await;
    await_logins(&harness, 1).await;
    provider.0.lock().error = Some((400, "invalid_request"));
    await_logins(&harness, 0).await;
}

#[test]
fn settings_refuse_a_provider_without_encryption_and_incomplete_rules() {
    for config in [
        json!({"oidc_issuer": "http://login.example.org"}),
        json!({"oidc_groups": ["a=acme"]}),
        json!({"oidc_groups": ["a=acme:all"]}),
        json!({"oidc_groups": ["domain:*.example.org=acme:read"]}),
        json!({"oidc_groups": ["email:example.org=acme:read"]}),
        json!({"oidc_parameters": {"redirect_uri": "https://other.example"}}),
    ] {
        assert!(
            serde_json::from_value::<entrypoint::Config>(config.clone()).is_err(),
            "{config}"
        );
    }
}
