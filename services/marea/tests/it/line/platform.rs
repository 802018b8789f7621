//! Starts the servers and the services.

use std::{collections::BTreeMap, path::Path, process::Command, time::Duration};

use client::{Client, TokenRequest, Upload};
use task_model::{
    Revision, SourceFile, State, TaskStatus, Tenant,
    access::{Policy, Scope},
};
use tempfile::TempDir;
use testkit::{
    Gateway, Kubernetes, KubernetesOptions, Process, RabbitMq, RedisCluster, S3, free_port, http,
    until,
};

use super::rights;

/// Time limit for a service to become ready: eight debug builds start on two busy cores.
const READY_TIMEOUT: Duration = Duration::from_secs(90);
/// Bucket with the folders of tasks.
pub const TASK_BUCKET: &str = "tasks";
/// Text from which the passwords of tasks are derived.
const TASK_SECRET: &str = "fedcba9876543210fedcba9876543210";
/// Token between the services.
const INTERNAL_TOKEN: &str = "0123456789abcdef0123456789abcdef";
/// Services, each in two replicas.
pub const SERVICES: [&str; 4] = [
    "entrypoint",
    "yaml-manager",
    "cluster-applier",
    "status-worker",
];

/// Servers that the services need.
pub struct Servers {
    pub rabbit: RabbitMq,
    pub redis: RedisCluster,
    pub s3: S3,
    pub kube: Kubernetes,
    /// Redis for tasks. They always have RabbitMQ and object storage.
    pub task_redis: Option<RedisCluster>,
}

/// Replica of a service.
pub struct Replica {
    pub service: &'static str,
    pub process: Process,
    pub url: String,
}

/// The running services, with a tenant that has one namespace.
pub struct Platform {
    pub servers: Servers,
    pub replicas: Vec<Replica>,
    /// Client of the tenant.
    pub client: Client,
    /// Token of the tenant.
    pub token: String,
    /// URL of the public interface.
    pub url: String,
    pub namespace: &'static str,
    _gateway: Gateway,
    _folder: TempDir,
}

impl Servers {
    /// Starts the servers. Returns `None`, with a message, if one is not installed.
    pub async fn start(brokers: usize, options: KubernetesOptions) -> Option<Self> {
        let rabbit = RabbitMq::start(brokers).await?;
        let redis = RedisCluster::start().await?;
        let s3 = S3::start_with_iam().await?;
        Some(Self {
            rabbit,
            redis,
            s3,
            kube: Kubernetes::start(options).await?,
            task_redis: None,
        })
    }

    fn environment(
        &self,
        kubeconfig: &Path,
        admin: &str,
        otlp: Option<&str>,
    ) -> BTreeMap<&'static str, String> {
        let brokers: Vec<_> = (0..self.rabbit.nodes())
            .map(|node| self.rabbit.url(node))
            .collect();
        let mut variables = BTreeMap::from([
            ("MAREA_AMQP", brokers.join(",")),
            ("MAREA_REDIS", self.redis.url()),
            ("MAREA_BLOBS", self.s3.create_bucket("marea")),
            ("MAREA_BLOBS_OPTIONS", self.storage_options()),
            (
                "MAREA_TASK_RABBITMQ",
                without_login(&self.rabbit.authorities()[0]),
            ),
            ("MAREA_TASK_STORAGE", self.s3.create_bucket(TASK_BUCKET)),
            ("MAREA_ADMIN_TOKEN", admin.to_owned()),
            ("MAREA_INTERNAL_TOKEN", INTERNAL_TOKEN.to_owned()),
            ("MAREA_KUBECONFIG", kubeconfig.display().to_string()),
        ]);
        variables.extend(
            self.task_redis
                .iter()
                .map(|redis| ("MAREA_TASK_REDIS", redis.url())),
        );
        variables.extend(otlp.map(|url| ("MAREA_OTLP", url.to_owned())));
        variables
    }

    /// Returns the logins with which cluster-applier creates the parts of a task on the servers for tasks.
    fn task_logins(&self) -> BTreeMap<&'static str, String> {
        let mut variables = BTreeMap::from([
            (
                "MAREA_TASK_RABBITMQ_ADMIN",
                self.rabbit.management(0).to_owned(),
            ),
            // Also only for cluster-applier. The containers are simulated, and need not stay up.
            ("MAREA_STABLE_SECONDS", "0".to_owned()),
            ("MAREA_TASK_STORAGE_OPTIONS", self.storage_options()),
            ("MAREA_TASK_STORAGE_IAM", self.s3.iam_url().to_owned()),
            ("MAREA_TASK_SECRET", TASK_SECRET.to_owned()),
        ]);
        variables.extend(
            self.task_redis
                .iter()
                .map(|redis| ("MAREA_TASK_REDIS_ADMIN", redis.url())),
        );
        variables
    }

    fn storage_options(&self) -> String {
        let (endpoint, key, secret, region) = (
            self.s3.url(),
            self.s3.key(),
            self.s3.secret(),
            self.s3.region(),
        );
        format!(
            "aws_endpoint={endpoint},aws_access_key_id={key},aws_secret_access_key={secret},aws_region={region},\
             aws_allow_http=true"
        )
    }
}

impl Platform {
    /// Starts everything, and creates the tenant. Returns `None`, with a message, if a server is not installed.
    pub async fn start(brokers: usize, otlp: Option<&str>) -> Option<Self> {
        Some(
            Self::on(
                Servers::start(brokers, KubernetesOptions::default()).await?,
                otlp,
            )
            .await,
        )
    }

