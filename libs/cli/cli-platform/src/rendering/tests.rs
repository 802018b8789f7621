use std::time::Duration;

use axum::{
    Json, Router,
    routing::{get, post},
};
use serde_json::json;
use task_model::api::{LookupAnswer, LookupRequest};
use tokio::{net::TcpListener, process::Command};

use super::{kustomization::References, lookups::Lookups, *};
use crate::documents::read_main_file;

#[test]
fn an_error_of_helm_has_neither_the_key_nor_a_value_that_it_has_read() {
    let request = LookupRequest {
        kind: "Secret".into(),
        ..LookupRequest::default()
    };
    let answer = LookupAnswer {
        objects: vec![json!({"kind": "Secret", "data": {"a": "c3dvcmRmaXNo"}})],
        ..LookupAnswer::default()
    };
    let lookups = Lookups {
        answers: [(request, answer)].into(),
        key: "0123456789".into(),
        ..Lookups::default()
    };
    let failure = Failure::failed("helm cannot render: swordfish, c3dvcmRmaXNo at /0123456789/api")
        .with_summary("helm");

    let explained = lookups.explain_failure(failure);
    assert_eq!(
        (explained.message(), explained.summary()),
        ("helm cannot render: ***, *** at /***/api", "helm")
    );
}

#[test]
fn the_paths_of_a_kustomization_are_found_whatever_the_case_of_their_keys() {
    let mut references = References::default();
    references.add_document(&json!({
        "Resources": ["../base"],
        "patches": [{"path": "patch.yaml", "target": {"name": "web"}}],
        "secretGenerator": [{"FILES": ["key=../key.pem"], "envs": ["db.env"], "literals": ["a=b"]}],
        "transformers": ["labels.yaml"],
        "helmGlobals": {"chartHome": "../charts"},
        "helmCharts": [{"name": "app", "valuesFile": "values.yaml", "valuesInline": {"path": "/health"}}],
    }));

    assert_eq!(
        references.paths,
        [
            "../base",
            "patch.yaml",
            "db.env",
            "../key.pem",
            "values.yaml"
        ]
    );
    assert_eq!(
        (references.plugins, references.charts),
        (
            vec!["labels.yaml".to_owned()],
            vec!["../charts/app".to_owned()]
        )
    );
}

#[tokio::test]
async fn the_endpoint_for_helm_refuses_a_caller_without_its_key_and_every_write() {
    let resources = json!({"v1": [{"name": "secrets", "kind": "Secret", "namespaced": true}]});
    let server = Router::new()
        .route(
            "/yaml/shop/capabilities",
            get(async move || Json(json!({"version": {}, "resources": resources}))),
        )
        .route(
            "/yaml/shop/lookup",
            post(async || Json(json!({"objects": [{"data": {"password": "c2FtcGxl"}}]}))),
        );
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let client = Client::new(&format!("http://{}", listener.local_addr().unwrap()), None).unwrap();
    tokio::spawn(axum::serve(listener, server).into_future());

    let cluster = ClusterView::new(client, "shop", &RevisionOptions::default(), "default", &[]);
    let mut helm = Command::new("helm");
    cluster.connect(&mut helm, true).await.unwrap();
    let (_, kubeconfig) = helm
        .as_std()
        .get_envs()
        .find(|(name, _)| *name == "KUBECONFIG")
        .unwrap();
    let address =
        read_main_file(Path::new(kubeconfig.unwrap()))["clusters"][0]["cluster"]["server"].clone();
    let (origin, key) = address.as_str().unwrap().rsplit_once('/').unwrap();
    assert!(
        origin.starts_with("http://127.0.0.1:") && !format!("{helm:?}").contains(key),
        "{helm:?}"
    );

    let ask = async |method: &str, prefix: &str| {
        let url = format!("{origin}{prefix}/api/v1/namespaces/default/secrets/db");
        let request = testkit::http()
            .request(method.parse().unwrap(), url)
            .timeout(Duration::from_secs(60));
        let response = request.send().await.unwrap();
        (
            response.status().as_u16(),
            response.text().await.unwrap().contains("c2FtcGxl"),
        )
    };
    assert_eq!(ask("GET", &format!("/{key}")).await, (200, true));
    for prefix in [
        String::new(),
        format!("/{}", &key[1..]),
        format!("/{}", "0".repeat(key.len())),
    ] {
        assert_eq!(ask("GET", &prefix).await, (403, false), "{prefix}");
    }
    assert_eq!(ask("DELETE", &format!("/{key}")).await, (405, false));
}

#[test]
fn each_spelling_of_a_remote_base_has_an_address() {
    for (entry, expected) in [
        (
            "https://git.example/a/b.git/c?ref=v1",
            Some("https://git.example/a/b/c"),
        ),
        (
            "GIT::SSH://git@git.example/a/b",
            Some("SSH://git@git.example/a/b"),
        ),
        ("file:///srv/a?ref=main&x=\n", Some("file:///srv/a")),
        ("github.com/a/b/c", Some("https://github.com/a/b/c")),
        ("GitHub.com:a/b", Some("https://GitHub.com/a/b")),
        ("git@github.com/a/b", Some("git@github.com:a/b")),
        ("deploy@git.example:a/b", Some("deploy@git.example:a/b")),
        ("../base", None),
        ("logo@2x.png", None),
        ("icons@2x/logo.png", None),
        ("{link: 'https://shop.example'}", None),
        ("owner: a@shop.example\nlink: https://shop.example", None),
    ] {
        assert_eq!(
            kustomization::find_address(entry).as_deref(),
            expected,
            "{entry}"
        );
    }
}
