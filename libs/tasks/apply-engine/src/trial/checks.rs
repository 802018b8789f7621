//! Prepares the Jobs that test new pods. Pure.

use jiff::Timestamp;
use manifests::{
    annotations::{DEPENDS_ON, PRIORITY, REPLACE, ROLE},
    rollouts::{depends_on, find_checked_workload, is_check, selects_workload},
};
use serde_json::{Value, json};
use task_model::{Command, Rendered, Revision, record::RenderedObject};

use super::{
    copies::{add_object, build_metadata, list_manifests},
    state::Trial,
};
use crate::{task::CHECKED_ANNOTATION, view};

/// Annotation of a check's pods: the time of the command that they test.
const SUBMITTED_ANNOTATION: &str = "marea.dev/submitted-at";

/// The command for which checks run.
#[derive(Debug, Clone, Copy)]
pub struct CheckRun {
    revision: Revision,
    /// Tells commands with the same number apart, which a restored backup can cause.
    created: Timestamp,
    /// Time limit of a check that sets none.
    deadline_seconds: u32,
}

impl CheckRun {
    /// Takes the number, the time and the `ready_deadline` of a command.
    pub fn new(command: &Command) -> Self {
        Self {
            revision: command.revision,
            created: command.created,
            deadline_seconds: command.options.ready_deadline_seconds,
        }
    }

    /// Returns the revision with the checks of those workloads that had no trial; `None` if there are none.
    pub fn add_remaining_checks(
        self,
        rendered: &Rendered,
        trial: Option<&Trial>,
    ) -> Option<Rendered> {
        let mut added = vec![];
        for (check, workload) in list_checks(rendered) {
            if trial.is_some_and(|trial| {
                trial
                    .copies
                    .iter()
                    .any(|copy| copy.original == view::object_ref(workload))
            }) {
                continue;
            }

            let services = list_manifests(rendered)
                .into_iter()
                .filter(|service| selects_workload(service, workload));
            let own = services.min_by_key(|service| {
                (
                    !depends_on(&check.manifest, service),
                    service["spec"]["clusterIP"] == "None",
                )
            });
            let temporary = build_service(
                workload,
                &workload["spec"]["template"]["metadata"]["labels"],
                rendered,
            );

            added.push(self.prepare_check(check, own.unwrap_or(&temporary.manifest), "update"));
            if own.is_none() && !added.contains(&temporary) {
                added.push(temporary);
            }
        }

        (!added.is_empty()).then(|| Rendered {
            objects: [rendered.objects.clone(), added].concat(),
            ..rendered.clone()
        })
    }

    /// Turns a check into an ordinary Job. Its spec names revision and step, so it runs once for each.
    pub(super) fn prepare_check(
        self,
        check: &RenderedObject,
        service: &Value,
        step: &str,
    ) -> RenderedObject {
        let mut job = check.clone();
        let metadata = &mut job.manifest["metadata"];
        metadata["labels"]
            .as_object_mut()
            .map(|labels| labels.remove(ROLE));
        if let Some(annotations) = metadata["annotations"].as_object_mut() {
            annotations.retain(|key, _| {
                !key.starts_with("marea.dev/") || [PRIORITY, DEPENDS_ON].contains(&key.as_str())
            });
        }
        metadata["annotations"][CHECKED_ANNOTATION] = self.revision.to_string().into();
        metadata["annotations"][REPLACE] = "true".into();

        if let Some(spec) = job.manifest["spec"].as_object_mut() {
            // The result must not disappear before it is read.
            spec.remove("ttlSecondsAfterFinished");
            spec.entry("backoffLimit").or_insert(0.into());
            spec.entry("activeDeadlineSeconds")
                .or_insert(self.deadline_seconds.into());
        }
        job.manifest["spec"]["template"]["metadata"]["annotations"][SUBMITTED_ANNOTATION] =
            self.created.to_string().into();

        let service = view::object_ref(service);
        let variables = [
            (
                "MAREA_CHECK_HOST",
                format!("{}.{}.svc", service.name, service.namespace),
            ),
            ("MAREA_CHECK_REVISION", self.revision.to_string()),
            ("MAREA_CHECK_STEP", step.to_owned()),
        ];
        add_variables(&mut job.manifest["spec"]["template"]["spec"], &variables);
        job
    }
}

/// Puts the variables first, so that the container's own can refer to them.
fn add_variables(pod: &mut Value, variables: &[(&str, String)]) {
    for list in ["initContainers", "containers"] {
        for container in pod
            .get_mut(list)
            .and_then(Value::as_array_mut)
            .into_iter()
            .flatten()
        {
            let own = view::list(container, "/env")
                .iter()
                .filter(|own| variables.iter().all(|(name, _)| own["name"] != *name));
            let added = variables
                .iter()
                .map(|(name, value)| json!({"name": name, "value": value}));
            container["env"] = added.chain(own.cloned()).collect();
        }
    }
}

/// Returns each check with the workload that it tests.
pub(super) fn list_checks(rendered: &Rendered) -> Vec<(&RenderedObject, &Value)> {
    let checks = rendered
        .objects
        .iter()
        .filter(|object| is_check(&object.manifest));
    checks
        .filter_map(|check| {
            Some((
                check,
                find_checked_workload(&check.manifest, &list_manifests(rendered))?,
            ))
        })
        .collect()
}

/// Builds a temporary Service with the ports of a workload's Services. Without any, its name leads to the pods.
pub(super) fn build_service(
    workload: &Value,
    selector: &Value,
    rendered: &Rendered,
) -> RenderedObject {
    let services = list_manifests(rendered)
        .into_iter()
        .filter(|service| selects_workload(service, workload));

    let mut ports = Vec::<Value>::new();
    for port in services
        .filter(|service| service["spec"]["clusterIP"] != "None")
        .flat_map(|service| view::list(service, "/spec/ports"))
    {
        let name = format!(
            "{}-{}",
            port["protocol"].as_str().unwrap_or("TCP").to_lowercase(),
            port["port"]
        );
        if ports.iter().all(|known| known["name"] != name) {
            let mut port = port.clone();
            port["name"] = name.into();
            port.as_object_mut().map(|fields| fields.remove("nodePort"));
            ports.push(port);
        }
    }

    let mut spec = if ports.is_empty() {
        json!({"clusterIP": "None"})
    } else {
        json!({"ports": ports})
    };
    spec["selector"] = selector.clone();

    let metadata = build_metadata(workload, view::text(workload, "/metadata/name"));
    add_object(json!({"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": spec}))
}
