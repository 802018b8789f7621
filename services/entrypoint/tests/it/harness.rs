//! Runs entrypoint with embedded stores and an embedded bus on a free port.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    time::Instant,
};

use async_trait::async_trait;
use blobs::{Blobs, embedded::EmbeddedBlobs};
use bootstrap::{
    Access, Context, Platform, Secret,
    http::{App, BodyLimits, Server},
    issue_token,
};
use bytes::Bytes;
use embedded::Database;
use jiff::SignedDuration;
use messaging::{
    Bus as _, Delivery, Handler, HandlerError,
    embedded::EmbeddedBus,
    topology::{CONFIRM_TIMEOUT, STATUS_WORKER},
};
use parking_lot::Mutex;
use reqwest::{Client, RequestBuilder, Response};
use serde_json::Value;
use task_model::{Fact, Tenant, TenantName, access::Scope};
use task_records::{Records, WrappingKeys};
use task_states::embedded::EmbeddedStateStore;
use testkit_base::{HANG_TIMEOUT, assert_in_time};
use testkit_bus::RecordingBus;
use tokio::{
    net::TcpListener,
    sync::{Barrier, mpsc},
};
use tokio_util::sync::CancellationToken;

pub const CONFIG_MAP: &str = "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a}\ndata: {k: v}\n";

/// A blob store that can reject or delay lists, and report objects as older than they are.
pub struct FaultyBlobs {
    inner: EmbeddedBlobs,
    /// Prefix of lists that are rejected.
    pub refused_prefix: Mutex<Option<String>>,
    /// Prefix of a list that waits at the barrier twice before it is read. Applies to the first such list only.
    pub delayed_prefix: Mutex<Option<(&'static str, Arc<Barrier>)>>,
    /// Time added to the age of objects.
    pub added_age: Mutex<SignedDuration>,
    /// Number of objects in all lists.
    pub listed: AtomicUsize,
    /// Number of reads and lists of the records of tasks.
    pub task_reads: AtomicUsize,
    /// While this is true, writes of commands take effect, but report a time-out.
    pub has_late_answers: AtomicBool,
}

impl FaultyBlobs {
    fn count_read(&self, key: &str) {
        if key.contains("/tasks/") {
            self.task_reads.fetch_add(1, Ordering::SeqCst);
        }
    }
}

#[async_trait]
impl Blobs for FaultyBlobs {
    async fn create(&self, key: &str, body: Bytes) -> Result<bool, blobs::Error> {
        let is_created = self.inner.create(key, body).await?;
        if key.ends_with("/command") && self.has_late_answers.load(Ordering::SeqCst) {
            return Err(blobs::Error::Unavailable("no response in time".to_owned()));
        }
        Ok(is_created)
    }

    async fn put(&self, key: &str, body: Bytes) -> Result<(), blobs::Error> {
        self.inner.put(key, body).await
    }

    async fn get(&self, key: &str) -> Result<Option<Bytes>, blobs::Error> {
        self.count_read(key);
        self.inner.get(key).await
    }

    async fn list(
        &self,
        prefix: &str,
        after: Option<&str>,
        limit: usize,
    ) -> Result<Vec<blobs::BlobEntry>, blobs::Error> {
        self.count_read(prefix);
        if self
            .refused_prefix
            .lock()
            .as_ref()
            .is_some_and(|refused| prefix.starts_with(refused))
        {
            return Err(blobs::Error::Unavailable(
                "the test refuses lists of this prefix".to_owned(),
            ));
        }
        let delay = self
            .delayed_prefix
            .lock()
            .take_if(|(delayed, _)| prefix.starts_with(*delayed));
        if let Some((_, barrier)) = delay {
            barrier.wait().await;
            barrier.wait().await;
        }
        let (mut entries, added_age) = (
            self.inner.list(prefix, after, limit).await?,
            *self.added_age.lock(),
        );
        entries
            .iter_mut()
            .for_each(|entry| entry.modified -= added_age);
        self.listed.fetch_add(entries.len(), Ordering::SeqCst);
        Ok(entries)
    }

    async fn delete(&self, key: &str) -> Result<(), blobs::Error> {
        self.inner.delete(key).await
    }
}

/// Settings of a harness.
#[derive(Default)]
pub struct HarnessOptions {
    /// True if requests need tokens.
    pub tokens: bool,
    /// Limits for request bodies.
    pub bodies: BodyLimits,
    /// URL of cluster-applier.
    pub applier_url: String,
    /// Clusters in addition to the default one.
    pub targets: Vec<String>,
    /// Address of the Redis for tasks; empty for none.
    pub task_redis: String,
    /// Further settings of entrypoint.
    pub config: entrypoint::Config,
}

pub struct Harness {
    pub url: String,
    pub address: std::net::SocketAddr,
    pub http: Client,
    pub context: Context,
    pub bus: Arc<RecordingBus>,
    pub blobs: Arc<FaultyBlobs>,
    stop: CancellationToken,
}

impl Drop for Harness {
    fn drop(&mut self) {
        self.stop.cancel();
    }
}

impl Harness {
    pub async fn new() -> Self {
        Self::start(HarnessOptions::default()).await
    }

