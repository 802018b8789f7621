//! Gives pods the credentials of their task on the servers for tasks, with one Secret per namespace.

use std::collections::{BTreeMap, BTreeSet};

use futures::future::try_join_all;
use schema::kinds::Kind;
use serde_json::Value;
use task_model::{Rendered, credentials_secret_name};

use crate::{
    StepError,
    api::{Accept, Call, Conflicts, WriteMode, object_path},
    credentials::{Credentials, reads_secret},
    desired::{DesiredObject, ObjectPair, desired_objects},
    parent::owner_reference,
    records::TaskNamespace,
    step_error::object_error,
    task_api::TaskApi,
};

/// Reads and writes the Secrets with the credentials of a task.
pub(crate) struct CredentialSecrets {
    pub cluster: TaskApi,
    pub credentials: Option<Credentials>,
}

impl CredentialSecrets {
    /// See [`Session::read_credentials`](crate::Session::read_credentials).
    pub(crate) async fn read_credentials(
        &self,
        revisions: &[&Rendered],
    ) -> Result<Option<Credentials>, StepError> {
        let secrets = self.read_secrets(revisions, Accept::Object).await?;
        Ok(secrets
            .iter()
            .flatten()
            .map(Credentials::from_secret)
            .max_by_key(|credentials| credentials.generation))
    }

    /// See [`Session::lacks_credentials`](crate::Session::lacks_credentials).
    pub(crate) async fn lacks_credentials(&self, rendered: &Rendered) -> Result<bool, StepError> {
        Ok(self
            .read_secrets(&[rendered], Accept::Metadata)
            .await?
            .iter()
            .any(Option::is_none))
    }

    async fn read_secrets(
        &self,
        revisions: &[&Rendered],
        accept: Accept,
    ) -> Result<Vec<Option<Value>>, StepError> {
        let name = credentials_secret_name(self.cluster.task.key.id);
        let all: Vec<_> = revisions
            .iter()
            .flat_map(|rendered| desired_objects(rendered))
            .collect();
        let namespaces = find_namespaces(&all, &name).into_iter();
        let paths =
            namespaces.map(|namespace| object_path(Kind::Secret.definition(), namespace, &name));
        let reads = paths.map(async |path| self.cluster.get_object(&path, accept).await);
        Ok(try_join_all(reads).await?)
    }

    /// Writes the Secret into each namespace with pods that read it.
    pub(crate) async fn write_credentials(
        &self,
        pairs: &[ObjectPair],
        task_namespaces: &BTreeMap<String, TaskNamespace>,
    ) -> Result<(), StepError> {
        let Some(credentials) = &self.credentials else {
            return Ok(());
        };

        let name = credentials_secret_name(self.cluster.task.key.id);
        let namespaces = find_namespaces(pairs.iter().map(|(desired, _)| desired), &name);
        let secrets = namespaces.into_iter().map(|namespace| {
            credentials.to_secret(
                &name,
                namespace,
                &owner_reference(&task_namespaces[namespace].parent),
            )
        });

        try_join_all(secrets.map(async |secret| self.write_secret(&secret).await))
            .await
            .map(drop)
    }

    async fn write_secret(&self, secret: &Value) -> Result<(), StepError> {
        let desired = DesiredObject::from_live(Kind::Secret.definition(), secret);
        // Forced, because the name contains the id of the task, so nobody else needs the object.
        let call = Call::apply(
            &desired.path(),
            &self.cluster.task.manager(),
            Conflicts::Force,
            WriteMode::Persist,
            secret,
        );
        self.cluster
            .api
            .send(&call.returning_metadata())
            .await
            .map(drop)
            .map_err(|error| object_error(&desired, error))
    }

    /// Adds the generation of the credentials to a template whose pods read the Secret, so that new credentials restart
    /// the pods. Skips Jobs, whose templates cannot change, and CronJobs, which start new pods anyway.
    pub(crate) fn mark_template(&self, desired: &DesiredObject, manifest: &mut Value) {
        let Some(credentials) = &self.credentials else {
            return;
        };
        if desired.kind.id.has_rollouts()
            && reads_secret(desired, &credentials_secret_name(self.cluster.task.key.id))
        {
            credentials.mark_template(manifest);
        }
    }
}

/// Returns the namespaces of pods that read the Secret.
fn find_namespaces<'a>(
    all: impl IntoIterator<Item = &'a DesiredObject>,
    secret: &str,
) -> BTreeSet<&'a str> {
    let readers = all
        .into_iter()
        .filter(|desired| reads_secret(desired, secret));
    readers
        .map(|desired| desired.object.namespace.as_str())
        .collect()
}
