//! Lets a Service select the pods of both an original and its copy before it drops one of them. A cloud load balancer
//! needs time to check new endpoints, and has none to use if the old ones go at the same moment.
//!
//! The Service itself has the end of that time, so any later command can finish a switch.

use std::collections::BTreeSet;

use futures::future::try_join_all;
use jiff::Timestamp;
use manifests::{annotations::SERVES, rollouts::read_overlap_time};
use schema::kinds::Kind;
use serde_json::{Value, json};
use task_model::{
    Health, ObjectRef, ObjectStatus,
    trial::{COPY_LABEL, TrialStep},
};

use super::{
    copies::{NEW_PORTS_ANNOTATION, OWN_ROUTING_ANNOTATION, name_copy},
    state::{ServiceRouting, Trial},
};
use crate::{
    StepError,
    api::{Accept, Call, Conflicts, WriteMode, object_path},
    desired::DesiredObject,
    fields, health,
    setting_references::refer_to_neighbour,
    task::TRIAL_MANAGER_SUFFIX,
    task_api::TaskApi,
    view,
};

/// Annotation of a Service that selects both sets of pods: the time from which it may drop one.
const OVERLAP_ANNOTATION: &str = "marea.dev/overlap-until";

/// Copies that a command has to wait for.
#[derive(Debug, Default)]
pub struct RemainingCopies {
    /// Their states.
    pub objects: Vec<ObjectStatus>,
    /// Highest resourceVersion in the responses.
    pub resource_version: u64,
    /// True if they still get requests, so that no Service may be written yet. Otherwise they drain, or their pods end.
    pub are_serving: bool,
}

/// See [`Session::prepare_routing`](crate::Session::prepare_routing).
pub(crate) async fn prepare_routing(
    cluster: &TaskApi,
    trial: &Trial,
) -> Result<RemainingCopies, StepError> {
    for copy in trial
        .copies
        .iter()
        .filter(|copy| copy.is_canary && copy.serves_in(trial.step))
    {
        label_pods(cluster, &copy.original).await?;
    }

    let switched = || {
        trial
            .copies
            .iter()
            .filter(|copy| !copy.is_canary && !trial.is_applied)
    };
    if trial.step == TrialStep::Returning {
        return overlap_return(
            cluster,
            &switched()
                .map(|copy| copy.original.namespace.clone())
                .collect(),
            true,
        )
        .await;
    }

    let mut waiting = RemainingCopies::default();
    for copy in switched().filter(|copy| trial.step == TrialStep::Switching && !copy.has_new_ports)
    {
        for service in list_services(cluster, &copy.original.namespace, &mut waiting).await? {
            let Some(own) = copy.services.get(view::text(&service, "/metadata/name")) else {
                continue;
            };
            if service["spec"]["selector"].get(COPY_LABEL).is_none() {
                let overlap = Overlap {
                    service: &service,
                    original: &copy.original,
                    step: trial.step,
                    is_same_version: false,
                };
                overlap
                    .select_both(cluster, &json!(own).to_string(), &mut waiting)
                    .await?;
            }
        }
    }

    Ok(waiting)
}

/// Adds the originals to all Services that select only a copy. `is_updated` is true if both run the same version.
pub(crate) async fn overlap_return(
    cluster: &TaskApi,
    namespaces: &BTreeSet<String>,
    is_updated: bool,
) -> Result<RemainingCopies, StepError> {
    let mut waiting = RemainingCopies::default();
    for namespace in namespaces {
        for service in list_services(cluster, namespace, &mut waiting).await? {
            let own = view::annotation(&service, OWN_ROUTING_ANNOTATION);
            if own.is_empty() {
                continue;
            }

            let label = if view::annotation(&service, OVERLAP_ANNOTATION).is_empty() {
                COPY_LABEL
            } else {
                SERVES
            };
            let Some(name) = service["spec"]["selector"][label].as_str() else {
                continue;
            };

            let original = &refer_to_neighbour(&service, Kind::Deployment, name);
            let overlap = Overlap {
                service: &service,
                original,
                step: TrialStep::Returning,
                is_same_version: is_updated,
            };
            overlap.select_both(cluster, own, &mut waiting).await?;
        }
    }

    Ok(waiting)
}

async fn list_services(
    cluster: &TaskApi,
    namespace: &str,
    waiting: &mut RemainingCopies,
) -> Result<Vec<Value>, StepError> {
    let listed = cluster
        .list(
            Kind::Service.definition(),
            namespace.to_owned(),
            Accept::Object,
        )
        .await?;
    waiting.resource_version = waiting.resource_version.max(listed.version);
    Ok(listed.items)
}

