//! The overview: the flow of work, tasks, contests, scaling, versions, and Marea's own services.

mod older_tasks;

use std::time::Duration;

use axum::{
    extract::{RawQuery, State},
    http::{HeaderMap, HeaderValue},
    response::{IntoResponse, Redirect, Response},
};
use client::{BoardSelection, Client, Contest, Error, ServiceWorkload, TaskFilter, TaskPage};
use contests::gate::ContestState;
use futures::{StreamExt as _, stream};
use jiff::Timestamp;
use maud::Html;
pub use older_tasks::OlderTasks;
use scaling::RecordedDecision;
use serde_json::Value;
use tokio::time::Instant;

use super::{ANNOUNCEMENT_HEADER, PAUSE_HEADER, escape_header, local_runs::VisibleRuns};
use crate::{
    ConsoleService,
    error::PageError,
    page::{self, OpenContest, Overview, Part, PartError, ScalingSteps, TaskCoverage},
    session::PageReader,
};

#[cfg(test)]
mod tests;

/// Longest time that the page waits for one part. Longer than the checks behind `/readyz`, which take up to 2 s.
const PART_TIMEOUT: Duration = Duration::from_millis(2_500);
/// Longest time that the page waits for older tasks. Less than [`PART_TIMEOUT`], so that the newest ones are shown.
const SEARCH_TIMEOUT: Duration = Duration::from_secs(2);
/// Number of the newest tasks that are counted.
const MAX_TASKS: usize = 100;
/// Period of the steps on the page.
const STEP_PERIOD: &str = "1h";
/// Maximum number of rules whose latest step is on the page.
const MAX_STEPS: usize = 5;
/// Name under which Marea's pipelines report it.
const OWN_SERVICE: &str = "marea";
/// Maximum number of concurrent requests for standings.
const MAX_CONCURRENT_REQUESTS: usize = 4;

/// Shows the overview. An address with a filter leads to the list of tasks.
pub async fn show_page(
    State(service): State<ConsoleService>,
    reader: PageReader,
    runs: VisibleRuns,
    RawQuery(query): RawQuery,
) -> Result<Response, PageError> {
    if let Some(query) = query.filter(|query| !query.is_empty()) {
        return Ok(Redirect::temporary(&format!("/tasks?{query}")).into_response());
    }
    // A reload shows the present states, for example after somebody has deleted a failed task.
    let overview = Box::pin(read_overview(
        &service,
        &reader.client,
        runs,
        Duration::ZERO,
    ))
    .await?;
    Ok(page::overview(&overview, reader.signed_in()).into_response())
}

/// Returns the live part of the page as a response to the script.
pub async fn show_changes(
    State(service): State<ConsoleService>,
    reader: PageReader,
    runs: VisibleRuns,
) -> Result<(HeaderMap, Html), PageError> {
    let overview = Box::pin(read_overview(
        &service,
        &reader.client,
        runs,
        older_tasks::MAX_AGE,
    ))
    .await?;

    let headers = [
        (PAUSE_HEADER, HeaderValue::from_static("5000")),
        (
            ANNOUNCEMENT_HEADER,
            escape_header(&page::announce_overview(&overview)),
        ),
    ];
    Ok((
        HeaderMap::from_iter(headers),
        page::overview_live(&overview),
    ))
}

/// Reads the content of the page. For older tasks that need attention, a search that began less than `max_age` ago is
/// recent enough.
async fn read_overview(
    service: &ConsoleService,
    client: &Client,
    runs: VisibleRuns,
    max_age: Duration,
) -> Result<Overview, PageError> {
    let everything = BoardSelection::default();
    let (flow, tasks, contests, scaling, versions, unresponsive_servers, own_workloads) = tokio::try_join!(
        read_part("system", client.get_flow(true)),
        read_part("tasks", read_tasks(client, &service.older_tasks, max_age)),
        read_part("contests", read_open_contests(client)),
        read_part("scaling", read_steps(client)),
        read_part("versions", client.versions(&everything)),
        async { Ok(read_unresponsive_servers(client).await) },
        async { Ok(read_own_workloads(client).await) },
    )?;

    let local_runs = runs.list().await;
    let task_coverage = tasks
        .as_ref()
        .map_or(TaskCoverage::All, |(_, coverage)| *coverage);

    Ok(Overview {
        flow,
        is_simulated: service.is_simulated,
        tasks: tasks.map(|(page, _)| page),
        task_coverage,
        contests,
        scaling,
        versions,
        unresponsive_servers,
        own_workloads,
        local_runs,
        now: Timestamp::now(),
    })
}

