//! MongoDB: a replica set with one member, which most tests use, a larger one, and a sharded cluster.

mod node;
mod replica_set;
mod sharded;

use std::{
    fs,
    os::unix::fs::PermissionsExt as _,
    path::{Path, PathBuf},
    process::Command,
};

use mongodb::bson::doc;
use tokio::sync::OnceCell;

use self::node::{Node, SET_NAME, START_TIMEOUT};
pub use self::{replica_set::MongoReplicaSet, sharded::ShardedMongo};
use crate::{Folder, free_port, kubernetes::pki::Pki, programs, shared, until};

/// A replica set with one member.
#[derive(Debug)]
pub struct Mongo {
    port: u16,
    node: Option<Node>,
    folder: Option<Folder>,
}

impl Mongo {
    /// Starts a server for one test. Returns `None`, and reports a skipped test, if MongoDB is not installed.
    ///
    /// # Panics
    /// If the server does not start.
    pub async fn start() -> Option<Self> {
        let [mongod] = programs::find_programs(["mongod"])?;
        let folder = Folder::for_server("mongo");
        let node = Node::start_mongod(&mongod, free_port(), folder.path(), SET_NAME, &[]);
        node.form_own_set(SET_NAME).await;
        Some(Self {
            port: node.port(),
            node: Some(node),
            folder: Some(folder),
        })
    }

    /// Starts a server like [`Mongo::start`] that requires a login. Its only user is `marea` in the database `admin`,
    /// with all privileges. [`Mongo::url`] lacks the login.
    ///
    /// # Panics
    /// If the server does not start.
    pub async fn start_with_password(password: &str) -> Option<Self> {
        Self::start_with_login(Folder::for_server("mongo"), password, &[]).await
    }

    /// Starts a server like [`Mongo::start_with_password`] that also speaks TLS, with a certificate for `host` and for
    /// 127.0.0.1. Returns the file of its authority, too.
    ///
    /// # Panics
    /// If the server does not start.
    pub async fn start_with_tls(password: &str, host: &str) -> Option<(Self, PathBuf)> {
        let folder = Folder::for_server("mongo");
        let pki = Pki::create(folder.path());
        pki.sign_certificate(
            "mongo",
            "/CN=mongo",
            &format!("subjectAltName=DNS:{host},IP:127.0.0.1"),
        );
        let pair = ["mongo.crt", "mongo.key"]
            .map(|name| fs::read_to_string(pki.file(name)).expect("openssl wrote it"));

        let certificate = format!(
            "--tlsCertificateKeyFile={}",
            folder.write("mongo.pem", &pair.concat()).display()
        );
        let authority = format!("--tlsCAFile={}", pki.file("ca.crt").display());
        let options = [
            "--tlsMode=allowTLS",
            "--tlsAllowConnectionsWithoutCertificates",
            &certificate,
            &authority,
        ];
        Some((
            Self::start_with_login(folder, password, &options).await?,
            pki.file("ca.crt"),
        ))
    }

    async fn start_with_login(folder: Folder, password: &str, options: &[&str]) -> Option<Self> {
        let [mongod] = programs::find_programs(["mongod"])?;
        let key = folder.write("key", "KeyOfTheMembers");
        fs::set_permissions(&key, fs::Permissions::from_mode(0o600)).expect("the file is our own");

        let option = format!("--keyFile={}", key.display());
        let node = Node::start_mongod(
            &mongod,
            free_port(),
            folder.path(),
            SET_NAME,
            &[&[option.as_str()], options].concat(),
        );

        node.form_own_set(SET_NAME).await;
        node.run_until_done(
            doc! { "createUser": "marea", "pwd": password, "roles": ["root", "__system"] },
        )
        .await;

        Some(Self {
            port: node.port(),
            node: Some(node),
            folder: Some(folder),
        })
    }

