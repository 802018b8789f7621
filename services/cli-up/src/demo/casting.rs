//! Casts ballots through the public interface. Each request has many, because the work per request and per batch would
//! otherwise keep a computer busy.

use std::time::Duration;

use client::Client;
use contests::{
    Definition,
    generate::{GeneratedLine, Generator},
    samples,
};
use serde_json::{Map, Value};
use tokio::time::{Instant, MissedTickBehavior, interval};
use uuid::Uuid;

/// Time between two requests for a contest.
const REQUEST_INTERVAL: Duration = Duration::from_millis(500);
/// Votes per request: 100 per second.
const VOTES_PER_REQUEST: usize = 50;
/// Scores per request: 30 per second.
const SCORES_PER_REQUEST: usize = 15;
/// Seed of the ballots, the same for every demo.
const SEED: u64 = 1;
/// Time after which casting stops, so that a forgotten demo does not fill the disk.
const MAX_DURATION: Duration = Duration::from_secs(30 * 60);
/// Time for which a request is repeated. Each ballot has an id, so that it counts once.
const RETRY_TIME: Duration = Duration::from_secs(10);

/// Casts ballots in both sample contests.
pub async fn run(client: &Client) {
    let client = client.clone().retry_for(RETRY_TIME);
    let bands = samples::bands();
    let olympics = samples::olympics();
    tokio::join!(
        cast_ballots(&client, &bands, VOTES_PER_REQUEST),
        cast_ballots(&client, &olympics, SCORES_PER_REQUEST)
    );
}

async fn cast_ballots(client: &Client, definition: &Definition, per_request: usize) {
    let mut ballots = generate_ballots(definition, Uuid::now_v7());
    let mut ticks = interval(REQUEST_INTERVAL);
    // After the computer slept, missed ballots are not made up for.
    ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
    let end = Instant::now() + MAX_DURATION;
    let mut is_logged = false;
    while ticks.tick().await < end {
        let request: Value = ballots.by_ref().take(per_request).collect();
        if let Err(error) = client
            .cast(&definition.name, request.to_string().into_bytes())
            .await
            && !std::mem::replace(&mut is_logged, true)
        {
            tracing::warn!(target: "marea", %error, "the demo could not cast ballots; further failures are not logged");
        }
    }
}

/// Returns an endless sequence of valid ballots, each with its own id.
fn generate_ballots(
    definition: &Definition,
    run: Uuid,
) -> impl Iterator<Item = Map<String, Value>> {
    Generator::new(definition, SEED, 0)
        .zip(0_u64..)
        .filter_map(move |(line, number)| {
            let GeneratedLine::Ballot(mut ballot) = line else {
                return None;
            };
            ballot.insert("id".to_owned(), format!("{run}.{number}").into());
            Some(ballot)
        })
}
