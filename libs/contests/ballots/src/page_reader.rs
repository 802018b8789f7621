//! Fills a page of the log from batches, newest first.

use contests::{BallotVerdict, Batch};

use crate::{Error, LogPage, LogQuery, LoggedBallot, ids::is_logged};

/// Maximum number of ballots scanned per page, which bounds the cost of a filter without matches.
const MAX_SCANNED_BALLOTS: usize = 100_000;

/// Position in the log. A page starts with the next older ballot.
#[derive(Debug, Clone, Copy)]
pub(crate) struct LogPosition {
    /// Milliseconds since 1970.
    pub(crate) time: i64,
    /// Orders the batches of that time.
    pub(crate) order: u128,
    /// Index in the batch.
    position: usize,
}

impl LogPosition {
    /// Returns the position from which all ballots before a time are read.
    pub(crate) fn before(until: Option<jiff::Timestamp>) -> Self {
        Self {
            time: until.map_or(i64::MAX, |until| until.as_millisecond() - 1),
            order: u128::MAX,
            position: usize::MAX,
        }
    }

    fn from_cursor(cursor: &str) -> Option<Self> {
        let mut parts = cursor.split('-');
        let position = Self {
            time: parts.next()?.parse().ok()?,
            order: u128::from_str_radix(parts.next()?, 16).ok()?,
            position: parts.next()?.parse().ok()?,
        };
        parts.next().is_none().then_some(position)
    }
}

/// A page that is being read.
pub(crate) struct PageReader {
    pub(crate) query: LogQuery,
    /// The store passes the batches from this one on.
    pub(crate) start: LogPosition,
    pub(crate) page: LogPage,
    scans_left: usize,
}

impl PageReader {
    /// Fails if the query's cursor is invalid.
    pub(crate) fn new(query: &LogQuery) -> Result<Self, Error> {
        let mut start = LogPosition::before(query.until);
        if let Some(cursor) = &query.cursor {
            let position = LogPosition::from_cursor(cursor).ok_or_else(Error::invalid_cursor)?;
            if position.time <= start.time {
                start = position;
            }
        }

        Ok(Self {
            query: query.clone(),
            start,
            page: LogPage::default(),
            scans_left: MAX_SCANNED_BALLOTS,
        })
    }

    /// Adds the matching ballots of a batch, last first. Returns false if the page needs no further batch.
    pub(crate) fn add_batch(
        &mut self,
        order: u128,
        batch: &Batch<'_>,
        verdicts: &[BallotVerdict],
    ) -> bool {
        let below = if order == self.start.order {
            self.start.position
        } else {
            usize::MAX
        };
        let scanned = batch.ballots.len().min(below);
        self.scans_left = self.scans_left.saturating_sub(scanned);
        let mut next = (self.scans_left == 0).then_some(0);

        let ballots = batch.ballots.iter().zip(verdicts).take(below);
        for (position, (ballot, verdict)) in ballots.enumerate().rev() {
            if !is_logged(*verdict) || !self.query.matches(batch, ballot, *verdict) {
                continue;
            }
            if self.page.rows.len() == self.query.limit {
                next = Some(position + 1);
                break;
            }
            let row = LoggedBallot::from_batch(batch, ballot, *verdict);
            self.page.rows.push(row);
        }

        let time = batch.header.time.as_millisecond();
        self.page.next = next.map(|position| format!("{time}-{order:x}-{position}"));
        next.is_none()
    }
}

/// Returns the ballots of a batch that count, without their voters.
pub(crate) fn list_counted(batch: &Batch<'_>, verdicts: &[BallotVerdict]) -> Vec<LoggedBallot> {
    let mut counted = Vec::new();
    for (ballot, verdict) in batch.ballots.iter().zip(verdicts) {
        if *verdict == BallotVerdict::Counted {
            let row = LoggedBallot::from_batch(batch, ballot, *verdict);
            counted.push(LoggedBallot { voter: None, ..row });
        }
    }
    counted
}

/// Returns the verdicts of a batch as if only the ballots that name a voter were logged.
pub(crate) fn select_named(
    batch: &Batch<'_>,
    verdicts: &[BallotVerdict],
    voter: &contests::forgetting::Forgetting,
) -> Vec<BallotVerdict> {
    let mut selected = verdicts.to_vec();
    for (ballot, verdict) in batch.ballots.iter().zip(&mut selected) {
        if !voter.concerns(batch, ballot.tenant, ballot.voter, batch.values(ballot)) {
            *verdict = BallotVerdict::Dead;
        }
    }
    selected
}
