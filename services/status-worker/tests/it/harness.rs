//! Runs status-worker with embedded stores and an embedded bus, on a free port.

use std::{sync::Arc, time::Duration};

use axum::{extract::Request, middleware::map_request};
use blobs::{Blobs, embedded::EmbeddedBlobs};
use bootstrap::{
    Access, Context, Secret, app,
    http::{Limits, Server},
};
use embedded::Database;
use jiff::Timestamp;
use messaging::{Route, embedded::EmbeddedBus};
use reqwest::{Client, RequestBuilder};
use serde_json::Value;
use status_worker::Config;
use task_model::{
    Action, Command, Fact, FactBody, Options, Revision, SourceFile, TaskId, TaskKey, TaskName,
    Tenant,
    access::{Scope, Token},
    fact::CommandKind,
};
use task_records::Records;
use task_states::embedded::EmbeddedStateStore;
use testkit_base::{HANG_TIMEOUT, await_within};
use tokio::{net::TcpListener, sync::Semaphore};
use tokio_util::sync::CancellationToken;

pub struct Harness {
    pub url: String,
    pub http: Client,
    pub context: Context,
    pub stop: CancellationToken,
    arrived: Arc<Semaphore>,
}

impl Drop for Harness {
    fn drop(&mut self) {
        self.stop.cancel();
    }
}

pub fn config(applier_url: &str) -> Config {
    Config {
        listen: None,
        applier_url: applier_url.to_owned(),
        refold_seconds: 0,
    }
}

impl Harness {
    pub async fn new() -> Self {
        Self::with_applier("http://127.0.0.1:1").await
    }

    pub async fn with_applier(applier_url: &str) -> Self {
        Self::with_limits(applier_url, Limits::default()).await
    }

    /// Starts the server with these limits on connections.
    pub async fn with_limits(applier_url: &str, limits: Limits) -> Self {
        Self::start(applier_url, limits, |blobs| Arc::new(blobs)).await
    }

    /// Starts the server with the object storage that `wrap` returns.
    pub async fn with_blobs(wrap: impl FnOnce(EmbeddedBlobs) -> Arc<dyn Blobs>) -> Self {
        Self::start("http://127.0.0.1:1", Limits::default(), wrap).await
    }

    async fn start(
        applier_url: &str,
        limits: Limits,
        wrap: impl FnOnce(EmbeddedBlobs) -> Arc<dyn Blobs>,
    ) -> Self {
        bootstrap::install_tls();
        let database = Database::open_temporary().expect("a database in memory");
        let records = Records::new(wrap(
            EmbeddedBlobs::open(database.clone()).await.expect("tables"),
        ));
        let states = Arc::new(
            EmbeddedStateStore::open(database.clone())
                .await
                .expect("tables"),
        );
        let bus = Arc::new(EmbeddedBus::open(database).await.expect("tables"));
        let access = Access::allow_local(records.clone(), Tenant::local());
        let mut context = Context::new("status-worker", bus, records, states, access);
        context.internal_token = "internal".into();
        let stop = CancellationToken::new();
        context.stopping = stop.clone();
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
        let url = format!("http://{}", listener.local_addr().expect("bound"));
        let arrived = Arc::new(Semaphore::new(0));
        let counted = arrived.clone();
        let router = app(
            &context,
            status_worker::routes(&context, &config(applier_url)),
        );
        let router = router.layer(map_request(move |request: Request| {
            counted.add_permits(1);
            async { request }
        }));
        tokio::spawn(Server { limits }.serve(listener, router, stop.clone()));
        let http = Client::builder()
            .no_proxy()
            .tls_certs_only([])
            .build()
            .expect("a client");
        Self {
            url,
            http,
            context,
            stop,
            arrived,
        }
    }

    pub fn get(&self, path: &str) -> RequestBuilder {
        self.http.get(format!("{}{path}", self.url))
    }

    /// Creates a token that may read tasks. Returns its record, and the token itself.
    pub async fn create_token(&self) -> (Token, Secret) {
        let (token, secret) =
            bootstrap::issue_token(Tenant::local().name, [Scope::Read], None, String::new());
        self.context
            .records
            .access()
            .put_token(&token)
            .await
            .expect("written");
        (token, secret)
    }

    /// Revokes a token. The server notices it at the next check.
    pub async fn revoke_token(&self, token: &Token) {
        self.context
            .records
            .access()
            .delete_token(&token.id)
            .await
            .expect("deleted");
        self.context.access.refresh();
    }

    /// Waits for the next request to arrive.
    pub async fn wait_for_request(&self) {
        let arrived = tokio::time::timeout(HANG_TIMEOUT, self.arrived.acquire()).await;
        arrived
            .expect("a request arrives")
            .expect("never closed")
            .forget();
    }

    pub async fn add_facts(&self, facts: &[Fact]) {
        self.context.states.add_facts(facts).await.expect("added");
    }

    pub async fn publish(&self, fact: &Fact) {
        let route = Route::Fact(fact.body.type_name());
        self.context
            .bus
            .publish(&route, task_history::to_message(fact))
            .await
            .expect("confirmed");
    }

    /// Runs the consumer until the harness is dropped.
    pub fn start_consumer(&self) {
        let (context, stop) = (self.context.clone(), self.stop.clone());
        tokio::spawn(status_worker::run(
            context,
            config("http://127.0.0.1:1"),
            stop,
        ));
    }
}

pub fn new_key() -> TaskKey {
    TaskKey {
        tenant: "local".parse().expect("label"),
        id: TaskId::new(),
    }
}

pub fn task_name(key: &TaskKey) -> TaskName {
    TaskName::generated(key.id)
}

pub fn fact(key: &TaskKey, revision: Revision, body: FactBody) -> Fact {
    let (tenant, task, name) = (key.tenant.clone(), key.id, task_name(key));
    Fact {
        tenant,
        task,
        name,
        revision,
        time: Timestamp::now(),
        stamps: Default::default(),
        body,
    }
}

pub fn submitted() -> FactBody {
    FactBody::Submitted {
        command: CommandKind::Apply,
        files: 1,
        to: None,
        actor: None,
        take_over: false,
        context: Box::default(),
    }
}

pub fn applied() -> FactBody {
    FactBody::Applied {
        observed_version: 7,
        objects: vec![],
        kept: vec![],
        warnings: vec![],
    }
}

pub fn new_command(key: &TaskKey, revision: Revision, action: Action) -> Command {
    Command {
        tenant: key.tenant.clone(),
        task: key.id,
        name: task_name(key),
        revision,
        action,
        options: Options::default(),
        created: Timestamp::now(),
        actor: "local".into(),
        traceparent: None,
        idempotency: None,
        no_rotation_since: None,
    }
}

pub fn apply_action() -> Action {
    Action::Apply {
        sources: vec![SourceFile {
            name: "a.yaml".into(),
            content: "kind: ConfigMap".into(),
        }],
    }
}

pub async fn send(request: RequestBuilder) -> (u16, Value) {
    let response = request.send().await.expect("answered");
    let status = response.status().as_u16();
    let text = response.text().await.expect("a body");
    (
        status,
        serde_json::from_str(&text).unwrap_or(Value::String(text)),
    )
}

/// Repeats a request until the task is in that state.
pub async fn wait_for_state(harness: &Harness, path: &str, state: &str) -> Value {
    let state_reached = async {
        loop {
            let (_, body) = send(harness.get(path)).await;
            if body["state"] == state {
                return body;
            }
            tokio::task::yield_now().await;
        }
    };
    await_within("the state", Duration::from_secs(60), state_reached).await
}
