use std::time::{Duration, Instant};

use axum::{Json, Router, extract::Request, routing::post};
use reqwest::{Client, Response, StatusCode, multipart, redirect::Policy};
use serde_json::json;
use task_model::Problem;
use tokio_util::sync::CancellationToken;

use crate::api::{EVIL, ID, TOKEN, page, serve, start, start_without_api};

/// Shortest time after which a page leaves out a part that the API has not sent.
const PART_TIMEOUT: Duration = Duration::from_millis(700);

pub fn browserless() -> Client {
    bootstrap::install_tls();
    Client::builder()
        .redirect(Policy::none())
        .no_proxy()
        .tls_certs_only([])
        .build()
        .expect("a client")
}

/// Reads a page. Reloads it once if it took so long that it may lack a part.
pub async fn get(address: &str, path: &str) -> (StatusCode, String) {
    let began = Instant::now();
    let page = get_once(address, path).await;
    if page.0 != StatusCode::OK || began.elapsed() < PART_TIMEOUT {
        page
    } else {
        get_once(address, path).await
    }
}

/// Reads a page without a reload, for tests that count requests or delay the API.
pub async fn get_once(address: &str, path: &str) -> (StatusCode, String) {
    let response = browserless()
        .get(format!("{address}{path}"))
        .send()
        .await
        .expect("answered");
    (response.status(), response.text().await.expect("text"))
}

/// Checks that ingest has accepted ballots. It is a time-out if ingest has missed its deadline for the confirm.
pub async fn expect_accepted(response: Response) {
    let (status, text) = (response.status(), response.text().await.expect("text"));
    let mark = if status == 503 && text.contains("outcome-unknown") {
        testkit::TIMED_OUT
    } else {
        ""
    };
    assert!(status == 202, "{mark}{status}: {text}");
}

pub fn header(response: &Response, name: &str) -> String {
    response
        .headers()
        .get(name)
        .map_or(String::new(), |v| v.to_str().expect("ascii").to_owned())
}

#[tokio::test]
async fn pages_show_the_task_under_a_strict_policy() {
    let (page, _) = start().await;
    let task = |page: &str| format!("/tasks/{ID}{page}");
    for path in [
        "/".to_owned(),
        "/tasks".to_owned(),
        task(""),
        task("/manifests"),
        task("/logs"),
        task("/diff?from=1&to=2"),
    ] {
        let response = browserless()
            .get(format!("{page}{path}"))
            .send()
            .await
            .expect("answered");
        assert_eq!(response.status(), 200, "{path}");
        let policy = header(&response, "content-security-policy");
        assert!(
            policy.starts_with("default-src 'none'") && !policy.contains("unsafe"),
            "{policy}"
        );
        assert_eq!(header(&response, "cache-control"), "no-store");
        assert_eq!(header(&response, "x-dns-prefetch-control"), "off");
        let text = response.text().await.expect("text");
        assert!(
            text.contains("swj-demo") && !text.contains("<img"),
            "{path}: {text}"
        );
    }
}

#[tokio::test]
async fn an_unknown_task_gets_a_page_that_explains_it() {
    let (page, _) = start().await;
    let (status, text) = get(&page, "/tasks/none").await;
    assert_eq!(status, 404);
    assert!(
        text.contains("There is no task <code>none</code>.") && text.contains("All tasks"),
        "{text}"
    );
}

#[tokio::test]
async fn the_form_sends_files_and_name_to_the_api() {
    let (page, asked) = start().await;
    let file = multipart::Part::text("kind: Pod").file_name("a.yaml");
    let form = multipart::Form::new()
        .text("name", "shop")
        .part("files", file)
        .text("text", "kind: Job");
    let response = browserless()
        .post(format!("{page}/upload"))
        .multipart(form)
        .send()
        .await
        .expect("answered");
    assert_eq!(response.status(), 303);
    assert_eq!(header(&response, "location"), format!("/tasks/{ID}"));
    let asked = asked.lock().expect("alone");
    let (method, path, _, body) = asked.last().expect("asked");
    assert_eq!(
        (method.as_str(), path.as_str()),
        ("POST", "/yaml?name=shop")
    );
    for part in [
        "filename=\"a.yaml\"",
        "kind: Pod",
        "filename=\"pasted.yaml\"",
        "kind: Job",
    ] {
        assert!(body.contains(part), "{part}: {body}");
    }
}

