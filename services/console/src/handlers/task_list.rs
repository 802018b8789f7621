//! The list of tasks.

use axum::{
    extract::Query,
    http::{HeaderMap, HeaderValue},
};
use client::TaskFilter;
use jiff::Timestamp;
use maud::Html;
use serde::Deserialize;
use task_model::State;

use crate::{
    error::PageError,
    page::{self, TaskList},
    session::PageReader,
};

/// Tasks per page.
const PAGE_SIZE: usize = 50;
/// Maximum number of requests for one page. Each searches 2,000 tasks.
const MAX_REQUESTS: usize = 25;

/// Query of the list. An unknown state selects all.
#[derive(Debug, Deserialize)]
pub struct ListQuery {
    #[serde(default)]
    state: String,
    #[serde(default)]
    name: String,
    cursor: Option<String>,
}

impl ListQuery {
    fn parsed_state(&self) -> Option<State> {
        State::TASK_STATES
            .into_iter()
            .find(|state| state.as_str() == self.state)
    }
}

async fn read_tasks(reader: &PageReader, asked: ListQuery) -> Result<TaskList, PageError> {
    let state = asked.parsed_state();
    let name = asked.name.trim().to_owned();
    let wanted = TaskFilter {
        state: state.map(State::as_str),
        name: Some(name.as_str()).filter(|name| !name.is_empty()),
    };
    let mut tasks = vec![];
    let mut next = asked.cursor.clone();
    for _ in 0..MAX_REQUESTS {
        let page = reader
            .client
            .list_tasks(wanted, next.as_deref(), PAGE_SIZE - tasks.len())
            .await?;
        tasks.extend(page.tasks);
        next = page.next;
        if next.is_none() || tasks.len() >= PAGE_SIZE {
            break;
        }
    }

    Ok(TaskList {
        tasks,
        applications: vec![],
        next,
        state,
        name,
        cursor: asked.cursor,
    })
}

pub async fn show_page(
    reader: PageReader,
    Query(asked): Query<ListQuery>,
) -> Result<Html, PageError> {
    let mut list = read_tasks(&reader, asked).await?;
    if list.state.is_none() && list.cursor.is_none() {
        // The tasks are shown even while `entrypoint` does not answer.
        let reading = tokio::time::timeout(
            std::time::Duration::from_secs(2),
            reader.client.list_applications(),
        );
        list.applications = reading.await.ok().and_then(Result::ok).unwrap_or_default();
        list.applications
            .retain(|status| status.report.name.contains(&list.name));
    }

    Ok(page::task_list(&list, Timestamp::now(), reader.signed_in()))
}

/// Returns the live part of the page as a response to the script.
pub async fn show_changes(
    reader: PageReader,
    Query(asked): Query<ListQuery>,
) -> Result<(HeaderMap, Html), PageError> {
    let list = read_tasks(&reader, asked).await?;
    // A search may read many tasks.
    let pause = if list.name.is_empty() && list.state.is_none() {
        "2000"
    } else {
        "15000"
    };
    let headers = HeaderMap::from_iter([(super::PAUSE_HEADER, HeaderValue::from_static(pause))]);
    Ok((headers, page::task_list_live(&list, Timestamp::now())))
}
