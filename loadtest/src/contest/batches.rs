//! Creates batches like ingest does, to fill queues.

use std::sync::Arc;

use anyhow::{Context, Result};
use bytes::Bytes;
use contests::{
    Definition,
    batch::{BatchHeader, EVENT_TYPE, append_single_ballot},
};
use futures::{StreamExt, TryStreamExt, stream};
use jiff::Timestamp;
use messaging::{Bus, Message, Route, topology::VOTES};
use uuid::Uuid;

/// Ballots per batch: about as many as ingest collects with 256 connections.
pub const BALLOTS: usize = 100;
/// Number of queues, as in ingest.
const QUEUES: usize = 4;
/// Maximum number of concurrent publishes.
const CONCURRENT_PUBLISHES: usize = 32;

/// Creates batches of different ballots, each with an id of its own.
pub fn create_batches(
    definition: &Definition,
    ballots: &[String],
    count: usize,
) -> Result<Vec<Bytes>> {
    let producer = Uuid::now_v7();
    let mut batches = Vec::with_capacity(count);
    for number in 0..count {
        let mut segments = Vec::new();
        for at in 0..BALLOTS {
            let json = ballots[(number * BALLOTS + at) % ballots.len()].as_bytes();
            let ballot = definition
                .parse_ballot(json, None)
                .map_err(|error| anyhow::anyhow!("{error:?}"))?;
            append_single_ballot(&mut segments, "", Uuid::now_v7(), &ballot);
        }

        let batch = header(definition, producer, number)?.encode(&segments);
        batches.push(batch.into());
    }

    Ok(batches)
}

fn header(definition: &Definition, producer: Uuid, at: usize) -> Result<BatchHeader> {
    let number = at as u64 + 1;
    Ok(BatchHeader {
        batch: Uuid::now_v7(),
        contest: definition.name.clone(),
        kind: definition.kind,
        revision: definition.revision(),
        words: vec![],
        producer,
        number,
        ballots: u32::try_from(BALLOTS)?,
        cumulative: number * BALLOTS as u64,
        confirmed: number - 1,
        last: false,
        time: Timestamp::from_millisecond(Timestamp::now().as_millisecond())?,
        fields: definition.field_headers(),
    })
}

/// Publishes the batches, and waits for every confirm.
pub async fn publish_batches(
    bus: &dyn Bus,
    definition: &Definition,
    batches: &[Bytes],
) -> Result<()> {
    let key: Arc<str> = format!("votes.{}", definition.name).into();
    let publishes = batches.iter().enumerate().map(|(index, body)| {
        let key = key.clone();
        let body = body.clone();
        async move {
            let id = Uuid::now_v7().to_string();
            let message = Message::binary(EVENT_TYPE, id, "contests/bands", Timestamp::now(), body);
            let route = Route::Ballots {
                key,
                group: &VOTES,
                index: index % QUEUES,
            };
            bus.publish(&route, message).await.context("publish")
        }
    });

    stream::iter(publishes)
        .buffer_unordered(CONCURRENT_PUBLISHES)
        .try_collect()
        .await
}
