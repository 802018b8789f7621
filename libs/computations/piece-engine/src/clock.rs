//! The current time, in the unit of records, origins and change times.

/// Returns the microseconds since 1970.
pub(crate) fn read_clock() -> u64 {
    jiff::Timestamp::now().as_microsecond().unsigned_abs()
}
