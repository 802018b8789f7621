//! Reads from the manifests of a revision how its objects are connected. Only names are kept, so no value of a Secret
//! can reach the page from here.

use std::collections::BTreeMap;

use manifests::rollouts::{
    RolloutStrategy, find_checked_workload, is_check, read_strategy, selects_workload,
};
use schema::kinds::{Kind, PodMode};
use serde_json::Value;
use task_model::{ObjectRef, Rendered, Revision, TaskStatus};

/// Kinds of the Gateway API that send requests to Services.
const ROUTE_KINDS: [&str; 5] = ["HTTPRoute", "GRPCRoute", "TLSRoute", "TCPRoute", "UDPRoute"];
const AUTOSCALER: &str = "HorizontalPodAutoscaler";

/// Identity of an object in its task. It has no API version, because references between objects have none.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct ObjectKey {
    pub namespace: String,
    pub kind: String,
    pub name: String,
}

impl From<&ObjectRef> for ObjectKey {
    fn from(object: &ObjectRef) -> Self {
        Self {
            namespace: object.namespace.clone(),
            kind: object.kind.clone(),
            name: object.name.clone(),
        }
    }
}

impl ObjectKey {
    fn of_manifest(manifest: &Value) -> Self {
        Self {
            namespace: read_text(&manifest["metadata"]["namespace"]),
            kind: read_text(&manifest["kind"]),
            name: read_text(&manifest["metadata"]["name"]),
        }
    }

    /// Returns the key of another object in the same namespace.
    fn neighbor(&self, kind: &str, name: &Value) -> Self {
        Self {
            namespace: self.namespace.clone(),
            kind: kind.to_owned(),
            name: read_text(name),
        }
    }

    /// Returns `Kind/name`.
    pub(super) fn format(&self) -> String {
        format!("{}/{}", self.kind, self.name)
    }

    /// Returns true for an Ingress, or a route of the Gateway API.
    pub(super) fn is_route(&self) -> bool {
        self.kind == "Ingress" || ROUTE_KINDS.contains(&self.kind.as_str())
    }
}

/// Returns true if objects of a kind may have pods.
pub(super) fn has_pods(kind: &str) -> bool {
    Kind::of("", kind).pods() != PodMode::None
}

/// Connections between the objects of a revision.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Topology {
    /// Revision that was read; `None` if the manifests are unknown.
    pub revision: Option<Revision>,
    /// Pairs of parent and child: route and Service, Service and workload, workload and autoscaler.
    pub(super) links: Vec<(ObjectKey, ObjectKey)>,
    /// Host names of each route.
    pub(super) hosts: BTreeMap<ObjectKey, Vec<String>>,
    /// Deployments that try a revision in a copy.
    pub(super) strategies: BTreeMap<ObjectKey, RolloutStrategy>,
    /// True if a check tests one of these Deployments.
    pub(super) has_checks: bool,
}

impl Topology {
    /// Returns the revision whose manifests describe the objects in a task's status.
    pub fn choose_revision(task: &TaskStatus) -> Option<Revision> {
        let newest = task
            .revisions
            .iter()
            .find(|revision| revision.has_objects())?;

        if newest.is_reverted() {
            task.live_revision
        } else {
            Some(newest.revision)
        }
    }

    /// Reads the manifests of a revision.
    pub fn from_manifests(revision: Revision, rendered: &Rendered) -> Self {
        let manifests: Vec<&Value> = rendered
            .objects
            .iter()
            .map(|object| &object.manifest)
            .collect();
        let mut topology = Self {
            revision: Some(revision),
            ..Self::default()
        };

        for manifest in &manifests {
            topology.add_object(manifest, &manifests);
        }

        topology.links.sort();
        topology.links.dedup();
        topology
    }

    fn add_object(&mut self, manifest: &Value, all: &[&Value]) {
        let key = ObjectKey::of_manifest(manifest);
        let spec = &manifest["spec"];

        if key.is_route() {
            for service in list_backends(&key, spec) {
                self.links.push((key.clone(), service));
            }
            self.hosts.insert(key, list_hosts(spec));
        } else if key.kind == "Service" {
            for workload in all.iter().filter(|other| selects_workload(manifest, other)) {
                self.links
                    .push((key.clone(), ObjectKey::of_manifest(workload)));
            }
        } else if key.kind == AUTOSCALER {
            let target = &spec["scaleTargetRef"];
            let workload = key.neighbor(&read_text(&target["kind"]), &target["name"]);

            // This is the only way in which links could form a cycle.
            if workload.kind != AUTOSCALER {
                self.links.push((workload, key));
            }
        } else if is_check(manifest) {
            self.has_checks |= find_checked_workload(manifest, all)
                .and_then(read_strategy)
                .is_some();
        } else if let Some(strategy) = read_strategy(manifest) {
            self.strategies.insert(key, strategy);
        }
    }
}

/// Returns the Services to which a route sends requests.
fn list_backends(route: &ObjectKey, spec: &Value) -> Vec<ObjectKey> {
    let mut services = vec![route.neighbor("Service", &spec["defaultBackend"]["service"]["name"])];

    for rule in list_items(&spec["rules"]) {
        for path in list_items(&rule["http"]["paths"]) {
            services.push(route.neighbor("Service", &path["backend"]["service"]["name"]));
        }

        for backend in list_items(&rule["backendRefs"]) {
            let mut service = route.neighbor(
                backend["kind"].as_str().unwrap_or("Service"),
                &backend["name"],
            );
            if let Some(namespace) = backend["namespace"].as_str() {
                namespace.clone_into(&mut service.namespace);
            }
            services.push(service);
        }
    }

    services.retain(|service| service.kind == "Service" && !service.name.is_empty());
    services
}

fn list_hosts(spec: &Value) -> Vec<String> {
    let of_ingress = list_items(&spec["rules"]).map(|rule| &rule["host"]);
    let all = of_ingress.chain(list_items(&spec["hostnames"]));
    let mut hosts: Vec<String> = all.filter_map(Value::as_str).map(str::to_owned).collect();

    hosts.sort();
    hosts.dedup();
    hosts
}

fn list_items(list: &Value) -> impl Iterator<Item = &Value> {
    list.as_array().into_iter().flatten()
}

fn read_text(value: &Value) -> String {
    value.as_str().unwrap_or_default().to_owned()
}
