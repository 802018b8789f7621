//! The form of a computation that runs again.

use std::sync::{Arc, Mutex};

use axum::{
    Json, Router,
    extract::Path,
    http::StatusCode,
    response::IntoResponse as _,
    routing::{get, post, put},
};
use computation::{Computation, InputFile, write_manifests};
use reqwest::multipart::Form;
use serde_json::json;
use task_model::{SourceFile, State, TaskId, TaskStatus};
use tokio_util::sync::CancellationToken;

use super::{FORM, find_problems, send};
use crate::{
    api::{ID, page, serve, start_without_api, task},
    pages::{self, browserless, header},
};

/// Requests to run the computation again: id of the task, and body.
type Reruns = Arc<Mutex<Vec<(String, String)>>>;

fn last_run() -> Vec<SourceFile> {
    let json = r#"{"name": "pi", "image": "swj:1", "split": "split --parts 9", "work": {"image": "worker:1"},
        "join": "join", "workers": "3..15", "set": {"SAMPLES": "100"}, "memory": "1Gi", "gpu": 2, "retries": 7}"#;
    let input = InputFile {
        name: "points.csv".to_owned(),
        content: b"x,y".to_vec(),
    };
    let computation = Computation {
        inputs: vec![input],
        ..serde_json::from_str(json).expect("a computation")
    };
    write_manifests(&computation).expect("a valid one")
}

/// Starts the page in front of a mock with one task, which has these files.
async fn start(files: Vec<SourceFile>) -> (String, Reruns) {
    let (reruns, name) = (Reruns::default(), "pi");
    let seen = reruns.clone();
    let rerun = async move |Path(id): Path<String>, body: String| {
        seen.lock().expect("alone").push((id, body));
        let accepted =
            json!({ "id": ID, "name": name, "revision": 2, "state": "PENDING", "links": {} });
        (StatusCode::ACCEPTED, Json(accepted)).into_response()
    };
    let taken = async || {
        let detail = "task … already has the name `pi`; run it again with PUT /swj/…";
        let errors = json!([{ "field": "name", "code": "name_taken", "message": detail }]);
        (
            StatusCode::CONFLICT,
            Json(json!({ "detail": detail, "id": ID, "errors": errors })),
        )
    };
    let status = async || {
        Json(TaskStatus {
            name: "pi".parse().expect("a name"),
            ..task()
        })
    };
    let api = Router::new()
        .route("/status/{id}", get(status))
        .route(
            "/yaml/{id}",
            get(async move || Json(json!({ "files": files }))),
        )
        .route("/swj", post(taken))
        .route("/swj/{id}", put(rerun));
    (
        serve(page(serve(api).await, CancellationToken::new())).await,
        reruns,
    )
}

#[tokio::test]
async fn a_computation_runs_again_with_other_values_and_the_same_files() {
    let (page, reruns) = start(last_run()).await;
    let (_, form) = pages::get(&page, &format!("{FORM}?task=pi")).await;
    for part in [
        "<h1>Run pi again</h1>",
        "value=\"split --parts 9\"",
        ">SAMPLES=100\n</textarea>",
        "value=\"1Gi\"",
        "Keep the files of the last run: points.csv",
        "<details open>",
        "name=\"gpu\" value=\"2\"",
        "name=\"retries\" value=\"7\"",
        "name=\"work_image\" value=\"worker:1\"",
        "name=\"needs_storage\" value=\"true\" checked",
        &format!("name=\"task\" value=\"{ID}\""),
    ] {
        assert!(form.contains(part), "{part}: {form}");
    }
    let texts = [
        ("task", ID),
        ("name", "pi"),
        ("image", "swj:2"),
        ("split", "split"),
        ("work", "work"),
    ];
    let more = [
        ("join", "join"),
        ("min_workers", "1"),
        ("max_workers", "2"),
        ("keep_inputs", "true"),
        ("retries", "7"),
    ];
    let form = texts
        .iter()
        .chain(&more)
        .fold(Form::new(), |form, (name, text)| form.text(*name, *text));
    let answer = send(&page, form).await;
    assert_eq!(
        (answer.status().as_u16(), header(&answer, "location")),
        (303, format!("/tasks/{ID}"))
    );
    let reruns = reruns.lock().expect("alone");
    let (id, body) = reruns.last().expect("sent");
    assert_eq!(id, ID);
    for part in [
        r#""image":"swj:2""#,
        r#""workers":"1..2""#,
        r#""gpu":0"#,
        r#""retries":7"#,
        "points.csv",
        "x,y",
    ] {
        assert!(body.contains(part), "{part}: {body}");
    }
    assert!(!body.contains("1Gi") && !body.contains("needs"), "{body}");
}

