//! How a tally uses a column, which decides the types that fit it.

use contests::definition::Measure;

/// What a tally does with the values of a column.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ColumnUse {
    /// Adds them up, also for an average.
    Summed,
    /// Compares them.
    Best,
    /// Counts them, or nothing. Then `007` and `5 km` are texts.
    Other,
}

impl ColumnUse {
    pub fn of_measure(measure: Measure) -> Self {
        match measure {
            Measure::Sum(_) | Measure::Average(_) => Self::Summed,
            Measure::Best(_) => Self::Best,
            Measure::Count => Self::Other,
        }
    }
}
