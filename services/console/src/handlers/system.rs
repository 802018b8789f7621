//! The flow of work through Marea's own services, and the runbooks that it links to.

use std::time::Duration;

use axum::{
    extract::{Path, Query},
    http::{HeaderMap, HeaderValue},
};
use client::Client;
use maud::Html;
use system_report::api::FlowOrigin;

use super::{ANNOUNCEMENT_HEADER, PAUSE_HEADER, escape_header};
use crate::{
    error::PageError,
    page::{self, PeriodQuery},
    session::PageReader,
};

/// Longest time that the pages of a contest wait for the number of waiting ballots.
const BALLOTS_TIMEOUT: Duration = Duration::from_millis(700);
/// Pause between two updates in `marea up`. With the age of a measurement, it keeps the figures younger than 2 s.
const PROCESS_PAUSE_MILLIS: u32 = 900;
/// Pause between two updates on a cluster: half the time between two sets of queries.
const PROMETHEUS_PAUSE_MILLIS: u32 = 2_500;

pub async fn show_page(
    reader: PageReader,
    Query(asked): Query<PeriodQuery>,
) -> Result<Html, PageError> {
    Ok(page::system::render_page(
        &reader.client.get_flow(true).await?,
        asked.since.unwrap_or(page::system::LONGEST_PERIOD),
        reader.signed_in(),
    ))
}

/// Returns the live part of the page as a response to the script.
pub async fn show_changes(
    reader: PageReader,
    Query(asked): Query<PeriodQuery>,
) -> Result<(HeaderMap, Html), PageError> {
    let flow = reader.client.get_flow(true).await?;

    let pause = if flow.source == FlowOrigin::Process {
        PROCESS_PAUSE_MILLIS
    } else {
        PROMETHEUS_PAUSE_MILLIS
    };
    let headers = HeaderMap::from_iter([
        (PAUSE_HEADER, HeaderValue::from(pause)),
        (
            ANNOUNCEMENT_HEADER,
            escape_header(&page::system::announce_flow(&flow)),
        ),
    ]);

    Ok((
        headers,
        page::system::render_live(&flow, asked.since.unwrap_or(page::system::LONGEST_PERIOD)),
    ))
}

/// Shows a runbook. They are part of the public manual, so this needs no token.
pub async fn show_runbook(reader: PageReader, Path(name): Path<String>) -> Result<Html, PageError> {
    page::system::render_runbook(&name, reader.signed_in())
        .ok_or_else(|| PageError::refuse(404, "no runbook has this name"))
}

/// Returns the number of ballots of all contests that wait in the queues, if it is known.
pub(super) async fn count_waiting_ballots(client: &Client) -> Option<u64> {
    tokio::time::timeout(BALLOTS_TIMEOUT, client.get_ballot_flow())
        .await
        .ok()?
        .ok()?
        .waiting
}
