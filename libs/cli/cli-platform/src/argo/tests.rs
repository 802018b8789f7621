use serde_json::json;
use task_model::SourceFile;

use super::*;

const REPOSITORY: &str = "https://git.example/shop.git";

/// Reads a usual Application after a change.
fn read(change: Value) -> Result<Application, Skip> {
    let mut document = json!({
        "metadata": {"name": "shop", "namespace": "argocd"},
        "spec": {
            "project": "default",
            "source": {"repoURL": REPOSITORY, "path": "./charts/shop/", "targetRevision": "HEAD"},
            "destination": {"server": "https://kubernetes.default.svc", "namespace": "staging"},
            "syncPolicy": {"automated": {"prune": true, "selfHeal": true}},
        },
    });
    merge_patch(&mut document, change);
    let own_addresses = &["git.example/shop".to_owned()];
    let allowed = &[
        "https://charts.example".to_owned(),
        "registry.example/team".to_owned(),
    ];
    let destinations = &[
        ("https://pro.example:443".to_owned(), "pro".to_owned()),
        ("home".to_owned(), "default".to_owned()),
    ];
    read_application(
        &document,
        &ReadingRules {
            own_addresses,
            allowed,
            destinations,
            is_cluster_wide: false,
        },
    )
}

#[test]
fn an_application_gives_name_path_tag_namespace_and_repairs() {
    let build_origin = |name: Option<&str>| Origin::Git {
        revision: GitRevision {
            repository: None,
            name: name.map(str::to_owned),
        },
        path: Some("charts/shop".to_owned()),
    };

    let Application {
        task,
        sources,
        namespace,
        target,
        repair,
        ..
    } = read(json!({})).unwrap();
    assert_eq!(
        (task.as_str(), namespace.as_deref(), target, repair),
        ("shop", Some("staging"), None, true)
    );
    assert_eq!(sources[0].origin, build_origin(None));

    let tagged = read(json!({"spec": {"source": {"targetRevision": "v1.0.0"}}})).unwrap();
    assert_eq!(tagged.sources[0].origin, build_origin(Some("v1.0.0")));
}

#[test]
fn pruning_and_deletion_follow_the_policy_and_its_options() {
    for (prune, options, expected) in [
        (
            json!(true),
            json!(["PruneLast=true", "Prune=true"]),
            (Pruning::Always, false),
        ),
        (json!(null), json!([]), (Pruning::Never, false)),
        (
            json!(false),
            json!(["Prune=confirm"]),
            (Pruning::Never, false),
        ),
        (json!(true), json!(["Prune=false"]), (Pruning::Never, false)),
        (
            json!(true),
            json!(["Prune=confirm", "Delete=confirm"]),
            (Pruning::Confirmed, true),
        ),
        (
            json!(true),
            json!(["Delete=false"]),
            (Pruning::Always, true),
        ),
    ] {
        let policy =
            json!({"automated": {"prune": prune}, "retry": {"limit": 1}, "syncOptions": options});
        let application = read(json!({"spec": {"syncPolicy": policy}})).unwrap();

        assert_eq!(
            (application.pruning, application.keeps_objects),
            expected,
            "{policy}"
        );
    }
}

fn create_file(name: &str, content: &str) -> SourceFile {
    SourceFile {
        name: name.to_owned(),
        content: content.to_owned(),
    }
}

#[test]
fn ignored_differences_reach_the_objects_that_they_name() {
    let differences = json!([
        {"group": "apps", "kind": "Deployment", "jsonPointers": ["/spec/replicas"]},
        {"kind": "Deployment", "jsonPointers": ["/wrong/group"]},
        {"kind": "Secret", "name": "login", "namespace": "staging", "jqPathExpressions": [".data.token"]},
        {"group": "*", "kind": "Dep*", "managedFieldsManagers": ["updater"]},
    ]);
    let objects = "\
        ---\n{apiVersion: apps/v1, kind: Deployment, metadata: {name: web}}\n\
        ---\n{apiVersion: v1, kind: Secret, metadata: {name: login}}\n\
        ---\n{apiVersion: v1, kind: Secret, metadata: {name: login, namespace: other}}\n\
        ---\n{apiVersion: v1, kind: Secret, metadata: {name: other}}\n";

    for (option, key) in [
        ("false", "marea.dev/ignore-edits"),
        ("true", "marea.dev/ignore-changes"),
    ] {
        let policy = json!({"syncOptions": [format!("RespectIgnoreDifferences={option}")]});
        let change = json!({"spec": {"ignoreDifferences": differences, "syncPolicy": policy}});
        let mut files = [create_file("all.yaml", objects)];
        read(change)
            .unwrap()
            .rules
            .apply_to(&mut files, Some("staging"))
            .unwrap();

        let objects = manifests::parse_objects(&files[0]).objects;
        let entries = objects
            .iter()
            .map(|object| object["metadata"]["annotations"][key].as_str());
        assert_eq!(
            entries.collect::<Vec<_>>(),
            [
                Some("/spec/replicas\nmanager=updater"),
                Some(".data.token"),
                None,
                None
            ]
        );
    }
}

