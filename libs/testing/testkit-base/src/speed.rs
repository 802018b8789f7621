//! Measurements of mere speed, which say nothing while other tests use the machine.

use std::time::Duration;

/// Prints a measured time next to its limit. List the test in the profile `limits` of `.config/nextest.toml`.
///
/// # Panics
/// If the time is too long in `make bench-limits`, where nothing else runs.
#[track_caller]
pub fn compare_speed(work: &str, measured: Duration, limit: Duration) {
    let line = format!("{work}: {measured:.1?} (limit {limit:.1?})");
    println!("{line}");
    let is_benchmark = std::env::var("NEXTEST_PROFILE").is_ok_and(|profile| profile == "limits");
    assert!(!is_benchmark || measured < limit, "{line}");
}
