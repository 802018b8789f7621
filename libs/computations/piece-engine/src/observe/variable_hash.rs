//! Hashes the values of variables, so that records can compare them without containing them.

use std::ffi::OsStr;

use pieces::hash_value;

use super::places::Places;

/// Random bytes in each hash of a value, so that no prepared table reveals it, and no two runs show equal values.
pub(crate) type VariableKey = [u8; 16];

/// Returns a hash of a value that a move of the project keeps.
pub(super) fn hash_variable(key: VariableKey, value: &OsStr, places: &Places) -> u64 {
    hash_value(&(key, places.remove_working_folder(value.as_encoded_bytes())))
}
