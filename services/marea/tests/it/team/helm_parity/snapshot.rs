//! The objects of a release in a cluster, without what Kubernetes, Helm or Marea add to them.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use crate::{program::ok, team::Team};

const KINDS: &str = "serviceaccounts,roles,rolebindings,networkpolicies,secrets,configmaps,persistentvolumeclaims,\
                     services,poddisruptionbudgets,deployments,statefulsets,cronjobs,horizontalpodautoscalers,ingresses";
const HOOK: &str = "helm.sh/hook";
/// Beginnings of the paths that the cluster or a tool writes.
const OWN_FIELDS: [&str; 9] = [
    "/status",
    "/metadata/uid",
    "/metadata/generation",
    "/metadata/resourceVersion",
    "/metadata/creationTimestamp",
    "/metadata/ownerReferences",
    "/metadata/labels/app.kubernetes.io/managed-by",
    "/metadata/annotations/meta.helm.sh/",
    "/metadata/annotations/deployment.kubernetes.io/",
];
/// Ends of the paths that Marea fills if a manifest lacks them, with their values.
const DEFAULTS: [(&str, &str); 3] = [
    ("/requests/cpu", "\"100m\""),
    ("/requests/memory", "\"128Mi\""),
    ("/automountServiceAccountToken", "false"),
];

/// An object as `Kind/name`, and the path of a field.
type Field = (String, String);

/// The value of each field, as JSON.
pub struct Snapshot(BTreeMap<Field, String>);

impl Snapshot {
    pub fn take(team: &Team, namespace: &str) -> Self {
        let listed = ok(team.run_tool(
            "kubectl",
            &format!("get {KINDS} --namespace {namespace} --output json"),
        ));
        let listed: Value = serde_json::from_str(&listed).expect("JSON");

        let mut snapshot = Self(BTreeMap::new());
        for object in listed["items"]
            .as_array()
            .expect("a list")
            .iter()
            .filter(|object| is_released(object))
        {
            let name =
                format!("{}/{}", object["kind"], object["metadata"]["name"]).replace('"', "");
            snapshot.add_fields(&name, "", object);
        }
        snapshot
    }

    /// Returns the existing objects of these manifests, of any kind and in any namespace.
    pub fn of_manifests(team: &Team, namespace: &str, manifests: &str) -> Self {
        team.write("wanted.yaml", manifests);
        ok(team.run_tool(
            "kubectl",
            &format!("config set-context --current --namespace {namespace}"),
        ));
        // Fails for kinds that are no longer served, but prints the others.
        let listed = team
            .run_tool(
                "kubectl",
                "get --filename wanted.yaml --ignore-not-found --output json",
            )
            .out;
        let listed: Value = serde_json::from_str(&listed).unwrap_or_default();

        let mut snapshot = Self(BTreeMap::new());
        let objects = listed["items"]
            .as_array()
            .map_or(std::slice::from_ref(&listed), Vec::as_slice);
        for object in objects.iter().filter(|object| object.is_object()) {
            let name = format!(
                "{}/{}/{}",
                object["kind"], object["metadata"]["namespace"], object["metadata"]["name"]
            )
            .replace('"', "");
            snapshot.add_fields(&name, "", object);
        }
        snapshot
    }

    /// Leaves out Jobs and Pods, which Helm's hooks replace or delete.
    pub fn without_runs(mut self) -> Self {
        self.0
            .retain(|(object, _), _| !object.starts_with("Job/") && !object.starts_with("Pod/"));
        self
    }

    fn add_fields(&mut self, object: &str, path: &str, value: &Value) {
        // The cluster chooses these.
        let is_assigned = ["/spec/clusterIP", "/spec/healthCheckNodePort"]
            .iter()
            .any(|own| path.starts_with(own))
            || path.ends_with("/nodePort");
        if (is_assigned && value != "None")
            || path.ends_with("/deprecated.daemonset.template.generation")
            || OWN_FIELDS.iter().any(|own| path.starts_with(own))
            || ["/marea.dev/", "/applyset.kubernetes.io/"]
                .iter()
                .any(|prefix| path.contains(prefix))
        {
            return;
        }

        match value {
            Value::Object(fields) => {
                fields.iter().for_each(|(key, field)| {
                    self.add_fields(object, &format!("{path}/{key}"), field)
                });
            }
            Value::Array(items) => {
                (0..).zip(items).for_each(|(index, item)| {
                    self.add_fields(object, &format!("{path}/{index}"), item)
                });
            }
            _ => drop(
                self.0
                    .insert((object.to_owned(), path.to_owned()), value.to_string()),
            ),
        }
    }

    fn is_hook(&self, object: &str) -> bool {
        self.0
            .contains_key(&(object.to_owned(), format!("/metadata/annotations/{HOOK}")))
    }

    pub fn without_hooks(&self) -> Self {
        let mut fields = self.0.clone();
        fields.retain(|(object, _), _| !self.is_hook(object));
        Self(fields)
    }

    pub fn list_objects(&self) -> Vec<&str> {
        self.0
            .keys()
            .filter(|(_, path)| path == "/kind")
            .map(|(object, _)| object.as_str())
            .collect()
    }

    pub fn list_differences(&self, other: &Self) -> BTreeSet<Field> {
        let fields = self.0.keys().chain(other.0.keys());
        fields
            .filter(|field| self.0.get(field) != other.0.get(field))
            .cloned()
            .collect()
    }

    pub fn list_changed_secrets(&self, earlier: &Self) -> Vec<String> {
        let mut fields = self.list_differences(earlier);
        fields.retain(|(object, path)| object.starts_with("Secret/") && path.starts_with("/data/"));

        let mut secrets: Vec<_> = fields.into_iter().map(|(object, _)| object).collect();
        secrets.dedup();
        secrets
    }

    /// The values of `generated` fields may differ.
    pub fn assert_equals(&self, helm: &Self, generated: &BTreeSet<Field>, action: &str) {
        let mut lines = vec![];
        for field @ (object, path) in &self.list_differences(helm) {
            match (self.0.get(field), helm.0.get(field)) {
                (Some(_), Some(_)) if generated.contains(field) => {}
                // Helm may delete a hook after it has run.
                (Some(_), None) if self.is_hook(object) && !helm.is_hook(object) => {}
                (Some(own), None)
                    if DEFAULTS
                        .iter()
                        .any(|(end, value)| path.ends_with(end) && own == value) => {}
                (own, other) => {
                    lines.push(format!("{object} {path}: {own:?} instead of {other:?}"))
                }
            }
        }

        assert!(
            !self.0.is_empty() && lines.is_empty(),
            "after the {action}:\n{}",
            lines.join("\n")
        );
    }
}

/// Leaves out the records of both tools, and what controllers create.
fn is_released(object: &Value) -> bool {
    let metadata = &object["metadata"];
    let has_owner = ["meta.helm.sh/release-name", HOOK]
        .iter()
        .any(|key| metadata["annotations"][key].is_string())
        || metadata["labels"]["marea.dev/task"].is_string();

    has_owner && metadata["labels"]["marea.dev/parent"].is_null()
}
