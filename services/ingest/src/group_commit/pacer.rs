//! Decides whether a batch waits for further ballots. Reads no clock.
//!
//! Voters who act independently send at their own rate, so waiting gives fewer and fuller batches. Clients that wait for
//! each answer would only send less. No request shows which kind it is, and a proxy hides their connections. So a lane
//! measures its rate without waiting, tries whether holding its batches back lowers that rate, and if not, continues
//! until the rate changes or the ballots stop arriving during the holds.

use std::time::Duration;

use tokio::time::Instant;

#[cfg(test)]
mod tests;

/// Time for which a batch is held back after its first ballot. Leaves 10 of 25 ms for the confirm.
const HOLD_TIME: Duration = Duration::from_millis(15);
/// Number of ballots at which a batch is not held back. A higher one would save little, and slow some hundred waiting
/// clients by too little for a trial to notice.
pub(super) const FULL_BATCH_BALLOTS: u32 = 32;
/// Ballots per second below which hardly any would join a batch that is held back.
const MIN_RATE: f64 = 50.0;
/// Time without a batch after which the earlier rate says nothing about the next ballots.
const MAX_SILENCE: Duration = Duration::from_millis(200);
/// Shortest measurement. Its 128 ballots give the rate to within a tenth.
const MIN_MEASUREMENT: Duration = Duration::from_millis(100);
const MIN_MEASURED_BALLOTS: u64 = 128;
/// Rate above which measurements take longer, in proportion and up to a second. At such rates, batches are soon full, so
/// holding them saves less, and slows clients by amounts that only a long measurement shows.
const HIGH_RATE: f64 = 1_000.0;
/// Longest time until a lane tries holding again, or measures again.
const MAX_PHASE: Duration = Duration::from_secs(30);
/// Growth of a measurement or hold that repeats the last one.
const PHASE_GROWTH: u32 = 4;
/// Length of the first hold, as a multiple of its trial.
const FIRST_HOLD_FACTOR: u32 = 16;
/// Difference between two rates that chance does not explain, in standard deviations.
const CERTAIN_DEVIATIONS: f64 = 2.5;
/// Loss that fails a trial at its end, in standard deviations. Low, because a longer measurement costs only CPU time.
const SUSPECT_DEVIATIONS: f64 = 1.0;
/// Growth of the rate that saved CPU time does not explain.
const MAX_GAIN: f64 = 3.0;
/// Time for which a busy machine delays ballots together, in seconds. It adds to the variance of high rates.
const JITTER_SECONDS: f64 = 0.001;
/// Shortest sample that is compared with another one.
const MIN_COMPARED: Duration = HOLD_TIME.saturating_mul(3);
/// Longest sample of a hold.
const MAX_HELD_SAMPLE: Duration = Duration::from_secs(1);
/// Length of a hold, as a multiple of the measurement after it. A longer measurement reveals smaller losses.
const MEASUREMENT_DIVISOR: u32 = 64;
/// Number of consecutive batches that got no ballot in the second half of their hold, and number of ballots that were
/// expected meanwhile, which together show that all clients wait.
const MIN_STARVED_BATCHES: u32 = 3;
const MIN_MISSED_BALLOTS: f64 = 20.0;

/// Ballots that were published since a time.
#[derive(Debug, Clone, Copy)]
struct Sample {
    start: Instant,
    end: Instant,
    ballots: u64,
    batches: u64,
}

#[derive(Debug, Clone, Copy)]
enum Phase {
    /// Batches are published at once, for at least this time.
    Measuring { minimum: Duration },
    /// Batches are held back for as long as the measurement took, unless the rate falls.
    Trying { measured: Sample },
    /// Batches are held back for at most `limit`, while the rate is that of the trial.
    Holding { tried: Sample, limit: Duration },
}

/// Pace of one lane.
#[derive(Debug)]
pub(super) struct Pacer {
    phase: Phase,
    /// Ballots of the current phase.
    sample: Sample,
    /// Length of the last hold.
    last_hold: Duration,
    /// Number of the latest batches that got no ballot in the second half of their hold.
    starved_batches: u32,
}

impl Pacer {
    pub(super) fn new(now: Instant) -> Self {
        let phase = Phase::Measuring {
            minimum: MIN_MEASUREMENT,
        };
        Self {
            phase,
            sample: Sample::starting(now),
            last_hold: Duration::ZERO,
            starved_batches: 0,
        }
    }

    /// Returns the time until which a batch that is not full is held back. `since` is the arrival of its first ballot.
    pub(super) fn hold_until(&self, since: Instant) -> Option<Instant> {
        let is_holding =
            !matches!(self.phase, Phase::Measuring { .. }) && since < self.sample.end + MAX_SILENCE;
        is_holding.then(|| since + HOLD_TIME)
    }

