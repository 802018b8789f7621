//! Points, runoffs and combinations, as a person would count them.

use std::collections::BTreeMap;

use super::model::{Model, POINTS, Rule, Table, find_rule};

/// Values of the ranked field.
pub const SONGS: [&str; 5] = ["A", "B", "C", "D", "E"];

/// Numbers that are higher in a better row, and its values in hundredths.
type RatedRow = (Vec<i64>, Vec<Option<i64>>);

fn to_table(rows: &BTreeMap<Vec<String>, RatedRow>) -> Table {
    rows.iter()
        .map(|(key, (rate, values))| {
            let better = rows.values().filter(|(other, _)| other > rate).count();
            let place = values[0].map(|_| better as u64 + 1);
            (key.clone(), (place, values.clone()))
        })
        .collect()
}

impl Model {
    fn list_songs(&self) -> Vec<&'static str> {
        SONGS
            .into_iter()
            .filter(|song| !self.removed_songs.contains(song))
            .collect()
    }

    pub fn count_points(&self, rule: &Rule, day: i64) -> Table {
        let mut rows = BTreeMap::new();
        for song in self.list_songs() {
            let (mut sum, mut reached) = (0, 0);
            for (position, ballot) in self.list_ballots(rule, day) {
                if let Some(points) = ballot
                    .order
                    .iter()
                    .position(|own| *own == song)
                    .and_then(|place| POINTS.get(place))
                {
                    sum += points;
                    reached = if rule.first_wins { position as i64 } else { 0 };
                }
            }

            rows.insert(
                vec![song.to_owned()],
                (vec![sum, -reached], vec![Some(100 * sum)]),
            );
        }
        to_table(&rows)
    }

    /// Counts all ballots again in each round.
    pub fn count_runoff(&self, rule: &Rule, day: i64) -> Table {
        let mut running = self.list_songs();
        let mut votes = BTreeMap::<&str, Vec<i64>>::new();
        loop {
            let ballots = self.list_ballots(rule, day);
            let chosen = Vec::from_iter(ballots.filter_map(|(_, ballot)| {
                ballot
                    .order
                    .iter()
                    .find(|song| running.contains(song))
                    .copied()
            }));
            for song in &running {
                votes
                    .entry(song)
                    .or_default()
                    .insert(0, chosen.iter().filter(|own| *own == song).count() as i64);
            }

            running.retain(|song| votes[song][0] > 0);
            let has_majority = running
                .iter()
                .any(|song| 2 * votes[song][0] > chosen.len() as i64);
            if has_majority || running.iter().all(|song| votes[song] == votes[running[0]]) {
                break;
            }
            let last = *running
                .iter()
                .rev()
                .min_by_key(|song| &votes[**song])
                .unwrap();
            running.retain(|song| *song != last);
        }

        let mut rows = BTreeMap::new();
        for (song, latest_first) in votes {
            let rounds = latest_first.iter().rev().filter(|votes| **votes > 0);
            let values = [&latest_first[0]]
                .into_iter()
                .chain(rounds)
                .map(|votes| Some(100 * votes));
            let rate = vec![
                running.contains(&song).into(),
                latest_first.len() as i64,
                latest_first[0],
            ];
            rows.insert(vec![song.to_owned()], (rate, values.collect()));
        }
        to_table(&rows)
    }

    /// The first part breaks ties.
    pub fn combine(&self, rule: &Rule, day: i64) -> Table {
        let mut cells = BTreeMap::<Vec<String>, Vec<Option<(u64, f64)>>>::new();
        for (column, (name, weight, yields)) in rule.parts.iter().enumerate() {
            let part = find_rule(name);
            let mut results = self.list_results(part, day);
            results.remove(&vec![String::new()]);
            let total: f64 = results.values().flatten().map(|(_, value)| value).sum();

            let has_songs = part.by == ["order"];
            if has_songs && total == 0.0 {
                results.values_mut().for_each(|result| *result = None);
            }

            for (key, result) in results {
                let earned = result.map(|(place, value): (u64, f64)| match *yields {
                    _ if has_songs && value == 0.0 => (place, 0.0),
                    "value" => (place, weight * value),
                    "share" => (place, weight * value / total),
                    _ => (
                        place,
                        weight
                            * POINTS
                                .get(place as usize - 1)
                                .map_or(0.0, |points| *points as f64),
                    ),
                });
                cells
                    .entry(key)
                    .or_insert_with(|| vec![None; rule.parts.len()])[column] = earned;
            }
        }

        let mut rows = BTreeMap::new();
        for (key, cells) in cells {
            let amounts = cells.iter().map(|cell| cell.map(|(_, amount)| amount));
            let total = amounts.clone().flatten().reduce(|sum, amount| sum + amount);
            let values = [total]
                .into_iter()
                .chain(amounts)
                .map(|value| value.map(|value| (100.0 * value).round() as i64));
            let rate = vec![
                total.map_or(i64::MIN, |total| (total * 1e9).round() as i64),
                cells[0].map_or(i64::MIN, |(place, _)| -(place as i64)),
            ];
            rows.insert(key, (rate, values.collect()));
        }
        to_table(&rows)
    }
}
