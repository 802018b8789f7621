use std::{
    sync::{
        Arc,
        atomic::{AtomicU32, Ordering},
    },
    time::Duration,
};

use axum::{
    Router,
    body::Bytes,
    http::{HeaderMap, StatusCode},
    response::IntoResponse,
    routing::{get, post, put},
};
use serde_json::{Value, json};
use task_model::access::Scope;
use testkit_base::{HANG_TIMEOUT, await_within};

use crate::{Client, Error, LogSelection, RevisionOptions, TaskFilter, TokenRequest, Upload};

async fn serve(router: Router) -> String {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0")
        .await
        .expect("a free port");
    let address = listener.local_addr().expect("bound");
    tokio::spawn(async move { axum::serve(listener, router).await });
    format!("http://{address}")
}

const ACCEPTED: &str = r#"{"id":"019a0000-0000-7000-8000-000000000001","name":"a","revision":1,"state":"PENDING","links":{}}"#;

#[tokio::test]
async fn a_write_is_retried_after_503_with_the_same_key() {
    let (calls, keys) = (
        Arc::new(AtomicU32::new(0)),
        Arc::new(std::sync::Mutex::new(vec![])),
    );
    let (count, seen) = (calls.clone(), keys.clone());
    let handler = move |headers: HeaderMap| async move {
        seen.lock()
            .expect("alone")
            .push(headers.get("idempotency-key").cloned());
        match count.fetch_add(1, Ordering::SeqCst) {
            0 => StatusCode::SERVICE_UNAVAILABLE.into_response(),
            _ => (StatusCode::ACCEPTED, ACCEPTED).into_response(),
        }
    };
    let server = serve(Router::new().route("/yaml", post(handler))).await;
    let client = Client::new(&server, None)
        .expect("an address")
        .retry_for(HANG_TIMEOUT);
    let accepted = client
        .submit_task(&Upload::default())
        .await
        .expect("taken at the second try");
    assert_eq!(accepted.name.as_str(), "a");
    let keys = keys.lock().expect("alone");
    assert_eq!(keys.len(), 2);
    assert!(keys[0].is_some() && keys[0] == keys[1]);
}

#[tokio::test]
async fn an_error_lists_every_problem() {
    let body = r#"{"type":"urn:marea:problem:invalid-manifests","title":"not valid","detail":"2 problems","errors":[{"code":"a","message":"b","file":"f","line":3}]}"#;
    let server = serve(Router::new().route(
        "/yaml",
        post(move || async move { (StatusCode::BAD_REQUEST, body) }),
    ))
    .await;
    let client = Client::new(&server, None)
        .expect("an address")
        .retry_for(Duration::from_secs(5));
    let error = client
        .submit_task(&Upload::default())
        .await
        .expect_err("refused");
    assert_eq!(error.status(), Some(400));
    assert!(error.has_code("invalid-manifests") && !error.has_code("manifests"));
    assert_eq!(error.to_string(), "2 problems\nf:3: error: b [a]");
}

#[tokio::test]
async fn an_error_response_without_an_end_is_reported() {
    let endless = || async {
        let parts = futures::stream::repeat_with(|| {
            Ok::<_, std::convert::Infallible>("x".repeat(64 << 10))
        });
        (
            StatusCode::BAD_GATEWAY,
            axum::body::Body::from_stream(parts),
        )
    };
    let server = serve(Router::new().fallback(endless)).await;
    let client = Client::new(&server, None).expect("an address");
    let answer = await_within("the error", Duration::from_secs(10), client.get_status("a")).await;
    assert_eq!(
        answer.expect_err("refused").to_string(),
        "the server returned 502 Bad Gateway for /status/a"
    );
}

#[tokio::test]
async fn errors_hide_the_password_in_the_address_of_the_server() {
    let client = Client::new("http://ana:hunter2@127.0.0.1/api/", None).expect("an address");
    assert_eq!(
        client.no_answer().to_string(),
        "cannot reach http://***@127.0.0.1/api: no response in time"
    );
    for invalid in [
        "ana:hunter2@127.0.0.1",
        "http://ana:hunter2@127.0.0.1?a",
        "http://ana:hunter2/@127.0.0.1",
    ] {
        let error = Client::new(invalid, None)
            .err()
            .expect("refused")
            .to_string();
        assert!(
            error.contains("***@127.0.0.1") && !error.contains("hunter2"),
            "{error}"
        );
    }
}

