//! Streams of standings: one event per change.

use std::{collections::HashMap, sync::Arc, time::Duration};

use axum::{
    http::{HeaderValue, StatusCode},
    response::Response,
};
use bootstrap::{Access, TOKEN_CHECK_INTERVAL, http::stream_encoded_events};
use parking_lot::Mutex;
use tokio::{
    sync::watch,
    time::{Instant, sleep, sleep_until},
};
use tokio_util::sync::CancellationToken;

use super::{EncodedStandings, StandingsCache, StandingsRequest};
use crate::http::access::find_readable;

/// Shortest interval of checks for changes.
const CHECK_PAUSE: Duration = Duration::from_millis(25);
/// Number of checks between two small rounds of counting.
const CHECKS_PER_WRITE: u32 = 3;
/// Pause after a change, as a multiple of the time taken to make the standings. A tally with thousands of rows that
/// changes with every ballot then takes less than a tenth of a core.
const PAUSE_FACTOR: u32 = 12;
/// Maximum pause if one part is streamed. The pause depends on elapsed time, not CPU time. On a busy machine, that can
/// be long although little was computed.
const MAX_PAUSE: Duration = Duration::from_secs(1);
/// Maximum pause for any number of streamed parts.
const MAX_SHARED_PAUSE: Duration = Duration::from_secs(5);
/// Pause while a store does not answer, and between two checks of a stream that checks on its own.
const SLOW_CHECK_PAUSE: Duration = Duration::from_secs(1);
/// Maximum number of parts that have a shared task. Each task encodes its part at every change, for all streams of that
/// part. Streams of further parts check once per second on their own, like a client that polls.
const MAX_SHARED_PARTS: usize = 256;
/// Maximum size of the parts that are streamed from shared tasks, in bytes.
const MAX_SHARED_BYTES: usize = 16 << 20;

/// Streamed parts. One task per part checks for changes, for all its streams.
pub struct SharedStreams {
    cache: Arc<StandingsCache>,
    access: Access,
    /// Interval of checks for changes.
    check_pause: Duration,
    /// Ends all streams.
    stopping: CancellationToken,
    by_request: Mutex<HashMap<StandingsRequest, Arc<StandingsSender>>>,
}

type StandingsSender = watch::Sender<Arc<EncodedStandings>>;

struct StandingsStream {
    streams: Arc<SharedStreams>,
    request: StandingsRequest,
    /// Changes from the shared task. `None` if this stream checks on its own.
    shared: Option<watch::Receiver<Arc<EncodedStandings>>>,
    /// Tag of the last standings that were sent.
    sent: Option<String>,
    token: Option<HeaderValue>,
    /// Time of the last check of the token.
    token_checked: Instant,
}

/// Returns a stream of the requested standings, starting with `first`.
pub(super) fn stream_standings(
    streams: Arc<SharedStreams>,
    request: StandingsRequest,
    first: Arc<EncodedStandings>,
    token: Option<HeaderValue>,
) -> Response {
    let shared = streams.subscribe_to_standings(&request, first);
    let stream = StandingsStream {
        streams,
        request,
        shared,
        sent: None,
        token,
        token_checked: Instant::now(),
    };
    stream_encoded_events(stream, |mut stream| async move {
        let body = stream.wait_for_next().await?;
        Some((body.event.clone(), stream))
    })
}

impl StandingsStream {
    /// Returns the next standings to send. A slow client gets only the newest ones. `None` ends the stream: the process
    /// stops, the contest no longer exists, or the token may no longer read it.
    async fn wait_for_next(&mut self) -> Option<Arc<EncodedStandings>> {
        loop {
            let newest = match &mut self.shared {
                Some(standings) => Some(standings.borrow_and_update().clone()),
                None => match self.streams.cache.encode_standings(&self.request).await {
                    Ok(body) => Some(body),
                    Err(error) if error.status() == StatusCode::SERVICE_UNAVAILABLE => None,
                    Err(_) => return None,
                },
            };

            if self.token.is_some() && self.token_checked.elapsed() >= TOKEN_CHECK_INTERVAL {
                self.check_token().await?;
                self.token_checked = Instant::now();
            }

            if let Some(body) = newest.filter(|body| self.sent.as_ref() != Some(&body.tag)) {
                self.sent = Some(body.tag.clone());
                return Some(body);
            }

            let next_token_check = self.token_checked + TOKEN_CHECK_INTERVAL;
            let has_token = self.token.is_some();
            let stopping = self.streams.stopping.clone();
            tokio::select! {
                () = stopping.cancelled() => return None,
                changed = self.wait_for_change() => changed?,
                () = sleep_until(next_token_check), if has_token => {}
            }
        }
    }

