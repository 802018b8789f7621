//! Environment of a test: a namespace with a Deployment, metrics, records, and any number of replicas of the service.

use std::{sync::Arc, time::Duration};

use autoscaler::{Autoscaler, Config};
use blobs::{Blobs, embedded::EmbeddedBlobs};
use bootstrap::{Access, CoreContext, Secret};
use embedded::Database;
use k8s_openapi::api::{apps::v1::Deployment, core::v1::Event};
use kube::{
    Client,
    api::{Api, ListParams, Patch, PatchParams, PostParams},
};
use messaging::embedded::EmbeddedBus;
use reqwest::Method;
use serde_json::{Value, json};
use task_model::Tenant;
use task_records::Records;
use testkit::{Folder, until};
use tokio::{net::TcpListener, task::JoinHandle};
use tokio_util::sync::{CancellationToken, DropGuard};
use uuid::Uuid;

use crate::metric_server::MetricServer;

/// Longest time that anything may take on a busy machine.
pub const SOON: Duration = Duration::from_secs(60);

pub struct World {
    pub client: Client,
    pub namespace: String,
    pub metrics: MetricServer,
    pub context: CoreContext,
    /// Namespaces in which the service searches ConfigMaps with rules.
    pub scaling_namespaces: Vec<String>,
    /// Name of the Lease. If it is empty, a replica always leads.
    pub scaling_lease: String,
    folder: Folder,
    _sandbox: Option<DropGuard>,
}

/// Waits until somebody asks a server for a metric.
pub async fn await_request(metrics: &MetricServer) {
    let is_asked = || async {
        if metrics.requests() > 0 {
            Ok(())
        } else {
            Err("none")
        }
    };
    until("a request for a metric", SOON, is_asked)
        .await
        .unwrap();
}

/// Running replica of the service.
pub struct Replica {
    pub url: String,
    pub stop: CancellationToken,
    scaling: JoinHandle<()>,
}

impl Drop for Replica {
    fn drop(&mut self) {
        self.kill();
    }
}

impl Replica {
    /// Ends the replica at once, as SIGKILL does.
    pub fn kill(&self) {
        self.scaling.abort();
        self.stop.cancel();
    }

    /// Ends the replica gracefully.
    pub async fn finish(mut self) {
        self.stop.cancel();
        (&mut self.scaling).await.unwrap();
    }

    pub async fn send(&self, method: Method, path: &str) -> (u16, Value) {
        let response = testkit::http()
            .request(method, format!("{}{path}", self.url))
            .send()
            .await
            .unwrap();
        (response.status().as_u16(), response.json().await.unwrap())
    }

    /// Waits until the response to a GET fits.
    pub async fn await_json(&self, path: &str, what: &str, fits: impl Fn(&Value) -> bool) -> Value {
        let found = until(what, SOON, || async {
            let (status, body) = self.send(Method::GET, path).await;
            if status == 200 && fits(&body) {
                Ok(body)
            } else {
                Err(body.to_string())
            }
        });
        found.await.unwrap()
    }
}

impl World {
    pub async fn sandbox() -> Self {
        let sandbox = sandbox::Sandbox::new(sandbox::Options::default());
        let stop = CancellationToken::new();
        let (driven, token) = (sandbox.clone(), stop.clone());
        tokio::spawn(async move { driven.run(token).await });
        let world = Self::new(sandbox.client(), Some(stop.drop_guard())).await;
        let namespace =
            serde_json::from_value(json!({"metadata": {"name": world.namespace}})).unwrap();
        let namespaces: Api<k8s_openapi::api::core::v1::Namespace> = Api::all(world.client.clone());
        namespaces
            .create(&PostParams::default(), &namespace)
            .await
            .unwrap();
        world
    }

    pub async fn real() -> Option<Self> {
        let cluster = testkit::Kubernetes::shared().await?;
        let world = Self::new(cluster.client().await, None).await;
        cluster.create_namespace(&world.namespace).await;
        Some(world)
    }

    async fn new(client: Client, sandbox: Option<DropGuard>) -> Self {
        let database = Database::open_temporary().unwrap();
        let blobs = EmbeddedBlobs::open(database.clone()).await.unwrap();
        let context = Self::create_context(database, Arc::new(blobs)).await;
        let namespace = format!("scaling-{}", &Uuid::now_v7().simple().to_string()[20..]);
        let (metrics, folder) = (MetricServer::start().await, Folder::new("autoscaler"));
        let scaling_namespaces = vec![namespace.clone()];
        let scaling_lease = Config::default().scaling_lease;
        Self {
            client,
            namespace,
            metrics,
            context,
            scaling_namespaces,
            scaling_lease,
            folder,
            _sandbox: sandbox,
        }
    }

    async fn create_context(database: Database, blobs: Arc<dyn Blobs>) -> CoreContext {
        let records = Records::new(blobs);
        let bus = Arc::new(EmbeddedBus::open(database).await.unwrap());
        let access = Access::allow_local(records.clone(), Tenant::local());
        CoreContext::new("autoscaler", bus, records, access)
    }

    /// Replaces the store of all records.
    pub async fn with_blobs(mut self, blobs: Arc<dyn Blobs>) -> Self {
        self.context = Self::create_context(Database::open_temporary().unwrap(), blobs).await;
        self
    }

    /// Creates the Deployment `gateway`.
    pub async fn deploy(&self, replicas: u32) {
        self.deployments()
            .create(&PostParams::default(), &self.manifest(replicas))
            .await
            .unwrap();
    }

