//! Selects the pods whose logs are read.

use manifests::rollouts::is_check;
use serde_json::Value;
use task_model::{Problem, Rendered};

use super::LogOptions;
use crate::{
    StepError,
    desired::{DesiredObject, desired_objects_and_checks},
    owned_pods::find_pods,
    task_api::TaskApi,
    view,
};

/// Selected pods of a task.
pub(super) struct PodSelection {
    /// Selected objects. To select the whole task or a pod by its name, these are all objects with pods.
    pub(super) objects: Vec<DesiredObject>,
    pub(super) filter: PodFilter,
}

/// Selects among the pods of a task.
pub(super) enum PodFilter {
    All,
    Name(String),
    /// Pods that belong to one of the selected objects.
    OfObjects,
}

impl PodSelection {
    /// Selects by `Kind/name` of an object or a pod. An empty name selects the whole task.
    pub(super) fn new(rendered: &Rendered, name: &str) -> Result<Self, StepError> {
        let (named, others): (Vec<_>, Vec<_>) = desired_objects_and_checks(rendered)
            .into_iter()
            .partition(|desired| desired.object.to_string().eq_ignore_ascii_case(name));
        if !named.is_empty() {
            return Ok(Self {
                objects: named,
                filter: PodFilter::OfObjects,
            });
        }

        let objects: Vec<_> = others
            .into_iter()
            .filter(|desired| desired.kind.template.is_some() && !is_check(&desired.manifest))
            .collect();
        let filter = match name.split_once('/') {
            None if name.is_empty() && objects.is_empty() => {
                return Err(no_logs_error("no_pods", "no object of the task has pods"));
            }
            None if name.is_empty() => PodFilter::All,
            Some((kind, pod)) if kind.eq_ignore_ascii_case("Pod") => {
                PodFilter::Name(pod.to_owned())
            }
            _ => {
                let text = format!(
                    "the task has no object `{name}`; expected `Kind/name`, for example `Deployment/web`"
                );
                return Err(no_logs_error("no_such_object", text));
            }
        };

        Ok(Self { objects, filter })
    }

    /// Returns the error for a selection without any container.
    pub(super) fn explain_missing_logs(&self, options: &LogOptions) -> StepError {
        let is_any_container = options.container.is_empty();

        match &self.filter {
            PodFilter::Name(pod) => {
                let such = if is_any_container {
                    ""
                } else {
                    " with this container"
                };
                no_logs_error(
                    "no_such_object",
                    format!("the task has no pod `{pod}`{such}"),
                )
            }
            _ if is_any_container => no_logs_error(
                "no_pods",
                "there are no pods to read logs from: they were not created yet or are already deleted, or the object \
                 creates none",
            ),
            _ => no_logs_error("no_pods", "no pod has this container"),
        }
    }
}

/// Returns the selected pods.
pub(super) async fn find_selected_pods(
    cluster: &TaskApi,
    selection: &PodSelection,
) -> Result<Vec<Value>, StepError> {
    let objects: Vec<_> = selection.objects.iter().collect();
    let namespaces = || {
        objects
            .iter()
            .map(|desired| desired.object.namespace.clone())
            .collect()
    };

    match &selection.filter {
        PodFilter::All => cluster.list_pods(namespaces()).await,
        PodFilter::Name(name) => {
            let mut pods = cluster.list_pods(namespaces()).await?;
            pods.retain(|pod| view::text(pod, "/metadata/name") == name);
            Ok(pods)
        }
        PodFilter::OfObjects => Ok(find_pods(cluster, &objects)
            .await?
            .into_iter()
            .flatten()
            .collect()),
    }
}

fn no_logs_error(code: &str, text: impl Into<String>) -> StepError {
    StepError::Failed(vec![Problem::error(code, text)])
}