    /// Records that a batch was published. `last_arrival` is that of its last ballot.
    pub(super) fn record_batch(&mut self, ballots: u32, last_arrival: Instant, now: Instant) {
        if now >= self.sample.end + MAX_SILENCE {
            *self = Self::new(now);
            return;
        }

        self.sample.end = now;
        self.sample.ballots += u64::from(ballots);
        self.sample.batches += 1;

        let is_starved =
            now >= last_arrival + HOLD_TIME / 2 && !matches!(self.phase, Phase::Measuring { .. });
        self.starved_batches = if is_starved {
            self.starved_batches + 1
        } else {
            0
        };

        let next = match self.phase {
            Phase::Measuring { minimum } => self.end_measurement(minimum),
            Phase::Trying { measured } => self.end_trial(measured),
            Phase::Holding { tried, limit } => self.end_hold(tried, limit),
        };
        if let Some(next) = next {
            self.phase = next;
            self.sample = Sample::starting(now);
        }
    }

    fn end_measurement(&self, minimum: Duration) -> Option<Phase> {
        let measured = self.sample;
        if measured.duration() < minimum || measured.ballots < MIN_MEASURED_BALLOTS {
            return None;
        }
        if measured.duration() < MIN_MEASUREMENT.mul_f64((measured.rate() / HIGH_RATE).min(10.0)) {
            return None;
        }

        let is_useless = measured.rate() < MIN_RATE
            || measured.ballots >= u64::from(FULL_BATCH_BALLOTS) * measured.batches;
        Some(if is_useless {
            Phase::Measuring {
                minimum: MIN_MEASUREMENT,
            }
        } else {
            Phase::Trying { measured }
        })
    }

    fn end_trial(&self, measured: Sample) -> Option<Phase> {
        let tried = self.sample;
        let deviations = tried.count_deviations_from(measured);
        let is_complete = tried.duration() >= measured.duration();
        let tolerated = if is_complete {
            SUSPECT_DEVIATIONS
        } else {
            CERTAIN_DEVIATIONS
        };

        if deviations < -tolerated || self.do_all_clients_wait(measured) {
            return Some(Phase::Measuring {
                minimum: (measured.duration() * PHASE_GROWTH).min(MAX_PHASE),
            });
        }
        if deviations > CERTAIN_DEVIATIONS && tried.rate() > MAX_GAIN * measured.rate() {
            return Some(Phase::Measuring {
                minimum: MIN_MEASUREMENT,
            });
        }

        let limit = (tried.duration() * FIRST_HOLD_FACTOR)
            .max(self.last_hold * PHASE_GROWTH)
            .min(MAX_PHASE);
        is_complete.then_some(Phase::Holding { tried, limit })
    }

    fn end_hold(&mut self, tried: Sample, limit: Duration) -> Option<Phase> {
        let held = self.sample;
        self.last_hold = held.end - tried.end;

        let has_changed = held.count_deviations_from(tried).abs() > CERTAIN_DEVIATIONS;
        if has_changed || self.do_all_clients_wait(tried) || self.last_hold >= limit {
            return Some(Phase::Measuring {
                minimum: MIN_MEASUREMENT.max(self.last_hold / MEASUREMENT_DIVISOR),
            });
        }

        // A new sample, because a long one would hide a change.
        (held.duration() >= MAX_HELD_SAMPLE).then_some(Phase::Holding { tried, limit })
    }

    fn do_all_clients_wait(&self, expected: Sample) -> bool {
        let missed = expected.rate() * (HOLD_TIME * self.starved_batches).as_secs_f64();
        self.starved_batches >= MIN_STARVED_BATCHES && missed >= MIN_MISSED_BALLOTS
    }
}

impl Sample {
    fn starting(now: Instant) -> Self {
        Self {
            start: now,
            end: now,
            ballots: 0,
            batches: 0,
        }
    }

    fn duration(self) -> Duration {
        self.end - self.start
    }

    /// Returns the ballots per second.
    #[expect(clippy::cast_precision_loss, reason = "far below 2^52")]
    fn rate(self) -> f64 {
        self.ballots as f64 / self.duration().as_secs_f64()
    }

    /// Returns how much higher this rate is than the other, in standard deviations.
    fn count_deviations_from(self, other: Self) -> f64 {
        if self.duration() < MIN_COMPARED {
            return 0.0;
        }
        let rate = other.rate();
        let variance =
            |sample: Self| (rate + rate * rate * JITTER_SECONDS) / sample.duration().as_secs_f64();
        (self.rate() - rate) / (variance(self) + variance(other)).sqrt()
    }
}
