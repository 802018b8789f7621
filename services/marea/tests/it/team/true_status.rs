//! The status lists the task's objects in every state, says nothing untrue about them, and stays small.

use client::{Client, RevisionOptions, Upload};
use task_model::{Health, Provenance, SourceFile, State, TaskStatus};

use super::{
    PATIENCE, Team,
    kept_data::{list_names, write_claim},
    write_deployment, write_settings,
};
use crate::program::ok;

/// Sends files over HTTP, without the checks of the command line, and returns the status at the end of the revision.
async fn send(
    client: &Client,
    task: &str,
    documents: &[String],
    options: RevisionOptions,
) -> TaskStatus {
    let files = vec![SourceFile {
        name: "all.yaml".to_owned(),
        content: documents.join("---\n"),
    }];
    let upload = Upload {
        files,
        name: task.parse().ok(),
        options,
        if_match: None,
    };
    let accepted = match client.get_status(task).await {
        Ok(_) => client.replace_task(task, &upload).await,
        Err(_) => client.submit_task(&upload).await,
    };
    wait_for_end(client, task, accepted.expect("accepted").revision).await
}

async fn wait_for_end(client: &Client, task: &str, revision: u32) -> TaskStatus {
    let has_ended = async || {
        let status = client.get_status(task).await.expect("answered");
        // The fact about a revert may arrive before that about the failure.
        let is_complete = status.state != State::Failed
            || status.revisions[0].find_fact_time("task.failed").is_some();
        (status.desired_revision == revision && status.state.is_final() && is_complete)
            .then_some(status)
            .ok_or("in progress")
    };
    testkit::until("the revision ends", PATIENCE, has_ended)
        .await
        .expect("in time")
}

fn describe_objects(status: &TaskStatus) -> Vec<String> {
    let objects = status.objects.iter();
    let mut lines: Vec<_> = objects
        .map(|own| format!("{} {}", own.object, own.reason).trim().to_owned())
        .collect();
    lines.sort();
    lines
}

fn follow(no_prune: bool) -> RevisionOptions {
    let provenance = Provenance {
        followed_path: "apps".to_owned(),
        ..Provenance::default()
    };
    RevisionOptions {
        provenance,
        no_prune: Some(no_prune),
        ..RevisionOptions::default()
    }
}

#[tokio::test]
async fn a_failed_revision_lists_the_objects_of_earlier_ones_and_nothing_is_progressing() {
    let team = Team::start(&[]);
    let client = Client::new(&team.up.server, None).expect("an address");
    let all = [
        write_settings("one", "1"),
        write_settings("two", "2"),
        write_settings("three", "3"),
        write_claim("data", ""),
    ];
    send(&client, "shop", &all, RevisionOptions::default()).await;

    let guarded = send(&client, "shop", &all[..1], RevisionOptions::default()).await;
    assert_eq!(guarded.state, State::Failed);
    assert_eq!(
        describe_objects(&guarded),
        [
            "ConfigMap/one",
            "ConfigMap/three NotPruned",
            "ConfigMap/two NotPruned",
            "PersistentVolumeClaim/data NotPruned"
        ]
    );

    let crashing = write_deployment("shop:1", "").replace(
        "metadata: {labels",
        "metadata: {annotations: {sandbox.marea.dev/outcome: CrashLoopBackOff}, labels",
    );
    let options = RevisionOptions {
        ready_deadline: Some("2s".to_owned()),
        ..RevisionOptions::default()
    };
    let failed = send(&client, "shop", &[&all[..3], &[crashing]].concat(), options).await;
    assert_eq!(
        (failed.state, failed.health, failed.objects.len()),
        (State::Failed, Health::Degraded, 5)
    );
    assert!(
        failed
            .objects
            .iter()
            .all(|object| object.health != Health::Progressing)
    );
}

#[tokio::test]
async fn a_rejected_revision_neither_sets_nor_ends_a_lifetime() {
    let team = Team::start(&[]);
    let client = Client::new(&team.up.server, None).expect("an address");
    let good = [write_deployment("shop:1", "")];
    let bad = [write_settings("typo", "1").replace("data: {value", "date: {value")];
    let live_for = |time: &str| RevisionOptions {
        delete_after: Some(time.to_owned()),
        ..RevisionOptions::default()
    };

    let rejected = send(&client, "shop", &bad, live_for("1h")).await;
    assert_eq!(
        (rejected.state, rejected.health, rejected.delete_at),
        (State::Rejected, Health::Degraded, None)
    );
    send(&client, "shop", &good, RevisionOptions::default()).await;
    assert_eq!(
        send(&client, "shop", &bad, live_for("1s")).await.delete_at,
        None
    );
    assert_eq!(
        team.read_json("restart shop --wait")["delete_at"],
        serde_json::Value::Null
    );

    // Expiries are handled in order, so that of `shop` is past when `preview` is deleted.
    let end = send(
        &client,
        "preview",
        &[write_settings("preview", "1")],
        live_for("15s"),
    )
    .await
    .delete_at;
    assert!(end.is_some());
    assert_eq!(
        send(&client, "preview", &bad, RevisionOptions::default())
            .await
            .delete_at,
        end
    );
    assert_eq!(
        wait_for_end(&client, "preview", 3).await.state,
        State::RolledBack
    );
    assert_eq!(team.read_json("status shop")["state"], "DONE");
}

