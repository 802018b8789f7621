//! RabbitMQ: one node, or a cluster of three.

mod management;
mod node;
mod operator;
mod tls;

use std::time::{Duration, Instant};

use tokio::{sync::OnceCell, time::sleep};

pub use self::management::QueueDepth;
use self::node::{Cluster, Node};
pub use self::operator::BrokerOperator;
pub use self::tls::TlsListener;
use crate::{Folder, Process, free_port, programs, shared, until};

/// One node starts in 5 s and three nodes in 15 s on two idle cores, but tests share them.
const START_TIMEOUT: Duration = Duration::from_secs(240);
/// Pause between two looks at a node's log, which may be long.
const LOG_INTERVAL: Duration = Duration::from_secs(1);
/// Time without a new line in the log after which a node that does not serve is stuck.
const MAX_SILENCE: Duration = Duration::from_secs(30);
/// The same before the node's first line, which takes a minute on a busy machine.
const MAX_FIRST_SILENCE: Duration = Duration::from_secs(120);
/// Pause between two searches for abandoned vhosts; about the time of one test.
const SWEEP_INTERVAL: Duration = Duration::from_secs(10);
/// Line in the log of a node that has waited for the tables of other nodes for 30 s. It waits ten times.
const STILL_WAITING: &str = "Waiting for Mnesia tables for 30000 ms, 8 retries left";

/// A RabbitMQ broker. Its nodes are numbered from 0.
#[derive(Debug)]
pub struct RabbitMq {
    // Drop order: nodes before the port mapper that they are registered with.
    nodes: Vec<Node>,
    _epmd: Option<Process>,
    folder: Option<Folder>,
}

impl RabbitMq {
    /// Returns the folder with the data and the logs of a broker that this test has started.
    pub fn folder(&self) -> &std::path::Path {
        self.folder
            .as_ref()
            .expect("a shared broker has no folder here")
            .path()
    }

    /// Starts a broker for one test. Returns `None`, and reports a skipped test, if RabbitMQ is not installed.
    ///
    /// # Panics
    /// If the broker does not start.
    pub async fn start(nodes: usize) -> Option<Self> {
        Self::start_nodes(nodes, Folder::for_server("rabbitmq"), "").await
    }

    /// Like [`Self::start`], for a single node that is short of disk space, and so blocks publishers.
    pub async fn start_with_alarm() -> Option<Self> {
        let settings = "disk_free_limit.absolute = 1000000GB\n";
        Self::start_nodes(1, Folder::for_server("rabbitmq"), settings).await
    }

    /// Starts nodes with additional lines for `rabbitmq.conf`.
    async fn start_nodes(nodes: usize, folder: Folder, settings: &str) -> Option<Self> {
        let is_newer = programs::uses_newer_servers();
        let names = if is_newer {
            ["rabbitmq-server-newer", "epmd-newer"]
        } else {
            ["rabbitmq-server", "epmd"]
        };
        let [server, epmd] = programs::find_programs(names)?;

        let epmd_port = free_port();
        let epmd = start_epmd(&epmd, epmd_port, &folder).await;

        let cluster = Cluster::new(server, folder.path(), epmd_port, nodes, settings);
        let nodes: Vec<Node> = (0..nodes).map(|number| cluster.start(number)).collect();
        let broker = Self {
            nodes,
            _epmd: Some(epmd),
            folder: Some(folder),
        };

        for node in 0..broker.nodes.len() {
            broker.await_ready(node).await;
        }
        Some(broker)
    }

