//! Arranges the objects and pods of a task as trees, in the direction of requests: route, Service, workload, pod.
//! There is no I/O and no markup here.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

use client::{ObjectPods, PodStatus};
use jiff::Timestamp;
use manifests::rollouts::{COPY_SUFFIX, RolloutStrategy};
use task_model::{Health, ObjectStatus, TaskStatus};

use super::{
    format_count,
    topology::{ObjectKey, Topology},
};

#[cfg(test)]
mod tests;

/// Maximum number of pods below one owner. The least healthy ones are kept.
const MAX_PODS: usize = 10;

/// An object, a pod, or the ReplicaSet or Job between them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct TreeNode {
    pub key: ObjectKey,
    /// `None` for an object that the current step of a rollout does not check.
    pub health: Option<Health>,
    /// The cluster's word for its state; may be empty.
    pub reason: String,
    pub message: String,
    pub since: Option<Timestamp>,
    /// Time at which a pod was created.
    pub created: Option<Timestamp>,
    /// Restarts of a pod's containers.
    pub restarts: u64,
    /// True for an object of the task, false for one that a controller has created.
    pub is_applied: bool,
    /// Strategy of the rollout, if this is the temporary copy of a Deployment.
    pub copy_for: Option<RolloutStrategy>,
    /// Host names of a route.
    pub hosts: Vec<String>,
    /// Children that are shown below another parent, or that are not in this task.
    pub other_targets: Vec<ObjectKey>,
    /// Least healthy first.
    pub children: Vec<Self>,
    /// Number of pods beyond [`MAX_PODS`].
    pub omitted_pods: usize,
}

impl TreeNode {
    fn new(key: ObjectKey) -> Self {
        Self {
            key,
            health: None,
            reason: String::new(),
            message: String::new(),
            since: None,
            created: None,
            restarts: 0,
            is_applied: false,
            copy_for: None,
            hosts: vec![],
            other_targets: vec![],
            children: vec![],
            omitted_pods: 0,
        }
    }

    /// Returns the worst health of this node and all below it.
    pub(super) fn find_worst_health(&self) -> Health {
        let own = self.health.unwrap_or(Health::Healthy);

        self.children
            .iter()
            .map(Self::find_worst_health)
            .fold(own, Health::max)
    }
}

/// Builds the trees, least healthy first. Each object appears once; one without connections is a tree of its own.
pub(super) fn build_trees(
    task: &TaskStatus,
    topology: &Topology,
    pods: &[ObjectPods],
) -> Vec<TreeNode> {
    let mut nodes = create_nodes(task, topology, pods);
    let mut children = BTreeMap::<ObjectKey, Vec<ObjectKey>>::new();
    let mut placed = BTreeSet::new();

    for (parent, child) in list_links(topology, &nodes) {
        let has_child = nodes.contains_key(&child);
        let Some(parent_node) = nodes.get_mut(&parent) else {
            continue;
        };

        if has_child && placed.insert(child.clone()) {
            children.entry(parent).or_default().push(child);
        } else if parent.is_route() || parent.kind == "Service" {
            parent_node.other_targets.push(child);
        }
    }

    let roots: Vec<_> = nodes
        .keys()
        .filter(|key| !placed.contains(*key))
        .cloned()
        .collect();
    let mut trees: Vec<_> = roots
        .iter()
        .filter_map(|root| take_tree(root, &mut nodes, &children))
        .collect();

    trees.sort_by_cached_key(|tree| {
        (
            Reverse(tree.find_worst_health()),
            !tree.key.is_route(),
            tree.children.is_empty(),
        )
    });
    trees
}

/// Removes the nodes that are not wanted, unless they lead to one that is.
pub(super) fn retain_branches(nodes: &mut Vec<TreeNode>, is_wanted: &impl Fn(&TreeNode) -> bool) {
    nodes.retain_mut(|node| {
        retain_branches(&mut node.children, is_wanted);

        is_wanted(node) || !node.children.is_empty()
    });
}

/// Creates a node for each object, with its pods below it.
fn create_nodes(
    task: &TaskStatus,
    topology: &Topology,
    pods: &[ObjectPods],
) -> BTreeMap<ObjectKey, TreeNode> {
    let mut nodes = BTreeMap::new();

    // During a trial, the status has only the objects of the current step, although the others still serve.
    if task.trial_step.is_some() {
        let linked = topology
            .links
            .iter()
            .filter(|(parent, _)| parent.is_route() || parent.kind == "Service");
        for (parent, _) in linked {
            nodes.insert(parent.clone(), TreeNode::new(parent.clone()));
        }
        for found in pods {
            nodes.insert(
                ObjectKey::from(&found.status.object),
                create_object_node(&found.status),
            );
        }
    }

    for status in &task.objects {
        nodes.insert(ObjectKey::from(&status.object), create_object_node(status));
    }

    for found in pods {
        if let Some(node) = nodes.get_mut(&ObjectKey::from(&found.status.object)) {
            add_owned_pods(node, &found.pods);
        }
    }

    for (route, hosts) in &topology.hosts {
        if let Some(node) = nodes.get_mut(route) {
            node.hosts.clone_from(hosts);
        }
    }

    for (original, strategy) in &topology.strategies {
        if let Some(node) = nodes.get_mut(&name_copy(original)) {
            node.copy_for = Some(*strategy);
        }
    }

    nodes
}

