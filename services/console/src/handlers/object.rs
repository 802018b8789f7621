//! One object of a task, as the cluster has it.

use axum::extract::{Path, Query};
use jiff::Timestamp;
use maud::Html;
use serde::Deserialize;

use crate::{error::PageError, page, session::PageReader};

#[derive(Debug, Deserialize)]
pub struct ObjectQuery {
    /// `Kind/name`.
    object: String,
    namespace: Option<String>,
}

pub async fn show_page(
    reader: PageReader,
    Path(id): Path<String>,
    Query(asked): Query<ObjectQuery>,
) -> Result<Html, PageError> {
    let task = reader.client.get_status(&id).await?;
    let live = reader
        .client
        .get_live_object(
            &task.id.to_string(),
            &asked.object,
            asked.namespace.as_deref(),
        )
        .await?;

    Ok(page::render_live_object(
        &task,
        &live,
        Timestamp::now(),
        reader.signed_in(),
    ))
}
