//! Applies revisions, after creating the task's own parts of the servers that they ask for.

use std::collections::{BTreeMap, BTreeSet};

use apply_engine::{ApplyResult, Session, StepError};
use bootstrap::Context;
use computation::{INDEX_VARIABLE, RUN_FAILED, SECRET_PREFIX, SecretValues, find_run_spec};
use manifests::annotations::{FROM, UPLOAD};
use task_history::{History, missing_tenant_problem};
use task_model::{Problem, Rendered, Revision, TaskId, TaskKey, TaskServer};
use task_services::{Limits, ServerAccess, TaskServers};

use crate::task_servers::{
    SERVER_UNAVAILABLE, check_storage_tenant, describe_storage_error, limit_step_time,
    records_unavailable,
};

/// Applies revisions for a command of a task.
pub(crate) struct RevisionApplier<'a> {
    pub context: &'a Context,
    pub servers: &'a TaskServers,
    pub history: &'a History<'a>,
    pub session: &'a Session,
    pub key: &'a TaskKey,
    /// Number of the command.
    pub revision: Revision,
}

impl RevisionApplier<'_> {
    /// Creates or updates the task's parts of the servers that a revision asks for, then applies the revision. Pods of
    /// `earlier` revisions may start until these revisions are pruned, so the Secret also keeps the credentials that
    /// they need.
    pub(crate) async fn apply_with_servers(
        &self,
        rendered: &Rendered,
        earlier: &[Rendered],
    ) -> Result<ApplyResult, StepError> {
        if rendered.needs.is_empty() {
            return self.session.apply(rendered).await;
        }

        let generation = self.read_credentials_generation().await?;
        let revisions: Vec<_> = std::iter::once(rendered).chain(earlier).collect();
        let known = self
            .session
            .read_credentials(&revisions)
            .await?
            .filter(|known| known.generation == generation);
        if known.is_none() {
            // `provide` below may create new passwords, which lock out running pods. So a revision that `apply` would
            // refuse before its first write has to fail here already.
            self.session.check_before_apply(rendered).await?;
        }

        let known = known.map(|known| known.variables).unwrap_or_default();
        let kept = earlier.iter().flat_map(|earlier| &earlier.needs).copied();
        let kept = kept.filter(|need| self.context.platform.offers(*need));
        let needs: BTreeSet<TaskServer> = rendered.needs.iter().copied().chain(kept).collect();
        let of_run = self.list_run_variables(rendered).await?;
        let ServerAccess {
            mut variables,
            warnings,
        } = self.provide(&needs, rendered, generation, &known).await?;
        variables.extend(of_run);

        let mut applied = self
            .session
            .clone()
            .with_credentials(variables, generation)
            .apply(rendered)
            .await?;
        applied.warnings.extend(warnings);
        Ok(applied)
    }

    /// Applies a revision again. Reads the credentials from the cluster if they exist there, so that an outage of the
    /// servers for tasks does not delay repairs.
    pub(crate) async fn apply_again(&self, rendered: &Rendered) -> Result<ApplyResult, StepError> {
        if rendered.needs.is_empty() {
            return self.session.apply(rendered).await;
        }

        let generation = self.read_credentials_generation().await?;
        match self
            .session
            .read_credentials(&[rendered])
            .await?
            .filter(|known| known.generation == generation)
        {
            Some(known) => {
                self.session
                    .clone()
                    .with_credentials(known.variables, generation)
                    .apply(rendered)
                    .await
            }
            None => self.apply_with_servers(rendered, &[]).await,
        }
    }

    /// Returns the number of the newest accepted revision, up to this command, that asked for new credentials, or 1.
    /// Credentials in the Secret are used only if they have this generation.
    pub(crate) async fn read_credentials_generation(&self) -> Result<Revision, StepError> {
        self.history
            .credentials_generation(self.revision)
            .await
            .map_err(records_unavailable)
    }

    /// Returns the variables with the secrets of a computation, and with the index for its packages.
    async fn list_run_variables(
        &self,
        rendered: &Rendered,
    ) -> Result<BTreeMap<String, String>, StepError> {
        let mut variables = BTreeMap::new();
        let Some(spec) = rendered
            .objects
            .iter()
            .find_map(|object| find_run_spec(&object.manifest))
        else {
            return Ok(variables);
        };

        if spec.has_packages
            && let Some(index) = self.servers.python_index()
        {
            variables.insert(INDEX_VARIABLE.to_owned(), index.to_owned());
        }

        if spec.run.options.secret.is_empty() {
            return Ok(variables);
        }

        let stored = self
            .context
            .records
            .secrets()
            .read_secrets(self.key)
            .await
            .map_err(records_unavailable)?;
        let json = stored.and_then(|stored| self.servers.unseal(self.key, &stored.sealed));
        let SecretValues(mut values) = json
            .and_then(|json| serde_json::from_slice(&json).ok())
            .unwrap_or_default();
        for name in &spec.run.options.secret {
            let Some(value) = values.remove(name) else {
                let message = format!(
                    "the task has no value for the secret {name}; run it again with --secret {name}"
                );
                return Err(StepError::Failed(vec![Problem::error(RUN_FAILED, message)]));
            };
            variables.insert(format!("{SECRET_PREFIX}{name}"), value);
        }
        Ok(variables)
    }

    /// Returns the task whose outputs a revision wants to read. Anybody can write its id into a manifest, so this checks
    /// that it belongs to the tenant.
    async fn find_earlier_run(&self, rendered: &Rendered) -> Result<Option<TaskId>, StepError> {
        let Some(id) = list_annotations(rendered, FROM).find_map(|id| id.parse().ok()) else {
            return Ok(None);
        };

        let key = TaskKey {
            tenant: self.key.tenant.clone(),
            id,
        };
        match self
            .context
            .states
            .read_recent_status(&key)
            .await
            .map_err(records_unavailable)?
        {
            Some(_) => Ok(Some(id)),
            None => {
                let message =
                    format!("{FROM} names the task {id}, which this tenant does not have");
                Err(StepError::Failed(vec![Problem::error(
                    "annotation_value",
                    message,
                )]))
            }
        }
    }

    async fn provide(
        &self,
        needs: &BTreeSet<TaskServer>,
        rendered: &Rendered,
        generation: Revision,
        known: &BTreeMap<String, String>,
    ) -> Result<ServerAccess, StepError> {
        let tenant = self
            .context
            .access
            .find_tenant(&self.key.tenant)
            .await
            .map_err(records_unavailable)?;
        let tenant = tenant.ok_or_else(|| StepError::Failed(vec![missing_tenant_problem()]))?;

        if needs.contains(&TaskServer::Storage) {
            let checked = check_storage_tenant(self.context, self.servers, &tenant.name).await;
            if let Some(problem) = checked.map_err(records_unavailable)? {
                return Err(StepError::Failed(vec![problem]));
            }
        }

        let uploads: Vec<&str> = list_annotations(rendered, UPLOAD).collect();
        let limits = Limits {
            max_queues: tenant.max_queues,
            max_queue_bytes: tenant.max_queue_bytes,
            uploads_of: (!uploads.is_empty()).then(|| tenant.name.clone()),
            outputs_of: self.find_earlier_run(rendered).await?,
        };

        // On the heap, because the clients of three servers are large.
        let change = Box::pin(async {
            if needs.contains(&TaskServer::Redis) {
                // Fails if the Redis for tasks is the one that holds Marea's own state.
                let state_incarnation = self
                    .context
                    .states
                    .read_incarnation()
                    .await
                    .map_err(|error| error.to_string())?;
                self.servers
                    .check_redis(&state_incarnation)
                    .await
                    .map_err(|error| error.to_string())?;
            }
            if let Some(store) = self.servers.open_uploads(&self.key.tenant) {
                for id in uploads {
                    let claimed = store.claim(id, &self.key.id.to_string()).await;
                    claimed.map_err(|error| describe_storage_error(&error))?;
                }
            }
            Ok(self
                .servers
                .provide(self.key.id, needs, generation, &limits, known)
                .await)
        });

        let provided = self
            .session
            .run_until_deadline(limit_step_time(change))
            .await?;
        let outage = match provided {
            Ok(Ok(access)) => return Ok(access),
            Ok(Err(error @ task_services::Error::TooManyVhosts(_))) => {
                let problem = Problem::error("too_many_virtual_hosts", error.to_string());
                return Err(StepError::Failed(vec![problem]));
            }
            Ok(Err(error)) => error.to_string(),
            Err(text) => text,
        };
        Err(StepError::Later(vec![Problem::error(
            SERVER_UNAVAILABLE,
            outage,
        )]))
    }
}

/// Returns the values that the objects of a revision have for an annotation.
fn list_annotations<'r>(
    rendered: &'r Rendered,
    key: &'static str,
) -> impl Iterator<Item = &'r str> {
    rendered
        .objects
        .iter()
        .filter_map(move |object| object.manifest["metadata"]["annotations"][key].as_str())
}

/// Logs that the workers of a complete computation could not be deleted. The next check of the task tries again.
pub(crate) fn warn_of_remaining_workers(task: TaskId, error: &StepError) {
    tracing::warn!(task.id = %task, ?error, "could not delete the workers of a complete computation");
}
