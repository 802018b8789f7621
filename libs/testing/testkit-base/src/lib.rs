//! What tests share that needs no client of a server, and so compiles quickly. `testkit` adds the servers.

mod corpus;
pub mod held_run;
pub mod processes;
pub mod programs;
pub mod released;
mod speed;
pub mod user;
pub mod wait;

pub use corpus::{corpus, workspace};
pub use speed::compare_speed;
pub use wait::{HANG_TIMEOUT, TIMED_OUT, assert_in_time, await_within, until};
