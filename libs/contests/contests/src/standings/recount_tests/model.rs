//! A contest as a person would count it: a list of ballots, and nothing else.

use std::collections::{BTreeMap, BTreeSet};

use super::{SUMMER_TIME, TEAMS, TEXTS};
use crate::standings::RankingRow;

/// Points for the first places.
pub const POINTS: [i64; 3] = [5, 2, 1];

/// A part of a combined tally: its tally, its weight, and `value`, `share` or `points`.
pub type PartRule = (&'static str, f64, &'static str);

/// A tally.
pub struct Rule {
    pub name: &'static str,
    pub by: &'static [&'static str],
    /// `count`, `sum`, `average`, `trimmed`, `best`, `points`, `runoff` or `combine`.
    measure: &'static str,
    is_ascending: bool,
    /// The only team whose ballots it counts.
    team: Option<&'static str>,
    then: &'static [&'static str],
    pub is_daily: bool,
    pub first_wins: bool,
    pub parts: &'static [PartRule],
}

const fn define(
    name: &'static str,
    by: &'static [&'static str],
    measure: &'static str,
    is_ascending: bool,
) -> Rule {
    Rule {
        name,
        by,
        measure,
        is_ascending,
        team: None,
        then: &[],
        is_daily: false,
        first_wins: false,
        parts: &[],
    }
}

const fn daily(rule: Rule) -> Rule {
    Rule {
        is_daily: true,
        ..rule
    }
}

const fn first_wins(rule: Rule) -> Rule {
    Rule {
        first_wins: true,
        ..rule
    }
}

pub static TALLIES: [Rule; 29] = [
    define("count", &["text"], "count", false),
    define("sum", &["text"], "sum", false),
    define("low_sum", &["text"], "sum", true),
    define("mean", &["text"], "average", false),
    define("trimmed", &["text"], "trimmed", true),
    define("high", &["text"], "best", false),
    define("low", &["text"], "best", true),
    define("pairs", &["text", "team"], "best", false),
    define("total", &[], "sum", false),
    define("teams", &["team"], "count", false),
    define("few", &["team"], "count", true),
    define("team_sum", &["team"], "sum", true),
    Rule {
        then: &["few"],
        ..define("team_best", &["team"], "best", false)
    },
    Rule {
        team: Some("blue"),
        ..define("silver", &["text"], "count", false)
    },
    Rule {
        team: Some("red"),
        then: &["silver", "low"],
        ..define("gold", &["text"], "count", false)
    },
    Rule {
        team: Some("red"),
        then: &["mean", "count"],
        ..define("red_sum", &["text"], "sum", false)
    },
    first_wins(define("first_count", &["team"], "count", false)),
    first_wins(define("first_sum", &["text"], "sum", false)),
    first_wins(define("first_low", &["text"], "best", true)),
    first_wins(define("first_mean", &["team"], "average", false)),
    daily(define("day_count", &["text"], "count", false)),
    daily(first_wins(define("day_high", &["text"], "best", false))),
    Rule {
        then: &["day_count"],
        ..daily(define("day_trimmed", &["text"], "trimmed", false))
    },
    first_wins(define("points", &["order"], "points", false)),
    define("runoff", &["order"], "runoff", false),
    daily(define("day_runoff", &["order"], "runoff", false)),
    Rule {
        parts: &[
            ("count", 30.0, "share"),
            ("mean", 1.5, "value"),
            ("first_low", 0.5, "points"),
        ],
        ..define("mixed", &["text"], "combine", false)
    },
    Rule {
        parts: &[("runoff", 1.0, "points"), ("points", 1.0, "value")],
        ..define("songs", &["order"], "combine", false)
    },
    Rule {
        parts: &[("day_count", 2.0, "value"), ("sum", 1.0, "value")],
        ..daily(define("bonus", &["text"], "combine", false))
    },
];

pub fn find_rule(name: &str) -> &'static Rule {
    TALLIES.iter().find(|rule| rule.name == name).unwrap()
}

/// Returns the number of the day in Madrid, at a number of seconds since 1970.
pub fn find_day(second: i64) -> i64 {
    let offset = if second < SUMMER_TIME { 3_600 } else { 7_200 };
    (second + offset) / 86_400
}

