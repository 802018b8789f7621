//! Records that are read, but not committed. A batch writes the requests for its ballots and reads the answers, until each
//! record is accepted or known to be bad.

use std::{
    collections::{BTreeMap, VecDeque},
    mem,
    ops::Range,
};

use client::CastAnswer;
use contests::api::{
    CONTEST_CLOSED, MAX_ARRAY_BALLOTS, MAX_REPORTED_PROBLEMS, RATE_LIMITED, Rejected,
};

use crate::{record::KafkaRecord, route::TopicRoute};

#[cfg(test)]
mod tests;

/// Size at which a request takes no further ballot, in bytes. With the largest record, it stays below the 1 MiB that
/// many proxies allow.
const REQUEST_BYTES: usize = 512 << 10;
/// Maximum number of requests in flight. With one, `tally` would have no work while `ingest` reads the next.
const MAX_REQUESTS: usize = 3;
/// Size at which a batch takes no further record, in bytes.
const FULL_BYTES: usize = 3 << 20;
/// Memory of a record besides its JSON, in bytes.
const RECORD_OVERHEAD: usize = 64;

/// Reason why a topic's records cannot be cast now.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum WaitReason {
    /// Marea does not answer, or cannot accept ballots at the moment.
    Unavailable,
    /// The contest opens later.
    Upcoming,
    /// The contest is closed.
    Closed,
    /// Marea refuses the bridge, for example because of its token, a missing contest or a wrong fixed field.
    Refused,
}

impl WaitReason {
    /// All reasons.
    pub const ALL: [Self; 4] = [
        Self::Unavailable,
        Self::Upcoming,
        Self::Closed,
        Self::Refused,
    ];

    /// Returns the value of the label `reason`.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Unavailable => "unavailable",
            Self::Upcoming => "upcoming",
            Self::Closed => "closed",
            Self::Refused => "refused",
        }
    }
}

/// An answer after which the batch must be cast again later.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WaitCause {
    /// Kind of the cause.
    pub reason: WaitReason,
    /// The cause in words.
    pub detail: String,
}

impl From<client::Error> for WaitCause {
    fn from(error: client::Error) -> Self {
        Self {
            reason: classify_error(&error),
            detail: error.to_string(),
        }
    }
}

/// A record that will never count.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct BadRecord {
    /// Number of its partition.
    pub partition: i32,
    /// Its offset there.
    pub offset: i64,
    /// Description of its faults.
    pub reason: String,
}

#[derive(Debug)]
struct PendingBallot {
    partition: i32,
    offset: i64,
    timestamp: i64,
    /// Place in [`Batch::json`].
    json: Range<usize>,
}

/// Records whose fate has become known, and that may be committed.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct BatchProgress {
    /// Number of accepted ballots.
    pub accepted: u64,
    /// Bad records, in the order of their offsets.
    pub bad_records: Vec<BadRecord>,
    /// Offset before which the commit must end, for each partition that still has an unsettled ballot.
    pub limits: BTreeMap<i32, i64>,
}

/// Records of one topic since the last commit.
#[derive(Debug)]
pub struct Batch {
    json: Vec<u8>,
    /// Length of the beginning of `json` that no ballot needs any more.
    settled_bytes: usize,
    /// Ballots for the next requests, in the order of their records.
    pending: VecDeque<PendingBallot>,
    /// Ballots of each request in flight, oldest request first.
    sent: VecDeque<Vec<PendingBallot>>,
    bad_records: Vec<BadRecord>,
    accepted: u64,
    /// Maximum number of ballots per request. Shrinks if an answer cannot list all bad ones.
    request_limit: usize,
    /// True after a [`WaitCause`]. One ballot is then enough to learn whether its cause is gone.
    is_probing: bool,
}

impl Default for Batch {
    fn default() -> Self {
        Self {
            json: vec![],
            settled_bytes: 0,
            pending: VecDeque::new(),
            sent: VecDeque::new(),
            bad_records: vec![],
            accepted: 0,
            request_limit: MAX_ARRAY_BALLOTS,
            is_probing: false,
        }
    }
}