    /// Returns `None` if the token has lost the role with which the stream began.
    async fn check_token(&self) -> Option<()> {
        let header = self.token.as_ref()?.to_str().ok()?;
        let caller = self.streams.access.authenticate(Some(header)).await;
        let caller = caller
            .inspect_err(|error| tracing::debug!(%error, "token not accepted; ending a stream"))
            .ok()?;
        caller.require_contest_reader().ok()?;

        let definitions = &self.streams.cache.reader.definitions;
        match find_readable(definitions, &caller, &self.request.contest).await {
            Ok((_, role)) => (role == self.request.role).then_some(()),
            // No new standings can be made meanwhile, either.
            Err(error) => (error.status() == StatusCode::SERVICE_UNAVAILABLE).then_some(()),
        }
    }

    async fn wait_for_change(&mut self) -> Option<()> {
        match &mut self.shared {
            Some(standings) => standings.changed().await.ok(),
            None => {
                sleep(SLOW_CHECK_PAUSE).await;
                Some(())
            }
        }
    }
}

/// Returns the pause after standings that took `took` to make, while this many parts are streamed.
fn pause_after(took: Duration, parts: u32) -> Duration {
    let alone = took.saturating_mul(PAUSE_FACTOR).min(MAX_PAUSE);
    alone
        .saturating_mul(parts)
        .clamp(CHECK_PAUSE, MAX_SHARED_PAUSE)
}

impl SharedStreams {
    /// `write_interval` is that of the log, between whose writes the counters do not change.
    pub(crate) fn new(
        cache: &Arc<StandingsCache>,
        access: &Access,
        write_interval: Duration,
        stopping: &CancellationToken,
    ) -> Self {
        let check_pause = CHECK_PAUSE.max(write_interval / CHECKS_PER_WRITE);
        Self {
            cache: cache.clone(),
            access: access.clone(),
            check_pause,
            stopping: stopping.clone(),
            by_request: Mutex::default(),
        }
    }

    /// Subscribes to a part's standings, and starts the shared task if needed. Returns `None` if too many other parts
    /// are streamed.
    fn subscribe_to_standings(
        self: &Arc<Self>,
        request: &StandingsRequest,
        first: Arc<EncodedStandings>,
    ) -> Option<watch::Receiver<Arc<EncodedStandings>>> {
        let mut streamed = self.by_request.lock();
        if let Some(sender) = streamed.get(request) {
            return Some(sender.subscribe());
        }

        let total: usize = streamed.values().map(|one| one.borrow().event.len()).sum();
        if streamed.len() >= MAX_SHARED_PARTS || total + first.event.len() > MAX_SHARED_BYTES {
            return None;
        }

        let (sender, standings) = watch::channel(first);
        let sender = Arc::new(sender);
        streamed.insert(request.clone(), sender.clone());
        tokio::spawn(self.clone().update_shared_part(request.clone(), sender));
        Some(standings)
    }

    /// Returns how many parts are streamed. `None` if this one has no streams left; it is removed then.
    fn count_streamed_parts(
        &self,
        request: &StandingsRequest,
        sender: &StandingsSender,
    ) -> Option<u32> {
        // New streams need the same lock, so none can start meanwhile.
        let mut streamed = self.by_request.lock();
        if sender.is_closed() {
            streamed.remove(request);
            return None;
        }
        Some(u32::try_from(streamed.len()).unwrap_or(u32::MAX))
    }

    async fn update_shared_part(
        self: Arc<Self>,
        request: StandingsRequest,
        sender: Arc<StandingsSender>,
    ) {
        let mut pause = CHECK_PAUSE;
        loop {
            tokio::select! {
                () = self.stopping.cancelled() => break,
                () = sender.closed() => {}
                () = sleep(pause.max(self.check_pause)) => {}
            }

            let Some(parts) = self.count_streamed_parts(&request, &sender) else {
                return;
            };
            match self.cache.encode_standings(&request).await {
                Ok(body) => {
                    sender.send_if_modified(|known| {
                        let is_new = !Arc::ptr_eq(known, &body);
                        let changed = known.tag != body.tag;
                        pause = if is_new {
                            pause_after(body.took, parts)
                        } else {
                            CHECK_PAUSE
                        };
                        *known = body;
                        changed
                    });
                }
                // Keeps the streams open. Otherwise all clients would reconnect at once.
                Err(error) if error.status() == StatusCode::SERVICE_UNAVAILABLE => {
                    sleep(SLOW_CHECK_PAUSE).await
                }
                Err(_) => break,
            }
        }

        self.by_request.lock().remove(&request);
    }
}

#[cfg(test)]
mod tests;