/// Starts the page in front of an API that rejects all manifests in a dry run, and fails if they are sent anyway.
async fn start_rejecting() -> String {
    let plan = |request: Request| async move {
        let is_dry_run = request
            .uri()
            .query()
            .is_some_and(|query| query.contains("dry_run=true"));
        let problem = Problem::error("missing_field", "`apiVersion` is missing");
        let status = if is_dry_run {
            StatusCode::OK
        } else {
            StatusCode::INTERNAL_SERVER_ERROR
        };
        (
            status,
            Json(json!({ "objects": [], "problems": [problem] })),
        )
    };
    serve(page(
        serve(Router::new().route("/yaml", post(plan))).await,
        CancellationToken::new(),
    ))
    .await
}

#[tokio::test]
async fn manifests_that_would_be_rejected_stay_in_the_form() {
    let page = start_rejecting().await;
    let file = multipart::Part::text("kind: Pod").file_name("a.yaml");
    let form = multipart::Form::new()
        .text("name", "shop")
        .part("files", file)
        .text("text", "hello: world");
    let response = browserless()
        .post(format!("{page}/upload"))
        .multipart(form)
        .send()
        .await
        .expect("answered");
    assert_eq!(response.status(), 422);
    let body = response.text().await.expect("text");
    for part in [
        "<code>apiVersion</code> is missing",
        "Choose them again: a.yaml",
        "value=\"shop\"",
        ">hello: world</textarea>",
    ] {
        assert!(body.contains(part), "{part}: {body}");
    }
}

#[tokio::test]
async fn manifests_stay_in_the_form_if_the_api_is_unavailable_or_the_token_has_expired() {
    let (unavailable, refusing) = (start_without_api().await, start().await.0);
    for (page, status, reason) in [
        (unavailable, 502, "Marea's API is not responding"),
        (refusing, 401, "your token has expired"),
    ] {
        for path in ["/upload".to_owned(), format!("/tasks/{ID}/replace")] {
            let file = multipart::Part::text("kind: Pod").file_name("a.yaml");
            let form = multipart::Form::new()
                .part("files", file)
                .text("text", "kind: Job")
                .text("on_failure", "revert");
            let request = browserless()
                .post(format!("{page}{path}"))
                .header("cookie", "marea_token=mrt_old");
            let response = request.multipart(form).send().await.expect("answered");
            assert_eq!(response.status(), status, "{path}");
            let body = response.text().await.expect("text");
            for part in [
                reason,
                &format!("action=\"{path}\""),
                "Choose them again: a.yaml",
                ">kind: Job</textarea>",
                "value=\"revert\" checked",
            ] {
                assert!(body.contains(part), "{path}: {part}: {body}");
            }
        }
    }
}

#[tokio::test]
async fn a_new_revision_begins_with_the_last_one_unless_files_are_chosen() {
    let (page, asked) = start().await;
    let (_, text) = get(&page, &format!("/tasks/{ID}/replace")).await;
    assert!(text.contains("name: settings\ndata:"), "{text}");
    let last = format!(
        "apiVersion: v1\r\nkind: ConfigMap\r\nmetadata:\r\n  name: settings\r\ndata:\r\n  evil: {EVIL:?}\r\n"
    );
    for (text, is_sent) in [(last, false), ("kind: Job".to_owned(), true)] {
        let file = multipart::Part::text("kind: Pod").file_name("a.yaml");
        let form = multipart::Form::new()
            .part("files", file)
            .text("text", text);
        let request = browserless()
            .post(format!("{page}/tasks/{ID}/replace"))
            .multipart(form);
        assert_eq!(request.send().await.expect("answered").status(), 303);
        let (.., body) = asked.lock().expect("alone").last().expect("asked").clone();
        assert!(body.contains("kind: Pod"), "{body}");
        assert_eq!(body.contains("pasted.yaml"), is_sent, "{body}");
    }
}

