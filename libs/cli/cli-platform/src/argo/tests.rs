use serde_json::json;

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
    read_application(&document, &|address| address == REPOSITORY)
}

#[test]
fn an_application_gives_name_path_tag_namespace_and_repairs() {
    let Application {
        name,
        branch,
        path,
        namespace,
        target,
        repair,
        ignored,
        ..
    } = read(json!({})).unwrap();
    assert_eq!(
        (name.as_str(), path.as_str(), namespace.as_deref()),
        ("shop", "charts/shop", Some("staging"))
    );
    assert_eq!(
        (branch, target, repair, ignored),
        (None, None, true, vec![])
    );

    let tagged = read(json!({"spec": {"source": {"targetRevision": "v1.0.0"}}})).unwrap();
    assert_eq!(tagged.branch.as_deref(), Some("v1.0.0"));
}

#[test]
fn fields_without_effect_are_named() {
    let policy = json!({"automated": {"prune": false}, "retry": {"limit": 1}, "syncOptions": ["Replace=true", "PruneLast=true"]});
    let change = json!({"metadata": {"finalizers": ["a"]}, "spec": {"ignoreDifferences": [{}], "syncPolicy": policy}});

    assert_eq!(
        read(change).unwrap().ignored,
        [
            "metadata.finalizers",
            "spec.ignoreDifferences",
            "the lack of spec.syncPolicy.automated.prune (Marea always prunes)",
            "spec.syncPolicy.retry",
            "spec.syncPolicy.syncOptions Replace=true"
        ]
    );
}

#[test]
fn an_application_whose_objects_would_differ_is_skipped_with_the_field() {
    let own = json!({"repoURL": REPOSITORY});
    for (spec, field) in [
        (
            json!({"source": {"kustomize": {"namePrefix": "a-"}}}),
            "spec.source.kustomize.namePrefix",
        ),
        (json!({"source": {"plugin": {}}}), "spec.source.plugin"),
        (
            json!({"source": {"directory": {"recurse": true, "exclude": "a.yaml"}}}),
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
        (json!({"sources": [own, own]}), "spec.sources"),
        (
            json!({"destination": {"server": "https://other.example"}}),
            "spec.destination.server",
        ),
        (
            json!({"syncPolicy": {"syncOptions": ["RespectIgnoreDifferences=true"]}}),
            "RespectIgnoreDifferences",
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
fn an_application_of_another_repository_or_without_automated_sync_is_skipped() {
    for spec in [
        json!({"source": {"repoURL": "https://charts.example", "chart": "redis"}}),
        json!({"syncPolicy": {"automated": null}}),
        json!({"syncPolicy": {"automated": {"enabled": false}}}),
    ] {
        assert!(
            matches!(read(json!({"spec": spec})), Err(Skip::Foreign(_))),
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
