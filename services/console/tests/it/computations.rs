//! The form that runs a computation, and the result on the page of its task.

mod run_again;

use std::sync::{Arc, Mutex};

use axum::{
    Json, Router,
    http::{HeaderMap, StatusCode},
    routing::{get, post},
};
use base64::{Engine as _, engine::general_purpose::STANDARD};
use reqwest::{
    Response,
    multipart::{Form, Part},
};
use serde_json::json;
use task_model::{State, TaskStatus};
use tokio_util::sync::CancellationToken;

use crate::{
    api::{EVIL, ID, page, serve, start, task},
    driver::Browser,
    pages::{self, browserless, header},
};

const FORM: &str = "/upload/computation";
/// A white PNG file of 900 × 1 pixels.
const PICTURE: &str =
    "iVBORw0KGgoAAAANSUhEUgAAA4QAAAABAQAAAACuoF1gAAAADElEQVR42mP4T28AABHAcJC5jd+OAAAAAElFTkSuQmCC";

/// Returns a form with a valid computation. Later texts replace earlier ones.
fn fill_form(changed: &[(&'static str, &'static str)]) -> Form {
    let texts = [
        ("name", "pi"),
        ("image", "swj:1"),
        ("split", "split --parts 9"),
        ("work", "work"),
        ("join", "join"),
        ("min_workers", "3"),
        ("max_workers", "15"),
        (
            "set",
            "SAMPLES=100\r\n\r\nTITLE=a = b\r\nN = 5\r\nSEPARATOR= \r\n",
        ),
        ("cpu", "500m"),
        ("memory", ""),
        ("time_limit", "2h"),
        ("gpu", "1"),
        ("retries", ""),
        ("work_image", "worker:1"),
        ("needs_rabbitmq", "true"),
        ("needs_redis", "true"),
    ];
    let form = texts
        .iter()
        .chain(changed)
        .fold(Form::new(), |form, (name, text)| form.text(*name, *text));
    form.part(
        "inputs",
        Part::bytes(b"x,y".to_vec()).file_name("points.csv"),
    )
}

async fn send(page: &str, form: Form) -> Response {
    browserless()
        .post(format!("{page}{FORM}"))
        .multipart(form)
        .send()
        .await
        .expect("answered")
}

/// Returns the problems below a field.
fn find_problems<'p>(page: &'p str, field: &str) -> &'p str {
    let (_, problems) = page
        .split_once(&format!("id=\"{field}-problems\">"))
        .unwrap_or_default();
    problems.split("</div>").next().unwrap_or_default()
}

#[tokio::test]
async fn the_form_runs_a_computation_and_leads_to_its_task() {
    let (page, asked) = start().await;
    let (_, list) = pages::get(&page, "/tasks").await;
    assert!(list.contains(&format!("href=\"{FORM}\"")), "{list}");
    let answer = send(&page, fill_form(&[])).await;
    assert_eq!(
        (answer.status().as_u16(), header(&answer, "location")),
        (303, format!("/tasks/{ID}"))
    );
    let asked = asked.lock().expect("alone");
    let (method, path, _, body) = asked.last().expect("asked");
    assert_eq!((method.as_str(), path.as_str()), ("POST", "/swj"));
    for part in [
        r#""split":"split --parts 9""#,
        r#""workers":"3..15""#,
        r#""set":{"N":"5","SAMPLES":"100","SEPARATOR":" ","TITLE":"a = b"}"#,
        r#""cpu":"500m""#,
        r#""time_limit":"2h""#,
        r#""gpu":1,"#,
        r#""retries":3,"#,
        r#""work":{"image":"worker:1","args":["work"]}"#,
        r#""needs":["rabbitmq","redis"]"#,
        r#"filename="points.csv""#,
        "x,y",
    ] {
        assert!(body.contains(part), "{part}: {body}");
    }
    assert!(!body.contains("memory"), "{body}");
}

#[tokio::test]
async fn every_problem_is_shown_next_to_its_field_and_the_input_is_kept() {
    let (page, asked) = start().await;
    let wrong = [
        ("name", "Not A Name"),
        ("image", "my image"),
        ("split", ""),
        ("min_workers", "20"),
        ("set", "1A=x\r\nSAMPLES"),
        ("cpu", "lots"),
        ("time_limit", "soon"),
        ("gpu", "-1"),
        ("retries", "many"),
        ("join_image", "my joiner"),
    ];
    let answer = send(&page, fill_form(&wrong)).await;
    assert_eq!(answer.status(), 422);
    let text = answer.text().await.expect("text");
    for (field, expected) in [
        ("name", "lower case letters"),
        ("image", "contains a space"),
        ("split", "the command is empty"),
        (
            "workers",
            "the minimum of 20 workers is above the maximum of 15",
        ),
        ("set", "<code>SAMPLES</code> is not a setting"),
        ("set", "<code>1A</code> is not the name of a variable"),
        ("cpu", "not an amount of cpu"),
        ("time_limit", "not a duration"),
        ("gpu", "<code>-1</code> is not a number from 0 to 65535"),
        ("retries", "<code>many</code> is not a number"),
        ("join_image", "<code>my joiner</code> contains a space"),
    ] {
        assert!(
            find_problems(&text, field).contains(expected),
            "{field}: {expected}: {text}"
        );
    }
    for kept in [
        "<details open>",
        "value=\"my image\"",
        "value=\"20\"",
        "1A=x\r\nSAMPLES</textarea>",
        "Choose them again: points.csv",
    ] {
        assert!(text.contains(kept), "{kept}: {text}");
    }
    assert!(asked.lock().expect("alone").is_empty());
}

