//! Differences between two revisions of a task.

use axum::extract::{Path, Query};
use maud::Html;
use serde::Deserialize;
use task_model::Revision;

use super::task::none_if_absent;
use crate::{
    error::PageError,
    page::{self, RevisionPair},
    session::PageReader,
};

/// Revisions to compare.
#[derive(Debug, Deserialize)]
pub struct DiffQuery {
    from: Revision,
    to: Revision,
}

pub async fn show_page(
    reader: PageReader,
    Path(id): Path<String>,
    Query(DiffQuery { from, to }): Query<DiffQuery>,
) -> Result<Html, PageError> {
    let client = &reader.client;
    let task = client.get_status(&id).await?;
    if let Some(missing) = [from, to]
        .into_iter()
        .find(|number| !(1..=task.desired_revision).contains(number))
    {
        let detail = format!(
            "revision {missing} not found; the latest is {}",
            task.desired_revision
        );
        return Err(PageError::refuse(404, detail));
    }

    let (old, new) = tokio::join!(
        client.get_rendered(&id, Some(from)),
        client.get_rendered(&id, Some(to))
    );
    let pair = RevisionPair {
        from,
        to,
        old: none_if_absent(old)?,
        new: none_if_absent(new)?,
    };
    Ok(page::revision_diff(&task, &pair, reader.signed_in()))
}
