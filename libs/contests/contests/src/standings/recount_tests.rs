//! Plays generated contests, and compares every kind of ranking with a plain recount of the log.

mod catch_up;
mod limits;
mod methods;
mod model;

use std::{
    cell::RefCell,
    collections::{BTreeSet, HashMap},
    sync::{Arc, Mutex},
};

use jiff::Timestamp;
use proptest::prelude::*;
use uuid::Uuid;

use self::{
    methods::SONGS,
    model::{Logged, Model, TALLIES, find_day, find_rule},
};
use super::*;
use crate::{
    Ballot, BallotVerdict, Batch, Definition, FieldValue, LedgerEntry,
    batch::{BatchHeader, Segment},
    period::Period,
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

/// Second at which the clocks of Madrid go forward in 2027.
const SUMMER_TIME: i64 = 1_806_195_600;

/// A voter, a text, a team, points, and an order of songs.
type CastBallot = (
    u8,
    Option<&'static str>,
    &'static str,
    Option<i64>,
    Vec<&'static str>,
);

#[derive(Debug, Clone)]
enum Act {
    /// One batch.
    Cast(Vec<CastBallot>),
    /// Lets this many half hours pass.
    Wait(i64),
    RemoveSong(&'static str),
    /// Strikes or restores a voter, or else the ballot with this number.
    Rule {
        undo: bool,
        is_voter: bool,
        number: u8,
    },
    Rename(&'static str, &'static str),
    Remove(&'static str),
    Restore(&'static str),
    /// Gives the contest only the tallies whose bits are set, and those that they need.
    Redefine(u32),
    /// Writes at most this many of the missing supplements, as a process does before it crashes.
    CatchUp(usize),
    /// Sets `max_keys` of all tallies.
    Limit(usize),
}

fn generate_act() -> impl Strategy<Value = Act> {
    let text = || prop::sample::select(&TEXTS[..]);
    let points = prop::option::weighted(0.75, -3..=3_i64);
    let order = prop::sample::subsequence([&SONGS[..], &[""]].concat(), 0..=5).prop_shuffle();
    let ballot = (
        0..4_u8,
        prop::option::weighted(0.9, text()),
        prop::sample::select(&TEAMS[..]),
        points,
        order,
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
        2 => (1..48_i64).prop_map(Act::Wait),
        1 => prop::sample::select(&SONGS[1..]).prop_map(Act::RemoveSong),
        3 => any::<u32>().prop_map(Act::Redefine),
        2 => (1..20_usize).prop_map(Act::CatchUp),
        3 => (1..6_usize).prop_map(Act::Limit),
    ]
}

fn define(has_corrections: bool) -> Definition {
    let fields = format!(
        "{{text: {{type: string, ignore_case: true, optional: true}}, team: {{type: string, values: {TEAMS:?}}}, \
         points: {{type: integer, min: -3, max: 3, optional: true}}, \
         order: {{type: string, values: {SONGS:?}, ranked: true, optional: true}}}}"
    );

    let rules = TALLIES
        .iter()
        .filter(|rule| !(has_corrections && rule.is_daily));
    let tallies: Vec<String> = rules.map(model::Rule::to_yaml).collect();
    let voters = if has_corrections {
        "voters: {corrections: true, per: team}"
    } else {
        ""
    };

    let file = format!(
        "name: c\ntitle: C\nkind: scores\ntime_zone: Europe/Madrid\nfields: {fields}\ntallies: {{{}}}\n{voters}",
        tallies.join(", ")
    );
    Definition::parse(&file).unwrap()
}

/// Returns a definition with the tallies whose bits are set, and those that they need. It keeps a tally by team.
fn select_tallies(definition: &Definition, bits: u32) -> Definition {
    let all = define(definition.voters.corrections).tallies;
    let is_chosen = |position: usize| bits >> position & 1 == 1 || all[position].name == "teams";

    let kept: Vec<usize> = (0..all.len())
        .filter(|position| {
            is_chosen(*position)
                || (0..all.len()).any(|other| {
                    is_chosen(other)
                        && find_rule(&all[other].name)
                            .list_needs()
                            .any(|name| name == all[*position].name)
                })
        })
        .collect();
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
    /// Sums that follow the ledger, each with the number of its entries.
    folds: RefCell<HashMap<Option<Period>, (LedgerFold, usize)>>,
    /// Seconds since 1970.
    now: i64,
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
            folds: RefCell::default(),
            now: SUMMER_TIME - 6 * 3_600,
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
            time: Timestamp::from_millisecond(1_000 * self.now + self.count_rulings()).unwrap(),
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
        if !self.definition.voters.corrections {
            for ruling in &BatchRuling::list(&batch, &verdicts) {
                entry.add_rulings(self.trace(ruling));
            }
        }
        self.ledger.push(entry);
    }

    /// Rulings need different times. The batches between them share one.
    fn count_rulings(&self) -> i64 {
        self.ledger
            .iter()
            .filter(|entry| entry.counted > entry.count_ballots())
            .count() as i64
    }

    fn trace(&self, ruling: &BatchRuling<'_>) -> Vec<crate::Increment> {
        let targets = self.log.iter().filter(|(_, ballot)| match ruling.target {
            StrikeTarget::Voter(voter) => ballot.voter.as_deref() == Some(voter),
            StrikeTarget::Ballot(id) => ballot.id.as_deref() == Some(id),
        });

        let mut increments = Vec::new();
        for (position, ballot) in targets {
            let entry = &self.ledger[*position];
            let own = self.log.iter().filter(|(own, _)| own == position);
            let in_batch = own
                .clone()
                .position(|(_, other)| other.id == ballot.id)
                .unwrap();

            let all = own.map(|(_, ballot)| ballot.values.clone());
            let name = name_ballot(entry.batch, "", ballot.id.as_deref().unwrap());
            let mut batch =
                CountedBatch::new(self.find_revision(entry), entry, &all.collect::<Vec<_>>());
            increments.extend(batch.list_effects(&name, in_batch, &ballot.values));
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
            Act::Wait(half_hours) => return self.now += 1_800 * half_hours,
            Act::RemoveSong(song) if !model.removed_songs.insert(song) => return,
            Act::RemoveSong(song) => self.definition.remove_choice("order", song).unwrap(),
            Act::CatchUp(entries) => return self.catch_up(entries),
            Act::Limit(keys) => {
                let mut changed = self.definition.clone();
                changed
                    .tallies
                    .iter_mut()
                    .filter(|tally| !tally.is_combined())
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

    fn cast(&mut self, ballots: &[CastBallot], model: &mut Model) {
        let mut batch = Vec::new();
        for (voter, text, team, points, mut order) in ballots.iter().cloned() {
            order.retain(|song| !model.removed_songs.contains(song));
            let joined = order.join(";").trim_end_matches(';').to_owned();
            let values = [
                text.map(|text| FieldValue::Text(text.into())),
                Some(FieldValue::Text(team.into())),
                points.map(FieldValue::Integer),
                (!joined.is_empty()).then(|| FieldValue::Text(joined.into())),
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
                order,
                day: find_day(self.now),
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
fn read_pages(select: impl Fn(StandingsFilter<'_>) -> Standings, tally: &str) -> Vec<RankingRow> {
    let mut rows = Vec::new();
    loop {
        let filter = StandingsFilter {
            tally: Some(tally),
            top: Some(2),
            offset: rows.len(),
            around: None,
        };
        let json = serde_json::to_string(&select(filter)).unwrap();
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
    // Each case ranks all tallies after each act. `PROPTEST_CASES` still sets another number.
    #![proptest_config(ProptestConfig::with_cases(96))]

    #[test]
    fn every_ranking_equals_a_recount_of_the_log(
        acts in prop::collection::vec(generate_act(), 1..20),
        has_corrections in prop::bool::weighted(0.25),
        first_tallies in prop_oneof![Just(0), Just(u32::MAX), any::<u32>()],
    ) {
        play_contest(&acts, has_corrections, first_tallies);
    }
}

#[test]
fn a_cut_batch_with_a_struck_ballot_is_counted_again() {
    let ballot = |text, team, points| (0, text, team, points, vec![]);
    let acts = [
        Act::Limit(1),
        Act::Cast(vec![
            ballot(None, "red", None),
            ballot(None, "red", None),
            ballot(Some("Sol"), "red", None),
            ballot(None, "blue", Some(0)),
        ]),
        Act::Rule {
            undo: false,
            is_voter: false,
            number: 0,
        },
    ];
    play_contest(&acts, false, 0);
}

/// Until its strikes are traced, a recount can make a tally look whole. Only the next pass sees the rest of the cut.
#[test]
fn a_recount_that_a_strike_has_hidden_follows_in_the_next_pass() {
    let ballot = |voter, text| (voter, text, "red", None, vec![]);
    let acts = [
        Act::Limit(1),
        Act::Cast(vec![ballot(1, None), ballot(1, Some("Luna Roja"))]),
        Act::Cast(vec![ballot(2, Some("Sol"))]),
        Act::Limit(2),
        Act::Rule {
            undo: false,
            is_voter: true,
            number: 1,
        },
        Act::CatchUp(1),
    ];
    play_contest(&acts, false, u32::MAX);
}

fn play_contest(acts: &[Act], has_corrections: bool, first_tallies: u32) {
    let mut stores = Stores::new(select_tallies(&define(has_corrections), first_tallies));
    let mut model = Model::new(has_corrections);
    for act in acts.iter().chain([&Act::Redefine(u32::MAX)]) {
        stores.play(act, &mut model);
        stores.check_complete_rankings(&model);
    }

    // `tally` repeats its pass until nothing is missing.
    stores.catch_up(usize::MAX);
    stores.catch_up(usize::MAX);
    let coverage = stores.assess_coverage();
    assert!(
        coverage.is_complete() && coverage.cut.is_empty(),
        "{coverage:?}"
    );
    stores.check_export(&model);

    let counts = stores.read_counts();
    let rankings = Rankings::new(&stores.definition, &counts);
    let status = StandingsStatus::new(ContestState::Open);
    let totals = rankings.select(status, StandingsFilter::default()).totals;
    assert_eq!(totals.counted, model.list_counted().count() as u64);
    assert_eq!(
        totals.received(),
        stores.ledger.iter().map(|entry| entry.ballots).sum::<u64>()
    );
    for tally in stores
        .definition
        .tallies
        .iter()
        .filter(|tally| tally.period.is_some())
    {
        let mut kept = counts.counters.select(&tally.name).iter_from(0);
        assert!(
            kept.all(|(key, _)| key == crate::ledger::OTHERS_KEY),
            "the counters have rows of `{}`",
            tally.name
        );
    }

    let times = stores.ledger.iter().map(|entry| entry.time.as_second());
    let days = BTreeMap::from_iter(
        times
            .chain([stores.now])
            .map(|second| (find_day(second), second)),
    );
    for (day, second) in days {
        let timed = &stores.read_timed(&counts, second, false);
        let inputs = RankingInputs {
            timed,
            ..RankingInputs::default()
        };
        let select = |filter: StandingsFilter<'_>| rankings.select_with(status, filter, &inputs);

        let rules = stores
            .definition
            .tallies
            .iter()
            .map(|tally| find_rule(&tally.name));
        for rule in rules.filter(|rule| rule.is_daily || day == find_day(stores.now)) {
            let rows = read_pages(select, rule.name);
            model.check_rows(rule, day, &rows);
            check_neighbors(select, rule.name, &rows);
        }
    }
}

/// Checks that the rows are in the order of their places, and that each is found by its key.
fn check_neighbors(
    select: impl Fn(StandingsFilter<'_>) -> Standings,
    tally: &str,
    rows: &[RankingRow],
) {
    assert!(
        rows.iter().filter_map(|row| row.place).is_sorted(),
        "{rows:?}"
    );

    for (offset, row) in rows.iter().enumerate() {
        let around = Some(Surroundings {
            key: &row.key,
            neighbors: 1,
        });
        let filter = StandingsFilter {
            tally: Some(tally),
            around,
            ..StandingsFilter::default()
        };
        let part = select(filter).tallies.remove(tally).unwrap();
        assert_eq!(
            part.found,
            Some(FoundRow {
                offset,
                rank: row.place
            })
        );
        assert_eq!(
            &part.rows[..],
            &rows[offset.saturating_sub(1)..rows.len().min(offset + 2)]
        );
    }
}