#[tokio::test]
async fn the_token_is_sent_and_the_name_is_escaped() {
    let handler = |headers: HeaderMap, uri: axum::http::Uri| async move {
        let authorization = headers
            .get("authorization")
            .expect("sent")
            .to_str()
            .expect("ascii")
            .to_owned();
        (
            StatusCode::NOT_FOUND,
            format!(r#"{{"detail":"{authorization} {uri}"}}"#),
        )
    };
    let server = serve(Router::new().fallback(get(handler))).await;
    let client = Client::new(&server, Some("t0".to_owned())).expect("an address");
    let error = client.get_status("a/../b?c").await.expect_err("refused");
    assert_eq!(error.to_string(), "Bearer t0 /status/a%2F..%2Fb%3Fc");
}

#[tokio::test]
async fn an_unreachable_server_is_named_in_the_error() {
    let client = Client::new("http://127.0.0.1:1", None).expect("an address");
    let error = client.get_status("a").await.expect_err("nobody listens");
    assert!(matches!(error, Error::Unreachable { .. }), "{error}");
    assert!(
        error
            .to_string()
            .starts_with("cannot reach http://127.0.0.1:1: "),
        "{error}"
    );
}

#[tokio::test]
async fn a_body_is_read_line_by_line() {
    let server = serve(Router::new().route(
        "/status/{id}/logs",
        get(|| async { "one\r\ntwo\n\nlast without end" }),
    ))
    .await;
    let client = Client::new(&server, None).expect("an address");
    let mut lines = client
        .get_logs(
            "a",
            LogSelection {
                object: Some("Job/x"),
                ..LogSelection::default()
            },
        )
        .await
        .expect("answered");
    let mut all = vec![];
    while let Some(line) = lines.next().await.expect("read") {
        all.push(line);
    }
    assert_eq!(all, ["one", "two", "", "last without end"]);
}

#[tokio::test]
async fn an_event_with_many_rows_is_one_line() {
    let event = format!("data: {}\n", "x".repeat(3 << 20));
    let body = event.clone();
    let server =
        serve(Router::new().route("/contests/{name}/standings", get(|| async { body }))).await;
    let client = Client::new(&server, None).expect("an address");
    let mut lines = client
        .standings_stream("songs", &[])
        .await
        .expect("answered");
    assert_eq!(
        lines.next().await.expect("read").map(|line| line.len()),
        Some(event.trim_end().len())
    );
    assert_eq!(lines.next().await.expect("read"), None);
}

#[tokio::test]
async fn a_large_event_in_many_small_parts_is_read_within_seconds() {
    let body = || async {
        let parts = std::iter::repeat_n("x".repeat(4 << 10), 4 << 10);
        axum::body::Body::from_stream(futures::stream::iter(
            parts.map(Ok::<_, std::convert::Infallible>),
        ))
    };
    let server = serve(Router::new().route("/contests/{name}/standings", get(body))).await;
    let client = Client::new(&server, None).expect("an address");
    let mut lines = client
        .standings_stream("songs", &[])
        .await
        .expect("answered");
    let line = await_within("the large event", Duration::from_secs(10), lines.next())
        .await
        .expect("read");
    assert_eq!(line.map(|line| line.len()), Some(16 << 20));
}

#[tokio::test]
async fn a_long_line_of_a_result_is_not_split() {
    let server =
        serve(Router::new().route("/result/{id}", get(|| async { "x".repeat(3 << 20) }))).await;
    let result = Client::new(&server, None)
        .expect("an address")
        .get_result("pi")
        .await
        .expect("answered");
    let line = result.into_lines().next().await.expect("read");
    assert_eq!(line.map(|line| line.len()), Some(3 << 20));
}

#[tokio::test]
async fn a_followed_log_may_be_silent_for_hours() {
    let lines = || async {
        let later = futures::stream::once(async {
            tokio::time::sleep(Duration::from_secs(7_200)).await;
            Ok::<_, std::convert::Infallible>("later\n")
        });
        let now = futures::stream::iter([Ok("now\n")]);
        axum::body::Body::from_stream(futures::StreamExt::chain(now, later))
    };
    let server = serve(Router::new().route("/status/{id}/logs", get(lines))).await;
    let client = Client::new(&server, None).expect("an address");
    let mut lines = client
        .get_logs(
            "a",
            LogSelection {
                follow: true,
                ..LogSelection::default()
            },
        )
        .await
        .expect("answered");
    assert_eq!(lines.next().await.expect("read").as_deref(), Some("now"));
    // The paused clock skips to the next timer.
    tokio::time::pause();
    assert_eq!(lines.next().await.expect("read").as_deref(), Some("later"));
    assert_eq!(lines.next().await.expect("read"), None);
}

#[tokio::test]
async fn a_revert_sends_its_options() {
    let handler = |uri: axum::http::Uri| async move {
        (StatusCode::NOT_FOUND, format!(r#"{{"detail":"{uri}"}}"#))
    };
    let server = serve(Router::new().fallback(put(handler))).await;
    let client = Client::new(&server, None).expect("an address");
    let options = RevisionOptions {
        confirm_prune: true,
        target: Some("west".to_owned()),
        ..RevisionOptions::default()
    };
    let error = client
        .revert_task("a", 2, &options)
        .await
        .expect_err("refused");
    assert_eq!(
        error.to_string(),
        "/yaml/a?target=west&confirm_prune=true&revision=2"
    );
    let error = client
        .plan_revert("a", 2, &options)
        .await
        .expect_err("refused");
    assert_eq!(
        error.to_string(),
        "/yaml/a?target=west&confirm_prune=true&revision=2&dry_run=true"
    );
}

#[tokio::test]
async fn a_pause_names_the_rule_of_a_tenant_and_its_end() {
    let handler = |uri: axum::http::Uri| async move {
        (StatusCode::NOT_FOUND, format!(r#"{{"detail":"{uri}"}}"#))
    };
    let server = serve(Router::new().fallback(post(handler))).await;
    let client = Client::new(&server, None).expect("an address");
    let until = "2026-11-01T08:00:00Z".parse().expect("a time");
    let error = client
        .pause_scaling("demo/worker", Some(until), true)
        .await
        .expect_err("refused");
    assert_eq!(
        error.to_string(),
        "/scaling/demo%2Fworker/pause?until=2026-11-01T08%3A00%3A00Z&down_only=true"
    );
}

#[test]
fn an_address_with_another_scheme_is_refused() {
    let error = Client::new("ftp://x", None)
        .err()
        .expect("refused")
        .to_string();
    assert_eq!(
        error,
        "`ftp://x` is not a server address: expected http://HOST[:PORT] or https://HOST[:PORT]"
    );
}

#[tokio::test]
async fn a_name_that_would_change_the_path_is_never_sent() {
    let client = Client::new("http://127.0.0.1:1", None).expect("an address");
    for name in ["", ".", ".."] {
        let error = client.get_status(name).await.expect_err("refused");
        assert!(matches!(error, Error::Name { .. }), "{error}");
        assert_eq!(
            error.to_string(),
            format!("`{name}` is not an id or a name")
        );
        assert!(matches!(
            client.delete_task(name).await,
            Err(Error::Name { .. })
        ));
        assert!(matches!(
            client.requeue_dead_letter(name).await,
            Err(Error::Name { .. })
        ));
    }
}

#[test]
fn a_token_that_no_header_can_hold_is_refused_and_not_shown() {
    for token in ["mrt_a_b\n", "mrt_a b", "mrt_é", "\u{0}"] {
        let error = Client::new("http://127.0.0.1:1", Some(token.to_owned()))
            .err()
            .expect("refused");
        assert!(matches!(error, Error::Token), "{error}");
        assert!(!error.to_string().contains("mrt_"), "{error}");
    }
}

#[test]
fn the_error_for_an_invalid_address_shows_the_expected_form() {
    for wrong in [
        "",
        "nonsense",
        "127.0.0.1:8080",
        "http://",
        "http://h:99999",
        "http://h?x=1",
        "http://h/#x",
    ] {
        let error = Client::new(wrong, None).err().expect("refused").to_string();
        assert!(
            error.contains("expected http://HOST[:PORT] or https://HOST[:PORT]"),
            "{error}"
        );
    }
}

#[tokio::test]
async fn a_board_is_returned_once_it_has_changed() {
    let handler = |headers: HeaderMap, uri: axum::http::Uri| async move {
        assert_eq!(uri.query(), Some("environment=pro&drift=true&wait=20s"));
        match headers.get("if-none-match") {
            Some(tag) if tag == "\"7\"" => StatusCode::NOT_MODIFIED.into_response(),
            _ => ([("etag", "\"7\"")], r#"{"environments":[],"services":[]}"#).into_response(),
        }
    };
    let server = serve(Router::new().route("/versions", get(handler))).await;
    let client = Client::new(&server, None).expect("an address");
    let selection = crate::BoardSelection {
        environments: "pro".to_owned(),
        drift: true,
        ..Default::default()
    };
    let wait = Duration::from_secs(20);
    let first = client
        .wait_for_versions(&selection, "", wait)
        .await
        .expect("answered")
        .expect("a board");
    assert_eq!(first.tag, "\"7\"");
    assert_eq!(
        client
            .wait_for_versions(&selection, &first.tag, wait)
            .await
            .expect("answered"),
        None
    );
}

/// Returns a client of a server that answers every request with this body.
async fn answer_with(body: Value) -> Client {
    let server =
        serve(Router::new().fallback(move |_request: Bytes| async move { axum::Json(body) })).await;
    Client::new(&server, None).expect("an address")
}

#[tokio::test]
async fn values_of_newer_servers_are_passed_on() {
    let id = "019a0000-0000-7000-8000-000000000001";
    let body = json!({ "id": id, "name": "a", "revision": 1, "state": "PENDING", "links": { "costs": "/costs/a" } });
    assert_eq!(
        json!(
            answer_with(body.clone())
                .await
                .delete_task("a")
                .await
                .expect("read")
        ),
        body
    );

    let change = json!({ "namespace": "shop", "api_version": "v1", "kind": "Pod", "name": "a", "change": "adopt" });
    let body = json!({ "objects": [change], "problems": [] });
    assert_eq!(
        json!(
            answer_with(body.clone())
                .await
                .plan_changes(None, &Upload::default())
                .await
                .expect("read")
        ),
        body
    );

    let body = json!({ "ballots": [{ "id": "a", "weight": 2 }], "next": null });
    assert_eq!(
        json!(
            answer_with(body.clone())
                .await
                .ballots("bands", &[])
                .await
                .expect("read")
        ),
        body
    );

    let body = json!({ "token": "mrt_a_b", "id": "a", "tenant": "shop", "scopes": ["read", "audit"], "expires": null,
        "created": "2026-01-01T00:00:00Z", "note": "" });
    let (tenant, scopes) = ("shop".parse().expect("a name"), [Scope::Read].into());
    let request = TokenRequest {
        tenant,
        scopes,
        expires: None,
        note: String::new(),
    };
    assert_eq!(
        json!(
            answer_with(body.clone())
                .await
                .create_token(&request)
                .await
                .expect("read")
        ),
        body
    );
}

#[tokio::test]
async fn unknown_fields_are_tolerated() {
    let client = answer_with(
        json!({ "accepted": 2, "ids": [], "tasks": [], "rules": [], "problems": [], "new": 1 }),
    )
    .await;
    assert_eq!(
        client.cast("bands", vec![]).await.expect("read").accepted,
        2
    );
    assert_eq!(
        client
            .list_tasks(TaskFilter::default(), None, 1)
            .await
            .expect("read")
            .next,
        None
    );
    assert!(
        client
            .scaling_rules()
            .await
            .expect("read")
            .problems
            .is_empty()
    );
}

#[tokio::test]
async fn a_computation_is_sent_with_its_input_files() {
    let handler = |uri: axum::http::Uri, body: String| async move {
        for expected in [
            r#"name="computation""#,
            r#""workers":"1..4""#,
            r#"name="inputs"; filename="a.csv""#,
            "x,y",
        ] {
            assert!(body.contains(expected), "{expected}: {body}");
        }
        (StatusCode::NOT_FOUND, format!(r#"{{"detail":"{uri}"}}"#))
    };
    let server = serve(Router::new().fallback(handler)).await;
    let client = Client::new(&server, None).expect("an address");
    let json = r#"{"name": "pi", "image": "i", "split": "a", "work": "b", "join": "c", "workers": "1..4"}"#;
    let input = computation::InputFile {
        name: "a.csv".to_owned(),
        content: b"x,y".to_vec(),
    };
    let computation = computation::Computation {
        inputs: vec![input],
        ..serde_json::from_str(json).expect("a computation")
    };
    let options = RevisionOptions {
        target: Some("west".to_owned()),
        confirm_prune: true,
        ..RevisionOptions::default()
    };
    let error = client
        .for_command(crate::CommandConditions {
            key: Some("k".into()),
            latest: None,
        })
        .run_computation(&computation, &options)
        .await
        .expect_err("refused");
    assert_eq!(error.to_string(), "/swj?target=west");
    let error = client
        .rerun_computation("pi", &computation, &options)
        .await
        .expect_err("refused");
    assert_eq!(error.to_string(), "/swj/pi?target=west&confirm_prune=true");
}

#[tokio::test]
async fn a_result_has_a_name_a_type_and_a_size() {
    for (disposition, name) in [
        (r#"inline; filename="result.png""#, "result.png"),
        (r#"inline; filename="../result""#, ""),
        (r#"inline; filename=".bashrc""#, ""),
        ("inline", ""),
    ] {
        let answer = move || async move {
            (
                [
                    ("content-disposition", disposition),
                    ("content-type", "image/png"),
                ],
                "12345",
            )
        };
        let server = serve(Router::new().route("/result/{id}", get(answer))).await;
        let result = Client::new(&server, None)
            .expect("an address")
            .get_result("pi")
            .await
            .expect("answered");
        assert_eq!(
            (
                result.name.as_str(),
                result.content_type.as_str(),
                result.bytes
            ),
            (name, "image/png", Some(5))
        );
        let parts: Vec<_> = futures::TryStreamExt::try_collect(result.into_stream())
            .await
            .expect("read");
        assert_eq!(parts.concat(), b"12345");
    }
}
