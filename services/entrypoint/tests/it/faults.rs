use std::{
    sync::{Arc, atomic::Ordering},
    time::{Duration, Instant},
};

use axum::{Json, Router, http::HeaderMap, routing::post};
use jiff::SignedDuration;
use reqwest::RequestBuilder;
use serde_json::{Value, json};
use task_model::{Command, TaskId, TaskKey, access::Scope, record::Ending};
use task_records::{ABANDONED_AFTER, CLAIM_TAKEOVER_AGE};
use testkit_base::{HANG_TIMEOUT, assert_in_time};
use tokio::{net::TcpListener, sync::Barrier};
use tokio_util::sync::CancellationToken;

use crate::harness::{CONFIG_MAP, Harness, HarnessOptions, send};

#[tokio::test]
async fn without_a_broker_confirmation_the_outcome_is_unknown_and_the_same_key_resumes() {
    let harness = Harness::new().await;
    harness.bus.silent.store(true, Ordering::SeqCst);
    let began = Instant::now();
    let request = || {
        harness
            .post("?name=demo", CONFIG_MAP)
            .header("idempotency-key", "k")
    };
    let response = request().send().await.expect("answered");
    let answer_time = began.elapsed();
    assert_eq!(
        (
            response.status().as_u16(),
            response.headers().contains_key("retry-after")
        ),
        (503, true)
    );
    let body: Value = response.json().await.expect("json");
    assert_eq!(body["type"], "urn:marea:problem:outcome-unknown");
    let id = body["id"].clone();
    assert!(id.is_string(), "{body}");
    harness.bus.silent.store(false, Ordering::SeqCst);
    let mut facts = harness.subscribe_to_facts().await;
    let (status, body) = send(request()).await;
    assert_eq!((status, &body["id"]), (202, &id));
    assert_eq!(
        crate::harness::next_fact(&mut facts).await.task.to_string(),
        id.as_str().expect("text")
    );
    assert_eq!(harness.count_tasks().await, 1);
    assert_in_time(
        "the answer without a confirmation",
        answer_time,
        Duration::from_secs(4),
    );
}

async fn start_applier() -> String {
    let plan = |headers: HeaderMap, Json(question): Json<Value>| async move {
        let token = headers["authorization"].to_str().expect("text").to_owned();
        Json(json!({ "changes": [], "problems": [], "asked": question, "token": token }))
    };
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let url = format!("http://{}", listener.local_addr().expect("bound"));
    let router = Router::new().route("/internal/plan", post(plan));
    tokio::spawn(async move { axum::serve(listener, router).await });
    url
}

#[tokio::test]
async fn a_dry_run_asks_cluster_applier_and_writes_nothing() {
    let harness = Harness::start(HarnessOptions {
        applier_url: start_applier().await,
        ..HarnessOptions::default()
    })
    .await;
    let (status, plan) = send(
        harness
            .post("?dry_run=true&name=demo", CONFIG_MAP)
            .header("idempotency-key", "k"),
    )
    .await;
    assert_eq!(status, 200, "{plan}");
    assert_eq!(
        (&plan["token"], &plan["asked"]["name"]),
        (&"Bearer internal".into(), &"demo".into())
    );
    assert_eq!(plan["asked"]["tenant"]["name"], "local");
    assert_eq!(harness.count_tasks().await, 0);
    let tenant = "local".parse().expect("label");
    assert_eq!(
        harness
            .context
            .records
            .names()
            .find_name_holder(&tenant, &"demo".parse().expect("label"))
            .await
            .expect("read"),
        None
    );
    let id = harness.submit("").await;
    let (status, plan) = send(harness.put(&id, "?dry_run=true", CONFIG_MAP)).await;
    assert_eq!(
        (status, &plan["asked"]["task"]),
        (200, &id.as_str().into()),
        "{plan}"
    );
}

