//! Asks Marea for the round of a topic's contest, and sends it the numbers of unread records.

use std::time::{Duration, Instant};

use client::{Client, Error};
use contests::unread::{RoundStatus, UnreadCommand};
use parking_lot::Mutex;
use tokio::runtime::Handle;

use super::log_throttle::LogThrottle;
use crate::{Config, rounds::RoundFilter, route::TopicRoute};

/// Time between two questions while nothing waits. A new round is noticed after this time at the latest.
const STATUS_INTERVAL: Duration = Duration::from_secs(5);
/// Shortest time between two reports, each of which writes to object storage.
const REPORT_INTERVAL: Duration = Duration::from_secs(2);

/// Link between the reader of one topic and the rounds of its contest. All calls block.
pub(super) struct RoundLink {
    marea: Client,
    has_token: bool,
    contest: String,
    /// Group and topic.
    source: String,
    throttle: LogThrottle,
    asked_at: Mutex<Option<Instant>>,
    reported_at: Mutex<Option<Instant>>,
}

impl RoundLink {
    pub fn new(marea: Client, config: &Config, route: &TopicRoute) -> Self {
        Self {
            marea,
            has_token: !config.token.expose().trim().is_empty(),
            contest: route.contest.clone(),
            source: format!("{}/{}", config.kafka_group, route.topic),
            throttle: LogThrottle::default(),
            asked_at: Mutex::default(),
            reported_at: Mutex::default(),
        }
    }

    /// Returns a filter for the current round.
    pub fn create_filter(&self) -> Result<RoundFilter, Error> {
        let status = self.send(&UnreadCommand::default())?;
        Ok(RoundFilter::new(status, self.source.clone()))
    }

    /// Updates a filter if that is due, or `is_urgent`. Returns false if it must be replaced. A failure changes nothing,
    /// because Marea refuses the ballots of an outdated filter.
    pub fn follow_round(&self, filter: &mut RoundFilter, is_urgent: bool) -> bool {
        if !is_due(&self.asked_at, STATUS_INTERVAL) && !is_urgent {
            return true;
        }

        let question = UnreadCommand {
            edition: Some(filter.status().edition),
            reports: vec![],
        };
        match self.send(&question) {
            Ok(status) => filter.follow_status(&status),
            Err(error) => {
                tracing::debug!(%error, contest = self.contest, "round not read");
                true
            }
        }
    }

    /// Sends the counts that Marea lacks, if that is due. A later call repeats a failed report.
    pub fn report_unread(&self, filter: &mut RoundFilter) {
        let command = filter.write_command();
        if command.reports.is_empty() || !is_due(&self.reported_at, REPORT_INTERVAL) {
            return;
        }

        let Err(error) = self.send(&command) else {
            return filter.confirm_command();
        };
        let Self {
            source, contest, ..
        } = self;
        if (error.status() == Some(401) && !self.has_token) || error.has_code("quota-exceeded") {
            // No attempt can succeed, and the records of the current round must not wait forever.
            filter.confirm_command();
            let message =
                "unread records not reported, so the standings may become final without them";
            tracing::error!(source, contest, %error, "{message}");
        } else if self.throttle.is_due("report") {
            tracing::warn!(source, contest, %error, "unread records not reported; retrying");
        }
    }

    fn send(&self, command: &UnreadCommand) -> Result<RoundStatus, Error> {
        Handle::current().block_on(self.marea.report_unread(&self.contest, command))
    }
}

/// Returns true at most once per interval.
fn is_due(last: &Mutex<Option<Instant>>, interval: Duration) -> bool {
    let mut last = last.lock();
    let is_due = last.is_none_or(|at| at.elapsed() >= interval);
    if is_due {
        *last = Some(Instant::now());
    }
    is_due
}
