//! Entry point of the entrypoint binary.

use std::process::ExitCode;

use bootstrap::{Program, Threads};

fn main() -> ExitCode {
    let program = Program {
        name: env!("CARGO_PKG_NAME"),
        about: "Accepts tasks over HTTP, and stores and publishes their commands",
        version: env!("CARGO_PKG_VERSION"),
        threads: Threads::PerCore,
    };
    bootstrap::main(program, entrypoint::run)
}
