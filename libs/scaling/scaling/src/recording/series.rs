//! Measurements of one query, in the form in which they are stored.
//!
//! A sample is the number of seconds since the previous one and its kind, followed by its content. A value is its
//! difference to the previous value, of which only the digits that change take space.

use prost::encoding::{decode_varint, encode_varint};

use crate::{Measurement, MissingReason};

/// Bits of a 64-bit number that are dropped. The others hold more than five significant digits, and whole numbers up to
/// 262,144 exactly.
const DROPPED_BITS: u32 = 35;

const VALUE: u64 = 0;
const ERROR: u64 = 1;
const EMPTY: u64 = 2;
const NOT_A_NUMBER: u64 = 3;
const STALE: u64 = 4;
const MANY_SERIES: u64 = 5;
/// Number of kinds, with room for more.
const KINDS: u64 = 8;

/// Samples in the order of time.
#[derive(Debug, Clone, PartialEq, Default)]
pub(super) struct Series {
    bytes: Vec<u8>,
    last: Position,
}

/// State that encoding and decoding share.
#[derive(Debug, Clone, Copy, PartialEq, Default)]
struct Position {
    seconds: i64,
    /// Last value without its dropped bits.
    value: u64,
}

impl Series {
    /// Reads a series from its bytes; `None` if they are damaged.
    pub(super) fn from_bytes(bytes: Vec<u8>) -> Option<Self> {
        let mut series = Self {
            bytes,
            last: Position::default(),
        };
        let mut samples = series.iter();
        samples.by_ref().for_each(drop);
        let is_complete = samples.bytes.is_empty();
        let last = samples.last;
        series.last = last;
        is_complete.then_some(series)
    }

    pub(super) fn as_bytes(&self) -> &[u8] {
        &self.bytes
    }

    pub(super) fn is_empty(&self) -> bool {
        self.bytes.is_empty()
    }

    /// Returns the size in memory, in bytes.
    pub(super) fn size(&self) -> usize {
        self.bytes.capacity()
    }

    /// Adds a sample unless it is older than the last one.
    pub(super) fn push(&mut self, seconds: i64, measurement: &Measurement) {
        let Some(elapsed) = u64::try_from(seconds - self.last.seconds)
            .ok()
            .filter(|elapsed| *elapsed > 0)
        else {
            return;
        };

        let (kind, content) = match measurement {
            Measurement::Value(value) | Measurement::PartialAverage { value, .. } => {
                let value = round_value(*value);
                let changed = value ^ self.last.value;
                self.last.value = value;
                (VALUE, Some(changed))
            }
            Measurement::Missing(MissingReason::Error(_)) => (ERROR, None),
            Measurement::Missing(MissingReason::Empty | MissingReason::Simulated) => (EMPTY, None),
            Measurement::Missing(MissingReason::NotANumber) => (NOT_A_NUMBER, None),
            Measurement::Missing(MissingReason::Stale { seconds }) => (STALE, Some(*seconds)),
            Measurement::Missing(MissingReason::ManySeries { count }) => {
                (MANY_SERIES, Some(*count as u64))
            }
        };

        self.last.seconds = seconds;
        encode_varint(elapsed * KINDS + kind, &mut self.bytes);
        content
            .into_iter()
            .for_each(|content| encode_varint(content, &mut self.bytes));
    }

    /// Iterates over the samples with their seconds since 1970.
    pub(super) fn iter(&self) -> Samples<'_> {
        Samples {
            bytes: &self.bytes,
            last: Position::default(),
        }
    }
}

/// Decodes samples. Stops at damaged bytes.
pub(super) struct Samples<'s> {
    bytes: &'s [u8],
    last: Position,
}

impl Iterator for Samples<'_> {
    type Item = (i64, Measurement);

    fn next(&mut self) -> Option<Self::Item> {
        let mut rest = self.bytes;
        let head = decode_varint(&mut rest).ok()?;
        let elapsed = i64::try_from(head / KINDS).ok()?;

        let measurement = match head % KINDS {
            VALUE => {
                self.last.value ^= decode_varint(&mut rest).ok()?;
                Measurement::of(f64::from_bits(self.last.value.checked_shl(DROPPED_BITS)?))
            }
            ERROR => Measurement::Missing(MissingReason::Error(
                "recorded without a message".to_owned(),
            )),
            EMPTY => Measurement::Missing(MissingReason::Empty),
            NOT_A_NUMBER => Measurement::Missing(MissingReason::NotANumber),
            STALE => Measurement::Missing(MissingReason::Stale {
                seconds: decode_varint(&mut rest).ok()?,
            }),
            MANY_SERIES => {
                let count = usize::try_from(decode_varint(&mut rest).ok()?).ok()?;
                Measurement::Missing(MissingReason::ManySeries { count })
            }
            _ => return None,
        };

        self.last.seconds = self.last.seconds.checked_add(elapsed)?;
        self.bytes = rest;
        Some((self.last.seconds, measurement))
    }
}

/// Rounds a value and returns its leading bits.
fn round_value(value: f64) -> u64 {
    let half = 1_u64 << (DROPPED_BITS - 1);
    let rounded = value.to_bits().saturating_add(half) >> DROPPED_BITS;
    // Rounding up the greatest numbers would make them infinite.
    let is_finite = f64::from_bits(rounded << DROPPED_BITS).is_finite();
    if is_finite {
        rounded
    } else {
        value.to_bits() >> DROPPED_BITS
    }
}
