//! Tests of the shared rules with the embedded object storage and the embedded bus.

mod concurrency;
mod credentials;
mod publish;
mod recent;
