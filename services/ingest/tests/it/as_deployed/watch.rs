//! Checks audits and standings during the test.

use std::{
    sync::atomic::{AtomicBool, Ordering},
    time::{Duration, Instant},
};

use serde_json::Value;
use testkit::Service;
use tokio::time::sleep;

use super::clients::{BANDS, Clients};

/// Minimum pause between two rounds.
const MIN_PAUSE: Duration = Duration::from_millis(300);
/// Ratio of the pause to the last round, so that audits leave processor time for the ballots.
const PAUSE_FACTOR: u32 = 3;

/// Returns a number of a response.
pub fn read_number(value: &Value) -> u64 {
    value
        .as_u64()
        .unwrap_or_else(|| panic!("not a number: {value}"))
}

impl Clients {
    /// Checks a tally's responses until `over`, and returns their number.
    pub async fn watch_results(&self, tally: &Service, over: &AtomicBool) -> u64 {
        let mut answers = 0;
        while !over.load(Ordering::Relaxed) {
            let began = Instant::now();
            for contest in 0..self.records.len() {
                let name = &self.platform.contests[contest].name;
                let acknowledged = self.records[contest].acknowledged.load(Ordering::Relaxed);
                if let Ok(audit) = self
                    .platform
                    .get_json(tally, &format!("{name}/audit"))
                    .await
                {
                    self.check_audit(contest, &audit);
                    // A settled audit includes every ballot that was acknowledged before the request.
                    let has_all =
                        audit["settled"] != true || read_number(&audit["accepted"]) >= acknowledged;
                    self.require_that(has_all, || {
                        format!("settled, but {acknowledged} were acknowledged: {audit}")
                    });
                    answers += 1;
                }
                if let Ok(standings) = self
                    .platform
                    .get_json(tally, &format!("{name}/standings"))
                    .await
                {
                    let (counted, max) = (
                        read_number(&standings["totals"]["counted"]),
                        self.records[contest].max_ballots(),
                    );
                    self.require_that(counted <= max, || {
                        format!("{max} ballots at most: {standings}")
                    });
                    answers += 1;
                }
            }
            sleep(MIN_PAUSE.max(began.elapsed() * PAUSE_FACTOR)).await;
        }
        answers
    }

    /// Checks the conditions that every audit must fulfil.
    pub fn check_audit(&self, contest: usize, audit: &Value) {
        let read = |name: &str| read_number(&audit[name]);
        let (received, dead) = (read("received"), read("dead"));
        let adds_up = received == read("counted") + read("duplicate") + read("over_limit");
        self.require_that(adds_up, || format!("the numbers do not add up: {audit}"));
        // An unsettled audit may report ballots as lost while a slow consumer holds them.
        let has_lost = audit["settled"] == true && audit["lost"] != 0;
        self.require_that(!has_lost, || format!("ballots were lost: {audit}"));
        let invalid = if contest == BANDS {
            self.invalid_ballots.load(Ordering::Relaxed)
        } else {
            0
        };
        self.require_that(dead <= invalid, || {
            format!("valid ballots are dead letters: {audit}")
        });
        let is_complete = audit["settled"] != true || read("accepted") == received + dead;
        self.require_that(is_complete, || format!("settled but not complete: {audit}"));
        let (max, sent) = (
            self.records[contest].max_ballots(),
            self.records[contest].sent.load(Ordering::Relaxed),
        );
        let has_no_repeats = read("counted") + read("over_limit") <= max && received <= sent;
        self.require_that(has_no_repeats, || {
            format!("{max} ballots at most, sent {sent} times: {audit}")
        });
    }

    fn require_that(&self, condition: bool, describe_violation: impl Fn() -> String) {
        if !condition {
            self.violations.lock().push(describe_violation());
        }
    }
}
