//! Applies the same objects with a plain client of the API server, without Marea.

use std::time::{Duration, Instant};

use anyhow::{Context, Result};
use futures::{TryStreamExt, future};
use kube::{
    Api, Client,
    api::{DeleteParams, DynamicObject, ListParams, Patch, PatchParams, WatchEvent, WatchParams},
    core::{ApiResource, GroupVersionKind},
};
use manifests::{Defaults, render};
use serde_json::{Value, json};
use task_model::SourceFile;

const NAMESPACE: &str = "default";

fn api(client: &Client, object: &Value) -> Result<Api<DynamicObject>> {
    let types = serde_json::from_value(object.clone()).context("apiVersion and kind")?;
    let resource = ApiResource::from_gvk(&GroupVersionKind::try_from(&types)?);
    Ok(Api::namespaced_with(client.clone(), NAMESPACE, &resource))
}

fn config_map(name: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name, "labels": {"bare": name}}, "data": {"k": "v"}})
}

fn name(object: &Value) -> &str {
    object["metadata"]["name"].as_str().unwrap_or_default()
}

async fn apply(client: &Client, object: &Value) -> Result<()> {
    send_apply(client, object, false).await.map(drop)
}

async fn send_apply(client: &Client, object: &Value, force: bool) -> Result<DynamicObject> {
    let parameters = PatchParams {
        force,
        ..PatchParams::apply("bare").validation_ignore()
    };
    Ok(api(client, object)?
        .patch(name(object), &parameters, &Patch::Apply(object))
        .await?)
}

/// Measures five sequential applies of new ConfigMaps. Returns milliseconds per round.
pub async fn five_applies(client: &Client, rounds: usize, warm: usize) -> Result<Vec<f64>> {
    let mut millis = vec![];
    for round in 0..rounds {
        let began = Instant::now();
        for part in 0..5 {
            apply(client, &config_map(&format!("bare-{round}-{part}"))).await?;
        }
        if round >= warm {
            millis.push(began.elapsed().as_secs_f64() * 1e3);
        }
    }
    Ok(millis)
}

/// Returns the milliseconds from the first apply of a sample's objects until every `kind: Job` is complete and every
/// Deployment is ready. Deletes the objects afterwards.
pub async fn apply_and_watch(client: &Client, files: &[SourceFile]) -> Result<f64> {
    let rendering = render(
        files,
        &task_model::Tenant::local(),
        task_model::TaskId::new(),
        Defaults::Add,
    );
    let rendered = rendering.rendered.context("the sample is accepted")?;
    let objects: Vec<Value> = rendered.objects.into_iter().map(|o| o.manifest).collect();
    let began = Instant::now();
    future::try_join_all(objects.iter().map(|o| apply(client, o))).await?;
    let active = objects.iter().filter(|object| is_active(object));
    future::try_join_all(active.map(|object| wait_until_done(client, object))).await?;
    let millis = began.elapsed().as_secs_f64() * 1e3;
    future::try_join_all(objects.iter().map(|o| delete(client, o))).await?;
    Ok(millis)
}

fn is_active(object: &Value) -> bool {
    matches!(object["kind"].as_str(), Some("Job" | "Deployment"))
}

fn is_done(object: &Value) -> bool {
    let wanted = if object["kind"] == "Job" {
        "Complete"
    } else {
        "Available"
    };
    let conditions = object["status"]["conditions"]
        .as_array()
        .map_or(&[][..], Vec::as_slice);
    let replicas = object["spec"]["replicas"] == object["status"]["readyReplicas"];
    conditions
        .iter()
        .any(|c| c["type"] == wanted && c["status"] == "True")
        && (wanted == "Complete" || replicas)
}

async fn wait_until_done(client: &Client, object: &Value) -> Result<()> {
    let api = api(client, object)?;
    let fields = format!("metadata.name={}", name(object));
    let list = api.list(&ListParams::default().fields(&fields)).await?;

    let seen = |o: &DynamicObject| {
        let mut value = o.data.clone();
        value["kind"] = object["kind"].clone();
        is_done(&value)
    };
    if list.items.iter().any(seen) {
        return Ok(());
    }

    let version = list.metadata.resource_version.unwrap_or_default();
    let mut events = std::pin::pin!(
        api.watch(&WatchParams::default().fields(&fields), &version)
            .await?
    );
    while let Some(event) = events.try_next().await? {
        if matches!(&event, WatchEvent::Added(o) | WatchEvent::Modified(o) if seen(o)) {
            return Ok(());
        }
    }
    anyhow::bail!("the watch of {} ended", name(object))
}

async fn delete(client: &Client, object: &Value) -> Result<()> {
    let api = api(client, object)?;
    api.delete(name(object), &DeleteParams::background())
        .await?;
    while api.get_opt(name(object)).await?.is_some() {
        tokio::time::sleep(Duration::from_millis(20)).await;
    }
    Ok(())
}

/// Returns tasks per second, where each task makes the same calls as Marea for one object: read the object, apply the
/// parent, and apply the object.
pub async fn tasks(client: &Client, workers: usize, count: usize) -> Result<f64> {
    let began = Instant::now();
    futures::stream::iter((0..count).map(Ok))
        .try_for_each_concurrent(workers, |number| run_task(client, number))
        .await?;
    Ok(count as f64 / began.elapsed().as_secs_f64())
}

async fn run_task(client: &Client, number: usize) -> Result<()> {
    let mut object = config_map(&format!("bare-task-{number}"));
    let parent = config_map(&format!("bare-parent-{number}"));
    let api = api(client, &object)?;
    api.get_metadata_opt(name(&object)).await?;
    let made = send_apply(client, &parent, true).await?;
    let uid = made.metadata.uid.context("an applied object has a uid")?;
    object["metadata"]["ownerReferences"] =
        json!([{"apiVersion": "v1", "kind": "ConfigMap", "name": name(&parent), "uid": uid}]);
    apply(client, &object).await
}
