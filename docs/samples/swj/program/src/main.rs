//! The program of the sample task: one image with three roles.
//!
//! `split` stores a plan and sends one message per chunk. Any number of `work` processes handle chunks and store one
//! result for each. `join` waits for all results and joins them: a picture of a fractal, and an estimate of π. Each
//! role can be killed and started again at any time: a result has the number of its chunk and is created only once, so
//! a chunk that is handled twice counts once.

mod chunk;
mod queue;
mod roles;
mod store;

use std::{
    process::ExitCode,
    time::{Duration, Instant},
};

use clap::{Parser, Subcommand};

/// Maximum number of attempts, except within [`CONNECTION_TIME`]. RabbitMQ 3.10 may return an internal error if two
/// processes declare the same queue at once.
const MAX_ATTEMPTS: u32 = 5;
/// Time from the start in which every error of a server leads to another attempt. Network policies may refuse the first
/// connections of a new pod.
const CONNECTION_TIME: Duration = Duration::from_secs(60);
/// Pause between two attempts.
const RETRY_PAUSE: Duration = Duration::from_secs(1);

/// Renders a fractal and estimates π, distributed over processes with RabbitMQ and blob storage.
#[derive(Parser)]
#[command(version)]
struct Cli {
    #[command(subcommand)]
    role: Role,
    #[command(flatten)]
    settings: Settings,
}

#[derive(Subcommand)]
enum Role {
    /// Store the plan and queue its chunks.
    Split,
    /// Handle chunks and store their results until SIGTERM.
    Work,
    /// Wait for all results, and store the picture and the estimate.
    Join,
}

/// Settings of all roles. In the cluster, they come from a ConfigMap and from the Secret with the task's credentials.
#[derive(clap::Args)]
struct Settings {
    /// URL of the broker.
    #[arg(long, env, global = true, default_value = "amqp://127.0.0.1:5672/%2f")]
    amqp_url: String,
    /// Folder of this computation alone: s3://…, gs://… or file:///…
    #[arg(long, env, global = true)]
    storage_url: Option<String>,
    /// Folder that several computations share, for runs without a folder of their own.
    #[arg(long, env, global = true, default_value = "file:///tmp/swj")]
    blobs_url: String,
    /// Name of this computation, if several share the virtual host or the folder. In a shared folder, the default is
    /// `demo`.
    #[arg(long, env, global = true)]
    run: Option<String>,
    /// Id that Marea gives to each run of a task. After a change of the settings, the results of an earlier run do not
    /// count.
    #[arg(long, env, global = true)]
    marea_run: Option<String>,
    /// Number of random points.
    #[arg(long, env, global = true, default_value_t = 10_000_000)]
    samples: u64,
    /// Number of chunks.
    #[arg(long, env, global = true, default_value_t = 100)]
    chunks: u32,
}

impl Settings {
    fn storage(&self) -> &str {
        self.storage_url.as_deref().unwrap_or(&self.blobs_url)
    }

    /// Returns the name of this computation; `None` if it has its own virtual host and folder.
    fn run(&self) -> Option<&str> {
        self.run
            .as_deref()
            .or(self.storage_url.is_none().then_some("demo"))
    }
}

#[tokio::main]
async fn main() -> ExitCode {
    // Fails only if a provider is already installed.
    #[expect(
        deprecated,
        reason = "ring has no post-quantum algorithms, but keeps the program small"
    )]
    let _ = rustls::crypto::ring::default_provider().install_default();

    let Cli { role, settings } = Cli::parse();
    let began = Instant::now();
    let mut attempts = 0;

    loop {
        let done = match role {
            Role::Split => roles::split(&settings).await,
            Role::Work => roles::work(&settings).await,
            Role::Join => roles::join(&settings).await,
        };
        let Err(error) = done else {
            return ExitCode::SUCCESS;
        };

        eprintln!("error: {error:#}");
        attempts += 1;
        let awaits_server = is_server_error(&error) && began.elapsed() < CONNECTION_TIME;
        if attempts >= MAX_ATTEMPTS && !awaits_server {
            return ExitCode::FAILURE;
        }
        tokio::time::sleep(RETRY_PAUSE).await;
    }
}

/// Returns true if a request to the broker or the storage failed.
fn is_server_error(error: &anyhow::Error) -> bool {
    error.is::<lapin::Error>() || error.is::<object_store::Error>()
}