/// Reads one part of the page. The others are shown without it, unless the token was rejected.
async fn read_part<T>(
    name: &str,
    request: impl Future<Output = Result<T, Error>>,
) -> Result<Part<T>, PageError> {
    let error = match tokio::time::timeout(PART_TIMEOUT, Box::pin(request)).await {
        Ok(Ok(value)) => return Ok(Ok(value)),
        Ok(Err(error)) if error.status() == Some(401) => return Err(error.into()),
        Ok(Err(error)) => error,
        Err(_elapsed) => return Ok(Err(PartError::NotResponding)),
    };

    let cause = classify_error(&error);
    if cause == PartError::NotResponding {
        tracing::warn!(part = name, %error, "request to Marea's API failed");
    }
    Ok(Err(cause))
}

fn classify_error(error: &Error) -> PartError {
    match error.status() {
        Some(403) => PartError::NotPermitted,
        Some(404) => PartError::NotInstalled,
        _ => PartError::NotResponding,
    }
}

/// Reads the newest tasks, and older ones that need attention. Also returns how far the search for the older ones has
/// come. If it is slow, a later update of the page shows them.
async fn read_tasks(
    client: &Client,
    older: &OlderTasks,
    max_age: Duration,
) -> Result<(TaskPage, TaskCoverage), Error> {
    let search_end = Instant::now() + SEARCH_TIMEOUT;
    let mut page = client
        .list_tasks(TaskFilter::default(), None, MAX_TASKS)
        .await?;
    let (Some(newest), Some(_)) = (page.tasks.first(), &page.next) else {
        return Ok((page, TaskCoverage::All));
    };

    let found = older
        .find(client, &newest.tenant, max_age, search_end)
        .await;
    for task in found.tasks {
        if page.tasks.iter().all(|known| known.id != task.id) {
            page.tasks.push(task);
        }
    }

    Ok((page, found.coverage))
}

async fn read_open_contests(client: &Client) -> Result<Vec<OpenContest>, Error> {
    let contests = client
        .contests()
        .await?
        .into_iter()
        .filter(|contest| contest.state == ContestState::Open);
    Ok(stream::iter(contests.take(page::MAX_OPEN_CONTESTS))
        .map(|contest| read_open_contest(client, contest))
        .buffered(MAX_CONCURRENT_REQUESTS)
        .collect()
        .await)
}

async fn read_open_contest(client: &Client, contest: Contest) -> OpenContest {
    // A contest is listed even if its standings cannot be read.
    let top = page::MAX_LEADING_ROWS.to_string();
    let query = [("top", top.as_str())];
    let (defined, standings) = tokio::join!(
        client.contest_defined(&contest.name),
        client.standings(&contest.name, &query)
    );
    OpenContest {
        contest,
        definition: defined.ok().map(|(_, definition)| definition),
        standings: standings.map_err(|error| classify_error(&error)),
    }
}

/// Reads the scaling rules and their latest steps. The rules are shown even if the steps cannot be read.
async fn read_steps(client: &Client) -> Result<ScalingSteps, Error> {
    let (overview, decisions) = tokio::join!(
        client.scaling_rules(),
        client.recent_scaling_decisions(STEP_PERIOD)
    );
    let steps = decisions.ok().map(list_latest_steps);

    let overview = overview?;
    let file_errors = overview
        .problems
        .iter()
        .filter(|problem| problem.is_error())
        .count();
    Ok(ScalingSteps {
        rules: overview.rules,
        file_errors,
        steps,
    })
}

/// Returns the latest step of each rule, newest first.
fn list_latest_steps(decisions: Vec<RecordedDecision>) -> Vec<RecordedDecision> {
    let mut steps = Vec::<RecordedDecision>::new();
    for one in decisions
        .into_iter()
        .filter(|one| one.applied && one.decision.from != one.decision.to)
    {
        if steps.len() < MAX_STEPS && steps.iter().all(|known| known.rule != one.rule) {
            steps.push(one);
        }
    }
    steps
}

/// Returns the names of servers that do not respond, as `/readyz` lists them. The reasons may contain internal
/// addresses, so they are left out. Empty if the API's address has no such path.
async fn read_unresponsive_servers(client: &Client) -> Vec<String> {
    let Ok(Ok((_, report))) = tokio::time::timeout(PART_TIMEOUT, client.readiness()).await else {
        return vec![];
    };
    let report: Value = serde_json::from_str(&report).unwrap_or_default();
    report["not_ready"]
        .as_object()
        .into_iter()
        .flatten()
        .map(|(part, _)| part.clone())
        .collect()
}

/// Returns the workloads of Marea's own services. Empty if the reader's tenant does not run them, or nobody reports
/// them.
async fn read_own_workloads(client: &Client) -> Vec<ServiceWorkload> {
    let read = tokio::time::timeout(PART_TIMEOUT, client.service_versions(OWN_SERVICE)).await;
    read.ok()
        .and_then(Result::ok)
        .map(|service| service.workloads)
        .unwrap_or_default()
}
