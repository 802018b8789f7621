use jiff::Timestamp;
use task_model::{
    FactBody, Outcome, Problem, Rendered, TaskKey,
    fact::RevertDetails,
    record::{Ending, ValidationReport},
};

use crate::harness::{CONFIG_MAP, Harness, HarnessOptions, next_fact, send};

fn task_key(id: &str) -> TaskKey {
    TaskKey {
        tenant: "local".parse().expect("label"),
        id: id.parse().expect("id"),
    }
}

async fn store_rollback(harness: &Harness, id: &str, n: u32) {
    store_outcome(harness, id, n, Ending::RolledBack, vec![]).await;
}

async fn store_outcome(
    harness: &Harness,
    id: &str,
    n: u32,
    ending: Ending,
    problems: Vec<Problem>,
) {
    let outcome = Outcome {
        ending,
        time: Timestamp::now(),
        problems,
        objects: vec![],
        observed_version: 0,
        kept: vec![],
        live: None,
        finished_jobs: [].into(),
        unpruned: None,
    };
    harness
        .context
        .records
        .put_outcome(&task_key(id), n, &outcome)
        .await
        .expect("written");
}

#[tokio::test]
async fn a_put_creates_the_next_revision() {
    let harness = Harness::new().await;
    let id = harness.submit("?name=demo").await;
    let (status, body) = send(harness.put(&id, "?prune_volumes=true", CONFIG_MAP)).await;
    assert_eq!(
        (status, &body["revision"], &body["name"]),
        (202, &2.into(), &"demo".into()),
        "{body}"
    );
    let (status, body) = send(harness.put("demo", "", CONFIG_MAP)).await;
    assert_eq!(
        (status, &body["revision"], &body["id"]),
        (202, &3.into(), &id.as_str().into()),
        "{body}"
    );
    let command = harness
        .context
        .records
        .read_command(&task_key(&id), 2)
        .await
        .expect("read")
        .expect("stored");
    assert!(command.options.prune_volumes && !command.options.confirm_prune);
}

#[tokio::test]
async fn if_match_rejects_a_change_of_another_revision() {
    let harness = Harness::new().await;
    let id = harness.submit("").await;
    let put = |matching: &str| {
        harness
            .put(&id, "", CONFIG_MAP)
            .header("if-match", matching)
    };
    assert_eq!(send(put("7")).await.0, 412);
    assert_eq!(send(put("\"1\"")).await.0, 202);
    assert_eq!(send(put("1")).await.0, 412);
    assert_eq!(send(put("*")).await.0, 202);
    assert_eq!(send(put("one")).await.0, 400);
    let delete = harness
        .delete(&format!("/yaml/{id}"))
        .header("if-match", "1");
    assert_eq!(send(delete).await.0, 412);
}

#[tokio::test]
async fn concurrent_puts_create_different_revisions() {
    let harness = Harness::new().await;
    let id = harness.submit("").await;
    let answers =
        futures::future::join_all((0..6).map(|_| send(harness.put(&id, "", CONFIG_MAP)))).await;
    let mut numbers: Vec<_> = answers
        .iter()
        .map(|(status, body)| (*status, body["revision"].as_u64()))
        .collect();
    numbers.sort_unstable();
    assert_eq!(numbers, (2..8).map(|n| (202, Some(n))).collect::<Vec<_>>());
}

#[tokio::test]
async fn a_repeated_put_with_a_key_creates_one_revision() {
    let harness = Harness::new().await;
    let id = harness.submit("").await;
    let put = || {
        harness
            .put(&id, "", CONFIG_MAP)
            .header("idempotency-key", "k")
    };
    let ((_, one), (_, two)) = (send(put()).await, send(put()).await);
    assert_eq!(
        (&one["revision"], &two["revision"]),
        (&2.into(), &2.into()),
        "{two}"
    );
    let (status, _) = send(
        harness
            .delete(&format!("/yaml/{id}"))
            .header("idempotency-key", "k"),
    )
    .await;
    assert_eq!(status, 422);
}

