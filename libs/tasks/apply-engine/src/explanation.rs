//! Explains why a task is not healthy: its objects, their pods and events.

#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use document::amounts::{choose_form, format_count};
use serde_json::Value;
use task_model::{
    Health, ObjectRef, ObjectStatus, Rendered,
    api::{Explanation, ObjectPods, PodStatus},
};

use crate::{
    StepError,
    check::Checker,
    desired::{DesiredObject, desired_objects},
    health::{self, WAITING},
    observation::{Observation, Verdict},
    owned_pods::find_pods,
    task_api::TaskApi,
    view,
};

/// Treatment of healthy objects in an explanation.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum HealthyObjects {
    /// Explain only objects that are not healthy.
    Omit,
    /// Add up to 30 healthy objects with pods.
    Include,
}

/// Maximum number of events per object.
const MAX_EVENTS: usize = 10;
/// Maximum number of healthy objects in an explanation. Each costs a request to the API server.
const MAX_HEALTHY_OBJECTS: usize = 30;

/// Explains the health of revisions.
pub(crate) struct Explainer {
    pub cluster: TaskApi,
    pub checker: Checker,
}

impl Explainer {
    /// See [`Session::explain_health`](crate::Session::explain_health).
    pub(crate) async fn explain_health(
        &self,
        rendered: &Rendered,
        healthy: HealthyObjects,
    ) -> Result<Explanation, StepError> {
        let observation = self.checker.check_without_lease(rendered).await?;
        let selected = select_objects(rendered, &observation, healthy);
        let unhealthy = selected
            .iter()
            .filter(|(_, status)| status.health != Health::Healthy);

        let events = self
            .list_all_events(
                unhealthy
                    .map(|(desired, _)| desired.object.namespace.as_str())
                    .collect(),
            )
            .await;
        let events = group_by_object(&events);

        let pods = find_pods(
            &self.cluster,
            &selected
                .iter()
                .map(|(desired, _)| desired)
                .collect::<Vec<_>>(),
        )
        .await?;

        let explained = selected
            .into_iter()
            .zip(pods)
            .map(|((desired, status), pods)| ObjectPods {
                events: if status.health == Health::Healthy {
                    vec![]
                } else {
                    describe_newest(select_events(&desired, &pods, &events))
                },
                pods: pods.iter().map(describe_pod).collect(),
                status,
            });
        Ok(Explanation {
            summary: summarize(&observation.objects, &observation.verdict),
            objects: explained.collect(),
        })
    }

    /// Returns all events in these namespaces. Events only add explanations, so a failure to read them is ignored.
    async fn list_all_events(&self, namespaces: BTreeSet<&str>) -> Vec<Value> {
        let mut events = vec![];
        for namespace in namespaces {
            match self.cluster.list_events(namespace, "").await {
                Ok(found) => events.extend(found),
                Err(error) => {
                    tracing::warn!(namespace, %error, "events not read for an explanation")
                }
            }
        }
        events
    }
}

/// Returns the objects to explain, with the results of their checks.
fn select_objects(
    rendered: &Rendered,
    observation: &Observation,
    healthy: HealthyObjects,
) -> Vec<(DesiredObject, ObjectStatus)> {
    let mut healthy_left = match healthy {
        HealthyObjects::Omit => 0,
        HealthyObjects::Include => MAX_HEALTHY_OBJECTS,
    };
    let mut selected = vec![];
    for desired in desired_objects(rendered) {
        let Some(status) = observation
            .objects
            .iter()
            .find(|s| s.object == desired.object)
        else {
            continue;
        };

        if status.health == Health::Healthy {
            if healthy_left == 0 || desired.kind.template.is_none() {
                continue;
            }
            healthy_left -= 1;
        }
        selected.push((desired, status.clone()));
    }

    selected
}

/// Events by the namespace, kind and name of their object.
type EventsByObject<'a> = BTreeMap<[&'a str; 3], Vec<&'a Value>>;

pub(crate) fn group_by_object(events: &[Value]) -> EventsByObject<'_> {
    let mut grouped = EventsByObject::new();
    for event in events {
        let object = [
            "/metadata/namespace",
            "/involvedObject/kind",
            "/involvedObject/name",
        ];
        grouped
            .entry(object.map(|pointer| view::text(event, pointer)))
            .or_default()
            .push(event);
    }
    grouped
}

