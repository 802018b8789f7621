//! HTTP server with its limits, the error type, strict extractors, probes and API documentation.

mod accept_failures;
mod app;
mod body;
mod client_version;
mod connection_age;
mod docs;
mod error;
mod error_codes;
mod error_page;
pub mod error_responses;
mod events;
mod extract;
mod guard;
mod head_timer;
mod idle_suspensions;
mod idle_timeout;
mod interrupt;
mod meters;
mod middleware;
mod open_connections;
mod outage_cause;
mod request_body;
mod serve;
mod written_body;

pub use app::{App, app, app_without_servers, public_app};
pub use body::{BODIES_IN_FLIGHT_BYTES, BodyError, BodyLimits};
pub use error::HttpError;
pub use error_codes::{ERROR_CODES, ErrorCode};
pub use error_page::find_earlier_page;
pub use events::{stream_encoded_events, stream_events};
pub use extract::{
    CURL_HINT, Json, NoParameters, Path, Query, accepts, has_media_type, is_form,
    lacks_line_breaks, read_body,
};
pub use guard::{Guard, client_has_tag, is_from_this_computer, is_loopback, single_header};
pub use idle_suspensions::IdleSuspensions;
pub use interrupt::{interrupt_on_revocation, interrupt_on_stop};
pub use outage_cause::explain_outages;
pub use request_body::{discard_body, discard_rest};
pub use serve::{Limits, Server, bind, find_calling_peer, listen, serve};
pub use written_body::stream_written;