#[tokio::test]
async fn problems_that_only_the_server_knows_are_shown_in_the_form() {
    let refuse = || async {
        let limit = "15 workers are more than the tenant's limit of 10";
        let errors = json!([
            { "field": "workers", "code": "out_of_range", "message": limit },
            { "code": "x", "message": EVIL },
        ]);
        (
            StatusCode::BAD_REQUEST,
            Json(json!({ "detail": "refused", "errors": errors })),
        )
    };
    let server = serve(Router::new().route("/swj", post(refuse))).await;
    let page = serve(page(server, CancellationToken::new())).await;
    let answer = send(&page, fill_form(&[])).await;
    assert_eq!(answer.status(), 400);
    let text = answer.text().await.expect("text");
    assert!(
        find_problems(&text, "workers").contains("the tenant's limit of 10"),
        "{text}"
    );
    assert!(
        text.contains("2 problems") && text.contains("&lt;img") && !text.contains("<img"),
        "{text}"
    );
}

#[tokio::test]
async fn a_form_that_is_sent_again_without_changes_runs_one_computation() {
    let keys = Arc::new(Mutex::new(vec![]));
    let seen = keys.clone();
    let run = async move |headers: HeaderMap| {
        seen.lock()
            .expect("alone")
            .push(headers["idempotency-key"].clone());
        StatusCode::SERVICE_UNAVAILABLE
    };
    let page = serve(page(
        serve(Router::new().route("/swj", post(run))).await,
        CancellationToken::new(),
    ))
    .await;
    let (_, mut form) = pages::get(&page, FORM).await;
    for image in ["swj:1", "swj:1", "swj:2"] {
        let (_, key) = form.split_once("name=\"key\" value=\"").expect("a key");
        let key = key.split('"').next().expect("its end").to_owned();
        form = send(&page, fill_form(&[("image", image)]).text("key", key))
            .await
            .text()
            .await
            .expect("text");
    }
    let keys = keys.lock().expect("alone");
    assert!(
        keys.len() == 3 && keys[0] == keys[1] && keys[1] != keys[2],
        "{keys:?}"
    );
}

#[tokio::test]
async fn a_form_of_another_site_runs_nothing() {
    let (page, asked) = start().await;
    let request = browserless()
        .post(format!("{page}{FORM}"))
        .multipart(fill_form(&[]));
    let answer = request
        .header("origin", "http://evil.example")
        .send()
        .await
        .expect("answered");
    assert_eq!(answer.status(), 403);
    assert!(asked.lock().expect("alone").is_empty());
}

/// Starts the page in front of a mock whose task is done and has this result.
async fn start_with_result(
    name: &'static str,
    content_type: &'static str,
    content: Vec<u8>,
) -> String {
    let disposition = format!("inline; filename=\"{name}\"");
    let headers = [
        ("content-type", content_type.to_owned()),
        ("content-disposition", disposition),
    ];
    let result = async move || (headers, content);
    start_with(Router::new().route("/result/{id}", get(result))).await
}

/// Starts the page in front of a mock whose task is done.
async fn start_with(results: Router) -> String {
    let status = async || {
        Json(TaskStatus {
            state: State::Done,
            ..task()
        })
    };
    serve(page(
        serve(results.route("/status/{id}", get(status))).await,
        CancellationToken::new(),
    ))
    .await
}

/// Opens the result that the page of the task links to.
async fn open_result(page: &str) -> Response {
    browserless()
        .get(format!("{page}/tasks/{ID}/result?revision=2"))
        .send()
        .await
        .expect("answered")
}

#[tokio::test]
async fn a_picture_is_shown_on_the_page_of_its_task() {
    let content = STANDARD.decode(PICTURE).expect("base64");
    let page = start_with_result("result.png", "image/png", content.clone()).await;
    let (_, text) = pages::get(&page, &format!("/tasks/{ID}")).await;
    let path = format!("/tasks/{ID}/result?revision=2");
    assert!(
        text.contains(&format!("<a href=\"{path}\">result.png</a>")),
        "{text}"
    );
    assert!(
        text.contains(&format!("<img class=\"result\" src=\"{path}\"")),
        "{text}"
    );
    let answer = open_result(&page).await;
    assert_eq!(header(&answer, "content-type"), "image/png");
    assert_eq!(
        header(&answer, "content-disposition"),
        "inline; filename=\"result.png\""
    );
    assert_eq!(header(&answer, "content-length"), content.len().to_string());
    assert!(header(&answer, "content-security-policy").contains("sandbox"));
    assert_eq!(answer.bytes().await.expect("a body"), content);
}

