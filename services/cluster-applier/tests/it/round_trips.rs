//! Requests to object storage from `POST` to `DONE`, through all four services. They share only the stores.

use std::{sync::Arc, time::Duration};

use apply_engine::{Engine, Limits};
use async_trait::async_trait;
use axum::{Router, body::Body};
use blobs::{BlobEntry, Blobs, Error, embedded::EmbeddedBlobs};
use bootstrap::{Access, Context};
use bytes::Bytes;
use cluster_applier::Clusters;
use messaging::embedded::EmbeddedBus;
use parking_lot::Mutex;
use sandbox::Sandbox;
use task_model::{Revision, State, Tenant};
use task_records::Records;
use task_services::TaskServers;
use task_states::embedded::EmbeddedStateStore;
use tokio_util::sync::CancellationToken;
use tower::ServiceExt as _;

#[derive(Debug, Clone, Copy, Default)]
struct StorageCost {
    /// Longest chain of requests that do not overlap.
    chain: usize,
    /// Most objects in one list.
    longest_list: usize,
}

/// Measures the requests for the records of the tenant `local`.
struct CountingBlobs {
    inner: EmbeddedBlobs,
    cost: Mutex<StorageCost>,
    /// Cost when the last outcome was stored.
    final_cost: Mutex<StorageCost>,
}

impl CountingBlobs {
    async fn count<T>(&self, key: &str, request: impl Future<Output = T>) -> T {
        let earlier = self.cost.lock().chain;
        // Lets concurrent requests begin before this one ends.
        tokio::task::yield_now().await;
        let response = request.await;

        if key.starts_with("local/") {
            let mut cost = self.cost.lock();
            cost.chain = cost.chain.max(earlier + 1);
        }
        response
    }
}

#[async_trait]
impl Blobs for CountingBlobs {
    async fn create(&self, key: &str, body: Bytes) -> Result<bool, Error> {
        let created = self.count(key, self.inner.create(key, body)).await;
        if key.ends_with("/outcome") {
            *self.final_cost.lock() = *self.cost.lock();
        }
        created
    }

    async fn put(&self, key: &str, body: Bytes) -> Result<(), Error> {
        self.count(key, self.inner.put(key, body)).await
    }

    async fn get(&self, key: &str) -> Result<Option<Bytes>, Error> {
        self.count(key, self.inner.get(key)).await
    }

    async fn list(
        &self,
        prefix: &str,
        after: Option<&str>,
        limit: usize,
    ) -> Result<Vec<BlobEntry>, Error> {
        let entries = self
            .count(prefix, self.inner.list(prefix, after, limit))
            .await?;
        let mut cost = self.cost.lock();
        cost.longest_list = cost.longest_list.max(entries.len());
        Ok(entries)
    }

    async fn delete(&self, key: &str) -> Result<(), Error> {
        self.count(key, self.inner.delete(key)).await
    }
}

struct Pipeline {
    context: Context,
    entrypoint: Router,
    blobs: Arc<CountingBlobs>,
}

impl Pipeline {
    async fn start(stop: &CancellationToken) -> Self {
        bootstrap::install_tls();
        let database = embedded::Database::open_temporary().unwrap();
        let inner = EmbeddedBlobs::open(database.clone()).await.unwrap();
        let blobs = Arc::new(CountingBlobs {
            inner,
            cost: Mutex::default(),
            final_cost: Mutex::default(),
        });
        let bus = Arc::new(EmbeddedBus::open(database.clone()).await.unwrap());
        let states = Arc::new(EmbeddedStateStore::open(database).await.unwrap());
        let [context, manager, applier, worker] = [
            "entrypoint",
            "yaml-manager",
            "cluster-applier",
            "status-worker",
        ]
        .map(|service| {
            let records = Records::new(blobs.clone());
            let access = Access::allow_local(records.clone(), Tenant::local());
            Context::new(service, bus.clone(), records, states.clone(), access)
        });

        let sandbox = Sandbox::new(sandbox::Options::default());
        let clusters = Clusters::single(Engine::new(sandbox.client(), Limits::default()));
        let token = stop.clone();
        tokio::spawn(async move { sandbox.run(token).await });

        tokio::spawn(yaml_manager::run(
            (*manager).clone(),
            yaml_manager::Config { listen: None },
            stop.clone(),
        ));
        let config = cluster_applier::Config::default();
        tokio::spawn(cluster_applier::run_on(
            applier,
            clusters,
            TaskServers::simulated(),
            config,
            stop.clone(),
        ));
        let config = status_worker::Config {
            listen: None,
            refold_seconds: 0,
            ..Default::default()
        };
        tokio::spawn(status_worker::run(worker, config, stop.clone()));
        let entrypoint = bootstrap::app(
            &context,
            entrypoint::routes(&context, &entrypoint::Config::default()),
        );
        Self {
            context,
            entrypoint,
            blobs,
        }
    }