fn create_object_node(status: &ObjectStatus) -> TreeNode {
    TreeNode {
        health: Some(status.health),
        reason: status.reason.clone(),
        message: status.message.clone(),
        since: status.since,
        is_applied: true,
        ..TreeNode::new(ObjectKey::from(&status.object))
    }
}

fn name_copy(original: &ObjectKey) -> ObjectKey {
    ObjectKey {
        name: format!("{}{COPY_SUFFIX}", original.name),
        ..original.clone()
    }
}

/// Returns the links in the order in which parents may claim their children. A copy is next to its original.
fn list_links(
    topology: &Topology,
    nodes: &BTreeMap<ObjectKey, TreeNode>,
) -> Vec<(ObjectKey, ObjectKey)> {
    let mut links = vec![];
    for (parent, child) in &topology.links {
        links.push((parent.clone(), child.clone()));

        let copy = name_copy(child);
        if nodes.get(&copy).is_some_and(|node| node.copy_for.is_some()) {
            links.push((parent.clone(), copy));
        }
    }

    // A Service behind a route comes before others, so that the path from the route to the pods has no gap.
    let children: BTreeSet<_> = topology.links.iter().map(|(_, child)| child).collect();
    links.sort_by_key(|(parent, _)| !children.contains(parent));
    links
}

/// Moves a node and its descendants out of `nodes`.
fn take_tree(
    key: &ObjectKey,
    nodes: &mut BTreeMap<ObjectKey, TreeNode>,
    children: &BTreeMap<ObjectKey, Vec<ObjectKey>>,
) -> Option<TreeNode> {
    let mut node = nodes.remove(key)?;

    for child in children.get(key).into_iter().flatten() {
        if let Some(tree) = take_tree(child, nodes, children) {
            node.children.push(tree);
        }
    }

    node.children
        .sort_by_cached_key(|child| Reverse(child.find_worst_health()));
    Some(node)
}

/// Adds pods to their workload, below their ReplicaSet or Job if they have one.
fn add_owned_pods(workload: &mut TreeNode, pods: &[PodStatus]) {
    let mut owners = BTreeMap::<&str, Vec<&PodStatus>>::new();
    // A pod without a controller is the object itself.
    for pod in pods.iter().filter(|pod| !pod.owner.is_empty()) {
        owners.entry(&pod.owner).or_default().push(pod);
    }

    for (owner, pods) in owners {
        if owner == workload.key.format() {
            add_pods(workload, pods);
        } else {
            workload
                .children
                .push(create_owner_node(&workload.key.namespace, owner, pods));
        }
    }
}

fn create_owner_node(namespace: &str, owner: &str, pods: Vec<&PodStatus>) -> TreeNode {
    let (kind, name) = owner.split_once('/').unwrap_or(("", owner));
    let key = ObjectKey {
        namespace: namespace.to_owned(),
        kind: kind.to_owned(),
        name: name.to_owned(),
    };
    let healthy = pods
        .iter()
        .filter(|pod| find_pod_health(pod) == Health::Healthy)
        .count();

    let mut node = TreeNode {
        health: pods.iter().map(|pod| find_pod_health(pod)).max(),
        message: format!("{healthy} of {} healthy", format_count(pods.len(), "pod")),
        ..TreeNode::new(key)
    };
    add_pods(&mut node, pods);
    node
}

fn add_pods(owner: &mut TreeNode, mut pods: Vec<&PodStatus>) {
    pods.sort_by_key(|pod| Reverse(find_pod_health(pod)));
    owner.omitted_pods = pods.len().saturating_sub(MAX_PODS);

    for pod in pods.into_iter().take(MAX_PODS) {
        let key = ObjectKey {
            namespace: owner.key.namespace.clone(),
            kind: "Pod".to_owned(),
            name: pod.name.clone(),
        };
        // A ready pod runs, so its phase says nothing new.
        let reason = if pod.reason.is_empty() && !pod.ready {
            &pod.phase
        } else {
            &pod.reason
        };

        owner.children.push(TreeNode {
            health: Some(find_pod_health(pod)),
            reason: reason.clone(),
            message: pod.message.clone(),
            created: pod.created,
            restarts: pod.restarts,
            ..TreeNode::new(key)
        });
    }
}

pub(super) fn find_pod_health(pod: &PodStatus) -> Health {
    if pod.ready || pod.phase == "Succeeded" {
        Health::Healthy
    } else if pod.reason.is_empty() && pod.phase != "Failed" {
        Health::Progressing
    } else {
        Health::Degraded
    }
}
