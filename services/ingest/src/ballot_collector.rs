//! Adds a request's ballots to the lanes of their contest, and collects the results.
//!
//! Ballots without an id of their own get `<uuid>`, or `<uuid>.<position>` if the request has several. The id cannot
//! come from the batch: it decides the values drawn for missing fields, and these decide the route. But the single
//! ballots that wait together share the first half of their ids, so that the log needs one key for all.

use std::{collections::VecDeque, sync::Arc};

use contests::{
    Ballot, BallotFault, BallotId,
    api::{MAX_REPORTED_PROBLEMS, Rejected},
    ballot::FaultDetail,
    batch::{self, Segment},
    strike::Ruling,
};
use uuid::{Uuid, fmt::Hyphenated};

use crate::{
    active_contests::ActiveContest,
    group_commit::{BatchOutcome, BatchTicket, generate_request_id},
    refusal::{IdRange, PartialResult, Refusal},
    service::Ingest,
    voters::Sender,
};

/// Size at which a segment moves to its lane, in bytes. A segment holds encoded ballots of one request and lane.
const SEGMENT_BYTES: usize = 32 << 10;
/// Upper bound for the head of a segment without the tenant's name, in bytes.
const SEGMENT_HEAD_BYTES: usize = 128;
/// Room for what encoding adds to a ballot as received, in bytes: tenant, request, flags and drawn values. Long drawn
/// values may need more. A ballot that therefore does not fit into its batch starts the next one.
const ADDED_BYTES: usize = 1 << 12;
/// Maximum number of unconfirmed batches per request, which bounds the memory of a stream.
const MAX_UNCONFIRMED_BATCHES: usize = 8;

/// Result of a request's ballots.
#[derive(Debug, Default, Clone)]
pub struct CastResult {
    /// Number of ballots confirmed by a quorum.
    pub accepted: u64,
    /// Number of ballots published but not confirmed in time.
    pub unknown: u64,
    /// Number of valid ballots that were not published.
    pub unpublished: u64,
    /// Ids of the valid ballots, if there are any.
    pub ids: Option<IdRange>,
    /// Problems of the first refused ballots.
    pub rejected: Vec<Rejected>,
    /// Number of refused ballots.
    pub rejections: u64,
}

impl CastResult {
    /// Returns the result of all valid ballots together. If only some are confirmed, the result is `Unknown`, so that
    /// the sender repeats all.
    pub fn overall_outcome(&self) -> BatchOutcome {
        if self.unknown > 0 || (self.unpublished > 0 && self.accepted > 0) {
            return BatchOutcome::Unknown;
        }
        if self.unpublished > 0 {
            BatchOutcome::NotAccepted
        } else {
            BatchOutcome::Confirmed
        }
    }

    /// Adds ballots whose batch has this result.
    pub fn add_outcome(&mut self, outcome: BatchOutcome, ballots: u32) {
        let counter = match outcome {
            BatchOutcome::Confirmed => &mut self.accepted,
            BatchOutcome::Unknown => &mut self.unknown,
            BatchOutcome::NotAccepted => &mut self.unpublished,
        };
        *counter += u64::from(ballots);
    }

    /// Adds a refused ballot.
    pub fn add_rejection(&mut self, position: u32, faults: Vec<BallotFault>) {
        self.rejections += 1;
        let room = MAX_REPORTED_PROBLEMS.saturating_sub(self.rejected.len());
        self.rejected
            .extend(Rejected::from_faults(position, faults).take(room));
    }
}

impl From<CastResult> for PartialResult {
    fn from(
        CastResult {
            ids,
            accepted,
            rejected,
            ..
        }: CastResult,
    ) -> Self {
        Self {
            ids,
            accepted,
            rejected,
        }
    }
}

/// A ballot that was added to a batch.
pub(crate) struct UnconfirmedBallot {
    pub(crate) id: String,
    pub(crate) ticket: Arc<BatchTicket>,
}

