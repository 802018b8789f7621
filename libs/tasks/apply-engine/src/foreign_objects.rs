//! Decides about objects that exist and do not belong to the task: it takes them over, or refuses them.

use std::sync::Arc;

use futures::future::BoxFuture;
use manifests::is_hook;
use schema::kinds::Kind;
use serde_json::Value;
use task_model::{
    ObjectRef, Problem, TaskKey, annotations, record::TAKE_OVER_OPTION, trial::COPY_LABEL,
};

use crate::{
    StepError,
    api::{Accept, object_path},
    claims::{is_claim_of_other_tenant, list_claims_of},
    data_objects::has_claim_templates,
    desired::{DesiredObject, ObjectPair, Rerun},
    ownership::{Owner, find_owner, is_kept_for},
    parent,
    task::{NAME_ANNOTATION, read_task_key},
    task_api::TaskApi,
    view,
};

/// Annotation of a Namespace: the objects without Marea's labels that tasks may take, as `Kind/name` and separated by
/// commas. An entry may end with `*`.
const PERMISSION_ANNOTATION: &str = "marea.dev/take-over";

const REPEATED_JOB: &str = "has been started by another tool, and would run again: leave it out of the files, or delete it \
    first if it may run again";

/// Returns whether another task still has an object. Only the records of tasks show that.
pub type OwnerLookup =
    Arc<dyn Fn(TaskKey, ObjectRef) -> BoxFuture<'static, Result<Tenure, StepError>> + Send + Sync>;

/// Relation between an object and the task that its labels name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Tenure {
    /// The task has the object.
    Live,
    /// The object has left the files that the task follows. Another followed task takes it without asking.
    Offered {
        /// True if the task has pruned it, and kept it on purpose.
        is_kept: bool,
    },
    /// The task is deleted or unknown, or has dropped and kept the object.
    Ended,
}

/// Checks the owners of a revision's objects.
pub(crate) struct OwnerCheck {
    pub cluster: TaskApi,
    /// Without it, every other task counts as live.
    pub lookup: Option<OwnerLookup>,
    pub take_over: bool,
    /// True if `marea follow` has sent the revision.
    pub is_followed: bool,
}

impl OwnerCheck {
    /// Marks the objects that the task may take. Fails if it may not take one, or has not asked to.
    ///
    /// The cluster's administrator (`is_cluster_wide`) needs no operator's permission.
    pub(crate) async fn check_owners(
        &self,
        pairs: &mut [ObjectPair],
        is_cluster_wide: bool,
    ) -> Result<(), StepError> {
        let mut foreign = vec![];
        let mut terminating = vec![];
        for (desired, live) in pairs {
            let Some(live) = live else {
                foreign.extend(self.find_kept_claim(desired).await?);
                continue;
            };

            let is_copy = |object| !view::label(object, COPY_LABEL).is_empty();
            if is_copy(&desired.manifest) && !is_copy(live) {
                let text =
                    "has the name of a temporary copy: rename it, or the object that is copied";
                foreign.push(desired.locate_problem(Problem::error("already_exists", text)));
            } else if is_leftover_hook(desired, live)
                || (desired.kind.is("Namespace")
                    && parent::is_made_namespace(live, &self.cluster.task))
            {
                desired.takeable_uid = Some(view::text(live, "/metadata/uid").to_owned());
            } else if matches!(
                find_owner(Some(live), &self.cluster.task),
                Owner::OtherTask(_) | Owner::Foreign
            ) {
                let obstacle = self.find_obstacle(desired, live, is_cluster_wide).await?;
                desired.takeable_uid = obstacle
                    .is_none()
                    .then(|| view::text(live, "/metadata/uid").to_owned());

                let code = if view::label(live, annotations::TASK).is_empty() {
                    "already_exists"
                } else {
                    "owned_by_task"
                };
                let text = match obstacle {
                    None if self.take_over || self.is_due(desired, live).await? => {
                        would_repeat_job(desired, live).then(|| REPEATED_JOB.to_owned())
                    }
                    obstacle => Some(obstacle.unwrap_or_else(|| {
                    format!(
                        "already exists, and no live task has it: take it with {TAKE_OVER_OPTION}"
                    )
                })),
                };
                foreign.extend(text.map(|text| desired.locate_problem(Problem::error(code, text))));
            }

            if view::is_terminating(live) {
                terminating.push(
                    desired.locate_problem(Problem::error("terminating", "is still being deleted")),
                );
            }
        }

        match (foreign.is_empty(), terminating.is_empty()) {
            (false, _) => Err(StepError::Failed(foreign)),
            (true, false) => Err(StepError::Later(terminating)),
            (true, true) => Ok(()),
        }
    }

