//! Kinds of load: a backlog for paused consumers, or requests at a constant rate.

use std::{fmt, sync::Arc, time::Duration};

use anyhow::{Context, Result, ensure};
use client::{Client, Upload};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use task_model::SourceFile;
use testkit::{Process, http};
use tokio::task::JoinHandle;

use super::super::cluster::Cluster;
use crate::contest::{
    ballots,
    paced::{self, Pace},
};

/// Number of concurrent POSTs.
const CONCURRENT_POSTS: usize = 16;
/// Maximum duration of the load in seconds. It normally ends when the autoscaler reacts.
const MAX_SECONDS: u32 = 170;
/// Number of connections for votes at a constant rate.
const CONNECTIONS: usize = 32;

/// Load on services.
pub struct Load {
    /// Services whose autoscalers should react.
    pub services: &'static [&'static str],
    kind: LoadKind,
}

enum LoadKind {
    /// Pauses the services' processes (SIGSTOP), and creates this many tasks.
    Tasks(usize),
    /// Pauses the service's processes, and casts this many votes one after the other.
    Votes(usize),
    /// Reads the service's pages or records this many times per second.
    Reads(u32),
    /// Casts this many invalid votes per second. They are checked and refused, but count as requests for the
    /// autoscaler. A million accepted votes would keep `tally` at its maximum for the rest of the run.
    Casts(u32),
}

/// Services whose metric is removed afterwards come late, so that they have not scaled down yet.
pub static LOADS: [Load; 5] = [
    Load {
        services: &["tally"],
        kind: LoadKind::Votes(400),
    },
    Load {
        services: &["console"],
        kind: LoadKind::Reads(200),
    },
    Load {
        services: &["yaml-manager", "cluster-applier", "status-worker"],
        kind: LoadKind::Tasks(800),
    },
    Load {
        services: &["entrypoint"],
        kind: LoadKind::Reads(400),
    },
    Load {
        services: &["ingest"],
        kind: LoadKind::Casts(9_000),
    },
];

/// Current load, which ends when this value is dropped.
pub struct RunningLoad {
    paused: Vec<Arc<Process>>,
    sending: Option<JoinHandle<()>>,
}

impl Drop for RunningLoad {
    fn drop(&mut self) {
        self.paused.iter().for_each(|process| process.resume());
        if let Some(sending) = &self.sending {
            sending.abort();
        }
    }
}

impl Load {
    /// Returns the query for the series that the autoscaler of a service uses.
    pub fn query(&self, service: &str) -> String {
        if self.is_backlog() {
            format!("marea:service_backlog:min{{service=\"{service}\"}}")
        } else {
            format!("avg(marea:pod_http_requests:rate1m{{service=\"{service}\"}})")
        }
    }

    /// Returns true if the load consists of waiting messages.
    pub fn is_backlog(&self) -> bool {
        matches!(self.kind, LoadKind::Tasks(_) | LoadKind::Votes(_))
    }

    /// Starts the load.
    pub async fn start(&self, cluster: &Cluster) -> Result<RunningLoad> {
        let stopped = if self.is_backlog() {
            self.services
        } else {
            &[]
        };
        let paused: Vec<_> = stopped
            .iter()
            .flat_map(|service| cluster.stack.pods.processes(service))
            .collect();
        paused.iter().for_each(|process| process.pause());

        let mut running = RunningLoad {
            paused,
            sending: None,
        };
        match self.kind {
            LoadKind::Tasks(count) => {
                let client = cluster.client.clone();
                running.sending = Some(spawn_load(async move {
                    create_tasks(&client, "backlog", count).await
                }));
            }
            LoadKind::Votes(count) => {
                let front = cluster.stack.front.url.clone();
                running.sending = Some(spawn_load(async move { cast_votes(&front, count).await }));
            }
            LoadKind::Reads(rate) => {
                let path = match self.services[0] {
                    "entrypoint" => {
                        format!("/yaml/{}", create_task(&cluster.client, "read", 0).await?)
                    }
                    _ => "/login".to_owned(),
                };
                running.sending = Some(send_reads(
                    format!("{}{path}", cluster.stack.front.url),
                    cluster.token.clone(),
                    rate,
                ));
            }
            LoadKind::Casts(rate) => {
                let url = cluster
                    .stack
                    .pods
                    .urls(self.services[0])
                    .pop()
                    .context("no pod is ready")?;
                let pace = Pace {
                    rate: rate.into(),
                    connections: CONNECTIONS,
                    seconds: MAX_SECONDS,
                };
                let refused: Vec<_> = ballots(1_000)
                    .iter()
                    .map(|vote| vote.replace("\"rank\":", "\"rank\":1"))
                    .collect();
                running.sending = Some(spawn_load(async move {
                    paced::run(&url, &refused, pace).await.map(drop)
                }));
            }
        }

        Ok(running)
    }
}

impl fmt::Display for Load {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.kind {
            LoadKind::Tasks(count) => write!(f, "{count} tasks, with paused processes"),
            LoadKind::Votes(count) => write!(f, "{count} votes, with a paused process"),
            LoadKind::Reads(rate) => write!(f, "{rate} reads/s"),
            LoadKind::Casts(rate) => write!(f, "{rate} invalid votes/s"),
        }
    }
}

/// Sends a load in the background. Prints failures, because the autoscaler then has nothing to react to.
fn spawn_load(load: impl Future<Output = Result<()>> + Send + 'static) -> JoinHandle<()> {
    tokio::spawn(async move {
        if let Err(error) = load.await {
            eprintln!("scaling: load: {error:#}");
        }
    })
}

async fn create_tasks(client: &Client, prefix: &str, count: usize) -> Result<()> {
    let posts = stream::iter((0..count).map(|number| create_task(client, prefix, number)));
    posts
        .buffer_unordered(CONCURRENT_POSTS)
        .try_for_each(async |_| Ok(()))
        .await
}

/// Creates a task with one ConfigMap, and returns its id.
async fn create_task(client: &Client, prefix: &str, number: usize) -> Result<String> {
    let content = format!(
        "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: {prefix}-{number}\ndata:\n  k: v\n"
    );
    let files = vec![SourceFile {
        name: "one.yaml".into(),
        content,
    }];
    Ok(client
        .submit_task(&Upload {
            files,
            ..Upload::default()
        })
        .await?
        .id
        .to_string())
}

/// One after the other, because concurrent votes would share a message.
async fn cast_votes(front: &str, count: usize) -> Result<()> {
    for ballot in ballots(count) {
        let request = http()
            .post(format!("{front}/votes"))
            .header("content-type", "application/json")
            .body(ballot);
        let answer = request.send().await?;
        ensure!(
            answer.status().as_u16() == 202,
            "a vote was answered {}",
            answer.text().await?
        );
    }
    Ok(())
}

/// Reads a page at a constant rate, whatever the response is.
fn send_reads(url: String, token: String, rate: u32) -> JoinHandle<()> {
    tokio::spawn(async move {
        let mut tick = tokio::time::interval(Duration::from_secs(1) / rate);
        for _ in 0..rate * MAX_SECONDS {
            tick.tick().await;
            let request = http().get(&url).bearer_auth(&token).send();
            tokio::spawn(async move {
                // A refused request counts for the autoscaler, too.
                let _ = request.await;
            });
        }
    })
}
