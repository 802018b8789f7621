//! Converts the depth of the ballot queues from batches to ballots.

use jiff::{SignedDuration, Timestamp};

use crate::{Measure, Reading, parts::BALLOTS};

#[cfg(test)]
mod tests;

/// Time by which the windows of two readings may overlap and still count as consecutive.
const MAX_OVERLAP: SignedDuration = SignedDuration::from_secs(1);
/// Digits of an estimate that are not rounded away.
const SIGNIFICANT_DIGITS: i32 = 3;

/// Estimates the ballots that wait at the time of the last reading. Expects the oldest reading first.
///
/// Queues keep their order, so the waiting batches are those that were published last. Each counts with the mean size
/// of its period. Markers, and batches from before the first reading, count with the mean size of the others.
/// Returns `None` if no reading has seen ballots. The difference between accepted and counted ballots would
/// not do: each restart of a replica would change it for good.
pub fn estimate_waiting_ballots(readings: &[Reading]) -> Option<u64> {
    let depth = readings.last()?.get(Measure::Depth, "tally")?;
    if depth <= 0.0 {
        return Some(0);
    }

    let mut batches = 0.0;
    let mut ballots = 0.0;
    let mut covered_since = None::<Timestamp>;
    let mut was_empty = false;
    for reading in readings.iter().rev() {
        was_empty |= reading.get(Measure::Depth, "tally") == Some(0.0);
        // Older batches are counted. Depths are measured later than rates, so this takes a pause of the ballots, too.
        if was_empty && ballots > 0.0 && reading.get(Measure::BatchedBallots, BALLOTS) == Some(0.0)
        {
            break;
        }

        if covered_since.is_some_and(|since| reading.at.duration_since(since) > MAX_OVERLAP) {
            continue;
        }
        covered_since = Some(reading.at - reading.window);

        let rates = reading
            .get(Measure::Batches, BALLOTS)
            .zip(reading.get(Measure::BatchedBallots, BALLOTS));
        let Some((batch_rate, ballot_rate)) = rates.filter(|(batch_rate, _)| *batch_rate > 0.0)
        else {
            continue;
        };
        let taken = (batch_rate * reading.window.as_secs_f64()).min(depth - batches);
        batches += taken;
        ballots += taken * ballot_rate / batch_rate;
    }

    // Beats say nothing about the size of older batches.
    (ballots > 0.0 || batches.round() >= depth).then(|| round_estimate(ballots / batches * depth))
}

fn round_estimate(value: f64) -> u64 {
    let digits = value.max(1.0).log10().floor() as i32 + 1;
    let unit = 10_f64.powi((digits - SIGNIFICANT_DIGITS).max(0));
    ((value / unit).round() * unit) as u64
}
