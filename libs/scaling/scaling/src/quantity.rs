//! Numbers that may be written as Kubernetes quantities, such as `512Mi` and `250m`.

use document::{Node, Reader, YamlValue};
use schema::quantity::Quantity;

/// Parses a number or a quantity. The result may be infinite or `NaN`.
pub fn parse_quantity(text: &str) -> Option<f64> {
    let text = text.trim();
    text.parse()
        .ok()
        .or_else(|| Quantity::parse(text).map(Quantity::to_f64))
}

/// Reads a finite number or a quantity.
pub(crate) fn read_quantity(reader: &mut Reader, value: &YamlValue<'_>) -> Option<f64> {
    let Node::Text(text) = value.node else {
        return reader.number(value);
    };
    let number = parse_quantity(text).filter(|number| number.is_finite());
    number.or_else(|| {
        reader.report_wrong_type(
            value,
            "a number such as 70, or a quantity such as 512Mi or 250m",
        )
    })
}
