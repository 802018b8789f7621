//! Charts and overlays, with the real `helm` and `kubectl`.

mod generated_values;
mod releases;

use super::{Team, assert_says, prepend_programs, write_deployment};
use crate::program::ok;

const SETTINGS: &str = "\
apiVersion: v1
kind: ConfigMap
metadata: {name: '{{ .Release.Name }}', namespace: '{{ .Release.Namespace }}'}
data:
  occasion: '{{ ternary \"upgrade\" \"install\" .Release.IsUpgrade }}'
  motto: |
    {{ .Values.color }} and {{ .Values.size }}
";
const PASSWORD: &str = "apiVersion: v1\nkind: Secret\nmetadata: {name: login}\nstringData: {password: '{{ randAlphaNum 20 }}'}\n";

#[test]
#[ignore = "servers"]
fn charts_and_overlays_are_rendered_and_their_problems_name_the_source() {
    let Some(programs) = testkit::find_programs(["helm", "kubectl"]) else {
        return;
    };
    let mut team = Team::start(&[]);
    team.path = prepend_programs(&programs);
    check_chart(&team);
    check_overlay(&team);
    check_varying_chart(&team);
    check_follow_after_people(&team);
    team.path = team.locate("").display().to_string();
    for (folder, program) in [("charts/shop", "helm"), ("overlays/pro", "kubectl")] {
        assert_says(
            &team.run(&format!("check {folder}")).err,
            &[folder, &format!("the program `{program}` is missing")],
        );
    }
}

fn check_chart(team: &Team) {
    team.write(
        "charts/shop/Chart.yaml",
        "{apiVersion: v2, name: store, version: 1.0.0}",
    );
    team.write("charts/shop/values.yaml", "{color: red, size: small}");
    team.write("charts/shop/templates/settings.yaml", SETTINGS);
    team.write("pro.yaml", "color: blue");
    let read_data =
        || team.read_json("get shop --rendered")["objects"][0]["manifest"]["data"].to_string();
    ok(team.run("apply -f charts/shop --wait"));
    assert_says(&read_data(), &["install", "\"red and small\\n\""]);
    assert_says(
        &ok(team.run("diff -f charts/shop/Chart.yaml")),
        &["\"install\" → \"upgrade\""],
    );
    ok(team.run("apply -f charts/shop --values pro.yaml --set size=large --wait"));
    assert_says(&read_data(), &["upgrade", "blue and large"]);

    for (template, expected) in [
        (
            "{{ .Values.missing.key }}".to_owned(),
            "charts/shop/templates/more.yaml:1",
        ),
        (
            write_deployment("a:1", "").replace("image", "imago"),
            "charts/shop/templates/more.yaml: error: Deployment/web",
        ),
        (
            PASSWORD.replace("login", "'login-{{ randNumeric 9 }}'"),
            "charts/shop/templates/more.yaml: warning: Secret/login-",
        ),
    ] {
        team.write("charts/shop/templates/more.yaml", &template);
        let checked = team.run("check charts/shop");
        assert_says(&(checked.out + &checked.err), &[expected]);
    }
    team.write("charts/shop/templates/more.yaml", PASSWORD);
    assert_says(&ok(team.run("check charts/shop")), &["0 warnings"]);
    team.write("charts/shop/templates/more.yaml", "# Nothing");
    team.write("charts/shop/templates/settings.yaml", "");
    assert_says(
        &team.run("apply -f charts/shop").err,
        &["charts/shop renders no object"],
    );
}