#[tokio::test]
async fn a_dry_run_of_a_refused_request_returns_the_same_error() {
    let applier_url = start_applier().await;
    let harness = Harness::start(HarnessOptions {
        applier_url,
        tokens: true,
        ..HarnessOptions::default()
    })
    .await;
    let (tenant, token) = harness.create_tenant("acme", &[Scope::Write]).await;
    let send = |request: RequestBuilder| send(request.bearer_auth(&token));
    let (_, shop) = send(harness.post("?name=shop", CONFIG_MAP)).await;
    let id = shop["id"].as_str().expect("an id");
    let outdated = |query: &str| harness.put(id, query, CONFIG_MAP).header("if-match", "7");
    let refused = [
        (412, outdated(""), outdated("?dry_run=true")),
        (
            422,
            harness.put(id, "?revision=1", ""),
            harness.put(id, "?revision=1&dry_run=true", ""),
        ),
        (
            409,
            harness.post("?name=shop", CONFIG_MAP),
            harness.post("?name=shop&dry_run=true", CONFIG_MAP),
        ),
        (
            400,
            harness.post("?name=task-0123456789ab", CONFIG_MAP),
            harness.post("?name=task-0123456789ab&dry_run=true", CONFIG_MAP),
        ),
    ];
    for (expected, request, dry_run) in refused {
        let (real, planned) = (send(request).await, send(dry_run).await);
        assert_eq!((planned.0, &planned), (expected, &real));
    }
    assert_eq!(send(harness.delete("/yaml/shop")).await.0, 202);
    assert_eq!(
        send(harness.put(id, "?dry_run=true", CONFIG_MAP)).await.0,
        409,
        "the task is being deleted"
    );
    let mut record = harness
        .context
        .records
        .access()
        .read_tenant(&tenant)
        .await
        .expect("read")
        .expect("there");
    record.max_tasks = 1;
    harness
        .context
        .records
        .access()
        .put_tenant(&record)
        .await
        .expect("written");
    harness.context.access.refresh();
    assert_eq!(
        send(harness.post("?dry_run=true", CONFIG_MAP)).await.0,
        403,
        "the tenant has reached its limit"
    );
}

#[tokio::test]
async fn a_dry_run_without_cluster_applier_returns_503() {
    let harness = Harness::start(HarnessOptions {
        applier_url: "http://127.0.0.1:1".into(),
        ..HarnessOptions::default()
    })
    .await;
    assert_eq!(send(harness.post("?dry_run=true", CONFIG_MAP)).await.0, 503);
}

