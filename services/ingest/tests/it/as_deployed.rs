//! Contests as deployed: ingest and tally processes with up to three RabbitMQ nodes, six Redis nodes and MongoDB.
//! Every acknowledged ballot must count exactly once while processes and servers are killed and paused, and while the
//! numbers of queues change. If an operator's act destroys ballots, they must be reported as lost.
//!
//! The module's name makes these longest tests start first, because tests run in alphabetical order.
//!
//! `TESTKIT_SEED` repeats a run's random choices, `TESTKIT_MINUTES` or `TESTKIT_FAULTS` sets its length, and
//! `TESTKIT_RATE` the ballots per second.
//!
//! With `TESTKIT_LOG=embedded`, one `marea up` with an embedded ballot log replaces MongoDB, both tallies and
//! one of the two ingests.

mod acts;
mod clients;
mod closes;
mod codes;
mod faults;
mod jury;
mod late_tallies;
mod losses;
mod platform;
mod poison;
mod rankings;
mod records;
mod rescale;
mod survival;
mod verdict;
mod watch;