#[test]
fn an_object_cannot_override_an_option_that_keeps_all_objects() {
    let object = "---\n{kind: Secret, metadata: {annotations: {argocd.argoproj.io/sync-options: Prune=true}}}";
    let is_accepted = |option: &str| {
        let application = read(json!({"spec": {"syncPolicy": {"syncOptions": [option]}}})).unwrap();
        application
            .rules
            .apply_to(&mut [create_file("a.yaml", object)], None)
            .is_ok()
    };

    assert_eq!(
        ["Prune=false", "Delete=false"].map(is_accepted),
        [false, true]
    );
}

#[test]
fn files_that_are_marked_or_have_no_manifest_are_skipped() {
    let manifest = "apiVersion: v1\nkind: Secret\nmetadata: {name: a}\n";
    for (name, content, expected) in [
        ("a.yaml", manifest, false),
        (
            "a.yaml",
            &format!("{manifest}# +argocd:skip-file-rendering"),
            true,
        ),
        ("a.yaml", &format!("replicas: 3\n---\n{manifest}"), false),
        ("a.yaml", "kind: [", false),
        ("values.yaml", "workload: {kind: Deployment}", true),
        ("Chart.yaml", "apiVersion: v2\nname: shop", true),
        ("notes.yaml", "- a\n- b", true),
        ("template.yaml", "a: {{ b }", true),
        ("package.json", "{}", false),
    ] {
        assert_eq!(
            plain_files::is_skipped(&create_file(name, content)),
            expected,
            "{name}: {content}"
        );
    }
}

#[test]
fn an_application_whose_objects_would_differ_is_skipped_with_the_field() {
    for (spec, field) in [
        (
            json!({"source": {"kustomize": {"version": "v3"}}}),
            "spec.source.kustomize.version",
        ),
        (json!({"source": {"plugin": {}}}), "spec.source.plugin"),
        (
            json!({"source": {"directory": {"recurse": true, "exclude": "{a.yaml"}}}),
            "spec.source.directory.exclude",
        ),
        (
            json!({"source": {"helm": {"kubeVersion": "1.20"}}}),
            "spec.source.helm.kubeVersion",
        ),
        (
            json!({"source": {"helm": {"valueFiles": ["secrets://a.yaml"]}}}),
            "spec.source.helm.valueFiles",
        ),
        (
            json!({"source": {"helm": {"parameters": [{"name": "a", "value": "$ARGOCD_APP_NAME"}]}}}),
            "helm.parameters",
        ),
        (json!({"source": {"targetRevision": 1.1}}), "targetRevision"),
        (json!({"source": {"path": "../other"}}), "spec.source.path"),
        (
            json!({"destination": {"server": "https://other.example"}}),
            "spec.destination.server",
        ),
        (
            json!({"syncPolicy": {"syncOptions": ["Replace=true"]}}),
            "Replace=true",
        ),
        (
            json!({"syncPolicy": {"syncOptions": ["PrunePropagationPolicy=orphan"]}}),
            "orphan",
        ),
        (
            json!({"syncPolicy": {"managedNamespaceMetadata": {"labels": {"a": "b"}}, "syncOptions": ["CreateNamespace=true"]}}),
            "managedNamespaceMetadata",
        ),
        (
            json!({"syncPolicy": {"automated": {"prune": "true"}}}),
            "automated.prune",
        ),
        (
            json!({"ignoreDifferences": [{"jqPathExpressions": [".a | keys"]}]}),
            ".a | keys",
        ),
        (
            json!({"ignoreDifferences": [{"jsonPointer": ["/a"]}]}),
            "jsonPointer",
        ),
        (
            json!({"ignoreDifferences": [{"kind": "{Job,Pod}"}]}),
            "wildcard",
        ),
        (
            json!({"source": {"repoURL": "https://other.example", "chart": "redis"}}),
            "--allow-repo",
        ),
    ] {
        let skip = read(json!({"spec": spec}));
        assert!(
            matches!(&skip, Err(Skip::Unsupported(reason)) if reason.contains(field)),
            "{field}: {skip:?}"
        );
    }
}

#[test]
fn an_application_without_automated_sync_needs_approvals() {
    for spec in [
        json!({"syncPolicy": {"automated": null}}),
        json!({"syncPolicy": {"automated": {"enabled": false}}}),
    ] {
        assert!(
            read(json!({"spec": spec})).is_ok_and(|application| application.is_manual),
            "{spec}"
        );
    }
}

