//! Voters of audiences, limits per address, and contests of organizers.

use std::{
    net::SocketAddr,
    time::{Duration, Instant},
};

use bootstrap::CoreContext;
use ingest::proto::{self, CastRequest, ingest_client::IngestClient, value::Value as Sent};
use reqwest::{Method, RequestBuilder};
use serde_json::{Value, json};
use task_model::{Tenant, access::Scope};
use tonic::transport::Channel;

use crate::harness::{Harness, HarnessOptions, TIMEOUT, code, embedded_bus};

/// Starts an ingest that requires tokens.
async fn start(records: Option<task_records::Records>) -> Harness {
    Harness::new(
        embedded_bus().await,
        HarnessOptions {
            tokens: true,
            records,
            ..HarnessOptions::default()
        },
    )
    .await
}

async fn create_token(harness: &Harness, tenant: &str, scopes: &[Scope]) -> String {
    let tenant = Tenant {
        name: tenant.parse().unwrap(),
        ..Tenant::local()
    };
    let (token, secret) = bootstrap::issue_token(
        tenant.name.clone(),
        scopes.iter().copied(),
        None,
        String::new(),
    );
    harness
        .context
        .records
        .access()
        .put_tenant(&tenant)
        .await
        .unwrap();
    harness
        .context
        .records
        .access()
        .put_token(&token)
        .await
        .unwrap();
    harness.context.access.refresh();
    secret.expose().to_owned()
}

fn request(harness: &Harness, method: Method, path: &str, token: &str) -> RequestBuilder {
    harness
        .http
        .request(method, format!("{}{path}", harness.url))
        .bearer_auth(token)
}

async fn put_contest(harness: &Harness, token: &str, name: &str, rules: &str) -> (u16, Value) {
    let counting = "kind: votes\nfields: {choice: {type: string, values: [a, b]}}\ntallies: {all: {by: [choice]}}";
    let put = request(harness, Method::PUT, &format!("/contests/{name}"), token)
        .header("content-type", "application/yaml");
    harness
        .send(put.body(format!("name: {name}\ntitle: T\n{counting}\n{rules}\n")))
        .await
}

async fn list_codes(harness: &Harness, token: &str, name: &str) -> Vec<String> {
    let (_, listed) = harness
        .send(request(
            harness,
            Method::GET,
            &format!("/contests/{name}/codes?count=5"),
            token,
        ))
        .await;
    serde_json::from_value(listed["codes"].clone()).unwrap()
}

fn vote(voter: &str) -> Value {
    json!({"choice": "a", "voter": voter})
}

