//! Completes rankings that were added after the first ballots. A batch counts for the tallies of its own revision, and
//! its ledger entry never changes. So a later tally gets a [supplement](Supplement): a further entry for that batch.
//!
//! Each entry counts its ballots by revision, and so does each supplement. The counters alone therefore show what a
//! ranking still lacks: its [`Coverage`].
//!
//! There is no moment at which all earlier batches have arrived: queues delay them, and each `ingest` learns of a new
//! file at another time. A delayed batch makes the standings unsettled until it has its supplement.

mod coverage;
mod cut;
mod recount;
mod supplement;
mod survey;

use std::collections::BTreeSet;

pub use self::{
    coverage::{Coverage, Progress, RankingGaps},
    cut::Cut,
    recount::CountedRows,
    supplement::{CountedBallot, Supplement, SupplementNumbers, share_id_prefix},
    survey::RevisionSurvey,
};
pub(crate) use self::{
    supplement::{LATE_VALUES, is_supplement_producer},
    survey::count_revision,
};
use crate::{
    Definition,
    definition::{BallotField, Tally},
    ledger::versions::is_kept,
};

/// What a supplement adds to the entry of a batch.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Addition {
    /// The counters of a tally.
    Tally(String),
    /// With corrections, the texts of a field that no tally needed.
    Field(String),
    /// The rows that a tally has got under this higher `max_keys`.
    Rows(String, usize),
}

impl Addition {
    /// Returns the rows that a tally gets under its current limit.
    pub fn rows_of(tally: &Tally) -> Self {
        Self::Rows(tally.name.clone(), tally.max_keys)
    }

    /// Returns true if the batches of an earlier revision get a supplement with it.
    pub fn is_missing_from(&self, earlier: &Definition, current: &Definition) -> bool {
        let mut additions = current
            .tallies
            .iter()
            .filter_map(|tally| current.list_additions(tally, earlier).ok());
        additions.any(|additions| additions.contains(self))
    }

    /// Returns its name in counters and ids.
    fn to_key(&self) -> String {
        match self {
            Self::Tally(name) => name.clone(),
            Self::Field(name) => format!(".{name}"),
            Self::Rows(name, limit) => format!("{name}>{limit}"),
        }
    }
}

/// Reason why a tally cannot count the ballots of an earlier revision. Texts are names of fields.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Obstacle {
    /// The ballots lack the field, or have it with another type.
    NewField(String),
    /// The voters were promised that nobody sees the field.
    HiddenField(String),
}

impl Definition {
    /// Returns what the entries of an earlier revision lack for a tally.
    ///
    /// # Errors
    /// If the tally cannot count the ballots of that revision.
    pub fn list_additions(&self, tally: &Tally, earlier: &Self) -> Result<Vec<Addition>, Obstacle> {
        if tally.is_combined() || earlier.find_tally(&tally.name).is_some() {
            return Ok(vec![]);
        }

        let mut additions = Vec::new();
        for field in tally
            .list_used_fields()
            .into_iter()
            .map(|position| &self.fields[position])
        {
            let name = field.name.clone();
            let position = earlier.field_position(&name);
            let Some(position) =
                position.filter(|position| field.has_type_of(&earlier.fields[*position]))
            else {
                return Err(Obstacle::NewField(name));
            };
            if earlier.is_withheld(position) {
                return Err(Obstacle::HiddenField(name));
            }
            if !is_kept(earlier, position) {
                additions.push(Addition::Field(name));
            }
        }

        Ok(if earlier.voters.corrections {
            additions
        } else {
            vec![Addition::Tally(tally.name.clone())]
        })
    }

    /// Returns true if no later tally may count the values that ballots of this revision have in a field.
    pub(crate) fn is_withheld(&self, field: usize) -> bool {
        // With corrections, the counters have each value that a tally reads.
        self.is_hidden(&self.fields[field].name)
            && !(self.voters.corrections && self.counts_field(field))
    }

    /// Returns true if any tally reads a field.
    pub fn counts_field(&self, field: usize) -> bool {
        self.tallies
            .iter()
            .any(|tally| tally.list_used_fields().contains(&field))
    }

    /// Returns true if the rankings may lack ballots of an earlier revision, or count them under another limit.
    pub fn counts_differently_from(&self, earlier: &Self) -> bool {
        self.tallies
            .iter()
            .any(|tally| !tally.is_combined() && earlier.find_tally(&tally.name).is_none())
            || self.has_other_limit(earlier)
    }

    fn has_other_limit(&self, earlier: &Self) -> bool {
        self.voters.max_ballots != earlier.voters.max_ballots
            || self.has_other_voting_periods(earlier)
    }

    /// Returns true if the limit per voter may refuse a ballot that an earlier revision has counted.
    pub(crate) fn has_stricter_limit(&self, earlier: &Self) -> bool {
        match (self.voters.max_ballots, earlier.voters.max_ballots) {
            (Some(now), Some(before)) => now < before || self.has_other_voting_periods(earlier),
            (Some(_), None) => true,
            (None, _) => false,
        }
    }

    /// Returns the warnings for an organizer who replaces a revision that has ballots.
    pub fn warn_about_earlier_ballots(&self, earlier: &Self) -> Vec<document::Problem> {
        let warn = |field: &str, message: String| {
            document::Problem::warning("left_out", message).at(field)
        };
        let mut warnings = Vec::new();
        let mut from_log = Vec::new();

        for tally in &self.tallies {
            let cause = match self.list_additions(tally, earlier) {
                Err(Obstacle::NewField(field)) => {
                    format!("they lack the field `{field}`, or have it with another type")
                }
                Err(Obstacle::HiddenField(field)) => format!("their field `{field}` was hidden"),
                Ok(additions) => {
                    if !additions.is_empty() {
                        from_log.push(format!("`{}`", tally.name));
                    }
                    continue;
                }
            };
            let message = format!("earlier ballots are left out of this ranking, because {cause}");
            warnings.push(warn(&format!("tallies.{}", tally.name), message));
        }

        if !from_log.is_empty() && earlier.retention.or(self.retention).is_some() {
            let message = format!(
                "earlier ballots that `retention` has deleted are left out of {}",
                from_log.join(", ")
            );
            warnings.push(warn("tallies", message));
        }
        warnings
    }
}

impl Tally {
    /// Returns the positions of the fields whose values it reads.
    pub fn list_used_fields(&self) -> BTreeSet<usize> {
        let conditions = self.conditions.iter().map(|condition| condition.field);
        self.by
            .iter()
            .copied()
            .chain(self.measure.field())
            .chain(conditions)
            .collect()
    }
}

impl BallotField {
    /// Returns true if logged values of the other field mean the same in this one.
    fn has_type_of(&self, other: &Self) -> bool {
        std::mem::discriminant(&self.field_type) == std::mem::discriminant(&other.field_type)
            && (self.decimals, self.is_ranked) == (other.decimals, other.is_ranked)
    }
}
