//! The login, and what other sites can do while a reader is signed in.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    time::Duration,
};

use axum::{
    Json, Router,
    extract::Request,
    http::StatusCode,
    middleware::{Next, from_fn},
    response::IntoResponse as _,
    routing::get,
};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use reqwest::Response;
use serde_json::json;
use tokio_util::sync::CancellationToken;

use crate::{
    api::{ID, TOKEN, page, serve, start, task},
    driver::Browser,
    pages::{self, browserless, header},
};

/// Cookie with a token that the API does not accept any more.
const EXPIRED: &str = "marea_token=mrt_old";

/// Sends the login form.
async fn sign_in(page: &str, token: &str, next: &str) -> Response {
    let request = browserless().post(format!("{page}/login"));
    let request = request.header("content-type", "application/x-www-form-urlencoded");
    let next = utf8_percent_encode(next, NON_ALPHANUMERIC);
    request
        .body(format!("token={token}&next={next}"))
        .send()
        .await
        .expect("answered")
}

#[tokio::test]
async fn signing_in_leads_to_the_page_whose_link_was_followed() {
    let (page, _) = start().await;
    let wanted = format!("/tasks/{ID}/manifests?revision=1&page=0");
    let opened = browserless()
        .get(format!("{page}{wanted}"))
        .header("cookie", EXPIRED)
        .send()
        .await
        .expect("answered");
    let login = header(&opened, "location");
    assert!(
        opened.status() == 303 && login.starts_with("/login?next="),
        "{login}"
    );
    let input = format!("name=\"next\" value=\"{}\"", wanted.replace('&', "&amp;"));
    let (_, form) = pages::get(&page, &login).await;
    assert!(form.contains(&input), "{form}");
    let refused = sign_in(&page, "mrt_wrong", &wanted).await;
    assert_eq!(refused.status(), 401);
    let form = refused.text().await.expect("text");
    assert!(
        form.contains(&input),
        "a second attempt leads there too: {form}"
    );
    let accepted = sign_in(&page, TOKEN, &wanted).await;
    assert_eq!(
        (accepted.status().as_u16(), header(&accepted, "location")),
        (303, wanted)
    );
}

#[tokio::test]
async fn signing_in_after_a_refused_form_leads_back_to_its_page() {
    let (page, _) = start().await;
    let form_page = format!("{page}/tasks/{ID}/revert?to=1");
    let request = browserless()
        .post(format!("{page}/tasks/{ID}/revert"))
        .header("referer", form_page);
    let request = request
        .header("content-type", "application/x-www-form-urlencoded")
        .header("cookie", EXPIRED);
    let refused = request.body("to=1").send().await.expect("answered");
    let wanted =
        utf8_percent_encode(&format!("/tasks/{ID}/revert?to=1"), NON_ALPHANUMERIC).to_string();
    assert_eq!(
        (refused.status().as_u16(), header(&refused, "location")),
        (303, format!("/login?next={wanted}"))
    );
}

#[tokio::test]
async fn signing_in_never_leads_to_another_site() {
    let (page, _) = start().await;
    for next in [
        "https://evil.example",
        "evil.example",
        "//evil.example",
        "///evil.example",
        "/\\evil.example",
        "\\\\evil.example",
        "/\t/evil.example",
        " //evil.example",
        "/%2Fevil.example",
        "/%5cevil.example",
        "/%252Fevil.example",
        "%2F%2Fevil.example",
        "/tasks\r\nrefresh: 0;url=//evil.example",
        "javascript:alert(1)",
        "",
    ] {
        let accepted = sign_in(&page, TOKEN, next).await;
        assert_eq!(
            (accepted.status().as_u16(), header(&accepted, "location")),
            (303, "/".to_owned()),
            "{next:?}"
        );
    }
}