#[tokio::test(flavor = "multi_thread")]
async fn made_up_voters_are_refused_on_every_route_unless_the_owner_names_them() {
    let harness = start(None).await;
    let own = create_token(&harness, "hall", &[Scope::Contests, Scope::Ballots]).await;
    let stranger = create_token(&harness, "other", &[Scope::Ballots]).await;
    let mut grpc = IngestClient::new(
        Channel::from_shared(harness.url.clone())
            .unwrap()
            .connect()
            .await
            .unwrap(),
    );
    for name in ["device", "code"] {
        assert_eq!(
            put_contest(
                &harness,
                &own,
                name,
                &format!("audience: {{voters: {name}}}")
            )
            .await
            .0,
            200
        );
        let (path, made_up) = (format!("/votes/{name}"), vote("maria"));
        let lines = harness
            .http
            .post(format!("{}{path}", harness.url))
            .header("content-type", "application/x-ndjson");
        for refused in [
            harness.post(&path, made_up.to_string()),
            harness
                .post(&path, r#"{"choice": "a"}"#)
                .header("x-voter", "maria"),
            harness.post(
                &format!("/contests/{name}/ballots"),
                json!([made_up, made_up]).to_string(),
            ),
            lines.body(made_up.to_string()),
        ] {
            let (status, problem) = harness.send(refused).await;
            assert_eq!(
                (status, &problem["errors"][0]["code"]),
                (422, &json!("unknown_voter")),
                "{problem}"
            );
        }
        let ballot = proto::Ballot {
            values: vec![proto::Value {
                value: Some(Sent::Text("a".into())),
            }],
            ..Default::default()
        };
        let message = |count| CastRequest {
            contest: name.into(),
            fields: vec!["choice".into()],
            voter: "maria".into(),
            ballots: vec![ballot.clone(); count],
        };
        for count in [1, 2] {
            assert!(
                grpc.cast(message(count))
                    .await
                    .unwrap_err()
                    .message()
                    .contains("other voters need a token")
            );
        }
        let mut replies = grpc
            .cast_stream(futures::stream::iter([message(2)]))
            .await
            .unwrap()
            .into_inner();
        assert_eq!(
            replies
                .message()
                .await
                .unwrap()
                .map(|reply| (reply.accepted, reply.rejections)),
            Some((0, 2))
        );
        assert_eq!(
            harness
                .send(
                    harness
                        .post(&path, made_up.to_string())
                        .bearer_auth(&stranger)
                )
                .await
                .0,
            403
        );
        assert_eq!(
            harness
                .send(harness.post(&path, made_up.to_string()).bearer_auth(&own))
                .await
                .0,
            202
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_address_has_a_limit_that_wrong_codes_and_forged_headers_do_not_change() {
    let harness = start(None).await;
    let token = create_token(&harness, "hall", &[Scope::Contests, Scope::Ballots]).await;
    put_contest(
        &harness,
        &token,
        "hall",
        "audience: {voters: code}\naccess: {per_address: 2}",
    )
    .await;
    let codes = list_codes(&harness, &token, "hall").await;
    for _ in 0..10 {
        assert_eq!(
            harness
                .cast("/votes/hall", &vote("0000-0000-0000-0000"))
                .await
                .0,
            422
        );
    }
    for (number, expected) in [202, 202, 429].into_iter().enumerate() {
        let post = harness.post("/votes/hall", vote(&codes[number]).to_string());
        let (status, answer) = harness
            .send(post.header("x-forwarded-for", format!("192.0.2.{number}")))
            .await;
        assert_eq!(status, expected, "{answer}");
        if let Some(id) = answer["ids"][0].as_str() {
            let voter = harness.received.expect_ballot(id).await.voter.unwrap();
            assert!(
                voter.len() == 32 && !voter.contains('-'),
                "the log would have the code: {voter}"
            );
        }
    }
    assert_eq!(
        harness
            .send(
                harness
                    .post("/votes/hall", vote(&codes[2]).to_string())
                    .bearer_auth(&token)
            )
            .await
            .0,
        202
    );

    put_contest(
        &harness,
        &token,
        "phones",
        "audience: {voters: device}\naccess: {per_address: 2}",
    )
    .await;
    for expected in [(200, true), (200, true), (429, false)] {
        let page = harness
            .http
            .get(format!("{}/vote/phones", harness.url))
            .send()
            .await
            .unwrap();
        assert_eq!(
            (
                page.status().as_u16(),
                page.headers().contains_key("set-cookie")
            ),
            expected
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_direct_address_takes_only_ballots_and_trusts_no_client_as_a_proxy() {
    let harness = start(None).await;
    let token = create_token(&harness, "hall", &[Scope::Contests]).await;
    put_contest(
        &harness,
        &token,
        "hall",
        "audience: {voters: code}\naccess: {per_address: 2}",
    )
    .await;
    let codes = list_codes(&harness, &token, "hall").await;
    let [main, direct] = [(); 2].map(|()| SocketAddr::from(([127, 0, 0, 1], testkit::free_port())));
    let config = ingest::Config {
        listen: Some(main),
        direct_listen: Some(direct),
        trusted_proxies: vec!["127.0.0.0/8".parse().unwrap()],
        draw_key: "key".into(),
        ..ingest::Config::default()
    };
    tokio::spawn(ingest::run(
        CoreContext::clone(&harness.context),
        config,
        harness.stop.clone(),
    ));
    let is_ready = || async {
        harness
            .http
            .get(format!("http://{main}/readyz"))
            .send()
            .await?
            .error_for_status()
    };
    testkit::until("the second ingest", TIMEOUT, is_ready)
        .await
        .unwrap();
    let attempts = [(direct, 202), (direct, 202), (direct, 429), (main, 202)];
    for (number, (address, expected)) in attempts.into_iter().enumerate() {
        let post = harness
            .http
            .post(format!("http://{address}/votes/hall"))
            .json(&vote(&codes[number]));
        let (status, answer) = harness
            .send(post.header("x-forwarded-for", format!("192.0.2.{number}")))
            .await;
        assert_eq!(status, expected, "vote {number}: {answer}");
    }
    for path in ["/metrics", "/readyz", "/contests/hall/codes"] {
        let (status, answer) = harness
            .send(
                harness
                    .http
                    .get(format!("http://{direct}{path}"))
                    .bearer_auth(&token),
            )
            .await;
        assert_eq!(
            (status, answer.to_string().contains("only takes ballots")),
            (404, true),
            "{path}: {answer}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_spent_code_cannot_use_up_the_limit_of_its_address() {
    let harness = start(None).await;
    let token = create_token(&harness, "hall", &[Scope::Contests]).await;
    put_contest(
        &harness,
        &token,
        "hall",
        "audience: {voters: code}\naccess: {per_address: 50}",
    )
    .await;
    let codes = list_codes(&harness, &token, "hall").await;
    let began = Instant::now();
    let (_, answer) = harness
        .cast("/votes/hall", &json!(vec![vote(&codes[0]); 100]))
        .await;
    if answer["accepted"] == 22 {
        // The limit of 21 per minute may have refilled.
        testkit::assert_in_time("100 ballots", began.elapsed(), Duration::from_secs(60) / 21);
    }
    assert_eq!(answer["accepted"], 21, "{answer}");
    assert_eq!(harness.cast("/votes/hall", &vote(&codes[1])).await.0, 202);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_name_has_one_owner_and_every_process_follows_its_changes() {
    let first = start(None).await;
    let own = create_token(&first, "hall", &[Scope::Contests]).await;
    let stranger = create_token(&first, "other", &[Scope::Contests]).await;
    let (reader, admin) = (
        create_token(&first, "hall", &[Scope::Read]).await,
        create_token(&first, "it", &[Scope::Admin]).await,
    );
    let second = start(Some(first.context.records.clone())).await;
    let await_status = async |expected: u16| {
        let probe = async || {
            Some(second.try_cast("/votes/mine", &vote("ana")).await)
                .filter(|(status, _)| *status == expected)
                .ok_or("no")
        };
        testkit::until("the other process follows", TIMEOUT, probe)
            .await
            .unwrap();
    };
    assert_eq!(put_contest(&first, &reader, "mine", "").await.0, 403);
    assert_eq!(
        put_contest(&first, &own, "mine", "").await.1["created"],
        true
    );
    await_status(202).await;
    assert_eq!(
        code(&put_contest(&second, &stranger, "mine", "").await.1),
        "name-taken"
    );
    assert_eq!(
        code(&put_contest(&first, &admin, "bands", "").await.1),
        "name-taken"
    );
    for (token, name, expected) in [
        (&stranger, "mine", 403),
        (&own, "bands", 403),
        (&own, "mine", 200),
        (&admin, "mine", 200),
    ] {
        let gate = request(
            &first,
            Method::PUT,
            &format!("/contests/{name}/gate"),
            token,
        )
        .json(&json!({"open": true}));
        assert_eq!(first.send(gate).await.0, expected, "{name}");
    }
    let (status, problem) = put_contest(&first, &own, "mine", "board: none\nretention: soon").await;
    assert_eq!(
        (status, problem["errors"].as_array().map(Vec::len)),
        (422, Some(2)),
        "{problem}"
    );
    assert_eq!(
        first
            .send(request(&first, Method::DELETE, "/contests/mine", &own))
            .await
            .0,
        204
    );
    await_status(404).await;
    assert_eq!(
        code(&put_contest(&first, &stranger, "mine", "").await.1),
        "name-taken"
    );
    assert_eq!(
        put_contest(&first, &admin, "mine", "").await.1["created"],
        false
    );
    await_status(202).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn letter_case_can_be_ignored_but_only_until_the_first_ballot() {
    let harness = start(None).await;
    let token = create_token(&harness, "hall", &[Scope::Contests]).await;
    for rules in ["", "voters: {ignore_case: true}"] {
        assert_eq!(put_contest(&harness, &token, "mine", rules).await.0, 200);
    }
    for name in ["Straße@Example.org", "STRASSE@example.org"] {
        let (_, answer) = harness.cast("/votes/mine", &vote(name)).await;
        let voter = harness
            .received
            .expect_ballot(answer["ids"][0].as_str().unwrap())
            .await
            .voter;
        assert_eq!(voter.as_deref(), Some("strasse@example.org"));
    }
    let (status, problem) = put_contest(&harness, &token, "mine", "").await;
    assert!(
        status == 422
            && problem
                .to_string()
                .contains("`voters.ignore_case` cannot change"),
        "{problem}"
    );
}
