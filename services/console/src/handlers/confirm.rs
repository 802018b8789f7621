//! Deletes and reverts tasks after a confirmation page. Also stops runs and approves canaries, which need none.

use axum::{
    Form,
    extract::{Path, Query},
    http::StatusCode,
    response::{IntoResponse as _, Redirect, Response},
};
use client::{DeletionOptions, RevisionOptions};
use maud::Html;
use serde::Deserialize;
use task_model::{OnFailure, Revision, api::ActKind};

use super::forms::{check_first, explain_failure, find_newer_revision, prepare_revision};
use crate::{
    account::Permission,
    error::PageError,
    page::{self, RevertPage},
    session::PageReader,
};

/// Query of the confirmation page for a deletion, and of its form.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct DeletionForm {
    prune_volumes: bool,
    /// Revision on the page, so that an outdated page cannot delete objects that it has not shown.
    revision: Option<Revision>,
}

impl From<DeletionForm> for DeletionOptions {
    fn from(form: DeletionForm) -> Self {
        Self {
            prune_cluster_wide: false,
            prune_volumes: form.prune_volumes,
            if_match: None,
            keep_objects: false,
        }
    }
}

pub async fn show_delete_form(
    reader: PageReader,
    Path(id): Path<String>,
    Query(asked): Query<DeletionForm>,
) -> Result<Html, PageError> {
    reader.require(Permission::Tasks)?;

    let options = DeletionOptions::from(asked);
    let task = reader.client.get_status(&id).await?;
    let plan = reader
        .client
        .plan_deletion(&task.id.to_string(), options)
        .await?;
    Ok(page::confirm_delete(
        &task,
        &plan,
        options.prune_volumes,
        reader.signed_in(),
    ))
}

pub async fn delete_task(
    reader: PageReader,
    Path(id): Path<String>,
    Query(asked): Query<DeletionForm>,
) -> Result<Redirect, PageError> {
    let client = prepare_revision(&reader.client, &id, asked.revision, &asked);
    let accepted = client.delete_task_with(&id, asked.into()).await?;
    Ok(Redirect::to(&format!("/tasks/{}", accepted.id)))
}

/// Query of the form that stops a run.
#[derive(Debug, Deserialize)]
pub struct StopQuery {
    /// Revision on the page, so that an outdated page cannot stop a later run.
    revision: Option<Revision>,
}

/// Needs no confirmation, because the finished pieces stay.
pub async fn stop_run(
    reader: PageReader,
    Path(id): Path<String>,
    Query(asked): Query<StopQuery>,
) -> Result<Redirect, PageError> {
    let task = reader.client.get_status(&id).await?;
    if asked
        .revision
        .is_some_and(|shown| shown != task.desired_revision)
    {
        return Err(PageError::refuse(
            412,
            "nothing was stopped, because somebody has started the run again meanwhile",
        ));
    }
    reader.client.stop_run(&task.id.to_string()).await?;
    Ok(Redirect::to(&format!("/tasks/{}", task.id)))
}

/// Fields of the form that approves a canary.
#[derive(Debug, Deserialize)]
pub struct ApprovalForm {
    /// Revision on the page, so that an outdated page cannot approve a newer one.
    revision: Revision,
}

pub async fn approve_canary(
    reader: PageReader,
    Path(id): Path<String>,
    Form(asked): Form<ApprovalForm>,
) -> Result<Redirect, PageError> {
    let task = reader.client.get_status(&id).await?.id.to_string();

    if let Err(error) = reader.client.approve_canary(&task, asked.revision).await {
        // After a second click, the revision may have left the step that takes approvals.
        let history = reader
            .client
            .get_history(&task, Some(asked.revision.saturating_add(1)), 1)
            .await?;
        let mut acts = history
            .revisions
            .iter()
            .filter(|entry| entry.revision == asked.revision)
            .flat_map(|entry| &entry.acts);
        if !error.has_code("no-canary")
            || !acts.any(|act| act.kind == ActKind::Approved && act.time.is_some())
        {
            return Err(error.into());
        }
    }

    Ok(Redirect::to(&format!("/tasks/{task}")))
}

/// Fields of the form that releases a commit.
#[derive(Debug, Deserialize)]
pub struct CommitForm {
    name: String,
    commit: String,
}

pub async fn approve_commit(
    reader: PageReader,
    Form(asked): Form<CommitForm>,
) -> Result<Redirect, PageError> {
    reader
        .client
        .approve_commit(&asked.name, &asked.commit)
        .await?;
    Ok(Redirect::to("/tasks#applications"))
}

#[derive(Debug, Deserialize)]
pub struct RevertQuery {
    to: Revision,
}

/// Fields of the confirmation form for a revert.
#[derive(Debug, Deserialize)]
pub struct RevertForm {
    to: Revision,
    /// Latest revision on the page.
    revision: Option<Revision>,
    on_failure: Option<OnFailure>,
    #[serde(default)]
    confirm_prune: bool,
    #[serde(default)]
    prune_volumes: bool,
    #[serde(default)]
    take_over: bool,
}

pub async fn show_revert_form(
    reader: PageReader,
    Path(id): Path<String>,
    Query(asked): Query<RevertQuery>,
) -> Result<Html, PageError> {
    reader.require(Permission::Tasks)?;

    let task = reader.client.get_status(&id).await?;
    // Fails for a revision that does not exist or was rejected.
    reader
        .client
        .get_rendered(&task.id.to_string(), Some(asked.to))
        .await?;

    let form = RevertPage {
        to: asked.to,
        latest: task.desired_revision,
        ..RevertPage::default()
    };
    Ok(page::confirm_revert(&task, &form, reader.signed_in()))
}

pub async fn revert_task(
    reader: PageReader,
    Path(id): Path<String>,
    Form(asked): Form<RevertForm>,
) -> Result<Response, PageError> {
    let client = prepare_revision(&reader.client, &id, asked.revision, &asked);
    let RevertForm {
        to,
        revision,
        on_failure,
        confirm_prune,
        prune_volumes,
        take_over,
    } = asked;
    let options = RevisionOptions {
        on_failure,
        confirm_prune,
        prune_volumes,
        take_over,
        ..RevisionOptions::default()
    };
    let mut form = RevertPage {
        to,
        options,
        ..RevertPage::default()
    };
    let mut status = StatusCode::UNPROCESSABLE_ENTITY;
    let mut newer = None;
    form.problems = check_first(client.plan_revert(&id, to, &form.options)).await;
    if form.problems.is_empty() {
        let error = match client.revert_task(&id, to, &form.options).await {
            Ok(accepted) => {
                return Ok(Redirect::to(&format!("/tasks/{}", accepted.id)).into_response());
            }
            Err(error) => error,
        };

        newer = find_newer_revision(&reader.client, &id, &error).await;
        if newer.is_some() {
            (status, form.outdated) = (StatusCode::CONFLICT, revision);
        } else {
            (status, form.problems) = explain_failure(error);
        }
    }

    let task = reader.client.get_status(&id).await?;
    form.latest = newer.or(revision).unwrap_or(task.desired_revision);
    Ok((
        status,
        page::confirm_revert(&task, &form, reader.signed_in()),
    )
        .into_response())
}
