//! Reads from the counters which ballots each ranking lacks.

use std::collections::{BTreeMap, BTreeSet};

use document::amounts::format_phrase;
use serde::{Deserialize, Serialize};
use utoipa::ToSchema;
use uuid::Uuid;

use super::{
    Addition, Cut,
    cut::RECOUNTED,
    supplement::{COVERED, EXPIRED, NOTED},
};
use crate::{
    ContestRevision, Definition, Standings,
    definition::Tally,
    ledger::{KEY_SEPARATOR, list_counters},
    standings::Counts,
};

/// Progress of a ranking that is counting earlier ballots.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, ToSchema)]
#[schema(as = CatchingUp)]
pub struct Progress {
    /// Earlier ballots that it has counted.
    pub done: u64,
    /// All earlier ballots.
    pub total: u64,
}

/// Ways in which a ranking differs from a recount of all ballots. They include those of its parts, and of the tallies that
/// break its ties.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct RankingGaps {
    /// Set while it is counting earlier ballots.
    pub catching_up: Option<Progress>,
    /// Earlier ballots that it cannot count.
    pub left_out: u64,
    /// Ballots that count under another limit per voter than the current one.
    pub other_limit: u64,
    /// True if `max_keys` has cut one of those.
    pub has_cut_ties: bool,
}

impl RankingGaps {
    /// Returns one sentence per gap, in lower case and without a full stop.
    pub fn describe(&self) -> Vec<String> {
        let mut sentences = Vec::new();
        if let Some(Progress { done, total }) = self.catching_up {
            sentences.push(format!(
                "earlier ballots are still being counted: {done} of {total}"
            ));
        }

        if self.left_out > 0 {
            sentences.push(format!(
                "{} left out: a field of this ranking was missing or hidden then, or `retention` has deleted the ballots",
                format_phrase(self.left_out, "earlier ballot is", "earlier ballots are")
            ));
        }
        if self.other_limit > 0 {
            let ballots =
                format_phrase(self.other_limit, "earlier ballot is", "earlier ballots are");
            sentences.push(format!(
                "{ballots} left out of the current limit per voter, and counted as before"
            ));
        }

        if self.has_cut_ties {
            sentences.push("`max_keys` has cut a ranking that this one depends on".to_owned());
        }
        sentences
    }

    /// Adds the gaps of a ranking that this one depends on.
    pub(crate) fn add(&mut self, other: Self) {
        self.other_limit = self.other_limit.max(other.other_limit);
        self.has_cut_ties |= other.has_cut_ties;
        self.catching_up = self.catching_up.or(other.catching_up);
        self.left_out = self.left_out.max(other.left_out);
    }
}

/// What the counters of a round lack for its current definition.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Coverage {
    /// Gaps by tally, without those of other tallies.
    gaps: BTreeMap<String, RankingGaps>,
    /// Supplements that some batches of each revision lack.
    pub missing: BTreeMap<ContestRevision, BTreeSet<Addition>>,
    /// Struck ballots whose effects on a late tally are not known yet, by their batch.
    pub untraced: BTreeMap<Uuid, BTreeMap<Addition, BTreeSet<String>>>,
    /// True if all this is known only after a [survey](super::RevisionSurvey).
    pub awaits_survey: bool,
    /// Tallies in which batches may need a [recount](super::CountedRows).
    pub recounts: BTreeSet<String>,
    /// Tallies that lack rows, unless an organizer has accepted that.
    pub cut: Vec<String>,
}

impl Coverage {
    /// Compares the counts with the definition. `revisions` must have those of [`Counts::count_by_revision`].
    pub fn assess(definition: &Definition, revisions: &[&Definition], counts: &Counts) -> Self {
        let by_revision = counts.count_by_revision();
        let mut earlier = Vec::new();
        let mut other_limit = 0;
        for revision in revisions
            .iter()
            .filter(|revision| definition.counts_differently_from(revision))
        {
            let Some(&ballots) = by_revision.get(&revision.revision()) else {
                continue;
            };
            earlier.push((*revision, ballots));

            // A wider limit matters only if it would have let a ballot through.
            let has_refused = definition.has_other_limit(revision)
                && counts.may_have_refused(revision.revision());
            if has_refused || definition.has_stricter_limit(revision) {
                other_limit += ballots;
            }
        }

        let mut coverage = Self::default();
        for tally in &definition.tallies {
            let has_cut_ties = definition
                .list_tie_breakers(tally)
                .any(|other| Cut::new(other, &counts.counters).find_others().is_some());
            let gaps = coverage.assess_tally(definition, tally, &earlier, counts);
            coverage.gaps.insert(
                tally.name.clone(),
                RankingGaps {
                    other_limit,
                    has_cut_ties,
                    ..gaps
                },
            );
        }
        coverage
    }

