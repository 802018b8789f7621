//! Tests of the internal interface.

use std::time::Duration;

use apply_engine::Engine;
use axum::{Router, body::Body};
use bootstrap::http::{Limits, Server};
use cluster_applier::Clusters;
use http::{Request, StatusCode, response::Parts};
use http_body_util::BodyExt as _;
use serde_json::{Value, json};
use task_model::{Options, State, Tenant};
use testkit::{HANG_TIMEOUT, await_within};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::{TcpListener, TcpStream},
};
use tower::ServiceExt as _;

use crate::world::{SOON, World, deployment};

fn app(world: &World) -> Router {
    bootstrap::app(
        &world.context,
        cluster_applier::routes(&world.context, &world.clusters, &world.servers),
    )
}

async fn send(
    app: &Router,
    token: &str,
    method: &str,
    path: &str,
    body: &Value,
) -> (StatusCode, String) {
    let (parts, text) = send_with_headers(app, token, method, path, body).await;
    (parts.status, text)
}

async fn send_with_headers(
    app: &Router,
    token: &str,
    method: &str,
    path: &str,
    body: &Value,
) -> (Parts, String) {
    let request = Request::builder()
        .method(method)
        .uri(path)
        .header("host", "127.0.0.1");
    let request = request
        .header("authorization", format!("Bearer {token}"))
        .header("content-type", "application/json");
    let answer = app
        .clone()
        .oneshot(request.body(Body::from(body.to_string())).unwrap())
        .await
        .unwrap();
    let (parts, body) = answer.into_parts();
    (
        parts,
        String::from_utf8_lossy(&body.collect().await.unwrap().to_bytes()).into_owned(),
    )
}

#[tokio::test]
async fn the_openapi_document_describes_requests_and_responses() {
    let world = World::without_service().await;
    let (_, mut document) =
        cluster_applier::routes(&world.context, &world.clusters, &world.servers).split_for_parts();
    bootstrap::http::error_responses::add_error_bodies(&mut document);
    let document = serde_json::to_value(&document).unwrap();
    let paths = document["paths"].as_object().unwrap();
    let expected = [
        "/internal/kinds",
        "/internal/logs",
        "/internal/plan",
        "/internal/why",
        "/tasks/{tenant}/{id}/result",
    ];
    assert_eq!(paths.keys().collect::<Vec<_>>(), expected);
    for (path, operations) in paths {
        for operation in operations.as_object().unwrap().values() {
            let has_input =
                operation["requestBody"].is_object() || operation["parameters"].is_array();
            let answers = &operation["responses"];
            let codes: &[_] = match path.as_str() {
                "/internal/kinds" => &["400", "401", "429", "503"],
                // Requests for a result have neither a body nor a query that could be invalid.
                "/tasks/{tenant}/{id}/result" => &["401", "404", "429", "503"],
                _ => &["400", "401", "404", "422", "429", "503"],
            };
            let documented = codes
                .iter()
                .all(|code| answers[code]["content"].is_object());
            assert!(
                has_input && documented && answers["200"]["content"].is_object(),
                "{path}: {operation:#}"
            );
        }
    }
    let text = document.to_string();
    let named = text
        .split("#/components/schemas/")
        .skip(1)
        .filter_map(|rest| rest.split('"').next());
    for name in named {
        assert!(
            document["components"]["schemas"][name].is_object(),
            "{name} is not in the document"
        );
    }
}

#[tokio::test]
async fn requests_without_the_internal_token_are_refused() {
    let world = World::without_service().await;
    for token in ["", "wrong", "between-us-not"] {
        let (status, _) = send(&app(&world), token, "POST", "/internal/why", &json!({})).await;
        assert_eq!(status, StatusCode::UNAUTHORIZED, "{token}");
    }
}

#[tokio::test]
async fn every_entry_of_the_internal_token_is_accepted() {
    let world = World::without_service().await;
    let mut context = world.context.clone();
    context.internal_token = "new, old".into();
    let app = bootstrap::app(
        &context,
        cluster_applier::routes(&context, &world.clusters, &world.servers),
    );
    for (token, is_accepted) in [("new", true), ("old", true), ("", false), ("new,", false)] {
        let (status, _) = send(&app, token, "POST", "/internal/why", &json!({})).await;
        assert_eq!(status != StatusCode::UNAUTHORIZED, is_accepted, "{token}");
    }
}

