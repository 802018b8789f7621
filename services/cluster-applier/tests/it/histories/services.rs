//! `yaml-manager` and `cluster-applier` with records and messages in memory. A crash drops a handler after an effect.

use std::{
    collections::BTreeMap,
    sync::{
        Arc, LazyLock,
        atomic::{AtomicU32, Ordering},
    },
};

use apply_engine::{Engine, Limits};
use async_trait::async_trait;
use blobs::{BlobEntry, Blobs};
use bootstrap::{Access, Context};
use bytes::Bytes;
use cluster_applier::Clusters;
use jiff::Timestamp;
use kube::{Client, client::Body};
use messaging::{
    BrokerError, Bus, DeadLetter, DeadLetterError, Delivery, Handler, Message, PublishError,
    QueueDepth, Route,
    topology::{CLUSTER_APPLIER, QueueSet, YAML_MANAGER},
};
use parking_lot::Mutex;
use task_model::{Fact, Tenant};
use task_services::TaskServers;
use task_states::embedded::EmbeddedStateStore;
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

use super::backend::Backend;

/// No history uses them, and their clients take long to load certificates.
pub static SERVERS: LazyLock<TaskServers> = LazyLock::new(TaskServers::simulated);

/// Everything that outlives a crash.
pub struct Stores {
    clock: Box<dyn Fn() -> Timestamp + Send + Sync>,
    blobs: Mutex<BTreeMap<String, Bytes>>,
    /// Messages with the time at which they are due, and their queue.
    pub messages: Mutex<Vec<(Timestamp, &'static str, Delivery)>>,
    pub facts: Mutex<Vec<Fact>>,
    handlers: Mutex<BTreeMap<&'static str, Arc<dyn Handler>>>,
    /// Number of effects until the crash; 0 for none.
    pub effects_left: AtomicU32,
    crashed: Notify,
    pub cluster_writes: AtomicU32,
}

impl Stores {
    pub fn new(backend: &Backend) -> Arc<Self> {
        Arc::new(Self {
            clock: Box::new(backend.clock()),
            blobs: Mutex::default(),
            messages: Mutex::default(),
            facts: Mutex::default(),
            handlers: Mutex::default(),
            effects_left: AtomicU32::new(0),
            crashed: Notify::new(),
            cluster_writes: AtomicU32::new(0),
        })
    }

    async fn count_effect(&self) {
        if self
            .effects_left
            .try_update(Ordering::Relaxed, Ordering::Relaxed, |left| {
                left.checked_sub(1)
            })
            == Ok(1)
        {
            self.crashed.notify_one();
            std::future::pending::<()>().await;
        }
    }

    /// Returns false if the process has crashed.
    pub async fn deliver(&self, queue: &str, delivery: Delivery) -> bool {
        let handler = self.handlers.lock()[queue].clone();
        tokio::select! {
            biased;
            () = self.crashed.notified() => false,
            handled = handler.handle(delivery) => handled.map(|()| true).unwrap(),
        }
    }

    /// Starts both services without any memory of earlier processes, or of their leases.
    pub async fn start_services(self: &Arc<Self>, backend: &Backend) -> (Context, Clusters) {
        let keys = task_records::WrappingKeys::parse(&"k".repeat(32)).unwrap();
        let records = task_records::Records::new(self.clone()).with_wrapping_keys(keys);
        let states = EmbeddedStateStore::open(embedded::Database::open_temporary().unwrap())
            .await
            .unwrap();
        let access = Access::allow_local(records.clone(), Tenant::local());
        let mut context =
            Context::new("histories", self.clone(), records, Arc::new(states), access);
        context.internal_token = "between-us".into();
        let engine = Engine::new(self.count_writes(backend), Limits::default());
        let clusters = Clusters::single(engine.with_clock(backend.clock()));
        // The services only hand their handlers to the bus.
        let stop = CancellationToken::new();
        stop.cancel();
        yaml_manager::run(
            (*context).clone(),
            yaml_manager::Config { listen: None },
            stop.clone(),
        )
        .await
        .unwrap();
        let config = cluster_applier::Config::default();
        Box::pin(cluster_applier::run_on(
            context.clone(),
            clusters.clone(),
            SERVERS.clone(),
            config,
            stop,
        ))
        .await;
        (context, clusters)
    }

