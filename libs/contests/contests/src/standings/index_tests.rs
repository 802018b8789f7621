//! Changes many counters step by step, and compares the updated rankings with fresh ones.

use std::sync::{Arc, Mutex};

use super::{
    Counts, RankingIndex, Rankings, Standings, StandingsFilter, StandingsStatus,
    sort_key::push_fraction,
};
use crate::{Definition, FieldValue, gate::ContestState, generate::random::Random};

const FILE: &str = "
name: game
title: Game
kind: scores
fields:
  player: {type: string, ignore_case: true, renamed: {p7: p8}, removed: [p9]}
  points: {type: integer, min: -5000, max: 5000, optional: true}
tallies:
  games: {by: [player]}
  best: {by: [player], best: points, then: [mean, games]}
  mean: {by: [player], average: points, min_ballots: 2}
  total: {by: [player], sum: points, order: ascending, min_ballots: 2}
  values: {combine: {games: {by: share}, best: {}, mean: {weight: 0.3}}, then: [best]}
  places: {combine: {games: {points: [3, 2, 1]}, total: {points: [5, 1]}}, then: [games]}
";

#[test]
fn updated_rankings_equal_fresh_ones() {
    let definition = Definition::parse(FILE).unwrap();
    let status = StandingsStatus::new(ContestState::Open);
    let all = StandingsFilter::default();
    let mut random = Random::new(103);
    let index = Arc::new(Mutex::default());
    let mut states = vec![Counts::default()];

    for _ in 0..25 {
        // An earlier state stands for counters that a strike or a fail-over has lowered.
        let back = random.below(states.len().min(3) as u64) as usize;
        let mut counts = states[states.len() - 1 - back].clone();
        for _ in 0..random.below(200) {
            let letter = ["p", "P", "p "][random.below(3) as usize];
            let player = FieldValue::Text(format!("{letter}{}", random.below(300)).into());
            let points = match random.below(10) {
                0 => FieldValue::Missing,
                1..5 => FieldValue::Integer(random.below(10_001) as i64 - 5_000),
                _ => FieldValue::Integer(random.below(3) as i64),
            };
            counts.add_ballot(&definition, &[player, points]);
        }

        // The server changes its copy of the counters through the index.
        if random.below(2) == 0 {
            let mut copy = states[states.len() - 1 - back].counters.clone();
            let changes = copy.list_changes(&counts.counters);
            let amounts = changes
                .filter_map(|(name, _, new)| Some((name, new?)))
                .collect();
            RankingIndex::lock(&index).set_amounts(&mut copy, &amounts);
            assert_eq!(copy, counts.counters);
        }

        let updated = Rankings::with_index(&definition, &counts, Arc::clone(&index));
        let fresh = Standings::rank(&definition, &counts, status, all);
        assert_eq!(updated.select(status, all), fresh);
        states.push(counts);
    }
}

#[test]
fn sort_keys_have_the_order_of_their_fractions() {
    let huge = 1_i128 << 53;
    let numerators = [
        -huge,
        -4097,
        -4096,
        -64,
        -63,
        -2,
        -1,
        0,
        1,
        2,
        63,
        64,
        huge - 1,
        huge,
    ];
    let mut fractions = Vec::new();
    for numerator in numerators {
        for denominator in [1, 2, 3, 64, huge - 1, huge] {
            let mut key = String::new();
            push_fraction(&mut key, numerator, denominator);
            fractions.push((numerator, denominator, key));
        }
    }

    for one in &fractions {
        for other in &fractions {
            let order = (one.0 * other.1).cmp(&(other.0 * one.1));
            assert_eq!(one.2.cmp(&other.2), order, "{one:?} and {other:?}");
        }
    }
}
