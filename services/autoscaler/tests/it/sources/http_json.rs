//! JSON of any HTTP endpoint.

use axum::http::StatusCode;
use scaling::{Measurement, MissingReason};
use serde_json::json;

use super::{find_error, find_reason, measure, mock::Mock, open, query};

fn rule_file(url: &str) -> String {
    format!("sources: {{source: {{type: http, url: '{url}/api'}}}}")
}

#[tokio::test]
async fn a_path_selects_one_number() {
    let answer = json!({"depth": 7, "text": "7.5", "nothing": null, "broken": "NaN", "all": [1, 2], "old": "2020-01-01T00:00:00Z"});
    let server = Mock::constant(answer).await;
    let sources = open(&rule_file(&server.url));
    let stats = |json_path| query(&[("path", "/stats?queue=a b"), ("json_path", json_path)]);
    assert_eq!(
        measure(&sources, stats("$.depth")).await,
        Measurement::Value(7.0)
    );
    assert_eq!(
        measure(&sources, stats("$.text")).await,
        Measurement::Value(7.5)
    );
    assert_eq!(server.received()[0].path, "/api/stats?queue=a+b");
    for (json_path, reason) in [
        ("$.nothing", MissingReason::Empty),
        ("$.absent", MissingReason::Empty),
        ("$.broken", MissingReason::NotANumber),
        ("$.all", MissingReason::NotANumber),
        ("$.all[*]", MissingReason::ManySeries { count: 2 }),
    ] {
        assert_eq!(
            find_reason(&sources, stats(json_path)).await,
            reason,
            "{json_path}"
        );
    }
    let stale = find_reason(
        &sources,
        query(&[("json_path", "$.depth"), ("time_path", "$.old")]),
    )
    .await;
    assert!(matches!(stale, MissingReason::Stale { .. }), "{stale:?}");
}

#[tokio::test]
async fn an_error_status_and_another_format_are_errors() {
    let server = Mock::start(|_| (StatusCode::SERVICE_UNAVAILABLE, json!({"depth": 7}))).await;
    let error = find_error(
        &open(&rule_file(&server.url)),
        query(&[("json_path", "$.depth")]),
    )
    .await;
    assert!(
        error.ends_with("answered: 503 Service Unavailable"),
        "{error}"
    );
    let url = super::mock::serve(axum::Router::new().fallback(|| async { "<html>" })).await;
    let error = find_error(&open(&rule_file(&url)), query(&[("json_path", "$.depth")])).await;
    assert!(error.starts_with("unexpected answer: "), "{error}");
}

/// Returns the path that the server receives for a source with the path `base` in its URL, and a query with `path`.
async fn find_requested_path(base: &str, path: &str) -> String {
    let server = Mock::constant(json!(7)).await;
    let sources = open(&format!(
        "sources: {{source: {{type: http, url: '{}{base}'}}}}",
        server.url
    ));
    assert_eq!(
        measure(&sources, query(&[("path", path), ("json_path", "$")])).await,
        Measurement::Value(7.0)
    );
    server.received()[0].path.clone()
}

#[tokio::test]
async fn a_slash_at_the_end_and_escapes_are_sent_as_written() {
    for (base, path, expected) in [
        ("/api/", "", "/api/"),
        ("/api/", "?queue=a", "/api/?queue=a"),
        ("/api/", "stats", "/api/stats"),
        ("/api", "/", "/api"),
        ("/api", "/stats/", "/api/stats/"),
        (
            "/api",
            "projects/group%2Fname",
            "/api/projects/group%2Fname",
        ),
        ("/api", "a b/50%", "/api/a%20b/50%25"),
    ] {
        assert_eq!(
            find_requested_path(base, path).await,
            expected,
            "{base} {path}"
        );
    }
}

#[tokio::test]
async fn a_path_cannot_lead_out_of_the_url_of_its_source() {
    for (path, expected) in [
        ("../other", "/api/shop/other"),
        (".\t./other", "/api/shop/other"),
        ("%2e%2e/other", "/api/shop/other"),
        ("..;/other", "/api/shop/other"),
        ("stats/..%2F..%2Fother", "/api/shop/stats"),
        ("stats/..%5C..%5Cother", "/api/shop/stats"),
    ] {
        assert_eq!(
            find_requested_path("/api/shop", path).await,
            expected,
            "{path}"
        );
    }
}

#[tokio::test]
async fn a_number_can_be_a_quantity() {
    let server = Mock::constant(json!({"cores": "1500m", "bytes": "2Ki"})).await;
    let sources = open(&rule_file(&server.url));
    for (path, expected) in [("$.cores", 1.5), ("$.bytes", 2_048.0)] {
        assert_eq!(
            measure(&sources, query(&[("json_path", path)])).await,
            Measurement::Value(expected)
        );
    }
}

#[tokio::test]
async fn a_refusal_shows_the_message_of_the_server() {
    for (body, expected) in [
        ("no tenant\n", ": no tenant"),
        (
            r#"{"error": {"code": 403, "message": "no tenant"}}"#,
            ": no tenant",
        ),
        (
            r#"{"error": "forbidden", "message": "no tenant"}"#,
            ": no tenant",
        ),
        ("<html>403</html>", ""),
    ] {
        let refuse = move || async move { (StatusCode::FORBIDDEN, body) };
        let url = super::mock::serve(axum::Router::new().fallback(refuse)).await;
        let error = find_error(&open(&rule_file(&url)), query(&[("json_path", "$")])).await;
        assert!(
            error.ends_with(&format!("answered: 403 Forbidden{expected}")),
            "{error}"
        );
    }
}
