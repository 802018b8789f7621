//! Stores the uploads of tenants in the storage for tasks.

use std::{collections::HashMap, sync::Arc};

use axum::{
    Json,
    extract::{Request, State},
    http::StatusCode,
};
use bootstrap::{
    HttpError,
    http::{Path, Query, read_body},
};
use computation::{FileUpload, UploadState, digest_bytes, is_digest};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use parking_lot::Mutex;
use piece_store::{UploadError, UploadStore};
use serde::Deserialize;
use task_model::{TaskId, TenantName};

use super::{InternalApi, Shared, runs::storage_unavailable};
use crate::task_servers::check_storage_tenant;

/// Number of uploads whose parts are remembered, so that their list is not read again for each part.
const MAX_KNOWN_UPLOADS: usize = 8;
/// Number of concurrent requests for the sizes of outputs.
const MAX_REQUESTS: usize = 16;

/// Size of each part of an upload, by its name.
type PartSizes = Arc<HashMap<String, u64>>;

/// The uploads that parts were sent for lately, oldest first.
#[derive(Default)]
pub(super) struct KnownUploads(Mutex<Vec<(TenantName, String, PartSizes)>>);

#[derive(Deserialize)]
pub(super) struct StateQuery {
    /// Task whose outputs the next start replaces or counts itself.
    task: Option<TaskId>,
}

/// Stores the list of an upload, and returns the parts that are missing.
pub(super) async fn announce_upload(
    State(api): Shared,
    Path(tenant): Path<TenantName>,
    request: Request,
) -> Result<Json<UploadState>, HttpError> {
    let uploads = api.open_uploads(&tenant)?;
    let upload = serde_json::from_slice::<FileUpload>(&read_body(request).await?);
    let upload = upload.map_err(|error| {
        HttpError::bad_request("invalid-json", format!("the body is not valid: {error}"))
    })?;
    if let Some(fault) = upload.find_fault() {
        return Err(HttpError::bad_request("invalid-json", fault));
    }

    if let Some(problem) = check_storage_tenant(&api.context, &api.servers, &tenant).await? {
        return Err(HttpError::unprocessable("not-possible", problem.message));
    }

    // Outputs are not subtracted here, so that a tenant at its limit can still run a command again.
    Ok(Json(
        uploads
            .announce(&upload, api.read_storage_limit(&tenant).await?)
            .await
            .map_err(convert_error)?,
    ))
}

/// Returns the state of an upload, and the space that the tenant has left for the outputs of a task.
pub(super) async fn read_upload_state(
    State(api): Shared,
    Path((tenant, id)): Path<(TenantName, String)>,
    Query(query): Query<StateQuery>,
) -> Result<Json<UploadState>, HttpError> {
    let uploads = api.open_uploads(&tenant)?;
    let upload = read_list(&uploads, &id).await?;
    let limit = api.read_storage_limit(&tenant).await?;
    let state = uploads
        .measure(&id, &upload, limit)
        .await
        .map_err(convert_error)?;

    let tasks = uploads.list_tasks().await.map_err(storage_unavailable)?;
    let others = tasks
        .iter()
        .filter_map(|task| task.parse().ok())
        .filter(|task| Some(*task) != query.task);
    let runs: Vec<_> = others
        .filter_map(|task| api.servers.open_run(task))
        .collect();
    let statuses = stream::iter(runs)
        .map(|run| async move { run.read_status().await })
        .buffer_unordered(MAX_REQUESTS);
    let outputs = statuses.try_fold(0u64, async |sum, status| {
        Ok(sum.saturating_add(status.map_or(0, |s| s.stored_bytes)))
    });
    let free_bytes = state
        .free_bytes
        .saturating_sub(outputs.await.map_err(storage_unavailable)?);
    Ok(Json(UploadState {
        free_bytes,
        ..state
    }))
}