impl Batch {
    /// Returns a batch that tests a route. Its ballot has the fixed fields, but never counts, because its id is invalid.
    pub fn create_probe(route: &TopicRoute) -> Self {
        let record = KafkaRecord {
            partition: 0,
            offset: 0,
            timestamp: 0,
            value: br#"{"id": {}}"#,
        };
        let mut batch = Self::default();
        batch.add_record(
            &record,
            &TopicRoute {
                ignored_keys: vec![],
                ..route.clone()
            },
        );
        batch
    }

    /// Adds a record as a ballot, or as a bad record.
    pub fn add_record(&mut self, record: &KafkaRecord<'_>, route: &TopicRoute) {
        let KafkaRecord {
            partition,
            offset,
            timestamp,
            ..
        } = *record;
        let start = self.json.len();

        match record.write_ballot(route, &mut self.json) {
            Ok(()) => self.pending.push_back(PendingBallot {
                partition,
                offset,
                timestamp,
                json: start..self.json.len(),
            }),
            Err(reason) => self.bad_records.push(BadRecord {
                partition,
                offset,
                reason,
            }),
        }
    }

    /// Returns the number of records that are neither accepted nor reported.
    pub fn record_count(&self) -> usize {
        self.pending.len() + self.sent.iter().map(Vec::len).sum::<usize>() + self.bad_records.len()
    }

    /// Returns the partition and the timestamp of each ballot that waits for a request.
    pub fn list_waiting(&self) -> impl Iterator<Item = (i32, i64)> {
        let ballots = self.pending.iter();
        ballots.map(|ballot| (ballot.partition, ballot.timestamp))
    }

    /// Returns true if the batch should take no further record.
    pub fn is_full(&self) -> bool {
        self.json.len() - self.settled_bytes + self.record_count() * RECORD_OVERHEAD >= FULL_BYTES
    }

    /// Returns the body of the next request, if one should be sent now.
    pub fn write_request(&mut self) -> Option<Vec<u8>> {
        let (max_ballots, max_requests) = if self.is_probing {
            (1, 1)
        } else {
            (self.request_limit, MAX_REQUESTS)
        };
        if self.pending.is_empty() || self.sent.len() >= max_requests {
            return None;
        }

        let mut body = Vec::with_capacity(self.json.len().min(2 * REQUEST_BYTES));
        let mut ballots = Vec::new();
        while body.len() < REQUEST_BYTES
            && ballots.len() < max_ballots
            && let Some(ballot) = self.pending.pop_front()
        {
            body.push(if ballots.is_empty() { b'[' } else { b',' });
            body.extend_from_slice(&self.json[ballot.json.clone()]);
            ballots.push(ballot);
        }

        body.push(b']');
        self.sent.push_back(ballots);
        Some(body)
    }

    /// Reads the answer to the oldest request in flight.
    ///
    /// # Errors
    /// If the remaining ballots must wait.
    pub fn read_answer(
        &mut self,
        answer: Result<CastAnswer, client::Error>,
        route: &TopicRoute,
    ) -> Result<(), WaitCause> {
        let mut ballots = self.sent.pop_front().unwrap_or_default();

        let result = match answer {
            Ok(answer) => {
                let accepted = usize::try_from(answer.accepted).unwrap_or(ballots.len());
                self.settle_ballots(&mut ballots, accepted, &answer.rejected, route)
            }
            Err(client::Error::Refused(refusal))
                if matches!(refusal.body.status, 422 | 429) && !refusal.rejected.is_empty() =>
            {
                self.settle_ballots(&mut ballots, 0, &refusal.rejected, route)
            }
            Err(error) => Err(error.into()),
        };

        if !ballots.is_empty() {
            self.pending.extend(ballots);
            self.pending
                .make_contiguous()
                .sort_by_key(|ballot| ballot.json.start);
        }
        self.is_probing = result.is_err();
        result
    }

