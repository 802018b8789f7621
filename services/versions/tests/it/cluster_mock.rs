//! Mock of an API server with many Deployments of three pods. It answers lists in pages; its watches stay silent.

use std::convert::Infallible;

use axum::{
    Json, Router,
    body::Body,
    extract::{Path, Query, State},
    response::{IntoResponse as _, Response},
    routing::get,
};
use futures::stream;
use serde::Deserialize;
use serde_json::{Value, json};
use tokio::net::TcpListener;

const PODS_PER_SERVICE: usize = 3;
/// Number of environment variables of each container, as in real manifests. The service drops them.
const VARIABLES: usize = 30;

#[derive(Debug, Deserialize)]
struct ListQuery {
    watch: Option<bool>,
    limit: Option<usize>,
    r#continue: Option<usize>,
}

/// Starts the mock with this number of services, and returns its URL.
pub async fn start(services: usize) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let url = format!("http://{}", listener.local_addr().unwrap());
    let router = Router::new()
        .route("/apis/apps/v1/{plural}", get(list_workloads))
        .route("/api/v1/pods", get(list_pods))
        .with_state(services);
    tokio::spawn(async move { axum::serve(listener, router).await });
    url
}

async fn list_workloads(
    State(services): State<usize>,
    Path(plural): Path<String>,
    Query(query): Query<ListQuery>,
) -> Response {
    let number = if plural == "deployments" { services } else { 0 };
    answer(&query, number, create_deployment)
}

async fn list_pods(State(services): State<usize>, Query(query): Query<ListQuery>) -> Response {
    answer(&query, services * PODS_PER_SERVICE, create_pod)
}

fn answer(query: &ListQuery, number: usize, create: fn(usize) -> Value) -> Response {
    if query.watch == Some(true) {
        return Body::from_stream(stream::pending::<Result<String, Infallible>>()).into_response();
    }
    let start = query.r#continue.unwrap_or(0);
    let end = number.min(start + query.limit.unwrap_or(number));
    let next = if end < number {
        end.to_string()
    } else {
        String::new()
    };
    let items: Vec<_> = (start..end).map(create).collect();
    let metadata = json!({"resourceVersion": "7", "continue": next});
    Json(json!({"kind": "List", "apiVersion": "v1", "metadata": metadata, "items": items}))
        .into_response()
}

fn create_template(service: usize) -> Value {
    let variable =
        |number| json!({"name": format!("SETTING_{number}"), "value": "a value of usual length"});
    let variables: Vec<_> = (0..VARIABLES).map(variable).collect();
    let image = format!(
        "registry.example.org/shop/service-{service:04}:1.{}.0",
        service % 7
    );
    let container = json!({"name": "web", "image": image, "env": variables});
    json!({"metadata": {"labels": {"app": name(service)}}, "spec": {"containers": [container]}})
}

fn name(service: usize) -> String {
    format!("service-{service:04}")
}

fn create_deployment(service: usize) -> Value {
    let name = name(service);
    let fields = json!({"f:spec": {"f:template": {"f:spec": {"f:containers": {}}}}});
    let written = json!({
        "manager": "helm", "operation": "Update", "apiVersion": "apps/v1", "time": "2024-12-01T09:00:00Z",
        "fieldsType": "FieldsV1", "fieldsV1": fields,
    });
    let metadata = json!({
        "name": name, "namespace": "shop", "generation": 1, "labels": {"app.kubernetes.io/name": name},
        "managedFields": [written],
    });
    let pods = PODS_PER_SERVICE;
    let status = json!({"observedGeneration": 1, "replicas": pods, "updatedReplicas": pods, "readyReplicas": pods});
    json!({"metadata": metadata, "spec": {"replicas": pods, "template": create_template(service)}, "status": status})
}

fn create_pod(number: usize) -> Value {
    let service = number / PODS_PER_SERVICE;
    let owner = json!({
        "apiVersion": "apps/v1", "kind": "ReplicaSet", "name": format!("{}-7d4b", name(service)), "uid": "1",
        "controller": true,
    });
    let metadata =
        json!({"name": format!("pod-{number}"), "namespace": "shop", "ownerReferences": [owner]});
    let container =
        json!({"name": "web", "ready": true, "restartCount": 0, "state": {"running": {}}});
    let status = json!({"phase": "Running", "containerStatuses": [container]});
    json!({"metadata": metadata, "spec": create_template(service)["spec"], "status": status})
}
