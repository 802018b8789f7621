//! Starts yaml-manager.

use std::process::ExitCode;

use bootstrap::{Program, Threads};

fn main() -> ExitCode {
    let program = Program {
        name: env!("CARGO_PKG_NAME"),
        about: "Validates and completes the manifests of submitted tasks",
        version: env!("CARGO_PKG_VERSION"),
        threads: Threads::One,
    };
    bootstrap::main(program, yaml_manager::run)
}
