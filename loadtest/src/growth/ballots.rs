//! Ballots of the sample contest `bands`, cast as NDJSON.

#[cfg(test)]
mod tests;

use std::time::Duration;

use anyhow::{Result, bail, ensure};
use client::{CastAnswer, Client};
use futures::{StreamExt, TryStreamExt, stream};
use serde_json::Value;
use testkit::{http, until};

use super::data::{GrowingData, PROCESSING_TIMEOUT, READS};
use crate::contest::ballots;

/// Number of connections.
const CONNECTIONS: usize = 16;
/// Number of different ballots.
const DISTINCT_BALLOTS: usize = 10_000;
/// Pause before a request is repeated, as the server asks for in `Retry-After`.
const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// Accepted ballots.
pub struct CastBallots {
    /// Bodies of requests, which are sent in turn.
    bodies: Vec<String>,
    accepted: u64,
}

impl CastBallots {
    /// Generates ballots, and casts none yet.
    pub fn generate() -> Self {
        let bodies = ballots(DISTINCT_BALLOTS)
            .chunks(Self::STEP)
            .map(|lines| lines.join("\n"))
            .collect();
        Self {
            bodies,
            accepted: 0,
        }
    }
}

impl GrowingData for CastBallots {
    const ITEMS: &'static str = "ballots";
    const PROCESSED: &'static str = "counted";
    const STEP: usize = 1_000;
    const MIN_MEASURED: usize = 100_000;
    const MAX_WAITING: usize = 200_000;

    async fn add(&mut self, url: &str, count: usize) -> Result<()> {
        let client = http();
        let address = format!("{url}/votes");
        let casts = (0..count / Self::STEP).map(|number| {
            cast_ballots(&self.bodies[number % self.bodies.len()], |body: String| {
                let request = client
                    .post(&address)
                    .header("content-type", "application/x-ndjson")
                    .body(body);
                async move {
                    let response = request.send().await?;
                    anyhow::Ok((response.status().as_u16(), response.text().await?))
                }
            })
        });
        let requests = stream::iter(casts).buffer_unordered(CONNECTIONS);
        requests.try_collect::<()>().await?;
        self.accepted += count as u64;
        Ok(())
    }

    /// Fails if the standings do not reach exactly the number of accepted ballots.
    async fn wait_until_processed(&self, url: &str) -> Result<()> {
        let client = Client::new(url, None)?;
        let accepted = self.accepted;
        until("the standings", PROCESSING_TIMEOUT, || async {
            let standings = client
                .standings("bands", &[("tally", "bands"), ("top", "1")])
                .await;
            let counted = standings.map_err(|e| e.to_string())?.totals.counted;
            if counted == accepted {
                Ok(())
            } else {
                Err(format!("{counted} of {accepted} accepted ballots count"))
            }
        })
        .await
        .map_err(anyhow::Error::msg)
    }

    fn list_reads(&self, url: &str) -> Vec<(&'static str, Vec<String>)> {
        vec![(
            "GET standings",
            vec![format!("{url}/contests/bands/standings"); READS],
        )]
    }
}

/// Sends a request until all of its ballots are accepted. `send` returns the status and the body of the response.
async fn cast_ballots<F>(ballots: &str, send: impl Fn(String) -> F) -> Result<()>
where
    F: Future<Output = Result<(u16, String)>>,
{
    let mut body = ballots.to_owned();
    loop {
        let (status, response) = send(body.clone()).await?;
        if is_accepted(status, &response)? {
            return Ok(());
        }
        if let Some(request) = read_request_id(&response) {
            body = add_ids(ballots, &request);
        }
        tokio::time::sleep(RETRY_PAUSE).await;
    }
}

/// Returns true if all ballots of a request were accepted, and false if it must be repeated.
fn is_accepted(status: u16, response: &str) -> Result<bool> {
    match status {
        202 => {
            let accepted = serde_json::from_str::<CastAnswer>(response)?.accepted;
            ensure!(
                accepted == CastBallots::STEP as u64,
                "only {accepted} ballots were accepted: {response}"
            );
            Ok(true)
        }
        429 | 503 => Ok(false),
        _ => bail!("ballots were refused with status {status}: {response}"),
    }
}

/// Returns the id that the server gave to a request, if some of its ballots may count.
fn read_request_id(response: &str) -> Option<String> {
    let problem: Value = serde_json::from_str(response).ok()?;
    let ids = problem.get("ids")?;
    let first = ids.get("first").or_else(|| ids.get(0))?.as_str()?;
    Some(first.split_once('.')?.0.to_owned())
}

/// Adds the ids that the server gave to the ballots of a request. With them, no ballot counts twice.
fn add_ids(ballots: &str, request: &str) -> String {
    ballots
        .lines()
        .enumerate()
        .map(|(position, ballot)| {
            let start = format!(r#"{{"id":"{request}.{position}","#);
            ballot.replacen('{', &start, 1)
        })
        .collect::<Vec<_>>()
        .join("\n")
}
