//! Limits on the number of tasks, with many deleted tasks and with repeated requests.

use std::sync::atomic::Ordering;

use jiff::SignedDuration;
use serde_json::Value;
use sha2::{Digest as _, Sha256};
use task_history::compute_lowest_task_id;
use task_model::{Action, Command, TaskKey, TenantName, access::Scope, record::Ending};

use crate::harness::{CONFIG_MAP, Harness, send};

async fn limit_tasks(harness: &Harness, tenant: &TenantName, max_tasks: u32) {
    let mut record = harness
        .context
        .records
        .access()
        .read_tenant(tenant)
        .await
        .expect("read")
        .expect("there");
    record.max_tasks = max_tasks;
    harness
        .context
        .records
        .access()
        .put_tenant(&record)
        .await
        .expect("written");
    harness.context.access.refresh();
}

/// Submits a task of a tenant, and returns its command.
async fn submit_task(harness: &Harness, token: &str) -> Command {
    let (status, body) = send(harness.post("", CONFIG_MAP).bearer_auth(token)).await;
    assert_eq!(status, 202, "{body}");
    let id = body["id"].as_str().expect("an id").parse().expect("an id");
    let key = TaskKey {
        tenant: "acme".parse().expect("a label"),
        id,
    };
    harness
        .context
        .records
        .read_command(&key, 1)
        .await
        .expect("read")
        .expect("stored")
}

/// Stores the command again as that of another task, whose id has the given age.
async fn store_older_task(harness: &Harness, command: &Command, age: SignedDuration) -> Command {
    let older = Command {
        task: compute_lowest_task_id(age).expect("an id"),
        ..command.clone()
    };
    assert!(
        harness
            .context
            .records
            .create_command(&older)
            .await
            .expect("stored")
    );
    older
}

/// Stores the records of a completed deletion.
async fn delete_task(harness: &Harness, first: &Command) {
    let deletion = Command {
        revision: 2,
        action: Action::Delete,
        ..first.clone()
    };
    let records = &harness.context.records;
    assert!(records.create_command(&deletion).await.expect("stored"));
    records
        .put_outcome(
            &deletion.key(),
            2,
            &task_history::create_outcome(Ending::RolledBack),
        )
        .await
        .expect("stored");
}

#[tokio::test]
async fn the_old_deleted_tasks_of_a_tenant_with_a_limit_are_not_listed_for_each_new_task() {
    let harness = Harness::new().await;
    let (tenant, token) = harness.create_tenant("acme", &[Scope::Write]).await;
    limit_tasks(&harness, &tenant, 3).await;
    let first = submit_task(&harness, &token).await;
    for _ in 0..50 {
        let older = store_older_task(&harness, &first, SignedDuration::from_hours(48)).await;
        delete_task(&harness, &older).await;
    }
    submit_task(&harness, &token).await;
    harness.blobs.listed.store(0, Ordering::SeqCst);
    submit_task(&harness, &token).await;
    let listed = harness.blobs.listed.load(Ordering::SeqCst);
    assert!(listed < 50, "{listed}");
    assert_eq!(
        send(harness.post("", CONFIG_MAP).bearer_auth(&token))
            .await
            .0,
        403
    );
}

#[tokio::test]
async fn the_task_of_a_request_that_is_repeated_hours_later_counts_towards_the_limit() {
    let harness = Harness::new().await;
    let (tenant, token) = harness.create_tenant("acme", &[Scope::Write]).await;
    limit_tasks(&harness, &tenant, 1).await;
    let first = submit_task(&harness, &token).await;
    let request = || {
        harness
            .post("", CONFIG_MAP)
            .bearer_auth(&token)
            .header("idempotency-key", "k")
    };
    assert_eq!(send(request()).await.0, 403);
    // The refused request was sent two hours ago.
    let blobs = harness.context.records.blobs();
    let place = blobs
        .list("acme/idempotency/", None, 1)
        .await
        .expect("listed")
        .remove(0)
        .key;
    let body = blobs.get(&place).await.expect("read").expect("stored");
    let mut binding: Value = serde_json::from_slice(&body).expect("JSON");
    let id = compute_lowest_task_id(SignedDuration::from_hours(2))
        .expect("an id")
        .to_string();
    binding["task"] = id.clone().into();
    blobs
        .put(&place, binding.to_string().into())
        .await
        .expect("stored");
    delete_task(&harness, &first).await;
    let (status, body) = send(request()).await;
    assert_eq!((status, &body["id"]), (202, &id.into()), "{body}");
    assert_eq!(
        send(harness.post("", CONFIG_MAP).bearer_auth(&token))
            .await
            .0,
        403
    );
}

