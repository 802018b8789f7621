//! Tests of entrypoint's HTTP interface with embedded stores and an embedded bus.

mod access;
mod admin;
mod audit_log;
mod bad_input;
mod computations;
mod documentation;
mod encodings;
mod faults;
mod harness;
mod id_ends;
mod next_command;
mod provider;
mod quota;
mod read;
mod sessions;
mod submit;
mod usage;