#[tokio::test]
async fn concurrent_puts_with_different_keys_create_different_revisions() {
    let harness = Harness::new().await;
    let id = harness.submit("").await;
    let put = |key: usize| {
        let content = CONFIG_MAP.replace("k: v", &format!("k: v{key}"));
        send(
            harness
                .put(&id, "", content)
                .header("idempotency-key", key.to_string()),
        )
    };
    let answers = futures::future::join_all((0..24).map(put)).await;
    let mut numbers: Vec<_> = answers
        .iter()
        .map(|(status, body)| (*status, body["revision"].as_u64()))
        .collect();
    let again = futures::future::join_all((0..24).map(put)).await;
    let same: Vec<_> = again
        .iter()
        .map(|(status, body)| (*status, body["revision"].as_u64()))
        .collect();
    assert_eq!(numbers, same);
    numbers.sort_unstable();
    assert_eq!(numbers, (2..26).map(|n| (202, Some(n))).collect::<Vec<_>>());
}

#[tokio::test]
async fn concurrent_puts_with_the_same_key_create_one_revision() {
    let harness = Harness::new().await;
    let id = harness.submit("").await;
    // Half of the requests have the key; the others compete for revision numbers.
    let put = |i: usize| {
        let request = harness.put(&id, "", CONFIG_MAP);
        send(if i.is_multiple_of(2) {
            request.header("idempotency-key", "k")
        } else {
            request
        })
    };
    let answers = futures::future::join_all((0..24).map(put)).await;
    assert!(
        answers.iter().all(|(status, _)| *status == 202),
        "{answers:?}"
    );
    let under_key: std::collections::BTreeSet<_> = answers
        .iter()
        .step_by(2)
        .map(|(_, body)| body["revision"].as_u64())
        .collect();
    assert_eq!(under_key.len(), 1, "{under_key:?}");
    assert_eq!(
        harness
            .context
            .records
            .list_existing_records(&task_key(&id))
            .await
            .expect("read")
            .len(),
        14
    );
}

#[tokio::test]
async fn only_one_of_several_puts_for_the_same_if_match_revision_succeeds() {
    let harness = Harness::new().await;
    let id = harness.submit("").await;
    let put = |key: usize| {
        let request = harness.put(&id, "", CONFIG_MAP).header("if-match", "1");
        send(request.header("idempotency-key", key.to_string()))
    };
    let answers = futures::future::join_all((0..12).map(put)).await;
    let mut codes: Vec<_> = answers.iter().map(|(status, _)| *status).collect();
    codes.sort_unstable();
    assert_eq!(codes, [vec![202], vec![412; 11]].concat());
}

#[tokio::test]
async fn a_put_interrupted_at_any_point_creates_one_revision_when_repeated() {
    let harness = Harness::new().await;
    let id = harness.submit("").await;
    harness
        .bus
        .silent
        .store(true, std::sync::atomic::Ordering::SeqCst);
    let put = || {
        harness
            .put(&id, "", CONFIG_MAP)
            .header("idempotency-key", "k")
    };
    // Interrupted at different points, as by a crash.
    for milliseconds in [0, 1, 2, 5, 50] {
        let _ = tokio::time::timeout(std::time::Duration::from_millis(milliseconds), put().send())
            .await;
    }
    harness
        .bus
        .silent
        .store(false, std::sync::atomic::Ordering::SeqCst);
    let (status, body) = send(put()).await;
    assert_eq!((status, &body["revision"]), (202, &2.into()), "{body}");
    assert_eq!(
        harness
            .context
            .records
            .list_existing_records(&task_key(&id))
            .await
            .expect("read")
            .len(),
        2
    );
}

#[tokio::test]
async fn only_rendered_revisions_can_be_reverted_to() {
    let harness = Harness::new().await;
    let mut facts = harness.subscribe_to_facts().await;
    let id = harness.submit("").await;
    next_fact(&mut facts).await;
    let revert = |n: u32| harness.put(&id, &format!("?revision={n}"), "");
    let (status, body) = send(revert(1)).await;
    assert_eq!(
        (status, &body["errors"][0]["field"]),
        (422, &"revision".into()),
        "{body}"
    );
    harness
        .context
        .records
        .put_rendered(&task_key(&id), 1, &Rendered::default())
        .await
        .expect("written");
    assert_eq!(send(revert(9)).await.0, 422);
    assert_eq!(
        send(harness.put(&id, "?revision=1", CONFIG_MAP)).await.0,
        400
    );
    assert_eq!(send(revert(1)).await.0, 202);
    let to = |revision, rotate_credentials| {
        Some(RevertDetails {
            revision,
            rotate_credentials,
            restart: false,
            rerun: false,
        })
    };
    assert!(
        matches!(next_fact(&mut facts).await.body, FactBody::Submitted { to: found, .. } if found == to(1, false))
    );
    let (_, source) = send(harness.get(&format!("/yaml/{id}"))).await;
    assert_eq!(
        (&source["command"], &source["files"][0]["content"]),
        (&"revert".into(), &CONFIG_MAP.into())
    );
    assert_eq!(
        send(harness.put(&id, "?revision=1&rotate_credentials=true", ""))
            .await
            .0,
        202
    );
    assert!(
        matches!(next_fact(&mut facts).await.body, FactBody::Submitted { to: found, .. } if found == to(1, true))
    );
}

