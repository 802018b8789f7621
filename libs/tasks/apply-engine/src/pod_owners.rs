//! Finds the task of a pod that an operator has created, by following its owners to an object with Marea's labels.

use std::time::Duration;

use serde_json::Value;
use task_model::{TaskKey, Tenant};

use crate::{
    Engine, PodTime, StepError,
    api::{Accept, Api, Call, Error, SendDeadline},
    kind_lookup::read_resources,
    task::read_task_key,
    view,
};

/// Maximum number of objects between a pod and its task. Owners can form a circle.
const MAX_OWNERS: usize = 8;

/// Returns the reference to an object's controller, or else to its first owner; null without one.
pub(crate) fn find_owner(object: &Value) -> &Value {
    view::controller(object).unwrap_or(&object["metadata"]["ownerReferences"][0])
}

impl Engine {
    /// Returns the task that owns a pod through other objects. Reads them as the tenant.
    ///
    /// # Errors
    /// [`StepError::Later`] if the API server does not answer.
    pub async fn find_owning_task(
        &self,
        pod: &PodTime,
        tenant: &Tenant,
    ) -> Result<Option<TaskKey>, StepError> {
        let run_as = manifests::impersonated_user(tenant);
        let api =
            self.api
                .for_session(run_as.as_deref(), SendDeadline::unlimited(), Duration::ZERO);

        let mut reference = pod.owner.clone();
        for _ in 0..MAX_OWNERS {
            if reference.is_null() {
                break;
            }

            let owner = match read_owner(&api, &pod.namespace, &reference).await {
                Err(error) if error.is_not_found() => break,
                Err(error) if error.refusal().is_some() => {
                    let kind = view::text(&reference, "/kind");
                    tracing::warn!(%error, kind, tenant = %tenant.name, "task of a pod unknown, because its owner cannot be read");
                    break;
                }
                owner => owner?,
            };

            // Only Marea's own write shows that the labels are true. An operator may copy them from any field.
            let writers = view::list(&owner, "/metadata/managedFields");
            let applier = read_task_key(&owner).filter(|key| {
                writers
                    .iter()
                    .any(|writer| writer["manager"] == format!("marea-{}", key.id))
            });
            if let Some(key) = applier {
                return Ok(Some(key));
            }

            reference = find_owner(&owner).clone();
        }

        Ok(None)
    }
}

/// Returns the metadata of an owner; null if the cluster does not serve its kind.
async fn read_owner(api: &Api, namespace: &str, reference: &Value) -> Result<Value, Error> {
    let [api_version, name] = ["/apiVersion", "/name"].map(|field| view::text(reference, field));
    // Both become part of a path, and Kubernetes hardly checks them.
    let is_plain = |text: &str| {
        !text.contains("..")
            && text
                .bytes()
                .all(|b| b.is_ascii_alphanumeric() || b"-./".contains(&b))
    };
    if !is_plain(api_version) || !is_plain(name) || name.contains('/') {
        return Ok(Value::Null);
    }

    let (root, resources) = read_resources(api, api_version).await?;
    let resource = resources.iter().find(|resource| {
        resource["kind"] == reference["kind"] && !view::text(resource, "/name").contains('/')
    });
    let Some(resource) = resource else {
        return Ok(Value::Null);
    };

    let path = format!(
        "{root}/namespaces/{namespace}/{}/{name}",
        view::text(resource, "/name")
    );
    Ok(api
        .send(&Call::get(&path, &[], Accept::Metadata))
        .await?
        .body)
}
