//! The services for tasks on real servers: one broker, one Redis Cluster, a folder and the API server, with one replica
//! per service.

use std::time::{Duration, Instant};

use anyhow::{Context, Result, ensure};
use client::{Client, TokenRequest, Upload};
use futures::{StreamExt, TryStreamExt, stream};
use k8s_openapi::api::core::v1::Namespace;
use kube::{Api, api::PostParams};
use serde_json::json;
use task_model::{SourceFile, State, Tenant, access::Scope};
use tempfile::TempDir;
use testkit::{Gateway, Kubernetes, KubernetesOptions, Process, RabbitMq, RedisCluster, S3};

use crate::{
    bare::cluster,
    build::{BASELINE, Build, Compared},
    cpu::CpuTime,
    report::Row,
    up::start_program,
};

/// Number of concurrent POSTs.
const CONCURRENT_POSTS: usize = 32;
/// Number of workers of the plain client.
const WORKERS: usize = 16;
/// Time limit for the whole measurement.
const TIMEOUT: Duration = Duration::from_secs(120);
/// Programs of Kubernetes and of the load, as Linux shortens their names.
const OTHER_PROGRAMS: [&str; 6] = [
    "kube-apiserver",
    "kube-controller",
    "kube-scheduler",
    "etcd",
    "kwok",
    "loadtest",
];
/// Bucket with the folders of tasks.
pub const TASK_BUCKET: &str = "tasks";

/// The running servers and services.
pub struct TaskInstallation {
    /// Client of entrypoint and status-worker.
    pub client: Client,
    /// Cluster that tasks are applied to.
    pub kubernetes: Kubernetes,
    /// Broker of the services.
    pub rabbit: RabbitMq,
    /// Address of the public interface.
    pub gateway: Gateway,
    _redis: RedisCluster,
    _services: Vec<Process>,
    _folder: TempDir,
}

impl TaskInstallation {
    /// Starts everything.
    pub async fn start() -> Result<Self> {
        Self::start_with(&Build::current()?, KubernetesOptions::default(), None).await
    }

    /// Starts everything on such a cluster. With `task_storage`, tasks can ask for RabbitMQ and for that storage.
    pub async fn start_with(
        build: &Build,
        options: KubernetesOptions,
        task_storage: Option<&S3>,
    ) -> Result<Self> {
        let folder = tempfile::tempdir()?;
        let rabbit = RabbitMq::start(1).await.context("no RabbitMQ")?;
        let redis = RedisCluster::start().await.context("no Redis")?;
        let kubernetes = Kubernetes::start(options).await.context("no Kubernetes")?;

        let mut variables = vec![
            ("MAREA_AMQP", rabbit.url(0)),
            ("MAREA_REDIS", redis.url()),
            (
                "MAREA_BLOBS",
                format!("file://{}", folder.path().join("records").display()),
            ),
            ("MAREA_ACCESS", "local".to_owned()),
            ("MAREA_SECRETS_KEY", "fedcba9876543210".repeat(2)),
            (
                "MAREA_INTERNAL_TOKEN",
                "0123456789abcdef0123456789abcdef".to_owned(),
            ),
        ];

        // Simulated containers do not crash, so the time for which they would have to stay up is not measured.
        let mut logins = vec![
            (
                "MAREA_KUBECONFIG",
                kubernetes.kubeconfig().display().to_string(),
            ),
            ("MAREA_STABLE_SECONDS", "0".to_owned()),
        ];
        if let Some(s3) = task_storage {
            variables.extend(list_task_addresses(&rabbit, s3));
            logins.extend(list_task_logins(&rabbit, s3));
        }

        let with_cluster = [variables.clone(), logins].concat();
        let applier = start_program(build, "cluster-applier", &with_cluster, folder.path()).await?;
        let manager = start_program(build, "yaml-manager", &variables, folder.path()).await?;
        let with_applier = [
            variables.clone(),
            vec![("MAREA_APPLIER_URL", applier.url.clone())],
        ]
        .concat();
        let entrypoint = start_program(build, "entrypoint", &with_applier, folder.path()).await?;
        let status_worker =
            start_program(build, "status-worker", &variables, folder.path()).await?;

        let routes = [
            ("/status", vec![status_worker.url]),
            ("/", vec![entrypoint.url]),
        ];
        let gateway = Gateway::start(&routes).await;
        Ok(Self {
            client: Client::new(&gateway.url, None)?,
            kubernetes,
            rabbit,
            gateway,
            _redis: redis,
            _services: vec![
                applier.process,
                manager.process,
                entrypoint.process,
                status_worker.process,
            ],
            _folder: folder,
        })
    }
}

