//! `/applications`: stores what followers report about the Applications of Argo CD, and which commits people approve. No
//! server contacts a repository.

use axum::{Json, extract::State, http::StatusCode};
use bootstrap::{
    Caller, HttpError,
    http::{
        Json as Body, NoParameters, Path, Query,
        error_responses::{Denied, Invalid, RefusedBody},
    },
};
use serde::Deserialize;
use task_model::{
    TaskName,
    access::Scope,
    api::{ApplicationStatus, ApplicationsReport, CommitApproval, MAX_REPORTED_APPLICATIONS},
    provenance::{MAX_PROVENANCE_BYTES, is_commit_id, shorten_commit},
};
use utoipa::IntoParams;

use crate::EntrypointService;

/// Number of digits by which an approval may name the commit that an Application shows.
const MIN_COMMIT_DIGITS: usize = 7;

/// Query parameters of the routes for approvals.
#[derive(Debug, Deserialize, IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct CommitQuery {
    /// Id of the commit. For the commit that the Application shows, its first seven digits are enough.
    #[param(pattern = "^[0-9a-f]{7,64}$")]
    commit: String,
}

/// List the Applications of Argo CD
///
/// Returns what `marea follow --apps` has reported within 30 days, also about Applications that have no task.
#[utoipa::path(
    get,
    path = "/applications",
    tag = "tasks",
    operation_id = "list_applications",
    responses((status = 200, description = "The Applications, by name.", body = Vec<ApplicationStatus>), Invalid, Denied),
)]
pub async fn list_applications(
    State(service): State<EntrypointService>,
    caller: Caller,
    Query(NoParameters {}): Query<NoParameters>,
) -> Result<Json<Vec<ApplicationStatus>>, HttpError> {
    caller.require_scope(Scope::Read)?;
    Ok(Json(
        service
            .context
            .records
            .applications()
            .list_applications(&caller.tenant.name)
            .await?,
    ))
}

/// Report the Applications of a follower
///
/// Replaces the earlier report about this repository and folder.
#[utoipa::path(
    put,
    path = "/applications",
    tag = "tasks",
    operation_id = "report_applications",
    request_body(content = ApplicationsReport, description = "At most 5,000 Applications, with texts of at most 500 bytes."),
    responses((status = 204, description = "Stored."), Invalid, Denied, RefusedBody),
)]
pub async fn report_applications(
    State(service): State<EntrypointService>,
    caller: Caller,
    Query(NoParameters {}): Query<NoParameters>,
    Body(report): Body<ApplicationsReport>,
) -> Result<StatusCode, HttpError> {
    caller.require_scope(Scope::Write)?;

    let are_short = |texts: &[&String]| texts.iter().all(|text| text.len() <= MAX_PROVENANCE_BYTES);
    let is_valid = report.applications.len() <= MAX_REPORTED_APPLICATIONS
        && are_short(&[&report.repository, &report.apps])
        && report.applications.iter().all(|one| {
            are_short(&[&one.name, &one.application, &one.reason, &one.definition])
                && [&one.commit, &one.changed_by]
                    .iter()
                    .all(|id| id.is_empty() || is_commit_id(id))
        });
    if !is_valid {
        let detail = format!(
            "expected at most {MAX_REPORTED_APPLICATIONS} Applications, texts of at most {MAX_PROVENANCE_BYTES} bytes, and \
             the full ids of commits"
        );
        return Err(HttpError::bad_request("invalid-json", detail));
    }

    service
        .context
        .records
        .applications()
        .put_applications(&caller.tenant.name, &report)
        .await?;
    Ok(StatusCode::NO_CONTENT)
}