    /// Returns an error if a new StatefulSet would mount the data that another task has left. It finds claims by name.
    async fn find_kept_claim(&self, set: &DesiredObject) -> Result<Option<Problem>, StepError> {
        if !has_claim_templates(&set.manifest) {
            return Ok(None);
        }

        let task = &self.cluster.task;
        for claim in list_claims_of(&self.cluster, set).await? {
            let heir = view::annotation(&claim, annotations::KEPT_BY);
            if heir.is_empty() || is_kept_for(&claim, task) {
                continue;
            }

            let name = view::object_ref(&claim);
            let text = if view::label(&claim, annotations::TENANT) != task.key.tenant.as_str() {
                format!(
                    "would use {name}, which belongs to another tenant: give this object another name"
                )
            } else if self.take_over {
                continue;
            } else {
                format!(
                    "would use {name}, which the task `{heir}` has kept: give this object another name, or take \
                     the data with {TAKE_OVER_OPTION}"
                )
            };
            return Ok(Some(
                set.locate_problem(Problem::error("owned_by_task", text)),
            ));
        }
        Ok(None)
    }

    /// Returns true if an object that the task may take is meant for it, so that it need not ask.
    async fn is_due(&self, desired: &DesiredObject, live: &Value) -> Result<bool, StepError> {
        if is_kept_for(live, &self.cluster.task) {
            return Ok(true);
        }
        let Some(other) = read_task_key(live) else {
            return Ok(false);
        };
        Ok(self.is_followed
            && matches!(
                self.find_tenure(other, &desired.object).await?,
                Tenure::Offered { .. }
            ))
    }

    async fn find_tenure(&self, other: TaskKey, object: &ObjectRef) -> Result<Tenure, StepError> {
        match &self.lookup {
            Some(lookup) => lookup(other, object.clone()).await,
            None => Ok(Tenure::Live),
        }
    }

    /// Returns why the task may not take an object, and the way out.
    pub(crate) async fn find_obstacle(
        &self,
        desired: &DesiredObject,
        live: &Value,
        is_cluster_wide: bool,
    ) -> Result<Option<String>, StepError> {
        let remedy = if desired.kind.contains_objects() {
            "leave it out of the files"
        } else {
            "give this object another name"
        };
        let refuse = |owner: &str| Ok(Some(format!("belongs to {owner}: {remedy}")));

        if !["", self.cluster.task.key.tenant.as_str()]
            .contains(&view::label(live, annotations::TENANT))
        {
            return refuse("another tenant");
        }
        if let Some(controller) = view::controller(live) {
            return refuse(&format!(
                "{}/{}",
                view::text(controller, "/kind"),
                view::text(controller, "/name")
            ));
        }

        match read_task_key(live) {
            Some(other) => self.find_live_task(other, &desired.object).await,
            None if is_part_of_marea(live) => refuse("the installation of Marea"),
            None if !desired.kind.is_namespaced && is_named_like_marea(&desired.object.name) => {
                refuse("the installation of Marea")
            }
            None if desired.kind.id == Kind::PersistentVolumeClaim
                && is_claim_of_other_tenant(&self.cluster, &desired.object).await? =>
            {
                refuse("another tenant")
            }
            None if is_cluster_wide => Ok(None),
            None => self.find_missing_permission(desired, live).await,
        }
    }

    async fn find_live_task(
        &self,
        other: TaskKey,
        object: &ObjectRef,
    ) -> Result<Option<String>, StepError> {
        let id = other.id;
        match self.find_tenure(other, object).await? {
            Tenure::Ended => return Ok(None),
            Tenure::Offered { is_kept } if is_kept || self.is_followed => return Ok(None),
            Tenure::Live | Tenure::Offered { .. } => {}
        }

        let parent = match object.namespace.as_str() {
            "" => None,
            namespace => {
                self.cluster
                    .get_object(
                        &object_path(parent::kind(), namespace, &format!("marea-{id}")),
                        Accept::Metadata,
                    )
                    .await?
            }
        };
        let name = parent.map_or(id.to_string(), |parent| {
            format!("`{}`", view::annotation(&parent, NAME_ANNOTATION))
        });
        Ok(Some(format!(
            "belongs to the task {name}: change it in that task, or give this object another name"
        )))
    }