fn check_varying_chart(team: &Team) {
    let follow = |more: &str| {
        team.run(&format!(
            "follow . --path charts/shop --values a,b.yaml --name live --once --wait{more}"
        ))
    };
    team.write(
        "charts/shop/templates/settings.yaml",
        &SETTINGS.replace("{name:", "{annotations: {roll: '{{ randAlpha 9 }}'}, name:"),
    );
    team.write(
        "charts/common/Chart.yaml",
        "{apiVersion: v2, name: common, version: 1.0.0, type: library}",
    );
    let dependency = "{name: common, version: 1.0.0, repository: 'file://../common'}";
    team.write(
        "charts/shop/Chart.yaml",
        &format!("{{apiVersion: v2, name: shop, version: 1.0.0, dependencies: [{dependency}]}}"),
    );
    for color in ["red", "green"] {
        team.write("a,b.yaml", &format!("color: {color}"));
        team.commit(color);
        assert_says(
            &follow("").err,
            &["charts/shop/templates/settings.yaml: warning: ConfigMap/live: it differs"],
        );
    }
    ok(team.run("revert live --wait"));
    team.write("README.md", "Changes no input of the chart.");
    team.commit("Add a README");
    assert_says(
        &follow("").err,
        &["sent as revision 2, which somebody has reverted"],
    );
    assert_says(
        &follow(" --set color=blue").err,
        &["sent as revision 2, which somebody has reverted"],
    );
    team.write("charts/common/values.yaml", "size: 2");
    team.commit("Change the dependency");
    assert_says(&follow(" --set color=blue").err, &["sent as revision 4"]);
}

fn check_follow_after_people(team: &Team) {
    let follow = |more: &str| {
        team.run(&format!(
            "follow . --path menu --name menu --once --wait{more}"
        ))
    };
    team.write(
        "menu/Chart.yaml",
        "{apiVersion: v2, name: menu, version: 1.0.0}",
    );
    let template = "{apiVersion: v1, kind: ConfigMap, metadata: {name: menu}, data: {dish: '{{ .Values.dish }}'}}";
    team.write("menu/templates/menu.yaml", &format!("---\n{template}"));
    let push = |dish: &str| {
        team.write("menu/values.yaml", &format!("dish: {dish}"));
        team.commit(dish);
    };
    push("soup");
    ok(follow(""));
    ok(team.run("apply -f menu --wait"));
    assert_says(&ok(follow("")), &["revision 2; the task is DONE"]);
    for (dish, options, answer) in [
        ("rice", " --set dish=other", "sent as revision 5"),
        ("fish", "", "revision 6, which somebody has reverted"),
    ] {
        push(dish);
        ok(team.run(&format!("apply -f menu --wait{options}")));
        ok(team.run("revert menu --wait"));
        assert_says(&follow("").err, &[answer]);
    }

    let outside = team.folder.path().join("outside.yaml");
    std::fs::write(&outside, "login: {password: swordfish}").expect("written");
    team.write(
        "menu/templates/menu.yaml",
        "{{ range .Values.login.password }}{{ end }}",
    );
    team.commit("Quote the password in an error");
    assert_says(
        &follow(&format!(" --values {}", outside.display())).err,
        &["iterate over swordfish"],
    );
    let status = ok(team.run("status menu"));
    assert_says(
        &status,
        &["helm cannot render", "menu/templates/menu.yaml:1"],
    );
    assert!(
        !status.contains("iterate") && !status.contains("swordfish"),
        "{status}"
    );
}

fn check_overlay(team: &Team) {
    team.write("base/kustomization.yaml", "resources: [web.yaml]");
    team.write("base/web.yaml", &write_deployment("shop:1", ""));
    let overlay = "resources: [../../base]\nimages: [{name: shop, newTag: '2'}]\nconfigMapGenerator: [{name: menu, literals: [a=yes]}]";
    team.write("overlays/pro/kustomization.yaml", overlay);
    team.commit("First");
    ok(team.run("apply -f overlays/pro --wait"));
    let sent = ok(team.run("get pro"));
    assert_says(&sent, &["# base/web.yaml", "shop:2", "name: menu-"]);
    assert!(!sent.contains("origin"), "{sent}");
    team.write(
        "base/web.yaml",
        &write_deployment("shop:1", "marea.dev/rollout: quickly"),
    );
    assert_says(
        &team.run("check overlays/pro").out,
        &["base/web.yaml: error: Deployment/web"],
    );
    team.write("base/web.yaml", &write_deployment("shop:1", "team: a"));
    ok(team.run("apply -f overlays/pro --wait"));
    let history = team.read_json("history pro");
    assert_eq!(
        [0, 1].map(|index| history["revisions"][index]["uncommitted"] == true),
        [true, false]
    );
    team.write("base/kustomization.yaml", "resources: [absent.yaml]");
    assert_says(
        &team.run("check overlays/pro").err,
        &[
            "kubectl cannot render the overlay in overlays/pro",
            "absent.yaml",
        ],
    );
}
