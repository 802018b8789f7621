//! Redis Cluster or Valkey Cluster: three masters with one replica each.

mod resp;
mod single;
mod slot_move;

use std::collections::BTreeMap;
use std::path::Path;
use std::process::Command;
use std::time::Duration;

use tokio::sync::{Mutex, OnceCell};

pub use self::single::RedisServer;
pub use self::slot_move::SlotMove;
use crate::{Folder, Process, free_port, programs, shared, until};

const NODE_COUNT: usize = 6;
/// Six small servers on two busy cores; they start in 3 s on an idle machine.
const START_TIMEOUT: Duration = Duration::from_secs(90);
/// Time after which a replica takes over from a silent master. Short, so that tests see fail-overs soon, but longer
/// than a busy machine delays a process.
const NODE_TIMEOUT: Duration = Duration::from_secs(2);

/// A Redis Cluster of six nodes, numbered from 0.
#[derive(Debug)]
pub struct RedisCluster {
    ports: Vec<u16>,
    processes: Vec<Process>,
    /// Locked while a slot moves, because two concurrent moves can leave a slot without a master.
    slot_moves: Mutex<()>,
    _folder: Option<Folder>,
}

impl RedisCluster {
    /// Starts a cluster for one test; Valkey with `TESTKIT_SERVERS=newer`. Returns `None`, and reports a skipped test,
    /// if it is not installed.
    ///
    /// # Panics
    /// If the cluster does not start.
    pub async fn start() -> Option<Self> {
        Self::start_with_variables(&[]).await
    }

    /// Starts a cluster whose clock is ahead by some seconds, or behind. Needs `faketime`.
    ///
    /// # Panics
    /// If the cluster does not start, or its clock is not off.
    pub async fn start_with_clock_offset(seconds: i64) -> Option<Self> {
        let [faketime] = programs::find_programs(["faketime"])?;
        let offset = format!("{seconds:+}");
        let library = Command::new(faketime)
            .args(["-f", &offset, "printenv", "LD_PRELOAD"])
            .output();
        let library = library
            .expect("faketime was found and is executable")
            .stdout;

        // jemalloc reads the clock while libfaketime allocates, so the allocator of libc takes its place.
        let preload = format!("{} libc.so.6", String::from_utf8_lossy(&library).trim());
        let variables = [
            ("LD_PRELOAD", preload.as_str()),
            ("FAKETIME", &offset),
            ("FAKETIME_DONT_FAKE_MONOTONIC", "1"),
        ];
        let cluster = Self::start_with_variables(&variables).await?;

        let time = cluster
            .ask_any_node(&["TIME"])
            .await
            .expect("a node responds");
        let shown = find_number(&time, "").expect("the time begins with seconds");
        let now = std::time::UNIX_EPOCH
            .elapsed()
            .expect("after 1970")
            .as_secs();
        let expected = now.saturating_add_signed(seconds);
        assert!(
            shown.abs_diff(expected) < 60,
            "Redis shows {shown} at {now}"
        );
        Some(cluster)
    }

    async fn start_with_variables(variables: &[(&str, &str)]) -> Option<Self> {
        let redis = ["redis-server", "redis-cli"];
        let [server, client] = programs::find_programs(if programs::uses_newer_servers() {
            ["valkey-server", "valkey-cli"]
        } else {
            redis
        })?;
        Some(Self::run(&server, &client, variables).await)
    }

    async fn run(server: &Path, client: &Path, variables: &[(&str, &str)]) -> Self {
        let folder = Folder::for_server("redis");
        let ports: Vec<u16> = (0..NODE_COUNT).map(|_| free_port()).collect();
        let processes = ports
            .iter()
            .map(|port| start_node(server, *port, folder.path(), variables))
            .collect();
        let cluster = Self {
            ports,
            processes,
            slot_moves: Mutex::default(),
            _folder: Some(folder),
        };

        for node in 0..NODE_COUNT {
            cluster.processes[node]
                .await_ready(START_TIMEOUT, || cluster.ask(node, &["PING"]))
                .await;
        }

        cluster.create_cluster(client).await;
        cluster
    }

