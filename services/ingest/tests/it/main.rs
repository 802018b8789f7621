//! Ballots over HTTP and gRPC, on embedded parts and on real servers, and outages that only real servers can have.
#![expect(clippy::unwrap_used, reason = "helpers of tests are tests")]

mod as_deployed;
mod audience;
mod bad;
mod behavior;
mod calls;
mod close;
mod connection_age;
mod encodings;
mod faults;
mod gates;
mod generated_code;
mod grpc;
mod harness;
mod limits;
mod many;
mod operator;
mod outages;
mod private_logs;
mod queues;
mod raw;
mod received_ballots;
mod refused_bodies;
mod slow;
mod stalls;