#[tokio::test]
async fn error_pages_offer_to_sign_out() {
    let (page, _) = start().await;
    for (cookie, is_offered) in [
        (format!("marea_token={TOKEN}"), true),
        (String::new(), false),
    ] {
        let request = browserless()
            .get(format!("{page}/tasks/none"))
            .header("cookie", cookie);
        let answer = request.send().await.expect("answered");
        assert_eq!(answer.status(), 404);
        let text = answer.text().await.expect("text");
        assert_eq!(text.contains("Sign out"), is_offered, "{text}");
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn an_open_page_sends_no_further_requests_while_it_reloads_for_a_login() {
    let Some(mut browser) = Browser::start().await else {
        return;
    };
    let (has_expired, updates) = (
        Arc::new(AtomicBool::new(false)),
        Arc::new(AtomicUsize::new(0)),
    );
    let refuses = has_expired.clone();
    let list = async move || {
        if refuses.load(Ordering::Relaxed) {
            StatusCode::UNAUTHORIZED.into_response()
        } else {
            Json(json!({ "tasks": [task()], "next": null })).into_response()
        }
    };
    let (is_slow, counter) = (has_expired.clone(), updates.clone());
    let delay_reload = move |request: Request, next: Next| {
        let (is_slow, counter) = (is_slow.load(Ordering::Relaxed), counter.clone());
        async move {
            let path = request.uri().path().to_owned();
            match path.as_str() {
                "/tasks" if is_slow => tokio::time::sleep(Duration::from_secs(1)).await,
                "/changes" if is_slow => _ = counter.fetch_add(1, Ordering::Relaxed),
                _ => {}
            }
            next.run(request).await
        }
    };
    let api = serve(Router::new().route("/status", get(list))).await;
    let page = serve(page(api, CancellationToken::new()).layer(from_fn(delay_reload))).await;
    browser.go(&format!("{page}/tasks")).await;
    has_expired.store(true, Ordering::Relaxed);
    browser
        .await_true("location.pathname + location.search === '/login?next=%2Ftasks'")
        .await;
    // None if the last update was on its way when the token expired.
    assert!(updates.load(Ordering::Relaxed) <= 1, "{updates:?}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn a_link_on_another_site_leads_to_the_page_without_a_new_login() {
    let Some(mut browser) = Browser::start().await else {
        return;
    };
    let (page, _) = start().await;
    browser.go(&format!("{page}/login")).await;
    browser
        .value("document.querySelector('#token').focus()")
        .await;
    browser.type_text(TOKEN).await;
    browser.press("Enter", 13).await;
    browser
        .await_true("location.pathname === '/' && document.body.innerText.includes('Sign out')")
        .await;
    // For the browser, this document belongs to another site.
    browser
        .go(&format!("data:text/html,<a href={page}/tasks>Tasks</a>"))
        .await;
    browser.value("document.querySelector('a').click()").await;
    browser
        .await_true("location.pathname === '/tasks' && document.readyState === 'complete'")
        .await;
    let text = browser.text().await;
    assert!(text.contains("Sign out"), "{text}");
}

#[tokio::test]
async fn other_sites_cannot_change_anything_by_links_or_forms() {
    let (page, asked) = start().await;
    let of_task = ["replace", "revert", "delete"].map(|action| format!("/tasks/{ID}/{action}"));
    let others = [
        "/upload",
        "/upload/computation",
        "/standings/bands/vote",
        "/organize/new",
        "/organize/file",
        "/organize/contests/bands/gate",
        "/organize/contests/bands/edit",
        "/organize/contests/bands/withdraw",
        "/autoscaling/shop%2Fgateway/pause",
        "/autoscaling/shop%2Fgateway/resume",
        "/login",
        "/logout",
    ];
    for path in of_task.into_iter().chain(others.map(str::to_owned)) {
        let (address, cookie) = (format!("{page}{path}"), format!("marea_token={TOKEN}"));
        let form = browserless()
            .post(&address)
            .header("cookie", &cookie)
            .header("origin", "http://evil.example");
        assert_eq!(form.send().await.expect("answered").status(), 403, "{path}");
        let link = browserless()
            .get(&address)
            .header("cookie", &cookie)
            .header("sec-fetch-site", "cross-site");
        let opened = link.send().await.expect("answered");
        assert!(
            !header(&opened, "set-cookie").contains("marea_token"),
            "{path} signs nobody out"
        );
    }
    let asked = asked.lock().expect("alone");
    assert!(
        asked
            .iter()
            .all(|(method, path, ..)| method == "GET" || path.ends_with("?dry_run=true")),
        "{asked:?}"
    );
}