#[tokio::test]
async fn a_tenant_is_not_deleted_while_it_has_the_task_of_a_repeated_request() {
    let harness = Harness::new().await;
    let (_, token) = harness.create_tenant("acme", &[Scope::Write]).await;
    let first = submit_task(&harness, &token).await;
    let (status, refusal) = send(harness.delete("/tenants/acme")).await;
    assert!(
        status == 409
            && refusal["detail"]
                .to_string()
                .contains(&format!(": {};", first.name)),
        "{refusal}"
    );
    // Another process stores a task under the id of the first request.
    let repeated = store_older_task(&harness, &first, SignedDuration::from_hours(2)).await;
    delete_task(&harness, &first).await;
    assert_eq!(send(harness.delete("/tenants/acme")).await.0, 409);
    delete_task(&harness, &repeated).await;
    assert_eq!(send(harness.delete("/tenants/acme")).await.0, 204);
}

#[tokio::test]
async fn the_check_of_the_limit_reads_only_tasks_whose_deletion_has_begun() {
    let harness = Harness::new().await;
    let (tenant, token) = harness.create_tenant("acme", &[Scope::Write]).await;
    let first = submit_task(&harness, &token).await;
    for _ in 1..50 {
        store_older_task(&harness, &first, SignedDuration::from_hours(48)).await;
        delete_task(
            &harness,
            &store_older_task(&harness, &first, SignedDuration::from_hours(48)).await,
        )
        .await;
    }
    limit_tasks(&harness, &tenant, 50).await;

    harness.blobs.task_reads.store(0, Ordering::SeqCst);
    for expected in [403, 403, 202, 403] {
        if expected == 202 {
            delete_task(&harness, &first).await;
        }
        assert_eq!(
            send(harness.post("", CONFIG_MAP).bearer_auth(&token))
                .await
                .0,
            expected
        );
    }
    assert_eq!(
        harness.blobs.task_reads.load(Ordering::SeqCst),
        4 + 2,
        "a list each, and one look-up"
    );
}

#[tokio::test]
async fn the_limit_agrees_with_a_recount_while_other_replicas_change_tasks() {
    const LIMIT: usize = 4;
    let harness = Harness::new().await;
    let records = &harness.context.records;
    let (tenant, token) = harness.create_tenant("acme", &[Scope::Write]).await;
    limit_tasks(&harness, &tenant, LIMIT as u32).await;
    let first = submit_task(&harness, &token).await;
    let mut running = vec![first.clone()];
    let mut deleting = Vec::<Command>::new();

    for step in 0..=u8::MAX {
        let count = running.len() + deleting.len();
        match Sha256::digest([step])[0] % 5 {
            0 if count <= LIMIT => {
                running.push(store_older_task(&harness, &first, SignedDuration::ZERO).await)
            }
            1 if !running.is_empty() => {
                let deletion = Command {
                    revision: 2,
                    action: Action::Delete,
                    ..running.remove(0)
                };
                assert!(records.create_command(&deletion).await.expect("stored"));
                deleting.push(deletion);
            }
            2 if !deleting.is_empty() => {
                let outcome = task_history::create_outcome(Ending::RolledBack);
                records
                    .put_outcome(&deleting.remove(0).key(), 2, &outcome)
                    .await
                    .expect("stored");
            }
            _ if count < LIMIT => running.push(submit_task(&harness, &token).await),
            _ => assert_eq!(
                send(harness.post("", CONFIG_MAP).bearer_auth(&token))
                    .await
                    .0,
                403,
                "step {step}"
            ),
        }
    }
}