#[tokio::test]
async fn an_interrupted_sweep_leaves_no_state_of_a_deleted_task() {
    let harness = Harness::new().await;
    let id = harness.submit("").await.parse().expect("an id");
    let key = TaskKey {
        tenant: "local".parse().expect("a label"),
        id,
    };
    let (records, states) = (&harness.context.records, &harness.context.states);
    let command = records
        .read_command(&key, 1)
        .await
        .expect("answered")
        .expect("stored");
    states.add_facts(&[command.to_fact()]).await.expect("added");
    // No service has processed the command. The sweep deletes it, and then fails.
    *harness.blobs.added_age.lock() = ABANDONED_AFTER + SignedDuration::from_hours(1);
    *harness.blobs.refused_prefix.lock() = Some("local/idempotency/".to_owned());
    let config = entrypoint::Config {
        listen: None,
        sweep_seconds: 1,
        ..Default::default()
    };
    let sweeping = entrypoint::run(harness.context.clone(), config, CancellationToken::new());
    let removed = async {
        while states.read_status(&key).await.expect("answered").is_some() {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::select! {
        ended = sweeping => panic!("the service ended: {ended:?}"),
        removed = tokio::time::timeout(HANG_TIMEOUT, removed) => removed.expect("the state was deleted"),
    }
    assert_eq!(harness.count_tasks().await, 0);
}

#[tokio::test]
async fn a_sweep_that_a_shutdown_interrupts_does_not_delay_the_next_one() {
    let harness = Harness::new().await;
    harness.submit("").await;
    let (barrier, stop) = (Arc::new(Barrier::new(2)), CancellationToken::new());
    *harness.blobs.delayed_prefix.lock() = Some(("local/idempotency/", barrier.clone()));
    let config = entrypoint::Config {
        listen: None,
        sweep_seconds: 1,
        ..Default::default()
    };
    let interrupt = async {
        barrier.wait().await;
        stop.cancel();
    };
    let (ended, ()) = tokio::join!(
        entrypoint::run(harness.context.clone(), config, stop.clone()),
        interrupt
    );
    ended.expect("the service ended without an error");
    let key = task_states::ServiceLease::Sweep.key();
    let lease = harness
        .context
        .states
        .acquire_lease(&key, "another replica", Duration::from_secs(1))
        .await;
    assert!(lease.expect("answered").is_some());
}

#[tokio::test]
async fn a_task_with_an_invalid_record_keeps_its_state_when_a_sweep_deletes_its_last_command() {
    let harness = Harness::new().await;
    let (records, states) = (&harness.context.records, &harness.context.states);
    let mut keys = vec![];
    for _ in 0..2 {
        let id = harness.submit("").await.parse().expect("an id");
        let key = TaskKey {
            tenant: "local".parse().expect("a label"),
            id,
        };
        let first = records
            .read_command(&key, 1)
            .await
            .expect("answered")
            .expect("stored");
        records
            .put_outcome(&key, 1, &task_history::create_outcome(Ending::Applied))
            .await
            .expect("stored");
        // No service has processed the second command.
        let second = Command {
            revision: 2,
            ..first.clone()
        };
        assert!(records.create_command(&second).await.expect("stored"));
        states
            .add_facts(&[first.to_fact(), second.to_fact()])
            .await
            .expect("added");
        keys.push(key);
    }
    let record = format!("local/tasks/{}/000001/command", keys[0].id);
    records
        .blobs()
        .put(&record, "{}".into())
        .await
        .expect("stored");
    *harness.blobs.added_age.lock() = ABANDONED_AFTER + SignedDuration::from_hours(1);
    let config = entrypoint::Config {
        listen: None,
        sweep_seconds: 1,
        ..Default::default()
    };
    let sweeping = entrypoint::run(harness.context.clone(), config, CancellationToken::new());
    let read_state = async |index: usize| states.read_status(&keys[index]).await.expect("answered");
    let desired_revision = async |index| {
        read_state(index)
            .await
            .map(|status| status.desired_revision)
    };
    let recomputed = async {
        while desired_revision(1).await != Some(1) {
            tokio::time::sleep(Duration::from_millis(20)).await;
        }
    };
    tokio::select! {
        ended = sweeping => panic!("the service ended: {ended:?}"),
        recomputed = tokio::time::timeout(HANG_TIMEOUT, recomputed) => recomputed.expect("in time"),
    }
    assert_eq!(desired_revision(0).await, Some(2));
}

#[tokio::test]
async fn the_name_of_an_interrupted_request_is_free_after_a_minute() {
    let harness = Harness::new().await;
    let (tenant, name) = (
        "local".parse().expect("a label"),
        "shop".parse().expect("a name"),
    );
    let (records, id) = (&harness.context.records, TaskId::new());
    records
        .names()
        .claim_name(&tenant, &name, id)
        .await
        .expect("claimed");
    let (status, body) = send(harness.post("?name=shop", CONFIG_MAP)).await;
    assert_eq!(
        status, 409,
        "the request that claimed the name may still be running: {body}"
    );
    let detail = "the name `shop` is being claimed by another request; try again in a minute";
    assert_eq!((&body["detail"], body.get("id")), (&detail.into(), None));
    let computation = json!({ "name": "shop", "image": "a:1", "split": "a", "work": "b", "join": "c", "workers": 2 });
    let (_, body) = send(
        harness
            .http
            .post(format!("{}/swj", harness.url))
            .json(&computation),
    )
    .await;
    assert_eq!(body["detail"], detail);
    let last = async || {
        records
            .names()
            .find_last_claim(&tenant, &name)
            .await
            .expect("answered")
            .map(|(number, _)| number)
    };
    records
        .names()
        .claim_name(&tenant, &name, id)
        .await
        .expect("claimed");
    assert_eq!(last().await, Some(1));
    *harness.blobs.added_age.lock() = CLAIM_TAKEOVER_AGE + SignedDuration::from_secs(1);
    // Repeating the request creates a new claim, so a process that checked the old one cannot take over the name.
    records
        .names()
        .claim_name(&tenant, &name, id)
        .await
        .expect("claimed");
    assert_eq!(last().await, Some(2));
    harness.submit("?name=shop").await;
    let (status, body) = send(harness.post("?name=shop", CONFIG_MAP)).await;
    assert_eq!(
        status, 409,
        "a stored task keeps its name, however old the claim is: {body}"
    );
}

#[tokio::test]
async fn a_command_that_is_stored_despite_a_503_runs_without_another_request() {
    let harness = Harness::new().await;
    let mut facts = harness.subscribe_to_facts().await;
    harness.blobs.has_late_answers.store(true, Ordering::SeqCst);

    assert_eq!(send(harness.post("?name=shop", CONFIG_MAP)).await.0, 503);
    let fact = crate::harness::next_fact(&mut facts).await;

    let (status, refusal) = send(harness.post("?name=shop", CONFIG_MAP)).await;
    assert_eq!(
        (status, &refusal["id"]),
        (409, &fact.task.to_string().into())
    );
}
