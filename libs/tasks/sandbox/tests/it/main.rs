//! Tests of the sandbox through `kube::Client`.
#![expect(
    clippy::unwrap_used,
    reason = "the helpers of tests may fail as tests may"
)]

mod archived;
mod behaviors;
mod caller;
mod durable;
mod life;
mod many;
mod memory_archive;
mod random;
mod real;
mod rollouts;
mod sandbox;
mod stuck;
