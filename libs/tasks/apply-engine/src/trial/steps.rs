//! Derives the objects of a trial's step from the revision. Pure.

use manifests::annotations::{DEPENDS_ON, OVERLAP_FOR, PRIORITY, SERVES};
use serde_json::{Value, json};
use task_model::annotations::SPEC_HASH;
use task_model::{
    Rendered,
    record::RenderedObject,
    trial::{COPY_LABEL, STEP_ANNOTATION, TrialStep},
};

use super::{
    checks::{CheckRun, build_service, list_checks},
    copies::{
        NEW_PORTS_ANNOTATION, OWN_ROUTING_ANNOTATION, add_object, copy_object, copy_settings,
        list_dependencies, list_other_workloads, name_copy,
    },
    lost_labels::replace_labels,
    state::{PlannedCopy, ServiceRouting, Trial},
};
use crate::{desired::DesiredObject, task::NEW_SETTINGS_ANNOTATION, view};

impl Trial {
    /// Returns the objects that the current step applies.
    pub fn render_step(&self, rendered: &Rendered, run: CheckRun) -> Rendered {
        if self.step >= TrialStep::Returning {
            let objects = rendered
                .objects
                .iter()
                .map(|object| self.raise_minimum(object).unwrap_or_else(|| object.clone()));
            return Rendered {
                objects: objects.collect(),
                ..rendered.clone()
            };
        }

        let mut on_trial: Vec<_> = self.policies.iter().cloned().map(add_object).collect();
        let mut real = vec![];
        for object in &rendered.objects {
            let reference = view::object_ref(&object.manifest);
            if let Some(copy) = self.copies.iter().find(|copy| copy.original == reference) {
                on_trial.push(self.copy_deployment(copy, object, rendered));
                on_trial.extend(self.prepare_checks(copy, &object.manifest, rendered, run));
            }

            if let Some(switched) = self
                .copies
                .iter()
                .find_map(|copy| self.switch_service(copy, object))
            {
                real.push(switched);
            } else if self.step >= TrialStep::Switching
                && let Some(raised) = self.raise_minimum(object)
            {
                real.push(raised);
            } else if self.step == TrialStep::Updating {
                real.push(object.clone());
            } else if self.early.contains(&reference) {
                on_trial.push(self.prepare_early_object(object, rendered));
            }
        }

        let settings = copy_settings(&mut on_trial, rendered, &self.copied_settings);
        Rendered {
            objects: [on_trial, settings, real].concat(),
            ..rendered.clone()
        }
    }

    /// Returns the objects of the current step and the workloads that it leaves alone, for explanations and logs.
    pub fn add_temporary_objects(&self, rendered: Rendered, run: CheckRun) -> Rendered {
        let mut step = self.render_step(&rendered, run);
        let known: Vec<_> = step
            .objects
            .iter()
            .map(|object| view::object_ref(&object.manifest))
            .collect();
        let others = rendered.objects.into_iter().filter(|object| {
            view::kind(&object.manifest).has_rollouts()
                && !known.contains(&view::object_ref(&object.manifest))
        });
        step.objects.extend(others);
        step
    }

    fn copy_deployment(
        &self,
        copy: &PlannedCopy,
        original: &RenderedObject,
        rendered: &Rendered,
    ) -> RenderedObject {
        let mut object = copy_object(original);
        let annotations = &mut object.manifest["metadata"]["annotations"];
        annotations[STEP_ANNOTATION] = self.step.as_str().into();
        for key in [PRIORITY, OVERLAP_FOR] {
            if let Some(value) = original.manifest["metadata"]["annotations"].get(key) {
                annotations[key] = value.clone();
            }
        }
        if copy.has_new_ports {
            annotations[NEW_PORTS_ANNOTATION] = "true".into();
        }
        self.keep_order(&original.manifest, &mut object.manifest, rendered);

        let spec = &mut object.manifest["spec"];
        spec["replicas"] = copy.replicas.into();
        spec["selector"] = json!({"matchLabels": {COPY_LABEL: copy.original.name}});
        replace_labels(
            &mut spec["template"],
            &copy.labels,
            &list_other_workloads(&original.manifest, rendered),
        );
        object
    }

    /// Returns the Service by which checks reach a copy, and the checks of this step.
    fn prepare_checks(
        &self,
        copy: &PlannedCopy,
        original: &Value,
        rendered: &Rendered,
        run: CheckRun,
    ) -> Vec<RenderedObject> {
        if !copy.has_checks {
            return vec![];
        }

        let service = build_service(original, &json!({COPY_LABEL: copy.original.name}), rendered);
        let step = match self.step {
            TrialStep::CheckingCopy => "copy",
            TrialStep::CheckingCanary if copy.is_canary => "canary",
            _ => return vec![service],
        };

        let checks = list_checks(rendered)
            .into_iter()
            .filter(|(_, workload)| *workload == original);
        checks
            .map(|(check, _)| run.prepare_check(check, &service.manifest, step))
            .chain([service.clone()])
            .collect()
    }

    fn switch_service(
        &self,
        copy: &PlannedCopy,
        object: &RenderedObject,
    ) -> Option<RenderedObject> {
        let service = view::object_ref(&object.manifest);
        let is_due = service.kind == "Service"
            && service.namespace == copy.original.namespace
            && copy.serves_in(self.step);
        if !is_due {
            return None;
        }

        let earlier = copy.services.get(&service.name)?;
        let own = if self.step == TrialStep::Updating {
            &object.manifest["spec"]
        } else {
            &json!(earlier)
        };
        let own = json!(ServiceRouting {
            selector: own["selector"].clone(),
            ports: own["ports"].clone()
        });
        let label = if copy.is_canary { SERVES } else { COPY_LABEL };
        let mut switched = object.clone();
        switched.manifest["metadata"]["annotations"][OWN_ROUTING_ANNOTATION] =
            own.to_string().into();
        switched.manifest["spec"]["selector"] = json!({label: copy.original.name});
        Some(switched)
    }

    fn prepare_early_object(
        &self,
        original: &RenderedObject,
        rendered: &Rendered,
    ) -> RenderedObject {
        let mut object = original.clone();
        if view::is_job(&object.manifest) {
            let annotations = &mut object.manifest["metadata"]["annotations"];
            annotations[SPEC_HASH] = DesiredObject::from_live(
                view::kind(&original.manifest).definition(),
                &original.manifest,
            )
            .spec_hash()
            .into();
            annotations[STEP_ANNOTATION] = TrialStep::StartingCopy.as_str().into();
            if self
                .jobs_with_new_settings
                .contains(&view::object_ref(&original.manifest))
            {
                annotations[NEW_SETTINGS_ANNOTATION] = "true".into();
            }
        }

        self.keep_order(&original.manifest, &mut object.manifest, rendered);
        object
    }

    /// Names indirect dependencies, too, because the step may lack the objects in between.
    fn keep_order(&self, original: &Value, manifest: &mut Value, rendered: &Rendered) {
        let mut names = vec![];
        for dependency in list_dependencies(original, rendered)
            .into_iter()
            .map(view::object_ref)
        {
            if self.copies.iter().any(|copy| copy.original == dependency) {
                names.push(format!("Deployment/{}", name_copy(&dependency.name)));
            } else if self.early.contains(&dependency) {
                names.push(dependency.to_string());
            }
        }
        if !names.is_empty() {
            manifest["metadata"]["annotations"][DEPENDS_ON] = names.join(", ").into();
        }
    }
}
