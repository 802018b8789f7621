//! An Application gets the objects that Argo CD would give it.

use std::fs;

use super::{
    Team,
    applications::{FOLLOW, add_application, add_plain_application},
    assert_says,
    kept_data::list_names,
    prepend_programs, write_chart_file, write_settings,
};
use crate::program::ok;

pub fn list_objects(team: &Team, task: &str) -> String {
    let names = list_names(&team.read_json(&format!("status {task}"))["objects"]);
    names.join(" ").replace("ConfigMap/", "")
}

fn set_policy(team: &Team, name: &str, policy: &str) {
    let path = format!("apps/{name}.yaml");
    let text = fs::read_to_string(team.locate(&path)).expect("read");
    let (start, _) = text.split_once("syncPolicy").expect("the last field");
    team.write(&path, &format!("{start}syncPolicy: {{{policy}}}\n"));
}

#[test]
fn objects_that_leave_the_files_stay_until_the_application_allows_pruning() {
    let team = Team::start(&[]);
    let policies = [
        ("default", "automated: {}"),
        (
            "never",
            "automated: {prune: true}, syncOptions: [Prune=false, Delete=false]",
        ),
        (
            "confirm",
            "automated: {prune: true}, syncOptions: [Prune=confirm]",
        ),
    ];
    for (name, policy) in policies {
        add_plain_application(&team, name);
        set_policy(&team, name, policy);
        team.write(
            &format!("{name}/old.yaml"),
            &write_settings(&format!("{name}-old"), ""),
        );
    }
    team.commit("First");
    ok(team.run(FOLLOW));

    for (name, _) in policies {
        fs::remove_file(team.locate(&format!("{name}/old.yaml"))).unwrap();
    }
    team.commit("Remove files");
    ok(team.run(FOLLOW));
    for (name, _) in policies {
        assert_eq!(list_objects(&team, name), format!("{name} {name}-old"));
    }

    set_policy(&team, "default", "automated: {prune: true}");
    team.commit("Allow pruning");
    ok(team.run(&format!("{FOLLOW} --confirm-prune")));
    assert_eq!(
        policies.map(|(name, _)| list_objects(&team, name)),
        ["default", "never never-old", "confirm"]
    );

    // Files that are sent by hand, for example to regenerate a value, do not end the protection.
    ok(team.run("apply -f never --namespace staging --wait"));
    ok(team.run("delete never --wait"));
    assert_eq!(
        list_names(&team.read_json("status never")["kept"]),
        ["ConfigMap/never", "ConfigMap/never-old"]
    );
}

#[test]
fn files_are_skipped_as_in_argo_cd_and_a_skipped_object_fails_the_command() {
    let team = Team::start(&[]);
    let marked = "# +argocd:skip-file-rendering\n".to_owned() + &write_settings("marked", "");
    add_application(&team, "shop", "path: shop, directory: {recurse: true}");
    team.write("shop/.hidden/settings.yaml", &write_settings("hidden", ""));
    team.write(
        "shop/Chart.yaml",
        "apiVersion: v2\nname: shop\nversion: 1.0.0\n",
    );
    for folder in ["shop", "apps"] {
        team.write(&format!("{folder}/values.yaml"), "replicas: 3");
        team.write(&format!("{folder}/marked.yaml"), &marked);
    }
    team.commit("First");
    ok(team.run(FOLLOW));
    assert_eq!(list_objects(&team, "shop"), "hidden");

    team.write("apps/settings.yaml", &write_settings("misplaced", ""));
    team.commit("Add an object beside the applications");
    let ran = team.run(FOLLOW);
    assert_eq!(ran.code, 1);
    assert_says(
        &ran.err,
        &["ConfigMap/misplaced: skipped: it is no Application"],
    );
}

#[test]
#[ignore = "servers"]
fn an_overlay_builds_the_applications_and_takes_precedence_over_a_chart() {
    let Some(programs) = testkit::find_programs(["helm", "kubectl"]) else {
        return;
    };
    let mut team = Team::start(&[]);
    team.path = prepend_programs(&programs);
    team.write("both/Chart.yaml", &write_chart_file("both", ""));
    team.write("both/values.yaml", "");
    team.write(
        "both/templates/a.yaml",
        &write_settings("{{ .Release.Name }}", ""),
    );
    team.write(
        "both/kustomization.yaml",
        "namePrefix: built-\nhelmGlobals: {chartHome: ..}\nhelmCharts: [{name: both, releaseName: inner}]",
    );
    add_application(&team, "overlay", "path: elsewhere");
    add_application(&team, "chart", "path: both, helm: {releaseName: release}");
    add_plain_application(&team, "retired");
    team.write(
        "apps/kustomization.yaml",
        "resources: [overlay.yaml, chart.yaml]\n\
         patches: [{target: {name: overlay}, patch: '- {op: replace, path: /spec/source/path, value: both}'}]",
    );
    team.commit("First");

    ok(team.run(FOLLOW));
    assert_eq!(list_objects(&team, "overlay"), "built-inner");
    assert_eq!(list_objects(&team, "chart"), "release");
    assert_eq!(team.run("status retired").code, 1);
}
