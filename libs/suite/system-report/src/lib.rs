//! The flow of work through Marea: turns measurements of its services, queues and stores into the response of
//! `GET /system/flow`, and says where work piles up.
//!
//! Does not measure. `autoscaler` fills [`Reading`]s from Prometheus, and `marea up` from its own process. Both call
//! [`build_report`], so a figure means the same on a laptop and on a cluster.

pub mod api;
mod backlog;
mod findings;
pub mod parts;
mod reading;
mod report;
pub mod wording;

pub use reading::{HISTORY_LENGTH, HISTORY_STEP, Measure, Reading};
pub use report::{Installation, build_report, describe_ballots};
