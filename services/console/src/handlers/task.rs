//! One task.

use std::time::Duration;

use axum::{
    extract::{Path, Query},
    http::{HeaderMap, HeaderValue},
};
use client::{Client, ObjectPods};
use jiff::Timestamp;
use maud::Html;
use serde::Deserialize;
use task_model::{Revision, TaskStatus, api::HistoryEntry};
use tokio::time::timeout;

use super::{TableQuery, result::read_preview, run_outputs::read_run};
use crate::{
    error::PageError,
    page::{self, ObjectChoice, RevisionManifests, TaskDetails, Topology},
    session::PageReader,
};

/// Longest time that one request waits for a change.
pub(super) const LONG_POLL: Duration = Duration::from_secs(20);

/// Longest time that a page waits for pods, manifests, images and the followed repository. It is shown without them, too.
const DETAILS_TIMEOUT: Duration = Duration::from_millis(700);

pub async fn show_page(
    reader: PageReader,
    Path(id): Path<String>,
    Query(asked): Query<TaskQuery>,
) -> Result<Html, PageError> {
    let found = reader.client.get_status(&id).await;
    if found
        .as_ref()
        .is_err_and(|error| error.status() == Some(404))
    {
        let mut applications = reader.client.list_applications().await.unwrap_or_default();
        applications.retain(|status| status.report.has_name(&id));
        if let Some(own) = applications.first() {
            let list = page::TaskList {
                name: own.report.name.clone(),
                applications,
                ..Default::default()
            };
            return Ok(page::task_list(&list, Timestamp::now(), reader.signed_in()));
        }
    }

    let task = found?;
    let details = read_details(&reader.client, &task, TaskDetails::default()).await;
    Ok(page::task(
        &task,
        &details,
        &asked.object_choice(),
        Timestamp::now(),
        reader.signed_in(),
    ))
}

/// Reads the pods, and the run or the result of a task. Keeps the known pods if the cluster does not respond soon enough.
pub(super) async fn read_details(
    client: &Client,
    task: &TaskStatus,
    known: TaskDetails,
) -> TaskDetails {
    let id = task.id.to_string();
    let (pods, topology, run, history, follows) = tokio::join!(
        read_pods(client, task, DETAILS_TIMEOUT),
        read_new_topology(client, task, &known.topology, DETAILS_TIMEOUT),
        Box::pin(read_run(client, task)),
        read_newest_history(client, task, known.history),
        timeout(DETAILS_TIMEOUT, client.find_follow(&id)),
    );

    let pods = pods.unwrap_or(known.pods);
    let topology = topology.unwrap_or(known.topology);
    let follows = follows.ok().and_then(Result::ok).unwrap_or(known.follows);
    let mut application = None;
    if follows.as_ref().is_some_and(|follows| {
        !follows.report.apps.is_empty() && !follows.report.problem.is_empty()
    }) {
        let listed = timeout(DETAILS_TIMEOUT, client.list_applications())
            .await
            .ok()
            .and_then(Result::ok);
        application = listed.into_iter().flatten().find(|status| {
            status.report.name == task.name.as_str()
                && status.report.state == task_model::api::ApplicationState::Behind
        });
    }

    let result = if run.is_some() {
        None
    } else {
        read_preview(client, task).await
    };

    TaskDetails {
        pods,
        topology,
        result,
        run,
        is_simulated: client.is_simulated(),
        history,
        follows,
        application,
    }
}

/// Reads the connections between a task's objects. Returns `None` if the known ones are current, or if the manifests
/// cannot be read within `limit`.
pub(super) async fn read_new_topology(
    client: &Client,
    task: &TaskStatus,
    known: &Topology,
    limit: Duration,
) -> Option<Topology> {
    let revision = Topology::choose_revision(task)?;
    if task.objects.is_empty() || known.revision == Some(revision) {
        return None;
    }

    let rendered = timeout(
        limit,
        client.get_rendered(&task.id.to_string(), Some(revision)),
    )
    .await
    .ok()?
    .ok()?;
    Some(Topology::from_manifests(revision, &rendered))
}

/// Returns the newest revisions. Keeps the known ones if they are current, because each read takes all their objects.
async fn read_newest_history(
    client: &Client,
    task: &TaskStatus,
    known: Vec<HistoryEntry>,
) -> Vec<HistoryEntry> {
    let newest = task
        .revisions
        .iter()
        .take(page::MAX_REVISIONS)
        .map(|revision| (revision.revision, revision.state));
    // An approval changes only the step of the trial.
    if task.trial_step.is_none()
        && newest.eq(known.iter().map(|entry| (entry.revision, entry.state)))
    {
        return known;
    }

    let read = timeout(
        DETAILS_TIMEOUT,
        client.get_history(&task.id.to_string(), None, page::MAX_REVISIONS),
    )
    .await;
    read.ok()
        .and_then(Result::ok)
        .map_or(known, |page| page.revisions)
}

