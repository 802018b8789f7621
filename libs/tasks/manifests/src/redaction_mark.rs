//! The mark that replaces a secret value, and a key that may contain one.

/// Replacement for a hidden value.
pub const REDACTED: &str = "[redacted]";

/// Returns a key, or [`REDACTED`] if the key may contain a secret value. In `{password:VALUE}`, which lacks a space,
/// the value is part of the key.
pub(crate) fn redact_key(key: &str) -> &str {
    let valid = key
        .bytes()
        .all(|b| b.is_ascii_alphanumeric() || b"-._/".contains(&b));
    if valid { key } else { REDACTED }
}
