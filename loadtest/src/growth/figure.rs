//! One measured value of a server.

/// Measured value.
pub struct Figure {
    /// Description.
    pub what: String,
    /// Value in its unit.
    pub value: f64,
    /// Unit, with the space before it.
    unit: &'static str,
}

impl Figure {
    /// Creates a figure.
    pub fn new(what: impl Into<String>, value: f64, unit: &'static str) -> Self {
        Self {
            what: what.into(),
            value,
            unit,
        }
    }

    /// Returns the value with its unit.
    pub fn text(&self) -> String {
        let decimals = match self.value {
            value if value >= 100.0 => 0,
            value if value >= 10.0 => 1,
            _ => 3,
        };
        format!("{:.decimals$}{}", self.value, self.unit)
    }
}

/// Describes figures on one line.
pub fn describe_figures(figures: &[Figure]) -> String {
    figures
        .iter()
        .map(|figure| format!("{} {}", figure.what, figure.text()))
        .collect::<Vec<_>>()
        .join("; ")
}
