//! Starts the service.

use std::process::ExitCode;

use bootstrap::{Program, Threads};

fn main() -> ExitCode {
    let program = Program {
        name: env!("CARGO_PKG_NAME"),
        about: "Scales workloads by metrics, schedules and busy pods, and explains every decision",
        version: env!("CARGO_PKG_VERSION"),
        threads: Threads::PerCore,
    };
    bootstrap::main(program, autoscaler::run)
}