#[tokio::test]
async fn a_result_that_can_contain_scripts_is_only_saved() {
    for (name, content_type) in [
        ("result.html", "text/html"),
        ("result.svg", "image/svg+xml"),
        ("result.xhtml", "application/xhtml+xml"),
        ("result", "image/png, text/html"),
    ] {
        let page = start_with_result(name, content_type, EVIL.into()).await;
        let (_, text) = pages::get(&page, &format!("/tasks/{ID}")).await;
        assert!(
            text.contains(&format!(">{name}</a>")) && !text.contains("<img"),
            "{name}: {text}"
        );
        let answer = open_result(&page).await;
        assert_eq!(
            header(&answer, "content-type"),
            "application/octet-stream",
            "{name}"
        );
        assert_eq!(
            header(&answer, "content-disposition"),
            format!("attachment; filename=\"{name}\"")
        );
        assert_eq!(header(&answer, "x-content-type-options"), "nosniff");
    }
}

#[tokio::test]
async fn a_short_text_is_shown_and_a_long_one_is_only_linked() {
    let text = format!("3.14159\n{EVIL}");
    let page = start_with_result("result.txt", "text/plain; charset=utf-8", text.into()).await;
    let (_, shown) = pages::get(&page, &format!("/tasks/{ID}")).await;
    assert!(
        shown.contains("<pre><code>3.14159\n&lt;script&gt;") && !shown.contains("<img"),
        "{shown}"
    );
    let page = start_with_result("result.txt", "text/plain", vec![b'7'; 1 << 20]).await;
    let (_, linked) = pages::get(&page, &format!("/tasks/{ID}")).await;
    assert!(
        linked.contains(">result.txt</a> <span class=\"soft\">1 MiB</span>")
            && !linked.contains("7777777777"),
        "{linked}"
    );
}

#[tokio::test]
async fn the_page_explains_a_result_that_is_too_large_and_says_nothing_without_one() {
    let page = start_with(Router::new()).await;
    let (status, text) = pages::get(&page, &format!("/tasks/{ID}")).await;
    assert!(status == 200 && !text.contains("id=\"result\""), "{text}");
    assert_eq!(open_result(&page).await.status(), 404);
    let refuse = async || {
        (
            StatusCode::PAYLOAD_TOO_LARGE,
            Json(json!({ "detail": "the result has 10.0 GiB" })),
        )
    };
    let page = start_with(Router::new().route("/result/{id}", get(refuse))).await;
    let (_, text) = pages::get(&page, &format!("/tasks/{ID}")).await;
    assert!(
        text.contains("The result cannot be shown: the result has 10.0 GiB"),
        "{text}"
    );
}

#[tokio::test]
async fn the_page_of_a_computation_explains_a_missing_result() {
    let mut done = TaskStatus {
        state: State::Done,
        ..task()
    };
    for (prefix, is_explained) in [("", false), ("swj-demo-", true)] {
        done.objects
            .iter_mut()
            .for_each(|status| status.object.name.insert_str(0, prefix));
        let status = done.clone();
        let explain = async || {
            let detail = "the cluster is simulated, so no program ran";
            (
                StatusCode::NOT_FOUND,
                Json(json!({ "type": "urn:marea:problem:no-result", "detail": detail })),
            )
        };
        let api = Router::new().route("/result/{id}", get(explain));
        let api = api.route("/status/{id}", get(async move || Json(status)));
        let page = serve(page(serve(api).await, CancellationToken::new())).await;
        let (_, text) = pages::get(&page, &format!("/tasks/{ID}")).await;
        assert_eq!(
            text.contains("the cluster is simulated, so no program ran"),
            is_explained,
            "{text}"
        );
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn a_browser_shows_the_form_and_the_picture_on_a_desktop_and_a_phone() {
    let Some(mut browser) = Browser::start().await else {
        return;
    };
    let page = start_with_result(
        "result.png",
        "image/png",
        STANDARD.decode(PICTURE).expect("base64"),
    )
    .await;
    for (window, width) in [("desktop", 1280), ("phone", 360)] {
        browser.go(&format!("{page}{FORM}")).await;
        browser.resize(width).await;
        browser.assert_fits().await;
        browser
            .picture_on_request(width, &format!("run-{window}"))
            .await;
        browser.go(&format!("{page}/tasks/{ID}")).await;
        browser
            .await_true("document.querySelector('img.result').naturalWidth === 900")
            .await;
        browser.assert_fits().await;
        browser
            .picture_on_request(width, &format!("result-{window}"))
            .await;
    }
    assert_eq!(browser.complaints, Vec::<String>::new());
}