    /// Starts the services on these servers, and creates the tenant.
    pub async fn on(servers: Servers, otlp: Option<&str>) -> Self {
        bootstrap::install_tls();
        let namespace = "team-a";
        servers.kube.create_namespace(namespace).await;
        rights::grant(&servers.kube.client().await, namespace).await;
        let folder = tempfile::tempdir().expect("a temporary folder");
        let (_, token) =
            bootstrap::issue_token("root".parse().expect("a name"), [], None, String::new());
        let logs = folder.path().to_owned();
        let environment = servers.environment(
            &servers.kube.kubeconfig_as(rights::APPLIER, &[]),
            token.expose(),
            otlp,
        );
        let replicas = start_services(&environment, &servers.task_logins(), namespace, &logs);
        for replica in &replicas {
            let url = format!("{}/readyz", replica.url);
            replica
                .process
                .await_ready(READY_TIMEOUT, || async { check_ready(&url).await })
                .await;
        }
        let urls = |service| {
            replicas
                .iter()
                .filter(move |r| r.service == service)
                .map(|r| r.url.clone())
                .collect()
        };
        let gateway = Gateway::start(&[
            ("/status", urls("status-worker")),
            ("/", urls("entrypoint")),
        ])
        .await;
        let admin = Client::new(&gateway.url, Some(token.expose().to_owned()))
            .expect("a URL")
            .retry_for(Duration::from_secs(60));
        let token = tenant(&admin, namespace).await;
        let client = admin.with_token(Some(token.clone()));
        let url = gateway.url.clone();
        Self {
            servers,
            replicas,
            client,
            token,
            url,
            namespace,
            _gateway: gateway,
            _folder: folder,
        }
    }

    /// Sends files as a new task, and returns its id.
    pub async fn post(&self, name: &str, files: Vec<SourceFile>) -> String {
        let upload = Upload {
            files,
            name: Some(name.parse().expect("a name")),
            ..Upload::default()
        };
        self.client
            .submit_task(&upload)
            .await
            .expect("the task is taken")
            .id
            .to_string()
    }

    /// Waits until the latest revision of a task is this one and has one of these states.
    pub async fn reaches(
        &self,
        task: &str,
        revision: Revision,
        states: &[State],
        within: Duration,
    ) -> TaskStatus {
        let look = || async {
            let status = self
                .client
                .get_status(task)
                .await
                .map_err(|e| e.to_string())?;
            if status.desired_revision == revision && states.contains(&status.state) {
                Ok(status)
            } else {
                Err(format!("{status:#?}"))
            }
        };
        until(task, within, look)
            .await
            .unwrap_or_else(|e| panic!("{e}\nlogs: {}", self.tails()))
    }

    /// Returns the last lines of every service's log.
    pub fn tails(&self) -> String {
        self.replicas
            .iter()
            .map(|r| format!("--- {} {}\n{}\n", r.service, r.url, r.process.tail()))
            .collect()
    }

    /// Returns the number of queued messages, without those of running tasks that wait in delay queues.
    pub async fn queued(&self) -> u64 {
        let depths = self
            .servers
            .rabbit
            .depths(0, "%2F")
            .await
            .expect("the broker answers");
        depths
            .iter()
            .filter(|q| !q.queue.contains(".delay."))
            .map(|q| q.ready + q.unacknowledged)
            .sum()
    }
}

fn start_services(
    environment: &BTreeMap<&str, String>,
    task_logins: &BTreeMap<&str, String>,
    namespace: &str,
    logs: &Path,
) -> Vec<Replica> {
    let applier_port = free_port();
    let mut replicas = vec![];
    for service in SERVICES {
        for number in 0..2 {
            let port = if (service, number) == ("cluster-applier", 0) {
                applier_port
            } else {
                free_port()
            };
            let mut command = Command::new(testkit::binary(service));
            for (name, _) in
                std::env::vars_os().filter(|(name, _)| name.to_string_lossy().starts_with("MAREA_"))
            {
                command.env_remove(name);
            }
            command
                .envs(environment)
                .env("MAREA_LISTEN", format!("127.0.0.1:{port}"));
            if service == "cluster-applier" {
                command
                    .envs(task_logins)
                    .env("MAREA_WATCH_NAMESPACES", namespace);
            } else {
                command.env_remove("MAREA_KUBECONFIG");
            }
            if matches!(service, "entrypoint" | "status-worker") {
                command.env(
                    "MAREA_APPLIER_URL",
                    format!("http://127.0.0.1:{applier_port}"),
                );
            }
            let name = format!("{service}-{number}");
            let process = Process::start(&name, command, &logs.join(format!("{name}.log")));
            replicas.push(Replica {
                service,
                process,
                url: format!("http://127.0.0.1:{port}"),
            });
        }
    }
    replicas
}

/// Returns `amqp://host:port` for `amqp://user:password@host:port`.
fn without_login(url: &str) -> String {
    format!("amqp://{}", url.rsplit('@').next().expect("a host"))
}

async fn check_ready(url: &str) -> Result<(), String> {
    let answer = http().get(url).send().await.map_err(|e| e.to_string())?;
    if answer.status().is_success() {
        Ok(())
    } else {
        Err(answer.text().await.unwrap_or_default())
    }
}

/// Creates the tenant, and returns a token for it.
async fn tenant(admin: &Client, namespace: &str) -> String {
    let tenant = Tenant {
        name: "team-a".parse().expect("a name"),
        namespaces: vec![namespace.to_owned()],
        every_namespace: false,
        policy: Policy::Baseline,
        service_account: Some(rights::RUNNER.to_owned()),
        ..Tenant::local()
    };
    admin
        .put_tenant(&tenant, false)
        .await
        .expect("an administrator may make a tenant");
    let scopes = [Scope::Read, Scope::Write].into();
    let request = TokenRequest {
        tenant: tenant.name,
        scopes,
        expires: None,
        note: "test".to_owned(),
    };
    admin.create_token(&request).await.expect("a token").token
}