impl Rule {
    /// Returns the names of the tallies that it cannot do without.
    pub fn list_needs(&self) -> impl Iterator<Item = &str> {
        self.parts
            .iter()
            .map(|(name, ..)| *name)
            .chain(self.then.iter().copied())
    }

    pub fn to_yaml(&self) -> String {
        let name = self.name;
        let period = if self.is_daily { ", period: day" } else { "" };
        let ties = if self.first_wins { ", ties: first" } else { "" };

        let measure = match self.measure {
            "combine" => {
                let parts = self
                    .parts
                    .iter()
                    .map(|(name, weight, yields)| match *yields {
                        "points" => format!("{name}: {{weight: {weight}, points: {POINTS:?}}}"),
                        _ => format!("{name}: {{weight: {weight}, by: {yields}}}"),
                    });
                return format!(
                    "{name}: {{combine: {{{}}}, then: [{}]}}",
                    Vec::from_iter(parts).join(", "),
                    self.parts[0].0
                );
            }
            "runoff" => return format!("{name}: {{by: [order], runoff: true{period}}}"),
            "points" => format!(", points: {POINTS:?}"),
            "count" => String::new(),
            "trimmed" => ", average: points, drop_extremes: true".to_owned(),
            other => format!(", {other}: points"),
        };

        let order = if self.is_ascending {
            "ascending"
        } else {
            "descending"
        };
        let condition = self
            .team
            .map(|team| format!(", where: {{team: {team}}}"))
            .unwrap_or_default();
        format!(
            "{name}: {{by: {:?}, order: {order}, then: {:?}{measure}{condition}{period}{ties}}}",
            self.by, self.then
        )
    }
}

pub struct Logged {
    pub voter: u8,
    pub text: Option<&'static str>,
    pub team: &'static str,
    pub points: Option<i64>,
    /// An empty text is a skipped place.
    pub order: Vec<&'static str>,
    pub day: i64,
    pub is_struck: bool,
}

/// Place and values by key. Values have two decimals.
pub type Table = BTreeMap<Vec<String>, (Option<u64>, Vec<Option<i64>>)>;

/// Points of the ballots of a row, each with its position in the log.
type Scores = Vec<(usize, Option<i64>)>;

/// Row of each of [`TEXTS`] before any rename.
const ROWS: [&str; 7] = ["sol", "sol", "luna", "luna", "mar", "rio", "rio"];

fn find_own_row(text: &str) -> &'static str {
    ROWS[TEXTS
        .iter()
        .position(|known| *known == text)
        .expect("one of the texts")]
}

pub struct Model {
    has_corrections: bool,
    pub log: Vec<Logged>,
    struck_voters: BTreeSet<u8>,
    /// Row of each text, named after one of its texts.
    rows: BTreeMap<&'static str, &'static str>,
    removed_rows: BTreeSet<&'static str>,
    pub removed_songs: BTreeSet<&'static str>,
}

impl Model {
    pub fn new(has_corrections: bool) -> Self {
        let rows = TEXTS.into_iter().zip(ROWS).collect();
        Self {
            has_corrections,
            log: vec![],
            struck_voters: BTreeSet::new(),
            rows,
            removed_rows: BTreeSet::new(),
            removed_songs: BTreeSet::new(),
        }
    }

    pub fn rule(&mut self, undo: bool, is_voter: bool, number: u8) {
        if is_voter && self.has_corrections {
            _ = if undo {
                self.struck_voters.remove(&number)
            } else {
                self.struck_voters.insert(number)
            };
            return;
        }
        for (id, ballot) in self.log.iter_mut().enumerate() {
            if usize::from(number) == if is_voter { ballot.voter.into() } else { id } {
                ballot.is_struck = !undo;
            }
        }
    }

    /// Returns false if the rename is refused.
    pub fn rename(&mut self, old: &str, new: &str) -> bool {
        let joined = [self.rows[old], self.rows[new]];
        let is_allowed = !joined.iter().any(|row| self.removed_rows.contains(row));
        self.rows
            .values_mut()
            .filter(|row| is_allowed && joined.contains(row))
            .for_each(|row| *row = find_own_row(new));
        is_allowed
    }

