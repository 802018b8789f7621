//! `marea follow --apps`.

use std::{
    fs,
    os::unix::fs::{PermissionsExt as _, symlink},
};

use client::Client;
use testkit::{Process, until};

use super::{PATIENCE, Team, assert_says, prepend_programs, write_chart_file, write_settings};
use crate::program::{command, ok};

pub const FOLLOW: &str = "follow . --apps apps --once --wait";

/// `source` has the fields besides the address.
pub fn add_application(team: &Team, name: &str, source: &str) {
    let application = format!(
        "apiVersion: argoproj.io/v1alpha1\nkind: Application\nmetadata: {{name: {name}}}\nspec:\n  \
         source: {{repoURL: '{}', {source}}}\n  destination: {{namespace: staging}}\n  \
         syncPolicy: {{automated: {{prune: true}}}}\n",
        team.locate("").display()
    );
    team.write(&format!("apps/{name}.yaml"), &application);
}

pub fn add_plain_application(team: &Team, name: &str) {
    add_application(team, name, &format!("path: {name}"));
    team.write(
        &format!("{name}/settings.yaml"),
        &write_settings(name, "first"),
    );
}

#[test]
fn an_application_that_cannot_be_followed_holds_up_no_other_and_changes_no_task() {
    let team = Team::start(&[]);
    for name in ["shop", "removed", "broken", "manual", "taken"] {
        add_plain_application(&team, name);
    }
    add_application(&team, "renamed", "path: shop, plugin: {name: other}");
    symlink("missing.yaml", team.locate("apps/link.yaml")).unwrap();
    team.write("broken/settings.yaml", "kind: [");
    let manual = fs::read_to_string(team.locate("apps/manual.yaml")).unwrap();
    team.write(
        "apps/manual.yaml",
        &manual.replace("automated: {prune: true}", ""),
    );
    team.commit("Add the applications");
    team.write("by-hand.yaml", &write_settings("by-hand", "first"));
    ok(team.run("apply -f by-hand.yaml --name taken --wait"));

    assert_says(
        &team.run("follow . --apps apps --dry-run").out,
        &["--adopt taken"],
    );

    let first = team.run(FOLLOW);
    assert_eq!(first.code, 1, "{}", first.err);
    assert_says(
        &first.err,
        &[
            "cannot honor spec.source.plugin",
            "settings.yaml:1:7: error: not valid YAML",
            "the task taken comes from another source",
            "not current: 4 of 7 applications",
        ],
    );
    assert_eq!(
        first.err.matches("not valid YAML").count(),
        1,
        "{}",
        first.err
    );
    let placed = team.read_json("get shop --rendered");
    assert_eq!(
        placed["objects"][0]["manifest"]["metadata"]["namespace"],
        "staging"
    );

    for name in ["removed", "broken", "renamed", "taken", "link"] {
        fs::remove_file(team.locate(&format!("apps/{name}.yaml"))).unwrap();
    }
    team.write("shop/settings.yaml", &write_settings("shop", "second"));
    team.commit("Keep only the shop");
    ok(team.run(FOLLOW));
    for (name, revision) in [("shop", 2), ("removed", 1), ("taken", 1)] {
        let status = team.read_json(&format!("status {name}"));
        assert_eq!(
            (&status["state"], &status["desired_revision"]),
            (&"DONE".into(), &revision.into()),
            "{name}"
        );
    }
    assert_says(
        &ok(team.run("status removed")),
        &["apps no longer has a valid Application"],
    );
    assert_says(&ok(team.run("list")), &["not current: commit"]);

    add_plain_application(&team, "taken");
    team.commit("Move the task in");
    ok(team.run(&format!("{FOLLOW} --adopt taken --confirm-prune")));
    assert_says(&ok(team.run("get taken")), &["name: 'taken'"]);
    ok(team.run(FOLLOW));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "servers"]
