//! Daily and weekly pattern of a metric.

use std::{collections::HashMap, sync::Arc, time::Duration};

use jiff::Timestamp;

use crate::Query;

#[cfg(test)]
mod tests;

/// Length of a slot in seconds. Values within a slot are averaged.
const SLOT_SECONDS: i64 = 15 * 60;
const SLOTS_PER_DAY: i64 = 24 * 4;
const SLOTS_PER_WEEK: i64 = 7 * SLOTS_PER_DAY;
/// Weeks that are kept. The median of four weeks ignores one unusual week.
const WEEKS: i64 = 4;

/// Typical values of a metric by time of the week in UTC, learned from measurements. Takes about 40 KB.
#[derive(Debug, Clone, Default)]
pub struct WeeklyPattern {
    /// Ring of the last weeks; the number of a slot modulo the length is its position.
    slots: Vec<Slot>,
}

#[derive(Debug, Clone, Copy, Default)]
struct Slot {
    /// Number of the slot since 1970.
    number: i64,
    sum: f32,
    count: u32,
}

impl WeeklyPattern {
    /// Adds a measured value. Values that are older than the pattern are ignored.
    #[expect(clippy::cast_possible_truncation, reason = "seven digits suffice")]
    pub fn add(&mut self, at: Timestamp, value: f64) {
        let number = at.as_second().div_euclid(SLOT_SECONDS);
        if self.slots.is_empty() {
            self.slots
                .resize(to_index(WEEKS * SLOTS_PER_WEEK), Slot::default());
        }

        let Some(slot) = self.slots.get_mut(find_index(number)) else {
            return;
        };

        if slot.number < number {
            *slot = Slot {
                number,
                sum: 0.0,
                count: 0,
            };
        }
        if slot.number == number {
            slot.sum += value as f32;
            slot.count += 1;
        }
    }

    /// Returns the factor by which the metric typically grows within the next `ahead`; `None` if too little is known.
    pub fn expected_growth(&self, now: Timestamp, ahead: Duration) -> Option<f64> {
        let start = now.as_second();
        let end = (now + ahead).as_second();
        let present = self.typical_value(start).filter(|value| *value > 0.0)?;
        let step = usize::try_from(SLOT_SECONDS).ok()?;
        let times = (start..end).step_by(step).skip(1).chain([end]);
        let highest = times
            .filter_map(|time| self.typical_value(time))
            .fold(0.0, f64::max);
        Some(highest / present)
    }

    /// Returns the typical value at a time, between those of the two nearest slots.
    #[expect(clippy::cast_precision_loss, reason = "seconds within a slot are few")]
    fn typical_value(&self, seconds: i64) -> Option<f64> {
        let shifted = seconds - SLOT_SECONDS / 2;
        let slot = shifted.div_euclid(SLOT_SECONDS);
        let part = shifted.rem_euclid(SLOT_SECONDS);
        let before = self.median(slot)?;
        let after = self.median(slot + 1)?;
        Some(before + (after - before) * part as f64 / SLOT_SECONDS as f64)
    }

    /// Returns the median of the same slot in earlier weeks; during the first week, of earlier days.
    fn median(&self, number: i64) -> Option<f64> {
        let values = |distance: i64, count: i64| {
            let means = (1..=count).filter_map(|back| self.mean(number - back * distance));
            let mut means: Vec<f64> = means.collect();
            means.sort_by(f64::total_cmp);
            means
        };
        let weekly = values(SLOTS_PER_WEEK, WEEKS);
        let values = if weekly.is_empty() {
            values(SLOTS_PER_DAY, 6)
        } else {
            weekly
        };
        values.get(values.len().saturating_sub(1) / 2).copied()
    }

    fn mean(&self, number: i64) -> Option<f64> {
        let slot = self
            .slots
            .get(find_index(number))
            .filter(|slot| slot.number == number && slot.count > 0)?;
        Some(f64::from(slot.sum) / f64::from(slot.count))
    }
}

fn find_index(number: i64) -> usize {
    to_index(number.rem_euclid(WEEKS * SLOTS_PER_WEEK))
}

fn to_index(number: i64) -> usize {
    usize::try_from(number).unwrap_or_default()
}

/// Patterns by query. They are not part of a [`RuleMemory`](crate::RuleMemory): a new leader learns them again from
/// recordings.
#[derive(Debug, Clone, Default)]
pub struct Patterns(HashMap<Arc<Query>, WeeklyPattern>);

impl Patterns {
    /// Adds a measured value to the pattern of a query.
    pub fn learn(&mut self, query: &Arc<Query>, at: Timestamp, value: f64) {
        self.0.entry(query.clone()).or_default().add(at, value);
    }

    /// Returns the pattern of a query.
    pub fn get(&self, query: &Query) -> Option<&WeeklyPattern> {
        self.0.get(query)
    }

    /// Forgets the patterns of queries that no rule uses any more.
    pub fn retain(&mut self, is_used: impl Fn(&Query) -> bool) {
        self.0.retain(|query, _| is_used(query));
    }
}
