//! Starts the servers and processes.

use std::{
    sync::Arc,
    time::{Duration, Instant, SystemTime, UNIX_EPOCH},
};

use contests::{Definition, samples};
use messaging::topology::DEAD_LETTER_QUEUE;
use parking_lot::{Mutex, RwLock};
use rand::{SeedableRng, rngs::StdRng};
use serde_json::Value;
use tempfile::TempDir;
use testkit::{Mongo, RabbitMq, RedisCluster, Service, until};

/// A contest in which three ballots per voter count. Its log shows the voters.
pub const LIMITED: &str = "name: limited
title: Three each
kind: votes
fields:
  choice: {type: string, values: [one, two, three]}
  weight: {type: integer, min: 1, max: 9}
  order: {type: string, values: [one, two, three], ranked: true, optional: true}
tallies:
  hourly: {by: [choice], period: hour}
  earliest: {by: [choice], best: weight, ties: first}
  runoff: {by: [order], runoff: true}
  points: {by: [order], points: [3, 1]}
  total: {combine: {points: {weight: 2}, weights: {}}}
  choices: {by: [choice]}
  weights: {by: [choice], sum: weight}
board: choices
voters: {required: true, max_ballots: 3}
";
/// Ballots per voter that count in [`LIMITED`].
pub const COUNTED_PER_VOTER: usize = 3;

/// Setting `draw_key` of all ingests.
pub const DRAW_KEY: &str = "key";

/// Maximum time for a page of the log, repeats included.
const PAGE_TIMEOUT: Duration = Duration::from_secs(120);

/// A process of one service, which keeps its address after a restart.
pub type Replica = Arc<Service>;

/// Location of the ballot log.
pub enum Log {
    /// In MongoDB.
    Mongo(Box<Mongo>),
    /// In the data folder of the single process that both accepts and counts ballots.
    Embedded,
}

/// Servers, processes and contests.
pub struct Platform {
    pub rabbit: RabbitMq,
    pub redis: RedisCluster,
    pub log: Log,
    pub ingests: RwLock<Vec<Replica>>,
    pub tally_processes: Vec<Replica>,
    pub contests: Vec<Definition>,
    pub http: reqwest::Client,
    /// Kills and pauses of processes, in the order of their ends.
    pub outages: Mutex<Vec<Outage>>,
    folder: TempDir,
    timing: Timing,
}

/// A kill or pause of a process.
pub struct Outage {
    /// URL of the process.
    pub replica: String,
    pub began: Instant,
    /// End of a pause; `None` for a kill.
    pub resumed: Option<Instant>,
}

/// Timeouts of tally.
#[derive(Debug, Clone, Copy)]
pub struct Timing {
    /// Value of `gone_seconds`, longer than a consumer holds any delivery of the run.
    pub gone: u64,
}

/// Numbers of queues of an ingest.
#[derive(Debug, Clone, Copy)]
pub struct QueueNumbers {
    pub votes: usize,
    pub others: usize,
}

impl Default for QueueNumbers {
    fn default() -> Self {
        Self {
            votes: 4,
            others: 2,
        }
    }
}

impl Platform {
    /// Starts everything. Returns `None`, with a message, if a server is not installed.
    pub async fn start(brokers: usize, timing: Timing) -> Option<Self> {
        Self::start_with_redis(brokers, timing, RedisCluster::start()).await
    }

