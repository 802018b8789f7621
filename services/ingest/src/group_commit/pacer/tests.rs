//! Simulates a lane with a pacer, and compares it with one that publishes at once.

use std::{cmp::Reverse, collections::BinaryHeap};

use rand::{RngExt, SeedableRng, rngs::StdRng};

use super::*;

const STEP: Duration = Duration::from_micros(100);
/// Longest time for a confirm. The shortest is half of it.
const CONFIRM_TIME: Duration = Duration::from_millis(3);
const IN_FLIGHT: usize = 2;

#[derive(Clone, Copy)]
enum Clients {
    /// Send this many ballots per second, whatever the answers do.
    Independent(f64),
    /// Each sends its next ballot this long after an answer, give or take half of that.
    Waiting(usize, Duration),
}

#[derive(Default)]
struct Counts {
    ballots: f64,
    batches: f64,
    longest_answer: Duration,
}

struct Simulation {
    now: Instant,
    pacer: Option<Pacer>,
    random: StdRng,
}

impl Simulation {
    fn new(is_paced: bool, seed: u64) -> Self {
        let now = Instant::now();
        Self {
            now,
            pacer: is_paced.then(|| Pacer::new(now)),
            random: StdRng::seed_from_u64(seed),
        }
    }

    fn run(&mut self, clients: Clients, seconds: u64) -> Counts {
        let end = self.now + Duration::from_secs(seconds);
        let first_ballots = if let Clients::Waiting(count, _) = clients {
            count
        } else {
            1
        };
        let mut arrivals: BinaryHeap<_> = (0..first_ballots).map(|_| Reverse(self.now)).collect();
        let (mut waiting, mut confirms, mut counts) = (vec![], vec![], Counts::default());
        while self.now < end {
            self.now += STEP;
            while let Some(Reverse(at)) = arrivals.peek().copied().filter(|at| at.0 <= self.now) {
                arrivals.pop();
                waiting.push(at);
                if let Clients::Independent(rate) = clients {
                    let gap = -(1.0 - self.random.random::<f64>()).ln() / rate;
                    arrivals.push(Reverse(at + Duration::from_secs_f64(gap)));
                }
            }
            confirms.retain(|at| *at > self.now);
            let ballots = u32::try_from(waiting.len()).unwrap();
            let Some(&since) = waiting.first() else {
                continue;
            };
            let held = self
                .pacer
                .as_ref()
                .and_then(|pacer| pacer.hold_until(since));
            if confirms.len() == IN_FLIGHT
                || (ballots < FULL_BATCH_BALLOTS && held.is_some_and(|at| at > self.now))
            {
                continue;
            }
            let answered = self.now + CONFIRM_TIME.mul_f64(self.random.random_range(0.5..1.0));
            confirms.push(answered);
            self.pacer.iter_mut().for_each(|pacer| {
                pacer.record_batch(ballots, waiting[waiting.len() - 1], self.now)
            });
            counts.ballots += f64::from(ballots);
            counts.batches += 1.0;
            counts.longest_answer = counts.longest_answer.max(answered - since);
            for _ in waiting.drain(..) {
                if let Clients::Waiting(_, pause) = clients {
                    arrivals.push(Reverse(
                        answered + pause.mul_f64(self.random.random_range(0.5..1.5)),
                    ));
                }
            }
        }
        counts
    }
}

/// Returns the counts with and without a pacer.
fn compare(earlier: Clients, clients: Clients, seconds: u64, seed: u64) -> [Counts; 2] {
    [true, false].map(|is_paced| {
        let mut simulation = Simulation::new(is_paced, seed);
        simulation.run(earlier, 3);
        simulation.run(clients, seconds)
    })
}

#[test]
fn independent_voters_share_batches_and_wait_at_most_the_hold_time() {
    for (rate, share) in [(100.0, 0.65), (1_000.0, 0.2), (10_000.0, 0.5)] {
        let clients = Clients::Independent(rate);
        let (mut batches, mut unpaced_batches) = (0.0, 0.0);
        for seed in 0..4 {
            let [paced, unpaced] = compare(clients, clients, 20, seed);
            assert!(
                paced.longest_answer <= HOLD_TIME + CONFIRM_TIME + 2 * STEP,
                "{:?}",
                paced.longest_answer
            );
            batches += paced.batches;
            unpaced_batches += unpaced.batches;
        }
        assert!(
            batches <= share * unpaced_batches,
            "{rate}/s: {batches} batches instead of {unpaced_batches}"
        );
    }
}

#[test]
fn clients_that_wait_for_each_answer_keep_their_rate() {
    for earlier in [1.0, 100.0, 1_000.0].map(Clients::Independent) {
        for count in [1, 2, 8, 16, 64, 256] {
            for pause in [Duration::from_micros(200), Duration::from_millis(5)] {
                let [paced, unpaced] = compare(earlier, Clients::Waiting(count, pause), 10, 1);
                let ratio = paced.ballots / unpaced.ballots;
                assert!(
                    ratio >= 0.95,
                    "{count} clients with a pause of {pause:?} keep {ratio:.2} of their rate"
                );
            }
        }
    }
}

#[test]
fn a_ballot_after_a_silence_is_not_held_back() {
    let mut simulation = Simulation::new(true, 1);
    simulation.run(Clients::Independent(1_000.0), 1);
    let pacer = simulation.pacer.unwrap();
    assert_eq!(
        pacer.hold_until(simulation.now),
        Some(simulation.now + HOLD_TIME)
    );
    assert_eq!(pacer.hold_until(simulation.now + MAX_SILENCE), None);
}

#[test]
fn rare_ballots_are_never_held_back() {
    let counts = Simulation::new(true, 1).run(Clients::Independent(20.0), 60);
    assert!(
        counts.longest_answer <= 2 * CONFIRM_TIME + STEP,
        "{:?}",
        counts.longest_answer
    );
}
