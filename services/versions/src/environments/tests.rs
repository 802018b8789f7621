use std::collections::BTreeMap;

use super::{ClusterAccess, EnvironmentPart};
use crate::Config;

fn map(pairs: &[(&str, &str)]) -> BTreeMap<String, String> {
    pairs
        .iter()
        .map(|(key, value)| ((*key).to_owned(), (*value).to_owned()))
        .collect()
}

#[test]
fn environments_without_a_cluster_show_reports_only() {
    let all = EnvironmentPart::list(&Config::default()).unwrap();
    assert_eq!(
        all.iter().map(|one| one.name.as_str()).collect::<Vec<_>>(),
        ["dev", "pre", "pro"]
    );
    assert!(all.iter().all(|one| one.cluster.is_none()));
}

#[test]
fn clusters_are_contexts_urls_or_the_own_one() {
    let config = Config {
        environment_clusters: map(&[("dev", "gke_shop_dev"), ("pro", "https://10.0.0.1:6443")]),
        environment_namespaces: map(&[("dev", "shop+payments"), ("pre", "*")]),
        environment_credentials: map(&[("pro", "/secrets/pro")]),
        ..Config::default()
    };
    let [dev, pre, pro] = EnvironmentPart::list(&config)
        .unwrap()
        .try_into()
        .ok()
        .unwrap();
    assert_eq!(dev.namespaces, ["shop", "payments"]);
    let context = Some("gke_shop_dev".to_owned());
    let expected = apply_engine::Source::Kubeconfig {
        path: None,
        context,
    };
    assert!(matches!(dev.cluster, Some(ClusterAccess::Kubeconfig(source)) if source == expected));
    assert!(matches!(
        pre.cluster,
        Some(ClusterAccess::Kubeconfig(apply_engine::Source::Infer))
    ));
    assert!(pre.namespaces.is_empty());
    assert!(matches!(
        pro.cluster,
        Some(ClusterAccess::Url {
            credentials: Some(_),
            ..
        })
    ));
}

#[test]
fn a_repeated_name_is_one_environment() {
    let environments = ["dev", "pre", "dev", "PRE", "pro"]
        .map(str::to_owned)
        .to_vec();
    let parts = EnvironmentPart::list(&Config {
        environments,
        ..Config::default()
    })
    .unwrap();
    assert_eq!(
        parts
            .iter()
            .map(|one| one.name.as_str())
            .collect::<Vec<_>>(),
        ["dev", "pre", "pro"]
    );
}

#[test]
fn a_misspelt_environment_is_an_error() {
    let config = Config {
        environment_clusters: map(&[("prod", "x")]),
        ..Config::default()
    };
    let error = EnvironmentPart::list(&config).err().unwrap().to_string();
    assert_eq!(
        error,
        "the setting `environment_clusters` names `prod`, which is not in `environments`"
    );
}

#[test]
fn an_environment_may_have_namespaces_in_several_clusters() {
    let list = |namespaces: &str| {
        let (environments, environment_namespaces) =
            (vec!["pro".to_owned()], map(&[("pro", namespaces)]));
        EnvironmentPart::list(&Config {
            environments,
            environment_namespaces,
            ..Config::default()
        })
    };
    let parts = list("shop+marea@management").unwrap();
    let shown: Vec<_> = parts
        .iter()
        .map(|one| (one.name.as_str(), one.namespaces.join("+")))
        .collect();
    assert_eq!(
        shown,
        [("pro", "shop".to_owned()), ("pro", "marea".to_owned())]
    );
    let context = Some("management".to_owned());
    let expected = apply_engine::Source::Kubeconfig {
        path: None,
        context,
    };
    assert!(
        matches!(&parts[1].cluster, Some(ClusterAccess::Kubeconfig(source)) if *source == expected)
    );
    assert_eq!(crate::create_environments(&parts).len(), 1);
    assert!(list("*+marea@management").is_err() && list("shop+shop@management").is_err());
}
