//! Adds tallies to a contest while its ballots arrive. They must count the earlier ones, too.

use std::{
    sync::atomic::{AtomicBool, Ordering},
    time::Duration,
};

use serde_json::Value;
use testkit::until;
use tokio::time::sleep;

use super::{
    platform::{LIMITED, Platform},
    verdict::SETTLE_TIMEOUT,
};

/// Number of tallies that are added.
const LATE_TALLIES: u32 = 4;

/// Returns the contest's file with this many copies of its tally `weights`.
fn write_file(copies: u32) -> String {
    let late: String = (1..=copies)
        .map(|number| format!("  late_{number}: {{by: [choice], sum: weight}}\n"))
        .collect();
    LIMITED.replace("board:", &format!("{late}board:"))
}

/// Adds the tallies during `time`, and checks the standings of every tally process until `end`.
pub async fn add_tallies(platform: &Platform, time: Duration, end: &AtomicBool) {
    let adding = async {
        for copies in 1..=LATE_TALLIES {
            sleep(time / (LATE_TALLIES + 1)).await;
            platform.replace_contest_file("limited", &write_file(copies));
        }
    };

    let watching = async {
        while !end.load(Ordering::Relaxed) {
            for tally in &platform.tally_processes {
                if let Ok(standings) = platform.get_json(tally, "limited/standings").await {
                    assert!(
                        standings["settled"] != true || list_differing(&standings).is_empty(),
                        "{standings}"
                    );
                }
            }
            sleep(Duration::from_secs(1)).await;
        }
    };
    tokio::join!(adding, watching);
}

/// Returns the late tallies whose rows differ from those that have counted from the start.
fn list_differing(standings: &Value) -> Vec<String> {
    let tallies = &standings["tallies"];
    let differs = |name: &String| {
        tallies
            .get(name)
            .is_some_and(|late| late["rows"] != tallies["weights"]["rows"])
    };
    (1..=LATE_TALLIES)
        .map(|number| format!("late_{number}"))
        .filter(differs)
        .collect()
}

/// Waits until the standings have all late tallies, and are settled.
pub async fn check_tallies(platform: &Platform) {
    let settled = until(
        "the late tallies have caught up",
        SETTLE_TIMEOUT,
        || async {
            let standings = platform
                .get_json(&platform.tally_processes[0], "limited/standings")
                .await?;
            let has_last = standings["tallies"]
                .get(format!("late_{LATE_TALLIES}"))
                .is_some();
            if has_last && standings["settled"] == true {
                Ok(standings)
            } else {
                Err(standings.to_string())
            }
        },
    );

    let standings = settled
        .await
        .unwrap_or_else(|error| panic!("{error}\n{}", platform.read_log_tails()));
    assert!(list_differing(&standings).is_empty(), "{standings}");
}
