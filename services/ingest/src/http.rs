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

pub use audience::audience_routes;
pub use cors::answer_preflight;
pub use routes::routes;
