//! Deletes and reverts tasks after a confirmation page. Also stops runs and approves canaries, which need none.

use axum::{
    Form,
    extract::{Path, Query},
    response::Redirect,
};
use client::{DeletionOptions, RevisionOptions};
use maud::Html;
use serde::Deserialize;
use task_model::{OnFailure, Revision};

use crate::{error::PageError, page, session::PageReader};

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
            if_match: form.revision,
            keep_objects: false,
        }
    }
}

pub async fn show_delete_form(
    reader: PageReader,
    Path(id): Path<String>,
    Query(asked): Query<DeletionForm>,
) -> Result<Html, PageError> {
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
    let accepted = reader.client.delete_task_with(&id, asked.into()).await?;
    Ok(Redirect::to(&format!("/tasks/{}", accepted.id)))
}

/// Needs no confirmation, because the finished pieces stay.
pub async fn stop_run(reader: PageReader, Path(id): Path<String>) -> Result<Redirect, PageError> {
    let task = reader.client.get_status(&id).await?;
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
    let accepted = reader.client.approve_canary(&id, asked.revision).await?;
    Ok(Redirect::to(&format!("/tasks/{}", accepted.id)))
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
    let task = reader.client.get_status(&id).await?;
    Ok(page::confirm_revert(&task, asked.to, reader.signed_in()))
}

pub async fn revert_task(
    reader: PageReader,
    Path(id): Path<String>,
    Form(asked): Form<RevertForm>,
) -> Result<Redirect, PageError> {
    let RevertForm {
        to,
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
    let accepted = reader.client.revert_task(&id, to, &options).await?;
    Ok(Redirect::to(&format!("/tasks/{}", accepted.id)))
}