#[tokio::test]
async fn a_plan_contains_no_secret_values() {
    let world = World::without_service().await;
    let content = "apiVersion: v1\nkind: Secret\nmetadata: {name: login}\nstringData: {password: planted-value-7431}\n";
    let question = json!({"tenant": Tenant::local(), "task": null, "name": null, "revision": null,
        "files": [{"name": "a.yaml", "content": content}], "options": Options::default()});
    let (status, text) = send(
        &app(&world),
        "between-us",
        "POST",
        "/internal/plan",
        &question,
    )
    .await;
    assert_eq!(status, StatusCode::OK, "{text}");
    let answer: Value = serde_json::from_str(&text).unwrap();
    assert_eq!(
        (
            &answer["objects"][0]["kind"],
            &answer["objects"][0]["change"]
        ),
        (&json!("Secret"), &json!("create"))
    );
    assert!(
        !text.contains("planted-value") && !text.contains("cGxhbnRlZC12YWx1ZS03NDMx"),
        "{text}"
    );
    assert!(
        world
            .get("/api/v1/namespaces/default/secrets/login")
            .await
            .is_none()
    );
}

#[tokio::test]
async fn explanations_and_logs_cover_pods() {
    let world = World::start().await;
    world
        .submit_revision(
            1,
            Options::default(),
            &[deployment("web", "ImagePullBackOff")],
        )
        .await;
    world
        .wait_for_status(|s| s.objects.iter().any(|o| o.reason == "ImagePullBackOff"))
        .await;
    let which = json!({"tenant": "local", "task": world.key.id});
    let (status, text) = send(&app(&world), "between-us", "POST", "/internal/why", &which).await;
    assert_eq!(status, StatusCode::OK, "{text}");
    let why: Value = serde_json::from_str(&text).unwrap();
    let pod = &why["objects"][0]["pods"][0];
    assert_eq!(
        (&pod["reason"], &pod["ready"]),
        (&json!("ImagePullBackOff"), &json!(false))
    );
    assert!(
        pod["owner"]
            .as_str()
            .unwrap()
            .starts_with("ReplicaSet/web-"),
        "{pod}"
    );
    let path = format!(
        "/internal/logs?tenant=local&task={}&object=Deployment/web",
        world.key.id
    );
    let (status, text) = send(&app(&world), "between-us", "GET", &path, &Value::Null).await;
    assert_eq!(status, StatusCode::OK, "{text}");
    let (status, text) = send(
        &app(&world),
        "between-us",
        "GET",
        &path.replace("/web", "/none"),
        &Value::Null,
    )
    .await;
    assert!(
        status == StatusCode::NOT_FOUND && text.contains("no object `Deployment/none`"),
        "{status} {text}"
    );
    let (status, text) = send(
        &app(&world),
        "between-us",
        "GET",
        &format!("{path}&container=none"),
        &Value::Null,
    )
    .await;
    assert!(
        status == StatusCode::UNPROCESSABLE_ENTITY && text.contains("no-pods"),
        "{status} {text}"
    );
    world.delete_task(2).await;
    world.wait_for_state(2, State::RolledBack).await;
}

#[tokio::test]
async fn a_kind_that_a_tenant_cannot_have_is_explained() {
    let world = World::without_service().await;
    let mut tenant = serde_json::to_value(Tenant::local()).unwrap();
    tenant["extra_kinds"] = json!([{"name": "jobsets.jobset.x-k8s.io"}]);
    let (status, text) = send(
        &app(&world),
        "between-us",
        "POST",
        "/internal/kinds",
        &tenant,
    )
    .await;
    assert_eq!(status, StatusCode::OK, "{text}");
    let answer: Value = serde_json::from_str(&text).unwrap();
    let message = answer["problems"][0]["message"].as_str().unwrap();
    assert!(
        message.contains("is not served by the cluster") && answer["kinds"] == json!([]),
        "{answer}"
    );
    tenant["extra_kinds"] = json!([{"name": "../secrets"}]);
    let (status, text) = send(
        &app(&world),
        "between-us",
        "POST",
        "/internal/kinds",
        &tenant,
    )
    .await;
    assert!(
        status == StatusCode::BAD_REQUEST && text.contains("is not the name of a resource"),
        "{status} {text}"
    );
}

