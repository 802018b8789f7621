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

use crate::task::Task;

fn main() -> ExitCode {
    run().unwrap_or_else(|error| {
        eprintln!("error: {error:#}");
        ExitCode::FAILURE
    })
}

fn run() -> Result<ExitCode> {
    let runtime = || tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_all().build();
    match std::env::args().nth(1).as_deref() {
        Some("install") => install::install().map(|()| ExitCode::SUCCESS),
        Some("work") => runtime()?.block_on(async { Box::pin(worker::run(Task::from_environment()?)).await }),
        Some("coordinate") => {
            runtime()?.block_on(async { Box::pin(coordinator::run(Task::from_environment()?)).await })
        }
        Some("--version") => {
            println!("runner {}", env!("CARGO_PKG_VERSION"));
            Ok(ExitCode::SUCCESS)
        }
        _ => bail!("expected `install`, `work` or `coordinate`; Marea starts this program in the pods of `marea run`"),
    }
}