async fn with_50_applications_an_unrelated_commit_costs_one_fetch_and_no_rendering() {
    let Some([git, helm]) = testkit::find_programs(["git", "helm"]) else {
        return;
    };
    let mut team = Team::start(&[]);
    let calls = team.folder.path().join("calls");
    for (name, program) in [("git", git), ("helm", helm)] {
        let script = team.folder.path().join(name);
        let text = format!(
            "#!/bin/sh\necho \"{name} $*\" >>{}\nexec {} \"$@\"\n",
            calls.display(),
            program.display()
        );
        fs::write(&script, text).unwrap();
        fs::set_permissions(&script, fs::Permissions::from_mode(0o700)).unwrap();
    }
    team.path = prepend_programs(&[team.folder.path().join("git")]);
    let count_calls = || {
        let text = fs::read_to_string(&calls).unwrap();
        [" fetch ", " checkout-index ", "helm template"].map(|words| text.matches(words).count())
    };

    team.write("chart/Chart.yaml", &write_chart_file("chart", ""));
    team.write(
        "chart/templates/settings.yaml",
        &write_settings("{{ .Release.Name }}", "{{ .Values.color }}"),
    );
    for number in 0..50 {
        let name = format!("app-{number}");
        if number < 10 {
            add_application(
                &team,
                &name,
                "path: chart, helm: {parameters: [{name: color, value: red}]}",
            );
        } else {
            add_plain_application(&team, &name);
        }
    }
    let first = team.commit("Add the applications");
    let follow = team.prepare(command(&team.up.server), "follow . --apps apps --every 3s");
    let follower = Process::start(
        "marea follow",
        follow,
        &team.folder.path().join("follow.log"),
    );
    await_reports(&team, &follower, &first).await;
    let [_, checkouts, renderings] = count_calls();
    assert!(
        checkouts >= 50 && renderings == 10,
        "{checkouts} checkouts, {renderings} renderings"
    );

    fs::write(&calls, "").unwrap();
    team.write("README.md", "Concerns no application.");
    await_reports(&team, &follower, &team.commit("Add a README")).await;
    assert_eq!(count_calls(), [1, 0, 0]);

    add_application(
        &team,
        "app-0",
        "path: chart, helm: {parameters: [{name: color, value: blue}]}",
    );
    let change = team.commit("Change a parameter");
    await_reports(&team, &follower, &change).await;
    assert_eq!(count_calls()[2], 1);
    assert_says(&ok(team.run("get app-0")), &["blue"]);
    assert_eq!(
        team.read_json("history app-0")["revisions"][0]["commit"],
        change
    );
}

/// Waits until each application has been checked at this commit.
async fn await_reports(team: &Team, follower: &Process, commit: &str) {
    let client = Client::new(&team.up.server, None).expect("an address");
    let is_checked = async || {
        let reports = client
            .list_follows()
            .await
            .expect("answered")
            .into_iter()
            .map(|followed| followed.status.report);
        let checked = reports
            .filter(|report| report.commit == commit && report.problem.is_empty())
            .count();
        if checked == 50 {
            Ok(())
        } else {
            Err(follower.tail())
        }
    };

    until("50 applications are checked", 2 * PATIENCE, is_checked)
        .await
        .expect("in time");
}

#[test]
fn the_options_prune_and_delete_of_an_object_each_count_for_their_own_case() {
    let team = Team::start(&[]);
    add_plain_application(&team, "shop");
    let write_marked = |name: &str, options: &str| {
        let annotations =
            format!("metadata: {{annotations: {{argocd.argoproj.io/sync-options: '{options}'}}, ");
        let text = write_settings(name, "first").replace("metadata: {", &annotations);
        team.write(&format!("shop/{name}.yaml"), &text);
    };
    write_marked("dropped-prune", "Prune=false");
    write_marked("dropped-delete", "Delete=false");
    write_marked("dropped-both", "Prune=false,Delete=false");
    write_marked("listed-delete", "Delete=false");
    team.commit("Add the application");
    ok(team.run(FOLLOW));

    for name in ["prune", "delete", "both"] {
        fs::remove_file(team.locate(&format!("shop/dropped-{name}.yaml"))).unwrap();
    }
    team.commit("Drop three objects");
    ok(team.run(FOLLOW));

    let list_kept = |words: &str| super::kept_data::list_names(&team.read_json(words)["kept"]);
    assert_eq!(
        list_kept("status shop"),
        ["ConfigMap/dropped-both", "ConfigMap/dropped-prune"]
    );
    assert_eq!(
        list_kept("delete shop --wait"),
        ["ConfigMap/dropped-both", "ConfigMap/listed-delete"]
    );
}
