//! Finds out from the pods of a computation which steps have killed their workers, which workers have the image of
//! the run, and why none can start. Pure.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use computation::{RunSpec, read_pod_spec};
use piece_store::{Death, DeathCause, Mark, STORAGE_FULL, STORAGE_FULL_MARK, StartImage};
use serde_json::Value;
use task_model::{
    PodFailure,
    pod_failure::{OUT_OF_MEMORY, Shortage},
};

/// Words with which registries and container runtimes say that an image does not exist.
const MISSING_IMAGE: [&str; 5] = [
    "not found",
    "manifest unknown",
    "name unknown",
    "no match for platform",
    "is not present with pull policy",
];
/// The same for a login that is missing or wrong. Many registries also answer so for an image that does not exist.
const DENIED_IMAGE: [&str; 6] = [
    "access denied",
    "denied:",
    "unauthorized",
    "403 forbidden",
    "no basic auth",
    "insufficient_scope",
];

/// What the pods of one start show.
#[derive(Debug, Default)]
pub(crate) struct PodFindings<'a> {
    pub deaths: Vec<Death>,
    /// Workers that a step has killed, and that would start again only after a pause, or never.
    pub spent: Vec<&'a Value>,
    /// Why the run cannot continue.
    pub obstacle: Option<String>,
    pub has_coordinator: bool,
    /// Pods whose worker runs, each with the status of that container.
    pub workers: Vec<(&'a Value, &'a Value)>,
}

fn text<'a>(value: &'a Value, pointer: &str) -> &'a str {
    value
        .pointer(pointer)
        .and_then(Value::as_str)
        .unwrap_or_default()
}

fn list<'a>(value: &'a Value, pointer: &str) -> &'a [Value] {
    value
        .pointer(pointer)
        .and_then(Value::as_array)
        .map_or(&[], Vec::as_slice)
}

/// Returns the status of the runner's container. An admission webhook may have added others.
fn find_container<'a>(pod: &'a Value, name: &str) -> Option<&'a Value> {
    list(pod, "/status/containerStatuses")
        .iter()
        .find(|status| status["name"] == name)
}

fn is_running(container: &Value) -> bool {
    container["state"]["running"].is_object()
}

fn list_ends(container: &Value) -> impl Iterator<Item = &Value> {
    ["/state/terminated", "/lastState/terminated"]
        .into_iter()
        .filter_map(|pointer| container.pointer(pointer))
}

pub(crate) fn inspect_pods<'a>(spec: &RunSpec, pods: &'a [Value]) -> PodFindings<'a> {
    let pods: Vec<_> = pods
        .iter()
        .filter(|pod| read_pod_spec(pod).is_some_and(|own| own.start == spec.start))
        .collect();
    let containers = |name| {
        pods.iter()
            .filter_map(move |pod| Some((*pod, find_container(pod, name)?)))
    };
    let has_coordinator = containers("coordinator").any(|(_, container)| is_running(container));
    let mut findings = PodFindings {
        has_coordinator,
        workers: containers("worker")
            .filter(|(_, container)| is_running(container))
            .collect(),
        ..PodFindings::default()
    };

    for (pod, container) in containers("worker") {
        let deaths = find_deaths(pod, container);
        let has_ended = text(pod, "/status/phase") == "Failed";
        // The kubelet restarts a container at once only the first time.
        let has_to_wait = !is_running(container) && container["restartCount"].as_u64() > Some(0);
        if (has_ended || has_to_wait) && !deaths.is_empty() {
            findings.spent.push(pod);
        }
        findings.deaths.extend(deaths);
    }

    let mut ends = containers("worker")
        .chain(containers("coordinator"))
        .flat_map(|(_, container)| list_ends(container));
    if ends.any(|end| text(end, "/message").starts_with(STORAGE_FULL_MARK)) {
        findings.obstacle = Some(STORAGE_FULL.to_owned());
    } else if findings.workers.is_empty() {
        findings.obstacle = pods
            .iter()
            .find_map(|pod| find_image_obstacle(spec, pod).or_else(|| find_missing_claim(pod)));
    }

    findings
}

