//! Code that every service shares: configuration, telemetry, HTTP, authentication, readiness and shutdown.
//!
//! The `main.rs` of a service calls [`main`] with its `run`. `marea up` and the tests create a [`Context`] themselves,
//! and run the same code.

mod access;
mod applier_client;
mod backend;
mod change_watch;
pub mod config;
mod connect;
mod connect_error;
mod context;
pub mod http;
mod missing_settings;
pub mod notifications;
mod open_files;
mod periodic;
mod platform;
mod program;
mod readiness;
mod secret;
mod service_context;
pub mod shutdown;
pub mod state_log;
mod stored_format;
pub mod telemetry;
pub mod trace;
mod turn;

pub use access::{
    Access, AccessError, Caller, TOKEN_CHECK_INTERVAL, TOKEN_HINT, is_token, issue_token,
    name_platform_tenant,
};
pub use applier_client::{ApplierClient, read_answer};
pub use backend::{AttemptError, Backend};
pub use change_watch::ChangeWatch;
pub use connect::{
    connect_bus, connect_context, connect_core_context, connect_counters, connect_states,
    open_checked_records, open_records, set_ballot_groups,
};
pub use connect_error::ConnectError;
pub use context::{Context, CoreContext, ProcessContext, RecordsContext};
pub use http::{HttpError, app, app_without_servers, listen, serve};
pub use missing_settings::MissingSettings;
pub use open_files::raise_open_files_limit;
pub use periodic::Periodic;
pub use platform::{AccessMode, Platform};
pub use program::{HELP_NOTES, Program, Threads, main};
pub use readiness::{Details, Readiness, ReadinessReport};
pub use secret::Secret;
pub use service_context::ServiceContext;
pub use tls::install_tls;
pub use turn::Turn;
