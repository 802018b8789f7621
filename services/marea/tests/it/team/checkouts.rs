//! The files of a commit that `marea follow` gives to Helm and kustomize.

use std::{fs, os::unix::fs::symlink};

use super::{
    Team, assert_says, commit_all, prepend_programs, run_git, write_chart_file, write_settings,
};
use crate::program::{Ran, ok};

fn follow(team: &Team, path: &str, more: &str) -> Ran {
    team.run(&format!(
        "follow file://{} --path {path} --name {path} --once --wait{more}",
        team.locate("").display()
    ))
}

#[test]
fn a_release_depends_on_its_own_files_and_not_on_the_settings_of_git() {
    let mut team = Team::start(&[]);
    let settings = team.folder.path().join("gitconfig");
    fs::write(
        &settings,
        "[core]\nautocrlf = true\n[protocol \"file\"]\nallow = always\n",
    )
    .unwrap();
    team.variables.push(("GIT_CONFIG_GLOBAL", settings));

    let library = team.folder.path().join("library");
    fs::create_dir(&library).unwrap();
    fs::write(
        library.join("shared.yaml"),
        write_settings("shared", "from a submodule"),
    )
    .unwrap();
    commit_all(&library, "First");
    team.write("shop/settings.yaml", &write_settings("shop", "first"));
    team.commit("First");
    for path in ["used", "unused"] {
        run_git(
            &team.locate(""),
            &[
                "-c",
                "protocol.file.allow=always",
                "submodule",
                "add",
                "../library",
                path,
            ],
        );
    }
    run_git(
        &team.locate(""),
        &[
            "config",
            "--file",
            ".gitmodules",
            "submodule.unused.url",
            "../missing",
        ],
    );
    symlink("../used/shared.yaml", team.locate("shop/shared.yaml")).unwrap();
    let change = team.commit("Use a submodule");
    run_git(
        &team.locate(""),
        &["tag", "--annotate", "--message", "Release", "v1"],
    );
    // As a hosted repository, it can leave out the contents of files.
    run_git(
        &team.locate(""),
        &["config", "uploadpack.allowFilter", "true"],
    );

    team.write("README.md", "Concerns no task.");
    team.commit("Add a README");
    ok(follow(&team, "shop", ""));
    let sent = ok(team.run("get shop"));
    assert!(
        sent.contains("from a submodule") && !sent.contains('\r'),
        "{sent:?}"
    );
    assert_eq!(
        team.read_json("history shop")["revisions"][0]["commit"],
        change
    );

    team.write("shop/settings.yaml", &write_settings("shop", "second"));
    team.commit("Change the shop after its release");
    assert_says(
        &ok(follow(&team, "shop", " --branch v1")),
        &["sent as revision 1; the task is DONE"],
    );
}

#[test]
fn a_merge_that_undoes_a_change_is_applied_and_a_shallow_clone_is_fetched_once() {
    let mut team = Team::start(&[]);
    let git = |words: &str| run_git(&team.locate(""), &words.split(' ').collect::<Vec<_>>());
    team.write("shop/settings.yaml", &write_settings("shop", "first"));
    let first = team.commit("First");
    team.write("shop/settings.yaml", &write_settings("shop", "second"));
    team.commit("Second");
    ok(follow(&team, "shop", ""));

    git(&format!("switch --create side {first}"));
    team.commit("Work on something else");
    git("merge --strategy ours main --message Merge");
    git("switch main");
    git("merge side");
    ok(follow(&team, "shop", ""));
    assert_says(&ok(team.run("get shop")), &["value: 'first'"]);

    team.commit("Change nothing");
    git(&format!(
        "clone --depth 1 file://{} ../shallow",
        team.locate("").display()
    ));
    let trace = team.folder.path().join("trace");
    team.variables.push(("GIT_TRACE", trace.clone()));
    assert_says(
        &ok(team.run("follow ../shallow --path shop --name shop --once")),
        &["the task is DONE"],
    );
    assert_eq!(
        fs::read_to_string(trace)
            .unwrap()
            .matches("built-in: git fetch")
            .count(),
        1
    );
}

#[test]
#[ignore = "servers"]
fn charts_and_overlays_may_use_the_whole_repository_and_nothing_else() {
    let Some(programs) = testkit::find_programs(["helm", "kubectl"]) else {
        return;
    };
    let mut team = Team::start(&[]);
    team.path = prepend_programs(&programs);
    let depend_on = |name: &str, path: &str| {
        format!("{{name: {name}, version: 1.0.0, repository: 'file://{path}'}}")
    };

    for (name, dependencies) in [
        ("top", depend_on("middle", "../middle")),
        ("middle", depend_on("low", "../low")),
        ("low", String::new()),
    ] {
        team.write(
            &format!("charts/{name}/Chart.yaml"),
            &write_chart_file(name, &dependencies),
        );
        team.write(&format!("charts/{name}/values.yaml"), "color: red");
        team.write(
            &format!("charts/{name}/templates/a.yaml"),
            &write_settings(name, "{{ .Values.color }}"),
        );
    }
    team.write("values/pro.yaml", "middle: {low: {color: blue}}");
    let charts = "helmGlobals: {chartHome: ../charts}\nhelmCharts: [{name: top, valuesFile: ../values/pro.yaml}]";
    team.write("overlay/kustomization.yaml", charts);
    team.commit("Use a chart with dependencies");
    ok(follow(&team, "overlay", ""));
    assert_says(
        &ok(team.run("get overlay")),
        &["name: middle", "name: low", "blue"],
    );

    let outside = team.folder.path().join("outside");
    fs::create_dir(&outside).unwrap();
    fs::write(outside.join("a.yaml"), write_settings("outside", "private")).unwrap();
    let outside = outside.display();
    for overlay in [
        format!("resources: [{outside}/a.yaml]"),
        format!("resources: [../../../../../..{outside}]"),
        "configMapGenerator: [{name: a, files: [login=../.git/config]}]".to_owned(),
        charts.replace("../values/pro.yaml", &format!("{outside}/a.yaml")),
    ] {
        team.write("overlay/kustomization.yaml", &overlay);
        team.commit("Name a file of this computer");
        assert_says(
            &follow(&team, "overlay", "").err,
            &["leads out of the repository, or into .git"],
        );
    }

    team.write("overlay/kustomization.yaml", charts);
    team.write(
        "charts/low/Chart.yaml",
        &write_chart_file("low", &depend_on("outside", &outside.to_string())),
    );
    team.commit("Depend on a folder of this computer");
    assert_says(
        &follow(&team, "overlay", "").err,
        &["leads out of the repository, or into .git"],
    );
    assert_eq!(team.read_json("status overlay")["desired_revision"], 1);
}