    /// Returns the cluster that all tests of a binary, or of the whole run, share. Use your own prefix.
    pub async fn shared() -> Option<&'static Self> {
        static SHARED: OnceCell<Option<RedisCluster>> = OnceCell::const_new();
        SHARED.get_or_init(shared_once).await.as_ref()
    }

    /// Returns a node's port on 127.0.0.1.
    pub fn port(&self, node: usize) -> u16 {
        self.ports[node]
    }

    /// Returns the URLs of all nodes.
    pub fn urls(&self) -> Vec<String> {
        self.ports
            .iter()
            .map(|port| format!("redis://127.0.0.1:{port}"))
            .collect()
    }

    /// Returns one URL that names all nodes.
    pub fn url(&self) -> String {
        let others: Vec<String> = self.ports[1..]
            .iter()
            .map(|port| format!("node=127.0.0.1:{port}"))
            .collect();
        format!(
            "redis-cluster://127.0.0.1:{}?{}",
            self.ports[0],
            others.join("&")
        )
    }

    /// Returns the node that is currently the key's master, as seen by a running node.
    ///
    /// # Errors
    /// If no node responds, or the slot has no running master.
    pub async fn master_of(&self, key: &str) -> Result<usize, String> {
        let slot = self.ask_any_node(&["CLUSTER", "KEYSLOT", key]).await?;
        let slot: u16 = slot.parse().map_err(|_| format!("not a slot: {slot}"))?;
        let view = self.ask_any_node(&["CLUSTER", "NODES"]).await?;
        let line = view.lines().find(|line| is_master_of(line, slot));
        let port = line
            .and_then(port_of)
            .ok_or_else(|| format!("slot {slot} has no master in\n{view}"))?;
        self.ports
            .iter()
            .position(|p| *p == port)
            .ok_or_else(|| format!("port {port} is not a node of this cluster"))
    }

    /// Returns the current replica of a master.
    ///
    /// # Errors
    /// If no node responds, or the master has no replica.
    pub async fn replica_of(&self, master: usize) -> Result<usize, String> {
        let view = self.ask_any_node(&["CLUSTER", "NODES"]).await?;
        let ids: BTreeMap<&str, u16> = view
            .lines()
            .filter_map(|l| Some((l.split(' ').next()?, port_of(l)?)))
            .collect();

        let id = ids
            .iter()
            .find(|(_, port)| **port == self.ports[master])
            .map(|(id, _)| *id);
        let line = view
            .lines()
            .find(|line| line.split(' ').nth(3) == id && line.contains("slave"));
        let port = line
            .and_then(port_of)
            .ok_or_else(|| format!("node {master} has no replica in\n{view}"))?;

        self.ports
            .iter()
            .position(|p| *p == port)
            .ok_or_else(|| format!("port {port} is not a node of this cluster"))
    }

    /// Waits until the replica of a master has confirmed all writes that the master had at the time of the call.
    ///
    /// # Panics
    /// If that takes too long.
    pub async fn await_replica(&self, master: usize) {
        let info = self
            .ask(master, &["INFO", "replication"])
            .await
            .unwrap_or_else(|e| panic!("{e}"));
        let written = find_number(&info, "master_repl_offset:")
            .unwrap_or_else(|| panic!("no offset in\n{info}"));
        let confirmed = until("a replica with all writes", START_TIMEOUT, || async {
            let info = self.ask(master, &["INFO", "replication"]).await?;
            let offset = find_number(&info, "state=online,offset=");
            if offset.is_some_and(|offset| offset >= written) {
                Ok(())
            } else {
                Err(info)
            }
        });
        confirmed.await.unwrap_or_else(|e| panic!("{e}"));
    }

    /// Kills a node by SIGKILL. Its data is lost unless its replica has a copy, because there is no append-only file.
    pub fn kill(&self, node: usize) {
        self.process(node).kill();
    }

    /// Pauses a node by SIGSTOP.
    pub fn pause(&self, node: usize) {
        self.process(node).pause();
    }

    /// Resumes a node by SIGCONT.
    pub fn resume(&self, node: usize) {
        self.process(node).resume();
    }

    /// Restarts a killed node, and waits until it responds.
    pub async fn restart(&self, node: usize) {
        let process = self.process(node);
        process.restart();
        process
            .await_ready(START_TIMEOUT, || self.ask(node, &["PING"]))
            .await;
    }

    /// Waits until every slot is served.
    ///
    /// # Panics
    /// If that takes too long.
    pub async fn await_ok(&self) {
        let ok = until("cluster_state:ok", START_TIMEOUT, || async {
            for node in (0..NODE_COUNT).filter(|node| self.is_running(*node)) {
                check_slots(&self.ask(node, &["CLUSTER", "INFO"]).await?)?;
            }
            Ok::<_, String>(())
        });
        ok.await.unwrap_or_else(|e| panic!("{e}"));
    }

    /// Sends a command to a node. Returns an array with one element per line.
    ///
    /// # Errors
    /// If the node does not respond within a second, or responds with an error.
    pub async fn ask(&self, node: usize, words: &[&str]) -> Result<String, String> {
        resp::send_command(self.ports[node], words).await
    }

    async fn ask_any_node(&self, words: &[&str]) -> Result<String, String> {
        let mut last = "no node runs".to_owned();
        for node in (0..NODE_COUNT).filter(|node| self.is_running(*node)) {
            match self.ask(node, words).await {
                Ok(answer) => return Ok(answer),
                Err(error) => last = error,
            }
        }
        Err(last)
    }

    fn is_running(&self, node: usize) -> bool {
        self.processes
            .get(node)
            .is_none_or(|process| process.pid().is_some())
    }

    async fn create_cluster(&self, client: &Path) {
        let addresses = self.ports.iter().map(|port| format!("127.0.0.1:{port}"));
        let mut create = Command::new(client);
        create.args(["--cluster", "create"]).args(addresses).args([
            "--cluster-replicas",
            "1",
            "--cluster-yes",
        ]);

        let output = create
            .output()
            .expect("redis-cli was found and is executable");
        assert!(
            output.status.success(),
            "no cluster was created: {}",
            String::from_utf8_lossy(&output.stdout)
        );

        self.await_ok().await;
        // `redis-cli` makes the first three nodes masters; their replicas attach a little later.
        for master in 0..NODE_COUNT / 2 {
            let replica = until("a replica in sync", START_TIMEOUT, || async {
                let info = self.ask(master, &["INFO", "replication"]).await?;
                if info.contains("state=online") {
                    Ok(())
                } else {
                    Err(info)
                }
            });
            replica
                .await
                .unwrap_or_else(|e| panic!("{e}\n{}", self.process(master).tail()));
        }
    }

    fn process(&self, node: usize) -> &Process {
        let process = self.processes.get(node);
        process.expect(
            "a cluster from the environment is for sharing; use RedisCluster::start to kill nodes",
        )
    }
}

