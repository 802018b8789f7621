//! Environment of a test: records with two tenants, a running service, and three namespaces if a cluster is needed.

use std::{fmt::Debug, sync::Arc, time::Duration};

use blobs::{Blobs, embedded::EmbeddedBlobs};
use bootstrap::{Access, CoreContext, Secret, issue_token};
use bytes::Bytes;
use embedded::Database;
use futures::future::try_join_all;
use k8s_openapi::api::{
    apps::v1::Deployment,
    core::v1::Pod,
    rbac::v1::{Role, RoleBinding},
};
use kube::{
    Client,
    api::{Api, ListParams, Patch, PatchParams, PostParams},
    core::NamespaceResourceScope,
};
use messaging::embedded::EmbeddedBus;
use reqwest::{Method, RequestBuilder};
use serde::{Serialize, de::DeserializeOwned};
use serde_json::{Value, json};
use task_model::{Tenant, TenantName, access::Scope};
use task_records::Records;
use testkit::until;
use tokio::net::TcpListener;
use tokio_util::sync::{CancellationToken, DropGuard};
use uuid::Uuid;
use versions::{ClusterAccess, Config, EnvironmentPart, Versions};

/// Longest time that anything may take on a busy machine.
pub const SOON: Duration = Duration::from_secs(60);
/// Environments in the order of the board.
pub const ENVIRONMENTS: [&str; 3] = ["dev", "pre", "pro"];

pub struct World {
    context: CoreContext,
    blobs: Arc<dyn Blobs>,
    cluster: Option<TestCluster>,
    /// Token of the tenant `shop`, which owns the namespaces.
    pub shop: Secret,
    /// Token of the tenant `other`.
    pub other: Secret,
}

struct TestCluster {
    admin: Client,
    /// May only do what the service needs.
    reader: Client,
    /// Namespace of each environment.
    namespaces: Vec<String>,
}

/// Running replica of the service.
pub struct Replica {
    pub url: String,
    token: Secret,
    _stop: DropGuard,
}

impl World {
    /// Creates a world without a cluster.
    pub async fn new() -> Self {
        Self::create(None).await
    }

    /// Creates a world with three namespaces. `None` if the cluster's programs are not installed.
    pub async fn with_cluster() -> Option<Self> {
        let cluster = testkit::Kubernetes::shared().await?;
        let suffix = Uuid::now_v7().simple().to_string().split_off(20);
        let namespaces: Vec<_> = ENVIRONMENTS
            .iter()
            .map(|name| format!("{name}-{suffix}"))
            .collect();
        let (admin, reader) = (
            cluster.client().await,
            cluster.client_as("board", &[]).await,
        );
        for namespace in &namespaces {
            cluster.create_namespace(namespace).await;
            allow_reading(&admin, &reader, namespace).await;
        }
        Some(
            Self::create(Some(TestCluster {
                admin,
                reader,
                namespaces,
            }))
            .await,
        )
    }

    async fn create(cluster: Option<TestCluster>) -> Self {
        let database = Database::open_temporary().unwrap();
        let blobs: Arc<dyn Blobs> = Arc::new(EmbeddedBlobs::open(database.clone()).await.unwrap());
        let records = Records::new(blobs.clone());
        let namespaces = cluster
            .as_ref()
            .map(|cluster| cluster.namespaces.clone())
            .unwrap_or_default();
        let shop = create_tenant(&records, "shop", namespaces).await;
        let other = create_tenant(&records, "other", vec!["other".to_owned()]).await;
        let access = Access::require_tokens(records.clone(), &Secret::default());
        let bus = Arc::new(EmbeddedBus::open(database).await.unwrap());
        let context = CoreContext::new("versions", bus, records, access);
        Self {
            context,
            blobs,
            cluster,
            shop,
            other,
        }
    }

    /// Revokes the token of the tenant `shop`.
    pub async fn revoke_shop_token(&self) {
        let id = self.shop.expose().split('_').nth(1).unwrap();
        self.context
            .records
            .access()
            .delete_token(id)
            .await
            .unwrap();
        self.context.access.refresh();
    }

    /// Deletes the tenant `shop` and waits until its histories are gone. Returns the token of a new tenant of this
    /// name.
    pub async fn replace_shop(&self) -> Secret {
        let records = &self.context.records;
        records
            .access()
            .delete_tenant(&"shop".parse().unwrap())
            .await
            .unwrap();
        let deleted = until("the deletion of the histories", SOON, || async {
            let left = self
                .blobs
                .list("_versions/shop/", None, usize::MAX)
                .await
                .unwrap()
                .len();
            if left == 0 {
                Ok(())
            } else {
                Err(format!("{left} are left"))
            }
        });
        deleted.await.unwrap();
        create_tenant(records, "shop", vec![]).await
    }

