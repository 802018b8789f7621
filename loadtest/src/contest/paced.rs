//! Sends requests at a constant rate, whether or not earlier ones were answered (an open loop).
//!
//! wrk waits for each response before it sends again, which hides delays. Here, the latency is measured from the time
//! at which a request was due. Timers have a resolution of 1 ms.

use std::{
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use anyhow::{Context, Result, ensure};
use futures::future::try_join_all;
use rand::{RngExt, SeedableRng, rngs::StdRng};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
    time::{Instant, sleep_until},
};

use crate::report::percentile;

/// Time at the start that is not measured, while connections and caches fill.
const WARM_UP: Duration = Duration::from_secs(1);
/// Maximum bytes of a response.
const MAX_RESPONSE_BYTES: usize = 16 << 10;

/// Rate and duration of the load.
#[derive(Debug, Clone, Copy)]
pub struct Pace {
    /// Requests per second.
    pub rate: f64,
    /// Number of open connections, more than there are ever waiting requests.
    pub connections: usize,
    /// Duration in seconds, including the first one, which is not measured.
    pub seconds: u32,
}

/// Results, in milliseconds.
#[derive(Debug, Clone, Copy)]
pub struct PacedResult {
    /// Successful responses per second.
    pub rate: f64,
    /// Median.
    pub p50: f64,
    /// 99th percentile.
    pub p99: f64,
    /// Number of responses other than 202.
    pub failed: usize,
    /// Time from which the schedule counts.
    pub start: Instant,
}

/// Results of one connection.
#[derive(Default)]
struct ConnectionResult {
    /// Milliseconds until each successful response.
    millis: Vec<f64>,
    failed: usize,
}

struct OpenLoop {
    /// Time of each request, from `start`.
    schedule: Vec<Duration>,
    requests: Vec<Vec<u8>>,
    next: AtomicUsize,
    start: Instant,
}

/// Posts these bodies in turn to `http://<address>/votes`.
pub async fn run(url: &str, bodies: &[String], pace: Pace) -> Result<PacedResult> {
    let times = (0_u32..).map(|number| Duration::from_secs_f64(f64::from(number) / pace.rate));
    let schedule = times
        .take_while(|after| after.as_secs() < pace.seconds.into())
        .collect();
    run_schedule(url, bodies, pace.connections, schedule).await
}

/// Returns the times of voters who act independently at this mean rate, the same for the same seed.
pub fn draw_random_schedule(rate: f64, seconds: u32, seed: u64) -> Vec<Duration> {
    let mut random = StdRng::seed_from_u64(seed);
    std::iter::successors(Some(Duration::ZERO), |last: &Duration| {
        Some(*last + Duration::from_secs_f64(-(1.0 - random.random::<f64>()).ln() / rate))
    })
    .take_while(|after| after.as_secs() < seconds.into())
    .collect()
}

/// Like [`run`], with the time of each request.
pub async fn run_schedule(
    url: &str,
    bodies: &[String],
    connections: usize,
    schedule: Vec<Duration>,
) -> Result<PacedResult> {
    let measured = schedule
        .last()
        .context("no requests")?
        .saturating_sub(WARM_UP)
        .as_secs_f64();
    let address = url
        .strip_prefix("http://")
        .context("expected http://")?
        .to_owned();
    let requests = bodies.iter().map(|body| request(&address, body)).collect();

    let start = Instant::now() + Duration::from_millis(200);
    let load = Arc::new(OpenLoop {
        schedule,
        requests,
        next: AtomicUsize::new(0),
        start,
    });
    let workers = (0..connections).map(|_| {
        let load = load.clone();
        let address = address.clone();
        async move { tokio::spawn(async move { load.work(&address).await }).await? }
    });

    let mut millis = vec![];
    let mut failed = 0;
    for result in try_join_all(workers).await? {
        millis.extend(result.millis);
        failed += result.failed;
    }

    let p50 = percentile(&mut millis, 50.0);
    let p99 = percentile(&mut millis, 99.0);
    Ok(PacedResult {
        rate: millis.len() as f64 / measured,
        p50,
        p99,
        failed,
        start,
    })
}

fn request(host: &str, body: &str) -> Vec<u8> {
    let length = body.len();
    let head =
        format!("POST /votes HTTP/1.1\r\nhost: {host}\r\ncontent-type: application/json\r\n");
    format!("{head}content-length: {length}\r\n\r\n{body}").into_bytes()
}

impl OpenLoop {
    /// Sends requests on one connection until the load ends.
    async fn work(&self, address: &str) -> Result<ConnectionResult> {
        let mut stream = connect(address).await?;
        let mut result = ConnectionResult::default();
        let mut buffer = Vec::with_capacity(MAX_RESPONSE_BYTES);

        loop {
            let number = self.next.fetch_add(1, Ordering::Relaxed);
            let Some(&after) = self.schedule.get(number) else {
                return Ok(result);
            };

            let due = self.start + after;
            sleep_until(due).await;
            stream
                .write_all(&self.requests[number % self.requests.len()])
                .await?;
            let (status, is_last) = read_response(&mut stream, &mut buffer).await?;
            if is_last {
                stream = connect(address).await?;
            }

            if after < WARM_UP {
                continue;
            }
            match status {
                202 => result.millis.push(due.elapsed().as_secs_f64() * 1e3),
                _ => result.failed += 1,
            }
        }
    }
}

async fn connect(address: &str) -> Result<TcpStream> {
    let stream = TcpStream::connect(address).await?;
    stream.set_nodelay(true)?;
    Ok(stream)
}

/// Reads a response. Returns its status, and true if it ends the connection.
async fn read_response(stream: &mut TcpStream, buffer: &mut Vec<u8>) -> Result<(u16, bool)> {
    buffer.clear();
    loop {
        ensure!(
            stream.read_buf(buffer).await? > 0 && buffer.len() <= MAX_RESPONSE_BYTES,
            "the connection ended or is not HTTP"
        );
        let Some(end) = buffer.windows(4).position(|w| w == b"\r\n\r\n") else {
            continue;
        };

        let head = String::from_utf8_lossy(&buffer[..end]).to_ascii_lowercase();
        let length = head
            .lines()
            .find_map(|l| l.strip_prefix("content-length:"))
            .context("no content-length")?;
        if buffer.len() >= end + 4 + length.trim().parse::<usize>()? {
            return Ok((
                head.split(' ').nth(1).context("no status")?.parse()?,
                head.contains("connection: close"),
            ));
        }
    }
}
