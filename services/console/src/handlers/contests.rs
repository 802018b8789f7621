//! The list of contests.

use std::time::Duration;

use axum::{
    extract::Query,
    http::{HeaderMap, HeaderValue},
};
use client::Contest;
use contests::gate::ContestState;
use futures::{StreamExt as _, stream};
use maud::Html;

use super::TableQuery;
use crate::{
    error::PageError,
    page::{self, CONTESTS_PER_PAGE, ContestList, ListedContest, TablePage},
    session::PageReader,
};

/// Maximum number of concurrent requests for standings.
const MAX_CONCURRENT_REQUESTS: usize = 8;
/// Time that the list waits for the problems of contest files.
const PROBLEMS_TIMEOUT: Duration = Duration::from_secs(2);

async fn read_contests(reader: &PageReader, number: usize) -> Result<ContestList, PageError> {
    let mut contests = reader.client.contests().await?;
    // Stable, so contests in the same state keep their order.
    contests.sort_by_key(|contest| place_of(contest.state));
    let page = TablePage::new(number, CONTESTS_PER_PAGE, contests.len());

    let shown = page.select(&contests).to_vec();
    let listed: Vec<_> = stream::iter(shown)
        .map(|contest: Contest| async move {
            // A contest is listed even if its standings cannot be read.
            let standings = reader
                .client
                .standings(&contest.name, &[("top", "2")])
                .await
                .ok();
            ListedContest { contest, standings }
        })
        .buffered(MAX_CONCURRENT_REQUESTS)
        .collect()
        .await;

    // Only administrators may read them, and only while ingest answers.
    let file_problems =
        tokio::time::timeout(PROBLEMS_TIMEOUT, reader.client.list_file_problems()).await;
    let file_problems = file_problems.ok().and_then(Result::ok).unwrap_or_default();

    Ok(ContestList {
        listed,
        page,
        file_problems,
    })
}

/// Returns the place of a state in the list.
fn place_of(state: ContestState) -> u8 {
    match state {
        ContestState::Open => 0,
        ContestState::Upcoming => 1,
        ContestState::Closed => 2,
        ContestState::Withdrawn => 3,
    }
}

pub async fn show_page(
    reader: PageReader,
    Query(asked): Query<TableQuery>,
) -> Result<Html, PageError> {
    Ok(page::contests(
        &read_contests(&reader, asked.page).await?,
        reader.signed_in(),
    ))
}

/// Returns the live part of the page as a response to the script.
pub async fn show_changes(
    reader: PageReader,
    Query(asked): Query<TableQuery>,
) -> Result<(HeaderMap, Html), PageError> {
    let list = read_contests(&reader, asked.page).await?;
    let headers = HeaderMap::from_iter([(super::PAUSE_HEADER, HeaderValue::from_static("2000"))]);
    Ok((headers, page::contests_live(&list)))
}
