//! A contract for all stores, and tests that need a Redis Cluster: fail-overs and moving slots.

mod contract;
mod failover;
mod moving_slots;
