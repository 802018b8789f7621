//! The number of a release, the definitions of a chart, and its tests.

use crate::{
    program::ok,
    team::{Team, assert_says, prepend_programs, write_settings},
};

/// Starts with the chart `app`, which has the subchart `part`.
fn start_with_chart() -> Option<Team> {
    let programs = testkit::find_programs(["helm"])?;
    let mut team = Team::start(&[]);
    team.path = prepend_programs(&programs);

    team.write(
        "app/Chart.yaml",
        "{apiVersion: v2, name: app, version: 1.0.0}",
    );
    team.write(
        "app/templates/settings.yaml",
        &write_settings("app", "{{ .Values.text }}"),
    );
    team.write(
        "part/Chart.yaml",
        "{apiVersion: v2, name: part, version: 1.0.0}",
    );
    Some(team)
}

fn add_subchart(team: &Team, file: &str, content: &str) {
    team.write(&format!("part/{file}"), content);
    ok(team.run_tool("helm", "package part --destination app/charts"));
}

#[test]
#[ignore = "servers"]
fn the_revision_counts_and_is_no_difference_by_itself() {
    let Some(team) = start_with_chart() else {
        return;
    };
    add_subchart(
        &team,
        "templates/number.yaml",
        &write_settings("number", "number {{ .Release.Revision }}"),
    );

    for number in 1..=2 {
        ok(team.run("apply -f app --wait"));
        assert_says(&ok(team.run("get app")), &[&format!("number {number}")]);
        ok(team.run("diff -f app --exit-code"));
    }
    ok(team.run("revert app --to 1 --wait"));
    ok(team.run("diff -f app --exit-code"));
    assert_says(
        &ok(team.run("diff -f app --set text=new")),
        &["\"number 1\" → \"number 4\""],
    );
}

#[test]
#[ignore = "servers"]
fn a_chart_is_refused_while_the_cluster_lacks_a_definition_of_a_subchart() {
    let Some(team) = start_with_chart() else {
        return;
    };
    let define = |name: &str| {
        format!(
            "apiVersion: apiextensions.k8s.io/v1\nkind: CustomResourceDefinition\nmetadata: {{name: {name}}}\n"
        )
    };
    add_subchart(&team, "crds/all.yaml", &define("deployments.apps"));
    ok(team.run("apply -f app --wait"));

    let both = format!(
        "{}---\n{}",
        define("deployments.apps"),
        define("tides.sea.example")
    );
    add_subchart(&team, "crds/all.yaml", &both);
    for command in ["apply", "diff"] {
        assert_says(
            &team.run(&format!("{command} -f app")).err,
            &["app: tides.sea.example.", "--skip-crds"],
        );
        ok(team.run(&format!("{command} -f app --skip-crds")));
    }
}

#[test]
#[ignore = "servers"]
fn a_test_is_left_out_unless_it_is_also_another_hook() {
    let Some(team) = start_with_chart() else {
        return;
    };
    for (name, events) in [
        ("only-test", "test"),
        ("also-test", "pre-install,pre-upgrade,test"),
    ] {
        let hook = format!(
            "apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: {name}, annotations: {{helm.sh/hook: '{events}'}}}}"
        );
        team.write(&format!("app/templates/{name}.yaml"), &hook);
    }

    ok(team.run("apply -f app --wait"));
    let applied = ok(team.run("get app --rendered"));
    assert!(
        applied.contains("also-test") && !applied.contains("only-test"),
        "{applied}"
    );
}
