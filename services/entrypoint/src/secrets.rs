//! Stores the secrets of a computation before its command, which contains only their names.

use axum::http::Method;
use bootstrap::HttpError;
use computation::{CommandRun, SecretValues};
use task_model::{Problem, TaskKey};

use crate::EntrypointService;

impl EntrypointService {
    /// Checks the values in a request. Without any, the task must have them already.
    pub(crate) async fn check_secrets(
        &self,
        run: &CommandRun,
        sent: Option<&SecretValues>,
        task: Option<&TaskKey>,
    ) -> Result<Option<Problem>, HttpError> {
        if let (None, Some(key), false) = (sent, task, run.options.secret.is_empty()) {
            let stored = self.context.records.read_secrets(key).await?;
            if stored.is_some_and(|stored| {
                run.options
                    .secret
                    .iter()
                    .all(|name| stored.names.contains(name))
            }) {
                return Ok(None);
            }
        }

        Ok(sent.unwrap_or(&SecretValues::default()).find_problem(run))
    }

    /// Replaces the secrets of a task. Only `cluster-applier` has their key.
    pub(crate) async fn replace_secrets(
        &self,
        key: &TaskKey,
        values: &SecretValues,
    ) -> Result<(), HttpError> {
        if values.0.is_empty() {
            return Ok(self.context.records.delete_secrets(key).await?);
        }

        let json = serde_json::to_vec(values).expect("the names are texts");
        let path = ["secrets", key.tenant.as_str(), &key.id.to_string()];
        bootstrap::read_answer(
            self.applier
                .call_storage(Method::PUT, &path, &[], json.into())
                .await?,
        )
        .await
    }
}