async fn shared_once() -> Option<RedisCluster> {
    let Some(urls) = shared::read_list(shared::REDIS) else {
        return RedisCluster::start().await;
    };
    let ports: Option<Vec<u16>> = urls
        .iter()
        .map(|url| url.rsplit(':').next().and_then(|port| port.parse().ok()))
        .collect();
    let ports =
        ports.unwrap_or_else(|| panic!("{} is not a list of redis://host:port", shared::REDIS));
    Some(RedisCluster {
        ports,
        processes: Vec::new(),
        slot_moves: Mutex::default(),
        _folder: None,
    })
}

fn start_node(server: &Path, port: u16, folder: &Path, variables: &[(&str, &str)]) -> Process {
    let folder = folder.join(port.to_string());
    std::fs::create_dir_all(&folder).expect("a folder of our own is writable");
    let port_text = port.to_string();
    let bus = free_port().to_string();
    let timeout = NODE_TIMEOUT.as_millis().to_string();

    let mut command = Command::new(server);
    command.current_dir(&folder).args([
        "--bind",
        "127.0.0.1",
        "--port",
        &port_text,
        "--cluster-port",
        &bus,
    ]);
    command.args([
        "--cluster-enabled",
        "yes",
        "--cluster-config-file",
        "nodes.conf",
    ]);
    command.args([
        "--cluster-node-timeout",
        &timeout,
        "--maxmemory-policy",
        "noeviction",
    ]);
    command.envs(variables.iter().copied());
    command.args(["--save", "", "--appendonly", "no"]);

    Process::start(format!("redis {port}"), command, &folder.join("log"))
}

fn check_slots(info: &str) -> Result<(), String> {
    let wanted = ["cluster_state:ok", "cluster_slots_ok:16384"];
    if wanted.iter().all(|w| info.contains(w)) {
        Ok(())
    } else {
        Err(info.lines().take(3).collect())
    }
}

/// Checks a line of `CLUSTER NODES`: id, address, flags, master, ping, pong, epoch, link, slots…
fn is_master_of(line: &str, slot: u16) -> bool {
    let fields: Vec<&str> = line.split(' ').collect();
    let flags: Vec<&str> = fields
        .get(2)
        .map(|flags| flags.split(',').collect())
        .unwrap_or_default();
    flags.contains(&"master")
        && !flags.contains(&"fail")
        && fields
            .iter()
            .skip(8)
            .any(|range| contains_slot(range, slot))
}

fn contains_slot(range: &str, slot: u16) -> bool {
    let (first, last) = range.split_once('-').unwrap_or((range, range));
    matches!((first.parse::<u16>(), last.parse::<u16>()), (Ok(first), Ok(last)) if first <= slot && slot <= last)
}

/// Returns the number after the first occurrence of a name.
fn find_number(info: &str, name: &str) -> Option<u64> {
    let (_, rest) = info.split_once(name)?;
    rest.split(|c: char| !c.is_ascii_digit())
        .next()?
        .parse()
        .ok()
}

fn port_of(line: &str) -> Option<u16> {
    line.split(' ')
        .nth(1)?
        .split('@')
        .next()?
        .rsplit(':')
        .next()?
        .parse()
        .ok()
}