#[tokio::test]
async fn the_form_sends_the_ticked_options_to_the_api() {
    let (page, asked) = start().await;
    for (path, boxes) in [
        ("/upload".to_owned(), 2),
        (format!("/tasks/{ID}/replace"), 4),
    ] {
        let (_, text) = get(&page, &path).await;
        assert_eq!(
            text.matches("type=\"checkbox\"").count(),
            boxes,
            "{path}: {text}"
        );
    }
    let last = || {
        asked
            .lock()
            .expect("alone")
            .last()
            .map(|(method, path, ..)| format!("{method} {path}"))
    };
    let form = multipart::Form::new()
        .text("text", "kind: Job")
        .text("confirm_prune", "true");
    let form = form.text("on_failure", "revert");
    let replaced = browserless()
        .post(format!("{page}/tasks/{ID}/replace"))
        .multipart(form)
        .send();
    assert_eq!(replaced.await.expect("answered").status(), 303);
    assert_eq!(
        last(),
        Some(format!(
            "PUT /yaml/{ID}?on_failure=revert&confirm_prune=true"
        ))
    );
    let (_, question) = get(&page, &format!("/tasks/{ID}/revert?to=1")).await;
    assert_eq!(
        question.matches("type=\"checkbox\"").count(),
        4,
        "{question}"
    );
    let request = browserless().post(format!("{page}/tasks/{ID}/revert"));
    let request = request.header("content-type", "application/x-www-form-urlencoded");
    let reverted = request
        .body("to=1&confirm_prune=true&prune_volumes=true")
        .send()
        .await
        .expect("answered");
    assert_eq!(reverted.status(), 303);
    assert_eq!(
        last(),
        Some(format!(
            "PUT /yaml/{ID}?prune_volumes=true&confirm_prune=true&revision=1"
        ))
    );
}

#[tokio::test]
async fn a_form_without_files_or_with_an_invalid_name_is_shown_again() {
    let (page, asked) = start().await;
    for (name, text, expected) in [
        ("", "", "choose a file"),
        ("Not A Name", "kind: Pod", "lower case letters"),
    ] {
        let form = multipart::Form::new().text("name", name).text("text", text);
        let response = browserless()
            .post(format!("{page}/upload"))
            .multipart(form)
            .send()
            .await
            .expect("answered");
        assert_eq!(response.status(), 422);
        let body = response.text().await.expect("text");
        assert!(
            body.contains(expected) && body.contains("role=\"alert\"") && body.contains(text),
            "{body}"
        );
    }
    assert!(asked.lock().expect("alone").is_empty());
}

#[tokio::test]
async fn deleting_asks_for_confirmation_and_refuses_forms_of_other_sites() {
    let (page, asked) = start().await;
    let path = format!("{page}/tasks/{ID}/delete");
    let (_, question) = get(&page, &format!("/tasks/{ID}/delete")).await;
    assert!(
        question.contains("Delete swj-demo?") && question.contains("Job/splitter"),
        "{question}"
    );
    let foreign = browserless()
        .post(&path)
        .header("origin", "http://evil.example")
        .send()
        .await
        .expect("answered");
    assert_eq!(foreign.status(), 403);
    assert!(
        asked
            .lock()
            .expect("alone")
            .iter()
            .all(|(method, path, ..)| method == "GET" || path.contains("dry_run"))
    );
    let own = browserless()
        .post(&path)
        .header("origin", &page)
        .send()
        .await
        .expect("answered");
    assert_eq!(own.status(), 303);
    let asked = asked.lock().expect("alone");
    assert_eq!(
        asked.last().map(|(m, p, ..)| (m.as_str(), p.as_str())),
        Some(("DELETE", format!("/yaml/{ID}").as_str()))
    );
}

