//! Environment of a test: the service with embedded stores, an embedded bus and the sandbox, with a handler that adds
//! all facts to the states.

use std::{sync::Arc, time::Duration};

use apply_engine::{Engine, Limits};
use async_trait::async_trait;
use bootstrap::{Access, Context, Platform};
use cluster_applier::{Clusters, Config};
use embedded::Database;
use jiff::Timestamp;
use kube::Client;
use messaging::{
    Bus as _, Delivery, Handler, HandlerError, Message, Route,
    topology::{CLUSTER_APPLIER, STATUS_WORKER},
};
use parking_lot::Mutex;
use sandbox::Sandbox;
use serde_json::{Value, json};
pub use task_model::annotations::NEEDS;
use task_model::annotations::{SPEC_HASH, TASK, TENANT};
use task_model::{
    Action, Command, Fact, FactBody, Health, Options, Outcome, Problem, Rendered, Revision, State,
    TaskId, TaskKey, TaskStatus, Tenant, fact::CommandKind, record::RenderedObject,
};
use task_services::TaskServers;
use task_states::{Lease, embedded::EmbeddedStateStore};
use testkit_bus::RecordingBus;
use tokio::task::JoinHandle;
use tokio_util::sync::{CancellationToken, DropGuard};

use crate::pausable_blobs::PausableBlobs;

pub const SOON: Duration = Duration::from_secs(60);

pub struct World {
    pub context: Context,
    pub blobs: Arc<PausableBlobs>,
    pub client: Client,
    pub clusters: Clusters,
    /// Servers that tasks can ask for; simulated ones by default.
    pub servers: TaskServers,
    pub key: TaskKey,
    facts: Arc<Mutex<Vec<Fact>>>,
    /// While this is locked, no facts are added.
    pub fact_lock: Arc<tokio::sync::Mutex<()>>,
    pub bus: Arc<RecordingBus>,
    /// Seconds after which a deletion is reported as blocked.
    pub rollback_seconds: u32,
    /// Namespaces that the next replica watches. If empty, all of them.
    pub watch_namespaces: Vec<String>,
    _running: DropGuard,
}

/// Adds facts to the states like status-worker.
struct FactHandler(Context, Arc<Mutex<Vec<Fact>>>, Arc<tokio::sync::Mutex<()>>);

#[async_trait]
impl Handler for FactHandler {
    async fn handle(&self, delivery: Delivery) -> Result<(), HandlerError> {
        let fact: Fact = delivery.message.decode_data().map_err(HandlerError::fail)?;
        let _unlocked = self.2.lock().await;
        // Listed first, so that a test that has waited for a status finds the facts behind it.
        self.1.lock().push(fact.clone());
        self.0
            .states
            .add_facts(&[fact])
            .await
            .map_err(HandlerError::retry)?;
        Ok(())
    }
}

/// Creates the context of the service. Its addresses of the servers for tasks do not exist.
fn create_context(
    bus: &Arc<RecordingBus>,
    records: task_records::Records,
    states: Arc<EmbeddedStateStore>,
) -> Context {
    let access = Access::allow_local(records.clone(), Tenant::local());
    let mut context = Context::new("cluster-applier", bus.clone(), records, states, access);
    context.internal_token = "between-us".into();
    context.platform = Arc::new(Platform {
        task_rabbitmq: "amqp://rabbitmq.test:5672".to_owned(),
        task_redis: "redis-cluster://redis.test:6379".to_owned(),
        task_storage: "s3://test".to_owned(),
        ..Platform::default()
    });
    context
}

impl World {
    /// Starts the environment with one replica of the service.
    pub async fn start() -> Self {
        let world = Self::without_service().await;
        world.start_replica();
        world
    }