/// A Service that is about to drop an original or its copy.
struct Overlap<'a> {
    service: &'a Value,
    original: &'a ObjectRef,
    step: TrialStep,
    is_same_version: bool,
}

impl Overlap<'_> {
    /// Begins or continues the overlap, and adds the copy to `waiting` until it is over.
    async fn select_both(
        &self,
        cluster: &TaskApi,
        own_routing: &str,
        waiting: &mut RemainingCopies,
    ) -> Result<(), StepError> {
        let object = ObjectRef {
            name: name_copy(&self.original.name),
            ..self.original.clone()
        };
        let path = object_path(
            Kind::Deployment.definition(),
            &object.namespace,
            &object.name,
        );
        let Some(copy) = cluster.get_object(&path, Accept::Metadata).await? else {
            return Ok(());
        };

        let noted = view::annotation(self.service, OVERLAP_ANNOTATION)
            .parse::<Timestamp>()
            .ok();
        let now = cluster.now();
        let end = noted.unwrap_or(now + read_overlap_time(&copy));
        let has_other_ports =
            !self.is_same_version && !view::annotation(&copy, NEW_PORTS_ANNOTATION).is_empty();
        if end <= now || has_other_ports {
            return Ok(());
        }

        label_pods(cluster, self.original).await?;
        if noted.is_none() {
            rewrite_service(cluster, self.service, |manifest| {
                manifest["spec"]["selector"] = json!({SERVES: self.original.name});
                manifest["metadata"]["annotations"][OWN_ROUTING_ANNOTATION] = own_routing.into();
                manifest["metadata"]["annotations"][OVERLAP_ANNOTATION] = end.to_string().into();
            })
            .await?;
        }

        waiting.are_serving = true;
        if waiting.objects.iter().all(|known| known.object != object) {
            let message = format!(
                "{}; both get requests for {:#}",
                self.step.describe(),
                read_overlap_time(&copy)
            );
            let reason = self.step.as_str().to_owned();
            waiting.objects.push(ObjectStatus {
                object,
                health: Health::Progressing,
                reason,
                message,
                since: None,
            });
        }
        Ok(())
    }
}

/// Gives the label by which a Service selects both sets to the pods that lack it.
async fn label_pods(cluster: &TaskApi, original: &ObjectRef) -> Result<(), StepError> {
    let unlabeled = format!("{},!{SERVES}", cluster.task.selector());
    let pods = cluster
        .list_selected(Kind::Pod.definition(), &original.namespace, &unlabeled)
        .await?
        .items;
    let owner = json!({"kind": "Deployment", "metadata": original});
    let both = pods.iter().filter(|pod| {
        health::belongs_to(pod, &owner) || view::label(pod, COPY_LABEL) == original.name
    });
    let patch = json!({"metadata": {"labels": {SERVES: original.name}}});
    try_join_all(both.map(|pod| cluster.patch_live(pod, TRIAL_MANAGER_SUFFIX, &patch)))
        .await
        .map(drop)
}

/// Gives a switched Service its own selector and ports back.
pub(super) async fn restore_routing(cluster: &TaskApi, service: &Value) -> Result<(), StepError> {
    let own = serde_json::from_str(view::annotation(service, OWN_ROUTING_ANNOTATION));
    let Ok(ServiceRouting { selector, ports }) = own else {
        return Ok(());
    };
    rewrite_service(cluster, service, |manifest| {
        manifest["spec"]["selector"] = selector;
        if !ports.is_null() {
            manifest["spec"]["ports"] = ports;
        }
        if let Some(annotations) = manifest["metadata"]["annotations"].as_object_mut() {
            annotations.retain(|key, _| {
                ![OWN_ROUTING_ANNOTATION, OVERLAP_ANNOTATION].contains(&key.as_str())
            });
        }
    })
    .await
}

/// Applies the task's fields of a Service again, with a change.
async fn rewrite_service(
    cluster: &TaskApi,
    service: &Value,
    change: impl FnOnce(&mut Value),
) -> Result<(), StepError> {
    let manager = cluster.task.manager();
    let mut manifest = fields::extract_manifest(&fields::applied_by(service, &manager), service);
    change(&mut manifest);

    let path = DesiredObject::from_live(Kind::Service.definition(), service).path();
    cluster
        .api
        .send(&Call::apply(
            &path,
            &manager,
            Conflicts::Force,
            WriteMode::Persist,
            &manifest,
        ))
        .await?;
    Ok(())
}
