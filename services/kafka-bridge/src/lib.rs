//! Reads Kafka topics in a consumer group, casts their records through `ingest`, and commits after the 202.
//!
//! A record may be cast several times, but always under the same id, so it counts once. The modules at this level hold
//! the rules. Only `kafka` needs librdkafka, and so only the feature of that name compiles it.

pub mod batch;
mod config;
#[cfg(feature = "kafka")]
mod kafka;
pub mod offsets;
pub mod record;
pub mod rounds;
pub mod route;

pub use config::Config;
#[cfg(feature = "kafka")]
pub use kafka::run;
