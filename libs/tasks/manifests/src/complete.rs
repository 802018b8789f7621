//! Completes validated objects with labels, namespace and defaults.

use std::collections::BTreeMap;

use schema::other_kinds::DEFINITION;
use serde_json::{Map, Value, json};
use task_model::{TaskId, Tenant, access::Policy};

use crate::{
    defaults::Defaults,
    needs,
    object::Object,
    policy::{MissingSettings, Pod, annotations, is_dropped_annotation},
    report::Report,
    schema_check,
};

/// Number of object names listed per addition.
const MAX_NAMED_OBJECTS: usize = 4;

/// Descriptions of additions for the user, with the objects that received them.
#[derive(Debug, Default)]
pub struct Additions {
    /// Lines about added autoscalers.
    lines: Vec<String>,
    /// Names of the objects that received an addition, by its description.
    shared: BTreeMap<String, Vec<String>>,
}

impl Additions {
    /// Adds a separate line.
    pub fn add_line(&mut self, line: String) {
        self.lines.push(line);
    }

    /// Records that an object received an addition that others may receive, too.
    pub fn add_shared(&mut self, what: &str, object: &str) {
        self.shared
            .entry(what.to_owned())
            .or_default()
            .push(object.to_owned());
    }

    /// Returns the lines: autoscalers first, then additions by type.
    pub fn finish(self) -> Vec<String> {
        let shared = self
            .shared
            .into_iter()
            .map(|(what, objects)| format!("{what}: {}", join_names(&objects)));
        self.lines.into_iter().chain(shared).collect()
    }
}

/// Joins the names of objects. Lists the first [`MAX_NAMED_OBJECTS`] and the number of the others, or all names if only
/// one more is left.
fn join_names(objects: &[String]) -> String {
    match objects.len().checked_sub(MAX_NAMED_OBJECTS) {
        Some(more @ 2..) => format!(
            "{} and {more} more",
            objects[..MAX_NAMED_OBJECTS].join(", ")
        ),
        _ => objects.join(", "),
    }
}

/// Settings that all objects of a rendering share.
pub struct RenderContext<'c> {
    /// Tenant that owns the task.
    pub tenant: &'c Tenant,
    /// Id of the task.
    pub task: TaskId,
    pub defaults: Defaults,
}

