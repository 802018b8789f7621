//! One process of MongoDB, and the commands that form a replica set.

use std::path::Path;
use std::process::Command;
use std::time::Duration;

use mongodb::Client;
use mongodb::bson::{Document, doc};
use tokio::net::TcpStream;

use crate::Process;

/// Name of the replica sets that tests connect to.
pub(super) const SET_NAME: &str = "marea";
/// Name of the config server's replica set.
pub(super) const CONFIG_SET: &str = "config";

/// A member accepts writes after a second on an idle machine. After a kill, it first repeats the writes of up to a
/// minute.
pub(super) const START_TIMEOUT: Duration = Duration::from_secs(90);
/// Time after which another member replaces a silent primary. Short, so that tests see elections soon, but longer than
/// a busy machine delays a process.
const ELECTION_TIMEOUT_MS: i32 = 2_000;
/// Short enough for several heartbeats within [`ELECTION_TIMEOUT_MS`].
const HEARTBEAT_INTERVAL_MS: i32 = 500;
/// Timeout of the driver for finding a server that listens already.
const SELECTION_TIMEOUT_MS: u32 = 5_000;
/// Raises the limit of open files. Each index is a file, and parallel tests create thousands of them.
const RAISE_FILE_LIMIT: &str = r#"ulimit -n "$(ulimit -Hn)"; exec "$0" "$@""#;

/// Arguments of every `mongod`.
const MONGOD_ARGUMENTS: [&str; 10] = [
    "--dbpath",
    ".",
    "--wiredTigerCacheSizeGB",
    "0.25",
    "--oplogSize",
    "990",
    // Tests insert documents that have expired already, and expect to find them.
    "--setParameter",
    "ttlMonitorEnabled=false",
    // Seconds after which a member stops copying from a paused primary and turns to the new one.
    "--setParameter",
    "oplogNetworkTimeoutBufferSeconds=1",
];

/// A `mongod` or `mongos`.
#[derive(Debug)]
pub(super) struct Node {
    port: u16,
    pub process: Process,
}

impl Node {
    /// Starts a member of a replica set.
    pub fn start_mongod(
        program: &Path,
        port: u16,
        folder: &Path,
        set: &str,
        arguments: &[&str],
    ) -> Self {
        let arguments = [&["--replSet", set], &MONGOD_ARGUMENTS[..], arguments].concat();
        Self::start(program, port, folder, &arguments)
    }

    /// Starts a program of MongoDB in a folder of its own.
    pub fn start(program: &Path, port: u16, folder: &Path, arguments: &[&str]) -> Self {
        let folder = folder.join(port.to_string());
        std::fs::create_dir_all(&folder).expect("a folder of our own is writable");

        let mut command = Command::new("/bin/sh");
        command
            .current_dir(&folder)
            .args(["-c", RAISE_FILE_LIMIT])
            .arg(program);
        command.args([
            "--bind_ip",
            "127.0.0.1",
            "--port",
            &port.to_string(),
            "--nounixsocket",
        ]);
        command
            .args(["--setParameter", "diagnosticDataCollectionEnabled=false"])
            .args(arguments);

        let process = Process::start(format!("mongodb {port}"), command, &folder.join("log"));
        Self { port, process }
    }

    pub fn port(&self) -> u16 {
        self.port
    }

    /// Forms a replica set of this member alone, and waits until it accepts writes.
    pub async fn form_own_set(&self, name: &str) {
        form_set(name, std::slice::from_ref(self)).await;
        self.await_role(&["isWritablePrimary"]).await;
    }

    /// Returns `host:port`.
    pub fn address(&self) -> String {
        format!("127.0.0.1:{}", self.port)
    }

    /// Runs a command on the database `admin`.
    pub async fn run_command(&self, command: Document) -> Result<Document, String> {
        // Fails at once if nothing listens; the driver would wait.
        TcpStream::connect(self.address())
            .await
            .map_err(|e| e.to_string())?;
        let url = format!(
            "mongodb://{}/?directConnection=true&serverSelectionTimeoutMS={SELECTION_TIMEOUT_MS}",
            self.address()
        );
        // Boxed, because the driver's future is large.
        let client = Box::pin(Client::with_uri_str(url))
            .await
            .map_err(|e| e.to_string())?;
        client
            .database("admin")
            .run_command(command)
            .await
            .map_err(|e| e.to_string())
    }

    /// Repeats a command until it succeeds.
    ///
    /// # Panics
    /// If that takes too long.
    pub async fn run_until_done(&self, command: Document) {
        self.process
            .await_ready(START_TIMEOUT, || self.run_command(command.clone()))
            .await;
    }

    /// Checks that the node has one of these roles, which are fields of the response to `hello`.
    pub async fn check_role(&self, roles: &[&str]) -> Result<(), String> {
        let hello = self.run_command(doc! { "hello": 1 }).await?;
        let has_role = roles
            .iter()
            .any(|role| hello.get_bool(role).unwrap_or(false));
        if has_role {
            Ok(())
        } else {
            Err(hello.to_string())
        }
    }

    /// Waits until the node has one of these roles.
    ///
    /// # Panics
    /// If that takes too long.
    pub async fn await_role(&self, roles: &[&str]) {
        self.process
            .await_ready(START_TIMEOUT, || self.check_role(roles))
            .await;
    }
}

/// Forms a replica set of running members, without waiting for its first primary.
pub(super) async fn form_set(name: &str, members: &[Node]) {
    let hosts = members
        .iter()
        .zip(0_i32..)
        .map(|(member, id)| doc! { "_id": id, "host": member.address() });
    let config = doc! {
        "_id": name,
        "configsvr": name == CONFIG_SET,
        "members": hosts.collect::<Vec<Document>>(),
        "settings": {
            "electionTimeoutMillis": ELECTION_TIMEOUT_MS,
            "heartbeatIntervalMillis": HEARTBEAT_INTERVAL_MS,
        },
    };
    members[0]
        .run_until_done(doc! { "replSetInitiate": config })
        .await;
}