    /// Does the same with a Redis of the caller's choice.
    pub async fn start_with_redis(
        brokers: usize,
        timing: Timing,
        redis: impl Future<Output = Option<RedisCluster>>,
    ) -> Option<Self> {
        bootstrap::install_tls();
        let embedded = std::env::var("TESTKIT_LOG").is_ok_and(|log| log == "embedded");
        let log = async {
            if embedded {
                Some(Log::Embedded)
            } else {
                Mongo::start()
                    .await
                    .map(|mongo| Log::Mongo(Box::new(mongo)))
            }
        };
        let (rabbit, redis, log) = tokio::join!(RabbitMq::start(brokers), redis, log);
        let (rabbit, redis, log) = (rabbit?, redis?, log?);
        let folder = tempfile::tempdir().unwrap();
        for name in ["contests", "records"] {
            std::fs::create_dir(folder.path().join(name)).unwrap();
        }
        std::fs::write(folder.path().join("contests/limited.yaml"), LIMITED).unwrap();
        std::fs::write(
            folder.path().join("contests/coded.yaml"),
            super::codes::CODED,
        )
        .unwrap();
        std::fs::write(folder.path().join("contests/jury.yaml"), super::jury::JURY).unwrap();
        let limited = Definition::parse(LIMITED).unwrap();
        let contests = samples::all().into_iter().chain([limited]).collect();
        let http = reqwest::Client::builder()
            .no_proxy()
            .tls_certs_only([])
            .timeout(Duration::from_secs(10))
            .build()
            .unwrap();
        let (ingests, tally_processes) = (RwLock::default(), vec![]);
        let mut platform = Self {
            rabbit,
            redis,
            log,
            ingests,
            tally_processes,
            contests,
            http,
            outages: Mutex::default(),
            folder,
            timing,
        };
        let start_ingest = || platform.start_ingest(QueueNumbers::default());
        let (ingests, tally_processes) = match &platform.log {
            Log::Mongo(mongo) => (
                vec![start_ingest(), start_ingest()],
                vec![platform.start_tally(mongo), platform.start_tally(mongo)],
            ),
            Log::Embedded => {
                let up = platform.start_marea();
                (vec![up.clone(), start_ingest()], vec![up.clone(), up])
            }
        };
        platform.ingests = RwLock::new(ingests);
        platform.tally_processes = tally_processes;
        for replica in platform.replicas() {
            replica.await_ready().await;
        }
        Some(platform)
    }

    /// Replaces a file in the folder of contests, so that no ingest reads a part of it.
    pub fn replace_contest_file(&self, name: &str, text: &str) {
        let written = self.folder.path().join("next.yaml");
        std::fs::write(&written, text).expect("written");
        std::fs::rename(
            written,
            self.folder.path().join(format!("contests/{name}.yaml")),
        )
        .expect("renamed");
    }

    /// Starts an ingest.
    pub fn start_ingest(&self, numbers: QueueNumbers) -> Replica {
        self.start_accepting_service("ingest", &[], numbers, &[("MAREA_ACCESS", "local")])
    }

    /// Starts `marea up`, which accepts and counts ballots in one process with an embedded log.
    fn start_marea(&self) -> Replica {
        let gone = self.timing.gone.to_string();
        let own = [("MAREA_GONE_SECONDS", gone.as_str())];
        self.start_accepting_service("marea", &["up"], QueueNumbers::default(), &own)
    }

    fn start_accepting_service(
        &self,
        name: &str,
        arguments: &[&str],
        numbers: QueueNumbers,
        own: &[(&str, &str)],
    ) -> Replica {
        let contests = self.folder.path().join("contests").display().to_string();
        let [votes, others] = [numbers.votes, numbers.others].map(|queues| queues.to_string());
        let shared = [
            ("MAREA_CONTESTS", contests.as_str()),
            ("MAREA_SAMPLES", "true"),
            ("MAREA_DRAW_KEY", DRAW_KEY),
            ("MAREA_VOTES_QUEUES", &votes),
            ("MAREA_OTHER_QUEUES", &others),
        ];
        self.start_service(name, arguments, &[&shared, own].concat())
    }

    fn start_tally(&self, mongo: &Mongo) -> Replica {
        let gone = self.timing.gone.to_string();
        let mongo = mongo.url("marea");
        let sweep = [("MAREA_SWEEP_SECONDS", "5")];
        let more = [
            ("MAREA_MONGO", mongo.as_str()),
            ("MAREA_GONE_SECONDS", &gone),
        ];
        self.start_service(
            "tally",
            &[],
            &[&sweep, &more[..], &[("MAREA_ACCESS", "local")]].concat(),
        )
    }

    fn start_service(&self, name: &str, arguments: &[&str], own: &[(&str, &str)]) -> Replica {
        let brokers: Vec<_> = (0..self.rabbit.nodes())
            .map(|node| self.rabbit.url(node))
            .collect();
        let (brokers, redis) = (brokers.join(","), self.redis.url());
        let records = format!("file://{}", self.folder.path().join("records").display());
        let shared = [
            ("MAREA_AMQP", brokers.as_str()),
            ("MAREA_REDIS", &redis),
            ("MAREA_BLOBS", &records),
        ];
        Arc::new(Service::start_command(
            name,
            arguments,
            &[&shared, own].concat(),
        ))
    }

