//! Runs everything, from etcd to the processes of the services.

use std::{sync::Arc, time::Duration};

use anyhow::{Context, Result, bail};
use client::{Client, TokenRequest};
use serde_json::json;
use task_model::{Tenant, access::Scope};
use testkit::{
    Folder, Gateway, Kubernetes, KubernetesOptions, Mongo, Process, RabbitMq, RedisCluster, S3, free_port, until,
};
use tokio::process::Command;

use super::{
    observe::Observer,
    overlay::{self, Addresses},
    pods::Pods,
    prometheus::{self, Prometheus},
    rules,
    scaler::Scaler,
};

/// Kubernetes' default.
const AUTOSCALER_PERIOD: Duration = Duration::from_secs(15);
/// Time limit for every service to have a ready process.
const START_TIMEOUT: Duration = Duration::from_secs(180);
/// Tenant of the overlay.
const TENANT: &str = "demo";

/// Running installation. Fields are dropped in this order, so that clients end before their servers.
pub struct Cluster {
    /// Client with a token that may create tasks and cast ballots.
    pub client: Client,
    /// Token of `client`.
    pub token: String,
    /// Client with the administrator's token.
    pub admin: Client,
    /// API server.
    pub kubernetes: Kubernetes,
    /// Processes of the pods.
    pub pods: Pods,
    /// Records the number of replicas.
    pub observer: Observer,
    /// Metrics.
    pub prometheus: Prometheus,
    /// Address of all services.
    pub front: Arc<Gateway>,
    _adapter: Process,
    servers: Servers,
    _folder: Folder,
}

/// Servers that the services need.
struct Servers {
    rabbit: RabbitMq,
    redis: RedisCluster,
    mongo: Mongo,
    s3: S3,
}

/// Clients and token for the load.
struct Logins {
    admin: Client,
    tenant: Client,
    tenant_token: String,
}

impl Cluster {
    /// Starts everything.
    pub async fn start(scaler: Scaler) -> Result<Self> {
        let folder = Folder::new("scaling");
        let options = KubernetesOptions { autoscaler_period: AUTOSCALER_PERIOD, ..KubernetesOptions::default() };
        let (kubernetes, rabbit, redis, mongo, s3) = tokio::join!(
            Kubernetes::start(options),
            RabbitMq::start(1),
            RedisCluster::start(),
            Mongo::start(),
            S3::start()
        );
        let kubernetes = kubernetes.context("no Kubernetes")?;
        let servers = Servers {
            rabbit: rabbit.context("no RabbitMQ")?,
            redis: redis.context("no Redis")?,
            mongo: mongo.context("no MongoDB")?,
            s3: s3.context("no S3")?,
        };
        servers.s3.create_bucket("marea");
        let front = Arc::new(Gateway::start(&[]).await);
        let addresses = list_addresses(&servers, &front);
        overlay::apply(&kubernetes, folder.path(), &addresses, scaler)?;
        let broker = servers.rabbit.metrics(0).trim_start_matches("http://");
        let prometheus = Prometheus::start(folder.path(), broker).await?;
        let adapter = prometheus::start_adapter(&kubernetes, folder.path(), &prometheus.url, addresses.adapter_port)?;
        let pods = Pods::follow(&kubernetes, folder.path(), Arc::clone(&front)).await?;
        let observer = Observer::start(kubernetes.client().await, pods.clone());
        until("a ready process for each service", START_TIMEOUT, || async { pods.each_ready() })
            .await
            .map_err(anyhow::Error::msg)?;
        if scaler == Scaler::Rules {
            rules::replace_rules(&pods, &rules::mirror_autoscalers(&prometheus.url)?)?;
        }
        let logins = create_tenant(&front.url, &addresses.admin_token).await?;
        Ok(Self {
            client: logins.tenant,
            token: logins.tenant_token,
            admin: logins.admin,
            kubernetes,
            pods,
            observer,
            prometheus,
            front,
            _adapter: adapter,
            servers,
            _folder: folder,
        })
    }
}

impl Cluster {
    /// Returns the number of messages in a service's queues, according to the broker.
    pub async fn depth(&self, service: &str) -> Result<f64> {
        let queues = self.servers.rabbit.depths(0, "%2f").await.map_err(anyhow::Error::msg)?;
        let is_its = |name: &str| match service {
            "tally" => name.starts_with("marea.ballots."),
            _ => name.strip_prefix("marea.") == Some(service),
        };
        let own = queues.iter().filter(|queue| is_its(&queue.queue));
        let messages: u64 = own.map(|queue| queue.ready + queue.unacknowledged).sum();
        Ok(messages as f64)
    }

    /// Returns the address of the broker.
    pub fn amqp(&self) -> String {
        self.servers.rabbit.url(0)
    }

    /// Pauses the broker.
    pub fn pause_broker(&self) {
        self.servers.rabbit.pause(0);
    }

    /// Resumes the broker.
    pub fn resume_broker(&self) {
        self.servers.rabbit.resume(0);
    }

    /// Runs kubectl in the namespace of the platform.
    pub async fn kubectl(&self, arguments: &[&str]) -> Result<()> {
        let mut command = Command::from(self.kubernetes.kubectl().context("no kubectl")?);
        let output = command.args(["--namespace", "marea"]).args(arguments).output().await?;
        if !output.status.success() {
            bail!("kubectl {}: {}", arguments.join(" "), String::from_utf8_lossy(&output.stderr));
        }
        eprintln!("scaling: kubectl {}", arguments.join(" "));
        Ok(())
    }
}

fn list_addresses(servers: &Servers, front: &Gateway) -> Addresses {
    let Servers { rabbit, redis, mongo, s3 } = servers;
    Addresses {
        amqp: rabbit.url(0),
        redis: redis.url(),
        mongo: mongo.url("marea"),
        blobs_options: format!(
            "aws_endpoint={},aws_region={},aws_allow_http=true,aws_access_key_id={},aws_secret_access_key={}",
            s3.url(),
            s3.region(),
            s3.key(),
            s3.secret()
        ),
        front: front.url.clone(),
        adapter_port: free_port(),
        // A valid token; the servers end with this run.
        admin_token: format!("mrt_{}_{}", "0123456789ab", "0123456789abcdef".repeat(4)),
    }
}

/// Creates the tenant of `docs/guides/deploy.md`, and a token for it.
async fn create_tenant(front: &str, admin_token: &str) -> Result<Logins> {
    let admin = Client::new(front, Some(admin_token.to_owned()))?.retry_for(Duration::from_secs(30));
    let tenant: Tenant =
        serde_json::from_value(json!({"name": TENANT, "namespaces": [TENANT], "service_account": "marea-runner"}))?;
    admin.put_tenant(&tenant, false).await.context("no tenant")?;
    let scopes = [Scope::Read, Scope::Write, Scope::Ballots].into();
    let request = TokenRequest { tenant: tenant.name, scopes, expires: None, note: "load".to_owned() };
    let token = admin.create_token(&request).await.context("no token")?.token;
    Ok(Logins { tenant: admin.with_token(Some(token.clone())), admin, tenant_token: token })
}