impl RenderContext<'_> {
    /// Returns the labels for every object and pod template. They do not depend on the revision, so applying an
    /// unchanged object changes nothing.
    pub fn labels(&self) -> [(&'static str, String); 2] {
        [
            (annotations::TASK, self.task.to_string()),
            (annotations::TENANT, self.tenant.name.to_string()),
        ]
    }

    /// Returns the object in the form that is applied.
    pub fn complete(&self, object: &Object, added: &mut Additions, report: &mut Report) -> Value {
        let mut value = schema_check::to_json(&object.node, object.kind.schema());
        let metadata = child_map(&mut value, "metadata");
        if object.kind.is_namespaced {
            metadata.insert("namespace".into(), object.namespace(self.tenant).into());
        } else {
            metadata.remove("namespace");
        }
        if let Some(Value::Object(annotations)) = metadata.get_mut("annotations") {
            annotations.retain(|key, _| !is_dropped_annotation(key));
        }
        self.add_labels(metadata);

        remove_placeholders(object, &mut value);
        if let Some(path) = object.kind.template {
            let template = path.iter().fold(&mut value, |v, key| &mut v[*key]);
            if !path.is_empty() {
                self.add_labels(child_map(template, "metadata"));
            }
            if object
                .annotation(annotations::ROLLOUT)
                .is_some_and(|field| field.text() == Some("canary"))
            {
                template["metadata"]["labels"][annotations::SERVES] = object.name().into();
            }

            if self.defaults == Defaults::Add {
                self.add_credentials(object, template, added);
                // The cluster's administrator gets exactly the pods that it asks for.
                if !self.tenant.cluster_wide {
                    self.complete_pod(object, child_map(template, "spec"), added, report);
                }
            }
        }

        value
    }

    /// Gives the pod access to the servers that its object asks for.
    fn add_credentials(&self, object: &Object, template: &mut Value, added: &mut Additions) {
        let servers = needs::find_needs(object);
        if !servers.is_empty() {
            needs::add_credentials(template, &servers, self.task);
            let names = servers
                .iter()
                .map(|need| need.as_str())
                .collect::<Vec<_>>()
                .join(", ");
            added.add_shared(&format!("credentials for {names}"), &object.kind_and_name());
        }
    }

    fn add_labels(&self, metadata: &mut Map<String, Value>) {
        let labels = get_or_insert_map(metadata, "labels");
        for (key, value) in self.labels() {
            labels.insert(key.into(), value.into());
        }
    }

    fn complete_pod(
        &self,
        object: &Object,
        spec: &mut Map<String, Value>,
        added: &mut Additions,
        report: &mut Report,
    ) {
        let object_name = object.kind_and_name();
        let requested = self.add_requests(spec);
        if !requested.is_empty() {
            added.add_shared(&format!("requests of {requested}"), &object_name);
        }

        // `serviceAccount` is the deprecated name of the same field.
        let has_account = ["serviceAccountName", "serviceAccount"].iter().any(|key| {
            spec.get(*key)
                .and_then(Value::as_str)
                .is_some_and(|name| !name.is_empty())
        });
        if !has_account && !spec.contains_key("automountServiceAccountToken") {
            spec.insert("automountServiceAccountToken".into(), false.into());
            added.add_shared("automountServiceAccountToken: false", &object_name);
        }

        if self.tenant.policy == Policy::Restricted
            && let Some(pod) = Pod::of(object)
        {
            add_restricted_settings(&pod, spec, &object_name, added, report);
        }
    }

    /// Adds requests to containers that have neither a request nor a limit. Returns a description of the requests.
    fn add_requests(&self, spec: &mut Map<String, Value>) -> String {
        let wanted = [
            ("cpu", &self.tenant.default_requests.cpu),
            ("memory", &self.tenant.default_requests.memory),
        ];
        let pod_resources = spec.get("resources").cloned().unwrap_or_default();
        let wanted = wanted
            .into_iter()
            .filter(|(name, amount)| !amount.is_empty() && !has_resource(&pod_resources, name));

        let mut added = Vec::new();
        for (name, amount) in wanted {
            let mut is_added = false;
            for container in containers_mut(spec) {
                let resources = get_or_insert_map(container, "resources");
                if has_resource(&Value::Object(resources.clone()), name) {
                    continue;
                }
                get_or_insert_map(resources, "requests")
                    .insert(name.into(), amount.as_str().into());
                is_added = true;
            }
            if is_added {
                let label = if name == "cpu" { "CPU" } else { "memory" };
                added.push(format!("{amount} {label}"));
            }
        }

        for container in containers_mut(spec) {
            if container
                .get("resources")
                .and_then(Value::as_object)
                .is_some_and(Map::is_empty)
            {
                container.remove("resources");
            }
        }

        added.join(", ")
    }
}

/// Removes empty fields that controllers fill. An apply would otherwise conflict with their values, or erase them.
fn remove_placeholders(object: &Object, value: &mut Value) {
    if object.kind.is("ClusterRole") && value["aggregationRule"].is_object() {
        value.as_object_mut().map(|fields| fields.remove("rules"));
    }

    let holders = match object.kind.kind {
        _ if object.kind.is_custom => return,
        "APIService" => vec!["/spec".to_owned()],
        DEFINITION => vec!["/spec/conversion/webhook/clientConfig".to_owned()],
        _ => {
            let count = value["webhooks"].as_array().map_or(0, Vec::len);
            (0..count)
                .map(|i| format!("/webhooks/{i}/clientConfig"))
                .collect()
        }
    };
    for pointer in holders {
        if let Some(Value::Object(holder)) = value.pointer_mut(&pointer) {
            // `Cg==` is a line break, which old clusters needed in place of nothing.
            holder.retain(|key, bundle| {
                key != "caBundle" || !matches!(bundle.as_str(), None | Some("" | "Cg=="))
            });
        }
    }
}

