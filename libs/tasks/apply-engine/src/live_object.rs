//! Shows one object of a task as the cluster has it, without secrets, and with its pods and events.

use manifests::SecretCopies;
use serde_json::Value;
use task_model::{
    Rendered,
    api::{LiveObject, ObjectEvent},
};

use crate::{
    StepError,
    api::Accept,
    desired::{DesiredObject, desired_objects},
    explanation::{describe_pod, group_by_object, select_events},
    owned_pods::find_pods,
    ownership::{Owner, find_owner},
    problems::shorten,
    step_error::object_error,
    task_api::TaskApi,
    view,
};

/// Maximum number of events of an object and its pods.
const MAX_EVENTS: usize = 100;
/// Annotation in which kubectl repeats the whole object, including the values that are hidden elsewhere.
const LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";

/// See [`Session::read_live_object`](crate::Session::read_live_object).
pub(crate) async fn read_live_object(
    cluster: &TaskApi,
    rendered: &Rendered,
    wanted: &str,
    namespace: Option<&str>,
) -> Result<Option<LiveObject>, StepError> {
    let Some(desired) = desired_objects(rendered).into_iter().find(|desired| {
        desired.object.to_string() == wanted
            && namespace.is_none_or(|namespace| namespace == desired.object.namespace)
    }) else {
        return Ok(None);
    };

    let live = cluster
        .get_object(&desired.path(), Accept::Object)
        .await
        .map_err(|error| object_error(&desired, error))?;
    let mut shown = LiveObject {
        object: desired.object.clone(),
        manifest: None,
        pods: vec![],
        events: vec![],
        omitted_events: 0,
    };
    // Otherwise, naming somebody else's object in a manifest would be enough to read it.
    if let Owner::OtherTask(_) | Owner::Foreign = find_owner(live.as_ref(), &cluster.task) {
        return Ok(Some(shown));
    }

    let pods = find_pods(cluster, &[&desired]).await?.concat();
    // Kubernetes keeps the events of cluster-wide objects in `default`, which may belong to somebody else.
    let events = match desired.object.namespace.as_str() {
        "" => vec![],
        namespace => cluster.list_events(namespace, "").await?,
    };
    let own_events = select_events(&desired, &pods, &group_by_object(&events));

    shown.manifest = live.map(|live| hide_secrets(live, &desired));
    shown.pods = pods.iter().map(describe_pod).collect();
    shown.omitted_events = own_events.len().saturating_sub(MAX_EVENTS);
    shown.events = own_events
        .into_iter()
        .take(MAX_EVENTS)
        .map(describe_event)
        .collect();
    Ok(Some(shown))
}

fn hide_secrets(mut live: Value, desired: &DesiredObject) -> Value {
    if let Some(metadata) = live["metadata"].as_object_mut() {
        metadata.remove("managedFields");
    }
    if let Some(Value::Object(annotations)) = live.pointer_mut("/metadata/annotations") {
        annotations.remove(LAST_APPLIED);
    }

    // The live object may have lost the marks of its manifest.
    let mut copies = SecretCopies::read(&live).unwrap_or_default();
    copies.include(&SecretCopies::read(&desired.manifest).unwrap_or_default());
    copies.hide(&mut live);

    manifests::redact(&live)
}

fn describe_event(event: &Value) -> ObjectEvent {
    let time = ["/series/lastObservedTime", "/lastTimestamp", "/eventTime"]
        .into_iter()
        .find_map(|pointer| view::time(event, pointer));
    let count = view::int(event, "/series/count").max(view::int(event, "/count"));

    ObjectEvent {
        time,
        object: format!(
            "{}/{}",
            view::text(event, "/involvedObject/kind"),
            view::text(event, "/involvedObject/name")
        ),
        warning: view::text(event, "/type") == "Warning",
        reason: view::text(event, "/reason").to_owned(),
        message: shorten(view::text(event, "/message")).to_string(),
        count: count.max(1).unsigned_abs(),
    }
}
