//! Tests of local runs together with a server. The others are in the package `marea-light`.

mod bucket_faults;
mod buckets;
mod page;
mod simulated;
mod tasks;

use testkit_base::user::User;

use crate::program::Up;

const PROGRAM: &str = env!("CARGO_BIN_EXE_marea");

/// Starts `marea up` with a user's state folder, and sends later commands to it.
fn start_server(user: &mut User) -> Up {
    let state = user.root.path().join("state");
    let up = Up::with_variables(
        &[("XDG_STATE_HOME", state.to_str().expect("UTF-8"))],
        &user.root.path().join("up"),
    );
    user.server.clone_from(&up.server);
    up
}