#[tokio::test]
async fn the_error_about_a_revision_that_does_not_exist_names_the_last_accepted_ones() {
    let harness = Harness::new().await;
    let id = harness.submit("").await;
    for revision in 1..=30 {
        let rendered = Rendered::default();
        harness
            .context
            .records
            .put_rendered(&task_key(&id), revision, &rendered)
            .await
            .expect("written");
    }
    let (_, body) = send(harness.put(&id, "?revision=99", "")).await;
    let known: Vec<_> = (11..=30).map(|revision| revision.to_string()).collect();
    let expected = format!(
        "revision 99 does not exist; expected one of: …, {}",
        known.join(", ")
    );
    assert_eq!(body["detail"], expected);
}

#[tokio::test]
async fn a_delete_is_the_last_command_of_a_task() {
    let harness = Harness::new().await;
    let mut facts = harness.subscribe_to_facts().await;
    let id = harness.submit("?name=demo").await;
    next_fact(&mut facts).await;
    let (status, body) = send(harness.delete(&format!("/yaml/{id}"))).await;
    assert_eq!(
        (status, &body["revision"], &body["state"]),
        (202, &2.into(), &"ROLLING_BACK".into())
    );
    assert_eq!(
        next_fact(&mut facts).await.body,
        FactBody::RollbackRequested {
            actor: Some("local".to_owned())
        }
    );
    // A repeated deletion publishes the same command again.
    let (status, body) = send(harness.delete(&format!("/yaml/{id}"))).await;
    assert_eq!((status, &body["revision"]), (202, &2.into()));
    assert_eq!(send(harness.put(&id, "", CONFIG_MAP)).await.0, 409);
    assert_eq!(send(harness.post("?name=demo", CONFIG_MAP)).await.0, 409);
    store_rollback(&harness, &id, 2).await;
    let (status, body) = send(harness.delete(&format!("/yaml/{id}"))).await;
    assert_eq!((status, &body["state"]), (202, &"ROLLED_BACK".into()));
    let other = harness.submit("?name=demo").await;
    assert_ne!(other, id);
}

#[tokio::test]
async fn a_task_stays_in_its_cluster() {
    let targets = vec!["west".to_owned(), "east".to_owned()];
    let harness = Harness::start(HarnessOptions {
        targets,
        ..HarnessOptions::default()
    })
    .await;
    let id = harness.submit("?target=west").await;
    harness
        .context
        .records
        .put_rendered(&task_key(&id), 1, &Rendered::default())
        .await
        .expect("written");
    let moved = harness.put(&id, "?target=east", CONFIG_MAP);
    let (status, body) = send(moved).await;
    assert_eq!(
        (status, &body["errors"][0]["field"]),
        (409, &"target".into()),
        "{body}"
    );
    assert!(
        body["detail"]
            .as_str()
            .is_some_and(|d| d.contains("in the cluster `west`")),
        "{body}"
    );
    assert_eq!(
        send(harness.put(&id, "?revision=1&target=east", ""))
            .await
            .0,
        409
    );
    for (n, request) in [
        (2, harness.put(&id, "", CONFIG_MAP)),
        (3, harness.put(&id, "?target=west", CONFIG_MAP)),
        (4, harness.put(&id, "?revision=1", "")),
        (5, harness.put(&id, "", CONFIG_MAP)),
        (6, harness.delete(&format!("/yaml/{id}"))),
    ] {
        let (status, body) = send(request).await;
        assert_eq!((status, &body["revision"]), (202, &n.into()), "{body}");
        let command = harness
            .context
            .records
            .read_command(&task_key(&id), n)
            .await
            .expect("read")
            .expect("stored");
        assert_eq!(command.options.target, "west", "{n}");
    }
    assert_eq!(
        send(harness.delete(&format!("/yaml/{id}?target=west")))
            .await
            .0,
        400
    );
    let home = harness.submit("").await;
    let (status, body) = send(harness.put(&home, "?target=west", CONFIG_MAP)).await;
    assert!(
        status == 409
            && body["detail"]
                .as_str()
                .is_some_and(|d| d.contains("the default cluster")),
        "{body}"
    );
}

