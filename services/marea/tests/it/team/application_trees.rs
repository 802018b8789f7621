//! Applications with several sources, below other Applications and sets, in waves, and without automated sync.

use serde_json::{Value, json};

use super::{
    Team, assert_says,
    chart_repository::{ChartRepository, read_value},
    cluster_wide::{DEFINITION, write_widget},
    commit_all, run_git, write_deployment, write_settings,
};
use crate::program::ok;

const FOLLOW: &str = "follow . --apps apps --once --wait";

/// Returns an automated Application. A source without `repoURL` is in the followed repository.
fn build_application(team: &Team, name: &str, mut sources: Value) -> Value {
    for source in sources
        .as_array_mut()
        .expect("a list")
        .iter_mut()
        .filter(|source| source["repoURL"].is_null())
    {
        source["repoURL"] = team.locate("").display().to_string().into();
    }
    json!({
        "apiVersion": "argoproj.io/v1alpha1",
        "kind": "Application",
        "metadata": {"name": name},
        "spec": {"sources": sources, "destination": {"namespace": "shop"}, "syncPolicy": {"automated": {"prune": true}}},
    })
}

fn add_application(team: &Team, name: &str, sources: Value) {
    team.write(
        &format!("apps/{name}.yaml"),
        &build_application(team, name, sources).to_string(),
    );
}

fn list_tasks(team: &Team) -> String {
    let mut names: Vec<_> = ok(team.run("list -o name"))
        .lines()
        .map(str::to_owned)
        .collect();
    names.sort();
    names.join(" ")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "servers"]
async fn other_sources_need_permission_and_give_the_objects_of_argo_cd() {
    let Some(team) = Team::cluster_wide() else {
        return;
    };
    let repository = ChartRepository::start(&team).await;
    repository.publish_shop(&team, "1.0.0");
    team.write(
        "../other/pinned/settings.yaml",
        &write_settings("pinned", "first"),
    );
    let pinned = commit_all(&team.locate("../other"), "First");
    team.write(
        "../other/pinned/settings.yaml",
        &write_settings("pinned", "second"),
    );
    commit_all(&team.locate("../other"), "Second");
    let other = format!("file://{}/other", team.folder.path().display());

    let chart = json!({"repoURL": repository.url, "chart": "shop", "targetRevision": "1.*", "helm": {"valueFiles": ["$own/stages/pro/../../values.yaml"]}});
    add_application(&team, "pro.shop", json!([chart, {"ref": "own"}]));
    team.write("values.yaml", "size: large");
    add_application(
        &team,
        "pinned",
        json!([{"repoURL": other, "path": "pinned", "targetRevision": pinned}]),
    );
    add_application(
        &team,
        "filtered",
        json!([{"path": "plain", "directory": {"recurse": true, "include": "{a,deep/*}.yaml", "exclude": "*/old*"}}]),
    );
    for name in ["a", "b", "deep/c", "deep/old"] {
        team.write(
            &format!("plain/{name}.yaml"),
            &write_settings(&name.replace('/', "-"), ""),
        );
    }
    let options = json!({"namePrefix": "pro-", "images": ["shop=mirror/shop:2"], "replicas": [{"name": "web", "count": 3}]});
    add_application(
        &team,
        "overlay",
        json!([{"path": "overlay", "kustomize": options}, {"path": "overlay"}]),
    );
    team.write(
        "overlay/kustomization.yaml",
        "{resources: [web.yaml], namePrefix: dev-}",
    );
    team.write("overlay/web.yaml", &write_deployment("shop:1", ""));
    team.commit("First");

    // A wildcard covers no folder of this computer.
    let refused = team.run("follow . --apps apps --dry-run --allow-repo *");
    assert_says(
        &refused.out,
        &[&format!("--allow-repo {other}"), "can carry 3 of 4"],
    );
    assert_eq!((refused.code, list_tasks(&team).as_str()), (1, ""));

    let follow = format!(
        "{FOLLOW} --allow-repo {other} --allow-repo {}",
        repository.url
    );
    ok(team.run(&follow));
    assert_eq!(read_value(&team, "pinned"), "first");
    assert_says(
        &ok(team.run("get pro-shop --rendered")),
        &["name: pro.shop", "1.0.0 large"],
    );
    assert_says(
        &ok(team.run("get overlay --rendered")),
        &[
            "name: pro-web",
            "mirror/shop:2",
            "replicas: 3",
            "name: dev-web",
            "shop:1",
        ],
    );
    let objects = team.read_json("status filtered")["objects"].take();
    assert_eq!(
        objects
            .as_array()
            .expect("a list")
            .iter()
            .map(|object| &object["name"])
            .collect::<Vec<_>>(),
        ["a", "deep-c"]
    );

    team.write("values.yaml", "size: small");
    team.commit("Second");
    ok(team.run(&follow));
    repository.publish_shop(&team, "1.1.0");
    ok(team.run(&follow));
    assert_eq!(read_value(&team, "pro-shop"), "1.1.0 small");
    assert_eq!(
        ["pro-shop", "pinned"]
            .map(|task| team.read_json(&format!("status {task}"))["desired_revision"].take()),
        [3, 1]
    );
}

