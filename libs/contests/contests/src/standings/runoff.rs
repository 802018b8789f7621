//! Instant runoffs. The counters of such a tally have the number of ballots for each order of the choices.
//!
//! In each round, a ballot counts for its first choice that is still in. The count ends when a choice has more than half of
//! the ballots that still count. Otherwise the last choice is out, and after the first round also those without a vote. Of
//! several last ones, that is the one with fewer votes in the latest round in which they differed, or else the one that the
//! field lists last. If all remaining choices have been equal in every round, they share the first place.

use std::{cmp::Reverse, collections::HashMap};

use super::{RankingRow, RowValue};
use crate::{
    definition::{BallotField, CHOICE_SEPARATOR},
    ledger::OTHERS_KEY,
    text_map::TextMap,
};

#[cfg(test)]
mod tests;

/// Number of changes that are kept besides twice the number of orders. Beyond it, the orders are read again.
const SPARE_CHANGES: usize = 1_000;

/// The orders of a tally in a form that is fast to count, and their result.
#[derive(Debug, Default)]
pub(super) struct Runoff {
    /// State that it describes.
    amounts: TextMap<i64>,
    /// One per choice.
    piles: Vec<Pile>,
    result: Option<RunoffResult>,
}

/// Changes of the orders that have one first choice.
#[derive(Debug, Clone, Default)]
struct Pile {
    /// Number of further choices, and the change of the number of ballots.
    changes: Vec<(u8, i64)>,
    /// The further choices of all changes, by their position in the field.
    choices: Vec<u8>,
    votes: i64,
}

impl Pile {
    fn list_ballots(&self) -> impl Iterator<Item = (&[u8], i64)> {
        let mut rest = self.choices.as_slice();
        self.changes.iter().map(move |(length, ballots)| {
            let own;
            (own, rest) = rest.split_at(usize::from(*length));
            (own, *ballots)
        })
    }
}

/// Ranking of a runoff.
#[derive(Debug)]
pub(super) struct RunoffResult {
    /// One row per choice, best first. Its columns have its votes in each round that it was in.
    pub(super) rows: Vec<RankingRow>,
    /// For each round, the ballots that have lost all their choices.
    pub(super) exhausted: Vec<i64>,
}

impl Runoff {
    /// Returns the result for these counters. The field must be the same in all calls.
    pub(super) fn count(&mut self, field: &BallotField, amounts: &TextMap<i64>) -> &RunoffResult {
        let changes: usize = self.piles.iter().map(|pile| pile.changes.len()).sum();
        if changes > 2 * amounts.len() + SPARE_CHANGES {
            *self = Self::default();
        }
        self.follow(field, amounts);

        self.result.get_or_insert_with(|| {
            let (votes, order) = count_rounds(&self.piles);
            to_result(field.field_type.values(), &votes, &order)
        })
    }

    fn follow(&mut self, field: &BallotField, amounts: &TextMap<i64>) {
        let values = field.field_type.values();
        self.piles.resize(values.len(), Pile::default());

        // Removed choices have no position, so their ballots go to the next choice.
        let mut positions = HashMap::new();
        let changes = self.amounts.list_changes(amounts);
        for (order, old, new) in changes.filter(|(order, ..)| *order != OTHERS_KEY) {
            let mut choices = order.split(CHOICE_SEPARATOR).filter_map(|name| {
                *positions.entry(name).or_insert_with(|| {
                    let choice = field.find_choice(name)?;
                    u8::try_from(values.iter().position(|value| value == choice)?).ok()
                })
            });
            let Some(first) = choices.next() else {
                continue;
            };

            let pile = &mut self.piles[usize::from(first)];
            let ballots = new.unwrap_or(&0) - old.unwrap_or(&0);
            let before = pile.choices.len();
            pile.choices.extend(choices.take(u8::MAX.into()));
            pile.changes
                .push(((pile.choices.len() - before) as u8, ballots));
            pile.votes += ballots;
            self.result = None;
        }
        self.amounts = amounts.clone();
    }
}

/// Returns the votes of each choice in each round that it was in, and the choices with their places, best first.
fn count_rounds(piles: &[Pile]) -> (Vec<Vec<i64>>, Vec<(u64, usize)>) {
    let mut votes = Vec::from_iter(piles.iter().map(|pile| vec![pile.votes]));
    let (mut running, unvoted): (Vec<usize>, Vec<usize>) =
        (0..piles.len()).partition(|choice| piles[*choice].votes > 0);
    let mut is_in = Vec::from_iter(piles.iter().map(|pile| pile.votes > 0));
    let mut out = Vec::new();

    // The changes of one order may add up to no ballot, so a choice without votes has nothing to pass on.
    let mut received: Vec<Vec<(&[u8], i64)>> = vec![vec![]; piles.len()];
    loop {
        running.sort_by_cached_key(|choice| {
            (
                Reverse(Vec::from_iter(votes[*choice].iter().rev().copied())),
                *choice,
            )
        });
        let mut current = Vec::from_iter(votes.iter().map(|own| own[own.len() - 1]));
        let continuing: i64 = running.iter().map(|choice| current[*choice]).sum();
        let [first, .., last] = running[..] else {
            break;
        };
        if 2 * current[first] > continuing || votes[first] == votes[last] {
            break;
        }

        out.extend(running.pop());
        is_in[last] = false;
        for (later, ballots) in piles[last]
            .list_ballots()
            .chain(std::mem::take(&mut received[last]))
        {
            if let Some(at) = later.iter().position(|choice| is_in[usize::from(*choice)]) {
                let next = usize::from(later[at]);
                current[next] += ballots;
                received[next].push((&later[at + 1..], ballots));
            }
        }
        for choice in &running {
            votes[*choice].push(current[*choice]);
        }
    }

    let mut order = Vec::new();
    for choice in &running {
        let better = running
            .iter()
            .take_while(|other| votes[**other].last() > votes[*choice].last());
        order.push((better.count() as u64 + 1, *choice));
    }
    for choice in out.into_iter().rev() {
        order.push((order.len() as u64 + 1, choice));
    }
    let last_place = order.len() as u64 + 1;
    order.extend(unvoted.into_iter().map(|choice| (last_place, choice)));
    (votes, order)
}

fn to_result(values: &[String], votes: &[Vec<i64>], order: &[(u64, usize)]) -> RunoffResult {
    let rounds = votes.iter().map(Vec::len).max().unwrap_or(0);
    let sum_round = |round: usize| votes.iter().filter_map(|own| own.get(round)).sum::<i64>();

    let mut rows = Vec::new();
    for &(place, choice) in order {
        let own = &votes[choice];
        let is_only_listed = own[0] == 0;
        let columns = if is_only_listed { &[] } else { own.as_slice() };
        rows.push(RankingRow {
            key: vec![values[choice].clone()],
            place: Some(place),
            value: own.last().copied().map(RowValue::whole),
            columns: columns
                .iter()
                .map(|votes| Some(RowValue::whole(*votes)))
                .collect(),
            is_only_listed,
        });
    }

    RunoffResult {
        rows,
        exhausted: (0..rounds)
            .map(|round| sum_round(0) - sum_round(round))
            .collect(),
    }
}