impl Ingest {
    /// Adds the only ballot of a request to its lane. `received` is its size in bytes.
    pub(crate) fn add_single_ballot(
        &self,
        contest: &ActiveContest,
        tenant: &str,
        received: usize,
        ballot: Ballot<'_>,
    ) -> Result<UnconfirmedBallot, Refusal> {
        let request = contest.batch_numbers.generate_ballot_id();
        let client_id = ballot.id.as_deref().map(str::to_owned);
        let is_ruling = Ruling::of_tenant(tenant).is_some();
        let ballot = if contest.definition.has_drawn_fields() && !is_ruling {
            let id = client_id
                .as_deref()
                .map_or(BallotId::Request(request), BallotId::Client);
            self.draw_missing_fields(contest, tenant, &id, ballot)
        } else {
            ballot
        };

        let id = client_id.unwrap_or_else(|| {
            let mut text = Uuid::encode_buffer();
            String::from(Hyphenated::from_uuid(request).encode_lower(&mut text))
        });

        let lane = if is_ruling {
            &contest.ruling_lane
        } else {
            &contest.lanes[contest.definition.lane_index(&ballot.values)]
        };
        // JSON may contain any amount of white space, which needs no room in the batch.
        let room = received.min(SEGMENT_BYTES) + ADDED_BYTES;
        let ticket = lane.add_ballots(room, 1, |out| {
            batch::append_single_ballot(out, tenant, request, &ballot)
        });
        Ok(UnconfirmedBallot {
            id,
            ticket: ticket.ok_or(Refusal::NotAccepted)?,
        })
    }
}

/// Adds any number of ballots of one request to lanes and waits for their batches.
pub struct BallotCollector {
    ingest: Ingest,
    contest: Arc<ActiveContest>,
    sender: Sender,
    request: Uuid,
    /// One per lane.
    segments: Vec<Segment>,
    /// Batches with ballots of this request, oldest first.
    unconfirmed: VecDeque<AwaitedBatch>,
    result: CastResult,
    /// Ballot whose id becomes `last` in [`CastResult::ids`].
    last: Option<LastBallot>,
    /// True if at least one id was generated. Responses then name only generated ids, because clients know their own.
    has_generated_ids: bool,
}

/// A batch whose result this request needs.
struct AwaitedBatch {
    ticket: Arc<BatchTicket>,
    /// Number of its ballots from this request.
    ballots: u32,
}

struct LastBallot {
    /// `None` if its id is generated.
    client_id: Option<String>,
    position: u32,
}

impl BallotCollector {
    /// Starts a request for ballots of one contest.
    pub(crate) fn new(ingest: &Ingest, contest: Arc<ActiveContest>, sender: Sender) -> Self {
        let segments = vec![Segment::default(); contest.lanes.len()];
        let (unconfirmed, result, last, has_generated_ids) = Default::default();
        let ingest = ingest.clone();
        let request = generate_request_id();
        Self {
            ingest,
            contest,
            sender,
            request,
            segments,
            unconfirmed,
            result,
            last,
            has_generated_ids,
        }
    }

    /// Continues with another revision of the contest. All segments must be flushed.
    pub fn change_contest(&mut self, contest: Arc<ActiveContest>) {
        self.segments = vec![Segment::default(); contest.lanes.len()];
        self.contest = contest;
    }

    /// Adds a valid ballot, unless the contest refuses its voter or sender. `position` is its position in the request.
    pub fn add_ballot(&mut self, position: u32, ballot: Ballot<'_>) {
        let ballot = match self.contest.admit_ballot(&self.sender, ballot) {
            Ok(ballot) => ballot,
            Err(faults) => return self.reject_ballot(position, faults),
        };

        let contest = self.contest.clone();
        let client_id = ballot.id.as_deref().map(str::to_owned);
        let ballot = if contest.definition.has_drawn_fields() {
            let id = client_id
                .as_deref()
                .map_or(BallotId::Indexed(self.request, position), BallotId::Client);
            self.ingest
                .draw_missing_fields(&contest, &self.sender.tenant, &id, ballot)
        } else {
            ballot
        };

        let lane = contest.definition.lane_index(&ballot.values);
        if let Some(segment) = self.segments.get_mut(lane) {
            segment.push(position, &ballot);
            if segment.byte_count() >= SEGMENT_BYTES {
                self.move_segment(lane);
            }
        }

        self.note_id(client_id, position);
    }

