//! Server-sent events with the standings of one contest.

use std::time::Duration;

use axum::{
    extract::{Path, Query, State},
    http::HeaderMap,
    response::Response,
};
use client::{Client, Lines};
use contests::{Definition, standings::StandingsWithHistory};
use futures::future::OptionFuture;
use maud::Html;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::{
    MIN_EVENT_INTERVAL, change_event,
    contest::{ContestQuery, hash_live_part, open_standings},
    system::count_waiting_ballots,
};
use crate::{
    ConsoleService,
    error::PageError,
    page::{self, ContestLayout, ContestPage, Period},
    session::PageReader,
};

/// Time after which the number of waiting ballots is read again. It grows while the standings do not change.
const RECOUNT_INTERVAL: Duration = Duration::from_secs(2);

/// State of a stream.
struct StandingsStream {
    client: Client,
    lines: Lines,
    stopping: CancellationToken,
    definition: Definition,
    layout: ContestLayout,
    period: Option<Period>,
    /// Version of the live part that the browser has.
    known: Option<String>,
    /// Earliest time of the next event.
    next_event_at: Instant,
    /// Latest standings that were received and not sent yet.
    latest: Option<String>,
    /// Standings on the page if ballots may wait, with the time at which these are counted again.
    unsettled: Option<(Instant, String)>,
}

/// Change of the page: its live part, the version of that part, and the announcement.
struct PageChange {
    live: Html,
    version: String,
    announcement: String,
}

/// Sends an event `change` for every change. Its id is the version of the live part; its data is the live part of the
/// page and the announcement.
pub async fn stream_changes(
    State(service): State<ConsoleService>,
    reader: PageReader,
    Path(name): Path<String>,
    Query(asked): Query<ContestQuery>,
    headers: HeaderMap,
) -> Result<Response, PageError> {
    let client = service.choose_client(&reader, asked.layout());
    let (_, definition) = client.contest_defined(&name).await?;
    let lines = open_standings(&client, &name).await?;

    let last = headers
        .get("last-event-id")
        .and_then(|v| v.to_str().ok())
        .map(str::to_owned);
    let stream = StandingsStream {
        client,
        lines,
        stopping: service.stopping,
        definition,
        layout: asked.layout(),
        period: asked.since,
        known: last.or(asked.after),
        next_event_at: Instant::now(),
        latest: None,
        unsettled: None,
    };

    Ok(bootstrap::http::stream_events(
        stream,
        |mut stream| async move {
            let change = stream.wait_for_change().await?;
            Some((
                change_event(change.version, &change.live, &change.announcement),
                stream,
            ))
        },
    ))
}

impl StandingsStream {
    /// Waits for the next change. `None` ends the stream, and the browser reconnects.
    async fn wait_for_change(&mut self) -> Option<PageChange> {
        loop {
            self.receive_latest().await?;
            let text = self.latest.take()?;
            let mut shown = self
                .add_definition(serde_json::from_str(&text).ok()?)
                .await?;

            self.unsettled = shown
                .shows_waiting()
                .then(|| (Instant::now() + RECOUNT_INTERVAL, text));
            if shown.shows_waiting() {
                shown.waiting = count_waiting_ballots(&self.client).await;
            }

            let live = page::contest_live(&shown);
            let version = hash_live_part(&live);
            if self.known.as_ref() != Some(&version) {
                self.known = Some(version.clone());
                self.next_event_at = Instant::now() + MIN_EVENT_INTERVAL;
                return Some(PageChange {
                    live,
                    version,
                    announcement: page::announce_contest(&shown),
                });
            }
        }
    }

    /// Adds the definition of the standings, and reads it again after a change.
    async fn add_definition(&mut self, read: StandingsWithHistory) -> Option<ContestPage> {
        let StandingsWithHistory {
            standings, history, ..
        } = read;
        if standings.revision != self.definition.revision() {
            (_, self.definition) = self.client.contest_defined(&standings.contest).await.ok()?;
        }
        Some(ContestPage {
            definition: self.definition.clone(),
            standings,
            history,
            waiting: None,
            layout: self.layout,
            period: self.period,
        })
    }

    /// Waits until there are standings and the next event is due. Keeps only the latest standings.
    async fn receive_latest(&mut self) -> Option<()> {
        loop {
            let recount_at = if self.latest.is_none() {
                self.unsettled.as_ref().map(|(at, _)| *at)
            } else {
                None
            };

            tokio::select! {
                Some(()) = OptionFuture::from(recount_at.map(tokio::time::sleep_until)) => {
                    self.latest = self.unsettled.take().map(|(_, standings)| standings);
                }
                () = self.stopping.cancelled() => return None,
                () = tokio::time::sleep_until(self.next_event_at), if self.latest.is_some() => return Some(()),
                line = self.lines.next() => {
                    let line = line.ok()??;
                    if let Some(data) = line.strip_prefix("data:") {
                        self.latest = Some(data.to_owned());
                    }
                }
            }
        }
    }
}