    /// Returns the ingests that clients currently use.
    pub fn ingests(&self) -> Vec<Replica> {
        self.ingests.read().clone()
    }

    /// Returns all processes.
    pub fn replicas(&self) -> Vec<Replica> {
        self.ingests
            .read()
            .iter()
            .chain(&self.tally_processes)
            .cloned()
            .collect()
    }

    /// Sends a GET request to a tally.
    pub async fn get_json(&self, tally: &Service, path: &str) -> Result<Value, String> {
        read_answer(self.http.get(format!("{}/contests/{path}", tally.url()))).await
    }

    /// Sends a POST request to a tally, with a long timeout.
    pub async fn post_json(&self, tally: &Service, path: &str) -> Result<Value, String> {
        let request = self.http.post(format!("{}/contests/{path}", tally.url()));
        read_answer(request.timeout(Duration::from_secs(240))).await
    }

    /// Sends a PUT request to a service.
    pub async fn put_json(
        &self,
        service: &Service,
        path: &str,
        body: &Value,
    ) -> Result<Value, String> {
        read_answer(
            self.http
                .put(format!("{}/contests/{path}", service.url()))
                .json(body),
        )
        .await
    }

    /// Reads a contest's log from tally, page by page.
    pub async fn list_rows(&self, contest: &str) -> Result<Vec<Value>, String> {
        self.list_filtered_rows(contest, "").await
    }

    /// Does the same with further parameters, each of which begins with `&`.
    pub async fn list_filtered_rows(
        &self,
        contest: &str,
        filter: &str,
    ) -> Result<Vec<Value>, String> {
        let (mut rows, mut cursor) = (Vec::new(), String::new());
        loop {
            let path = format!("{contest}/ballots?limit=1000{filter}{cursor}");
            // On a busy machine, MongoDB may take longer than tally waits for it.
            let page = until("a page of the log", PAGE_TIMEOUT, || {
                self.get_json(&self.tally_processes[0], &path)
            })
            .await?;
            rows.extend(page["ballots"].as_array().into_iter().flatten().cloned());
            let Some(next) = page["next"].as_str() else {
                return Ok(rows);
            };
            cursor = format!("&cursor={next}");
        }
    }

    /// Succeeds if all of Marea's queues are empty, delays included and dead letters excluded.
    pub async fn check_queues_empty(&self) -> Result<(), String> {
        let depths = self.rabbit.depths(0, "%2F").await?;
        let others = depths
            .into_iter()
            .filter(|queue| queue.queue.starts_with("marea.") && queue.queue != DEAD_LETTER_QUEUE);
        let filled: Vec<_> = others
            .filter(|queue| queue.ready + queue.unacknowledged > 0)
            .collect();
        if filled.is_empty() {
            Ok(())
        } else {
            Err(format!("{filled:?}"))
        }
    }

    /// Returns the end of every process's log.
    pub fn read_log_tails(&self) -> String {
        self.replicas()
            .iter()
            .map(|r| format!("{}\n{}\n", r.url(), r.process().tail()))
            .collect()
    }
}

async fn read_answer(request: reqwest::RequestBuilder) -> Result<Value, String> {
    let answer = request.send().await.map_err(|e| e.to_string())?;
    let status = answer.status();
    let body = answer.text().await.map_err(|e| e.to_string())?;
    if !status.is_success() {
        return Err(format!("{status}: {body}"));
    }
    serde_json::from_str(&body).map_err(|e| format!("{e}: {body}"))
}

/// Returns a random number generator with the seed `TESTKIT_SEED`, or a new one, and prints the seed.
pub fn create_random() -> StdRng {
    let now = || {
        SystemTime::now()
            .duration_since(UNIX_EPOCH)
            .map_or(0, |d| d.as_secs())
    };
    let seed = read_setting("TESTKIT_SEED").unwrap_or_else(now);
    println!("TESTKIT_SEED={seed}");
    StdRng::seed_from_u64(seed)
}

/// Returns a number from the environment.
pub fn read_setting(name: &str) -> Option<u64> {
    std::env::var(name)
        .ok()
        .and_then(|value| value.parse().ok())
}
