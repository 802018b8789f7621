//! Time limit for the changes on one server.

use std::time::Duration;

use task_model::TaskServer;

use crate::Error;

#[cfg(test)]
mod tests;

/// Time limit for all requests of a change. Below the 20 s that cluster-applier waits, so that the error names the
/// server.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(15);

/// Runs a change on a server. If it takes too long, the error names the server. The next attempt continues the change.
pub(crate) async fn limit_time<T>(
    server: TaskServer,
    change: impl Future<Output = Result<T, Error>>,
) -> Result<T, Error> {
    tokio::time::timeout(CHANGE_TIMEOUT, change)
        .await
        .unwrap_or_else(|_| {
            Err(Error::failed(
                server,
                format_args!("not finished within {} s", CHANGE_TIMEOUT.as_secs()),
            ))
        })
}
