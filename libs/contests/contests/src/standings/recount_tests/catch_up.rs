//! Completes late tallies as `tally` does, and casts the export in a copy.

use std::{collections::BTreeSet, sync::Arc};

use jiff::Timestamp;
use serde_json::{Map, Value, json};

use super::{
    Stores,
    limits::limit_keys,
    model::{Model, find_day, find_rule},
};
use crate::{
    FieldValue, LedgerEntry, Standings,
    catch_up::{Addition, CountedBallot, Coverage, Supplement},
    corrections::{Corrections, LogVerdict},
    export::{ExportCheck, ExportedRow},
    gate::ContestState,
    standings::{
        Counts, LedgerFold, RankingInputs, Rankings, StandingsFilter, StandingsStatus,
        TimedCounters,
    },
    strike::name_ballot,
};

impl Stores {
    pub(super) fn assess_coverage(&self) -> Coverage {
        let counts = self.read_counts();
        let revisions = Vec::from_iter(&self.revisions);
        let mut coverage = Coverage::assess(&self.definition, &revisions, &counts);
        coverage.assess_cuts(&self.definition, &counts, false);
        coverage
    }

    /// Returns the counters of the periods at a time. Sums that `follow` get only the new entries, and others all in reverse.
    pub(super) fn read_timed(
        &self,
        counts: &Counts,
        second: i64,
        follow: bool,
    ) -> Vec<Arc<TimedCounters>> {
        let definition = &self.definition;
        let names = Vec::from_iter(definition.tallies.iter().map(|tally| tally.name.as_str()));
        let mut folds = self.folds.borrow_mut();
        folds.retain(|_, (fold, _)| fold.fits(definition, counts));

        let mut timed = Vec::new();
        for period in
            definition.list_needed_periods(&names, Timestamp::from_second(second).unwrap())
        {
            let mut fresh = LedgerFold::new(definition, period.clone(), counts);
            if follow {
                let (fold, entries) = folds.entry(period).or_insert((fresh, 0));
                self.ledger[*entries..]
                    .iter()
                    .for_each(|entry| fold.add_entry(entry));
                *entries = self.ledger.len();
                timed.push(Arc::new(fold.to_counters(counts)));
            } else {
                self.ledger
                    .iter()
                    .rev()
                    .for_each(|entry| fresh.add_entry(entry));
                timed.push(Arc::new(fresh.to_counters(counts)));
            }
        }
        timed
    }

    /// Also checks that indexes and sums which have followed all changes give the same standings as fresh ones.
    fn rank(&self) -> Standings {
        let status = StandingsStatus::new(ContestState::Open);
        let (counts, all) = (self.read_counts(), StandingsFilter::default());
        let [mut standings, updated] =
            [(Arc::default(), false), (self.index.clone(), true)].map(|(index, follow)| {
                let timed = &self.read_timed(&counts, self.now, follow);
                let inputs = RankingInputs {
                    timed,
                    ..RankingInputs::default()
                };
                Rankings::with_index(&self.definition, &counts, index)
                    .select_with(status, all, &inputs)
            });
        assert_eq!(updated, standings);

        self.assess_coverage()
            .annotate(&self.definition, &mut standings);
        standings
    }

