//! Measures many ballots per request: NDJSON and a gRPC stream, with 1,000 ballots per request or message.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use futures::{StreamExt, future::try_join_all, stream};
use ingest::proto::{Ballot, CastRequest, Value, ingest_client::IngestClient, value};
use tonic::transport::Channel;

use crate::{
    contest::{Cores, Servers, ballots, memory, write},
    report::{NO_GOAL, Row},
    wrk,
};

/// Ballots per request or message.
const BALLOTS_PER_REQUEST: usize = 1_000;
/// Number of connections.
const CONNECTIONS: u32 = 16;
/// Minimum ballots per second.
const MIN_RATE: f64 = 500_000.0;

/// Measures both with a single broker node.
pub async fn measure(seconds: u32) -> Result<Vec<Row>> {
    let servers = Servers::start(1).await?;
    let ingest = servers.start_ingest().await?;
    let pid = ingest.process.pid().context("ingest ended")?;

    let list = servers.folder.path().join("votes.ndjson");
    let ballots = ballots(BALLOTS_PER_REQUEST);
    write(&list, &ballots)?;

    let before = Cores::now(pid);
    let run = wrk::Run {
        script: "lines.lua",
        input: ("BALLOTS", &list),
        connections: CONNECTIONS,
        seconds,
    };
    let load = wrk::run(&ingest.url, &run).await?;
    let accepted = (load.requests - load.failed.min(load.requests)) * BALLOTS_PER_REQUEST as u64;
    let cores = Cores::now(pid).per_thousand(before, accepted);
    let lines = result_row(
        "NDJSON of 1,000 votes a request",
        load.rate() * BALLOTS_PER_REQUEST as f64,
        &cores,
        load.p99 as f64 / 1e3,
    );

    let before = Cores::now(pid);
    let streamed = run_streams(&ingest.url, &ballots, seconds).await?;
    let cores = Cores::now(pid).per_thousand(before, streamed.accepted);
    let grpc = result_row(
        "gRPC stream, 1,000 votes a message",
        streamed.rate,
        &cores,
        streamed.p99,
    );

    let memory = memory("ingest under NDJSON and streams".into(), pid)?;
    Ok(vec![lines, grpc, memory])
}

fn result_row(what: &str, rate: f64, cores: &str, p99: f64) -> Row {
    Row {
        what: format!("{what}, one broker node"),
        ours: format!("{rate:.0} ballots/s, p99 {p99:.1} ms, {cores}"),
        bare: NO_GOAL.into(),
        ratio: NO_GOAL.into(),
        goal: "≥ 500,000/s",
        met: rate >= MIN_RATE,
    }
}

struct StreamResult {
    rate: f64,
    accepted: u64,
    p99: f64,
}

/// Sends messages on several connections, one stream each. Every message is acknowledged.
async fn run_streams(url: &str, ballots: &[String], seconds: u32) -> Result<StreamResult> {
    let message = create_message(ballots)?;
    let began = Instant::now();
    let time = Duration::from_secs(seconds.into());
    let streams = (0..CONNECTIONS / 4).map(|_| run_stream(url, &message, began + time));
    let all_replies = try_join_all(streams).await?;
    let accepted: u64 = all_replies.iter().map(|replies| replies.accepted).sum();
    let mut millis: Vec<f64> = all_replies
        .into_iter()
        .flat_map(|replies| replies.millis)
        .collect();
    let p99 = crate::report::percentile(&mut millis, 99.0);
    Ok(StreamResult {
        rate: accepted as f64 / began.elapsed().as_secs_f64(),
        accepted,
        p99,
    })
}

/// Replies on one stream.
struct StreamReplies {
    /// Number of acknowledged ballots.
    accepted: u64,
    /// Milliseconds between acknowledgements.
    millis: Vec<f64>,
}

async fn run_stream(url: &str, message: &CastRequest, until: Instant) -> Result<StreamReplies> {
    let channel = Channel::from_shared(url.to_owned())?.connect().await?;
    let message = message.clone();
    let messages = stream::repeat_with(move || message.clone());
    let messages = messages.take_while(move |_| futures::future::ready(Instant::now() < until));
    let mut replies = IngestClient::new(channel)
        .cast_stream(messages)
        .await?
        .into_inner();

    let mut accepted = 0;
    let mut millis = vec![];
    let mut last = Instant::now();
    while let Some(reply) = replies.message().await? {
        ensure!(
            reply.rejections == 0,
            "{} ballots were rejected",
            reply.rejections
        );
        accepted += u64::from(reply.accepted);
        millis.push(last.elapsed().as_secs_f64() * 1e3);
        last = Instant::now();
    }

    Ok(StreamReplies { accepted, millis })
}

/// Returns the message that casts these ballots into the sample contest.
pub fn create_message(ballots: &[String]) -> Result<CastRequest> {
    let definition = contests::samples::bands();
    let fields: Vec<String> = definition
        .fields
        .iter()
        .map(|field| field.name.clone())
        .collect();
    let ballots = ballots
        .iter()
        .map(|json| parse_ballot(json, &fields))
        .collect::<Result<_>>()?;
    Ok(CastRequest {
        contest: definition.name,
        fields,
        voter: String::new(),
        ballots,
    })
}

fn parse_ballot(json: &str, fields: &[String]) -> Result<Ballot> {
    let object: serde_json::Value = serde_json::from_str(json)?;
    let values = fields.iter().map(|field| Value {
        value: match &object[field] {
            serde_json::Value::String(text) => Some(value::Value::Text(text.clone())),
            other => other.as_i64().map(value::Value::Integer),
        },
    });
    Ok(Ballot {
        values: values.collect(),
        ..Ballot::default()
    })
}