#[tokio::test]
async fn the_token_is_kept_in_a_cookie_and_forwarded() {
    let (page, asked) = start().await;
    let client = browserless();
    let login = |token: &str| {
        let request = client.post(format!("{page}/login"));
        request
            .header("content-type", "application/x-www-form-urlencoded")
            .body(format!("token={token}"))
            .send()
    };
    let refused = login("mrt_wrong").await.expect("answered");
    assert_eq!(
        (refused.status().as_u16(), header(&refused, "set-cookie")),
        (401, String::new())
    );
    let taken = login(TOKEN).await.expect("answered");
    let cookie = header(&taken, "set-cookie");
    assert!(
        taken.status() == 303 && cookie.contains("HttpOnly; SameSite=Lax"),
        "{cookie}"
    );
    let pair = cookie.split(';').next().expect("a pair").to_owned();
    let home = client
        .get(format!("{page}/"))
        .header("cookie", pair)
        .send()
        .await
        .expect("answered");
    assert!(home.text().await.expect("text").contains("Sign out"));
    // The probe of the API's readiness needs no token.
    let is_sent = |(_, path, token, _): &(String, String, String, String)| {
        path.starts_with("/readyz") || *token == format!("Bearer {TOKEN}")
    };
    assert!(
        asked
            .lock()
            .expect("alone")
            .iter()
            .rev()
            .take(3)
            .all(is_sent)
    );
    let expired = client
        .get(format!("{page}/"))
        .header("cookie", "marea_token=mrt_old")
        .send()
        .await
        .expect("answered");
    assert_eq!(
        (expired.status().as_u16(), header(&expired, "location")),
        (303, "/login".to_owned())
    );
}

#[tokio::test]
async fn changes_contain_only_the_live_part_of_the_page() {
    let (page, _) = start().await;
    let response = browserless()
        .get(format!("{page}/tasks/{ID}/changes"))
        .send()
        .await
        .expect("answered");
    assert!(!header(&response, "x-marea-version").is_empty());
    assert!(header(&response, "x-marea-said").contains("swj%2Ddemo"));
    let text = response.text().await.expect("text");
    assert!(
        !text.contains("<html") && text.contains("Deployment/worker"),
        "{text}"
    );
}

#[tokio::test]
async fn a_scaling_rule_is_explained_and_can_be_paused() {
    let (page, asked) = start().await;
    let (_, list) = get(&page, "/autoscaling").await;
    assert!(
        list.contains("href=\"/autoscaling/shop%2Fgateway\"") && list.contains(">active<"),
        "{list}"
    );
    let (status, rule) = get(&page, "/autoscaling/shop%2Fgateway?since=6h").await;
    assert!(
        status == 200 && rule.contains("7 → 9") && rule.contains("<svg") && !rule.contains("<img"),
        "{rule}"
    );
    let request = browserless().post(format!("{page}/autoscaling/shop%2Fgateway/pause"));
    let request = request
        .header("content-type", "application/x-www-form-urlencoded")
        .body("hours=0&down_only=true");
    let response = request.send().await.expect("answered");
    assert_eq!(
        (response.status(), header(&response, "location")),
        (
            StatusCode::SEE_OTHER,
            "/autoscaling/shop%2Fgateway".to_owned()
        )
    );
    let asked = asked.lock().expect("alone");
    let (method, path, ..) = asked.last().expect("asked");
    assert_eq!(
        (method.as_str(), path.as_str()),
        ("POST", "/scaling/shop%2Fgateway/pause?down_only=true")
    );
}