    /// Returns the server that all tests of a binary, or of the whole run, share. Use your own database.
    pub async fn shared() -> Option<&'static Self> {
        static SHARED: OnceCell<Option<Mongo>> = OnceCell::const_new();
        SHARED.get_or_init(shared_once).await.as_ref()
    }

    /// Returns the URL of a database.
    pub fn url(&self, database: &str) -> String {
        format!(
            "mongodb://127.0.0.1:{}/{database}?replicaSet={SET_NAME}",
            self.port
        )
    }

    /// Returns the port on 127.0.0.1.
    pub fn port(&self) -> u16 {
        self.port
    }

    /// Returns the process id; `None` if the server was killed.
    pub fn pid(&self) -> Option<u32> {
        self.node().process.pid()
    }

    /// Kills the server by SIGKILL.
    pub fn kill(&self) {
        self.node().process.kill();
    }

    /// Restarts the server on its data, and waits until it accepts writes.
    pub async fn restart(&self) {
        self.node().process.restart();
        self.node().await_role(&["isWritablePrimary"]).await;
    }

    /// Pauses the server by SIGSTOP: connections stay open and silent.
    pub fn pause(&self) {
        self.node().process.pause();
    }

    /// Resumes the server by SIGCONT.
    pub fn resume(&self) {
        self.node().process.resume();
    }

    /// Drops a database.
    ///
    /// # Panics
    /// If the server refuses.
    pub async fn drop_database(&self, database: &str) {
        let client = Box::pin(mongodb::Client::with_uri_str(self.url(database)))
            .await
            .expect("the URL is our own");
        let database = client.database(database);
        // Fails while an index is being built.
        until("the database is dropped", START_TIMEOUT, || {
            database.drop().into_future()
        })
        .await
        .expect("it answers");
    }

    /// Copies the server's files, as a snapshot of its disk does.
    pub fn take_snapshot(&self) -> Folder {
        let snapshot = Folder::for_server("mongo-snapshot");
        self.pause();
        copy_files(&self.locate_data(), snapshot.path());
        self.resume();
        snapshot
    }

    /// Kills the server, and restarts it on the files of a snapshot.
    ///
    /// # Panics
    /// If it does not start.
    pub async fn restore_snapshot(&self, snapshot: &Folder) {
        self.kill();
        let data = self.locate_data();
        for entry in fs::read_dir(&data)
            .expect("the folder is our own")
            .flatten()
        {
            if entry.path() != self.node().process.log() {
                let removed =
                    fs::remove_file(entry.path()).or_else(|_| fs::remove_dir_all(entry.path()));
                removed.expect("the folder is our own");
            }
        }
        copy_files(snapshot.path(), &data);
        self.restart().await;
    }

    fn locate_data(&self) -> std::path::PathBuf {
        self.folder
            .as_ref()
            .expect("a server of our own has a folder")
            .path()
            .join(self.port.to_string())
    }

    fn node(&self) -> &Node {
        self.node
            .as_ref()
            .expect("a server from the environment is for sharing; use Mongo::start to pause it")
    }
}

/// Copies all files of a folder that the other one lacks.
fn copy_files(from: &Path, to: &Path) {
    let entries = fs::read_dir(from).expect("the folder is our own").flatten();
    let files = entries
        .filter(|entry| !to.join(entry.file_name()).exists())
        .map(|entry| entry.path());
    let copied = Command::new("cp").arg("-R").args(files).arg(to).status();
    assert!(
        copied.as_ref().is_ok_and(std::process::ExitStatus::success),
        "{copied:?}"
    );
}

async fn shared_once() -> Option<Mongo> {
    let Some(ports) = shared::read_list(shared::MONGO) else {
        return Mongo::start().await;
    };
    let port = ports.first().and_then(|port| port.parse().ok());
    let port = port.unwrap_or_else(|| panic!("{} is not a port", shared::MONGO));
    Some(Mongo {
        port,
        node: None,
        folder: None,
    })
}