    /// Removes the ballots of a request whose fate its answer shows.
    fn settle_ballots(
        &mut self,
        ballots: &mut Vec<PendingBallot>,
        accepted: usize,
        faults: &[Rejected],
        route: &TopicRoute,
    ) -> Result<(), WaitCause> {
        let mut faults_by_position = BTreeMap::<usize, Vec<&Rejected>>::new();
        for fault in faults {
            faults_by_position
                .entry(fault.position as usize)
                .or_default()
                .push(fault);
        }

        // Every record has such a fault, so skipping them would empty the topic.
        if let Some(faults) = faults_by_position
            .values()
            .find(|faults| is_fault_of_route(faults[0], route))
        {
            let detail = format!(
                "a fixed field in the setting `topics` does not fit: {}",
                faults[0].fault()
            );
            return Err(WaitCause {
                reason: WaitReason::Refused,
                detail,
            });
        }

        // An answer lists only the first faults. The ballots after them are sent again, in smaller requests.
        let mut covered = ballots.len();
        if accepted + faults_by_position.len() < ballots.len() {
            let Some((last, _)) = faults_by_position.last_key_value() else {
                let detail = format!(
                    "the server accepted {accepted} of {} ballots, and gave no reason",
                    ballots.len()
                );
                return Err(WaitCause {
                    reason: WaitReason::Unavailable,
                    detail,
                });
            };
            covered = last + 1;
            self.request_limit = covered.min(MAX_ARRAY_BALLOTS);
        } else if faults.len() < MAX_REPORTED_PROBLEMS / 2 {
            self.request_limit = MAX_ARRAY_BALLOTS.min(2 * self.request_limit);
        }

        let mut result = Ok(());
        for (position, ballot) in mem::take(ballots).into_iter().enumerate() {
            match faults_by_position.get(&position) {
                None if position >= covered => ballots.push(ballot),
                None => self.accepted += 1,
                Some(faults) if faults[0].code == RATE_LIMITED => {
                    result = Err(WaitCause {
                        reason: WaitReason::Refused,
                        detail: faults[0].message.clone(),
                    });
                    ballots.push(ballot);
                }
                Some(faults) => {
                    let reason = faults
                        .iter()
                        .map(|fault| fault.fault())
                        .collect::<Vec<_>>()
                        .join("; ");
                    self.bad_records.push(BadRecord {
                        partition: ballot.partition,
                        offset: ballot.offset,
                        reason,
                    });
                }
            }
        }
        result
    }

    /// Returns what has happened since the last call. A bad record behind an unsettled ballot stays in the batch.
    pub fn take_progress(&mut self) -> BatchProgress {
        let mut limits = BTreeMap::new();
        self.settled_bytes = self.json.len();
        for ballot in self.sent.iter().flatten().chain(&self.pending) {
            let limit = limits.entry(ballot.partition).or_insert(ballot.offset);
            *limit = ballot.offset.min(*limit);
            self.settled_bytes = self.settled_bytes.min(ballot.json.start);
        }

        // Not each time, because the rest has to be moved.
        if self.settled_bytes > self.json.len() / 3 * 2 {
            let freed = mem::take(&mut self.settled_bytes);
            self.json.drain(..freed);
            for ballot in self.sent.iter_mut().flatten().chain(&mut self.pending) {
                ballot.json = ballot.json.start - freed..ballot.json.end - freed;
            }
        }

        let mut bad_records: Vec<_> = self
            .bad_records
            .extract_if(.., |bad| {
                limits
                    .get(&bad.partition)
                    .is_none_or(|limit| bad.offset < *limit)
            })
            .collect();
        bad_records.sort_by_key(|record| (record.partition, record.offset));

        BatchProgress {
            accepted: mem::take(&mut self.accepted),
            bad_records,
            limits,
        }
    }
}

/// Returns true if the first fault of a ballot is that of a fixed field. These come first in each ballot, so a record
/// that has the same field under its title causes `duplicate_field` before any other fault.
fn is_fault_of_route(first: &Rejected, route: &TopicRoute) -> bool {
    match first.code.as_str() {
        "duplicate_field" => false,
        "unknown_field" => route
            .fixed_fields
            .iter()
            .any(|(field, _)| *field == first.field),
        _ => route.is_fixed(&first.field),
    }
}

fn classify_error(error: &client::Error) -> WaitReason {
    match error {
        client::Error::Refused(refusal) if error.has_code("contest-not-open") => {
            let is_closed = refusal
                .body
                .errors
                .iter()
                .any(|problem| problem.code == CONTEST_CLOSED);
            if is_closed {
                WaitReason::Closed
            } else {
                WaitReason::Upcoming
            }
        }
        // The bridge or that ingest learns of the new round in a moment.
        _ if error.is_temporary() || error.has_code("wrong-round") => WaitReason::Unavailable,
        _ => WaitReason::Refused,
    }
}