#[test]
#[ignore = "servers"]
fn a_chart_of_applications_and_a_set_run_in_the_order_of_their_waves() {
    let Some(team) = Team::cluster_wide() else {
        return;
    };
    add_application(&team, "root", json!([{"path": "root"}]));
    team.write(
        "root/Chart.yaml",
        "{apiVersion: v2, name: root, version: 1.0.0}",
    );
    let mut database = build_application(&team, "database", json!([{"path": "database"}]));
    database["metadata"]["annotations"]["argocd.argoproj.io/sync-wave"] = "-1".into();
    team.write("root/templates/database.yaml", &database.to_string());
    team.write("database/web.yaml", "kind: [");

    let git = json!({"repoURL": team.locate(""), "directories": [{"path": "teams/**"}, {"path": "teams/old", "exclude": true}]});
    let helm = json!({"parameters": [{"name": "stage", "value": "{{ .stage | upper }}"}]});
    let template = build_application(
        &team,
        "{{ .stage }}-{{ .path.basename }}",
        json!([{"path": "{{ .path.path }}", "helm": helm}]),
    );
    let matrix = json!({"generators": [{"list": {"elements": [{"stage": "pre"}, {"stage": "pro"}]}}, {"git": git}]});
    let set = json!({
        "apiVersion": "argoproj.io/v1alpha1",
        "kind": "ApplicationSet",
        "metadata": {"name": "teams"},
        "spec": {"goTemplate": true, "generators": [{"matrix": matrix}], "template": {"metadata": template["metadata"], "spec": template["spec"]}},
    });
    team.write("root/set.json", &set.to_string());
    team.write("root/templates/set.yaml", r#"{{ .Files.Get "set.json" }}"#);
    for name in ["red", "old"] {
        team.write(
            &format!("teams/{name}/Chart.yaml"),
            "{apiVersion: v2, name: team, version: 1.0.0}",
        );
        team.write(
            &format!("teams/{name}/templates/settings.yaml"),
            &write_settings("{{ .Release.Name }}", "{{ .Values.stage }}"),
        );
    }
    team.commit("First");

    assert_says(
        &team.run(FOLLOW).err,
        &["waiting for database, which has an earlier sync wave and does not run"],
    );
    assert_eq!(list_tasks(&team), "");
    assert_says(
        &ok(team.run("list")),
        &["not valid YAML", "pre-red", "waiting", "leads to 2"],
    );

    team.write("database/web.yaml", &write_deployment("database:1", ""));
    team.commit("Second");
    ok(team.run(FOLLOW));
    assert_eq!(list_tasks(&team), "database pre-red pro-red");
    assert_eq!(read_value(&team, "pro-red"), "PRO");
    let read_time = |task: &str, key: &str| {
        team.read_json(&format!("status {task}"))[key]
            .as_str()
            .expect("a time")
            .parse::<jiff::Timestamp>()
            .unwrap()
    };
    assert!(read_time("database", "updated") <= read_time("pre-red", "created"));
}

#[tokio::test]
async fn without_automated_sync_only_the_approved_commit_is_released_and_only_once() {
    let team = Team::start(&[]);
    let mut application = build_application(&team, "billing", json!([{"path": "billing"}]));
    application["spec"]["syncPolicy"] = Value::Null;
    team.write("apps/billing.yaml", &application.to_string());
    let commit = |value: &str| {
        team.write("billing/settings.yaml", &write_settings("billing", value));
        team.commit(value)
    };

    let first = commit("first");
    ok(team.run(FOLLOW));
    assert_eq!(list_tasks(&team), "");
    assert_says(
        &ok(team.run("status billing")),
        &["behind", "create ConfigMap/billing", &first[..8]],
    );
    assert_says(
        &team.run("approve billing --commit 0123abcd").err,
        &["give its full id"],
    );

    ok(team.run(&format!("approve billing --commit {}", &first[..8])));
    let second = commit("second");
    ok(team.run(FOLLOW));
    assert_eq!(read_value(&team, "billing"), "first");
    assert_says(
        &ok(team.run("status billing")),
        &["behind", "\"first\" → \"second\""],
    );
    assert_says(&team.run("approve billing").err, &["no canary"]);

    let page = testkit::http()
        .get(format!("{}/tasks/billing", team.up.server))
        .send()
        .await
        .expect("it runs");
    assert_says(
        &page.text().await.expect("text"),
        &["Release commit", &second],
    );

    // The approval was given for another Application.
    ok(team.run(&format!("approve billing --commit {second}")));
    application["spec"]["sources"][0]["path"] = "other".into();
    team.write("other/settings.yaml", &write_settings("billing", "other"));
    team.write("apps/billing.yaml", &application.to_string());
    team.commit("Move");
    assert_says(&ok(team.run(FOLLOW)), &["is void"]);
    assert_eq!(read_value(&team, "billing"), "first");

    // No follower has seen this commit yet.
    application["spec"]["sources"][0]["path"] = "billing".into();
    team.write("apps/billing.yaml", &application.to_string());
    ok(team.run(&format!("approve billing --commit {}", commit("third"))));
    ok(team.run(FOLLOW));
    commit("fourth");
    ok(team.run(FOLLOW));
    assert_eq!(read_value(&team, "billing"), "third");

    // A refused commit does not keep the follower from showing its correction.
    team.write("billing/settings.yaml", "kind: [");
    ok(team.run(&format!(
        "approve billing --commit {}",
        team.commit("Broken")
    )));
    let fifth = commit("fifth");
    team.run(FOLLOW);
    assert_says(&ok(team.run(FOLLOW)), &["behind", &fifth[..8]]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "servers"]
async fn an_approval_releases_no_other_version_of_a_chart_than_the_one_shown() {
    let Some(team) = Team::cluster_wide() else {
        return;
    };
    let repository = ChartRepository::start(&team).await;
    let mut application = build_application(
        &team,
        "shop",
        json!([{"repoURL": repository.url, "chart": "shop", "targetRevision": "1.*"}]),
    );
    application["spec"]["syncPolicy"] = Value::Null;
    team.write("apps/shop.yaml", &application.to_string());
    let commit = team.commit("First");
    let follow = format!("{FOLLOW} --allow-repo {}", repository.url);
    let offer = |version| {
        repository.publish_shop(&team, version);
        ok(team.run(&follow))
            .split('`')
            .find_map(|part| part.strip_prefix("marea "))
            .expect("a command")
            .to_owned()
    };

    let first = offer("1.0.0");
    let second = offer("1.1.0");
    for outdated in [first, format!("approve shop --commit {commit}")] {
        assert_says(&team.run(&outdated).err, &["may have changed", &second]);
    }

    ok(team.run(&second));
    ok(team.run(&follow));
    assert_eq!(read_value(&team, "shop"), "1.1.0 ");
}

#[test]
fn a_dry_run_refuses_the_second_application_with_an_object() {
    let team = Team::start(&[]);
    team.write("shop/settings.yaml", &write_settings("shop", ""));
    for name in ["first", "second"] {
        add_application(&team, name, json!([{"path": "shop"}]));
    }
    team.commit("First");

    assert_says(
        &team.run("follow . --apps apps --dry-run").out,
        &["first also has ConfigMap/shop", "1 of 2"],
    );
}

#[test]
#[ignore = "servers"]
fn a_chart_waits_for_the_kind_that_another_application_defines() {
    let Some(team) = Team::cluster_wide() else {
        return;
    };
    add_application(&team, "a-user", json!([{"path": "user"}]));
    team.write(
        "user/Chart.yaml",
        "{apiVersion: v2, name: user, version: 1.0.0}",
    );
    team.write(
        "user/templates/widget.yaml",
        &write_widget("name: 'v{{ .Capabilities.APIVersions.Has \"v1\" }}'", ""),
    );
    add_application(&team, "operator", json!([{"path": "operator"}]));
    team.write("operator/definition.yaml", DEFINITION);
    team.commit("First");

    assert_says(
        &ok(team.run("follow . --apps apps --dry-run")),
        &["after operator"],
    );
    ok(team.run(FOLLOW));
    assert_says(&ok(team.run("status a-user")), &["DONE", "Widget/vtrue"]);
}

#[test]
#[ignore = "servers"]
fn no_chart_reads_a_file_of_the_follower() {
    let Some(team) = Team::cluster_wide() else {
        return;
    };
    team.write("../private.txt", "password");
    let outside = format!(
        "{}{}/private.txt",
        "/..".repeat(20),
        team.folder.path().display()
    );
    let helm = json!({"fileParameters": [{"name": "text", "path": outside}]});
    team.write(
        "chart/Chart.yaml",
        "{apiVersion: v2, name: chart, version: 1.0.0}",
    );
    team.write(
        "chart/templates/settings.yaml",
        &write_settings("copy", "{{ .Values.text }}{{ .Files.Get \"none\" }}"),
    );
    team.write(
        "chart/.argocd-source.yaml",
        &json!({"helm": helm}).to_string(),
    );
    ok(team.run_tool("helm", "package chart"));
    add_application(
        &team,
        "archive",
        json!([{"path": "chart-1.0.0.tgz", "helm": helm}]),
    );
    team.commit("First");

    for folder in ["apps", "chart"] {
        assert_says(
            &team.run(&format!("follow . --apps {folder} --once")).err,
            &["leads out of the repository"],
        );
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "servers"]
async fn the_files_of_an_application_reach_only_allowed_repositories() {
    let Some(mut team) = Team::cluster_wide() else {
        return;
    };
    let settings = team.folder.path().join("gitconfig");
    team.write("../gitconfig", "[protocol \"file\"]\nallow = always\n");
    team.variables.push(("GIT_CONFIG_GLOBAL", settings));

    let repository = ChartRepository::start(&team).await;
    team.write("../shop/values.yaml", "size: small");
    repository.publish_shop(&team, "1.0.0");
    let url = &repository.url;

    team.write("../www/base.yaml", &write_settings("base", "remote"));
    team.write(
        "base/kustomization.yaml",
        &json!({"resources": [format!("{url}/base.yaml")]}).to_string(),
    );

    let chart = json!({"name": "shop", "repo": url, "version": "1.0.0", "releaseName": "inflated"});
    team.write(
        "inflated/kustomization.yaml",
        &json!({"helmCharts": [chart]}).to_string(),
    );

    let generator = json!({
        "apiVersion": "builtin", "kind": "HelmChartInflationGenerator", "metadata": {"name": "shop"},
        "name": "shop", "repo": url, "version": "1.0.0", "releaseName": "generated",
    });
    team.write("generated/kustomization.yaml", "generators: [parts]");
    team.write(
        "generated/parts/kustomization.yaml",
        "resources: [chart.yaml]",
    );
    team.write("generated/parts/chart.yaml", &generator.to_string());

    let dependency = json!({"name": "shop", "repository": url, "version": "1.0.0"});
    let wrapper = json!({"apiVersion": "v2", "name": "wrapper", "version": "1.0.0", "dependencies": [dependency]});
    team.write("wrapper/Chart.yaml", &wrapper.to_string());

    team.write(
        "../library/settings.yaml",
        &write_settings("module", "private"),
    );
    commit_all(&team.locate("../library"), "First");
    team.commit("First");
    run_git(
        &team.locate(""),
        &[
            "-c",
            "protocol.file.allow=always",
            "submodule",
            "add",
            "../library",
            "module",
        ],
    );
    let library = team.folder.path().join("library").display().to_string();

    for name in ["base", "inflated", "generated", "wrapper", "module"] {
        add_application(&team, name, json!([{"path": name}]));
    }
    team.commit("Second");

    let refused = team.run("follow . --apps apps --dry-run").out;
    let remedy = "needs another repository; if you trust it, add --allow-repo";
    assert_says(
        &refused,
        &[
            &format!("the overlay in base {remedy} {url}/base.yaml"),
            &format!("the overlay in inflated {remedy} {url}"),
            &format!("the overlay in generated {remedy} {url}"),
            &format!("the chart in wrapper {remedy} {url}"),
            &format!("the submodule module {remedy} {library}"),
        ],
    );
    assert_eq!((team.run(FOLLOW).code, list_tasks(&team).as_str()), (1, ""));

    let follow = format!("{FOLLOW} --allow-repo {url} --allow-repo {library}");
    ok(team.run(&follow));
    assert_eq!(list_tasks(&team), "base generated inflated module wrapper");

    team.write(
        "generated/parts/kustomization.yaml",
        "{resources: [chart.yaml], patches: []}",
    );
    team.commit("Third");
    assert_says(
        &team.run(&follow).err,
        &["whose addresses Marea cannot check"],
    );

    let unreachable = format!("helm cannot read the chart repository {url}");
    drop(repository);
    assert_says(
        &team.run(&follow.replace("--once --wait", "--dry-run")).out,
        &[&unreachable],
    );
}

#[test]
fn a_destination_needs_a_target() {
    let team = Team::start(&[]);
    team.write("shop/settings.yaml", &write_settings("shop", "first"));
    for (name, field, cluster) in [
        ("east", "name", "east"),
        ("west", "server", "https://west.example:443"),
    ] {
        let mut application = build_application(&team, name, json!([{"path": "shop"}]));
        application["spec"]["destination"] = json!({field: cluster, "namespace": name});
        team.write(&format!("apps/{name}.yaml"), &application.to_string());
    }
    team.commit("First");

    assert_says(
        &team.run("follow . --apps apps --dry-run").out,
        &[
            "unknown cluster `east`",
            "--destination https://west.example=TARGET",
            "can carry 0 of 2",
        ],
    );

    ok(team.run(&format!(
        "{FOLLOW} --destination east=default --destination https://west.example=default"
    )));
    assert_eq!(list_tasks(&team), "east west");
}

#[test]
fn an_early_approval_is_void_once_the_application_in_another_repository_changes() {
    let team = Team::start(&[]);
    let other = team.folder.path().join("other");
    let commit = |value: &str| {
        for folder in ["billing", "trial"] {
            team.write(
                &format!("../other/{folder}/settings.yaml"),
                &write_settings("billing", &format!("{folder} {value}")),
            );
        }
        commit_all(&other, value)
    };
    let point_at = |path: &str| {
        let mut application =
            build_application(&team, "billing", json!([{"repoURL": other, "path": path}]));
        application["spec"]["syncPolicy"] = Value::Null;
        team.write("apps/billing.yaml", &application.to_string());
        team.commit(path);
    };
    let follow = format!("{FOLLOW} --allow-repo {}", other.display());

    commit("first");
    point_at("billing");
    ok(team.run(&follow));
    ok(team.run(&format!("approve billing --commit {}", commit("second"))));
    ok(team.run(&follow));
    assert_eq!(read_value(&team, "billing"), "billing second");

    ok(team.run(&format!("approve billing --commit {}", commit("third"))));
    point_at("trial");
    assert_says(&ok(team.run(&follow)), &["is void"]);
    assert_eq!(read_value(&team, "billing"), "billing second");
}

#[test]
#[ignore = "servers"]
fn a_values_schema_reads_a_file_of_the_follower_only_with_permission() {
    let Some(team) = Team::cluster_wide() else {
        return;
    };
    team.write("../private.json", "{}");
    let address = format!("file://{}/private.json", team.folder.path().display());
    let schema = json!({"$schema": "http://json-schema.org/draft-07/schema#", "allOf": [{"$ref": format!("{address}#")}]});

    for name in ["inner", "outer"] {
        team.write(
            &format!("{name}/Chart.yaml"),
            &format!("{{apiVersion: v2, name: {name}, version: 1.0.0}}"),
        );
    }
    team.write(
        "inner/templates/settings.yaml",
        &write_settings("{{ .Release.Name }}", "first"),
    );
    team.write("inner/values.schema.json", &schema.to_string());
    ok(team.run_tool("helm", "package inner --destination outer/charts"));
    ok(team.run_tool("helm", "package outer"));
    for (name, path) in [
        ("inner", "inner"),
        ("outer", "outer"),
        ("packed", "outer-1.0.0.tgz"),
    ] {
        add_application(&team, name, json!([{"path": path}]));
    }
    team.commit("First");

    let dry_run = "follow . --apps apps --dry-run";
    let refused = team.run(dry_run).out;
    assert_eq!(
        refused.matches(&format!("--allow-repo {address}")).count(),
        3,
        "{refused}"
    );
    ok(team.run(&format!("{dry_run} --allow-repo {address}")));
}