#[tokio::test]
async fn only_the_tenant_of_a_task_gets_its_result() {
    let world = World::without_service().await;
    world
        .submit_revision(1, Options::default(), &[deployment("web", "")])
        .await;
    for (tenant, code) in [("local", "no-result"), ("other", "not-found")] {
        let path = format!("/tasks/{tenant}/{}/result", world.key.id);
        let (status, text) = send(&app(&world), "between-us", "GET", &path, &Value::Null).await;
        assert!(
            status == StatusCode::NOT_FOUND && text.contains(code),
            "{status} {text}"
        );
    }
}

#[tokio::test]
async fn too_many_requests_are_refused_with_a_retry_time() {
    let world = World::without_service().await;
    let app = app(&world);
    // These requests are cheap, because they name no task, and come faster than the limit allows.
    let mut refused = None;
    for _ in 0..100_000 {
        let (parts, _) =
            send_with_headers(&app, "between-us", "POST", "/internal/why", &json!({})).await;
        if parts.status == StatusCode::TOO_MANY_REQUESTS {
            refused = Some(parts);
            break;
        }
        assert_eq!(parts.status, StatusCode::BAD_REQUEST);
    }
    let refused = refused.expect("the rate is limited");
    assert_eq!(refused.headers["retry-after"], "1");
}

/// Replaces the cluster by one that never responds.
fn silence_cluster(world: &mut World) {
    let service = tower::service_fn(|_: Request<kube::client::Body>| {
        std::future::pending::<Result<http::Response<kube::client::Body>, tower::BoxError>>()
    });
    let client = kube::Client::new(service, "default");
    world.clusters = Clusters::single(Engine::new(client, apply_engine::Limits::default()));
}

#[tokio::test]
async fn a_cluster_that_does_not_respond_causes_a_503_in_time() {
    let mut world = World::without_service().await;
    silence_cluster(&mut world);
    let content = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\n";
    let question =
        json!({"tenant": Tenant::local(), "files": [{"name": "a.yaml", "content": content}]});
    let app = app(&world);
    let asked = send_with_headers(&app, "between-us", "POST", "/internal/plan", &question);
    let (parts, text) = await_within("the request", SOON, asked).await;
    assert_eq!(parts.status, StatusCode::SERVICE_UNAVAILABLE, "{text}");
    assert_eq!(parts.headers["retry-after"], "1");
}

/// Reads from a stream until the received text contains `wanted`.
async fn read_until(stream: &mut TcpStream, wanted: &str) -> String {
    let mut text = String::new();
    while !text.contains(wanted) {
        let mut part = [0; 4_096];
        let read = tokio::time::timeout(HANG_TIMEOUT, stream.read(&mut part)).await;
        let count = read.expect("the stream continues or ends in time").unwrap();
        assert!(count > 0, "the stream ended: {text}");
        text.push_str(std::str::from_utf8(&part[..count]).unwrap());
    }
    text
}

#[tokio::test]
async fn logs_of_a_silent_pod_are_followed_until_it_is_deleted() {
    let world = World::start().await;
    world
        .submit_revision(1, Options::default(), &[deployment("web", "")])
        .await;
    world.wait_for_state(1, State::Done).await;
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let limits = Limits {
        idle: Duration::from_secs(5),
        ..Limits::default()
    };
    tokio::spawn(Server { limits }.serve(listener, app(&world), world.context.stopping.clone()));
    let mut log_stream = TcpStream::connect(address).await.unwrap();
    let request = format!(
        "GET /internal/logs?tenant=local&task={}&follow=true HTTP/1.1\r\nhost: localhost\r\n\
         authorization: Bearer between-us\r\nconnection: close\r\n\r\n",
        world.key.id
    );
    log_stream.write_all(request.as_bytes()).await.unwrap();
    read_until(&mut log_stream, "was not pulled").await;
    // A connection without a request is closed in the meantime.
    let mut other = TcpStream::connect(address).await.unwrap();
    await_within(
        "the end of a silent connection",
        SOON,
        other.read_to_end(&mut vec![]),
    )
    .await
    .ok();
    world.delete_task(2).await;
    world.wait_for_state(2, State::RolledBack).await;
    // The response ends when the pods are deleted.
    read_until(&mut log_stream, "0\r\n\r\n").await;
}
