//! Parses the `unit` of a field.

use document::{Reader, YamlMap};

use crate::{
    decimal::{self, MAX_UNIT_LENGTH},
    definition::FieldType,
};

pub(super) fn read_unit(
    reader: &mut Reader,
    map: &YamlMap<'_>,
    field_type: &FieldType,
    is_duration: bool,
) -> Option<String> {
    let at = map.get("unit")?;
    let unit = reader.text(at)?;

    if is_duration || matches!(field_type, FieldType::Text { .. }) {
        let message = "only an `integer` or a `decimal` can have a unit";
        reader.report_problem(at, "contradiction", message);
    } else if !decimal::is_unit(unit) {
        let message = format!(
            "expected a unit such as kg, \"%\" or $, with up to {MAX_UNIT_LENGTH} characters and without digits or spaces"
        );
        reader.report_problem(at, "not_a_value", message);
    }
    Some(unit.to_owned())
}
