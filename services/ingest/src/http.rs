//! The HTTP interface.

mod admitted_request;
mod audience;
mod body;
mod body_encoding;
mod cast;
mod cast_target;
mod cors;
mod gate;
mod organize;
mod response;
mod round;
mod routes;
mod stream;
mod strike;
mod unread;

pub use audience::audience_routes;
pub use cors::answer_preflight;
use utoipa_axum::router::OpenApiRouter;

use crate::service::Ingest;

/// Returns the documented routes.
pub fn routes(ingest: &Ingest) -> OpenApiRouter {
    routes::routes(ingest).merge(unread::routes(ingest))
}
