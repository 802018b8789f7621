//! Lists that the API returns in parts, or that are too long for one page.

use std::collections::HashMap;

use axum::{Json, Router, extract::Query, routing::get};
use serde_json::{Value, json};
use task_model::{State, TaskId, TaskStatus};
use tokio_util::sync::CancellationToken;

use crate::{
    api::{page, scaling_rule, serve, task},
    pages,
};

async fn start(api: Router) -> String {
    serve(page(serve(api).await, CancellationToken::new())).await
}

fn create_tasks(state: State, count: usize) -> Vec<TaskStatus> {
    (0..count)
        .map(|_| TaskStatus {
            id: TaskId::new(),
            state,
            objects: vec![],
            ..task()
        })
        .collect()
}

#[tokio::test]
async fn the_overview_counts_all_failed_tasks_behind_newer_ones_and_marks_partial_numbers() {
    let list = async |Query(query): Query<HashMap<String, String>>| {
        Json(match query.get("state").map(String::as_str) {
            None => json!({ "tasks": create_tasks(State::Done, 100), "next": "older" }),
            Some("FAILED") => {
                let limit: usize = query["limit"].parse().expect("a number");
                json!({ "tasks": create_tasks(State::Failed, limit.min(14)), "next": null })
            }
            Some(_) => json!({ "tasks": [], "next": null }),
        })
    };
    let page = start(Router::new().route("/status", get(list))).await;

    let (_, text) = pages::get(&page, "/").await;
    assert!(
        text.contains("FAILED</span> 14</a>") && text.contains("DONE</span> 100+</a>"),
        "{text}"
    );
}

#[tokio::test]
async fn a_search_goes_on_where_the_api_has_stopped() {
    let list = async |Query(query): Query<HashMap<String, String>>| {
        Json(match query.get("cursor").map(String::as_str) {
            None => json!({ "tasks": [], "next": "2000" }),
            Some("2000") => json!({ "tasks": [], "next": "4000" }),
            Some(_) => json!({ "tasks": [task()], "next": null }),
        })
    };
    let page = start(Router::new().route("/status", get(list))).await;

    let (_, text) = pages::get(&page, "/tasks?name=swj").await;
    assert!(text.contains(">swj-demo</a>"), "{text}");
}

#[tokio::test]
async fn a_rule_has_pages_of_decisions_and_its_live_part_offers_to_resume_it() {
    let mut rule = scaling_rule("busy");
    rule["pause"] = json!(scaling::Pause {
        since: jiff::Timestamp::now(),
        until: None,
        down_only: false
    });
    let decisions: Vec<Value> = vec![rule["last_decision"].clone(); 70];
    let api = Router::new()
        .route("/scaling/{rule}", get(async move || Json(rule)))
        .route(
            "/scaling/{rule}/decisions",
            get(async move || Json(decisions)),
        )
        .route(
            "/scaling/{rule}/measurements",
            get(async || Json(json!([]))),
        );
    let page = start(api).await;

    let (_, first) = pages::get(&page, "/autoscaling/shop%2Fgateway/changes").await;
    for part in ["the first 50 of 70", "More decisions", ">Resume</button>"] {
        assert!(first.contains(part), "{part}: {first}");
    }
    let (_, second) = pages::get(&page, "/autoscaling/shop%2Fgateway?page=1").await;
    assert!(second.contains("51 to 70 of 70"), "{second}");
}
