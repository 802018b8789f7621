//! Limits the requests of commands that report outages, and so must not wait long for a server that hangs.

use std::time::Duration;

use client::{Client, Error};

/// Time limit for a request. Longer than a service waits for its servers, so that its response can name the one that is
/// down.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(15);

/// Treats the server as unreachable if it does not answer in time.
pub fn limit_time<T>(
    client: &Client,
    request: impl Future<Output = Result<T, Error>>,
) -> impl Future<Output = Result<T, Error>> {
    // Boxed here, so that the futures of the callers stay small.
    let request = Box::pin(request);
    async move {
        let response = tokio::time::timeout(REQUEST_TIMEOUT, request).await;
        response.unwrap_or_else(|_elapsed| {
            let reason = format!("no response within {} s", REQUEST_TIMEOUT.as_secs());
            Err(Error::Unreachable {
                server: client.server(),
                reason,
            })
        })
    }
}