    async fn find_missing_permission(
        &self,
        desired: &DesiredObject,
        live: &Value,
    ) -> Result<Option<String>, StepError> {
        let object @ ObjectRef { namespace, .. } = &desired.object;
        Ok((!self.is_listed(PERMISSION_ANNOTATION, desired, live).await?).then(|| {
            format!(
                "already exists and was not created by this task: give this object another name, or ask an operator to \
                 add `{object}` to the annotation {PERMISSION_ANNOTATION} of the Namespace {namespace}, and use \
                 {TAKE_OVER_OPTION}"
            )
        }))
    }

    /// Returns true if an operator has listed an object in this annotation of its Namespace.
    pub(crate) async fn is_listed(
        &self,
        key: &str,
        desired: &DesiredObject,
        live: &Value,
    ) -> Result<bool, StepError> {
        // An ordinary tenant's account may not read its Namespace, and this process may read no other.
        let as_process = TaskApi {
            api: self.cluster.api.as_process(),
            ..self.cluster.clone()
        };
        let path = format!("/api/v1/namespaces/{}", desired.object.namespace);

        for reader in [&as_process, &self.cluster] {
            match reader.get_object(&path, Accept::Metadata).await {
                Err(error) if error.refusal().is_some() => {}
                other => {
                    let namespace = other?.unwrap_or_default();
                    return Ok(is_permitted(
                        view::annotation(&namespace, key),
                        desired,
                        live,
                    ));
                }
            }
        }
        Ok(false)
    }
}

/// Returns true for an object of Marea's installation, or one with which an operator has set up a tenant.
pub(crate) fn is_part_of_marea(live: &Value) -> bool {
    view::label(live, "app.kubernetes.io/part-of") == "marea"
}

/// Returns true for the names of Marea's ClusterRoles, their bindings and its admission policies.
fn is_named_like_marea(name: &str) -> bool {
    name.starts_with("marea-")
}

/// Returns true for a finished Job that Helm or Argo CD has run as a hook. They would also replace it without asking.
fn is_leftover_hook(desired: &DesiredObject, live: &Value) -> bool {
    let has_owner = view::controller(live).is_some()
        || is_part_of_marea(live)
        || [annotations::TASK, annotations::TENANT]
            .iter()
            .any(|label| !view::label(live, label).is_empty());
    desired.is_job()
        && !has_owner
        && is_hook(&desired.manifest)
        && is_hook(live)
        && view::job_result(live).is_some()
}

/// Returns true for another tool's Job that is to run only once. Marea cannot label its pods, so it would replace it.
fn would_repeat_job(desired: &DesiredObject, live: &Value) -> bool {
    desired.is_job()
        && desired.rerun != Rerun::Always
        && read_task_key(live).is_none()
        && view::job_result(live) != Some(false)
}

/// The kinds with which operators set up a tenant need their full name, so that no wildcard gives them away.
fn is_permitted(permissions: &str, desired: &DesiredObject, live: &Value) -> bool {
    let kind = desired.kind.id;
    let is_pull_secret =
        kind == Kind::Secret && view::text(live, "/type").starts_with("kubernetes.io/docker");
    let needs_full_name = kind.gives_permissions() || kind == Kind::NetworkPolicy || is_pull_secret;
    let name = desired.object.to_string();
    permissions.split(',').map(str::trim).any(|entry| {
        entry == name
            || (!needs_full_name
                && entry
                    .strip_suffix('*')
                    .is_some_and(|start| name.starts_with(start)))
    })
}

/// Returns the error about an object that somebody else has created or taken since the owners were checked.
pub(crate) fn describe_lost_race(desired: &DesiredObject, owner: &Owner) -> StepError {
    let code = if matches!(owner, Owner::OtherTask(_)) {
        "owned_by_task"
    } else {
        "already_exists"
    };
    let text = "has just been created by somebody else: give this object another name, or apply again to see its owner";
    StepError::Failed(vec![desired.locate_problem(Problem::error(code, text))])
}