    pub async fn start(options: HarnessOptions) -> Self {
        bootstrap::install_tls();
        let database = Database::open_temporary().expect("a database in memory");
        let inner = EmbeddedBlobs::open(database.clone()).await.expect("tables");
        let (refused_prefix, delayed_prefix, added_age, listed, task_reads, has_late_answers) =
            Default::default();
        let blobs = Arc::new(FaultyBlobs {
            inner,
            refused_prefix,
            delayed_prefix,
            added_age,
            listed,
            task_reads,
            has_late_answers,
        });
        let keys = WrappingKeys::parse(&"k".repeat(32)).expect("long enough");
        let records = Records::new(blobs.clone()).with_wrapping_keys(keys);
        let states = Arc::new(
            EmbeddedStateStore::open(database.clone())
                .await
                .expect("tables"),
        );
        let bus = RecordingBus::new(Arc::new(EmbeddedBus::open(database).await.expect("tables")));
        let access = if options.tokens {
            Access::require_tokens(records.clone(), &Secret::default())
        } else {
            Access::allow_local(records.clone(), Tenant::local())
        };
        let mut context = Context::new("entrypoint", bus.clone(), records, states, access);
        context.internal_token = "internal".into();
        context.platform = Arc::new(Platform {
            task_redis: options.task_redis,
            ..Platform::default()
        });
        let targets = options
            .targets
            .into_iter()
            .map(|name| (name, String::new()))
            .collect();
        let config = entrypoint::Config {
            applier_url: options.applier_url,
            targets,
            ..options.config
        };
        let routes = entrypoint::routes(&context, &config);
        let router = App {
            bodies: options.bodies,
            ..App::default()
        }
        .build(&context, routes);
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
        let address = listener.local_addr().expect("bound");
        let stop = CancellationToken::new();
        tokio::spawn(Server::default().serve(listener, router, stop.clone()));
        let background = entrypoint::Config {
            listen: None,
            sweep_seconds: 0,
            ..config
        };
        tokio::spawn(entrypoint::run(context.clone(), background, stop.clone()));
        let http = Client::builder()
            .no_proxy()
            .tls_certs_only([])
            .build()
            .expect("a client");
        Self {
            url: format!("http://{address}"),
            address,
            http,
            context,
            bus,
            blobs,
            stop,
        }
    }

    pub fn post(&self, query: &str, body: impl Into<reqwest::Body>) -> RequestBuilder {
        self.http
            .post(format!("{}/yaml{query}", self.url))
            .header("content-type", "application/yaml")
            .body(body)
    }

    pub fn put(&self, id: &str, query: &str, body: impl Into<reqwest::Body>) -> RequestBuilder {
        self.http
            .put(format!("{}/yaml/{id}{query}", self.url))
            .header("content-type", "application/yaml")
            .body(body)
    }

    pub fn get(&self, path: &str) -> RequestBuilder {
        self.http.get(format!("{}{path}", self.url))
    }

    pub fn delete(&self, path: &str) -> RequestBuilder {
        self.http.delete(format!("{}{path}", self.url))
    }

    /// Submits a task with one object and returns its id.
    pub async fn submit(&self, query: &str) -> String {
        let (status, body) = send(self.post(query, CONFIG_MAP)).await;
        assert_eq!(status, 202, "{body}");
        body["id"].as_str().expect("an id").to_owned()
    }

    /// Returns the number of stored tasks of the local tenant.
    pub async fn count_tasks(&self) -> usize {
        let local = "local".parse().expect("label");
        self.context
            .records
            .list_tasks(&local, None, 1000)
            .await
            .expect("listed")
            .len()
    }

    /// Creates a tenant with a token and returns both.
    pub async fn create_tenant(&self, name: &str, scopes: &[Scope]) -> (TenantName, String) {
        let tenant: TenantName = name.parse().expect("label");
        let record = Tenant {
            name: tenant.clone(),
            namespaces: vec![name.to_owned()],
            every_namespace: false,
            ..Tenant::local()
        };
        self.context
            .records
            .access()
            .put_tenant(&record)
            .await
            .expect("stored");
        let (token, secret) =
            issue_token(tenant.clone(), scopes.iter().copied(), None, String::new());
        self.context
            .records
            .access()
            .put_token(&token)
            .await
            .expect("stored");
        (tenant, secret.expose().to_owned())
    }

    /// Returns a channel that receives published facts.
    pub async fn subscribe_to_facts(&self) -> mpsc::UnboundedReceiver<Fact> {
        let (sender, facts) = mpsc::unbounded_channel();
        let (bus, stop) = (self.bus.clone(), self.stop.clone());
        tokio::spawn(async move {
            bus.consume(&STATUS_WORKER, Arc::new(FactListener(sender)), stop)
                .await
        });
        facts
    }
}

struct FactListener(mpsc::UnboundedSender<Fact>);

#[async_trait]
impl Handler for FactListener {
    async fn handle(&self, delivery: Delivery) -> Result<(), HandlerError> {
        let fact = delivery.message.decode_data().map_err(HandlerError::fail)?;
        self.0
            .send(fact)
            .map_err(|_| HandlerError::retry("the test ended"))
    }
}

pub async fn next_fact(facts: &mut mpsc::UnboundedReceiver<Fact>) -> Fact {
    tokio::time::timeout(HANG_TIMEOUT, facts.recv())
        .await
        .expect("published in time")
        .expect("a fact")
}

/// Sends a request. Returns the status and the body, as text if the body is not JSON.
pub async fn send(request: RequestBuilder) -> (u16, Value) {
    let began = Instant::now();
    let (status, body) = read_response(request.send().await.expect("answered")).await;
    if body["type"] == "urn:marea:problem:outcome-unknown" {
        assert_in_time(
            "the confirmation of the bus",
            began.elapsed(),
            CONFIRM_TIMEOUT,
        );
    }
    (status, body)
}

pub async fn read_response(response: Response) -> (u16, Value) {
    let status = response.status().as_u16();
    let problem = response
        .headers()
        .get("content-type")
        .is_some_and(|t| t == "application/problem+json");
    let text = response.text().await.expect("a body");
    assert_eq!(problem, status >= 400, "{status}: {text}");
    (
        status,
        serde_json::from_str(&text).unwrap_or(Value::String(text)),
    )
}