    /// Starts the environment without the service.
    pub async fn without_service() -> Self {
        let database = Database::open_temporary().unwrap();
        let embedded = Arc::new(
            messaging::embedded::EmbeddedBus::open(database.clone())
                .await
                .unwrap(),
        );
        let bus = RecordingBus::new(embedded);
        let blobs = PausableBlobs::new(
            blobs::embedded::EmbeddedBlobs::open(database.clone())
                .await
                .unwrap(),
        );
        let states = Arc::new(EmbeddedStateStore::open(database).await.unwrap());
        let mut context = create_context(&bus, task_records::Records::new(blobs.clone()), states);
        let stop = CancellationToken::new();
        let sandbox = Sandbox::new(sandbox::Options::default());
        let client = sandbox.client();
        let token = stop.clone();
        tokio::spawn(async move { sandbox.run(token).await });
        let facts = Arc::new(Mutex::new(vec![]));
        let fact_lock = Arc::<tokio::sync::Mutex<()>>::default();
        let handler = Arc::new(FactHandler(
            context.clone(),
            facts.clone(),
            fact_lock.clone(),
        ));
        let (consumed, token) = (bus.clone(), stop.clone());
        tokio::spawn(async move { consumed.consume(&STATUS_WORKER, handler, token).await });
        context.stopping = stop.clone();
        let clusters = Clusters::single(Engine::new(client.clone(), Limits::default()));
        let key = TaskKey {
            tenant: "local".parse().unwrap(),
            id: TaskId::new(),
        };
        Self {
            context,
            blobs,
            client,
            clusters,
            servers: TaskServers::simulated(),
            key,
            facts,
            fact_lock,
            bus,
            rollback_seconds: 3,
            watch_namespaces: vec![],
            _running: stop.drop_guard(),
        }
    }

    /// Starts a replica of the service.
    pub fn start_replica(&self) {
        self.start_replica_until(self.context.stopping.clone());
    }

    /// Starts a replica of the service that runs until `stop`.
    pub fn start_replica_until(&self, stop: CancellationToken) -> JoinHandle<()> {
        let (context, clusters, servers) = (
            self.context.clone(),
            self.clusters.clone(),
            self.servers.clone(),
        );
        let watch_namespaces = self.watch_namespaces.clone();
        let config = Config {
            rollback_seconds: self.rollback_seconds,
            watch_namespaces,
            ..Config::default()
        };
        tokio::spawn(cluster_applier::run_on(
            context, clusters, servers, config, stop,
        ))
    }

    /// Waits for the outcome of a command.
    pub async fn wait_for_outcome(&self, n: Revision) -> Outcome {
        let probe = || async {
            let outcome = self
                .context
                .records
                .read_outcome(&self.key, n)
                .await
                .unwrap();
            outcome.ok_or_else(|| format!("{n} has not ended"))
        };
        testkit::until("an outcome", SOON, probe).await.unwrap()
    }

    /// Stores and publishes a revision that yaml-manager accepted.
    pub async fn submit_revision(&self, n: Revision, options: Options, objects: &[Value]) {
        self.store_revision(n, options, objects).await;
        self.publish(
            n,
            FactBody::Submitted {
                command: CommandKind::Apply,
                files: 1,
                to: None,
                actor: None,
                take_over: false,
                context: Box::default(),
            },
        )
        .await;
        self.publish(
            n,
            FactBody::Validated {
                objects: 1,
                warnings: vec![],
                added: vec![],
            },
        )
        .await;
    }

    /// Stores an accepted revision without publishing it.
    pub async fn store_revision(&self, n: Revision, options: Options, objects: &[Value]) {
        self.store_command(n, Action::Apply { sources: vec![] }, options)
            .await;
        let object = |manifest: &Value| RenderedObject {
            manifest: self.with_labels(manifest),
            file: "a.yaml".into(),
            document: 0,
            line: 1,
        };
        let needs = objects
            .iter()
            .filter_map(|manifest| manifest["metadata"]["annotations"][NEEDS].as_str());
        let needs = needs
            .flat_map(|names| names.split(", "))
            .map(|name| name.parse().unwrap())
            .collect();
        let rendered = Rendered {
            objects: objects.iter().map(object).collect(),
            needs,
            ..Rendered::default()
        };
        self.context
            .records
            .put_rendered(&self.key, n, &rendered)
            .await
            .unwrap();
    }