#[test]
fn parameters_reach_helm_as_argo_cd_passes_them() {
    let parameters = json!([
        {"name": "hosts", "value": "a,b"},
        {"name": "list", "value": "{a,b}"},
        {"name": "tag", "value": "57", "forcestring": true},
        {"name": "price", "value": "$$five"},
    ]);
    let settings = parse_source(
        &json!({"helm": {"parameters": parameters, "values": "a: 1", "valuesObject": {"a": 2}}}),
    );

    assert_eq!(
        settings.parameters,
        [
            "--set=hosts=a\\,b",
            "--set=list={a,b}",
            "--set-string=tag=57",
            "--set=price=$five"
        ]
    );
    assert_eq!(settings.values, r#"{"a":2}"#);
}

#[test]
fn the_image_updater_is_accepted_only_if_it_writes_to_git() {
    let is_accepted = |method: &str| {
        let annotations = json!({
            "argocd-image-updater.argoproj.io/image-list": "web=shop",
            "argocd-image-updater.argoproj.io/write-back-method": method,
        });
        read(json!({"metadata": {"annotations": annotations}})).is_ok()
    };

    assert_eq!(
        ["", "argocd", "git:secret:a/b"].map(is_accepted),
        [false, false, true]
    );
}

#[test]
fn a_pattern_covers_only_its_own_hosts_and_paths() {
    for (pattern, address, expected) in [
        (
            "https://git.example/team",
            "https://git.example/team/shop.git",
            true,
        ),
        (
            "https://git.example/team",
            "git@git.example:team/shop.git",
            true,
        ),
        ("git.example", "ssh://git@git.example/team/shop", true),
        ("https://*.example/*", "https://charts.example/stable", true),
        ("*", "oci://registry.example/charts", true),
        ("file:///srv/git", "/srv/git/shop", true),
        (
            "https://git.example/team",
            "https://git.example/team-b/shop",
            false,
        ),
        (
            "https://git.example/team",
            "https://git.example/team/../other",
            false,
        ),
        (
            "https://git.example/team",
            "https://git.example/team/%2e%2e/other",
            false,
        ),
        (
            "https://git.example/team",
            "http://git.example/team/shop",
            false,
        ),
        (
            "https://git.example",
            "https://git.example@other.test/shop",
            false,
        ),
        (
            "https://git.example",
            "https://other.test#@git.example/shop",
            false,
        ),
        (
            "https://git.example",
            "https://git.example:8443/shop",
            false,
        ),
        (
            "https://*.example/*",
            "https://other.test/a.example/shop",
            false,
        ),
        ("*", "https://git.example/my%20shop", false),
        (
            "https://git.example/my%20shop",
            "https://git.example/my%20shop",
            true,
        ),
        ("work:team/shop.git", "work:team/shop.git", true),
        ("*", "file:///home/shop", false),
        ("*", "/home/shop", false),
        ("*", "shop/a@b:c", false),
        ("*.example", "ssh://[other.test].git.example/shop", false),
        ("*", "ext::sh -c id", false),
        ("*", "--upload-pack=a@b:c", false),
        ("", "/home/shop", false),
    ] {
        assert_eq!(
            is_allowed(&[pattern.to_owned()], address),
            expected,
            "{pattern} {address}"
        );
    }
}

#[test]
fn a_chart_is_found_in_each_spelling_of_its_repository() {
    for (address, chart, expected) in [
        (
            "https://charts.example/",
            json!("shop"),
            "chart shop 1.* from https://charts.example",
        ),
        (
            "registry.example/team",
            json!("shop"),
            "chart shop 1.* from oci://registry.example/team",
        ),
        (
            "oci://registry.example/team/shop",
            json!(null),
            "chart shop 1.* from oci://registry.example/team",
        ),
    ] {
        let application = read(json!({"spec": {"source": {"repoURL": address, "chart": chart, "targetRevision": "1.*"}}})).unwrap();
        let Origin::Chart(found) = &application.sources[0].origin else {
            panic!("{application:?}")
        };
        assert_eq!(found.to_string(), expected);
    }

    assert!(read(json!({"spec": {"source": {"repoURL": "registry.example/team", "chart": "../other/shop"}}})).is_err());
}

#[test]
fn a_destination_is_mapped_by_its_name_or_address() {
    let find = |destination: Value| {
        read(json!({"spec": {"destination": destination}})).map(|application| application.target)
    };
    assert_eq!(
        find(json!({"server": "https://pro.example/"})),
        Ok(Some("pro".to_owned()))
    );
    assert_eq!(find(json!({"server": null, "name": "home"})), Ok(None));
    assert_eq!(
        find(json!({"server": null, "name": "pre"})),
        Ok(Some("pre".to_owned()))
    );
    assert!(find(json!({"server": "https://other.example"})).is_err());
}

#[test]
fn every_name_of_an_application_gives_a_task_of_its_own() {
    let name = |application: &str| name_task(application).map(|task| task.to_string());
    assert_eq!(name("pro.shop").as_deref(), Some("pro-shop"));
    assert_eq!(name("0-base").as_deref(), Some("app-0-base"));
    assert_ne!(
        name(&"a".repeat(60)).unwrap(),
        name(&"a".repeat(61)).unwrap()
    );
    assert_eq!(name("{{name}}"), None);
}

#[test]
fn options_of_kustomize_replace_or_extend_those_of_the_file() {
    let mut file = json!({"images": [{"name": "shop", "newName": "mirror/shop", "newTag": "1"}], "patches": [{"path": "a.yaml"}], "commonLabels": {"team": "a"}});
    let options = json!({
        "images": ["shop=*:2", "host:5000/cart@sha256:ab"],
        "patches": [{"path": "b.yaml"}],
        "components": ["missing"],
        "ignoreMissingComponents": true,
    });
    edit_kustomization(&mut file, &options, |_| false).unwrap();
    assert_eq!(
        file["images"],
        json!([{"name": "host:5000/cart", "digest": "sha256:ab"}, {"name": "shop", "newName": "mirror/shop", "newTag": "2"}])
    );
    assert_eq!(
        (&file["patches"], &file["components"]),
        (&json!([{"path": "a.yaml"}, {"path": "b.yaml"}]), &json!([]))
    );
    assert!(
        edit_kustomization(&mut file, &json!({"commonLabels": {"team": "b"}}), |_| true).is_err()
    );
}

/// A repository in which each file has its own path as `cluster.name`.
struct SampleFiles;

impl GitFiles for SampleFiles {
    fn list_files<'a>(
        &'a self,
        _: &'a GitRevision,
    ) -> futures::future::LocalBoxFuture<'a, Result<Vec<PathBuf>, Failure>> {
        Box::pin(async {
            Ok([
                "pre/Red_1/config.json",
                "pro/blue/config.json",
                "pro/.hidden/a.yaml",
            ]
            .map(PathBuf::from)
            .into())
        })
    }

    fn read_files<'a>(
        &'a self,
        _: &'a GitRevision,
        paths: &'a [PathBuf],
    ) -> futures::future::LocalBoxFuture<'a, Result<Vec<Value>, Failure>> {
        Box::pin(async move {
            Ok(paths
                .iter()
                .map(|path| json!({"cluster": {"name": path}}))
                .collect())
        })
    }
}

