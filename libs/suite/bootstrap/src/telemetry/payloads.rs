//! Keeps users' messages and passwords out of the logs, whatever the setting `log` is.
//!
//! Some client libraries log whole messages, including ballots and the names of voters.

use tracing::level_filters::LevelFilter;
use tracing_subscriber::filter::Targets;

/// Log targets that print messages, each with the most detailed level that prints none.
const LIMITS: [(&str, LevelFilter); 3] = [
    // Returned messages are logged as a whole, as warnings. `messaging` reports them by id.
    ("lapin::returned_messages", LevelFilter::OFF),
    // `trace` prints every frame, including the login with its password.
    ("lapin", LevelFilter::DEBUG),
    // `trace` prints the URL of the broker, including its password.
    ("amq_protocol_tcp", LevelFilter::DEBUG),
];

/// Filters out logs that may contain a message.
pub(super) fn without_payloads() -> Targets {
    Targets::new()
        .with_default(LevelFilter::TRACE)
        .with_targets(LIMITS)
}
