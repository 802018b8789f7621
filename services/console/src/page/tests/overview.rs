use ::contests::gate::ContestState;
use client::{Contest, ScalingOverview, TaskPage};
use jiff::Timestamp;
use serde_json::{Value, json};
use task_model::{Health, Problem, State};

use super::{EVIL, object, status};
use crate::page::{
    ObjectChoice, OpenContest, Overview, PartError, ScalingSteps, TaskDetails, announce_overview, overview, task,
};

fn scaling() -> ScalingSteps {
    let workload = json!({ "kind": "Deployment", "namespace": "shop", "name": "web" });
    let limits = json!({ "min": 1, "max": 9 });
    let decision = json!({
        "at": Timestamp::UNIX_EPOCH, "rule": "shop/web", "workload": workload, "applied": true, "from": 2, "to": 5,
        "limits": limits, "metrics": [], "reason": { "cause": "metric", "text": EVIL },
    });
    let rule = json!({ "name": "shop/web", "workload": workload, "mode": "active", "limits": limits, "problem": EVIL });
    let rules: ScalingOverview = serde_json::from_value(json!({ "rules": [rule] })).expect("rules");
    ScalingSteps { rules: rules.rules, steps: Some(vec![serde_json::from_value(decision).expect("a decision")]) }
}

/// Returns a board on which `pro` has this number of problems and is behind.
fn board(problems: usize) -> Value {
    let behind = json!({ "environment": "dev", "releases": 2, "days": 11, "since": Timestamp::UNIX_EPOCH });
    let failed = json!({ "state": "failed", "text": EVIL, "version": "2", "letter": "A", "behind": behind });
    let ready = json!({ "state": "ready", "version": "3", "letter": "B" });
    let row = |number: usize| json!({ "name": format!("service-{number}"), "cells": { "dev": ready, "pro": failed } });
    let environments = json!([{ "name": "dev", "watched": true }, { "name": "pro", "watched": true }]);
    json!({ "environments": environments, "services": (0..problems).map(row).collect::<Vec<_>>() })
}

fn workload(name: &str, text: &str) -> client::ServiceWorkload {
    client::ServiceWorkload {
        environment: "pro".parse().expect("a name"),
        kind: "Deployment".into(),
        namespace: "marea".into(),
        name: name.into(),
        image: String::new(),
        ready: 1,
        desired: 2,
        text: text.into(),
    }
}

fn example() -> Overview {
    let contest = Contest {
        name: "bands".into(),
        title: EVIL.into(),
        kind: ::contests::ContestKind::Votes,
        state: ContestState::Open,
        more: serde_json::Map::new(),
    };
    Overview {
        flow: Err(PartError::NotPermitted),
        is_simulated: false,
        tasks: Ok(TaskPage { tasks: vec![status(EVIL)], next: Some("x".into()) }),
        contests: Ok(vec![OpenContest { contest, definition: None, standings: None }]),
        scaling: Ok(scaling()),
        versions: Ok(serde_json::from_value(board(5)).expect("a board")),
        unresponsive_servers: vec![EVIL.into()],
        own_workloads: vec![workload(EVIL, EVIL)],
        local_runs: vec![],
        now: Timestamp::UNIX_EPOCH,
    }
}

/// The overview, made of hostile text.
pub fn overview_page() -> (&'static str, String) {
    ("overview", overview(&example(), Some("")).into_string())
}

#[test]
fn the_overview_shows_each_part_with_a_link_to_its_page() {
    let (_, page) = overview_page();
    for part in [
        "href=\"/tasks?state=APPLYING_IN_CLUSTER\"",
        "href=\"/standings/bands\"",
        "2 → 5",
        "href=\"/autoscaling/shop%2Fweb\"",
        "href=\"/releases?environment=pro\">PRO</a>",
        "5 problems",
        "5 services behind, up to 11 days",
        "2 more</a>",
    ] {
        assert!(page.contains(part), "{part}: {page}");
    }
    assert!(!page.contains(">DEV</a>"), "only environments that are behind or red are listed: {page}");
}

