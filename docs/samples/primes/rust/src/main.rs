//! Counts prime numbers: `primes split`, `primes work` and `primes join` are the programs of a computation.

mod joiner;
mod splitter;
mod task;
mod worker;

use anyhow::{Result, bail};

#[tokio::main]
async fn main() -> Result<()> {
    // Fails only if a provider is already installed.
    #[expect(
        deprecated,
        reason = "ring has no post-quantum algorithms, but keeps the program small"
    )]
    let _ = rustls::crypto::ring::default_provider().install_default();
    let task = task::Task::connect().await?;
    match std::env::args().nth(1).as_deref() {
        Some("split") => splitter::run(&task).await,
        Some("work") => worker::run(&task).await,
        Some("join") => joiner::run(&task).await,
        _ => bail!("expected one of the words split, work and join"),
    }
}
