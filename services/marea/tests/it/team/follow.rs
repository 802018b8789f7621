//! `marea follow` with the real `git`.

use std::{fs, thread};

use super::{
    PATIENCE, Team, assert_says, prepend_programs, receiver::Receiver, write_chart_file,
    write_deployment, write_settings,
};
use crate::program::ok;

const FOLLOW: &str = "follow . --path ./shop/ --name shop --once --wait";

fn write_secret(value: &str) -> String {
    format!(
        "apiVersion: v1\nkind: Secret\nmetadata: {{name: login}}\nstringData: {{password: {value}}}\n"
    )
}

#[test]
fn a_move_to_another_namespace_needs_a_confirmation_and_so_does_its_revert() {
    let team = Team::start(&[]);
    team.write("shop/login.yaml", &write_secret("one"));
    team.commit("Open the shop");
    ok(team.run(&format!("{FOLLOW} --namespace staging")));

    team.commit("Forget the option");
    assert_says(
        &team.run(FOLLOW).err,
        &["in the namespace `staging`, and create new ones in the namespace `default`"],
    );
    assert_says(
        &team.run(FOLLOW).err,
        &["run `marea revert shop --to 2 --confirm-prune`"],
    );
    ok(team.run("revert shop --to 2 --confirm-prune --wait"));
    assert_says(&ok(team.run(FOLLOW)), &["the task is DONE"]);
    assert_says(
        &team.run("revert shop --wait").err,
        &["nothing was sent", "`--confirm-prune`"],
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_commit_that_changes_objects_is_applied_once_and_no_fault_deletes_anything() {
    let team = Team::start(&[]);
    let count_revisions = || team.read_json("status shop")["desired_revision"].clone();
    team.write("shop/web.yaml", &write_deployment("shop:1", ""));
    team.write("shop/login.yaml", &write_secret("one"));
    team.commit("Open the shop");
    ok(team.run(FOLLOW));
    team.write(
        "shop/web.yaml",
        &format!("# A comment\n{}", write_deployment("shop:1", "")),
    );
    team.commit("Add a comment");
    assert_says(
        &ok(team.run(FOLLOW)),
        &["same objects as revision 1; the task is DONE"],
    );

    team.write("shop/login.yaml", &write_secret("two"));
    let second = team.commit("Change the password");
    thread::scope(|scope| (0..3).for_each(|_| drop(scope.spawn(|| team.run(FOLLOW)))));
    let history = team.read_json("history shop");
    assert_eq!(
        (
            &history["revisions"][0]["revision"],
            &history["revisions"][0]["commit"]
        ),
        (&2.into(), &second.into())
    );
    assert_eq!(history["revisions"][0]["message"], "Change the password");

    ok(team.run("revert shop --wait"));
    team.commit("Change nothing");
    assert_says(
        &team.run(FOLLOW).err,
        &["revision 2, which somebody has reverted"],
    );
    assert_says(
        &ok(team.run("status shop")),
        &["follows   shop in ", "somebody has reverted"],
    );
    team.write(
        "shop/web.yaml",
        &write_deployment("shop:1", "").replace("selector", "selektor"),
    );
    team.commit("Misspell a field");
    for _ in 0..2 {
        assert_eq!(team.run(FOLLOW).code, 1);
        assert_eq!(count_revisions(), 4);
    }

    let receiver = Receiver::start().await;
    ok(team.run(&format!(
        "notify add {}/all --event commit.refused",
        receiver.url
    )));
    fs::remove_file(team.locate("shop/login.yaml")).expect("removed");
    team.write("shop/web.yaml", "# Nothing\n");
    team.commit("Empty the files");
    for _ in 0..2 {
        assert_says(&team.run(FOLLOW).err, &["no objects"]);
    }
    fs::write(
        team.folder.path().join("private.yaml"),
        write_secret("private"),
    )
    .expect("written");
    std::os::unix::fs::symlink(
        team.folder.path().join("private.yaml"),
        team.locate("shop/link.yaml"),
    )
    .expect("linked");
    team.commit("Link to a file of this computer");
    assert_says(
        &team.run(FOLLOW).err,
        &["the link shop/link.yaml leads to no file of the repository"],
    );
    assert_says(
        &team.run(&FOLLOW.replace("follow .", "follow missing")).err,
        &["git cannot read missing"],
    );
    assert_says(
        &team.run(&FOLLOW.replace("follow .", "follow shop")).err,
        &["is not the top folder of a Git repository"],
    );
    receiver
        .await_events("/all", &["shop commit.refused null"; 2], PATIENCE)
        .await;
    assert_eq!(
        (count_revisions(), receiver.list_requests("/all").len()),
        (4.into(), 2)
    );
    // The page leaves out what a busy server does not send in time.
    let is_whole = async || {
        let page = testkit::http()
            .get(format!("{}/tasks/shop", team.up.server))
            .send()
            .await
            .expect("answered");
        let page = page.text().await.expect("text");
        let parts = [
            "leads to no file",
            "Repository checked",
            "Change the password",
            "Deployment/web",
        ];
        parts
            .into_iter()
            .find(|part| !page.contains(part))
            .map_or(Ok(()), Err)
    };
    testkit::until("the page has all parts", PATIENCE, is_whole)
        .await
        .expect("in time");

    fs::remove_file(team.locate("shop/link.yaml")).expect("removed");
    team.write(
        "shop/web.yaml",
        &(write_deployment("shop:2", "") + "---\n" + &write_secret("three")),
    );
    team.commit("Correct the files");
    ok(team.run(FOLLOW));
    ok(team.run("delete shop --wait"));
    team.commit("Change nothing again");
    assert_says(
        &team.run(FOLLOW).err,
        &["revision 5, but the task was deleted"],
    );
}

#[test]
#[ignore = "servers"]
fn changed_values_need_no_commit_and_undo_no_revert() {
    let Some(programs) = testkit::find_programs(["helm"]) else {
        return;
    };
    let mut team = Team::start(&[]);
    team.path = prepend_programs(&programs);
    let follow = |more: &str| {
        team.run(&format!(
            "follow . --path shop --name shop --once --wait --set color={more}"
        ))
    };
    team.write("shop/Chart.yaml", &write_chart_file("shop", ""));
    team.write(
        "shop/templates/a.yaml",
        &write_settings("shop", "{{ .Values.color }}-{{ .Release.Revision }}"),
    );
    team.commit("First");

    for color in ["red --take-over", "red", "blue", "red"] {
        ok(follow(color));
    }
    team.write("shop/values.yaml", "# Changes no object.");
    team.commit("Add a comment");
    ok(follow("red"));
    assert_says(&ok(team.run("get shop")), &["red-3"]);

    ok(team.run("revert shop --wait"));
    assert_says(
        &follow("red").err,
        &["revision 3, which somebody has reverted"],
    );
    assert_says(&ok(team.run("get shop")), &["blue-2"]);
}
