//! Responses that may be silent for any length of time, such as followed logs.

use std::{
    convert::Infallible,
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
};

use axum::{body::Body, extract::FromRequestParts, http::request::Parts};
use futures::StreamExt as _;

/// Responses that suspend the time limit for a connection without traffic. Add each response that may be silent for
/// longer than this limit.
#[derive(Debug, Clone, Default)]
pub struct IdleSuspensions(Arc<AtomicUsize>);

impl IdleSuspensions {
    /// Suspends the limit until the end of a body. Returns the body.
    pub fn suspend_limit_during(&self, body: Body) -> Body {
        let suspension = Suspension::start(self);
        Body::from_stream(body.into_data_stream().map(move |part| {
            let _held = &suspension;
            part
        }))
    }

    /// Returns true while a response suspends the limit.
    pub(crate) fn is_suspended(&self) -> bool {
        self.0.load(Ordering::Relaxed) > 0
    }
}

/// Suspension of the limit by a response. Ends when dropped.
struct Suspension(IdleSuspensions);

impl Suspension {
    fn start(idle_suspensions: &IdleSuspensions) -> Self {
        idle_suspensions.0.fetch_add(1, Ordering::Relaxed);
        Self(idle_suspensions.clone())
    }
}

impl Drop for Suspension {
    fn drop(&mut self) {
        self.0.0.fetch_sub(1, Ordering::Relaxed);
    }
}

impl<S: Send + Sync> FromRequestParts<S> for IdleSuspensions {
    type Rejection = Infallible;

    /// Returns the suspensions of the connection, or a value without effect if the server has no limit or the method is
    /// not GET.
    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Infallible> {
        Ok(parts.extensions.get::<Self>().cloned().unwrap_or_default())
    }
}
