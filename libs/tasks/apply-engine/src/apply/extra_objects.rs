//! Checks objects of extra kinds before anything is written. Only the cluster knows their schema and their pods.

use std::collections::BTreeMap;

use futures::future::{join_all, try_join_all};
use task_model::{Problem, access::Policy};

use super::{combine_errors, send::send_object, write_object::ObjectWriter};
use crate::{
    StepError,
    api::{Error, WriteMode},
    desired::{DesiredObject, ObjectPair},
    pod_security::find_pod_security_problem,
    replicas::Replicas,
    step_error::object_error,
    task_api::TaskApi,
};

/// Checks objects of extra kinds before the first write.
pub(crate) struct ExtraObjectCheck {
    pub cluster: TaskApi,
    pub writer: ObjectWriter,
}

impl ExtraObjectCheck {
    /// Sends the objects of extra kinds as a dry run, unless only earlier writes of the revision let the cluster check
    /// them. Definitions are large, and are the first that it writes anyway.
    ///
    /// # Errors
    /// [`StepError::Failed`] if the cluster refuses an object, or does not enforce the tenant's policy in its namespace.
    pub(super) async fn check_extra_objects(
        &self,
        pairs: &[ObjectPair],
        rendered: &task_model::Rendered,
    ) -> Result<(), StepError> {
        let problems = self
            .find_unsafe_namespaces(pairs, rendered.pod_security)
            .await?;
        if !problems.is_empty() {
            return Err(StepError::Failed(problems));
        }

        let checks = pairs
            .iter()
            .filter(|(desired, _)| desired.kind.is_extra && !desired.kind.contains_objects())
            .filter(|(desired, _)| {
                let may_wait_for_webhook =
                    rendered.cluster_wide && !desired.dependencies().is_empty();
                !desired.has_new_definition && !may_wait_for_webhook
            })
            .map(async |(desired, live)| {
                let out = self.writer.prepare_outgoing(
                    desired,
                    live.as_ref(),
                    &Replicas::FromManifest,
                    None,
                );
                match send_object(&self.cluster, desired, out, WriteMode::DryRun).await {
                    // Says nothing about the manifest: the object changed in the meantime, and the write will decide again.
                    Err(Error::Refused(refusal)) if refusal.is_race() => Ok(()),
                    Err(Error::Refused(refusal))
                        if rendered.cluster_wide && refusal.lacks_namespace() =>
                    {
                        Ok(())
                    }
                    other => other
                        .map(drop)
                        .map_err(|error| object_error(desired, error)),
                }
            });
        combine_errors(
            join_all(checks)
                .await
                .into_iter()
                .filter_map(Result::err)
                .collect(),
        )
    }

    /// Returns a problem for each namespace with objects of extra kinds that does not enforce `pod_security`.
    pub(crate) async fn find_unsafe_namespaces(
        &self,
        pairs: &[ObjectPair],
        pod_security: Option<Policy>,
    ) -> Result<Vec<Problem>, Error> {
        let Some(policy) = pod_security else {
            return Ok(vec![]);
        };
        let mut first_objects = BTreeMap::<&str, &DesiredObject>::new();
        for (desired, _) in pairs.iter().filter(|(desired, _)| desired.kind.is_extra) {
            first_objects
                .entry(&desired.object.namespace)
                .or_insert(desired);
        }
        let checks = first_objects.into_iter().map(async |(namespace, first)| {
            let problem = find_pod_security_problem(&self.cluster.api, namespace, policy).await?;
            Ok::<_, Error>(problem.map(|problem| first.locate_problem(problem)))
        });
        Ok(try_join_all(checks).await?.into_iter().flatten().collect())
    }
}