    pub async fn delete_task(&self, n: Revision) {
        self.store_command(n, Action::Delete, Options::default())
            .await;
        self.publish(n, FactBody::RollbackRequested { actor: None })
            .await;
    }

    /// Stores a command without publishing it.
    pub async fn store_command(&self, n: Revision, action: Action, options: Options) {
        let command = Command {
            tenant: self.key.tenant.clone(),
            task: self.key.id,
            name: "shop".parse().unwrap(),
            revision: n,
            action,
            options,
            created: Timestamp::now(),
            actor: "local".into(),
            traceparent: None,
            idempotency: None,
            no_rotation_since: None,
        };
        assert!(self.context.records.create_command(&command).await.unwrap());
    }

    pub async fn publish(&self, revision: Revision, body: FactBody) {
        let name = "shop".parse().unwrap();
        let fact = Fact {
            tenant: self.key.tenant.clone(),
            task: self.key.id,
            name,
            revision,
            time: Timestamp::now(),
            stamps: Default::default(),
            body,
        };
        self.context
            .bus
            .publish(
                &Route::Fact(fact.body.type_name()),
                task_history::to_message(&fact),
            )
            .await
            .unwrap();
    }

    pub fn with_labels(&self, manifest: &Value) -> Value {
        let mut manifest = manifest.clone();
        manifest["metadata"]["namespace"] = json!("default");
        let labels = json!({TASK: self.key.id, TENANT: "local"});
        manifest["metadata"]["labels"] = labels.clone();
        if let Some(template) = manifest
            .pointer_mut("/spec/template/metadata/labels")
            .and_then(Value::as_object_mut)
        {
            template.extend(labels.as_object().unwrap().clone());
        }
        manifest
    }

    /// Applies a manifest under the service's field manager, but without the checks of the service, like a stale
    /// writer.
    pub async fn write_stale(&self, path: &str, manifest: &Value) {
        let path = format!("{path}?force=true&fieldManager=marea-{}", self.key.id);
        let request =
            http::Request::patch(path).header("content-type", "application/apply-patch+yaml");
        let body = self.with_labels(manifest).to_string().into_bytes();
        let _: Value = self
            .client
            .request(request.body(body).unwrap())
            .await
            .unwrap();
    }