    fn assess_tally(
        &mut self,
        definition: &Definition,
        tally: &Tally,
        earlier: &[(&Definition, u64)],
        counts: &Counts,
    ) -> RankingGaps {
        let mut progress = Progress::default();
        let mut left_out = 0;
        for &(revision, ballots) in earlier {
            let read = |name: &str, addition: &Addition| {
                let counter =
                    name_counter(&[name, &addition.to_key(), &revision.revision().to_string()]);
                counts
                    .counters
                    .get(&counter)
                    .map_or(0, |amount| amount.unsigned_abs().min(ballots))
            };
            let Ok(additions) = definition.list_additions(tally, revision) else {
                left_out += ballots;
                continue;
            };
            let Some(done) = additions
                .iter()
                .map(|addition| read(COVERED, addition))
                .min()
            else {
                continue;
            };

            progress.total += ballots;
            progress.done += done;
            left_out += additions
                .iter()
                .map(|addition| read(EXPIRED, addition))
                .max()
                .unwrap_or_default();
            for addition in additions
                .into_iter()
                .filter(|addition| read(COVERED, addition) < ballots)
            {
                self.missing
                    .entry(revision.revision())
                    .or_default()
                    .insert(addition);
            }
        }

        if progress.total > 0 && !definition.voters.corrections {
            let untraced = self.find_untraced(&Addition::Tally(tally.name.clone()), counts);
            progress.done = progress.done.min(progress.total.saturating_sub(untraced));
        }
        let catching_up = (progress.done < progress.total).then_some(progress);
        RankingGaps {
            catching_up,
            left_out,
            ..RankingGaps::default()
        }
    }

    /// Adds what the limits of rows have left out. An upgrade must not change a result, so a closed round keeps the cuts
    /// of formats up to 7.
    pub fn assess_cuts(&mut self, definition: &Definition, counts: &Counts, is_closed: bool) {
        for tally in &definition.tallies {
            let cut = Cut::new(tally, &counts.counters);
            let mut ballots = 0;
            if cut.has_recounts() {
                ballots += self.find_untraced(&Addition::rows_of(tally), counts);
            }

            if cut.find_others().is_some() && !(is_closed && cut.is_old()) {
                let waiting = cut.count_ballots_below(tally.max_keys);
                if waiting > 0 || !cut.is_checked() {
                    self.recounts.insert(tally.name.clone());
                }
                if !cut.is_accepted() {
                    self.cut.push(tally.name.clone());
                }
                ballots += waiting;
            }

            if ballots > 0 {
                let total = ballots.max(counts.totals.counted);
                let done = total - ballots;
                let gaps = self.gaps.entry(tally.name.clone()).or_default();
                gaps.catching_up.get_or_insert(Progress { done, total });
            }
        }
    }

    /// Returns the number of struck ballots that an addition may still count.
    fn find_untraced(&mut self, addition: &Addition, counts: &Counts) -> u64 {
        let mut found = 0;
        for (batch, ballots) in counts.group_struck() {
            for ballot in ballots {
                if !counts.counters.contains_key(&name_counter(&[
                    NOTED,
                    &addition.to_key(),
                    &ballot,
                ])) {
                    let additions = self.untraced.entry(batch).or_default();
                    additions
                        .entry(addition.clone())
                        .or_default()
                        .insert(ballot);
                    found += 1;
                }
            }
        }
        found
    }

    /// Marks the tallies that may lack the [unsurveyed](Counts::count_unsurveyed) ballots. `revisions` are all that the
    /// contest has had.
    pub fn await_survey(
        &mut self,
        definition: &Definition,
        revisions: &[&Definition],
        counts: &Counts,
    ) {
        self.awaits_survey = true;
        for tally in &definition.tallies {
            if revisions
                .iter()
                .any(|revision| revision.find_tally(&tally.name).is_none())
            {
                let gaps = self.gaps.entry(tally.name.clone()).or_default();
                gaps.catching_up.get_or_insert_default().total += counts.count_unsurveyed();
            }
        }
    }

    /// Returns true if no further supplement is needed.
    pub fn is_complete(&self) -> bool {
        self.untraced.is_empty() && self.lacks_only_strikes()
    }

    /// Returns true if every batch has its supplements.
    pub fn lacks_only_strikes(&self) -> bool {
        self.missing.is_empty() && self.recounts.is_empty() && !self.awaits_survey
    }

    /// Returns the gaps of a tally's own counts.
    pub fn find_gaps(&self, tally: &str) -> RankingGaps {
        self.gaps.get(tally).copied().unwrap_or_default()
    }

    /// Adds the gaps to each ranking.
    pub fn annotate(&self, definition: &Definition, standings: &mut Standings) {
        standings.cut.clone_from(&self.cut);
        for (name, ranking) in &mut standings.tallies {
            let own = definition.find_tally(name).into_iter();
            let parts = own
                .clone()
                .flat_map(Tally::parts)
                .filter(|part| part.contest.is_none());
            for tally in own.chain(parts.filter_map(|part| definition.find_tally(&part.tally))) {
                ranking.gaps.add(self.find_gaps(&tally.name));
                for other in definition.list_tie_breakers(tally) {
                    ranking.gaps.add(RankingGaps {
                        has_cut_ties: false,
                        ..self.find_gaps(&other.name)
                    });
                }
            }
        }
    }
}

impl Counts {
    /// Returns a number that rises with each supplement of a batch.
    pub fn count_supplemented(&self) -> i64 {
        [COVERED, RECOUNTED]
            .into_iter()
            .flat_map(|name| list_counters(&self.counters, name))
            .map(|(_, amount)| amount)
            .sum()
    }
}

fn name_counter(parts: &[&str]) -> String {
    parts.join(&KEY_SEPARATOR.to_string())
}
