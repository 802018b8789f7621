//! Tests with embedded stores, and with MongoDB and a Redis Cluster: crashes, repetitions and pauses at every step.

mod audit_totals;
mod backlog;
mod broker_harness;
mod cleared_votes;
mod deleted_contests;
mod final_standings;
mod flaky_log;
mod harness;
mod hidden_fields;
mod http;
mod invalid_ballots;
mod key_limits;
mod killed_processes;
mod late_tallies;
mod missing_settings;
mod queues;
mod quiet_contests;
mod rebuilds;
mod replaced_ledger;
mod rounds;
mod settled;
mod several_processes;
mod spelling;
mod strikes;
mod sweeps;
mod unreadable_contests;