    fn manifest(&self, replicas: u32) -> Deployment {
        let labels = json!({"app": "gateway"});
        let template = json!({"metadata": {"labels": labels}, "spec": {"containers": [{"name": "c", "image": "i"}]}});
        let spec = json!({"replicas": replicas, "selector": {"matchLabels": labels}, "template": template});
        serde_json::from_value(json!({"metadata": {"name": "gateway"}, "spec": spec})).unwrap()
    }

    pub fn deployments(&self) -> Api<Deployment> {
        Api::namespaced(self.client.clone(), &self.namespace)
    }

    /// Applies the manifest of the Deployment, as a GitOps tool does.
    pub async fn apply_manifest(&self, replicas: u32) {
        let mut manifest = serde_json::to_value(self.manifest(replicas)).unwrap();
        manifest["apiVersion"] = json!("apps/v1");
        manifest["kind"] = json!("Deployment");
        let manager = PatchParams::apply("argocd-controller").force();
        self.deployments()
            .patch("gateway", &manager, &Patch::Apply(manifest))
            .await
            .unwrap();
    }

    /// Scales the Deployment as `kubectl scale` does.
    pub async fn scale_by_hand(&self, replicas: u32) {
        let patch = Patch::Merge(json!({"spec": {"replicas": replicas}}));
        self.deployments()
            .patch_scale("gateway", &PatchParams::apply("kubectl"), &patch)
            .await
            .unwrap();
    }

    pub async fn replicas(&self) -> i32 {
        self.deployments()
            .get("gateway")
            .await
            .unwrap()
            .spec
            .unwrap()
            .replicas
            .unwrap()
    }

    pub async fn await_replicas(&self, expected: i32) {
        let reached = until("the number of replicas", SOON, || async {
            let replicas = self.replicas().await;
            if replicas == expected {
                Ok(())
            } else {
                Err(format!("{replicas} instead of {expected}"))
            }
        });
        reached.await.unwrap();
    }

    /// Waits for an Event with this reason that `kubectl describe` shows for the workload, and returns its message.
    pub async fn await_event(&self, reason: &str) -> String {
        let events: Api<Event> = Api::namespaced(self.client.clone(), &self.namespace);
        let uid = self
            .deployments()
            .get("gateway")
            .await
            .unwrap()
            .metadata
            .uid
            .unwrap();
        let is_own = |event: &Event| event.involved_object.uid.as_ref() == Some(&uid);
        let found = until("an Event on the workload", SOON, || async {
            let list = events
                .list(&ListParams::default())
                .await
                .map_err(|e| e.to_string())?;
            let own = list
                .items
                .into_iter()
                .find(|event| event.reason.as_deref() == Some(reason) && is_own(event));
            own.and_then(|event| event.message)
                .ok_or_else(|| "none".to_owned())
        });
        found.await.unwrap()
    }

    /// Waits until the rules have asked the metrics several more times.
    pub async fn await_rounds(&self) {
        let before = self.metrics.requests();
        let asked = until("more rounds", SOON, || async {
            let rounds = self.metrics.requests() - before;
            if rounds >= 4 {
                Ok(())
            } else {
                Err(format!("{rounds} so far"))
            }
        });
        asked.await.unwrap();
    }

    /// Returns the rule `gateway`, which keeps between 40 and 80 requests per replica. `more` adds further keys.
    pub fn rule(&self, more: &str) -> String {
        format!(
            "
  - name: gateway
    workload: {{kind: Deployment, namespace: {}, name: gateway}}
    replicas: {{min: 1, max: 20}}
    check_every: 1s
    scale_up: {{wait: 1s}}
    scale_down: {{wait: 1s}}
    {more}
    metrics:
      - {{strategy: threshold, source: metrics, path: load, json_path: $.value, unit: requests/s, per_replica: true,
         scale_up_above: 80, scale_down_below: 40, step: 2}}",
            self.namespace
        )
    }

    /// Writes the administrator's rule file. The source `metrics` is the server of this test, shared with the tenant. A
    /// test can hold its answers for a minute.
    pub fn write_rules(&self, rules: &str) {
        let (url, tenant) = (self.metrics.url(), &self.namespace);
        let sources = format!(
            "sources: {{metrics: {{type: http, url: '{url}', timeout: 60s, share_with: [{tenant}]}}}}"
        );
        self.folder
            .write("rules.yaml", &format!("{sources}\nrules: {rules}\n"));
    }

    pub fn config(&self) -> Config {
        Config {
            listen: None,
            scaling_rules: self.folder.path().join("rules.yaml").display().to_string(),
            scaling_namespaces: self.scaling_namespaces.clone(),
            scaling_lease: self.scaling_lease.clone(),
            ..Config::default()
        }
    }

    pub async fn start(&self) -> Replica {
        self.start_with(self.client.clone()).await
    }

    /// Starts a replica that reaches the cluster through another client.
    pub async fn start_with(&self, client: Client) -> Replica {
        // Requests are still forwarded to a killed leader, so no other test may get its port.
        let listener = TcpListener::bind(("127.0.0.1", testkit::free_port()))
            .await
            .unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let config = Config {
            own_url: url.clone(),
            ..self.config()
        };
        let autoscaler = Autoscaler::new(
            &self.context,
            client,
            &self.namespace,
            &config,
            "",
            &Secret::default(),
        );
        let stop = CancellationToken::new();
        let router = bootstrap::app(&self.context, autoscaler::routes(&autoscaler));
        tokio::spawn(bootstrap::serve(listener, router, None, stop.clone()));
        let token = stop.clone();
        let scaling = tokio::spawn(async move { autoscaler.scale(token).await });
        Replica { url, stop, scaling }
    }
}
