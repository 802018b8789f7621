//! A contest whose definition is in force, whether it is open or not: one revision of the definition, with its lanes.

use std::{collections::HashSet, net::IpAddr, sync::Arc};

use arc_swap::ArcSwap;
use audience::{Identity, Signer};
use bootstrap::state_log::{LoggedContest, LoggedRequest};
use contest_records::RecordsVersion;
use contests::{
    ContestRevision, Definition, Edition, NumberedGate, Round, batch::BatchHeader,
    definition::LaneDefinition, gate::ContestState,
};
use jiff::Timestamp;
use messaging::topology;
use parking_lot::Mutex;
use task_model::TenantName;
use tokio_util::sync::CancellationToken;
use uuid::Uuid;

use super::{ActiveContests, OwnedDefinition};
use crate::{
    group_commit::{BatchNumbers, GateLease, Lane},
    voters::{RateLimit, find_voter_limit},
};

/// One revision of a contest, in one round.
pub struct ActiveContest {
    /// Definition that ballots are checked against.
    pub definition: Definition,
    /// Round that its ballots enter. If the gate names another one, the contest is replaced within a second.
    pub round: Round,
    /// Edition of its name.
    pub edition: Edition,
    /// Codes that have voted in this round through this process's form.
    pub(crate) spent_codes: Arc<Mutex<HashSet<Identity>>>,
    /// One for each [`LaneDefinition`] of the definition, in the same order.
    pub lanes: Vec<Arc<Lane>>,
    /// Lane for the organizer's rulings.
    pub ruling_lane: Arc<Lane>,
    /// Not renewed once the contest is closed, or its successor may be.
    pub(super) lease: Arc<GateLease>,
    /// Latest revision that is known to have the same schedule.
    pub(super) same_schedule_in: Mutex<ContestRevision>,
    /// Tenant that created the contest through the API; `None` for a file.
    pub owner: Option<TenantName>,
    /// Signs and checks devices and codes.
    pub signer: Signer,
    /// Limit for ballots without a token.
    pub(crate) ballot_limit: RateLimit<IpAddr>,
    /// Limit for new identities of devices.
    pub(crate) identity_limit: RateLimit<IpAddr>,
    /// Limit for the ballots of one device or code.
    pub(crate) voter_limit: RateLimit<String>,
    /// Numbers of its round's batches.
    pub(crate) batch_numbers: Arc<BatchNumbers>,
    gate: ArcSwap<KnownGate>,
    /// Version of the records at the last complete read of the gate.
    pub(super) gate_version: Mutex<RecordsVersion>,
    /// Cancelled by [`ActiveContest::end_lanes`].
    lanes_ended: CancellationToken,
}

/// A gate with its current state, valid until the next scheduled change.
struct KnownGate {
    numbered: NumberedGate,
    state: ContestState,
    valid_until: Option<Timestamp>,
}

impl KnownGate {
    fn new(numbered: NumberedGate, definition: &Definition, now: Timestamp) -> Self {
        let state = numbered.gate.state_at(&definition.open, now);
        let valid_until = numbered.gate.next_change(&definition.open, now);
        Self {
            numbered,
            state,
            valid_until,
        }
    }
}

