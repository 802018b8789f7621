//! The program in the pods of a computation that consists of one command.
//!
//! - `runner install` copies it into a volume, from which the user's image starts it.
//! - `runner work` takes pieces from the task's queue, runs them, stores their outputs, and then acknowledges them.
//! - `runner coordinate` fills the queue, and files the first record of each piece. So a piece counts once, even if it
//!   has run twice.
//!
//! Object storage holds all state. The queue only hands out work, and the coordinator fills it again if it loses any.

mod coordinator;
mod install;
mod pace;
mod queue;
mod task;
mod worker;

use std::process::ExitCode;

use anyhow::{Result, bail};
use piece_store::{STORAGE_FULL_MARK, is_storage_full};

use crate::task::{TERMINATION_LOG, Task};

fn main() -> ExitCode {
    if let Some(code) = observer::run_helper() {
        return code;
    }
    run().unwrap_or_else(|error| {
        eprintln!("error: {error:#}");
        if error
            .chain()
            .filter_map(|cause| cause.downcast_ref())
            .any(is_storage_full)
        {
            // Nothing can be stored, so this is the only way to report it.
            let _ = std::fs::write(TERMINATION_LOG, STORAGE_FULL_MARK);
        }
        ExitCode::FAILURE
    })
}

/// Runs a role to its end. Does not wait for blocking work that it has given up.
fn run_role(role: impl AsyncFnOnce(Task) -> Result<ExitCode>) -> Result<ExitCode> {
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .worker_threads(1)
        .enable_all()
        .build()?;
    let ended = runtime.block_on(async { Box::pin(role(Task::from_environment()?)).await });
    runtime.shutdown_background();
    ended
}

fn run() -> Result<ExitCode> {
    match std::env::args().nth(1).as_deref() {
        Some("install") => {
            install::install(std::env::args().nth(2).is_some()).map(|()| ExitCode::SUCCESS)
        }
        Some("work") => install::use_own_certificates().and_then(|()| run_role(worker::run)),
        Some("coordinate") => run_role(coordinator::run),
        Some("--version") => {
            println!(
                "runner {}",
                document::version::add_commit(env!("CARGO_PKG_VERSION"))
            );
            Ok(ExitCode::SUCCESS)
        }
        _ => bail!(
            "expected `install`, `work` or `coordinate`; Marea starts this program in the pods of `marea run`"
        ),
    }
}
