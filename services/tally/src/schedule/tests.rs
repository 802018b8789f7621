use std::time::Duration;

use rand::{RngExt as _, SeedableRng as _, rngs::StdRng};

use super::*;
use crate::sweep::QUIET_ROUNDS;

const EVERY: Duration = Duration::from_secs(10);

#[test]
fn used_rounds_are_swept_at_once_and_quiet_ones_in_turn_at_a_fixed_cost() {
    for count in [20, 200] {
        let mut random = StdRng::seed_from_u64(count);
        let mut now = Instant::now();
        let mut used: HashMap<_, _> = (0..count).map(|round| (round.to_string(), now)).collect();
        let mut swept = used.clone();
        let mut schedule = RoundSchedule::default();

        for step in 0..400 {
            if step < 200 {
                used.insert(random.random_range(0..count).to_string(), now + EVERY / 2);
            }
            now += EVERY;
            let due = schedule.take_due(&used, QUIET_ROUNDS, now);
            assert!(
                step < 200 || due.len() == QUIET_ROUNDS,
                "{} rounds at step {step}",
                due.len()
            );
            swept.extend(due.into_iter().map(|name| (name, now)));

            for (name, used) in &used {
                assert!(
                    swept[name] > *used && now - swept[name] < Duration::from_mins(10),
                    "round {name} at step {step}"
                );
            }
        }
    }
}
