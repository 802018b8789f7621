//! Applies tasks to a cluster and watches their health.

use std::process::ExitCode;

fn main() -> ExitCode {
    let program = bootstrap::Program {
        name: "cluster-applier",
        about: "Applies tasks to clusters and checks their health; prunes, reverts and deletes them",
        version: env!("CARGO_PKG_VERSION"),
        threads: bootstrap::Threads::One,
    };
    bootstrap::main(program, cluster_applier::run)
}
