//! Responses that end early with an error, such as followed logs when the service stops.

use std::io;

use axum::{
    body::Body,
    http::{HeaderMap, header},
};
use futures::{StreamExt as _, stream};
use task_model::access::Scope;
use tokio_util::sync::CancellationToken;

use crate::Access;

/// Interrupts a body when the service stops. The client gets an error, because the response would otherwise look
/// complete.
pub fn interrupt_on_stop(body: Body, stopping: CancellationToken) -> Body {
    interrupt_after(body, async move {
        stopping.cancelled().await;
        "the service is stopping"
    })
}

/// Interrupts a body, like [`interrupt_on_stop`], when the token in the request's headers is revoked or expires.
pub fn interrupt_on_revocation(body: Body, access: Access, request_headers: &HeaderMap) -> Body {
    let token = request_headers.get(header::AUTHORIZATION).cloned();
    interrupt_after(body, async move {
        access.wait_for_refusal(token.as_ref(), Scope::Read).await;
        "the token is no longer valid"
    })
}

/// Interrupts a body when `interruption` returns the reason.
fn interrupt_after(
    body: Body,
    interruption: impl Future<Output = &'static str> + Send + 'static,
) -> Body {
    let source = Some((body.into_data_stream(), Box::pin(interruption)));
    let parts = stream::unfold(source, |source| async move {
        let (mut parts, mut interruption) = source?;
        let part = tokio::select! {
            biased;
            reason = &mut interruption => return Some((Err(io::Error::other(reason)), None)),
            part = parts.next() => part?.map_err(io::Error::other),
        };
        Some((part, Some((parts, interruption))))
    });
    Body::from_stream(parts)
}