/// Returns the pods of a task's objects; `None` if the cluster does not respond within `limit`.
pub(super) async fn read_pods(
    client: &Client,
    task: &TaskStatus,
    limit: Duration,
) -> Option<Vec<ObjectPods>> {
    if !page::lists_pods(task) {
        return Some(vec![]);
    }
    let id = task.id.to_string();
    timeout(limit, client.get_pods(&id)).await.ok()?.ok()
}

/// Query of a task's page.
#[derive(Debug, Deserialize)]
pub struct TaskQuery {
    /// Version on the page.
    pub(super) after: Option<u64>,
    /// Objects that the page lists.
    objects: Option<String>,
    /// True if the page shows a run, which changes without a new version of the task.
    #[serde(default)]
    run: bool,
}

impl TaskQuery {
    pub(super) fn object_choice(&self) -> ObjectChoice {
        ObjectChoice(self.objects.clone())
    }
}

/// Returns the announcement for screen readers.
pub(super) fn announce_task(task: &TaskStatus) -> String {
    format!(
        "Task {} is {}, {}",
        task.name,
        task.state.as_str(),
        page::health_word(task.health)
    )
}

/// Waits for a change and returns only the live part, for a script without event stream.
pub async fn show_changes(
    reader: PageReader,
    Path(id): Path<String>,
    Query(asked): Query<TaskQuery>,
) -> Result<(HeaderMap, Html), PageError> {
    let is_running = asked.run && !reader.client.get_status(&id).await?.state.is_final();
    let task = if !is_running && let Some(after) = asked.after {
        reader.client.wait_for_status(&id, after, LONG_POLL).await?
    } else {
        reader.client.get_status(&id).await?
    };

    let headers = HeaderMap::from_iter([
        // Limits a page to about three updates per second.
        (
            super::PAUSE_HEADER,
            HeaderValue::from_static(if is_running { "1000" } else { "300" }),
        ),
        (super::VERSION_HEADER, HeaderValue::from(task.version)),
        (
            super::ANNOUNCEMENT_HEADER,
            super::escape_header(&announce_task(&task)),
        ),
    ]);

    let details = read_details(&reader.client, &task, TaskDetails::default()).await;
    Ok((
        headers,
        page::task_live(&task, &details, &asked.object_choice(), Timestamp::now()),
    ))
}

#[derive(Debug, Deserialize)]
pub struct RevisionQuery {
    revision: Option<Revision>,
    /// Number of the page, from 0.
    #[serde(default)]
    page: usize,
}

/// Shows source and rendered manifests side by side.
pub async fn show_manifests(
    reader: PageReader,
    Path(id): Path<String>,
    Query(which): Query<RevisionQuery>,
) -> Result<Html, PageError> {
    let task = reader.client.get_status(&id).await?;
    let (sources, rendered) = tokio::join!(
        reader.client.get_sources(&id, which.revision),
        reader.client.get_rendered(&id, which.revision)
    );

    // A delete has no source files, and a rejected revision is not rendered; the page says so.
    let sources = match (sources, &rendered) {
        (Err(error), Err(_)) => return Err(error.into()),
        (sources, _) => sources,
    };

    let shown = RevisionManifests {
        revision: which.revision.unwrap_or(task.desired_revision),
        sources: none_if_absent(sources)?.unwrap_or_default(),
        rendered: none_if_absent(rendered)?,
    };
    Ok(page::manifests(
        &task,
        &shown,
        which.page,
        reader.signed_in(),
    ))
}

/// Shows all revisions of a task.
pub async fn show_history(
    reader: PageReader,
    Path(id): Path<String>,
    Query(asked): Query<TableQuery>,
) -> Result<Html, PageError> {
    let task = reader.client.get_whole_status(&id).await?;

    let first = task
        .revisions
        .chunks(page::HISTORY_PAGE_SIZE)
        .take(asked.page.saturating_add(1))
        .next_back();
    let before = first
        .and_then(<[_]>::first)
        .map(|newest| newest.revision + 1);

    let history = reader
        .client
        .get_history(&task.id.to_string(), before, page::HISTORY_PAGE_SIZE)
        .await?;
    Ok(page::task_history(
        &task,
        &history.revisions,
        asked.page,
        Timestamp::now(),
        reader.signed_in(),
    ))
}

/// Returns `None` for a revision that has no source, or is not rendered.
pub(super) fn none_if_absent<T>(answer: Result<T, client::Error>) -> Result<Option<T>, PageError> {
    match answer {
        Ok(value) => Ok(Some(value)),
        Err(error) if matches!(error.status(), Some(404 | 409)) => Ok(None),
        Err(error) => Err(error.into()),
    }
}