/// Deletes all uploads of a tenant.
pub(super) async fn delete_uploads(
    State(api): Shared,
    Path(tenant): Path<TenantName>,
) -> Result<StatusCode, HttpError> {
    api.known_uploads
        .0
        .lock()
        .retain(|(owner, ..)| *owner != tenant);
    if let Some(uploads) = api.servers.open_uploads(&tenant) {
        uploads.delete_all().await.map_err(storage_unavailable)?;
    }
    Ok(StatusCode::NO_CONTENT)
}

/// Stores a part that an upload names.
pub(super) async fn store_part(
    State(api): Shared,
    Path((tenant, id, name)): Path<(TenantName, String, String)>,
    request: Request,
) -> Result<StatusCode, HttpError> {
    let uploads = api.open_uploads(&tenant)?;
    let sizes = api.known_uploads.find_parts(&uploads, tenant, id).await?;
    let bytes = *sizes
        .get(&name)
        .ok_or_else(|| HttpError::not_found("the upload has no such part"))?;
    let content = read_body(request).await?;

    if content.len() as u64 != bytes || digest_bytes(&content) != name {
        let detail = "the body does not have the size or the SHA-256 of this part; the file may have changed";
        return Err(HttpError::bad_request("wrong-digest", detail));
    }

    uploads
        .write_part(&name, content)
        .await
        .map_err(storage_unavailable)?;
    Ok(StatusCode::NO_CONTENT)
}

async fn read_list(uploads: &UploadStore, id: &str) -> Result<FileUpload, HttpError> {
    if is_digest(id) {
        uploads.read_list(id).await
    } else {
        Err(UploadError::Missing)
    }
    .map_err(convert_error)
}

impl KnownUploads {
    async fn find_parts(
        &self,
        uploads: &UploadStore,
        tenant: TenantName,
        id: String,
    ) -> Result<PartSizes, HttpError> {
        if let Some((.., sizes)) = self
            .0
            .lock()
            .iter()
            .find(|known| (&known.0, &known.1) == (&tenant, &id))
        {
            return Ok(Arc::clone(sizes));
        }

        let upload = read_list(uploads, &id).await?;
        let sizes = Arc::new(
            upload
                .list_parts()
                .into_iter()
                .map(|(name, bytes)| (name.to_owned(), bytes))
                .collect(),
        );

        let mut known = self.0.lock();
        if known.len() == MAX_KNOWN_UPLOADS {
            known.remove(0);
        }
        known.push((tenant, id, Arc::clone(&sizes)));
        Ok(sizes)
    }
}

impl InternalApi {
    fn open_uploads(&self, tenant: &TenantName) -> Result<UploadStore, HttpError> {
        let detail = match self.servers.explain_simulation() {
            Some(_) => {
                "the cluster is simulated, so no container can run; leave out the image (--image) to run the command \
                 on this computer, or start Marea on a real cluster with `marea up --kube-context NAME`"
            }
            None => {
                "this installation has no object storage for tasks; ask an administrator to set MAREA_TASK_STORAGE"
            }
        };
        self.servers
            .open_uploads(tenant)
            .ok_or_else(|| HttpError::unprocessable("not-possible", detail))
    }

    async fn read_storage_limit(&self, tenant: &TenantName) -> Result<u64, HttpError> {
        let tenant = self
            .context
            .access
            .find_tenant(tenant)
            .await
            .map_err(storage_unavailable)?;
        Ok(tenant
            .ok_or_else(|| HttpError::not_found("the tenant does not exist"))?
            .max_storage_bytes)
    }
}

fn convert_error(error: UploadError) -> HttpError {
    match error {
        UploadError::Missing => HttpError::not_found(error.to_string()),
        UploadError::OverLimit(detail) => {
            HttpError::new(StatusCode::FORBIDDEN, "quota-exceeded", detail)
        }
        UploadError::Sweeping => HttpError::unavailable(error.to_string()),
        UploadError::Storage(error) => storage_unavailable(error),
    }
}