    /// Applies five ConfigMaps as a revision of the newest task.
    async fn apply(&self, name: &str, revision: Revision) -> StorageCost {
        let maps = [1, 2, 3, 4, 5].map(|number| {
            format!("apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: {name}{number}}}\ndata: {{v: v{revision}}}\n")
        });
        let request = match revision {
            1 => http::Request::post(format!("/yaml?name={name}")),
            _ => http::Request::put(format!("/yaml/{name}")).header("idempotency-key", revision),
        };
        let request = request.header("content-type", "application/yaml");
        self.run_command(request, maps.join("---\n"), name, revision)
            .await
    }

    /// Returns to the objects of an earlier revision of the newest task.
    async fn revert(&self, name: &str, to: Revision, revision: Revision) -> StorageCost {
        let request = http::Request::put(format!("/yaml/{name}?revision={to}"));
        self.run_command(request, String::new(), name, revision)
            .await
    }

    async fn run_command(
        &self,
        request: http::request::Builder,
        body: String,
        name: &str,
        revision: Revision,
    ) -> StorageCost {
        let request = request
            .header("host", "localhost")
            .body(Body::from(body))
            .unwrap();
        *self.blobs.cost.lock() = StorageCost::default();
        assert_eq!(
            self.entrypoint
                .clone()
                .oneshot(request)
                .await
                .unwrap()
                .status(),
            202
        );

        let done = testkit::until("DONE", Duration::from_secs(60), || async {
            let page = self
                .context
                .states
                .list_tasks(&Tenant::local().name, None, None, 1)
                .await
                .unwrap();
            let newest = page
                .tasks
                .first()
                .map(|task| (task.name.as_str(), task.desired_revision, task.state));
            if newest == Some((name, revision, State::Done)) {
                Ok(())
            } else {
                Err(format!("{newest:?}"))
            }
        });
        done.await.unwrap();
        *self.blobs.final_cost.lock()
    }
}

#[tokio::test]
async fn a_new_task_waits_for_five_requests_to_storage_and_its_50th_revision_for_eight() {
    let stop = CancellationToken::new();
    let _stop = stop.clone().drop_guard();
    let pipeline = Pipeline::start(&stop).await;

    // The best of several counts, because a check of the health may run between two requests.
    let mut new = vec![];
    for name in ["a", "b", "c"] {
        new.push(pipeline.apply(name, 1).await);
    }
    assert_eq!(new.iter().map(|cost| cost.chain).min(), Some(5), "{new:?}");

    for revision in 2..50 {
        pipeline.apply("c", revision).await;
    }
    let mut late = vec![];
    for revision in 50..56 {
        late.push(pipeline.apply("c", revision).await);
    }
    assert_eq!(
        late.iter().map(|cost| cost.chain).min(),
        Some(8),
        "{late:?}"
    );
    assert!(
        late.iter().all(|cost| cost.longest_list < 100),
        "the task has 200 records: {late:?}"
    );

    // To a revision that the recent records cover, and to one that they do not.
    for (to, revision) in [(54, 56), (2, 57)] {
        let cost = pipeline.revert("c", to, revision).await;
        assert!(
            cost.longest_list < 100,
            "the revert to {to} has listed all records: {cost:?}"
        );
    }
}
