//! Follows the stream of standings, to find out when each vote became visible.

use std::time::Duration;

use anyhow::{Context, Result};
use serde::Deserialize;
use testkit::http;
use tokio::{sync::mpsc, time::Instant};
use tokio_util::task::AbortOnDropHandle;

#[derive(Deserialize)]
struct Standings {
    totals: Totals,
}

#[derive(Deserialize)]
struct Totals {
    counted: u64,
}

/// Client of one stream. Ends when it is dropped.
pub struct Follower {
    /// Number of counted votes in each event, with its arrival.
    events: mpsc::UnboundedReceiver<(u64, Instant)>,
    _reading: AbortOnDropHandle<Result<()>>,
}

impl Follower {
    /// Opens the stream of the tally that the page of the standings shows.
    pub async fn start(standings: &str) -> Result<Self> {
        let request = http()
            .get(format!("{standings}?tally=bands"))
            .header("accept", "text/event-stream");
        let mut response = request
            .timeout(Duration::from_hours(1))
            .send()
            .await?
            .error_for_status()?;

        let (sender, events) = mpsc::unbounded_channel();
        let reading = tokio::spawn(async move {
            let mut buffer = Vec::new();
            while let Some(chunk) = response.chunk().await? {
                buffer.extend_from_slice(&chunk);
                while let Some(end) = buffer.iter().position(|byte| *byte == b'\n') {
                    if let Some(data) = buffer[..end].strip_prefix(b"data:") {
                        sender.send((
                            serde_json::from_slice::<Standings>(data)?.totals.counted,
                            Instant::now(),
                        ))?;
                    }
                    buffer.drain(..=end);
                }
            }
            Ok(())
        });

        Ok(Self {
            events,
            _reading: AbortOnDropHandle::new(reading),
        })
    }

    /// Returns the milliseconds from each time in `due` until the standings showed that many further votes. `before` is
    /// their number before the first one.
    pub async fn measure_delays(
        mut self,
        before: u64,
        due: &[Instant],
        limit: Duration,
    ) -> Result<Vec<f64>> {
        let mut delays = Vec::with_capacity(due.len());
        while delays.len() < due.len() {
            let event = tokio::time::timeout(limit, self.events.recv())
                .await
                .ok()
                .flatten();
            let (counted, arrival) = event.context("the standings did not show all votes")?;

            let shown = usize::try_from(counted.saturating_sub(before))?;
            let new = due
                .get(delays.len()..shown)
                .context("the standings lost votes, or have too many")?;
            delays.extend(
                new.iter()
                    .map(|due| arrival.duration_since(*due).as_secs_f64() * 1e3),
            );
        }

        Ok(delays)
    }
}