/// Returns the events about an object, its pods and their owners, newest first.
pub(crate) fn select_events<'a>(
    desired: &DesiredObject,
    pods: &[Value],
    events: &EventsByObject<'a>,
) -> Vec<&'a Value> {
    if desired.is_secret() {
        return vec![];
    }

    let ObjectRef {
        namespace,
        kind,
        name,
        ..
    } = &desired.object;
    let owners = pods.iter().filter_map(view::controller).map(|owner| {
        [
            namespace.as_str(),
            view::text(owner, "/kind"),
            view::text(owner, "/name"),
        ]
    });
    let pods = pods
        .iter()
        .map(|pod| [namespace.as_str(), "Pod", view::text(pod, "/metadata/name")]);
    // A set, because an object of the kind Pod is also its own pod.
    let objects: BTreeSet<_> = pods
        .chain(owners)
        .chain([[namespace.as_str(), kind.as_str(), name.as_str()]])
        .collect();

    let mut newest: Vec<&Value> = events
        .iter()
        .filter(|(object, _)| objects.contains(*object))
        .flat_map(|(_, events)| events)
        .copied()
        .collect();
    newest.sort_by_key(|event| std::cmp::Reverse(view::resource_version(event)));

    newest
}

fn describe_newest(events: Vec<&Value>) -> Vec<String> {
    events
        .into_iter()
        .take(MAX_EVENTS)
        .map(|event| {
            format!(
                "{}: {}",
                view::text(event, "/reason"),
                crate::problems::shorten(view::text(event, "/message"))
            )
        })
        .collect()
}

fn summarize(objects: &[ObjectStatus], verdict: &Verdict) -> String {
    let total = format_count(objects.len(), "object");
    let waiting = objects
        .iter()
        .filter(|object| object.reason == WAITING)
        .count();
    let running = objects
        .iter()
        .filter(|object| object.health != Health::Healthy)
        .count()
        - waiting;

    match verdict {
        Verdict::Healthy if running > 0 => {
            format!(
                "{running} of {total} {} degraded",
                choose_form(running, "is", "are")
            )
        }
        Verdict::Healthy if objects.len() == 1 => "the object is healthy".to_owned(),
        Verdict::Healthy => format!("all {total} are healthy"),
        Verdict::Pending(unready) if unready.is_empty() => {
            let others = match waiting {
                0 => String::new(),
                _ => format!(
                    ", and {waiting} {} for others",
                    choose_form(waiting, "waits", "wait")
                ),
            };
            format!(
                "{running} of {total} still {}{others}: Jobs have no deadline",
                choose_form(running, "runs", "run")
            )
        }
        Verdict::Pending(unready) => {
            format!(
                "{} of {total} {} not ready yet",
                unready.len(),
                choose_form(unready.len(), "is", "are")
            )
        }
        Verdict::Failed(problems) => format!("{} of {total} failed", problems.len()),
    }
}

pub(crate) fn describe_pod(pod: &Value) -> PodStatus {
    let problem = health::find_pod_problem(pod);
    let owner = view::controller(pod);
    let containers = ["/status/initContainerStatuses", "/status/containerStatuses"]
        .into_iter()
        .flat_map(|pointer| view::list(pod, pointer));

    PodStatus {
        name: view::text(pod, "/metadata/name").to_owned(),
        owner: owner
            .map(|owner| {
                format!(
                    "{}/{}",
                    view::text(owner, "/kind"),
                    view::text(owner, "/name")
                )
            })
            .unwrap_or_default(),
        ready: view::is_true(view::condition(pod, "Ready")),
        phase: view::text(pod, "/status/phase").to_owned(),
        node: view::text(pod, "/spec/nodeName").to_owned(),
        reason: problem
            .as_ref()
            .map(|problem| problem.reason.clone())
            .unwrap_or_default(),
        message: problem.map(|problem| problem.message).unwrap_or_default(),
        created: view::time(pod, "/metadata/creationTimestamp"),
        restarts: containers
            .map(|container| view::int(container, "/restartCount").unsigned_abs())
            .sum(),
    }
}