    pub(super) fn list_ballots(&self, position: usize) -> Vec<CountedBallot<'_>> {
        let own = self.log.iter().filter(|(own, _)| *own == position);
        own.map(|(_, ballot)| CountedBallot {
            tenant: "",
            id: ballot.id.as_deref().unwrap(),
            values: ballot.values.clone(),
        })
        .collect()
    }

    /// Writes supplements of batches, and if it may write further entries, the notes on strikes.
    pub(super) fn catch_up(&mut self, limit: usize) {
        let supplements = self.list_supplements();
        let is_interrupted = supplements.len() >= limit;
        self.ledger.extend(supplements.into_iter().take(limit));
        if !is_interrupted && self.recount(limit) {
            let notes = self.list_notes();
            self.ledger.extend(notes);
        }
    }

    fn list_supplements(&mut self) -> Vec<LedgerEntry> {
        let coverage = self.assess_coverage();
        let struck = self.read_counts().group_struck();
        let mut entries = Vec::new();
        let mut keys = self.keys.clone();

        for (position, source) in self
            .ledger
            .iter()
            .enumerate()
            .filter(|(_, entry)| entry.count_ballots() > 0)
        {
            for addition in coverage.missing.get(&source.revision).into_iter().flatten() {
                let supplement = Supplement::new(
                    addition.clone(),
                    &self.definition,
                    self.find_revision(source),
                );
                let ballots = self.list_ballots(position);
                let mut entry = supplement.create_entry(source, &ballots);
                limit_keys(&mut keys, supplement.definition(), &mut entry);
                if let Some(struck) = struck.get(&source.batch) {
                    entry.add_rulings(supplement.trace_strikes(
                        source.batch,
                        &entry,
                        &ballots,
                        struck,
                    ));
                }
                entries.push(entry);
            }
        }

        self.keys = keys;
        entries.retain(|entry| self.ledger.iter().all(|stored| stored.batch != entry.batch));
        entries
    }

    fn list_notes(&self) -> Vec<LedgerEntry> {
        let mut notes = Vec::new();
        for (batch, additions) in self.assess_coverage().untraced {
            let position = self
                .ledger
                .iter()
                .position(|entry| entry.batch == batch)
                .unwrap();
            let source = &self.ledger[position];

            for (addition, struck) in additions {
                if matches!(addition, Addition::Rows(..)) {
                    notes
                        .push(source.create_note(self.trace_recounts(position, addition, &struck)));
                    continue;
                }

                let increments = match self
                    .ledger
                    .iter()
                    .find(|entry| entry.batch == addition.name_entry(batch))
                {
                    Some(entry) => {
                        Supplement::new(addition, &self.definition, self.find_revision(source))
                            .trace_strikes(batch, entry, &self.list_ballots(position), &struck)
                    }
                    None => addition.confirm_strikes(&struck),
                };
                notes.push(source.create_note(increments));
            }
        }
        notes
    }

    /// Checks that a ranking equals a recount at any time, unless it says that it is catching up.
    pub(super) fn check_complete_rankings(&self, model: &Model) {
        for (name, ranking) in self.rank().tallies {
            if ranking.list_warnings().is_empty() {
                model.check_rows(find_rule(&name), find_day(self.now), &ranking.rows);
            }
        }
    }

    /// Returns the rows of the log as the server shows them.
    fn list_rows(&self) -> Vec<Map<String, Value>> {
        let counts = self.read_counts();
        let corrections = Corrections::read(&self.definition, &counts.counters);
        let mut rows = Vec::new();

        for (position, ballot) in &self.log {
            let id = ballot.id.as_deref().unwrap();
            let is_struck = counts.is_struck(&name_ballot(self.ledger[*position].batch, "", id));
            let verdict = if is_struck {
                LogVerdict::Struck
            } else {
                LogVerdict::Counted
            };
            let verdict = corrections.find_verdict("", id).unwrap_or(verdict).as_str();

            let time = self.ledger[*position].time;
            let mut row = json!({ "id": id, "voter": ballot.voter, "time": time, "verdict": verdict, "fields": {} });
            for (field, value) in self.definition.fields.iter().zip(&ballot.values) {
                match value {
                    FieldValue::Text(text) if field.is_typed() && field.is_removed(text) => {
                        row["removed"] = json!([field.name])
                    }
                    FieldValue::Text(text) => row["fields"][&field.name] = json!(text),
                    FieldValue::Integer(units) => {
                        row["fields"][&field.name] = field.to_json(*units)
                    }
                    FieldValue::Missing => {}
                }
            }
            rows.extend(row.as_object().cloned());
        }
        rows
    }

    /// Checks that a copy gets the same rankings from the export. Where it does not, the export must say so.
    pub(super) fn check_export(&self, model: &Model) {
        let mut check = ExportCheck::new(&self.definition);
        let mut copy = Self::new(self.definition.copy("copy", "Copy").unwrap());
        for mut row in self.list_rows() {
            check.complete_row(&mut row);
            if let ExportedRow::Ballot(ballot) = ExportedRow::read(row) {
                let json = Value::Object(ballot).to_string();
                copy.count_batch(
                    "",
                    &[copy.definition.parse_ballot(json.as_bytes(), None).unwrap()],
                );
            }
        }

        let obstacles = check.list_obstacles(Some(&self.rank()));
        let (of_periods, others): (Vec<_>, Vec<_>) = obstacles
            .iter()
            .partition(|obstacle| obstacle.contains("--period"));
        let days = BTreeSet::from_iter(model.list_counted().map(|ballot| ballot.day));
        assert!(of_periods.is_empty() || days.len() > 1);
        assert!(
            others.is_empty()
                || self
                    .definition
                    .fields
                    .iter()
                    .any(|field| !field.removed.is_empty())
        );

        for (name, ranking) in copy.rank().tallies {
            let rule = find_rule(&name);
            let is_complete = others.is_empty()
                || (model.removed_songs.is_empty()
                    && ranking.by.iter().any(|field| field == "text"));
            if is_complete && (!rule.is_daily || (of_periods.is_empty() && days.len() <= 1)) {
                model.check_rows(
                    rule,
                    days.first().copied().unwrap_or_default(),
                    &ranking.rows,
                );
            }
        }
    }
}