#[test]
fn tasks_that_need_attention_come_first_and_deleted_ones_last() {
    let task = |name: &str, state, health| {
        let mut task = status("");
        (task.name, task.state, task.health) = (name.parse().expect("a label"), state, health);
        task
    };
    let tasks = vec![
        task("gone", State::RolledBack, Health::Healthy),
        task("newest", State::Done, Health::Healthy),
        task("starting", State::Pending, Health::Progressing),
        task("broken", State::Done, Health::Degraded),
        task("refused", State::Rejected, Health::Healthy),
    ];
    let all = Overview { tasks: Ok(TaskPage { tasks, next: None }), unresponsive_servers: vec![], ..example() };
    let page = overview(&all, None).into_string();
    let places = ["broken", "refused", "starting", "newest", "gone"].map(|name| page.find(&format!(">{name}</a>")));
    assert!(places.iter().all(Option::is_some) && places.is_sorted(), "{places:?}: {page}");
    assert!(page.contains("ROLLED_BACK</span> <span class=\"soft\">deleted</span></td>"), "{page}");
    assert_eq!(announce_overview(&all), "2 tasks need attention");
}

#[test]
fn a_task_with_a_broken_image_needs_attention_before_it_fails() {
    let mut broken = status("");
    broken.objects = vec![object("web", Health::Progressing, "ready 0/1")];
    let page = |task: &task_model::TaskStatus| {
        let tasks = Ok(TaskPage { tasks: vec![task.clone()], next: None });
        overview(&Overview { tasks, ..example() }, None).into_string()
    };
    assert!(page(&broken).contains("No task needs attention"), "a slow start is no problem");
    broken.objects[0].reason = "ImagePullBackOff".into();
    let page = page(&broken);
    assert!(page.contains("1 task needs attention"), "{page}");
    assert!(page.contains("Deployment/web is not ready: the image cannot be pulled</td>"), "{page}");
}

#[test]
fn a_broken_image_is_explained_in_plain_words_above_the_message_of_the_cluster() {
    let page = |shown| {
        task(&shown, &TaskDetails::default(), &ObjectChoice::default(), Timestamp::UNIX_EPOCH, None).into_string()
    };
    let mut shown = status("");
    let message = "container `web`: Back-off pulling image";
    shown.objects = vec![object("slow", Health::Progressing, ""), object("worker", Health::Progressing, message)];
    shown.objects[1].reason = "ImagePullBackOff".into();
    let sentence = "Deployment/worker is not ready: the image cannot be pulled; 1 more object is not healthy";
    let shown_message = "container <code>web</code>: Back-off pulling image";
    let reason =
        format!("<p class=\"reason bad\" id=\"reason\">{sentence} <span class=\"soft\">{shown_message}</span></p>");
    assert!(page(shown.clone()).contains(&reason), "{}", page(shown));
    shown.state = State::Failed;
    shown.revisions[0].state = State::Failed;
    shown.revisions[0].problems = vec![Problem::error("not_ready_in_time", message).on("Deployment/worker")];
    assert!(page(shown).contains("Revision 2 failed: Deployment/worker: the image cannot be pulled <span"));
}

#[test]
fn a_silent_part_is_reported_and_the_others_are_shown() {
    let all = Overview {
        contests: Err(PartError::NotInstalled),
        scaling: Err(PartError::NotResponding),
        versions: Err(PartError::NotPermitted),
        unresponsive_servers: vec![],
        ..example()
    };
    let page = overview(&all, None).into_string();
    assert!(page.contains("swj-demo") && page.contains("Not responding") && page.contains("no permission"), "{page}");
    assert!(!page.contains("Open contests") && page.contains("not installed"), "{page}");
    assert!(announce_overview(&all).ends_with("; 1 of Marea's parts not responding"), "{}", announce_overview(&all));
}

#[test]
fn an_unready_workload_of_marea_itself_is_named_and_ready_ones_are_counted() {
    let page = |own_workloads| overview(&Overview { own_workloads, ..example() }, None).into_string();
    let ready = page(vec![workload("ingest", ""), workload("tally", "")]);
    assert!(ready.contains("<a href=\"/releases/marea\">2 workloads</a> <span class=\"badge good\">ready"), "{ready}");
    let broken = page(vec![workload("ingest", ""), workload("tally", "1 of 2 ready")]);
    assert!(broken.contains("tally in PRO</a> <span class=\"bad\">1 of 2 ready</span>"), "{broken}");
    assert!(!broken.contains("ingest"), "{broken}");
}
