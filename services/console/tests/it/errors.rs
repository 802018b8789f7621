//! Pages that are shown while the API does not respond, or after the token has expired.

use std::sync::{Arc, Mutex};

use axum::{
    Json, Router,
    http::{HeaderMap, StatusCode, Uri},
    response::IntoResponse as _,
    routing::post,
};
use reqwest::{Response, multipart};
use serde_json::json;
use task_model::Problem;
use tokio_util::sync::CancellationToken;

use crate::{
    api::{ID, page, serve, start_without_api},
    pages::{self, browserless},
};

/// Sends a form.
async fn send(page: &str, path: &str, body: &'static str) -> Response {
    let request = browserless().post(format!("{page}{path}"));
    let request = request.header("content-type", "application/x-www-form-urlencoded");
    request.body(body).send().await.expect("answered")
}

#[tokio::test]
async fn an_error_page_reloads_by_itself_unless_it_answers_a_form() {
    let page = start_without_api().await;
    let (status, text) = pages::get(&page, "/autoscaling/shop%2Fgateway").await;
    assert!(
        status == 502 && text.contains("http-equiv=\"refresh\""),
        "{text}"
    );
    for action in ["pause", "resume"] {
        let answer = send(
            &page,
            &format!("/autoscaling/shop%2Fgateway/{action}"),
            "hours=0",
        )
        .await;
        assert_eq!(answer.status(), 502);
        let text = answer.text().await.expect("text");
        assert!(
            text.contains("not responding") && !text.contains("http-equiv=\"refresh\""),
            "{action}: {text}"
        );
    }
}

#[tokio::test]
async fn a_typed_ballot_can_be_sent_again_if_its_contest_cannot_be_read() {
    let refusing = serve(Router::new().fallback(|| async { StatusCode::UNAUTHORIZED })).await;
    let refusing = serve(page(refusing, CancellationToken::new())).await;
    for (page, status, reason) in [
        (
            start_without_api().await,
            503,
            "Marea's API is not responding",
        ),
        (refusing, 401, "your token has expired"),
    ] {
        let answer = send(
            &page,
            "/standings/bands/vote",
            "id=abc&name=&name.other=Alux+Nahual&rank=5",
        )
        .await;
        assert_eq!(answer.status(), status);
        let text = answer.text().await.expect("text");
        for part in [
            reason,
            "name=\"id\" value=\"abc\"",
            "name=\"name\" value=\"Alux Nahual\"",
            "name=\"rank\" value=\"5\"",
        ] {
            assert!(text.contains(part), "{part}: {text}");
        }
    }
}

#[tokio::test]
async fn files_that_are_sent_again_after_an_unconfirmed_request_create_one_task() {
    let keys = Arc::new(Mutex::new(vec![]));
    let seen = keys.clone();
    let submit = async move |uri: Uri, headers: HeaderMap| {
        let mut seen = seen.lock().expect("alone");
        if uri
            .query()
            .is_some_and(|query| query.contains("dry_run=true"))
        {
            // The first request has created the objects of its task. The API recognizes its repetition by the key.
            let conflict = (!seen.is_empty() && !seen.contains(&headers["idempotency-key"]))
                .then(|| Problem::error("conflict", "another task has this object"));
            return Json(json!({ "objects": [], "problems": Vec::from_iter(conflict) }))
                .into_response();
        }
        seen.push(headers["idempotency-key"].clone());
        if seen.len() == 1 {
            return StatusCode::SERVICE_UNAVAILABLE.into_response();
        }
        let accepted =
            json!({ "id": ID, "name": "task-1", "revision": 1, "state": "PENDING", "links": {} });
        (StatusCode::ACCEPTED, Json(accepted)).into_response()
    };
    let page = serve(page(
        serve(Router::new().route("/yaml", post(submit))).await,
        CancellationToken::new(),
    ))
    .await;
    let (_, mut text) = pages::get(&page, "/upload").await;
    for status in [503, 303] {
        let (_, rest) = text.split_once("name=\"key\" value=\"").expect("a key");
        let key = rest.split('"').next().expect("a value").to_owned();
        let form = multipart::Form::new()
            .text("text", "kind: Pod")
            .text("key", key);
        let answer = browserless()
            .post(format!("{page}/upload"))
            .multipart(form)
            .send()
            .await
            .expect("answered");
        assert_eq!(answer.status(), status);
        text = answer.text().await.expect("text");
    }
    let keys = keys.lock().expect("alone");
    assert!(keys.len() == 2 && keys[0] == keys[1], "{keys:?}");
}
