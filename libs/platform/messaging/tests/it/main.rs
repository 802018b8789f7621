//! The contract that all buses fulfil, and tests that need a real broker.
#![expect(clippy::unwrap_used, reason = "helpers of tests are tests")]

mod ballots;
mod bursts;
mod contract;
mod crashes;
mod dead_letters;
mod delivery_guard;
mod embedded;
mod failures;
mod logs;
mod policies;
mod queue_discovery;
mod rabbitmq;
mod support;
mod tls;
