//! Checks names.

use document::{Reader, YamlValue};

/// Reads the name of a rule or source: an RFC 1123 label.
pub(super) fn read_label<'n>(reader: &mut Reader, value: &YamlValue<'n>) -> Option<&'n str> {
    let text = reader.text(value)?;
    if text.len() > 63 || !is_dns_label(text) {
        reader.report_problem(
            value,
            "not_a_name",
            "expected 1 to 63 lower case letters, digits and inner hyphens",
        );
        return None;
    }
    Some(text)
}

/// Reads the name of a workload or Secret: labels separated by dots.
pub(super) fn read_object_name<'n>(reader: &mut Reader, value: &YamlValue<'n>) -> Option<&'n str> {
    let text = reader.text(value)?;
    if text.len() > 253 || !text.split('.').all(is_dns_label) {
        reader.report_problem(
            value,
            "not_a_name",
            "expected lower case letters, digits, inner hyphens and inner dots",
        );
        return None;
    }
    Some(text)
}

pub(super) fn is_dns_label(text: &str) -> bool {
    let has_valid_bytes = text
        .bytes()
        .all(|b| b.is_ascii_lowercase() || b.is_ascii_digit() || b == b'-');
    !text.is_empty() && has_valid_bytes && !text.starts_with('-') && !text.ends_with('-')
}