/// Admits the workers that have the image of a start, which its first worker determines. Returns the pods of the others.
pub(crate) fn admit_workers<'a>(
    image: &mut StartImage,
    workers: &[(&'a Value, &Value)],
) -> Vec<&'a Value> {
    let mut admitted = BTreeMap::new();
    let mut others = vec![];
    for &(pod, container) in workers {
        let id = text(container, "/containerID").to_owned();
        // The runtime may put a scheme or a repository in front.
        let digest = text(container, "/imageID").rsplit(['@', '/']).next();
        let digest = digest.unwrap_or_default();
        if digest.is_empty() {
            continue;
        }
        if image.digest.is_empty() {
            digest.clone_into(&mut image.digest);
        }

        // A node may report another digest of the same image, even if the pod names this one.
        let is_pinned = find_named_digest(pod) == Some(&image.digest);
        if digest == image.digest || (is_pinned && !image.refused.contains(&id)) {
            admitted.insert(text(pod, "/metadata/name").to_owned(), id);
        } else if !is_pinned {
            image.refused.insert(id);
            others.push(pod);
        }
    }

    image.admitted = admitted;
    others
}

fn find_named_digest(pod: &Value) -> Option<&str> {
    let mut containers = list(pod, "/spec/containers").iter();
    let worker = containers.find(|container| container["name"] == "worker")?;
    Some(text(worker, "/image").split_once('@')?.1)
}

fn find_deaths(pod: &Value, container: &Value) -> Vec<Death> {
    let reason = text(pod, "/status/reason");
    let of_last_end = match PodFailure::classify(reason, text(pod, "/status/message")) {
        _ if reason.is_empty() => Some(DeathCause::Killed),
        Some(PodFailure::Evicted(Shortage::StorageLimit)) => Some(DeathCause::Disk),
        Some(PodFailure::Evicted(Shortage::NodeDisk)) => Some(DeathCause::NodeDisk),
        Some(PodFailure::Evicted(Shortage::NodeMemory)) => Some(DeathCause::NodeMemory),
        // For example the shutdown of a spot node, which is not the fault of a step.
        _ => None,
    };

    let causes = [of_last_end, Some(DeathCause::Killed)];
    // If the kubelet has lost a container in an eviction, the last end is a placeholder without a mark.
    let marked = list_ends(container)
        .filter_map(|end| Some((end, text(end, "/message").parse::<Mark>().ok()?)));
    let mut deaths = Vec::new();
    for ((end, mark), cause) in marked.zip(causes) {
        let Some(cause) = cause else { continue };
        let is_out_of_memory = end["reason"] == OUT_OF_MEMORY && cause == DeathCause::Killed;
        deaths.push(Death {
            mark,
            cause: if is_out_of_memory {
                DeathCause::Memory
            } else {
                cause
            },
        });
    }
    deaths
}

fn find_image_obstacle(spec: &RunSpec, pod: &Value) -> Option<String> {
    let mut containers = list(pod, "/status/initContainerStatuses")
        .iter()
        .chain(list(pod, "/status/containerStatuses"));
    containers.find_map(|container| {
        if PodFailure::classify(text(container, "/state/waiting/reason"), "") != Some(PodFailure::ImagePull) {
            return None;
        }

        let message = text(container, "/state/waiting/message").to_lowercase();
        let says = |words: &[&str]| words.iter().any(|word| message.contains(word));
        let image = text(container, "/image");
        let is_denied = says(&DENIED_IMAGE);

        let problem = match &spec.run.options.pull_secret {
            _ if !is_denied && !says(&MISSING_IMAGE) => return None,
            _ if container["name"] != "worker" => {
                format!("the cluster cannot get the runner's image {image}; ask an administrator to check MAREA_RUNNER_IMAGE")
            }
            _ if find_named_digest(pod).is_some() && spec.run.find_digest().is_none() => {
                format!("{} now stands for another image than at the start, and a node cannot get the first; give all nodes the same image, and start again", spec.run.image)
            }
            _ if !is_denied => format!("the registry has no image {image} for the cluster's nodes; check its name and tag"),
            None => format!("the registry denies the image {image}; check its name, or name a login with --pull-secret"),
            Some(name) => {
                format!("the registry denies the image {image}; check its name, and that the Secret `{name}` has a login for it")
            }
        };
        Some(problem)
    })
}

fn find_missing_claim(pod: &Value) -> Option<String> {
    let scheduled = list(pod, "/status/conditions")
        .iter()
        .find(|condition| condition["type"] == "PodScheduled")?;
    let (claim, rest) = text(scheduled, "/message")
        .split_once("persistentvolumeclaim \"")?
        .1
        .split_once('"')?;
    rest.starts_with(" not found")
        .then(|| format!("--mount: the tenant has no PersistentVolumeClaim `{claim}`"))
}
