//! Starts the service.

use std::process::ExitCode;

use bootstrap::{Program, Threads};

fn main() -> ExitCode {
    let program = Program {
        name: env!("CARGO_PKG_NAME"),
        about: "Shows which version of each service runs in each environment",
        version: env!("CARGO_PKG_VERSION"),
        threads: Threads::PerCore,
    };
    bootstrap::main(program, versions::run)
}
