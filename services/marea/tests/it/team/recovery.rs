//! `marea follow` gets over edits by hand and missed deadlines, and its silence is reported.

use testkit::{Kubernetes, KubernetesOptions, Process, until};

use super::{PATIENCE, Team, assert_says, receiver::Receiver, write_deployment, write_settings};
use crate::program::{command, ok};

const FOLLOW: &str = "follow . --path shop --name shop";
const MIGRATION: &str = "\
apiVersion: batch/v1
kind: Job
metadata: {generateName: migrate-, annotations: {argocd.argoproj.io/hook: PreSync}}
spec: {template: {spec: {restartPolicy: Never, containers: [{name: migrate, image: 'shop:1'}]}}}
";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long"]
async fn a_commit_takes_edits_back_and_a_late_one_is_continued_without_its_hook() {
    let Some(cluster) = Kubernetes::start(KubernetesOptions::default()).await else {
        return;
    };
    let Some(team) = Team::on_cluster(&cluster, &[]) else {
        return;
    };
    let follow = |more: &str| team.run(&format!("{FOLLOW} --once --wait --repair{more}"));
    let read_field = |object: &str, path: &str| {
        ok(team.run_tool("kubectl", &format!("get {object} -o jsonpath={{{path}}}")))
    };
    team.write("shop/migration.yaml", MIGRATION);
    team.write("shop/settings.yaml", &write_settings("shop", "first"));
    team.commit("First");
    ok(follow(""));
    let first_job = read_field("job/migrate-hook", ".metadata.uid");

    ok(team.run_tool(
        "kubectl",
        r#"patch configmap shop --patch {"data":{"value":"edited"}}"#,
    ));
    team.write("shop/settings.yaml", &write_settings("shop", "second"));
    team.write(
        "shop/web.yaml",
        &(write_deployment("shop:1", "") + "      nodeSelector: {disk: fast}\n"),
    );
    team.commit("Ask for a node that does not exist yet");
    assert_says(&follow(" --ready-deadline 20s").err, &["not_ready_in_time"]);
    assert_eq!(read_field("configmap/shop", ".data.value"), "second");
    let second_job = read_field("job/migrate-hook", ".metadata.uid");
    assert_ne!(first_job, second_job);

    ok(team.run_tool("kubectl", "label nodes --all disk=fast"));
    await_note(&team, "became healthy after its deadline").await;
    assert_says(
        &follow("").err,
        &["revision 2 is healthy by now; sent once more as revision 3"],
    );
    assert_says(&ok(follow("")), &["the task is DONE"]);
    assert_eq!(read_field("job/migrate-hook", ".metadata.uid"), second_job);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long"]
async fn a_silent_follower_is_reported_until_it_is_back() {
    let team = Team::start(&[]);
    let receiver = Receiver::start().await;
    ok(team.run(&format!("notify add {}/all", receiver.url)));
    team.write("shop/settings.yaml", &write_settings("shop", "first"));
    team.commit("First");

    let follow = team.prepare(command(&team.up.server), &format!("{FOLLOW} --every 1s"));
    let follower = Process::start(
        "marea follow",
        follow,
        &team.folder.path().join("follow.log"),
    );
    receiver
        .await_events("/all", &["shop revision.done 1"], PATIENCE)
        .await;
    let has_reported = async || {
        team.read_json("history shop")["follows"]
            .is_object()
            .then_some(())
            .ok_or("no report")
    };
    until("the follower has reported", PATIENCE, has_reported)
        .await
        .expect("in time");
    follower.kill();
    receiver
        .await_events(
            "/all",
            &["shop revision.done 1", "shop follow.stalled null"],
            2 * PATIENCE,
        )
        .await;
    await_note(&team, "stalled: `marea follow` has not reported since").await;

    ok(team.run(&format!("{FOLLOW} --once")));
    let all = [
        "shop revision.done 1",
        "shop follow.stalled null",
        "shop follow.resumed null",
    ];
    receiver.await_events("/all", &all, PATIENCE).await;
    assert!(!ok(team.run("list")).contains("stalled"));
}

async fn await_note(team: &Team, note: &str) {
    let has_note = async || {
        let listed = ok(team.run("list"));
        if listed.contains(note) {
            Ok(())
        } else {
            Err(listed)
        }
    };

    until(note, PATIENCE, has_note).await.expect("in time");
}
