//! An S3 server on a folder.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use serde_json::Value;
use tokio::sync::OnceCell;

use crate::{Folder, Process, free_port, http, programs, shared};

/// Starts in a tenth of a second on an idle machine.
const START_TIMEOUT: Duration = Duration::from_secs(60);
/// Socket between the gateway and its IAM service.
const IAM_SOCKET: &str = "iam.sock";
/// File in which the IAM service stores its users.
const IAM_FILE: &str = "iam.json";

/// An S3 server.
#[derive(Debug)]
pub struct S3 {
    endpoint: String,
    data: PathBuf,
    process: Option<Process>,
    iam: Option<Iam>,
    _folder: Option<Folder>,
}

/// IAM service of a server.
#[derive(Debug)]
struct Iam {
    url: String,
    folder: PathBuf,
    _process: Process,
}

impl S3 {
    /// Starts a server for one test. Returns `None`, and reports a skipped test, if versitygw is not installed.
    ///
    /// # Panics
    /// If the server does not start.
    pub async fn start() -> Option<Self> {
        let [gateway] = programs::find_programs(["versitygw"])?;
        Some(Self::run(&gateway, Folder::new("s3"), None, None).await)
    }

    /// Starts a server for one test like [`S3::start`], with an AWS-compatible IAM service that manages its users.
    ///
    /// # Panics
    /// If the server does not start.
    pub async fn start_with_iam() -> Option<Self> {
        Self::start_sized(None).await
    }

    /// Does the same, with a disk of a size such as `64m` if there is one. That needs root.
    pub(crate) async fn start_sized(size: Option<&str>) -> Option<Self> {
        let [gateway] = programs::find_programs(["versitygw"])?;
        let folder = Folder::new("s3");
        let iam = start_iam(&gateway, folder.path()).await;
        Some(Self::run(&gateway, folder, Some(iam), size).await)
    }

    async fn run(gateway: &Path, folder: Folder, iam: Option<Iam>, size: Option<&str>) -> Self {
        let mut data = folder.path().join("data");
        std::fs::create_dir_all(&data).expect("a folder of our own is writable");

        let port = free_port();
        let process = start_gateway(gateway, port, &data, folder.path(), iam.is_some(), size);
        let endpoint = format!("http://127.0.0.1:{port}");
        process
            .await_ready(START_TIMEOUT, || http().get(&endpoint).send())
            .await;

        if let Some(pid) = process.pid()
            && size.is_some()
        {
            data = format!("/proc/{pid}/root{}", data.display()).into();
        }

        Self {
            endpoint,
            data,
            process: Some(process),
            iam,
            _folder: Some(folder),
        }
    }

