//! Completes late tallies as `tally` does, and casts the export in a copy.

use serde_json::{Map, Value, json};

use super::{
    Stores,
    limits::limit_keys,
    model::{Model, TALLIES},
};
use crate::{
    FieldValue, LedgerEntry, Standings,
    catch_up::{Addition, CountedBallot, Coverage, Supplement},
    corrections::{Corrections, LogVerdict},
    export::{ExportCheck, ExportedRow},
    gate::ContestState,
    standings::{Rankings, StandingsFilter, StandingsStatus},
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

    /// Also checks that the index gives the same standings as a fresh one.
    fn rank(&self) -> Standings {
        let status = StandingsStatus::new(ContestState::Open);
        let (counts, all) = (self.read_counts(), StandingsFilter::default());
        let mut standings = Standings::rank(&self.definition, &counts, status, all);
        let updated = Rankings::with_index(&self.definition, &counts, self.index.clone());
        assert_eq!(updated.select(status, all), standings);

        self.assess_coverage().annotate(&mut standings);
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
        let standings = self.rank();
        for rule in &TALLIES {
            if let Some(ranking) = standings
                .tallies
                .get(rule.name)
                .filter(|one| one.list_warnings().is_empty())
            {
                assert_eq!(
                    model.describe_rows(&ranking.rows),
                    model.recount(rule),
                    "{}",
                    rule.name
                );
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

            let mut row =
                json!({ "id": id, "voter": ballot.voter, "verdict": verdict, "fields": {} });
            for (field, value) in self.definition.fields.iter().zip(&ballot.values) {
                match value {
                    FieldValue::Text(text) if field.is_removed(text) => {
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
        for mut row in self.list_rows().into_iter().rev() {
            check.complete_row(&mut row);
            if let ExportedRow::Ballot(ballot) = ExportedRow::read(row) {
                let json = Value::Object(ballot).to_string();
                copy.count_batch(
                    "",
                    &[copy.definition.parse_ballot(json.as_bytes(), None).unwrap()],
                );
            }
        }

        let is_announced = !check.list_obstacles(Some(&self.rank())).is_empty();
        assert!(!is_announced || !self.definition.fields[0].removed.is_empty());
        let standings = copy.rank();
        for rule in &TALLIES {
            let ranking = &standings.tallies[rule.name];
            if !is_announced || ranking.by.iter().any(|field| field == "text") {
                assert_eq!(
                    model.describe_rows(&ranking.rows),
                    model.recount(rule),
                    "{} of the copy",
                    rule.name
                );
            }
        }
    }
}
