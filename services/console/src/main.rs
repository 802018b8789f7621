//! The web page on its own port.

use std::process::ExitCode;

use bootstrap::{Program, Threads};

fn main() -> ExitCode {
    let about = "The web page of Marea";
    bootstrap::main(
        Program {
            name: "console",
            about,
            version: env!("CARGO_PKG_VERSION"),
            threads: Threads::PerCore,
        },
        console::run,
    )
}