    /// Records a refused ballot.
    pub fn reject_ballot(&mut self, position: u32, faults: Vec<BallotFault>) {
        self.ingest.count_faults(&faults);
        self.result.add_rejection(position, faults);
    }

    /// Returns the number of refused ballots so far.
    pub fn count_rejections(&self) -> u64 {
        self.result.rejections
    }

    /// Returns how much the response can say about the next invalid ballot.
    pub fn choose_detail(&self) -> FaultDetail {
        FaultDetail::after(self.result.rejected.len())
    }

    /// Keeps the ids of the first and the last ballot for the response.
    fn note_id(&mut self, client_id: Option<String>, position: u32) {
        let is_generated = client_id.is_none();
        // Generated ids replace those of clients, who know their own.
        if self.result.ids.is_none() || (is_generated && !self.has_generated_ids) {
            let first = self.ballot_id(client_id.as_deref(), position);
            self.result.ids = Some(IdRange::one(first));
        }

        if is_generated || !self.has_generated_ids {
            self.last = Some(LastBallot {
                client_id,
                position,
            });
        }
        self.has_generated_ids |= is_generated;
    }

    fn ballot_id(&self, client_id: Option<&str>, position: u32) -> String {
        client_id.map_or_else(|| format!("{}.{position}", self.request), str::to_owned)
    }

    fn move_segment(&mut self, lane: usize) {
        let segment = &mut self.segments[lane];
        let tenant = &self.sender.tenant;
        let request = self.request;
        let ballots = segment.ballot_count();
        if ballots == 0 {
            return;
        }

        let room = segment.byte_count() + SEGMENT_HEAD_BYTES + tenant.len();
        let ticket = self.contest.lanes[lane]
            .add_ballots(room, ballots, |out| segment.finish(out, tenant, request));
        let Some(ticket) = ticket else {
            self.result.add_outcome(BatchOutcome::NotAccepted, ballots);
            return;
        };

        match self.unconfirmed.back_mut() {
            Some(last) if Arc::ptr_eq(&ticket, &last.ticket) => last.ballots += ballots,
            _ => self.unconfirmed.push_back(AwaitedBatch { ticket, ballots }),
        }
    }

    /// Moves all segments to their lanes and waits until few batches are unconfirmed.
    pub async fn flush_segments(&mut self) {
        (0..self.segments.len()).for_each(|lane| self.move_segment(lane));
        while self.unconfirmed.len() > MAX_UNCONFIRMED_BATCHES {
            self.wait_for_oldest_batch().await;
        }
    }

    /// Returns true if a batch was not confirmed in time. Further ballots would fail as well.
    pub fn has_failed(&self) -> bool {
        self.result.overall_outcome() != BatchOutcome::Confirmed
    }

    /// Moves all segments to their lanes and waits for all results.
    pub async fn wait_for_results(mut self) -> CastResult {
        (0..self.segments.len()).for_each(|lane| self.move_segment(lane));
        while !self.unconfirmed.is_empty() {
            self.wait_for_oldest_batch().await;
        }

        if let Some(LastBallot {
            client_id,
            position,
        }) = self.last.take()
        {
            let last = self.ballot_id(client_id.as_deref(), position);
            self.result.ids = self.result.ids.map(|ids| IdRange { last, ..ids });
        }

        self.result
    }

    async fn wait_for_oldest_batch(&mut self) {
        let Some(AwaitedBatch { ticket, ballots }) = self.unconfirmed.pop_front() else {
            return;
        };
        self.result.add_outcome(ticket.wait().await, ballots);
    }
}
