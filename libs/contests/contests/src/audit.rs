//! Audits a contest: locates every accepted ballot in one snapshot of the ledger.

use std::collections::BTreeMap;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use uuid::Uuid;

use crate::{catch_up::is_supplement_producer, standings::Totals};

mod accepted;
mod signal;
#[cfg(test)]
mod tests;

pub use accepted::{AcceptedCount, ComparedCount};
pub use signal::Signal;

/// Seconds of silence after which a producer counts as gone. A running producer publishes each batch until it is
/// confirmed, and sends an empty batch (a beat) one second after its last ballots.
const MAX_SILENCE_SECONDS: i64 = 30;

/// Entries of one producer and contest, summed from one snapshot of the ledger.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct ProducerSummary {
    /// Ingest process that made the batches.
    pub producer: Uuid,
    /// Number of entries.
    pub entries: u64,
    /// Highest batch number.
    pub highest: u64,
    /// Highest `confirmed`.
    pub confirmed: u64,
    /// Number of entries up to batch number `confirmed`.
    pub entries_confirmed: u64,
    /// Highest `cumulative`.
    pub cumulative: u64,
    /// Sum of `ballots`.
    pub ballots: u64,
    /// `last` of the entry with the highest number.
    pub last: bool,
    /// True if the entry with the highest number is a beat: it has no ballots, and all batches before it were
    /// confirmed.
    pub beat: bool,
    /// Time of the newest batch.
    pub newest: Timestamp,
}

impl ProducerSummary {
    /// Returns true if the ledger lacks a batch below the highest number.
    pub fn has_gaps(&self) -> bool {
        self.entries < self.highest
    }

    /// Returns true if the producer has sent nothing for so long that it has no unconfirmed batch, or is dead.
    pub fn is_silent(&self, now: Timestamp) -> bool {
        now.duration_since(self.newest).as_secs() >= MAX_SILENCE_SECONDS
    }
}

/// Facts about a snapshot that the ledger itself does not hold.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct AuditContext<'a> {
    /// Time of the snapshot.
    pub now: Timestamp,
    /// True if no ballot that was accepted before the audit began is still on its way to the ledger. Without this
    /// proof, batches may wait in a queue, and no further ballot is called settled, lost or abandoned.
    pub complete: bool,
    /// True if the standings are final, so that whatever a producer still sends is late.
    pub is_final: bool,
    /// Accepted ballots by producer, as they were before that proof began. Producers before 0.6.0 stored none.
    pub counts: &'a [ComparedCount],
    /// Lost ballots that the last audit reported.
    pub earlier_loss: u64,
    /// Lost ballots that an organizer has accepted.
    pub accepted_loss: u64,
}

/// Location of every accepted ballot of a contest.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Audit {
    /// Name of the contest.
    pub contest: String,
    /// Ballots that ingest accepted.
    pub accepted: u64,
    /// Valid ballots that arrived: counted + duplicate + over limit + replaced + struck + rulings.
    pub received: u64,
    /// Ballots by verdict.
    #[serde(flatten)]
    pub totals: Totals,
    /// Accepted ballots that are not in the ledger yet.
    pub in_flight: Interval,
    /// Accepted ballots that are neither in the ledger nor in a queue: the broker or the ballot log has lost data, or
    /// their batch is a dead letter.
    pub lost: u64,
    /// True if an organizer has accepted this number of lost ballots; absent otherwise.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub loss_accepted: bool,
    /// Records of Kafka that were unread at the close, or deleted unread; absent if there are none, or the round is not
    /// closed. They were never accepted.
    #[serde(default, skip_serializing_if = "crate::api::is_zero")]
    pub unread: u64,
    /// True if an organizer has accepted the loss of these records; absent otherwise.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unread_accepted: bool,
    /// Ballots of batches that were not confirmed before their producer died. They were never answered with 202.
    pub abandoned: u64,
    /// Ballots with an unknown outcome that arrived after the standings were final; absent if there are none. They are
    /// logged, do not count, and are not part of `accepted`.
    #[serde(default, skip_serializing_if = "crate::api::is_zero")]
    pub late: u64,
    /// True if nothing is in flight, and nothing is lost without an organizer's consent. `accepted` then covers every
    /// ballot accepted before the audit was requested.
    pub settled: bool,
    /// One entry per ingest process.
    pub producers: Vec<ProducerAudit>,
}

/// Range of a number that is not known exactly.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, ToSchema)]
pub struct Interval {
    /// Lower bound.
    pub at_least: u64,
    /// Upper bound; absent if unknown.
    pub at_most: Option<u64>,
}

/// One ingest process in an [`Audit`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ProducerAudit {
    /// Id of the process.
    #[schema(value_type = String)]
    pub id: Uuid,
    /// Its batches in the ledger.
    pub batches: u64,
    /// Batches below its highest number that are not in the ledger.
    pub missing: u64,
    /// Its accepted and late ballots.
    pub accepted: u64,
    /// True if none of its ballots is in flight, or lost without consent.
    pub settled: bool,
    /// Time of its newest batch.
    #[schema(value_type = String, format = DateTime)]
    pub newest: Timestamp,
}