#[tokio::test]
async fn the_form_keeps_its_values_and_its_task_while_the_api_is_unavailable() {
    let page = start_without_api().await;
    let answer = send(
        &page,
        super::fill_form(&[("task", ID), ("keep_inputs", "true")]),
    )
    .await;
    assert_eq!(answer.status(), 502);
    let text = answer.text().await.expect("text");
    for part in [
        "Marea's API is not responding",
        "value=\"split --parts 9\"",
        "Choose them again: points.csv",
        &format!("type=\"hidden\" name=\"task\" value=\"{ID}\""),
        "type=\"hidden\" name=\"keep_inputs\" value=\"true\"",
    ] {
        assert!(text.contains(part), "{part}: {text}");
    }
}

#[tokio::test]
async fn a_taken_name_offers_to_run_that_computation_again() {
    let (page, _) = start(last_run()).await;
    let answer = send(&page, super::fill_form(&[])).await;
    assert_eq!(answer.status(), 409);
    let text = answer.text().await.expect("text");
    assert_eq!(
        find_problems(&text, "name"),
        "<p class=\"bad\">another task has this name; choose another one</p>"
    );
    assert!(
        text.contains(&format!(
            "name=\"task\" value=\"{ID}\">Run pi again with these values"
        )),
        "{text}"
    );
    assert!(!text.contains("PUT /"), "{text}");

    let (page, _) = start(vec![]).await;
    let text = send(&page, super::fill_form(&[]))
        .await
        .text()
        .await
        .expect("text");
    assert!(
        !text.contains("with these values"),
        "another kind of task cannot run again: {text}"
    );
}

#[tokio::test]
async fn a_task_that_the_form_cannot_show_leads_to_its_manifests() {
    let mut files = last_run();
    files[3].content = files[3]
        .content
        .replace("backoffLimit: 7", "backoffLimit: 1");
    let (page, _) = start(files).await;
    let answer = browserless()
        .get(format!("{page}{FORM}?task=pi"))
        .send()
        .await
        .expect("answered");
    assert_eq!(
        (answer.status().as_u16(), header(&answer, "location")),
        (303, format!("/tasks/{ID}/replace"))
    );
}

#[tokio::test]
async fn an_empty_form_offers_the_computations_that_can_run_again() {
    let named = |name: &str| {
        let mut status = TaskStatus {
            name: name.parse().expect("a name"),
            ..task()
        };
        let first = status.objects[0].clone();
        let object = |kind: &str, role: &str| {
            let mut one = first.clone();
            (one.object.kind, one.object.name) = (kind.to_owned(), format!("pi-{role}"));
            one
        };
        status.objects = vec![
            object("Job", "splitter"),
            object("Deployment", "worker"),
            object("Job", "joiner"),
        ];
        status
    };
    let deleting = TaskStatus {
        id: TaskId::new(),
        state: State::RollingBack,
        ..named("pi")
    };
    let tasks = json!({ "tasks": [named("pi"), named("shop"), deleting], "next": null });
    let api = Router::new().route("/status", get(async move || Json(tasks)));
    let page = serve(page(serve(api).await, CancellationToken::new())).await;
    let (_, form) = pages::get(&page, FORM).await;
    assert!(
        form.contains(&format!("<a href=\"{FORM}?task={ID}\">pi</a>")) && !form.contains("shop"),
        "{form}"
    );
    assert_eq!(
        form.matches("?task=").count(),
        1,
        "a task that is being deleted cannot run again: {form}"
    );
}