    /// Returns the single node that all tests of a binary, or of the whole run, share. Use your own
    /// [`RabbitMq::create_vhost`].
    pub async fn shared() -> Option<&'static Self> {
        static SHARED: OnceCell<Option<RabbitMq>> = OnceCell::const_new();
        SHARED.get_or_init(|| shared_once(1)).await.as_ref()
    }

    /// Returns the URL of a node, with the default vhost.
    pub fn url(&self, node: usize) -> String {
        format!("{}/%2f", self.nodes[node].amqp)
    }

    /// Returns the URL of a node's management API, with credentials.
    pub fn management(&self, node: usize) -> &str {
        &self.nodes[node].management
    }

    /// Returns the URL of a node's Prometheus metrics, without a path.
    ///
    /// # Panics
    /// If the broker comes from the environment, because its URL is unknown.
    pub fn metrics(&self, node: usize) -> &str {
        let metrics = self.nodes[node].metrics.as_deref();
        metrics.expect("a broker from the environment is for tests' queues; use RabbitMq::start to read its metrics")
    }

    /// Returns the URLs of all nodes, without a vhost.
    pub fn authorities(&self) -> Vec<String> {
        self.nodes.iter().map(|node| node.amqp.clone()).collect()
    }

    /// Returns the URLs of the management API of all nodes.
    pub fn managements(&self) -> Vec<String> {
        self.nodes
            .iter()
            .map(|node| node.management.clone())
            .collect()
    }

    /// Returns the number of nodes.
    pub fn nodes(&self) -> usize {
        self.nodes.len()
    }

    /// Creates an empty vhost and returns its URL at the first node. Deletes an existing vhost of the same name.
    ///
    /// # Panics
    /// If the broker refuses.
    pub async fn create_vhost(&self, name: &str) -> String {
        let first = &self.nodes[0];
        let created = until("a fresh vhost", START_TIMEOUT, || {
            management::create_vhost(&first.management, name)
        })
        .await;
        created.unwrap_or_else(|e| panic!("{e}"));
        self.vhost_url(0, name)
    }

    /// Returns the URL of a vhost at a node.
    pub fn vhost_url(&self, node: usize, name: &str) -> String {
        format!("{}/{name}", self.nodes[node].amqp)
    }

    /// Returns every queue of a vhost with its number of messages, as the node sees it.
    ///
    /// # Errors
    /// If the node does not respond.
    pub async fn depths(&self, node: usize, vhost: &str) -> Result<Vec<QueueDepth>, String> {
        management::queue_depths(&self.nodes[node].management, vhost).await
    }

    /// Deletes a vhost with its queues.
    ///
    /// # Panics
    /// If the broker refuses.
    pub async fn delete_vhost(&self, name: &str) {
        let deleted = management::delete_vhost(&self.nodes[0].management, name).await;
        deleted.unwrap_or_else(|e| panic!("{e}"));
    }

    /// Keeps deleting the vhosts of processes that have ended. The idle queues of a whole run would take a third of a core.
    pub(crate) async fn sweep_vhosts(&self) {
        loop {
            tokio::time::sleep(SWEEP_INTERVAL).await;
            // The next sweep tries again.
            let _ = management::delete_abandoned_vhosts(&self.nodes[0].management).await;
        }
    }

    /// Returns the log of a node.
    ///
    /// # Panics
    /// If the broker comes from the environment, because its log is elsewhere.
    pub fn log(&self, node: usize) -> String {
        let log =
            std::fs::read(self.process(node).log()).expect("a node that was started has a log");
        String::from_utf8_lossy(&log).into_owned()
    }

    /// Kills a node by SIGKILL.
    pub fn kill(&self, node: usize) {
        self.process(node).kill();
    }

    /// Pauses a node by SIGSTOP: its connections stay open and silent.
    pub fn pause(&self, node: usize) {
        self.process(node).pause();
    }

    /// Resumes a node by SIGCONT.
    pub fn resume(&self, node: usize) {
        self.process(node).resume();
    }

    /// Restarts a killed node without waiting. After the loss of a majority, it becomes ready only together with the
    /// others.
    pub fn restart(&self, node: usize) {
        self.process(node).restart();
    }

    /// Waits until a node serves and sees every other running node.
    ///
    /// # Panics
    /// If that takes too long. The message has the last lines of the log.
    pub async fn await_ready(&self, node: usize) {
        let running = self.running_nodes().len();
        let management = &self.nodes[node].management;
        self.process(node)
            .await_ready(START_TIMEOUT, || {
                management::check_nodes(management, running)
            })
            .await;
    }

    /// Waits until all running nodes serve and see each other, and repairs stuck nodes as an operator would. RabbitMQ 3
    /// keeps its topology in Mnesia. After a majority was killed at once, its nodes may wait for each other's tables
    /// forever. A stuck node is restarted, and then restarted by force, as `rabbitmqctl force_boot` does. Messages of
    /// quorum queues are not in Mnesia.
    ///
    /// # Panics
    /// If the nodes are still stuck.
    pub async fn recover(&self) {
        for force in [false, true, true] {
            let stuck = self.stuck_nodes().await;
            for node in &stuck {
                println!("broker node {node} is stuck; restarting it (by force: {force})");
                self.kill(*node);
                if force {
                    self.force_boot(*node);
                }
            }
            stuck.iter().for_each(|node| self.restart(*node));
        }
        for node in self.running_nodes() {
            self.await_ready(node).await;
        }
    }

    /// Waits until each running node serves or is stuck, and returns the stuck ones. A busy machine starts nodes
    /// slowly, so only their logs show whether they are stuck.
    async fn stuck_nodes(&self) -> Vec<usize> {
        let mut stuck = vec![];
        let began = Instant::now();
        let earlier_waits: Vec<_> = self
            .running_nodes()
            .into_iter()
            .map(|node| (node, self.log(node).matches(STILL_WAITING).count()))
            .collect();

        for (node, earlier_waits) in earlier_waits {
            let has_started = self
                .process(node)
                .await_ready(START_TIMEOUT, || async move {
                    let serves = management::check_nodes(&self.nodes[node].management, 1).await;
                    if serves.is_err() {
                        sleep(LOG_INTERVAL).await;
                        if self.is_stuck(node, began, earlier_waits) {
                            return Ok(false);
                        }
                    }
                    serves.map(|()| true)
                })
                .await;
            if !has_started {
                stuck.push(node);
            }
        }

        stuck
    }

    /// Returns true if a node that does not serve hangs during its start, or waits for the tables of other nodes.
    /// `restarted` is the time of the last restart, because the last line may be older. The log also keeps
    /// the `earlier_waits` of earlier starts.
    fn is_stuck(&self, node: usize, restarted: Instant, earlier_waits: usize) -> bool {
        let changed = self
            .process(node)
            .log()
            .metadata()
            .and_then(|log| log.modified());
        let silence = changed
            .ok()
            .and_then(|changed| changed.elapsed().ok())
            .unwrap_or_default();
        let age = restarted.elapsed();
        let is_silent = if silence < age {
            silence > MAX_SILENCE
        } else {
            age > MAX_FIRST_SILENCE
        };
        is_silent || self.log(node).matches(STILL_WAITING).count() > earlier_waits
    }

    /// Makes a stopped node treat its own tables as the newest at the next start.
    fn force_boot(&self, node: usize) {
        let folder = self
            .folder
            .as_ref()
            .expect("a broker of our own has a folder")
            .path();
        let tables = folder.join(format!("r{node}/mnesia/r{node}@localhost"));
        std::fs::write(tables.join("force_load"), "").expect("a folder of our own is writable");
    }

    fn running_nodes(&self) -> Vec<usize> {
        (0..self.nodes.len())
            .filter(|node| {
                self.nodes[*node]
                    .process
                    .as_ref()
                    .is_none_or(|p| p.pid().is_some())
            })
            .collect()
    }

    fn process(&self, node: usize) -> &Process {
        let process = self.nodes[node].process.as_ref();
        process.expect(
            "a broker from the environment is for sharing; use RabbitMq::start to kill nodes",
        )
    }
}

/// Returns the broker from the environment, or starts one for this process.
async fn shared_once(nodes: usize) -> Option<RabbitMq> {
    let Some((amqp, management)) =
        shared::read_list(shared::AMQP).zip(shared::read_list(shared::AMQP_MANAGEMENT))
    else {
        return RabbitMq::start(nodes).await;
    };

    let nodes = amqp.into_iter().zip(management);
    let nodes = nodes
        .map(|(amqp, management)| Node {
            amqp,
            management,
            metrics: None,
            process: None,
        })
        .collect();
    Some(RabbitMq {
        nodes,
        _epmd: None,
        folder: None,
    })
}

/// Starts a port mapper for this broker only, so that test runs do not affect each other, and no daemon is left behind.
async fn start_epmd(program: &std::path::Path, port: u16, folder: &Folder) -> Process {
    let mut command = std::process::Command::new(program);
    command.args(["-port", &port.to_string(), "-address", "127.0.0.1"]);
    let process = Process::start("epmd", command, &folder.path().join("epmd.log"));
    process
        .await_ready(Duration::from_secs(30), || {
            tokio::net::TcpStream::connect(("127.0.0.1", port))
        })
        .await;
    process
}