    /// Stores the histories of services of `shop` that ran once. No pipeline reported them.
    pub async fn store_past_services(&self, number: usize) {
        let entry = json!({"at": "2024-12-01T09:00:00Z", "release": {"image": "shop/web:1"}, "source": "cluster"});
        let history = Bytes::from(json!({"environments": {"pro": [entry]}}).to_string());
        let keys: Vec<_> = (0..number)
            .map(|number| format!("_versions/shop/past-{number}/000000000001"))
            .collect();
        try_join_all(keys.iter().map(|key| self.blobs.put(key, history.clone())))
            .await
            .unwrap();
    }

    /// Stores a history of `shop` with nothing but removals, from this number of environments.
    pub async fn store_removals(&self, number: usize) {
        let removal = json!([{"at": "2024-12-01T09:00:00Z", "source": "pipeline"}]);
        let environments: Value = (0..number)
            .map(|number| (format!("typo-{number}"), removal.clone()))
            .collect();
        let history = Bytes::from(json!({"environments": environments}).to_string());
        self.blobs
            .put("_versions/shop/typo/000000000001", history)
            .await
            .unwrap();
    }

    /// Stores the report of a service in `dev`. Its tenant was deleted while no replica was running.
    pub async fn store_leftover_report(&self, service: &str) {
        let entry = json!({"at": "2024-12-01T09:00:00Z", "release": {"version": "1"}, "source": "pipeline"});
        let history = Bytes::from(json!({"environments": {"dev": [entry]}}).to_string());
        self.blobs
            .put(
                &format!("_versions/deleted/{service}/000000000001"),
                history,
            )
            .await
            .unwrap();
    }

    /// Starts a replica.
    pub async fn start(&self) -> Replica {
        let environments = ENVIRONMENTS
            .iter()
            .enumerate()
            .map(|(place, name)| EnvironmentPart {
                name: name.parse().unwrap(),
                cluster: self
                    .cluster
                    .as_ref()
                    .map(|cluster| ClusterAccess::Client(cluster.reader.clone())),
                namespaces: self
                    .cluster
                    .iter()
                    .map(|cluster| cluster.namespaces[place].clone())
                    .collect(),
            });
        let config = Config {
            public_badges: vec!["shop".parse().unwrap()],
            ..Config::default()
        };
        let service = Versions::new(&self.context, environments.collect(), &config);
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("http://{}", listener.local_addr().unwrap());
        let (router, stop) = (
            bootstrap::app(&self.context, versions::routes(&service)),
            CancellationToken::new(),
        );
        tokio::spawn(bootstrap::serve(listener, router, None, stop.clone()));
        let watching = stop.clone();
        tokio::spawn(async move { service.watch(watching).await });
        Replica {
            url,
            token: self.shop.clone(),
            _stop: stop.drop_guard(),
        }
    }

    fn api<K>(&self, environment: usize) -> Api<K>
    where
        K: kube::Resource<Scope = NamespaceResourceScope, DynamicType = ()>,
    {
        let cluster = self.cluster.as_ref().unwrap();
        Api::namespaced(cluster.admin.clone(), &cluster.namespaces[environment])
    }

    /// Deploys three pods of `checkout` with this tag, and waits until they are ready.
    pub async fn deploy(&self, environment: usize, tag: &str) {
        let labels = json!({"app": "checkout"});
        let container = json!({
            "name": "web", "image": format!("shop/checkout:{tag}"), "env": [{"name": "PASSWORD", "value": "hidden-value"}],
        });
        let template = json!({"metadata": {"labels": labels}, "spec": {"containers": [container]}});
        let spec =
            json!({"replicas": 3, "selector": {"matchLabels": labels}, "template": template});
        let manifest = json!({"metadata": {"name": "checkout", "labels": labels}, "spec": spec});
        self.create_workload::<Deployment>(environment, manifest)
            .await;
        self.await_rollout(environment).await;
    }

    /// Creates a workload from its manifest.
    pub async fn create_workload<K>(&self, environment: usize, manifest: Value)
    where
        K: kube::Resource<Scope = NamespaceResourceScope, DynamicType = ()>
            + Clone
            + Debug
            + DeserializeOwned
            + Serialize,
    {
        let workload: K = serde_json::from_value(manifest).unwrap();
        self.api(environment)
            .create(&PostParams::default(), &workload)
            .await
            .unwrap();
    }

    /// Changes the image as `kubectl set image` does. The pods end as `outcome` says.
    pub async fn set_image(&self, environment: usize, tag: &str, outcome: Option<&str>) {
        self.set_image_of::<Deployment>(environment, tag, outcome)
            .await;
    }

    /// Changes the image of a workload of any kind.
    pub async fn set_image_of<K>(&self, environment: usize, tag: &str, outcome: Option<&str>)
    where
        K: kube::Resource<Scope = NamespaceResourceScope, DynamicType = ()>
            + Clone
            + Debug
            + DeserializeOwned,
    {
        let annotations = json!({"sandbox.marea.dev/outcome": outcome});
        let containers = json!([{"name": "web", "image": format!("shop/checkout:{tag}")}]);
        let template =
            json!({"metadata": {"annotations": annotations}, "spec": {"containers": containers}});
        let patch = Patch::Strategic(json!({"spec": {"template": template}}));
        let manager = PatchParams {
            field_manager: Some("kubectl-set".to_owned()),
            ..PatchParams::default()
        };
        self.api::<K>(environment)
            .patch("checkout", &manager, &patch)
            .await
            .unwrap();
    }