#[tokio::test]
async fn objects_that_are_not_pruned_stay_listed_until_they_are_handed_over_or_pruned() {
    let team = Team::start(&[]);
    let client = Client::new(&team.up.server, None).expect("an address");
    let old = [
        write_settings("one", "1"),
        write_settings("two", "2"),
        write_deployment("shop:1", ""),
    ];
    send(&client, "old", &old, follow(false)).await;
    let is_refused = |status: TaskStatus| {
        status.revisions[0]
            .problems
            .iter()
            .any(|problem| problem.code == "owned_by_task")
    };
    assert!(is_refused(
        send(&client, "new", &old[2..], follow(false)).await
    ));

    send(&client, "old", &old[..1], follow(true)).await;
    let restarted = team.read_json("revert old --to 2 --wait");
    assert_eq!(
        list_names(&restarted["objects"]),
        ["ConfigMap/one", "ConfigMap/two", "Deployment/web"]
    );
    assert!(is_refused(
        send(&client, "new", &old[2..], RevisionOptions::default()).await
    ));

    let changed = [write_deployment("shop:2", "")];
    assert_eq!(
        send(&client, "new", &changed, follow(false)).await.state,
        State::Done
    );
    let pruning = client
        .revert_task("old", 2, &follow(false))
        .await
        .expect("accepted");
    assert_eq!(
        describe_objects(&wait_for_end(&client, "old", pruning.revision).await),
        ["ConfigMap/one"]
    );

    // The object neither goes with its earlier task, nor shares fields with it.
    ok(team.run("delete old --wait"));
    team.write("web.yaml", &write_deployment("shop:3", ""));
    assert_eq!(
        team.read_json("diff -f web.yaml --name new")["objects"][0]["change"],
        "update"
    );
    ok(team.run("apply -f web.yaml --name new --wait"));
}

#[tokio::test]
async fn the_status_has_the_newest_twenty_revisions_and_the_live_one() {
    let team = Team::start(&[]);
    let client = Client::new(&team.up.server, None).expect("an address");
    send(
        &client,
        "shop",
        &[write_settings("shop", "1")],
        RevisionOptions::default(),
    )
    .await;
    let bad = [write_settings("typo", "1").replace("data: {value", "date: {value")];
    for _ in 0..22 {
        send(&client, "shop", &bad, RevisionOptions::default()).await;
    }

    let list_numbers = |status: &TaskStatus| {
        status
            .revisions
            .iter()
            .map(|own| own.revision)
            .collect::<Vec<_>>()
    };
    let expected: Vec<_> = (4..=23).rev().chain([1]).collect();
    assert_eq!(
        list_numbers(&client.get_status("shop").await.expect("answered")),
        expected
    );
    let page = client
        .list_tasks(client::TaskFilter::default(), None, 10)
        .await
        .expect("answered");
    assert_eq!(list_numbers(&page.tasks[0]), expected);
    assert_eq!(
        client
            .get_whole_status("shop")
            .await
            .expect("answered")
            .revisions
            .len(),
        23
    );
    assert!(team.run("wait shop --revision 2").err.contains("REJECTED"));
}

#[tokio::test]
async fn a_moved_object_loses_the_fields_of_its_earlier_task_and_outlives_a_revert() {
    let team = Team::start(&[]);
    let client = Client::new(&team.up.server, None).expect("an address");
    let moved = write_settings("moved", "1");
    let with_more = moved.replace("{value", "{old: '1', value");
    let (rest, own) = (write_settings("rest", "1"), write_settings("own", "1"));
    send(&client, "old", &[rest.clone(), with_more], follow(false)).await;
    send(&client, "new", std::slice::from_ref(&own), follow(false)).await;
    send(&client, "old", &[rest], follow(true)).await;

    let broken = write_deployment("shop:1", "").replace(
        "metadata: {labels",
        "metadata: {annotations: {sandbox.marea.dev/outcome: CrashLoopBackOff}, labels",
    );
    let options = RevisionOptions {
        on_failure: Some(task_model::OnFailure::Revert),
        ready_deadline: Some("2s".to_owned()),
        ..follow(false)
    };
    let reverted = send(
        &client,
        "new",
        &[own.clone(), moved.clone(), broken],
        options,
    )
    .await;
    assert!(
        describe_objects(&reverted).contains(&"ConfigMap/moved NotPruned".to_owned()),
        "{reverted:?}"
    );

    // The key `old` is gone, so adding it is a change.
    team.write(
        "new.yaml",
        &[own, moved.replace("{value", "{old: '1', value")].join("---\n"),
    );
    let plan = team.read_json("diff -f new.yaml --name new --confirm-prune");
    assert_eq!(plan["objects"][1]["change"], "update", "{plan}");
}