    /// Removing a text takes back the renames from it and to it.
    pub fn set_removed(&mut self, text: &str, is_removed: bool) {
        let named = find_own_row(text);
        if !is_removed {
            self.removed_rows.remove(named);
            return;
        }
        for (text, own) in TEXTS.into_iter().zip(ROWS) {
            if own == named || self.rows[text] == named {
                self.rows.insert(text, own);
                self.removed_rows.insert(own);
            }
        }
    }

    pub fn list_counted(&self) -> impl Iterator<Item = &Logged> {
        let current = self
            .log
            .iter()
            .enumerate()
            .filter(move |(at, own)| {
                !self.has_corrections
                    || !self.log[at + 1..]
                        .iter()
                        .any(|later| (later.voter, later.team) == (own.voter, own.team))
            })
            .map(|(_, own)| own);
        current.filter(|ballot| !ballot.is_struck && !self.struck_voters.contains(&ballot.voter))
    }

    /// Returns the ballots that a tally counts on a day, numbered in their order.
    pub fn list_ballots(&self, rule: &Rule, day: i64) -> impl Iterator<Item = (usize, &Logged)> {
        self.list_counted().enumerate().filter(move |(_, ballot)| {
            rule.team.is_none_or(|team| team == ballot.team)
                && (!rule.is_daily || ballot.day == day)
        })
    }

    /// Returns the points of the ballots that a tally counts, by key.
    fn group(&self, rule: &Rule, day: i64) -> BTreeMap<Vec<String>, Scores> {
        let mut groups = BTreeMap::<_, Vec<_>>::new();
        if rule.by == ["team"] {
            groups.extend(TEAMS.map(|team| (vec![team.to_owned()], vec![])));
        }

        for (position, ballot) in self.list_ballots(rule, day) {
            let text = ballot.text.map_or("", |text| self.rows[text]);
            let key: Vec<_> = rule
                .by
                .iter()
                .map(|by| if *by == "text" { text } else { ballot.team }.to_owned())
                .collect();

            if !key
                .iter()
                .any(|part| self.removed_rows.contains(part.as_str()))
            {
                groups
                    .entry(key)
                    .or_default()
                    .push((position, ballot.points));
            }
        }
        groups
    }

    fn recount(&self, rule: &Rule, day: i64) -> Table {
        match rule.measure {
            "points" => self.count_points(rule, day),
            "runoff" => self.count_runoff(rule, day),
            "combine" => self.combine(rule, day),
            _ => self.measure_rows(rule, day),
        }
    }

    /// Returns the place and the exact value of each row of a tally that has a place.
    pub fn list_results(&self, rule: &Rule, day: i64) -> BTreeMap<Vec<String>, Option<(u64, f64)>> {
        let groups = self.group(rule, day);
        let mut results = BTreeMap::new();
        for (key, (place, values)) in self.recount(rule, day) {
            let value = if rule.by == ["order"] {
                values[0].map(|value| value as f64 / 100.0)
            } else {
                measure(rule, &groups[&key])
            };
            results.insert(key, place.zip(value));
        }
        results
    }

    /// Fails unless the rows are those of a recount. Combined values have any number of decimals, so they are rounded twice.
    pub fn check_rows(&self, rule: &Rule, day: i64, rows: &[RankingRow]) {
        let (mut found, expected) = (self.describe_rows(rows), self.recount(rule, day));
        if rule.measure == "combine" {
            for ((_, found), (_, expected)) in found.values_mut().zip(expected.values()) {
                for (found, expected) in found.iter_mut().flatten().zip(expected.iter().flatten()) {
                    if found.abs_diff(*expected) == 1 {
                        *found = *expected;
                    }
                }
            }
        }
        assert_eq!(found, expected, "{} on day {day}", rule.name);
    }

