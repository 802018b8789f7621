//! Tests with real servers. Each one acts as a task, with the credentials that the task gets.
#![expect(clippy::unwrap_used, reason = "helpers of tests are tests")]

mod certificates;
mod mocked_servers;
mod outages;
mod rabbitmq;
mod redis;
mod redis_nodes;
mod single_redis;
mod storage;
mod world;