    /// Returns the server that all tests of a binary, or of the whole run, share. Use your own [`S3::create_bucket`].
    pub async fn shared() -> Option<&'static Self> {
        static SHARED: OnceCell<Option<S3>> = OnceCell::const_new();
        SHARED.get_or_init(shared_once).await.as_ref()
    }

    /// Returns the URL of the endpoint: plain HTTP, path style.
    pub fn url(&self) -> &str {
        &self.endpoint
    }

    /// Returns the URL of the IAM service, which accepts the same access key.
    ///
    /// # Panics
    /// If the server was started without one.
    pub fn iam_url(&self) -> &str {
        &self.iam().url
    }

    /// Returns the names of all users that were created through the IAM service.
    ///
    /// # Panics
    /// If the server was started without one.
    pub fn users(&self) -> Vec<String> {
        let content = std::fs::read(self.iam().folder.join(IAM_FILE))
            .expect("the IAM service has written its file");
        let content: Value =
            serde_json::from_slice(&content).expect("the file is replaced as a whole");
        content["users"]
            .as_object()
            .into_iter()
            .flatten()
            .map(|(name, _)| name.clone())
            .collect()
    }

    /// Returns the id of the access key.
    pub fn key(&self) -> &'static str {
        "marea-test"
    }

    /// Returns the secret of the access key.
    pub fn secret(&self) -> &'static str {
        "marea-test-secret"
    }

    /// Returns the region for which requests are signed.
    pub fn region(&self) -> &'static str {
        "us-east-1"
    }

    /// Creates an empty bucket and returns `s3://<name>`. Deletes an existing bucket of the same name.
    ///
    /// # Panics
    /// If its folder cannot be written.
    pub fn create_bucket(&self, name: &str) -> String {
        let folder = self.data.join(name);
        if folder.exists() {
            std::fs::remove_dir_all(&folder).expect("a bucket is a folder that we can write to");
        }
        std::fs::create_dir(&folder).expect("a bucket is a folder that we can write to");
        format!("s3://{name}")
    }

    /// Returns the folder that the server serves: buckets are folders, objects are files.
    pub fn data(&self) -> &Path {
        &self.data
    }

    /// Kills the server by SIGKILL.
    pub fn kill(&self) {
        self.process().kill();
    }

    /// Restarts the server, and waits until it responds.
    pub async fn restart(&self) {
        self.process().restart();
        self.process()
            .await_ready(START_TIMEOUT, || http().get(&self.endpoint).send())
            .await;
    }

    /// Pauses the server by SIGSTOP: connections stay open and silent.
    pub fn pause(&self) {
        self.process().pause();
    }

    /// Resumes the server by SIGCONT.
    pub fn resume(&self) {
        self.process().resume();
    }

    fn iam(&self) -> &Iam {
        self.iam
            .as_ref()
            .expect("use S3::start_with_iam for a server with users")
    }

    fn process(&self) -> &Process {
        self.process
            .as_ref()
            .expect("a server from the environment is for sharing; use S3::start to pause it")
    }
}

async fn shared_once() -> Option<S3> {
    match shared::read_list(shared::S3).as_deref() {
        Some([data, endpoint]) => Some(S3 {
            endpoint: endpoint.clone(),
            data: data.into(),
            process: None,
            iam: None,
            _folder: None,
        }),
        Some(_) => panic!("{} must be <folder>,<endpoint>", shared::S3),
        None => S3::start().await,
    }
}

/// Starts the IAM service. The gateway reaches it through a socket in the folder.
async fn start_iam(gateway: &Path, folder: &Path) -> Iam {
    let port = free_port();
    let users = folder.join("users");
    std::fs::create_dir_all(&users).expect("a folder of our own is writable");

    let mut command = gateway_command(gateway, port);
    // The root path redirects to the website of the program.
    command
        .args(["--health", "/healthz", "iam", "--dir"])
        .arg(&users);
    command.arg("--private-ports").arg(folder.join(IAM_SOCKET));

    let process = Process::start("versitygw iam", command, &folder.join("iam.log"));
    let url = format!("http://127.0.0.1:{port}");
    process
        .await_ready(START_TIMEOUT, || {
            http().get(format!("{url}/healthz")).send()
        })
        .await;

    Iam {
        url,
        folder: users,
        _process: process,
    }
}

fn start_gateway(
    gateway: &Path,
    port: u16,
    data: &Path,
    folder: &Path,
    has_iam: bool,
    size: Option<&str>,
) -> Process {
    let mut command = gateway_command(gateway, port);
    if has_iam {
        command
            .arg("--iam-standalone-endpoint")
            .arg(folder.join(IAM_SOCKET));
    }
    command.arg("posix").arg(data);

    if let Some(size) = size {
        let script = format!(r#"mount -t tmpfs -o size={size} tmpfs "$0" && exec "$@""#);
        let mut within = Command::new("unshare");
        within
            .args(["--mount", "sh", "-c", &script])
            .arg(data)
            .arg(gateway)
            .args(command.get_args());
        command = within;
    }

    Process::start("versitygw", command, &folder.join("log"))
}

fn gateway_command(gateway: &Path, port: u16) -> Command {
    let mut command = Command::new(gateway);
    command.args([
        "--access",
        "marea-test",
        "--secret",
        "marea-test-secret",
        "--region",
        "us-east-1",
    ]);
    command.args(["--port", &format!("127.0.0.1:{port}"), "--quiet"]);
    command
}
