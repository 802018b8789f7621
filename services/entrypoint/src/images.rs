//! `PUT /yaml/{id}/images`: submits a revision that differs only in its images. A client cannot edit the files itself,
//! because it never gets the values of their Secrets.

use axum::{extract::State, http::HeaderMap, response::Response};
use bootstrap::{
    Caller, HttpError,
    http::{Json, Path, Query},
};
use task_model::{
    Action, Options, Revision,
    access::Scope,
    api::{Accepted, ContainerImage},
};

use crate::{
    EntrypointService,
    accepted::respond_accepted,
    command::Origin,
    error_responses::{BodyErrors, ChangeErrors, CommandErrors},
    next_command::NextCommand,
    parameters::ReplaceQuery,
    plan::DryRunResult,
    read::take_files,
    request_files::process_files,
    task_reads::{check_key, read_recent_history},
};

/// Each image is compared with each container of the task.
const MAX_IMAGES: usize = 2_000;
/// An image may be copied into thousands of containers.
const MAX_IMAGE_BYTES: usize = 512;

/// Submit a revision with other images
///
/// Takes the files of the live revision, or of `?revision=`. Each container gets the image with the same object and
/// container name, or else the one of the same repository.
#[utoipa::path(
    put,
    path = "/yaml/{id}/images",
    tag = "tasks",
    operation_id = "replace_images",
    params(
        ("id" = String, Path, description = "Id or name of the task, or the end of its id."),
        ReplaceQuery,
        ("If-Match" = Option<String>, Header, description = "Revision that must be the latest one.", pattern = "^([0-9]{1,6}|\"[0-9]{1,6}\"|\\*)$", nullable = false),
        ("Idempotency-Key" = Option<String>, Header, description = "Within 24 h, a request with the same key, parameters and body counts as the same request.", min_length = 1, max_length = 255, pattern = "^[!-~]+$", nullable = false),
    ),
    request_body(content = Vec<ContainerImage>, description = "At most 2,000 images of 512 bytes."),
    responses(
        (status = 200, description = "Result of a dry run.", body = DryRunResult),
        (status = 202, description = "Stored and confirmed by a quorum. The command will run.", body = Accepted,
            headers(("Location" = String, description = "Status of the task."))),
        (status = 400, description = "A parameter or the body is not valid."),
        (status = 409, description = "The task is being deleted, or is being changed by other requests."),
        (status = 415, description = "The body is not JSON."),
        (status = 422, description = "The images do not match, or the task has no such revision."),
        CommandErrors,
        BodyErrors,
        ChangeErrors,
    ),
)]
pub async fn replace_images(
    State(service): State<EntrypointService>,
    caller: Caller,
    Path(id): Path<String>,
    Query(query): Query<ReplaceQuery>,
    headers: HeaderMap,
    Json(images): Json<Vec<ContainerImage>>,
) -> Result<Response, HttpError> {
    caller.require_scope(Scope::Write)?;
    let mut options = Options {
        keep_claim_sizes: true,
        ..query.revision_options(&service.targets)?
    };
    if options.delete_after_seconds.is_some() {
        return Err(HttpError::invalid_parameter(
            "delete_after",
            "only new files change the lifetime of a task",
        ));
    }
    if !options.namespace.is_empty() {
        return Err(HttpError::invalid_parameter(
            "namespace",
            "an earlier revision keeps its namespace",
        ));
    }
    if images.len() > MAX_IMAGES
        || images
            .iter()
            .any(|offered| offered.image.len() > MAX_IMAGE_BYTES)
    {
        return Err(image_mismatch(format!(
            "expected at most {MAX_IMAGES} images of {MAX_IMAGE_BYTES} bytes"
        )));
    }

    let key = service
        .task_finder(&caller.tenant.name)
        .find_to_change(&id)
        .await?;

    let (history, _) = read_recent_history(&service.context, &key).await?;
    let newest = history.accepted_below(Revision::MAX).first().copied();
    let base = query
        .revision
        .or(history.live_below(Revision::MAX).await?)
        .or(newest);
    let base = base.ok_or_else(no_such_revision)?;
    if !history.is_accepted(base).await? {
        return Err(no_such_revision());
    }
    check_key(&service.context.records, &key, base).await?;

    let (source, _) = history
        .follow_reverts(history.command(base).await?.ok_or_else(no_such_revision)?)
        .await?;
    options.namespace.clone_from(&source.options.namespace);
    let sources = process_files(take_files(source)?, move |files| {
        manifests::replace_images(files, &images)
    })
    .await;
    let next = NextCommand::new(
        Action::Apply {
            sources: sources.map_err(image_mismatch)?,
        },
        options,
        &headers,
    )?;

    if query.dry_run {
        return service.writer.plan_command(&caller, &key, next).await;
    }
    service
        .writer
        .add_command(&Origin::new(caller, &headers), &key, next)
        .await
        .map(respond_accepted)
}

fn image_mismatch(detail: String) -> HttpError {
    HttpError::unprocessable("images-do-not-match", detail)
}

fn no_such_revision() -> HttpError {
    HttpError::unprocessable(
        "no-such-revision",
        "the task has no such accepted revision; apply its files",
    )
}