/// Approve a commit
///
/// Lets the follower release this commit of an Application without automated sync, with its next check.
#[utoipa::path(
    post,
    path = "/applications/{name}/approval",
    tag = "tasks",
    operation_id = "approve_commit",
    params(("name" = String, Path, description = "Name of the Application, or of its task."), CommitQuery),
    responses(
        (status = 200, description = "Stored.", body = ApplicationStatus),
        Invalid,
        Denied,
        (status = 404, description = "No follower has reported the Application."),
        (status = 409, description = "Its sync is automated, or the short id is not that of its commit."),
    ),
)]
pub async fn approve_commit(
    State(service): State<EntrypointService>,
    caller: Caller,
    Path(name): Path<String>,
    Query(CommitQuery { commit }): Query<CommitQuery>,
) -> Result<Json<ApplicationStatus>, HttpError> {
    caller.require_scope(Scope::Write)?;
    let (commit, definition) = commit.split_once('-').unwrap_or((&commit, ""));
    if commit.len() < MIN_COMMIT_DIGITS || !commit.bytes().all(|digit| digit.is_ascii_hexdigit()) {
        return Err(HttpError::invalid_parameter(
            "commit",
            "expected at least seven digits of a commit's id",
        ));
    }

    let records = &service.context.records;
    let listed = records
        .applications()
        .list_applications(&caller.tenant.name)
        .await?;
    let Some(mut status) = listed
        .into_iter()
        .find(|status| status.report.has_name(&name))
    else {
        return Err(HttpError::not_found(
            "no `marea follow --apps` has reported an Application of this name",
        ));
    };
    let report = &status.report;
    let (Ok(name), true) = (report.name.parse::<TaskName>(), report.is_manual) else {
        let detail =
            "the Application takes no approval, because its sync is automated or Marea skips it";
        return Err(HttpError::conflict("no-approval-needed", detail));
    };

    if !report.definition.starts_with(definition)
        || (report.has_moving_source && definition.is_empty())
    {
        let detail = format!(
            "the Application or one of its sources may have changed; check `marea status {name}`, and run `marea {}`",
            report.format_approval()
        );
        return Err(HttpError::conflict("other-commit", detail));
    }

    let was_shown = !report.commit.is_empty()
        && [&report.commit, &report.changed_by]
            .iter()
            .any(|id| id.starts_with(commit));
    if !was_shown && !is_commit_id(commit) {
        let detail = format!(
            "the Application shows commit {}; to release another one, give its full id",
            shorten_commit(&report.commit)
        );
        return Err(HttpError::conflict("other-commit", detail));
    }

    if report.definition.is_empty() {
        let detail = format!(
            "the follower cannot read the Application at present; see `marea status {name}`"
        );
        return Err(HttpError::conflict("other-commit", detail));
    }

    let approval = CommitApproval {
        commit: if was_shown { &report.commit } else { commit }.to_owned(),
        was_shown,
        definition: report.definition.clone(),
        actor: caller.actor.clone(),
    };
    records
        .applications()
        .put_commit_approval(&caller.tenant.name, &name, &approval)
        .await?;
    caller
        .record_change(records, "commit.approved", name.as_str(), &approval.commit)
        .await;
    status.approval = Some(approval);
    Ok(Json(status))
}

/// Remove an approval
///
/// The follower does this when it has used the approval. An approval of another commit stays.
#[utoipa::path(
    delete,
    path = "/applications/{name}/approval",
    tag = "tasks",
    operation_id = "remove_approval",
    params(("name" = String, Path, description = "Name of the Application's task."), CommitQuery),
    responses((status = 204, description = "The commit with this full id has no approval."), Invalid, Denied, (status = 404, description = "The name is not valid.")),
)]
pub async fn remove_approval(
    State(service): State<EntrypointService>,
    caller: Caller,
    Path(name): Path<TaskName>,
    Query(CommitQuery { commit }): Query<CommitQuery>,
) -> Result<StatusCode, HttpError> {
    caller.require_scope(Scope::Write)?;
    service
        .context
        .records
        .applications()
        .delete_commit_approval(&caller.tenant.name, &name, &commit)
        .await?;
    Ok(StatusCode::NO_CONTENT)
}
