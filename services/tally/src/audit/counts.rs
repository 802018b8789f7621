//! Compares the ledger with the numbers of accepted ballots, which ingest keeps in the records.

use std::collections::HashMap;

use ballots::{Ledger, LedgerSums};
use contests::audit::{AcceptedCount, ComparedCount};
use jiff::Timestamp;

/// Finds out how many ballots of each count the ledger has.
pub(super) async fn compare_counts(
    ballots: &dyn Ledger,
    contest: &str,
    counts: &[AcceptedCount],
    ledger: &LedgerSums,
) -> Result<Vec<ComparedCount>, ballots::Error> {
    let summaries = HashMap::<_, _>::from_iter(ledger.producers.iter().map(|s| (s.producer, s)));
    let mut compared = Vec::with_capacity(counts.len());

    for count in counts.iter().copied() {
        let found = match summaries.get(&count.producer) {
            Some(summary) if summary.has_gaps() && summary.highest > count.confirmed => {
                ballots
                    .sum_ballots_up_to(contest, count.producer, count.confirmed)
                    .await?
            }
            summary => summary.map_or(0, |summary| summary.ballots),
        };
        compared.push(ComparedCount { count, found });
    }

    Ok(compared)
}

/// Returns counts for the silent producers of which the ledger has more ballots than the records know.
pub(super) fn list_unstored_counts(
    counts: &[AcceptedCount],
    ledger: &LedgerSums,
    now: Timestamp,
) -> Vec<AcceptedCount> {
    let stored = HashMap::<_, _>::from_iter(counts.iter().map(|c| (c.producer, c.ballots)));
    let silent = ledger.producers.iter().filter(|one| one.is_silent(now));
    let ahead = silent.filter(|one| one.ballots > *stored.get(&one.producer).unwrap_or(&0));
    ahead.map(AcceptedCount::from_summary).collect()
}
