//! Refuses secret values that cannot be encrypted. Stores the secrets of a computation before its command, which
//! contains only their names.

use axum::http::Method;
use bootstrap::{ApplierClient, HttpError};
use computation::{CommandRun, SecretValues};
use task_model::{Problem, SourceFile, TaskKey};
use task_records::{KEY_MISSING, Records};

use crate::request_files::process_files;

/// Returns the files, unless they contain a Secret and the setting `secrets_key` is missing.
pub(crate) async fn require_key_for_secrets(
    records: &Records,
    files: Vec<SourceFile>,
) -> Result<Vec<SourceFile>, HttpError> {
    if records.encryption().encrypts_secrets() {
        return Ok(files);
    }

    process_files(files, |files| {
        let Some(file) = files
            .iter()
            .find(|file| manifests::redact_source(file) != file.content)
        else {
            return Ok(files);
        };
        let problem = Problem {
            file: file.name.clone(),
            ..Problem::error(
                "secrets_key_missing",
                format!("the file has a Secret, but {KEY_MISSING}"),
            )
        };
        Err(
            HttpError::unprocessable("invalid-manifests", problem.to_string())
                .with_problems(vec![problem]),
        )
    })
    .await
}

/// Checks the values in a request. Without any, the task must have them already.
pub(crate) async fn check_secrets(
    records: &Records,
    run: &CommandRun,
    sent: Option<&SecretValues>,
    task: Option<&TaskKey>,
) -> Result<Option<Problem>, HttpError> {
    if let (None, Some(key), false) = (sent, task, run.options.secret.is_empty()) {
        let stored = records.secrets().read_secrets(key).await?;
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
    records: &Records,
    applier: &ApplierClient,
    key: &TaskKey,
    values: &SecretValues,
) -> Result<(), HttpError> {
    if values.0.is_empty() {
        return Ok(records.secrets().delete_secrets(key).await?);
    }

    let json = serde_json::to_vec(values).expect("the names are texts");
    let path = ["secrets", key.tenant.as_str(), &key.id.to_string()];
    bootstrap::read_answer(
        applier
            .call_storage(Method::PUT, &path, &[], json.into())
            .await?,
    )
    .await
}