#[tokio::test]
async fn a_task_without_objects_in_its_cluster_can_move() {
    let targets = vec!["west".to_owned(), "east".to_owned()];
    let harness = Harness::start(HarnessOptions {
        targets,
        ..HarnessOptions::default()
    })
    .await;
    let id = harness.submit("?target=west").await;
    let records = &harness.context.records;
    let moved = || send(harness.put(&id, "?target=east", CONFIG_MAP));
    let (status, body) = moved().await;
    assert!(
        status == 409
            && body["detail"]
                .as_str()
                .is_some_and(|d| d.contains("revision 1 is still in progress")),
        "{body}"
    );
    let refused = ValidationReport {
        problems: vec![Problem::error("unknown_field", "no")],
        rejected: true,
    };
    records
        .put_report(&task_key(&id), 1, &refused)
        .await
        .expect("written");
    assert_eq!(moved().await.0, 202, "revision 1 was rejected");
    let command = records
        .read_command(&task_key(&id), 2)
        .await
        .expect("read")
        .expect("stored");
    assert_eq!(command.options.target, "east");
    // A revision that the cluster rejected before any write counts like a rejected one.
    records
        .put_rendered(&task_key(&id), 2, &Rendered::default())
        .await
        .expect("written");
    store_outcome(
        &harness,
        &id,
        2,
        Ending::Failed,
        vec![Problem::error("already_exists", "no")],
    )
    .await;
    assert_eq!(
        send(harness.put(&id, "?target=west", CONFIG_MAP)).await.0,
        202
    );
    records
        .put_rendered(&task_key(&id), 3, &Rendered::default())
        .await
        .expect("written");
    store_outcome(
        &harness,
        &id,
        3,
        Ending::Failed,
        vec![Problem::error("not_ready_in_time", "no")],
    )
    .await;
    assert_eq!(moved().await.0, 409, "something may be left in the cluster");
}

#[tokio::test]
async fn a_task_that_a_revert_moved_stays_in_its_new_cluster() {
    let targets = vec!["west".to_owned(), "east".to_owned()];
    let harness = Harness::start(HarnessOptions {
        targets,
        ..HarnessOptions::default()
    })
    .await;
    let id = harness.submit("?target=west").await;
    harness
        .context
        .records
        .put_rendered(&task_key(&id), 1, &Rendered::default())
        .await
        .expect("written");
    store_outcome(
        &harness,
        &id,
        1,
        Ending::Failed,
        vec![Problem::error("already_exists", "no")],
    )
    .await;
    for (n, request) in [
        (2, harness.put(&id, "?revision=1&target=east", "")),
        (3, harness.put(&id, "", CONFIG_MAP)),
    ] {
        let (status, body) = send(request).await;
        assert_eq!(status, 202, "{body}");
        let command = harness
            .context
            .records
            .read_command(&task_key(&id), n)
            .await
            .expect("read")
            .expect("stored");
        assert_eq!(command.options.target, "east", "{n}");
    }
}

#[tokio::test]
async fn a_put_with_a_key_and_without_a_cluster_can_be_repeated() {
    let harness = Harness::start(HarnessOptions {
        targets: vec!["west".into()],
        ..HarnessOptions::default()
    })
    .await;
    let id = harness.submit("?target=west").await;
    let put = || {
        harness
            .put(&id, "", CONFIG_MAP)
            .header("idempotency-key", "k")
    };
    let ((_, one), (_, two)) = (send(put()).await, send(put()).await);
    assert_eq!(
        (&one["revision"], &two["revision"]),
        (&2.into(), &2.into()),
        "{two}"
    );
}

#[tokio::test]
async fn changing_a_task_that_does_not_exist_returns_404() {
    let harness = Harness::new().await;
    let path = "019a0000-0000-7000-8000-000000000001";
    assert_eq!(send(harness.put(path, "", CONFIG_MAP)).await.0, 404);
    assert_eq!(send(harness.delete(&format!("/yaml/{path}"))).await.0, 404);
}
