use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    time::Duration,
};

use document::duration::parse_retry_after;
use http::{Request, Response};
use kube::{Client, client::Body};
use serde_json::{Value, json};
use tokio::time::Instant;
use tower::BoxError;

use super::{
    Accept, Api, Call, Error, Limits, RETRY_BACKOFF, Refusal, SendDeadline, call::warning_text,
};

fn refusal(code: u16, body: &Value) -> Refusal {
    Refusal::from_status(code, body)
}

#[test]
fn only_temporary_refusals_are_retried() {
    let said = |message: &str| json!({"message": message});
    let passing = [
        (429, said("slow down")),
        (500, said("failed calling webhook \"x\": timeout")),
        (503, said("")),
        (504, said("etcdserver: request timed out")),
        (408, said("")),
        (403, said("pods \"a\" is forbidden: exceeded quota: small")),
        (
            409,
            json!({"reason": "Conflict", "details": {"name": "small", "kind": "resourcequotas"}}),
        ),
    ];
    for (code, body) in passing {
        assert!(refusal(code, &body).is_temporary(), "{code} {body}");
    }
    let final_ones = [
        (400, said("bad")),
        (403, said("cannot patch")),
        (404, said("gone")),
        (409, said("uid")),
        (413, said("large")),
        (422, said("invalid")),
        (501, said("not simulated")),
        (
            500,
            said(
                "failed to create typed patch object (ns/a; /v1, Kind=Secret): .x: field not declared in schema",
            ),
        ),
    ];
    for (code, body) in final_ones {
        assert!(!refusal(code, &body).is_temporary(), "{code} {body}");
    }
}

fn conflict(managers: &[&str]) -> Refusal {
    let cause = |m: &&str| {
        json!({"reason": "FieldManagerConflict", "field": ".data.key",
            "message": format!("conflict with \"{m}\" with subresource \"scale\" using v1 at 2026-01-01T00:00:00Z")})
    };
    let causes: Vec<_> = managers.iter().map(cause).collect();
    refusal(
        409,
        &json!({"reason": "Conflict", "details": {"causes": causes}}),
    )
}

#[test]
fn a_conflict_is_forced_only_if_every_manager_is_ours() {
    assert!(conflict(&["marea-1"]).may_be_forced("marea-1", &[]));
    assert!(conflict(&["marea-1", "marea-1-state"]).may_be_forced("marea-1", &[]));
    assert!(!conflict(&["marea-1", "kubectl"]).may_be_forced("marea-1", &[]));
    assert!(!conflict(&["marea-10"]).may_be_forced("marea-1", &[]));
    assert!(!conflict(&[]).may_be_forced("marea-1", &[]));
    assert!(conflict(&["kubectl"]).may_be_forced("marea-1", &[".data.key".to_owned()]));
    assert!(!conflict(&["kubectl"]).may_be_forced("marea-1", &[".data.other".to_owned()]));
    assert!(conflict(&[]).is_race() && !conflict(&["kubectl"]).is_race());
}

#[test]
fn pauses_between_retries_grow_to_a_limit_and_are_randomized() {
    let pause = |attempt| RETRY_BACKOFF.pause_after(attempt);
    assert!(pause(0) < pause(2));
    assert!((0..10).any(|_| pause(3) != pause(3)));
    assert!((Duration::from_secs(1)..=Duration::from_secs(2)).contains(&pause(60)));
}

#[test]
fn the_text_of_a_warning_header_is_extracted() {
    assert_eq!(
        warning_text(r#"299 - "policy/v1 \"x\" is old""#),
        r#"policy/v1 "x" is old"#
    );
    assert_eq!(warning_text("odd"), "odd");
}

#[test]
fn a_selector_is_encoded_in_the_query() {
    let call = Call::get(
        "/api/v1/pods",
        &[("labelSelector", "marea.dev/task=1")],
        Accept::Object,
    );
    assert_eq!(
        call.to_request().uri().to_string(),
        "/api/v1/pods?labelSelector=marea.dev%2Ftask%3D1"
    );
}

#[test]
fn a_retry_after_header_is_honored_as_seconds_and_as_a_date() {
    let now = "2026-01-02T03:04:05Z".parse().unwrap();
    assert_eq!(parse_retry_after("3", now), Some(Duration::from_secs(3)));
    assert_eq!(
        parse_retry_after("Fri, 02 Jan 2026 03:04:09 GMT", now),
        Some(Duration::from_secs(4))
    );
    assert_eq!(parse_retry_after("soon", now), None);
    let overloaded = refusal(503, &json!("upstream is overloaded"));
    assert_eq!(overloaded.clone().requested_pause(), None);
    assert_eq!(
        overloaded
            .with_retry_after(Some(Duration::from_secs(3)))
            .requested_pause(),
        Some(Duration::from_secs(3))
    );
}

#[tokio::test(start_paused = true)]
async fn a_request_is_repeated_after_the_time_that_the_header_names() {
    let was_asked = Arc::<AtomicBool>::default();
    let service = tower::service_fn(move |_: Request<Body>| {
        let status = if was_asked.swap(true, Relaxed) {
            200
        } else {
            503
        };
        let response = Response::builder()
            .status(status)
            .header("retry-after", "3")
            .body(Body::from(b"{}".to_vec()));
        async move { Ok::<_, BoxError>(response.expect("a valid response")) }
    });
    let api = Api::new(Client::new(service, "default"), Limits::default());
    let session = api.for_session(None, SendDeadline::unlimited(), Duration::from_secs(20));
    let began = Instant::now();
    session
        .send(&Call::get("/version", &[], Accept::Object))
        .await
        .expect("the second response is a success");
    assert_eq!(began.elapsed().as_secs(), 3);
}

#[tokio::test]
async fn the_page_of_a_proxy_is_not_taken_for_a_response_of_the_api_server() {
    let service = tower::service_fn(|_: Request<Body>| async {
        Ok::<_, BoxError>(Response::new(Body::from(
            b"<html>Please log in</html>".to_vec(),
        )))
    });
    let api = Api::new(Client::new(service, "default"), Limits::default());
    let session = api.for_session(None, SendDeadline::unlimited(), Duration::ZERO);
    let error = session
        .send(&Call::get("/api/v1/pods", &[], Accept::Object))
        .await
        .unwrap_err();
    assert!(
        matches!(&error, Error::Later(text) if text.contains("proxy")),
        "{error}"
    );
}