/// Returns the addresses of the servers for tasks, as pods reach them.
fn list_task_addresses(rabbit: &RabbitMq, s3: &S3) -> [(&'static str, String); 2] {
    let host = rabbit.authorities()[0]
        .rsplit('@')
        .next()
        .unwrap_or_default()
        .to_owned();
    [
        ("MAREA_TASK_RABBITMQ", format!("amqp://{host}")),
        ("MAREA_TASK_STORAGE", s3.create_bucket(TASK_BUCKET)),
    ]
}

/// Returns the settings with which cluster-applier manages the users of tasks.
fn list_task_logins(rabbit: &RabbitMq, s3: &S3) -> [(&'static str, String); 4] {
    let endpoint = s3.url();
    let key = s3.key();
    let secret = s3.secret();
    let region = s3.region();
    let options = format!(
        "aws_endpoint={endpoint},aws_access_key_id={key},aws_secret_access_key={secret},aws_region={region}"
    );
    [
        ("MAREA_TASK_RABBITMQ_ADMIN", rabbit.management(0).to_owned()),
        ("MAREA_TASK_STORAGE_OPTIONS", options),
        ("MAREA_TASK_STORAGE_IAM", s3.iam_url().to_owned()),
        (
            "MAREA_TASK_SECRET",
            "fedcba9876543210fedcba9876543210".to_owned(),
        ),
    ]
}

/// Results of one build on its own servers.
struct Round {
    /// Of a tenant without a limit, and of one with `max_tasks`.
    runs: [TaskRun; 2],
    /// Tasks per second of a plain client that makes the same API calls.
    bare_rate: f64,
}

struct TaskRun {
    rate: f64,
    /// Of Marea, RabbitMQ and Redis, per task.
    cpu: CpuTime,
}

/// Measures tasks of one object, from the first POST until the last one is DONE: their rate, and their CPU time compared
/// with the baseline.
pub async fn measure(count: usize, rounds: usize) -> Result<Vec<Row>> {
    let compared =
        Compared::measure(rounds, async |build| measure_build(build, count).await).await?;

    let [median, _] = compared.find_medians(|round| round.runs[0].rate);
    let ours = median.runs[0].rate;
    let bare = median.bare_rate;
    let mut rows = vec![Row {
        what: format!("{count} tasks of one object, POST → DONE, real servers"),
        ours: format!("{ours:.0}/s"),
        bare: format!("the same API calls at concurrency 16: {bare:.0}/s"),
        ratio: format!("{:.2}", ours / bare),
        goal: "≥ 200/s and ≥ 0.75",
        met: ours >= 200.0 && ours >= 0.75 * bare,
    }];

    for (index, tenant) in ["no limit", "`max_tasks`"].into_iter().enumerate() {
        let [ours, baseline] = compared
            .find_medians(|round| round.runs[index].cpu.total())
            .map(|at| &at.runs[index]);
        let ratio = ours.cpu.total() / baseline.cpu.total();
        rows.push(Row {
            what: format!("CPU time per task outside Kubernetes, {tenant}"),
            ours: format!("{}; {:.0}/s", ours.cpu, ours.rate),
            bare: format!("{BASELINE}: {}; {:.0}/s", baseline.cpu, baseline.rate),
            ratio: format!("{ratio:.2}"),
            goal: "≤ 1",
            met: ratio <= 1.0,
        });
    }

    Ok(rows)
}

async fn measure_build(build: &Build, count: usize) -> Result<Round> {
    let installation =
        TaskInstallation::start_with(build, KubernetesOptions::default(), None).await?;
    let limited = create_limited_tenant(&installation, 2 * count).await?;

    let measure_tenant = async |client: &Client| {
        run_tasks(client, "warm", count / 10).await?;
        let before = CpuTime::now();
        let rate = run_tasks(client, "task", count).await?;
        let cpu = CpuTime::now().since(&before).per(count as f64);
        eprintln!("line: {}: {rate:.0}/s, {cpu}", build.name);
        anyhow::Ok(TaskRun {
            rate,
            cpu: cpu.without(&OTHER_PROGRAMS),
        })
    };

    let runs = [
        measure_tenant(&installation.client).await?,
        measure_tenant(&limited).await?,
    ];
    let bare_rate = cluster::tasks(&installation.kubernetes.client().await, WORKERS, count).await?;
    Ok(Round { runs, bare_rate })
}

/// Returns a client of a new tenant with a limit of tasks.
async fn create_limited_tenant(
    installation: &TaskInstallation,
    max_tasks: usize,
) -> Result<Client> {
    let namespace: Namespace = serde_json::from_value(json!({"metadata": {"name": "limited"}}))?;
    Api::all(installation.kubernetes.client().await)
        .create(&PostParams::default(), &namespace)
        .await?;

    let admin = &installation.client;
    let tenant: Tenant = serde_json::from_value(
        json!({"name": "limited", "namespaces": ["limited"], "max_tasks": max_tasks}),
    )?;
    admin
        .put_tenant(&tenant, false)
        .await
        .context("no tenant")?;

    let scopes = [Scope::Read, Scope::Write].into();
    let request = TokenRequest {
        tenant: tenant.name,
        scopes,
        expires: None,
        note: "load".to_owned(),
    };
    Ok(admin.with_token(Some(
        admin
            .create_token(&request)
            .await
            .context("no token")?
            .token,
    )))
}

async fn run_tasks(client: &Client, prefix: &str, count: usize) -> Result<f64> {
    let began = Instant::now();
    let submissions = (0..count).map(|number| async move {
        let content = format!(
            "apiVersion: v1\nkind: ConfigMap\nmetadata:\n  name: {prefix}-{number}\ndata:\n  k: v\n"
        );
        let files = vec![SourceFile {
            name: "one.yaml".into(),
            content,
        }];
        let id = client
            .submit_task(&Upload {
                files,
                ..Upload::default()
            })
            .await?
            .id;
        anyhow::Ok(id.to_string())
    });

    let posts = stream::iter(submissions).buffer_unordered(CONCURRENT_POSTS);
    let ids: Vec<String> = posts.try_collect().await?;

    for id in &ids {
        let mut version = 0;
        loop {
            let status = client
                .wait_for_status(id, version, Duration::from_secs(1))
                .await?;
            version = status.version;
            if status.state == State::Done {
                break;
            }
            ensure!(
                began.elapsed() < TIMEOUT && !status.state.is_final(),
                "{id} is {}",
                status.state.as_str()
            );
        }
    }

    Ok(count as f64 / began.elapsed().as_secs_f64())
}
