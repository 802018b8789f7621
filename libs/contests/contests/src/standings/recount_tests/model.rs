//! A contest as a person would count it: a list of ballots, and nothing else.

use std::collections::{BTreeMap, BTreeSet};

use super::{TEAMS, TEXTS};
use crate::standings::{RankingRow, RowValue};

/// A tally.
pub struct Rule {
    pub name: &'static str,
    by: &'static [&'static str],
    /// `count`, `sum`, `average`, `trimmed` or `best`.
    measure: &'static str,
    is_ascending: bool,
    /// The only team whose ballots it counts.
    team: Option<&'static str>,
    then: &'static [&'static str],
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
    }
}

pub const TALLIES: [Rule; 16] = [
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
];

impl Rule {
    pub fn to_yaml(&self) -> String {
        let measure = match self.measure {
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
            "{}: {{by: {:?}, order: {order}, then: {:?}{measure}{condition}}}",
            self.name, self.by, self.then
        )
    }
}

pub struct Logged {
    pub voter: u8,
    pub text: Option<&'static str>,
    pub team: &'static str,
    pub points: Option<i64>,
    pub is_struck: bool,
}

/// Place and values by key. Values have two decimals.
pub type Table = BTreeMap<Vec<String>, (Option<u64>, Vec<Option<i64>>)>;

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
        let is_replaced = |at: usize, own: &Logged| {
            self.has_corrections
                && self.log[at + 1..]
                    .iter()
                    .any(|later| (later.voter, later.team) == (own.voter, own.team))
        };
        let current = self
            .log
            .iter()
            .enumerate()
            .filter(move |(at, own)| !is_replaced(*at, own))
            .map(|(_, own)| own);
        current.filter(|ballot| !ballot.is_struck && !self.struck_voters.contains(&ballot.voter))
    }

    /// Returns the points of the ballots that a tally counts, by key.
    fn group(&self, rule: &Rule) -> BTreeMap<Vec<String>, Vec<Option<i64>>> {
        let mut groups = BTreeMap::<_, Vec<_>>::new();
        if rule.by == ["team"] {
            groups.extend(TEAMS.map(|team| (vec![team.to_owned()], vec![])));
        }
        for ballot in self
            .list_counted()
            .filter(|ballot| rule.team.is_none_or(|team| team == ballot.team))
        {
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
                groups.entry(key).or_default().push(ballot.points);
            }
        }
        groups
    }

    pub fn recount(&self, rule: &Rule) -> Table {
        let others = rule
            .then
            .iter()
            .map(|name| TALLIES.iter().find(|other| other.name == *name).unwrap());
        let columns: Vec<_> = [rule]
            .into_iter()
            .chain(others)
            .map(|rule| (rule, self.group(rule)))
            .collect();
        let measure_all = |key: &Vec<String>| {
            let measure_one = |(rule, groups): &(&Rule, BTreeMap<_, Vec<_>>)| {
                measure(rule, groups.get(key).map_or(&[], Vec::as_slice))
            };
            (
                key.clone(),
                columns.iter().map(measure_one).collect::<Vec<_>>(),
            )
        };
        let mut rows: BTreeMap<_, _> = columns
            .iter()
            .flat_map(|(_, groups)| groups.keys())
            .map(measure_all)
            .collect();
        rows.retain(|key, values| key != &[""] || values[0].is_some());
        // More is better, and any value is more than none.
        let rate = |values: &[Option<f64>]| {
            let signed = values
                .iter()
                .zip(&columns)
                .map(|(value, (rule, _))| value.map(|v| if rule.is_ascending { -v } else { v }));
            signed.collect::<Vec<_>>()
        };
        let lacks_points = |key: &[String]| {
            let points = columns[0].1.get(key);
            rule.measure == "sum"
                && rule.is_ascending
                && points.is_some_and(|all| all.contains(&None))
        };
        let has_place = |key: &[String], values: &[Option<f64>]| {
            key != [""] && values[0].is_some() && !lacks_points(key)
        };
        let describe = |(key, values): (&Vec<String>, &Vec<Option<f64>>)| {
            let better = rows
                .iter()
                .filter(|(key, other)| has_place(key, other) && rate(other) > rate(values))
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
        };
        rows.iter().map(describe).collect()
    }

    /// Converts rows. Fails unless each is spelled as somebody has typed it, and occurs once.
    pub fn describe_rows(&self, rows: &[RankingRow]) -> Table {
        let name_row = |part: &String| match self.rows.get(part.as_str()) {
            Some(row) => (*row).to_owned(),
            // Counters compose accents.
            None if part == "RÍO" => self.rows["Río"].to_owned(),
            None => part.clone(),
        };
        let to_hundredths =
            |value: &RowValue| value.units * 10_i64.pow(2 - u32::from(value.decimals));
        let describe = |row: &RankingRow| {
            let values = [&row.value]
                .into_iter()
                .chain(&row.then)
                .map(|value| value.as_ref().map(to_hundredths));
            (
                row.key.iter().map(name_row).collect(),
                (row.place, values.collect()),
            )
        };
        let table: Table = rows.iter().map(describe).collect();
        assert_eq!(table.len(), rows.len(), "{rows:?}");
        table
    }
}

fn measure(rule: &Rule, points: &[Option<i64>]) -> Option<f64> {
    let mut values: Vec<i64> = points.iter().flatten().copied().collect();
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
