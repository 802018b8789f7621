//! `/swj/-/uploads`: takes the files of computations. `cluster-applier` stores them, because only it may use the
//! storage for tasks.

use axum::{
    extract::{Request, State},
    http::Method,
    response::Response,
};
use bootstrap::{
    Caller, HttpError,
    http::{
        NoParameters, Path, Query,
        error_responses::{Denied, Invalid},
        read_body,
    },
};
use computation::{FileUpload, UploadState, is_digest};
use task_model::access::Scope;

use crate::{
    EntrypointService,
    error_responses::{BodyErrors, NoStorage},
};

/// Begin an upload
///
/// Takes the list of a computation's files, and returns the parts that the tenant has not sent before. Send these, and
/// then name the upload in `POST /swj`. An upload that no task uses is deleted after a day.
#[utoipa::path(
    post, path = "/swj/-/uploads", tag = "tasks", operation_id = "upload",
    request_body(content = FileUpload, content_type = "application/json"),
    responses(
        (status = 200, description = "The list is stored.", body = UploadState),
        Invalid,
        Denied,
        BodyErrors,
        NoStorage,
    ),
)]
pub async fn announce_upload(
    State(service): State<EntrypointService>,
    caller: Caller,
    Query(NoParameters {}): Query<NoParameters>,
    request: Request,
) -> Result<Response, HttpError> {
    caller.require_scope(Scope::Write)?;
    let path = ["uploads", caller.tenant.name.as_str()];
    service
        .applier
        .call_storage(Method::POST, &path, &[], read_body(request).await?)
        .await
}

/// Send a part of an upload
///
/// Each part is 4 MiB of a file, or its rest. Parts may be sent in any order, at the same time, and again.
#[utoipa::path(
    put, path = "/swj/-/uploads/{upload}/{part}", tag = "tasks", operation_id = "upload_part",
    params(
        ("upload" = String, Path, description = "Id of the upload.", pattern = "^[0-9a-f]{64}$"),
        ("part" = String, Path, description = "SHA-256 of the body.", pattern = "^[0-9a-f]{64}$"),
    ),
    request_body(content = String, content_type = "application/octet-stream"),
    responses(
        (status = 204, description = "The part is stored."),
        Invalid,
        Denied,
        BodyErrors,
        (status = 404, description = "The upload does not exist, or has no such part."),
        NoStorage,
    ),
)]
pub async fn store_part(
    State(service): State<EntrypointService>,
    caller: Caller,
    Path((upload, part)): Path<(String, String)>,
    Query(NoParameters {}): Query<NoParameters>,
    request: Request,
) -> Result<Response, HttpError> {
    caller.require_scope(Scope::Write)?;
    if let Some((name, _)) = [("upload", &upload), ("part", &part)]
        .into_iter()
        .find(|(_, text)| !is_digest(text))
    {
        return Err(HttpError::invalid_parameter(
            name,
            "expected 64 hexadecimal digits in lower case",
        ));
    }

    let path = ["uploads", caller.tenant.name.as_str(), &upload, &part];
    service
        .applier
        .call_storage(Method::PUT, &path, &[], read_body(request).await?)
        .await
}
