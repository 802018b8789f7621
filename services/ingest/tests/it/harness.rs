//! Runs the service on embedded parts or real servers.

use std::{
    net::SocketAddr,
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use blobs::{
    embedded::EmbeddedBlobs,
    object::{ObjectBlobs, Options},
};
use bootstrap::{
    Access, Context, Secret, app,
    http::{Limits, Server},
};
use embedded::Database;
use ingest::{Config, FrontService, Ingest, routes};
use messaging::{
    Bus,
    embedded::EmbeddedBus,
    rabbitmq as amqp,
    topology::{QueueSet, VOTES, ballot_groups},
};
use reqwest::{Client, RequestBuilder};
use serde_json::{Value, json};
use task_model::Tenant;
use task_records::Records;
use task_states::{StateStore, embedded::EmbeddedStateStore, redis::RedisStateStore};
use testkit::{RabbitMq, RedisCluster, S3};
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use crate::{
    received_ballots::ReceivedBallots,
    stalls::{cast_despite_stalls, check_in_time, reject_late_answer, watch_stalls},
};

/// Timeout of a step, longer than any takes on a busy machine.
pub const TIMEOUT: Duration = Duration::from_secs(90);

/// Options of a harness.
#[derive(Default)]
pub struct HarnessOptions {
    pub tokens: bool,
    pub folder: Option<std::path::PathBuf>,
    pub cors: Vec<String>,
    /// Records of another harness, to simulate a restart.
    pub records: Option<Records>,
    /// Declares all groups on the shared broker, in their deployed sizes. Otherwise it gets one queue for votes.
    pub all_queues: bool,
    pub max_connection_age: Option<Duration>,
}

impl HarnessOptions {
    /// Returns options for a folder of contests.
    pub fn with_folder(folder: &Path) -> Self {
        Self {
            folder: Some(folder.to_owned()),
            ..Self::default()
        }
    }
}

pub struct Harness {
    pub url: String,
    pub address: SocketAddr,
    pub http: Client,
    pub context: Context,
    pub received: Arc<ReceivedBallots>,
    pub stop: CancellationToken,
    pub service: Option<JoinHandle<()>>,
}

impl Drop for Harness {
    fn drop(&mut self) {
        self.stop.cancel();
    }
}

/// Kind of the servers that a harness uses.
#[derive(Debug, Clone, Copy)]
pub enum Kind {
    Embedded,
    /// RabbitMQ, Redis Cluster and S3.
    Real,
}

/// Environment of one test.
#[derive(Debug, Clone, Copy)]
pub struct Environment {
    kind: Kind,
    test: &'static str,
}

impl Environment {
    /// Returns `None`, with a message, if the servers are not installed.
    pub async fn new(kind: Kind, test: &'static str) -> Option<Self> {
        if let Kind::Real = kind {
            RabbitMq::shared().await?;
            RedisCluster::shared().await?;
            S3::shared().await?;
        }
        Some(Self { kind, test })
    }

    /// Starts a harness on empty stores and queues.
    pub async fn start_harness(self, options: HarnessOptions) -> Harness {
        static HARNESSES: AtomicUsize = AtomicUsize::new(0);
        match self.kind {
            Kind::Embedded => Harness::new(embedded_bus().await, options).await,
            Kind::Real => {
                let number = HARNESSES.fetch_add(1, Ordering::Relaxed);
                let (groups, config) = if options.all_queues {
                    (ballot_groups().collect(), Config::default())
                } else {
                    (
                        vec![&VOTES],
                        Config {
                            votes_queues: 1,
                            ..Config::default()
                        },
                    )
                };
                let connections =
                    connect_servers(&format!("ingest-{}-{number}", self.test), groups).await;
                Harness::with_connections(connections, config, options).await
            }
        }
    }
}

/// Runs each function on embedded parts and on real servers.
#[macro_export]
macro_rules! on_both {
    ($($name:ident),+ $(,)?) => {
        mod embedded { $(
            #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
            async fn $name() {
                use $crate::harness::{Environment, Kind};
                let environment = Environment::new(Kind::Embedded, stringify!($name)).await;
                super::$name(environment.unwrap()).await;
            }
        )+ }
        mod real { $(
            #[tokio::test(flavor = "multi_thread", worker_threads = 2)]
            #[ignore = "servers"]
            async fn $name() {
                use $crate::harness::{Environment, Kind};
                if let Some(environment) = Environment::new(Kind::Real, stringify!($name)).await {
                    super::$name(environment).await;
                }
            }
        )+ }
    };
}

/// Connections that a service needs.
struct Connections {
    bus: Arc<dyn Bus>,
    /// Groups that the harness consumes.
    groups: Vec<&'static QueueSet>,
    records: Records,
    states: Arc<dyn StateStore>,
}

pub async fn embedded_bus() -> Arc<dyn Bus> {
    Arc::new(
        EmbeddedBus::open(Database::open_temporary().unwrap())
            .await
            .unwrap(),
    )
}

/// Connects to the shared servers, where it creates a vhost and a bucket for one harness.
async fn connect_servers(name: &str, groups: Vec<&'static QueueSet>) -> Connections {
    let servers = (
        RabbitMq::shared().await,
        RedisCluster::shared().await,
        S3::shared().await,
    );
    let (Some(broker), Some(redis), Some(s3)) = servers else {
        panic!("`Environment::new` started them")
    };
    let config = amqp::Config::new(broker.create_vhost(name).await);
    let bus = amqp::RabbitMqBus::connect_for(config, &groups)
        .await
        .unwrap();
    let bucket = s3.create_bucket(&uuid::Uuid::now_v7().to_string());
    let states = RedisStateStore::connect(&redis.url()).await.unwrap();
    let settings = [
        ("aws_endpoint", s3.url()),
        ("aws_region", s3.region()),
        ("aws_access_key_id", s3.key()),
        ("aws_secret_access_key", s3.secret()),
        ("aws_allow_http", "true"),
    ];
    let settings = settings
        .map(|(key, value)| (key.to_owned(), value.to_owned()))
        .into();
    let blobs = ObjectBlobs::open(
        &bucket,
        &Options {
            settings,
            ..Options::default()
        },
    )
    .unwrap();
    Connections {
        bus: Arc::new(bus),
        groups,
        records: Records::new(Arc::new(blobs)),
        states: Arc::new(states),
    }
}

/// Waits until every group's first queue exists and has a consumer. On a busy machine, creating a queue can take longer
/// than a request waits for its confirm, and the first ballots would be answered with 503.
async fn wait_for_consumers(bus: &dyn Bus, groups: &[&'static QueueSet]) {
    for &group in groups {
        let subscribed = testkit::until("every queue has a consumer", TIMEOUT, async || {
            let (first, whole) = (
                bus.queue_depth(&group.member_name(0)).await,
                bus.queue_depth(group.name).await,
            );
            let consumers = first.or(whole).map(|depth| depth.consumers);
            if consumers.is_ok_and(|n| n > 0) {
                Ok(())
            } else {
                Err(format!("{} has none", group.name))
            }
        });
        subscribed.await.unwrap();
    }
}

impl Harness {
    /// Starts a harness on this bus, with embedded stores.
    pub async fn new(bus: Arc<dyn Bus>, options: HarnessOptions) -> Self {
        Self::with_groups(bus, ballot_groups().collect(), options).await
    }

    /// Like [`Self::new`], but consumes only these groups.
    pub async fn with_groups(
        bus: Arc<dyn Bus>,
        groups: Vec<&'static QueueSet>,
        options: HarnessOptions,
    ) -> Self {
        let database = Database::open_temporary().unwrap();
        let records = Records::new(Arc::new(
            EmbeddedBlobs::open(database.clone()).await.unwrap(),
        ));
        let states = Arc::new(EmbeddedStateStore::open(database).await.unwrap());
        Self::with_connections(
            Connections {
                bus,
                groups,
                records,
                states,
            },
            Config::default(),
            options,
        )
        .await
    }

    async fn with_connections(
        connections: Connections,
        config: Config,
        options: HarnessOptions,
    ) -> Self {
        bootstrap::install_tls();
        watch_stalls();
        let Connections {
            bus,
            groups,
            records,
            states,
        } = connections;
        let records = options.records.unwrap_or(records);
        let access = if options.tokens {
            Access::require_tokens(records.clone(), &Secret::default())
        } else {
            Access::allow_local(records.clone(), Tenant::local())
        };
        let mut context = Context::new("ingest", bus, records, states, access);
        context.guard.cors_origins = options.cors;
        let folder = options
            .folder
            .as_deref()
            .map(Path::to_string_lossy)
            .unwrap_or_default()
            .into_owned();
        let config = Config {
            samples: true,
            draw_key: "key".into(),
            contests: folder,
            ..config
        };
        let ingest = Ingest::start(&context, &config).await;
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let front = FrontService::new(ingest.clone(), app(&context, routes(&ingest)));
        let stop = CancellationToken::new();
        let limits = Limits {
            max_age: options.max_connection_age,
            ..config.limits()
        };
        let (stopped, serving) = (stop.clone(), Server { limits });
        let service = tokio::spawn(async move {
            tokio::join!(
                serving.serve_service(listener, front, stopped.clone()),
                ingest.maintain(&stopped)
            );
            ingest.finish().await;
        });
        let received = Arc::new(ReceivedBallots::default());
        for &group in &groups {
            let (bus, received, stop) = (context.bus.clone(), received.clone(), stop.clone());
            tokio::spawn(async move { bus.consume(group, received, stop).await });
        }
        wait_for_consumers(context.bus.as_ref(), &groups).await;
        let http = Client::builder()
            .no_proxy()
            .tls_certs_only([])
            .build()
            .unwrap();
        let (url, service) = (format!("http://{address}"), Some(service));
        Self {
            url,
            address,
            http,
            context,
            received,
            stop,
            service,
        }
    }

    pub fn post(&self, path: &str, body: impl Into<reqwest::Body>) -> RequestBuilder {
        let post = self.http.post(format!("{}{path}", self.url)).body(body);
        post.header("content-type", "application/json")
    }

    /// Sends a request and returns status and body. Ends the test with a time-out if ingest missed a deadline.
    pub async fn send(&self, request: RequestBuilder) -> (u16, Value) {
        check_in_time(self.try_send(request).await)
    }

    async fn try_send(&self, request: RequestBuilder) -> (u16, Value) {
        let answer = request.send().await.unwrap();
        let status = answer.status().as_u16();
        if status == 503 {
            assert_eq!(answer.headers()["retry-after"], "1");
        }
        (status, answer.json().await.unwrap_or_default())
    }

    /// Opens or closes the contest `bands`.
    pub async fn set_open(&self, open: bool) {
        let gate = self
            .http
            .put(format!("{}/contests/bands/gate", self.url))
            .json(&json!({ "open": open }));
        assert_eq!(self.send(gate).await.0, 200);
    }

    /// Casts ballots and returns status and body.
    pub async fn cast(&self, path: &str, body: &Value) -> (u16, Value) {
        self.send(self.post(path, body.to_string())).await
    }

    /// Like [`Self::cast`], but also returns the answer after a missed deadline.
    pub async fn try_cast(&self, path: &str, body: &Value) -> (u16, Value) {
        self.try_send(self.post(path, body.to_string())).await
    }

    /// Casts a vote with [`cast_despite_stalls`] and returns the status.
    pub async fn vote_despite_stalls(&self, name: &str) -> u16 {
        cast_despite_stalls(|| async {
            reject_late_answer(self.try_cast("/votes", &vote(name)).await)
        })
        .await
        .0
    }
}

pub fn vote(name: &str) -> Value {
    json!({ "name": name, "album": "Leyenda", "year": 1989, "rank": 5 })
}

pub fn score(faculty: &str) -> Value {
    json!({ "student": "Ana", "age": 20, "faculty": faculty, "discipline": "boxing" })
}

/// Returns the code of a problem.
pub fn code(body: &Value) -> &str {
    body["type"]
        .as_str()
        .unwrap_or_default()
        .trim_start_matches("urn:marea:problem:")
}
