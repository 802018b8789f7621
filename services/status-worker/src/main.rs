//! Starts status-worker.

use std::process::ExitCode;

use bootstrap::{Program, Threads};

fn main() -> ExitCode {
    let program = Program {
        name: env!("CARGO_PKG_NAME"),
        about: "Computes the states of tasks and serves them over HTTP",
        version: env!("CARGO_PKG_VERSION"),
        threads: Threads::One,
    };
    bootstrap::main(program, status_worker::run)
}
