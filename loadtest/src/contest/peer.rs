//! Servers that ingest is compared with: the peers in `loadtest/peers`, and one that only answers.

#[cfg(test)]
mod tests;

use std::{
    convert::Infallible,
    path::{Path, PathBuf},
    process::Command,
    time::Duration,
};

use anyhow::{Result, ensure};
use bytes::Bytes;
use http_body_util::{BodyExt, Full};
use hyper::{
    Request, Response, StatusCode, body::Incoming, header, server::conn::http1, service::service_fn,
};
use hyper_util::rt::TokioIo;
use testkit::{Process, RabbitMq, free_port, http, until};
use tokio::{net::TcpListener, task::AbortHandle};

/// Name of the peer in Node.
const FASTIFY: &str = "Fastify";
/// Name of the peer in Go.
const GO: &str = "Go";
/// Time limit for a start on a busy machine.
const START_TIMEOUT: Duration = Duration::from_secs(30);

/// Running server of `loadtest/peers`.
pub struct Peer {
    /// Name in the results.
    pub name: &'static str,
    /// Address.
    pub url: String,
    /// Process.
    pub process: Process,
    queue: String,
}

/// Starts all peers with this broker, each with its own queue. Skips a peer, with a message, if its language or
/// packages are missing. `folder` is for programs and logs.
pub async fn start_peers(amqp: &str, folder: &Path) -> Result<Vec<Peer>> {
    let sources = Path::new(env!("CARGO_MANIFEST_DIR")).join("peers");
    let commands = [
        (FASTIFY, install_fastify(&sources.join("fastify"))?),
        (GO, build_go(&sources.join("go"), "", folder)?),
    ];
    let mut peers = vec![];
    for (name, command) in commands {
        match command {
            Some(command) => peers.push(Peer::start(name, command, amqp, folder).await?),
            None => {
                eprintln!("votes: skipping {name}; loadtest/peers/README.md lists its requirements")
            }
        }
    }
    Ok(peers)
}

/// Starts the peer in Go so that it also counts. `redis` is the URL of one node. Returns `None`, with a message, if Go or
/// its modules are missing.
pub async fn start_counting_peer(
    amqp: &str,
    mongo: &str,
    redis: &str,
    folder: &Path,
) -> Result<Option<Peer>> {
    let Some(mut command) = build_go(
        &Path::new(env!("CARGO_MANIFEST_DIR")).join("peers/go"),
        "counter",
        folder,
    )?
    else {
        eprintln!("counted: skipping {GO}; loadtest/peers/README.md lists its requirements");
        return Ok(None);
    };
    command.env("MONGO", mongo).env("REDIS", redis);
    Peer::start(GO, command, amqp, folder).await.map(Some)
}

impl Peer {
    async fn start(
        name: &'static str,
        mut command: Command,
        amqp: &str,
        folder: &Path,
    ) -> Result<Self> {
        let port = free_port();
        let queue = format!("peer.{name}");
        command
            .env("PORT", port.to_string())
            .env("AMQP", amqp)
            .env("QUEUE", &queue);
        let process = Process::start(name, command, &folder.join(format!("{name}.log")));

        let url = format!("http://127.0.0.1:{port}");
        let live = format!("{url}/livez");
        let ready = until(name, START_TIMEOUT, || async {
            http().get(&live).send().await?.error_for_status().map(drop)
        })
        .await;
        ensure!(ready.is_ok(), "{name} did not start: {}", process.tail());

        Ok(Self {
            name,
            url,
            process,
            queue,
        })
    }

    /// Empties the queue, which has no consumer. With a million messages in it, the broker needs twice the CPU time per
    /// vote. The queue must be in the default virtual host.
    pub async fn empty_queue(&self, rabbit: &RabbitMq) -> Result<()> {
        let url = format!(
            "{}/api/queues/%2F/{}/contents",
            rabbit.management(0),
            self.queue
        );
        http().delete(url).send().await?.error_for_status()?;
        Ok(())
    }
}

/// Installs missing packages, and returns the command that starts Fastify; `None` if that is impossible.
fn install_fastify(source: &Path) -> Result<Option<Command>> {
    let mut install = Command::new("npm");
    install.args(["ci", "--silent"]).current_dir(source);
    let has_packages = source.join("node_modules/fastify").exists();
    let is_ready = is_installed("node")
        && (has_packages || (is_installed("npm") && install.status()?.success()));
    let mut command = Command::new("node");
    command
        .arg("server.js")
        .current_dir(source)
        .env("NODE_ENV", "production");
    Ok(is_ready.then_some(command))
}

/// Builds the peer in Go with these build tags, and returns the command that starts it; `None` if that is impossible. Go
/// downloads missing modules.
fn build_go(source: &Path, tags: &str, folder: &Path) -> Result<Option<Command>> {
    let program = folder.join("go-peer");
    let mut build = Command::new("go");
    build
        .args(["build", "-trimpath", "-buildvcs=false", "-tags", tags, "-o"])
        .arg(&program);
    build.current_dir(source).env("CGO_ENABLED", "0");
    let is_built = is_installed("go") && build.status()?.success();
    Ok(is_built.then(|| Command::new(program)))
}

fn is_installed(program: &str) -> bool {
    let folders = std::env::var_os("PATH").unwrap_or_default();
    std::env::split_paths(&folders)
        .map(|folder: PathBuf| folder.join(program))
        .any(|path| path.is_file())
}

/// Minimal hyper server in this process, which reads the body and answers 202. Ends when it is dropped.
pub struct MinimalServer {
    /// Address.
    pub url: String,
    accepting: AbortHandle,
}

impl MinimalServer {
    /// Starts the server.
    pub async fn start() -> Result<Self> {
        let listener = TcpListener::bind(("127.0.0.1", 0)).await?;
        let url = format!("http://{}", listener.local_addr()?);
        let accepting = tokio::spawn(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let _ = stream.set_nodelay(true);
                // Errors of a connection come from its client.
                tokio::spawn(
                    http1::Builder::new()
                        .serve_connection(TokioIo::new(stream), service_fn(answer_request)),
                );
            }
        });
        Ok(Self {
            url,
            accepting: accepting.abort_handle(),
        })
    }
}

impl Drop for MinimalServer {
    fn drop(&mut self) {
        self.accepting.abort();
    }
}

async fn answer_request(request: Request<Incoming>) -> Result<Response<Full<Bytes>>, Infallible> {
    let _body = request.into_body().collect().await;
    let body =
        Bytes::from_static(br#"{"accepted":1,"ids":["01890a5d-ac96-774b-bcce-b302099a8057"]}"#);
    let mut response = Response::new(Full::new(body));
    *response.status_mut() = StatusCode::ACCEPTED;
    response.headers_mut().insert(
        header::CONTENT_TYPE,
        header::HeaderValue::from_static("application/json"),
    );
    Ok(response)
}
