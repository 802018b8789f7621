//! Audits a contest: locates every accepted ballot in one snapshot of the ledger.

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use uuid::Uuid;

use crate::standings::Totals;

mod signal;
#[cfg(test)]
mod tests;

pub use signal::Signal;

/// Seconds of silence after which a producer counts as gone. A running producer publishes each batch until it is
/// confirmed, and sends an empty batch (a beat) one second after its last ballots.
const MAX_SILENCE_SECONDS: i64 = 30;

/// Entries of one producer and contest, summed from one snapshot of the ledger.
#[derive(Debug, Clone, PartialEq, Eq)]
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

/// Facts about a snapshot that the ledger itself does not hold.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AuditContext {
    /// Time of the snapshot.
    pub now: Timestamp,
    /// True if the ledger provably holds every ballot that was accepted before the audit began. Without this proof,
    /// batches may still wait in a queue, and no ballot is called settled, lost or abandoned.
    pub complete: bool,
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
    /// Ballots of confirmed batches that are neither in the ledger nor in a queue. Above 0 only if a queue lost data.
    pub lost: u64,
    /// Ballots of batches that were not confirmed before their producer died. They were never answered with 202.
    pub abandoned: u64,
    /// True if nothing is in flight: `accepted` covers every ballot accepted before the audit was requested.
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
#[schema(as = Producer)]
pub struct ProducerAudit {
    /// Id of the process.
    #[schema(value_type = String)]
    pub id: Uuid,
    /// Its batches in the ledger.
    pub batches: u64,
    /// Batches below its highest number that are not in the ledger.
    pub missing: u64,
    /// Its accepted ballots.
    pub accepted: u64,
    /// True if none of its ballots is in flight.
    pub settled: bool,
    /// Time of its newest batch.
    #[schema(value_type = String, format = DateTime)]
    pub newest: Timestamp,
}

impl Audit {
    /// Audits one contest. `totals` and `summaries` must come from the same snapshot of the ledger.
    pub fn from_summaries(contest: &str, summaries: &[ProducerSummary], totals: Totals, context: AuditContext) -> Self {
        let parts: Vec<AuditedProducer> = summaries.iter().map(|s| AuditedProducer::from_summary(s, context)).collect();
        let sum = |of: fn(&AuditedProducer) -> u64| parts.iter().map(of).sum::<u64>();
        let (at_least, lost) = (sum(|p| p.in_flight), sum(|p| p.lost));
        Self {
            contest: contest.to_owned(),
            accepted: sum(|p| p.producer.accepted),
            received: totals.received(),
            totals,
            in_flight: Interval {
                at_least,
                at_most: (context.complete && parts.iter().all(|p| p.bounded)).then_some(at_least),
            },
            lost,
            abandoned: sum(|p| p.abandoned),
            settled: context.complete && parts.iter().all(|p| p.producer.settled),
            producers: parts.into_iter().map(|p| p.producer).collect(),
        }
    }
}

/// One producer's part of the audit, with its missing ballots by cause.
struct AuditedProducer {
    producer: ProducerAudit,
    in_flight: u64,
    lost: u64,
    abandoned: u64,
    /// True if no batch above the highest number can be in flight.
    bounded: bool,
}

impl AuditedProducer {
    fn from_summary(summary: &ProducerSummary, context: AuditContext) -> Self {
        let missing = summary.highest.saturating_sub(summary.entries);
        let confirmed_missing = summary.confirmed.saturating_sub(summary.entries_confirmed);
        let missing_ballots = summary.cumulative.saturating_sub(summary.ballots);
        let silent = context.now.duration_since(summary.newest).as_secs() >= MAX_SILENCE_SECONDS;
        let gone = silent && context.complete;
        let (mut abandoned, mut lost) = (0, 0);
        if gone && confirmed_missing > 0 {
            lost = missing_ballots;
        } else if gone {
            // A batch that was never confirmed was never accepted.
            abandoned = missing_ballots;
        }
        // If the producer's newest entry is a beat or its last batch, all batches before that were confirmed.
        // `complete` proves that none came after it.
        let bounded = gone || (context.complete && (summary.last || summary.beat));
        let settled = bounded && lost == 0 && (missing == 0 || gone);
        let producer = ProducerAudit {
            id: summary.producer,
            batches: summary.entries,
            missing,
            accepted: summary.cumulative.saturating_sub(abandoned),
            settled,
            newest: summary.newest,
        };
        Self { producer, in_flight: missing_ballots - abandoned - lost, lost, abandoned, bounded }
    }
}
