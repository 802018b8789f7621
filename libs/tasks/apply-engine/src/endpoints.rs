//! Names the Services that select no ready pod. That changes no verdict, because the pods may belong to another task.

use std::collections::BTreeMap;

use jiff::SignedDuration;
use manifests::rollouts::{selects_labels, selects_workload};
use schema::kinds::Kind;
use serde_json::Value;
use task_model::{Health, ObjectRef};

use crate::{
    Observation, STARTING, StepError, Verdict, WAITING, desired::ObjectPair, problems::shorten,
    task_api::TaskApi, view,
};

/// Reason shown for such a Service.
const NO_READY_PODS: &str = "NoReadyPods";
/// Time between two checks of a Service that selects pods outside its task, because no watch reports their changes.
const RECHECK_TIME: SignedDuration = SignedDuration::from_secs(45);

/// A Service without a ready pod of its task.
struct DoubtfulService<'a> {
    index: usize,
    selector: &'a Value,
    /// True if it selects a workload that is meant to have no pod now.
    is_idle: bool,
}

/// Adds the Services without ready pods to an observation. Sends at most one request per namespace.
pub(crate) async fn mark_empty_services(
    cluster: &TaskApi,
    pairs: &[ObjectPair],
    observation: &mut Observation,
) -> Result<(), StepError> {
    for (namespace, services) in find_doubtful_services(pairs, observation) {
        let shared = format_selector(services[0].selector, |key, value| {
            services.iter().all(|other| other.selector[key] == *value)
        });
        let pods = cluster
            .list_selected(Kind::Pod.definition(), namespace, &shared)
            .await?;
        observation.resource_version = observation.resource_version.max(pods.version);

        for DoubtfulService {
            index,
            selector,
            is_idle,
        } in services
        {
            if !is_idle {
                observation.check_by(Some(cluster.now() + RECHECK_TIME));
            }

            if !pods.items.iter().any(|pod| {
                has_ready_pod(pod) && selects_labels(selector, &pod["metadata"]["labels"])
            }) {
                let status = &mut observation.objects[index];
                status.health = if is_idle {
                    Health::Healthy
                } else {
                    Health::Degraded
                };
                NO_READY_PODS.clone_into(&mut status.reason);
                status.message = shorten(&format!(
                    "selects no ready pod with {}",
                    format_selector(selector, |_, _| true)
                ));
            }
        }
    }

    Ok(())
}

fn find_doubtful_services<'a>(
    pairs: &'a [ObjectPair],
    observation: &mut Observation,
) -> BTreeMap<&'a str, Vec<DoubtfulService<'a>>> {
    let mut found = BTreeMap::<_, Vec<_>>::new();
    for (index, (desired, live)) in pairs
        .iter()
        .enumerate()
        .filter(|(_, (desired, _))| desired.kind.id == Kind::Service)
    {
        let Some(service) = live else {
            continue;
        };
        if observation.objects[index].health != Health::Healthy {
            continue;
        }

        let selector = &service["spec"]["selector"];
        let has_selector =
            selects_labels(selector, selector) && service["spec"]["type"] != "ExternalName";
        let selected: Vec<_> = pairs
            .iter()
            .filter(|(workload, _)| selects_workload(service, &workload.manifest))
            .collect();
        if !has_selector
            || selected
                .iter()
                .flat_map(|(_, live)| live)
                .any(has_ready_pod)
        {
            continue;
        }

        if selected.is_empty() || observation.verdict == Verdict::Healthy {
            found
                .entry(desired.object.namespace.as_str())
                .or_default()
                .push(DoubtfulService {
                    index,
                    selector,
                    is_idle: !selected.is_empty(),
                });
        } else {
            let workloads: Vec<_> = selected
                .iter()
                .map(|(workload, _)| &workload.object)
                .collect();
            follow_workloads(index, &workloads, observation);
        }
    }

    found
}

/// Gives a Service without a ready pod the health of its worst workload, which shows the cause.
fn follow_workloads(index: usize, workloads: &[&ObjectRef], observation: &mut Observation) {
    let unready = observation.objects.iter().filter(|status| {
        workloads.contains(&&status.object)
            && status.health != Health::Healthy
            && status.reason != WAITING
            && !observation.due.contains(&status.object)
    });
    let worst = unready
        .map(|status| {
            let is_starting = matches!(
                status.reason.as_str(),
                "" | "Running" | "Terminating" | STARTING
            );
            (status.health, !is_starting)
        })
        .max();

    let service = &mut observation.objects[index];
    "selects no ready pod of this task".clone_into(&mut service.message);
    if let Some((health, has_cause)) = worst {
        service.health = health;
        if has_cause {
            NO_READY_PODS.clone_into(&mut service.reason);
        }
    }
}

/// Returns true for a ready pod, and for a workload that has one.
fn has_ready_pod(live: &Value) -> bool {
    let count = view::int(live, "/status/readyReplicas") + view::int(live, "/status/ready");
    !view::is_terminating(live) && (count > 0 || view::is_true(view::condition(live, "Ready")))
}

fn format_selector(selector: &Value, is_wanted: impl Fn(&str, &Value) -> bool) -> String {
    let labels = selector
        .as_object()
        .into_iter()
        .flatten()
        .filter(|(key, value)| is_wanted(key, value));
    labels
        .map(|(key, value)| format!("{key}={}", value.as_str().unwrap_or_default()))
        .collect::<Vec<_>>()
        .join(",")
}