#[tokio::test]
async fn the_board_explains_a_failed_deployment_and_leads_to_the_history() {
    let (page, asked) = start().await;
    let (status, board) = get(&page, "/releases?environment=pro&problems=true").await;
    assert!(
        status == 200 && board.contains("the image cannot be pulled") && !board.contains("<img"),
        "{board}"
    );
    assert!(
        board.contains("href=\"/releases/checkout\"") && board.contains("data-version=\"7\""),
        "{board}"
    );
    let path = asked
        .lock()
        .expect("alone")
        .last()
        .expect("asked")
        .1
        .clone();
    assert!(
        path.starts_with("/versions?environment=pro&problems=true"),
        "{path}"
    );
    let (status, service) = get(&page, "/releases/checkout").await;
    assert!(
        status == 200 && service.contains("1.4.2") && service.contains("Zoë"),
        "{service}"
    );
    let (status, removed) = get(&page, "/releases/removed").await;
    assert!(
        status == 200 && removed.contains("Zoë"),
        "a removed service keeps its history: {removed}"
    );
}

#[tokio::test]
async fn the_overview_shows_tasks_steps_and_environments_with_problems() {
    let (page, _) = start().await;
    let (status, overview) = get(&page, "/").await;
    assert_eq!(status, 200);
    for part in [
        "swj-demo",
        "7 → 9",
        "href=\"/releases?environment=pro\"",
        "the image cannot be pulled",
        "not installed",
    ] {
        assert!(overview.contains(part), "{part}: {overview}");
    }
    let (status, live) = get(&page, "/changes/overview").await;
    assert!(
        status == 200 && live.contains("swj-demo") && !live.contains("<html"),
        "{live}"
    );
}

#[tokio::test]
async fn the_old_address_of_a_filtered_list_still_leads_to_the_tasks() {
    let (page, asked) = start().await;
    let response = browserless()
        .get(format!("{page}/?state=FAILED&name=swj"))
        .send()
        .await
        .expect("answered");
    assert_eq!(
        (response.status().as_u16(), header(&response, "location")),
        (307, "/tasks?state=FAILED&name=swj".into())
    );
    let (status, list) = get(&page, "/tasks?state=FAILED&name=swj").await;
    assert!(status == 200 && list.contains("swj-demo"), "{list}");
    assert_eq!(
        asked.lock().expect("alone").last().expect("asked").1,
        "/status?state=FAILED&name=swj&limit=50"
    );
}

#[tokio::test]
async fn a_task_lists_its_pods_and_leads_to_their_logs() {
    let (page, asked) = start().await;
    let (_, task) = get(&page, &format!("/tasks/{ID}")).await;
    for part in [
        "ReplicaSet/worker-5d4f",
        "1 of 2 pods healthy",
        "CrashLoopBackOff",
        "Job/joiner is not healthy",
    ] {
        assert!(task.contains(part), "{part}: {task}");
    }
    let (status, log) = get(&page, &format!("/tasks/{ID}/logs?object=Pod/worker-5d4f-2")).await;
    assert!(
        status == 200 && log.contains("started\n&lt;script&gt;") && !log.contains('\u{1b}'),
        "{log}"
    );
    let path = asked
        .lock()
        .expect("alone")
        .last()
        .expect("asked")
        .1
        .clone();
    assert_eq!(
        path,
        format!("/status/{ID}/logs?object=Pod%2Fworker-5d4f-2&tail=200")
    );
}

#[tokio::test]
async fn pages_are_compressed_and_event_streams_are_not() {
    let (page, _) = start().await;
    for (path, encoding) in [
        ("/tasks".to_owned(), "gzip"),
        (format!("/tasks/{ID}/events"), ""),
    ] {
        let request = browserless()
            .get(format!("{page}{path}"))
            .header("accept-encoding", "gzip, br");
        let response = request.send().await.expect("answered");
        assert_eq!(
            (
                response.status().as_u16(),
                header(&response, "content-encoding")
            ),
            (200, encoding.into()),
            "{path}"
        );
    }
}