    /// Waits until the cluster has replaced all pods.
    pub async fn await_rollout(&self, environment: usize) {
        let api: Api<Deployment> = self.api(environment);
        let replaced = until("the rollout", SOON, || async {
            let deployment = api
                .get("checkout")
                .await
                .map_err(|error| error.to_string())?;
            let status = deployment.status.unwrap_or_default();
            let numbers = [
                status.replicas,
                status.updated_replicas,
                status.ready_replicas,
            ];
            let is_observed = status.observed_generation == deployment.metadata.generation;
            if is_observed && numbers == [Some(3); 3] {
                Ok(())
            } else {
                Err(format!("{numbers:?}"))
            }
        });
        replaced.await.unwrap();
    }

    /// Waits until a pod reports that its image cannot be pulled.
    pub async fn await_broken_pod(&self, environment: usize) {
        let api: Api<Pod> = self.api(environment);
        let broken = until("a broken pod", SOON, || async {
            let pods = api
                .list(&ListParams::default())
                .await
                .map_err(|error| error.to_string())?;
            let statuses = serde_json::to_string(&pods.items).unwrap();
            let is_broken = statuses.contains("\"reason\":\"ImagePullBackOff\"");
            is_broken
                .then_some(())
                .ok_or_else(|| "no pod is broken".to_owned())
        });
        broken.await.unwrap();
    }
}

async fn create_tenant(records: &Records, name: &str, namespaces: Vec<String>) -> Secret {
    let name: TenantName = name.parse().unwrap();
    let tenant = Tenant {
        name: name.clone(),
        namespaces,
        every_namespace: false,
        ..Tenant::local()
    };
    records.access().put_tenant(&tenant).await.unwrap();
    let (token, secret) = issue_token(name, [Scope::Read, Scope::Write], None, String::new());
    records.access().put_token(&token).await.unwrap();
    secret
}

/// Grants the rights of the service in a namespace, and waits until they are in force.
async fn allow_reading(admin: &Client, reader: &Client, namespace: &str) {
    let rules = json!([
        {"apiGroups": ["apps"], "resources": ["deployments", "statefulsets", "daemonsets"], "verbs": ["list", "watch"]},
        {"apiGroups": [""], "resources": ["pods"], "verbs": ["list", "watch"]},
    ]);
    let role: Role =
        serde_json::from_value(json!({"metadata": {"name": "board"}, "rules": rules})).unwrap();
    Api::namespaced(admin.clone(), namespace)
        .create(&PostParams::default(), &role)
        .await
        .unwrap();
    let binding: RoleBinding = serde_json::from_value(json!({
        "metadata": {"name": "board"},
        "roleRef": {"apiGroup": "rbac.authorization.k8s.io", "kind": "Role", "name": "board"},
        "subjects": [{"apiGroup": "rbac.authorization.k8s.io", "kind": "User", "name": "board"}],
    }))
    .unwrap();
    Api::namespaced(admin.clone(), namespace)
        .create(&PostParams::default(), &binding)
        .await
        .unwrap();
    let pods: Api<Pod> = Api::namespaced(reader.clone(), namespace);
    until("the rights", SOON, || async {
        pods.list(&ListParams::default()).await
    })
    .await
    .unwrap();
}

impl Replica {
    /// Returns a request of the tenant `shop`.
    pub fn request(&self, method: Method, path: &str) -> RequestBuilder {
        self.request_as(&self.token, method, path)
    }

    pub fn request_as(&self, token: &Secret, method: Method, path: &str) -> RequestBuilder {
        testkit::http()
            .request(method, format!("{}{path}", self.url))
            .bearer_auth(token.expose())
    }

    pub async fn get(&self, path: &str) -> (u16, Value) {
        read_json(self.request(Method::GET, path)).await
    }

    pub async fn report(&self, report: &Value) -> (u16, Value) {
        read_json(self.request(Method::POST, "/versions").json(report)).await
    }

    /// Waits until the response to a GET fits.
    pub async fn await_json(&self, path: &str, what: &str, fits: impl Fn(&Value) -> bool) -> Value {
        let found = until(what, SOON, || async {
            let (status, body) = self.get(path).await;
            if status == 200 && fits(&body) {
                Ok(body)
            } else {
                Err(body.to_string())
            }
        });
        found.await.unwrap()
    }
}

/// Sends a request. Returns the status and the JSON of the response.
pub async fn read_json(request: RequestBuilder) -> (u16, Value) {
    let response = request.send().await.unwrap();
    (response.status().as_u16(), response.json().await.unwrap())
}
