//! The audit of a contest.

use axum::{
    extract::{Path, Query},
    http::{HeaderMap, HeaderValue},
};
use jiff::Timestamp;
use maud::Html;

use super::{TableQuery, system::count_waiting_ballots};
use crate::{error::PageError, page, session::PageReader};

pub async fn show_page(
    reader: PageReader,
    Path(name): Path<String>,
    Query(asked): Query<TableQuery>,
) -> Result<Html, PageError> {
    let client = &reader.client;
    let (audit, waiting, contest) = tokio::join!(
        client.audit(&name),
        count_waiting_ballots(client),
        client.contest(&name)
    );
    Ok(page::audit(
        &audit?,
        waiting,
        contest.ok().as_ref(),
        asked.page,
        Timestamp::now(),
        reader.signed_in(),
    ))
}

/// Returns the live part of the page as a response to the script.
pub async fn show_changes(
    reader: PageReader,
    Path(name): Path<String>,
    Query(asked): Query<TableQuery>,
) -> Result<(HeaderMap, Html), PageError> {
    let (audit, waiting) = tokio::join!(
        reader.client.audit(&name),
        count_waiting_ballots(&reader.client)
    );
    let headers = HeaderMap::from_iter([(super::PAUSE_HEADER, HeaderValue::from_static("2000"))]);
    Ok((
        headers,
        page::audit_live(&audit?, waiting, asked.page, Timestamp::now()),
    ))
}