    fn measure_rows(&self, rule: &Rule, day: i64) -> Table {
        let others = rule.then.iter().map(|name| find_rule(name));
        let columns: Vec<_> = [rule]
            .into_iter()
            .chain(others)
            .map(|rule| (rule, self.group(rule, day)))
            .collect();

        let mut rows: BTreeMap<_, _> = columns
            .iter()
            .flat_map(|(_, groups)| groups.keys())
            .map(|key: &Vec<String>| {
                let values = columns.iter().map(|(rule, groups)| {
                    measure(rule, groups.get(key).map_or(&[], Vec::as_slice))
                });
                (key.clone(), values.collect::<Vec<_>>())
            })
            .collect();
        rows.retain(|key, values| key != &[""] || values[0].is_some());

        // More is better, and any value is more than none.
        let rate = |key: &[String], values: &[Option<f64>]| {
            let reached = columns[0]
                .1
                .get(key)
                .and_then(|scores| find_reaching(rule, scores));
            let signed = values
                .iter()
                .zip(&columns)
                .map(|(value, (rule, _))| value.map(|v| if rule.is_ascending { -v } else { v }));
            signed
                .chain([reached.map(|position| -(position as f64))])
                .collect::<Vec<_>>()
        };

        let has_place = |key: &[String], values: &[Option<f64>]| {
            let points = columns[0].1.get(key);
            let lacks_points = rule.measure == "sum"
                && rule.is_ascending
                && points.is_some_and(|all| all.iter().any(|(_, points)| points.is_none()));
            key != [""] && values[0].is_some() && !lacks_points
        };

        rows.iter()
            .map(|(key, values)| {
                let better = rows
                    .iter()
                    .filter(|(other_key, other)| {
                        has_place(other_key, other) && rate(other_key, other) > rate(key, values)
                    })
                    .count();
                // The small amount keeps a half from being just below it.
                let rounded = values
                    .iter()
                    .map(|value| value.map(|value| (value * 100.000_001).round() as i64));
                (
                    key.clone(),
                    (
                        has_place(key, values).then_some(better as u64 + 1),
                        rounded.collect(),
                    ),
                )
            })
            .collect()
    }

    /// Converts rows. Fails unless each is spelled as somebody has typed it, and occurs once.
    fn describe_rows(&self, rows: &[RankingRow]) -> Table {
        let table: Table = rows
            .iter()
            .map(|row| {
                let values = [&row.value].into_iter().chain(&row.columns).map(|value| {
                    value
                        .as_ref()
                        .map(|value| (100.0 * value.to_float()).round() as i64)
                });
                (
                    row.key.iter().map(|part| self.name_row(part)).collect(),
                    (row.place, values.collect()),
                )
            })
            .collect();
        assert_eq!(table.len(), rows.len(), "{rows:?}");
        table
    }

    fn name_row(&self, part: &str) -> String {
        match self.rows.get(part) {
            Some(row) => (*row).to_owned(),
            // Counters compose accents.
            None if part == "RÍO" => self.rows["Río"].to_owned(),
            None => part.to_owned(),
        }
    }
}

/// Returns the position of the ballot with which a row has reached its value, if that breaks ties.
fn find_reaching(rule: &Rule, scores: &Scores) -> Option<usize> {
    if !rule.first_wins {
        return None;
    }

    let mut valued = scores.iter().filter(|(_, points)| points.is_some());
    let found = match rule.measure {
        "count" => scores.last(),
        "best" => {
            valued.find(|(_, points)| points.map(|points| points as f64) == measure(rule, scores))
        }
        "sum" => valued
            .clone()
            .rfind(|(_, points)| *points != Some(0))
            .or(valued.next()),
        _ => valued.next_back(),
    };
    found.map(|(position, _)| *position)
}

fn measure(rule: &Rule, points: &[(usize, Option<i64>)]) -> Option<f64> {
    let mut values: Vec<i64> = points.iter().filter_map(|(_, points)| *points).collect();
    values.sort_unstable();
    let average = |values: &[i64]| values.iter().sum::<i64>() as f64 / values.len() as f64;
    Some(match rule.measure {
        "count" => points.len() as f64,
        _ if values.is_empty() => return None,
        "sum" => values.iter().sum::<i64>() as f64,
        "best" => {
            values[if rule.is_ascending {
                0
            } else {
                values.len() - 1
            }] as f64
        }
        "trimmed" if values.len() >= 3 => average(&values[1..values.len() - 1]),
        _ => average(&values),
    })
}
