use std::time::Duration;

use axum::{
    Json, Router,
    routing::{get, post},
};
use serde_json::json;
use task_model::api::{LookupAnswer, LookupRequest, Withheld};
use tokio::{net::TcpListener, process::Command};

use super::{kustomization::References, lookups::Lookups, *};

const SECRET: &str =
    "{apiVersion: v1, kind: Secret, metadata: {name: db}, stringData: {password: one, user: shop}}";

fn render(content: &str) -> Vec<RenderedFile> {
    vec![RenderedFile {
        name: "a.yaml".into(),
        path: "chart/a.yaml".into(),
        content: content.into(),
    }]
}

fn look_up_secret(answer: LookupAnswer) -> Lookups {
    let request = LookupRequest {
        api_version: "v1".into(),
        kind: "Secret".into(),
        namespace: "shop".into(),
        name: "db".into(),
    };
    Lookups {
        answers: [(request, answer)].into(),
        namespace: "shop".into(),
        stand_in: "stand-in".into(),
        key: "0123456789".into(),
    }
}

/// Returns the codes of the warnings, or the error.
fn judge(answer: &LookupAnswer, output: &str, varies: bool) -> Result<Vec<String>, String> {
    match look_up_secret(answer.clone()).judge_output(Path::new("chart"), &render(output), varies) {
        Ok(warnings) => Ok(warnings.into_iter().map(|warning| warning.code).collect()),
        Err(failure) => Err(failure.message().to_owned()),
    }
}

#[test]
fn a_chart_that_may_not_read_its_secret_stops_if_its_output_varies() {
    let withheld = LookupAnswer::withhold(Withheld::Scope);
    let marked = SECRET.replace("db}", "db, annotations: {marea.dev/update: never}}");

    assert!(
        judge(&withheld, SECRET, true)
            .unwrap_err()
            .contains("use a token with the scope `secrets`")
    );
    assert_eq!(
        judge(&withheld, SECRET, false),
        Ok(vec!["lookup_withheld".to_owned()])
    );
    assert_eq!(judge(&withheld, &marked, true), Ok(vec![]));
}

#[test]
fn a_stand_in_for_kept_values_is_never_applied_and_reaches_no_other_object() {
    let kept = LookupAnswer {
        kept_keys: Some(vec!["password".into()]),
        ..LookupAnswer::withhold(Withheld::Scope)
    };
    assert_eq!(
        judge(&kept, &SECRET.replace("one", "stand-in"), true),
        Ok(vec![])
    );

    let lookups = look_up_secret(kept);
    // In `further`, `NUMBER` stands for something that is computed from the stand-in.
    let render_with = |further: &str, number: &str| {
        render(
            &format!(
                "{}\n---\n{further}",
                SECRET.replace("one", "stand-inNUMBER")
            )
            .replace("NUMBER", number),
        )
    };
    let is_refused = |further: &str| {
        let (files, with_other_stand_in) =
            (render_with(further, "0"), Some(render_with(further, "1")));
        let output = ProgramOutput {
            files,
            with_other_stand_in,
            ..ProgramOutput::default()
        };
        lookups.refuse_copies(Path::new("chart"), &output).is_err()
    };

    // `postgres://shop:stand-in@db`
    assert!(is_refused(
        "{kind: Secret, metadata: {name: url}, data: {url: cG9zdGdyZXM6Ly9zaG9wOnN0YW5kLWluQGRi}}"
    ));
    assert!(is_refused(
        "{kind: ConfigMap, metadata: {name: users}, data: {hash: aNUMBER}}"
    ));
    assert!(!is_refused(
        "{kind: Deployment, spec: {template: {metadata: {annotations: {checksum: aNUMBER}}}}}"
    ));

    let mut files = render_with("", "0");
    Variation::mark_generated(&mut files, &render_with("", "1"), &lookups);
    assert!(manifests::is_never_updated(
        &parse_documents(&files[0].content)[0]
    ));
}

#[test]
fn an_error_of_helm_has_neither_the_key_nor_a_value_that_it_has_read() {
    let lookups = look_up_secret(LookupAnswer {
        objects: vec![json!({"data": {"a": "c3dvcmRmaXNo"}})],
        ..Default::default()
    });
    let failure = Failure::failed("helm cannot render: swordfish, c3dvcmRmaXNo at /0123456789/api")
        .with_summary("helm");

    let explained = lookups.explain_failure(failure);
    assert_eq!(
        (explained.message(), explained.summary()),
        ("helm cannot render: ***, *** at /***/api", "helm")
    );
}

#[test]
fn generated_keys_are_marked_and_cause_a_warning_unless_the_chart_looks_them_up() {
    let mut files = render(SECRET);
    let variation = Variation::mark_generated(
        &mut files,
        &render(&SECRET.replace("one", "two")),
        &Lookups::default(),
    );

    assert_eq!(
        parse_documents(&files[0].content)[0]["metadata"]["annotations"],
        json!({"marea.dev/generated": "password"})
    );
    assert_eq!(
        variation.list_warnings(&Lookups::default())[0].code,
        "secret_varies"
    );
    assert_eq!(
        variation.list_warnings(&look_up_secret(LookupAnswer::default())),
        []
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

    let cluster = ClusterView::new(client, "shop", None, "default");
    let mut helm = Command::new("helm");
    cluster.connect(&mut helm).await.unwrap();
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
