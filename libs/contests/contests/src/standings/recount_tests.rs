//! Plays generated contests, and compares every kind of ranking with a plain recount of the log.

mod catch_up;
mod limits;
mod model;

use std::{
    collections::BTreeSet,
    sync::{Arc, Mutex},
};

use jiff::Timestamp;
use proptest::prelude::*;
use uuid::Uuid;

use self::model::{Logged, Model, TALLIES};
use super::*;
use crate::{
    Ballot, BallotVerdict, Batch, Definition, FieldValue, LedgerEntry,
    batch::{BatchHeader, Segment},
    strike::{BatchRuling, CountedBatch, StrikeCommand, StrikeTarget, name_ballot},
};

const TEXTS: [&str; 7] = [
    "Sol",
    "s\u{200b}ol",
    "Luna Roja",
    "LUNA  roja",
    "Mar",
    "Río",
    "RI\u{301}O",
];
const TEAMS: [&str; 3] = ["red", "blue", "green"];

#[derive(Debug, Clone)]
enum Act {
    /// One batch. Each ballot has a voter, a text, a team and points.
    Cast(Vec<(u8, Option<&'static str>, &'static str, Option<i64>)>),
    /// Strikes or restores a voter, or else the ballot with this number.
    Rule {
        undo: bool,
        is_voter: bool,
        number: u8,
    },
    Rename(&'static str, &'static str),
    Remove(&'static str),
    Restore(&'static str),
    /// Gives the contest only the tallies whose bits are set, and those that break their ties.
    Redefine(u16),
    /// Writes at most this many of the missing supplements, as a process does before it crashes.
    CatchUp(usize),
    /// Sets `max_keys` of all tallies.
    Limit(usize),
}

fn generate_act() -> impl Strategy<Value = Act> {
    let text = || prop::sample::select(&TEXTS[..]);
    let points = prop::option::weighted(0.75, -3..=3_i64);
    let ballot = (
        0..4_u8,
        prop::option::weighted(0.9, text()),
        prop::sample::select(&TEAMS[..]),
        points,
    );
    let rule = (
        prop::bool::weighted(0.25),
        prop::bool::weighted(0.3),
        0..12_u8,
    );
    prop_oneof![
        6 => prop::collection::vec(ballot, 1..6).prop_map(Act::Cast),
        5 => rule.prop_map(|(undo, is_voter, number)| Act::Rule { undo, is_voter, number: number % if is_voter { 4 } else { 12 } }),
        2 => (text(), text()).prop_map(|(old, new)| Act::Rename(old, new)),
        1 => text().prop_map(Act::Remove),
        1 => text().prop_map(Act::Restore),
        3 => any::<u16>().prop_map(Act::Redefine),
        2 => (1..20_usize).prop_map(Act::CatchUp),
        3 => (1..6_usize).prop_map(Act::Limit),
    ]
}

fn define(has_corrections: bool) -> Definition {
    let fields = format!(
        "{{text: {{type: string, ignore_case: true, optional: true}}, team: {{type: string, values: {TEAMS:?}}}, \
         points: {{type: integer, min: -3, max: 3, optional: true}}}}"
    );
    let tallies: Vec<String> = TALLIES.iter().map(model::Rule::to_yaml).collect();
    let voters = if has_corrections {
        "voters: {corrections: true, per: team}"
    } else {
        ""
    };
    let file = format!(
        "name: c\ntitle: C\nkind: scores\nfields: {fields}\ntallies: {{{}}}\n{voters}",
        tallies.join(", ")
    );
    Definition::parse(&file).unwrap()
}

/// Returns a definition with the tallies whose bits are set, and those that break their ties. It keeps a tally by team.
fn select_tallies(definition: &Definition, bits: u16) -> Definition {
    let all = define(definition.voters.corrections).tallies;
    let is_chosen = |position: usize| bits >> position & 1 == 1 || all[position].name == "teams";
    let is_needed = |position: &usize| {
        is_chosen(*position)
            || (0..all.len()).any(|other| is_chosen(other) && all[other].then.contains(position))
    };

    let kept: Vec<usize> = (0..all.len()).filter(is_needed).collect();
    let mut tallies: Vec<_> = kept.iter().map(|position| all[*position].clone()).collect();
    for other in tallies.iter_mut().flat_map(|tally| &mut tally.then) {
        *other = kept.binary_search(other).unwrap();
    }
    Definition {
        tallies,
        ..definition.clone()
    }
    .reparse()
    .unwrap()
}

/// Ledger and log as `tally` writes them.
struct Stores {
    definition: Definition,
    /// Every revision that has counted a batch.
    revisions: Vec<Definition>,
    ledger: Vec<LedgerEntry>,
    /// Each ballot with the position of its entry.
    log: Vec<(usize, Ballot<'static>)>,
    /// Keys that have a row, by tally.
    keys: BTreeMap<String, BTreeSet<String>>,
    /// Follows all changes.
    index: Arc<Mutex<RankingIndex>>,
}

impl Stores {
    fn new(definition: Definition) -> Self {
        Self {
            definition,
            revisions: vec![],
            ledger: vec![],
            log: vec![],
            keys: BTreeMap::new(),
            index: Arc::default(),
        }
    }

    fn find_revision(&self, entry: &LedgerEntry) -> &Definition {
        self.revisions
            .iter()
            .find(|revision| revision.revision() == entry.revision)
            .unwrap()
    }

    fn count_batch(&mut self, tenant: &str, ballots: &[Ballot<'_>]) {
        if !self.revisions.contains(&self.definition) {
            self.revisions.push(self.definition.clone());
        }

        let mut segment = Segment::default();
        (0..)
            .zip(ballots)
            .for_each(|(index, ballot)| segment.push(index, ballot));
        let mut segments = Vec::new();
        segment.finish(&mut segments, tenant, Uuid::now_v7());
        let header = BatchHeader {
            batch: Uuid::now_v7(),
            contest: self.definition.name.clone(),
            kind: self.definition.kind,
            revision: self.definition.revision(),
            words: vec![],
            producer: Uuid::nil(),
            number: 1,
            ballots: ballots.len() as u32,
            cumulative: ballots.len() as u64,
            confirmed: 0,
            last: false,
            time: Timestamp::from_second(self.ledger.len() as i64).unwrap(),
            fields: self.definition.field_headers(),
        };
        let body = header.encode(&segments);
        let batch = Batch::decode(&body).unwrap();
        batch
            .ballots
            .iter()
            .for_each(|ballot| self.definition.check_ballot(&batch, ballot).unwrap());
        let verdicts = vec![BallotVerdict::Counted; ballots.len()];
        let mut entry = LedgerEntry::from_verdicts(&self.definition, &batch, &verdicts).unwrap();
        limits::limit_keys(&mut self.keys, &self.definition, &mut entry);
        for ruling in BatchRuling::list(&batch, &verdicts)
            .iter()
            .filter(|_| !self.definition.voters.corrections)
        {
            entry.add_rulings(self.trace(ruling));
        }
        self.ledger.push(entry);
    }

    fn trace(&self, ruling: &BatchRuling<'_>) -> Vec<crate::Increment> {
        let is_target = |ballot: &Ballot<'_>| match ruling.target {
            StrikeTarget::Voter(voter) => ballot.voter.as_deref() == Some(voter),
            StrikeTarget::Ballot(id) => ballot.id.as_deref() == Some(id),
        };
        let mut increments = Vec::new();
        for (position, ballot) in self.log.iter().filter(|(_, ballot)| is_target(ballot)) {
            let entry = &self.ledger[*position];
            let all = self
                .log
                .iter()
                .filter(|(own, _)| own == position)
                .map(|(_, ballot)| ballot.values.clone());
            let name = name_ballot(entry.batch, "", ballot.id.as_deref().unwrap());
            let mut batch =
                CountedBatch::new(self.find_revision(entry), entry, &all.collect::<Vec<_>>());
            increments.extend(batch.list_effects(&name, &ballot.values));
            increments.push(ruling.mark(name));
        }
        increments
    }

    /// Adds the entries in reverse, because their order must not matter.
    fn read_counts(&self) -> Counts {
        let mut counts = Counts::default();
        self.ledger
            .iter()
            .rev()
            .for_each(|entry| counts.add_entry(entry));
        let mut search = counts.plan_search();
        self.ledger.iter().for_each(|entry| search.add_entry(entry));
        counts.deduct_struck(Some(&search));
        counts
    }

    fn play(&mut self, act: &Act, model: &mut Model) {
        let changed = match *act {
            Act::Cast(ref ballots) => return self.cast(ballots, model),
            Act::Rule {
                undo,
                is_voter,
                number,
            } => {
                let name =
                    |is_used: bool, prefix: &str| is_used.then(|| format!("{prefix}{number}"));
                let command = StrikeCommand {
                    voter: name(is_voter, "v"),
                    ballot: name(!is_voter, "b"),
                    undo,
                    ..<_>::default()
                };
                self.count_batch(
                    command.tenant(),
                    &[command.to_entry(&self.definition).unwrap()],
                );
                return model.rule(undo, is_voter, number);
            }
            Act::CatchUp(entries) => return self.catch_up(entries),
            Act::Limit(keys) => {
                let mut changed = self.definition.clone();
                changed
                    .tallies
                    .iter_mut()
                    .for_each(|tally| tally.max_keys = keys);
                changed.reparse().unwrap()
            }
            Act::Redefine(tallies) => select_tallies(&self.definition, tallies),
            Act::Rename(old, new) if old == new => return,
            Act::Rename(old, new) => {
                let renamed = self.definition.rename_text("text", old, new);
                assert_eq!(renamed.is_ok(), model.rename(old, new), "{renamed:?}");
                renamed.unwrap_or_else(|_| self.definition.clone())
            }
            Act::Remove(text) => {
                model.set_removed(text, true);
                self.definition.remove_choice("text", text).unwrap()
            }
            Act::Restore(text) => {
                model.set_removed(text, false);
                self.definition.restore_text("text", Some(text)).unwrap()
            }
        };
        assert_eq!(changed.find_redefined_tally(&self.definition), None);
        self.definition = changed;
    }

    fn cast(
        &mut self,
        ballots: &[(u8, Option<&'static str>, &'static str, Option<i64>)],
        model: &mut Model,
    ) {
        let mut batch = Vec::new();
        for &(voter, text, team, points) in ballots {
            let values = [
                text.map(|text| FieldValue::Text(text.into())),
                Some(FieldValue::Text(team.into())),
                points.map(FieldValue::Integer),
            ];
            batch.push(Ballot {
                id: Some(format!("b{}", model.log.len()).into()),
                voter: Some(format!("v{voter}").into()),
                values: values
                    .map(|value| value.unwrap_or(FieldValue::Missing))
                    .into(),
            });
            model.log.push(Logged {
                voter,
                text,
                team,
                points,
                is_struck: false,
            });
        }
        self.log.extend(
            batch
                .iter()
                .map(|ballot| (self.ledger.len(), ballot.clone())),
        );
        self.count_batch("", &batch);
    }
}

/// Reads a ranking as a client does, in pages of two rows.
fn read_pages(rankings: &Rankings<&Definition, &Counts>, tally: &str) -> Vec<RankingRow> {
    let mut rows = Vec::new();
    loop {
        let filter = StandingsFilter {
            tally: Some(tally),
            top: Some(2),
            offset: rows.len(),
            around: None,
        };
        let json = serde_json::to_string(
            &rankings.select(StandingsStatus::new(ContestState::Open), filter),
        )
        .unwrap();
        let page = serde_json::from_str::<Standings>(&json)
            .unwrap()
            .tallies
            .remove(tally)
            .unwrap();
        let is_last = page.count_later_rows() == 0;
        rows.extend(page.rows);
        if is_last {
            return rows;
        }
    }
}

proptest! {
    #[test]
    fn every_ranking_equals_a_recount_of_the_log(
        acts in prop::collection::vec(generate_act(), 1..20),
        has_corrections in prop::bool::weighted(0.25),
        first_tallies in prop_oneof![Just(0), Just(u16::MAX), any::<u16>()],
    ) {
        let mut stores = Stores::new(select_tallies(&define(has_corrections), first_tallies));
        let mut model = Model::new(has_corrections);
        for act in acts.iter().chain([&Act::Redefine(u16::MAX)]) {
            stores.play(act, &mut model);
            stores.check_complete_rankings(&model);
        }
        stores.catch_up(usize::MAX);
        let coverage = stores.assess_coverage();
        prop_assert!(coverage.is_complete() && coverage.cut.is_empty(), "{coverage:?}");
        stores.check_export(&model);

        let counts = stores.read_counts();
        let rankings = Rankings::new(&stores.definition, &counts);
        let status = StandingsStatus::new(ContestState::Open);
        let totals = rankings.select(status, StandingsFilter::default()).totals;
        prop_assert_eq!(totals.counted, model.list_counted().count() as u64);
        prop_assert_eq!(totals.received(), stores.ledger.iter().map(|entry| entry.ballots).sum::<u64>());
        for rule in &TALLIES {
            let rows = read_pages(&rankings, rule.name);
            prop_assert_eq!(model.describe_rows(&rows), model.recount(rule), "{}", rule.name);
            let places: Vec<u64> = rows.iter().filter_map(|row| row.place).collect();
            prop_assert!(places.is_sorted(), "{rows:?}");
            for (offset, row) in rows.iter().enumerate() {
                let around = Some(Surroundings { key: &row.key, neighbors: 1 });
                let filter = StandingsFilter { tally: Some(rule.name), around, ..StandingsFilter::default() };
                let part = rankings.select(status, filter).tallies.remove(rule.name).unwrap();
                prop_assert_eq!(part.found, Some(FoundRow { offset, rank: row.place }));
                prop_assert_eq!(&part.rows[..], &rows[offset.saturating_sub(1)..rows.len().min(offset + 2)]);
            }
        }
    }
}