#[tokio::test]
async fn generators_give_the_parameters_of_argo_cd() {
    let stages = json!({"list": {"elements": [{"stage": "pre"}, {"stage": "pro"}]}});
    let folders = json!({"git": {"repoURL": REPOSITORY, "directories": [{"path": "{{stage}}/*"}], "values": {"own": "{{path[1]}}"}}});
    let files = json!({"git": {"repoURL": REPOSITORY, "files": [{"path": "pro/*.json"}]}});
    let rules = ReadingRules {
        own_addresses: &["git.example/shop".to_owned()],
        ..ReadingRules::default()
    };
    let expand = async |generator: Value, name: &str| {
        let set =
            json!({"spec": {"generators": [generator], "template": {"metadata": {"name": name}}}});
        let applications =
            expand_set(&set, &rules, &SampleFiles, &mut TemplateCache::default()).await;
        applications.map(|all| {
            all.iter()
                .map(|one| one["metadata"]["name"].clone())
                .collect::<Vec<_>>()
        })
    };

    let names = expand(
        json!({"matrix": {"generators": [stages, folders]}}),
        "{{ stage }} {{path.basenameNormalized}} {{values.own}} {{other}}",
    )
    .await;
    assert_eq!(
        names.unwrap(),
        ["pre red-1 Red_1 {{other}}", "pro blue blue {{other}}"]
    );
    assert_eq!(
        expand(files, "{{cluster.name}} {{path}} {{path.filename}}")
            .await
            .unwrap(),
        ["pro/blue/config.json pro/blue config.json"]
    );
    for unknown in [
        json!({"clusters": {}}),
        json!({"list": {"elements": [{}]}, "selector": {"matchLabels": {"a": "b"}}}),
    ] {
        assert!(
            expand(unknown, "name")
                .await
                .unwrap_err()
                .message()
                .contains("cannot honor the generator")
        );
    }
}
