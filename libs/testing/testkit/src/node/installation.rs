//! `marea up` on a real node, with RabbitMQ and S3 for tasks.

use std::{process::Command, time::Duration};

use serde_json::json;

use super::{LOOPBACK_ADDRESS, Node, NodeSettings, run_command};
use crate::{
    Folder, Kubernetes, KubernetesOptions, Process, RabbitMq, S3, binary, free_port, http,
};

/// Name under which the node has the runner.
const RUNNER_IMAGE: &str = "marea/runner:test";
/// Name under which pods find RabbitMQ.
const BROKER_HOST: &str = "rabbitmq";
/// `marea up` starts within a second on an idle machine.
const START_TIMEOUT: Duration = Duration::from_secs(120);

/// Ways in which an installation differs from the usual one.
#[derive(Debug, Clone, Default)]
pub struct InstallationOptions {
    /// True if Kubernetes keeps its default times for the restart of a container and for the loss of a node.
    pub has_default_times: bool,
    /// Size of the storage for tasks, such as `64m`; by default that of the machine's disk.
    pub storage_size: Option<&'static str>,
    /// Further variables of `marea up`.
    pub variables: Vec<(&'static str, String)>,
    /// Lets tasks contain every kind.
    pub is_cluster_wide: bool,
}

/// Marea with everything that computations need. Start it within [`in_own_network`](super::in_own_network).
#[derive(Debug)]
pub struct NodeInstallation {
    /// `marea up`, with a data folder.
    pub marea: Process,
    /// Its address.
    pub url: String,
    /// The node.
    pub node: Node,
    /// Its cluster.
    pub cluster: Kubernetes,
    /// Broker for tasks.
    pub rabbit: RabbitMq,
    /// Storage for tasks, in the bucket `tasks`.
    pub s3: S3,
    folder: Folder,
}

impl NodeInstallation {
    /// Starts everything. Returns `None`, and reports a skipped test, if a program is not installed.
    ///
    /// # Panics
    /// If something does not start.
    pub async fn start() -> Option<Self> {
        Self::start_with(InstallationOptions::default()).await
    }

    /// Does the same with options.
    pub async fn start_with(options: InstallationOptions) -> Option<Self> {
        let start_node = async {
            let notices_lost_nodes = options.has_default_times;
            let cluster = Kubernetes::start(KubernetesOptions {
                notices_lost_nodes,
                ..KubernetesOptions::for_real_node()
            })
            .await?;
            let kubelet = if options.has_default_times {
                json!({"crashLoopBackOff": {}})
            } else {
                json!({})
            };
            Some((
                Node::start_with(
                    &cluster,
                    &NodeSettings {
                        kubelet,
                        ..NodeSettings::default()
                    },
                    None,
                )
                .await?,
                cluster,
            ))
        };

        let (started, rabbit, s3) = tokio::join!(
            start_node,
            RabbitMq::start(1),
            S3::start_sized(options.storage_size)
        );
        let (node, cluster) = started?;
        let rabbit = rabbit?;
        let s3 = s3?;

        let folder = Folder::new("marea");
        node.load_program(RUNNER_IMAGE, &binary("runner"));

        let listen = format!("127.0.0.1:{}", free_port());
        let mut command = Command::new(binary("marea"));
        command
            .args([
                "up",
                "--kube-context",
                "test",
                "--listen",
                &listen,
                "--data",
            ])
            .arg(folder.path().join("data"));
        command
            .env_clear()
            .env("KUBECONFIG", cluster.kubeconfig())
            .envs(list_settings(&rabbit, &s3));
        command.args(options.is_cluster_wide.then_some("--cluster-wide"));
        command.envs(options.variables);

        let marea = Process::start("marea up", command, &folder.path().join("log"));
        let installation = Self {
            marea,
            url: format!("http://{listen}"),
            node,
            cluster,
            rabbit,
            s3,
            folder,
        };

        installation.name_broker()?;
        installation.await_ready().await;
        Some(installation)
    }

    /// Returns the folder with the data and the log of `marea up`.
    pub fn folder(&self) -> &std::path::Path {
        self.folder.path()
    }

    /// Gives a further node the runner.
    pub fn equip(&self, node: &Node) {
        node.load_program(RUNNER_IMAGE, &binary("runner"));
    }

    /// Waits until Marea answers, also after a restart.
    pub async fn await_ready(&self) {
        self.marea
            .await_ready(START_TIMEOUT, || async {
                http()
                    .get(format!("{}/readyz", self.url))
                    .send()
                    .await?
                    .error_for_status()
            })
            .await;
    }

    /// Creates a name for the broker in the cluster's DNS.
    fn name_broker(&self) -> Option<()> {
        let service = json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": BROKER_HOST}, "spec": {"clusterIP": "None"}});
        let endpoints = json!({
            "apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "addressType": "IPv4",
            "metadata": {"name": BROKER_HOST, "labels": {"kubernetes.io/service-name": BROKER_HOST}},
            "endpoints": [{"addresses": [LOOPBACK_ADDRESS]}], "ports": [{"name": "any", "port": 1}],
        });
        let file = self
            .folder
            .write("broker.json", &format!("{service}\n{endpoints}"));
        run_command(
            self.cluster
                .kubectl()?
                .args(["apply", "--filename"])
                .arg(file),
        );
        Some(())
    }
}

fn list_settings(rabbit: &RabbitMq, s3: &S3) -> [(&'static str, String); 7] {
    let endpoint = s3.url().replace("127.0.0.1", LOOPBACK_ADDRESS);
    let key = s3.key();
    let secret = s3.secret();

    [
        ("MAREA_RUNNER_IMAGE", RUNNER_IMAGE.to_owned()),
        ("MAREA_TASK_SECRET", "0123456789abcdef".repeat(2)),
        (
            "MAREA_TASK_RABBITMQ",
            rabbit.authorities()[0].replace("guest:guest@127.0.0.1", BROKER_HOST),
        ),
        ("MAREA_TASK_RABBITMQ_ADMIN", rabbit.management(0).to_owned()),
        ("MAREA_TASK_STORAGE", s3.create_bucket("tasks")),
        (
            "MAREA_TASK_STORAGE_OPTIONS",
            format!(
                "aws_endpoint={endpoint},aws_access_key_id={key},aws_secret_access_key={secret}"
            ),
        ),
        ("MAREA_TASK_STORAGE_IAM", s3.iam_url().to_owned()),
    ]
}
