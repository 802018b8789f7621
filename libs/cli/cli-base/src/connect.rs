//! Creates the client of a server.

use std::{env, time::Duration};

use client::Client;

use crate::{failure::Failure, options::GlobalOptions, report, session_file::SessionFile};

/// Time for which a request is repeated after a 503 or a lost connection; a rolling update of the server takes less.
pub const RETRY_TIME: Duration = Duration::from_secs(20);
/// Variables that commands read, without the prefix `MAREA_`.
const VARIABLES: [&str; 5] = [
    "SERVER",
    "TOKEN",
    "FROM_TOKEN",
    "VOTES_CONTEST",
    "SCORES_CONTEST",
];

/// Warns about variables whose names are probably misspelled. Others may be settings of the services.
fn warn_about_variables() {
    for name in env::vars_os().filter_map(|(name, _)| name.into_string().ok()) {
        let Some(key) = name
            .strip_prefix("MAREA_")
            .filter(|key| !VARIABLES.contains(key))
        else {
            continue;
        };
        if let Some(meant) = document::find_nearest(key, VARIABLES) {
            report!("warning: the variable {name} has no effect; did you mean MAREA_{meant}?");
        }
    }
}

/// Creates the client of the server that the options name, with the token of `MAREA_TOKEN`, or else that of `marea
/// login`. Also warns about variables that are probably misspelled.
pub fn create_client(global: &GlobalOptions) -> Result<Client, Failure> {
    warn_about_variables();
    create_client_for(&global.server, "MAREA_TOKEN")
}

/// Creates the client of a server, with the token in this variable, or else that of `marea login`.
pub fn create_client_for(server: &str, token_variable: &str) -> Result<Client, Failure> {
    // A token has ASCII characters only: other bytes are replaced, and the client refuses the token.
    let token = env::var_os(token_variable).map(|token| token.to_string_lossy().into_owned());
    if let Some(token) = token.filter(|token| !token.is_empty()) {
        return Ok(Client::new(server, Some(token))?.for_command_line());
    }
    let client = Client::new(server, None)?.for_command_line();
    let Some(file) = SessionFile::find(&client.server()) else {
        return Ok(client);
    };
    let token = file.read_token().unwrap_or_else(|error| {
        report!(
            "warning: the login in {} is not used: {error}",
            file.path().display()
        );
        None
    });
    Ok(client.with_token(token))
}