impl Audit {
    /// Audits one contest. `totals` and `summaries` must come from the same snapshot of the ledger.
    pub fn from_summaries(
        contest: &str,
        summaries: &[ProducerSummary],
        totals: Totals,
        context: AuditContext<'_>,
    ) -> Self {
        let summaries = summaries
            .iter()
            .filter(|summary| !is_supplement_producer(summary.producer));
        let in_ledger: u64 = summaries.clone().map(|summary| summary.ballots).sum();
        let late = in_ledger.saturating_sub(totals.received() + totals.dead);

        let mut sources: BTreeMap<Uuid, (ProducerSummary, Option<&ComparedCount>)> = summaries
            .map(|summary| (summary.producer, (summary.clone(), None)))
            .collect();
        for compared in context.counts {
            let AcceptedCount {
                producer,
                time: newest,
                ..
            } = compared.count;
            let without_entries = ProducerSummary {
                producer,
                newest,
                ..ProducerSummary::default()
            };
            sources.entry(producer).or_insert((without_entries, None)).1 = Some(compared);
        }
        let parts: Vec<AuditedProducer> = sources
            .into_values()
            .map(|(summary, count)| AuditedProducer::new(&summary, count, context))
            .collect();
        let sum = |of: fn(&AuditedProducer) -> u64| parts.iter().map(of).sum::<u64>();
        let in_flight = sum(|p| p.in_flight);
        // A loss does not go away because one audit has no proof.
        let unproven_loss = if context.complete {
            0
        } else {
            context.earlier_loss.min(in_flight)
        };
        let lost = sum(|p| p.lost) + unproven_loss;
        let loss_accepted = lost > 0 && lost == context.accepted_loss;
        let at_least = in_flight - unproven_loss;
        let producers: Vec<ProducerAudit> = parts
            .iter()
            .map(|part| {
                let settled = part.producer.settled && (part.lost == 0 || loss_accepted);
                ProducerAudit {
                    settled,
                    ..part.producer
                }
            })
            .collect();
        Self {
            contest: contest.to_owned(),
            accepted: sum(|p| p.producer.accepted).saturating_sub(late),
            received: totals.received(),
            totals,
            in_flight: Interval {
                at_least,
                at_most: (context.complete && parts.iter().all(|p| p.bounded)).then_some(at_least),
            },
            lost,
            loss_accepted,
            unread: 0,
            unread_accepted: false,
            abandoned: sum(|p| p.abandoned),
            late,
            settled: context.complete && producers.iter().all(|producer| producer.settled),
            producers,
        }
    }

    /// Returns true if lost ballots or unread records keep the standings from becoming final.
    pub fn needs_decision(&self) -> bool {
        self.count_unaccepted_loss() > 0 || (self.unread > 0 && !self.unread_accepted)
    }

    /// Returns the lost ballots that no organizer has accepted.
    pub fn count_unaccepted_loss(&self) -> u64 {
        if self.loss_accepted { 0 } else { self.lost }
    }
}

/// One producer's part of the audit, with its missing ballots by cause.
struct AuditedProducer {
    /// Its `settled` disregards lost ballots.
    producer: ProducerAudit,
    in_flight: u64,
    lost: u64,
    abandoned: u64,
    /// True if no batch above the highest number can be in flight.
    bounded: bool,
}

impl AuditedProducer {
    fn new(
        summary: &ProducerSummary,
        compared: Option<&ComparedCount>,
        context: AuditContext<'_>,
    ) -> Self {
        let confirmed = compared.map_or(0, |compared| compared.count.confirmed);
        let cumulative = summary
            .cumulative
            .max(compared.map_or(0, |compared| compared.count.ballots));
        let missing_ballots = cumulative.saturating_sub(summary.ballots);

        let gone = context.complete && summary.is_silent(context.now);
        let lost = if gone && summary.entries_confirmed < summary.confirmed {
            missing_ballots
        } else if context.complete {
            compared
                .map_or(0, |compared| compared.count_missing(summary.ballots))
                .min(missing_ballots)
        } else {
            0
        };

        // A batch that was never confirmed was never accepted.
        let has_ended = gone || (context.complete && context.is_final);
        let abandoned = if has_ended { missing_ballots - lost } else { 0 };
        let in_flight = missing_ballots - lost - abandoned;

        // If the producer's newest entry is a beat or its last batch, all batches before that were confirmed.
        // `complete` proves that none came after it. If ballots are lost, their beat may be lost, too.
        let is_idle = summary.last || summary.beat || (lost > 0 && confirmed >= summary.highest);
        let bounded = has_ended || (context.complete && is_idle);

        let producer = ProducerAudit {
            id: summary.producer,
            batches: summary.entries,
            missing: summary
                .highest
                .max(confirmed)
                .saturating_sub(summary.entries),
            accepted: cumulative - abandoned,
            settled: bounded && in_flight == 0,
            newest: summary.newest,
        };
        Self {
            producer,
            in_flight,
            lost,
            abandoned,
            bounded,
        }
    }
}