impl ActiveContest {
    /// Creates a contest with new lanes. `batch_numbers` are those of the gate's round, and `read_at` is the
    /// time when the gate was read. The queue groups of the definition must exist.
    pub(super) fn new(
        (definition, owner): OwnedDefinition,
        gate: NumberedGate,
        read_at: Timestamp,
        batch_numbers: &Arc<BatchNumbers>,
        contests: &ActiveContests,
    ) -> Self {
        let ActiveContests {
            commit, draw_key, ..
        } = contests;
        let round = gate.gate.round;
        let edition = gate.gate.edition;
        let log_name = gate.gate.name_log(&definition.name);

        let earlier = contests
            .find_contest(&definition.name)
            .filter(|earlier| earlier.log_name() == log_name);
        let spent_codes = earlier
            .map(|earlier| earlier.spent_codes.clone())
            .unwrap_or_default();

        let lanes_ended = CancellationToken::new();
        let lease = Arc::new(GateLease::new(read_at));
        let create_lane = |lane: &LaneDefinition, lease| {
            let group = topology::find_group(&lane.group).expect("`check_settings` has found it");
            let header = batch_header(&definition, &log_name, lane.words.clone());
            Lane::new(
                commit,
                batch_numbers,
                &lane.key,
                group,
                header,
                &lanes_ended,
                lease,
            )
        };
        let lanes = definition
            .lanes
            .iter()
            .map(|lane| create_lane(lane, Some(lease.clone())))
            .collect();
        let ruling_lane = create_lane(&definition.lanes[0], None);

        let gate = ArcSwap::from_pointee(KnownGate::new(gate, &definition, Timestamp::now()));
        let signer = Signer::new(
            draw_key.expose().as_bytes(),
            &edition.qualify(&definition.name),
        );
        let [ballot_limit, identity_limit] = [definition.address_limit(); 2].map(RateLimit::new);
        let voter_limit = RateLimit::new(find_voter_limit(&definition));

        Self {
            same_schedule_in: Mutex::new(definition.revision()),
            definition,
            round,
            edition,
            spent_codes,
            lanes,
            ruling_lane,
            lease,
            owner,
            signer,
            ballot_limit,
            identity_limit,
            voter_limit,
            batch_numbers: batch_numbers.clone(),
            gate,
            gate_version: Mutex::default(),
            lanes_ended,
        }
    }

    /// Returns the name of its round in batches.
    pub fn log_name(&self) -> String {
        self.round
            .name_log(&self.edition.qualify(&self.definition.name))
    }

    /// Returns the label of its round in cookies. No other round at its address has the same one.
    pub fn label_round(&self) -> String {
        self.edition.qualify(&self.round.to_string())
    }

    /// Returns the current state by this process's clock. The first call after a scheduled change logs it.
    pub fn current_state(&self) -> ContestState {
        let known = self.gate.load();
        let now = Timestamp::now();
        if known.valid_until.is_none_or(|until| now < until) {
            return known.state;
        }

        let next = KnownGate::new(known.numbered.clone(), &self.definition, now);
        let state = next.state;

        // Keeps a newer gate that was set meanwhile.
        let replaced = self.gate.compare_and_swap(&known, Arc::new(next));
        if Arc::ptr_eq(&replaced, &known) && state != known.state {
            self.log_state(state, "schedule", None);
        }

        state
    }

    /// Logs a new state.
    pub(crate) fn log_state(
        &self,
        state: ContestState,
        cause: &str,
        request: Option<LoggedRequest<'_>>,
    ) {
        let name = &self.definition.name;
        let revision = Some(self.definition.revision().to_string());
        let logged = LoggedContest {
            id: self.edition.qualify(name),
            name,
            owner: self.owner.as_ref(),
            revision,
        };
        logged.log_state("ingest", state.as_str(), cause, request);
    }

    /// Returns when the contest opens or closes by itself.
    pub fn find_planned_change(&self) -> Option<Timestamp> {
        self.gate
            .load()
            .numbered
            .gate
            .find_planned_change(&self.definition.open, Timestamp::now())
    }

    /// Applies a change of the gate, unless a later one is known.
    pub fn set_gate(&self, changed: &NumberedGate) {
        self.gate.rcu(|known| {
            if known.numbered.number >= changed.number {
                return known.clone();
            }
            Arc::new(KnownGate::new(
                changed.clone(),
                &self.definition,
                Timestamp::now(),
            ))
        });
    }

    /// Returns the gate as this process knows it.
    pub fn known_gate(&self) -> NumberedGate {
        self.gate.load().numbered.clone()
    }

    /// Ends the lanes once they are empty, because the contest was removed, or has a new revision or round.
    pub fn end_lanes(&self) {
        self.lanes_ended.cancel();
    }
}

/// Returns the header fields that all batches of a lane share; the rest is set per batch.
fn batch_header(definition: &Definition, log_name: &str, words: Vec<String>) -> BatchHeader {
    BatchHeader {
        batch: Uuid::nil(),
        contest: log_name.to_owned(),
        kind: definition.kind,
        revision: definition.revision(),
        words,
        producer: Uuid::nil(),
        number: 0,
        ballots: 0,
        cumulative: 0,
        confirmed: 0,
        last: false,
        time: Timestamp::UNIX_EPOCH,
        fields: definition.field_headers(),
    }
}
