//! The overview of an installation with many tasks.

use std::{
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use axum::{Json, Router, extract::Request, routing::get};
use serde_json::json;
use task_model::{Health, State, TaskId, TaskStatus};
use testkit::{await_within, until};
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;

use crate::{
    api::{page, serve, task},
    pages,
};

/// Time after which the overview no longer waits for the search.
const SEARCH_TIMEOUT: Duration = Duration::from_secs(2);

/// Starts the page in front of a mock with an older failed task. Returns the page's address and the number of searches
/// for older tasks, which need a permit to end.
async fn start(permits: Arc<Semaphore>) -> (String, Arc<AtomicUsize>) {
    let searches = Arc::new(AtomicUsize::new(0));
    let counter = searches.clone();
    let failed = TaskStatus {
        id: TaskId::new(),
        name: "old-failure".parse().expect("a name"),
        state: State::Failed,
        ..task()
    };
    let list = async move |request: Request| {
        if request
            .uri()
            .query()
            .is_some_and(|query| query.contains("state="))
        {
            counter.fetch_add(1, Ordering::Relaxed);
            drop(permits.acquire().await);
            return Json(json!({ "tasks": [failed], "next": null }));
        }
        Json(json!({ "tasks": [task()], "next": "more" }))
    };
    let api = Router::new().route("/status", get(list));
    (
        serve(page(serve(api).await, CancellationToken::new())).await,
        searches,
    )
}

#[tokio::test]
async fn open_overviews_share_the_search_for_older_tasks_that_need_attention() {
    let (page, searches) = start(Arc::new(Semaphore::new(1))).await;
    let count_searches = || searches.load(Ordering::Relaxed);
    await_within("the search", SEARCH_TIMEOUT, pages::get_once(&page, "/")).await;
    assert_eq!(count_searches(), 5, "one for each state");
    for _ in 0..3 {
        let (_, live) = pages::get_once(&page, "/changes/overview").await;
        assert!(live.contains("old-failure"), "{live}");
    }
    assert_eq!(count_searches(), 5);
    await_within("the search", SEARCH_TIMEOUT, pages::get_once(&page, "/")).await;
    assert_eq!(count_searches(), 10, "a reload shows the present states");
}

#[tokio::test]
async fn a_slow_search_for_older_tasks_continues_until_the_open_overview_shows_them() {
    let permits = Arc::new(Semaphore::new(0));
    let (page, searches) = start(permits.clone()).await;
    for path in ["/", "/changes/overview"] {
        let (_, text) = pages::get_once(&page, path).await;
        assert!(
            text.contains("swj-demo") && !text.contains("old-failure"),
            "{path}: {text}"
        );
        assert!(
            text.contains("Some older tasks could not be checked"),
            "{path}: {text}"
        );
    }
    permits.add_permits(1);
    let is_shown = || async {
        let (_, live) = pages::get_once(&page, "/changes/overview").await;
        if live.contains("old-failure") {
            Ok(())
        } else {
            Err(live)
        }
    };
    until("the older task is shown", Duration::from_secs(20), is_shown)
        .await
        .expect("found");
    assert_eq!(searches.load(Ordering::Relaxed), 5, "one for each state");
}

#[tokio::test]
async fn a_degraded_task_is_found_behind_newer_healthy_ones() {
    let list = async |request: Request| {
        let query = request.uri().query().unwrap_or_default();
        let healthy = TaskStatus {
            state: State::Done,
            health: Health::Healthy,
            ..task()
        };

        if query.contains("state=DONE") && query.contains("cursor=more") {
            let name = "old-shop".parse().expect("a name");
            let degraded = TaskStatus {
                id: TaskId::new(),
                name,
                health: Health::Degraded,
                ..healthy
            };
            Json(json!({ "tasks": [degraded], "next": null }))
        } else {
            Json(json!({ "tasks": [healthy], "next": "more" }))
        }
    };
    let api = Router::new().route("/status", get(list));
    let page = serve(page(serve(api).await, CancellationToken::new())).await;

    let is_shown = || async {
        let (_, live) = pages::get_once(&page, "/changes/overview").await;
        if live.contains("Task old-shop") {
            Ok(())
        } else {
            Err(live)
        }
    };
    until(
        "the degraded task is shown",
        Duration::from_secs(20),
        is_shown,
    )
    .await
    .expect("found");
}