fn has_resource(resources: &Value, name: &str) -> bool {
    ["requests", "limits"]
        .iter()
        .any(|k| resources[*k].get(name).is_some())
}

fn containers_mut(spec: &mut Map<String, Value>) -> Vec<&mut Map<String, Value>> {
    let lists = spec
        .iter_mut()
        .filter(|(key, _)| matches!(key.as_str(), "containers" | "initContainers"));
    lists
        .filter_map(|(_, list)| list.as_array_mut())
        .flatten()
        .filter_map(Value::as_object_mut)
        .collect()
}

fn child_map<'v>(value: &'v mut Value, key: &str) -> &'v mut Map<String, Value> {
    if !value.is_object() {
        *value = json!({});
    }
    get_or_insert_map(
        value
            .as_object_mut()
            .expect("the value was made a map above"),
        key,
    )
}

fn get_or_insert_map<'v>(map: &'v mut Map<String, Value>, key: &str) -> &'v mut Map<String, Value> {
    let value = map.entry(key).or_insert_with(|| json!({}));
    if !value.is_object() {
        *value = json!({});
    }
    value
        .as_object_mut()
        .expect("the value was made a map above")
}

/// Adds missing settings that the `restricted` policy requires. Existing settings are kept.
fn add_restricted_settings(
    pod: &Pod<'_>,
    spec: &mut Map<String, Value>,
    object_name: &str,
    added: &mut Additions,
    report: &mut Report,
) {
    let missing = MissingSettings::of(pod);
    if missing.non_root {
        get_or_insert_map(spec, "securityContext").insert("runAsNonRoot".into(), true.into());
        let message = "added runAsNonRoot: true (policy restricted): images that run as root will not start; \
            build the image with a numeric USER, or set runAsUser";
        report.warn(&pod.spec.absent("securityContext"), "defaulted", message);
        added.add_shared("runAsNonRoot: true", object_name);
    }

    if missing.seccomp {
        get_or_insert_map(spec, "securityContext")
            .insert("seccompProfile".into(), json!({"type": "RuntimeDefault"}));
        let message = "added seccompProfile: RuntimeDefault (policy restricted): unusual system calls will fail; \
            set a Localhost profile if the program needs them";
        report.warn(
            &pod.spec.absent("securityContext"),
            "defaulted_seccomp",
            message,
        );
        added.add_shared("seccompProfile: RuntimeDefault", object_name);
    }

    let mut i = 0;
    // Same order as `Pod::containers`.
    for list in ["initContainers", "containers", "ephemeralContainers"] {
        let containers = spec.get_mut(list).and_then(Value::as_array_mut);
        for container in containers
            .into_iter()
            .flatten()
            .filter_map(Value::as_object_mut)
        {
            restrict_container(pod, &missing, i, container, report);
            i += 1;
        }
    }

    if missing
        .escalation
        .iter()
        .chain(&missing.drop_all)
        .any(|m| *m)
    {
        added.add_shared("no privilege escalation, no capabilities", object_name);
    }
}

fn restrict_container(
    pod: &Pod<'_>,
    missing: &MissingSettings,
    i: usize,
    container: &mut Map<String, Value>,
    report: &mut Report,
) {
    if !missing.escalation[i] && !missing.drop_all[i] {
        return;
    }

    let context = get_or_insert_map(container, "securityContext");
    let field = &pod.containers[i];
    if missing.escalation[i] {
        context.insert("allowPrivilegeEscalation".into(), false.into());
        let message = "added allowPrivilegeEscalation: false (policy restricted): sudo and setuid programs will not work";
        report.warn(
            &field.absent("securityContext"),
            "defaulted_escalation",
            message,
        );
    }

    if missing.drop_all[i] {
        get_or_insert_map(context, "capabilities").insert("drop".into(), json!(["ALL"]));
        let message = "added capabilities: {drop: [ALL]} (policy restricted): to listen on ports below 1024, add NET_BIND_SERVICE";
        report.warn(
            &field.absent("securityContext"),
            "defaulted_capabilities",
            message,
        );
    }
}
