//! The bridge from Kafka to Marea.

use std::process::ExitCode;

use bootstrap::{Program, Threads};

fn main() -> ExitCode {
    let about = "Casts the records of Kafka topics as ballots";
    bootstrap::main(
        Program {
            name: "kafka-bridge",
            about,
            version: env!("CARGO_PKG_VERSION"),
            threads: Threads::One,
        },
        kafka_bridge::run,
    )
}