    /// Breaks the cycle between the stores and the handlers.
    pub fn stop_services(&self) {
        self.handlers.lock().clear();
    }

    fn count_writes(self: &Arc<Self>, backend: &Backend) -> Client {
        let (stores, client, model) = (self.clone(), backend.client.clone(), backend.model.clone());
        let service = tower::service_fn(move |request: http::Request<Body>| {
            let is_write = request.method() != http::Method::GET
                && !request.uri().to_string().contains("dryRun");
            if is_write {
                model.lock().reach.see_write(&request);
            }

            let (client, stores) = (client.clone(), stores.clone());
            async move {
                let response = client.send(request).await;
                if is_write {
                    stores.cluster_writes.fetch_add(1, Ordering::Relaxed);
                    stores.count_effect().await;
                }
                response
            }
        });
        Client::new(service, "default")
    }
}

#[async_trait]
impl Blobs for Stores {
    async fn create(&self, key: &str, body: Bytes) -> Result<bool, blobs::Error> {
        let is_new = !self.blobs.lock().contains_key(key);
        if is_new {
            self.put(key, body).await?;
        }
        Ok(is_new)
    }

    async fn put(&self, key: &str, body: Bytes) -> Result<(), blobs::Error> {
        self.blobs.lock().insert(key.to_owned(), body);
        self.count_effect().await;
        Ok(())
    }

    async fn get(&self, key: &str) -> Result<Option<Bytes>, blobs::Error> {
        Ok(self.blobs.lock().get(key).cloned())
    }

    async fn list(
        &self,
        prefix: &str,
        after: Option<&str>,
        limit: usize,
    ) -> Result<Vec<BlobEntry>, blobs::Error> {
        let blobs = self.blobs.lock();
        let keys = blobs
            .keys()
            .filter(|key| key.starts_with(prefix) && Some(key.as_str()) > after)
            .take(limit);
        Ok(keys
            .map(|key| BlobEntry {
                key: key.clone(),
                modified: Timestamp::now(),
            })
            .collect())
    }

    async fn delete(&self, key: &str) -> Result<(), blobs::Error> {
        self.blobs.lock().remove(key);
        self.count_effect().await;
        Ok(())
    }
}

#[async_trait]
impl Bus for Stores {
    async fn publish(&self, route: &Route, message: Message) -> Result<(), PublishError> {
        let now = (self.clock)();
        let target = match route {
            Route::Fact("task.submitted") => Some((now, YAML_MANAGER.name)),
            Route::Fact("task.validated" | "task.rollback_requested") => {
                Some((now, CLUSTER_APPLIER.name))
            }
            Route::Delayed(delay, queue) => Some((now + delay.duration(), queue.name)),
            _ => None,
        };
        if matches!(route, Route::Fact(_)) {
            self.facts.lock().push(message.decode_data().unwrap());
        }
        let delivery = Delivery {
            message,
            redeliveries: 0,
            maybe_repeated: false,
        };
        self.messages
            .lock()
            .extend(target.map(|(due, queue)| (due, queue, delivery)));
        self.count_effect().await;
        Ok(())
    }

    async fn consume(
        &self,
        queue: &'static QueueSet,
        handler: Arc<dyn Handler>,
        _: CancellationToken,
    ) {
        self.handlers.lock().insert(queue.name, handler);
    }

    async fn queue_depth(&self, queue: &str) -> Result<QueueDepth, BrokerError> {
        let ready = self
            .messages
            .lock()
            .iter()
            .filter(|(_, name, _)| *name == queue)
            .count() as u64;
        Ok(QueueDepth {
            ready,
            ..QueueDepth::default()
        })
    }

    async fn check_ready(&self) -> Result<(), BrokerError> {
        Ok(())
    }

    async fn list_dead_letters(&self, _: usize) -> Result<Vec<DeadLetter>, BrokerError> {
        Ok(vec![])
    }

    async fn requeue_dead_letter(&self, _: &str) -> Result<bool, DeadLetterError> {
        Ok(false)
    }

    async fn delete_dead_letter(&self, _: &str) -> Result<bool, DeadLetterError> {
        Ok(false)
    }
}