    /// Brings about the same state as a crash two hours ago: the parent announces a Job `copy` with the spec of `job`,
    /// but nothing else shows whether the copy ran.
    pub async fn announce_copy_of_job(&self, job: &str, copy: &str) {
        let job = self
            .get(&format!("/apis/batch/v1/namespaces/default/jobs/{job}"))
            .await
            .unwrap();
        let hash = job["metadata"]["annotations"][SPEC_HASH].as_str().unwrap();
        let announced = json!({format!("{copy}/{hash}"): jiff::Timestamp::now() - jiff::SignedDuration::from_hours(2)});
        let parent = format!("marea-{}", self.key.id);
        let announcement = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": parent},
            "data": {"starting": announced.to_string()}});
        self.write_stale(
            &format!("/api/v1/namespaces/default/configmaps/{parent}"),
            &announcement,
        )
        .await;
    }

    /// Waits until the task's status is as expected.
    pub async fn wait_for_status(&self, expected: impl Fn(&TaskStatus) -> bool) -> Arc<TaskStatus> {
        let probe = || async {
            let status = self
                .context
                .states
                .read_status(&self.key)
                .await
                .unwrap()
                .ok_or("no status yet".to_owned())?;
            if expected(&status) {
                Ok(status)
            } else {
                Err(format!("{status:#?}"))
            }
        };
        testkit::until("the status", SOON, probe).await.unwrap()
    }

    pub async fn wait_for_state(&self, n: Revision, state: State) -> Arc<TaskStatus> {
        self.wait_for_status(|s| s.desired_revision == n && s.state == state)
            .await
    }

    /// Returns the facts of a type so far.
    pub fn facts(&self, name: &str) -> Vec<Fact> {
        self.facts
            .lock()
            .iter()
            .filter(|f| f.body.type_name() == name)
            .cloned()
            .collect()
    }

    pub async fn get(&self, path: &str) -> Option<Value> {
        match self
            .client
            .request(http::Request::get(path).body(vec![]).unwrap())
            .await
        {
            Ok(object) => Some(object),
            Err(kube::Error::Api(status)) if status.code == 404 => None,
            Err(error) => panic!("{error}"),
        }
    }

    /// Waits until this health is the last one published.
    pub async fn wait_for_published_health(&self, expected: Health) {
        let probe = || async {
            let last = self
                .bus
                .published
                .lock()
                .iter()
                .rev()
                .find_map(progress_health);
            if last == Some(expected) {
                Ok(())
            } else {
                Err(format!("{last:?}"))
            }
        };
        testkit::until("the published health", SOON, probe)
            .await
            .unwrap();
    }

    /// Changes an object as another writer.
    pub async fn patch(&self, path: &str, patch: &Value) {
        let request =
            http::Request::patch(path).header("content-type", "application/merge-patch+json");
        let _: Value = self
            .client
            .request(request.body(patch.to_string().into_bytes()).unwrap())
            .await
            .unwrap();
    }

    /// Waits until the lease of the task is free, and takes it for this time, as another process would.
    pub async fn take_lease(&self, time: Duration) -> Lease {
        let acquire = || async {
            let lease = self
                .context
                .states
                .acquire_lease(&self.key, "another", time)
                .await
                .unwrap();
            lease.ok_or("a replica holds it")
        };
        testkit::until("the lease", SOON, acquire).await.unwrap()
    }

    /// Waits until no message of cluster-applier is queued or in progress.
    pub async fn wait_until_idle(&self) {
        self.wait_for_empty_queue(CLUSTER_APPLIER.name).await;
    }

    /// Waits until every fact so far is added to the states.
    pub async fn wait_until_facts_are_added(&self) {
        self.wait_for_empty_queue(STATUS_WORKER.name).await;
    }

    async fn wait_for_empty_queue(&self, queue: &str) {
        let probe = || async {
            let depth = self.context.bus.queue_depth(queue).await.unwrap();
            if depth.ready + depth.unacknowledged == 0 {
                Ok(())
            } else {
                Err(format!("{depth:?}"))
            }
        };
        testkit::until("an empty queue", SOON, probe).await.unwrap();
    }
}

fn progress_health(message: &Message) -> Option<Health> {
    match message.decode_data::<Fact>().ok()?.body {
        FactBody::Progress { health, .. } => Some(health),
        _ => None,
    }
}

pub fn codes(problems: &[Problem]) -> Vec<&str> {
    problems.iter().map(|p| p.code.as_str()).collect()
}

pub fn config_map(name: &str, value: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}, "data": {"key": value}})
}

pub fn deployment(name: &str, outcome: &str) -> Value {
    let annotations = if outcome.is_empty() {
        json!({})
    } else {
        json!({sandbox::names::OUTCOME: outcome})
    };
    json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"name": name}, "spec": {
        "replicas": 2, "selector": {"matchLabels": {"app": name}},
        "template": {"metadata": {"labels": {"app": name}, "annotations": annotations},
            "spec": {"containers": [{"name": "main", "image": "example/main:1"}]}}}})
}

pub fn job(name: &str, run_for: &str) -> Value {
    json!({"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": name}, "spec": {
        "template": {"metadata": {"labels": {"app": name}, "annotations": {sandbox::names::RUN_FOR: run_for}},
            "spec": {"restartPolicy": "Never", "containers": [{"name": "main", "image": "example/main:1"}]}}}})
}

pub fn deadline(seconds: u32) -> Options {
    Options {
        ready_deadline_seconds: seconds,
        ..Options::default()
    }
}

/// Returns a deadline that a test can wait for, and that pods and reverts keep even if the machine stalls for 2 s.
pub fn short_deadline() -> Options {
    deadline(5)
}

pub const HEALTHY: Health = Health::Healthy;
