//! Standings: ranked counters.

use std::collections::{BTreeMap, HashSet};

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::{
    Round,
    definition::{ContestKind, ContestRevision},
    gate::ContestState,
};

mod combined;
mod counters;
mod fold;
mod history;
mod index;
#[cfg(test)]
mod index_tests;
mod part_tally;
mod rank;
mod ranking;
mod ranking_json;
#[cfg(test)]
mod recount_tests;
mod rows;
mod runoff;
mod sort_key;
mod sorted;
mod source;
mod spellings;
#[cfg(test)]
mod tests;
mod totals;
mod value_format;

pub use counters::Counters;
pub use fold::{LedgerFold, TimedCounters};
pub use history::{
    HistoryRecorder, MAX_HISTORY_ROWS, RowHistory, StandingsHistory, StandingsWithHistory,
};
pub use index::RankingIndex;
pub use rank::{Rankings, StandingsFilter, StandingsStatus, Surroundings};
pub use ranking::{FoundRow, PartColumn, Ranking, RankingKind, RankingRow, RowValue};
use ranking_json::RankingJson;
pub use source::{RankingInputs, RoundSource};
pub use value_format::AVERAGE_DECIMALS;

/// Maximum value of the query parameter `top` of `GET /contests/{contest}/standings`.
pub const MAX_REQUESTED_ROWS: usize = 10_000;
/// Number of rows per tally that the server returns without that parameter. `offset` selects further ones.
pub const MAX_RETURNED_ROWS: usize = 100_000;
/// Number of rows on each side of a requested key, unless the request names one.
pub const DEFAULT_NEIGHBORS: usize = 2;
/// Says why a ranking is in [`Standings::withheld`], and how to get it.
pub const WITHHELD_REASON: &str = "This ranking would show a hidden field. Its owner can count the ballots of \
    `contest export --with-hidden` in another contest. Taking the field out of `hidden` also shows it in the log.";

/// Counters and totals of a round, summed from ledger entries.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Counts {
    /// Sums over the entries.
    pub totals: Totals,
    /// Counters by name ([`crate::Increment::counter_name`]).
    pub counters: Counters,
}

/// Sums over ledger entries.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, ToSchema)]
pub struct Totals {
    /// Number of batches.
    pub batches: u64,
    /// Ballots that count.
    pub counted: u64,
    /// Ballots whose id was already used, including conflicting ones.
    pub duplicate: u64,
    /// Duplicates whose content differs from the first.
    pub conflicting: u64,
    /// Ballots above their voter's limit.
    pub over_limit: u64,
    /// Ballots that did not fit the definition.
    pub dead: u64,
    /// Ballots that a later one of the same voter has replaced; absent if there are none.
    #[serde(default, skip_serializing_if = "crate::api::is_zero")]
    pub replaced: u64,
    /// Ballots that the organizer has struck; absent if there are none.
    #[serde(default, skip_serializing_if = "crate::api::is_zero")]
    pub struck: u64,
    /// Entries by which the organizer has struck or restored ballots; absent if there are none.
    #[serde(default, skip_serializing_if = "crate::api::is_zero")]
    pub rulings: u64,
}

/// Standings of one contest.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Standings {
    /// Name of the contest.
    pub contest: String,
    /// Title of the contest.
    pub title: String,
    /// Votes or scores.
    pub kind: ContestKind,
    /// Revision of the definition.
    pub revision: ContestRevision,
    /// State of the contest.
    pub state: ContestState,
    /// True if the contest is closed and its standings no longer change.
    pub r#final: bool,
    /// True if every ballot that was accepted until a few seconds ago is included.
    pub settled: bool,
    /// Ballots that are not included: `lost` plus `unread` of the audit; absent if there are none. The standings are not
    /// final until an organizer accepts the loss.
    #[serde(default, skip_serializing_if = "crate::api::is_zero")]
    pub lost: u64,
    /// True if an organizer has accepted that loss; absent otherwise.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub loss_accepted: bool,
    /// Tallies that lack rows because of a limit; absent if there are none. The standings name no winner and are not
    /// final until an organizer raises `max_keys` or accepts the cut.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub cut: Vec<String>,
    /// Increases with every batch that is counted.
    pub version: u64,
    /// Sums over all ballots.
    pub totals: Totals,
    /// Name of the tally to show first.
    pub board: String,
    /// Tallies by name. While the standings are `hidden`, only the contest's tenant and administrators get any.
    #[schema(value_type = BTreeMap<String, RankingJson>)]
    pub tallies: BTreeMap<String, Ranking>,
    /// Tallies that are left out, because they use a hidden field; absent if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub withheld: Vec<String>,
    /// Round whose ballots these are; absent for the first.
    #[serde(default, skip_serializing_if = "Round::is_first")]
    pub round: Round,
    /// True if pages that the public may see must not show the leader now; absent otherwise.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub hidden: bool,
    /// Progress of the reveal; absent unless the contest is closed and has `audience.reveal`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(nullable = false)]
    pub reveal: Option<Reveal>,
}

impl Standings {
    /// Returns the warnings of all rankings in one text.
    pub fn format_warnings(&self) -> Option<String> {
        let mut warnings: Vec<String> = self
            .tallies
            .iter()
            .filter_map(|(name, ranking)| Some(format!("{name}: {}", ranking.format_warnings()?)))
            .collect();
        for tally in &self.withheld {
            warnings.push(format!("{tally}: {WITHHELD_REASON}"));
        }
        (!warnings.is_empty()).then(|| warnings.join(" "))
    }

    /// Returns true if any ballot counts for the tally with this name, in the shown period and in any of its parts.
    pub fn has_ballots_for(&self, tally: &str) -> bool {
        match self.tallies.get(tally) {
            Some(ranking)
                if ranking.period.is_some() || matches!(ranking.kind, RankingKind::Combined(_)) =>
            {
                ranking.size > 0
            }
            _ => self.totals.counted > 0,
        }
    }

    /// Returns the standings without anything that depends on the choices of the ballots.
    #[must_use]
    pub fn conceal(self) -> Self {
        Self {
            tallies: BTreeMap::new(),
            withheld: vec![],
            hidden: true,
            reveal: None,
            ..self
        }
    }

    /// Returns true for the result of [`Standings::conceal`].
    pub fn is_concealed(&self) -> bool {
        self.hidden && self.tallies.is_empty() && self.withheld.is_empty()
    }

    /// Returns the texts that the rankings have for a field, each once, beginning with those of the board.
    pub fn list_texts(&self, field: &str) -> Vec<&str> {
        let rankings = self
            .tallies
            .get(&self.board)
            .into_iter()
            .chain(self.tallies.values());
        let parts = rankings
            .filter_map(|ranking| Some((ranking, ranking.by.iter().position(|own| own == field)?)));
        let texts = parts.flat_map(|(ranking, part)| {
            ranking.rows.iter().filter_map(move |row| row.key.get(part))
        });
        let mut seen = HashSet::new();
        texts
            .map(String::as_str)
            .filter(|text| !text.is_empty() && seen.insert(*text))
            .collect()
    }
}

/// Progress of a reveal, which goes from the last place of the board to the first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct Reveal {
    /// Best place that the big screen shows; null before the first step.
    pub shown_from: Option<u64>,
    /// Place of the next step; null after the winner.
    pub next: Option<u64>,
}
