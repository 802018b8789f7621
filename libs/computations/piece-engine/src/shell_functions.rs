//! The functions that bash has exported to Marea with `export -f`, as it does for GNU parallel.

use std::collections::BTreeMap;

use pieces::{RawText, hash_value};

/// Beginning of the name of the variable that has a function.
pub(crate) const FUNCTION_PREFIX: &str = "BASH_FUNC_";

/// Returns the name of the variable of each function, and its text.
fn list_exported() -> impl Iterator<Item = (String, RawText)> {
    std::env::vars_os().filter_map(|(name, text)| {
        let name = name
            .into_string()
            .ok()
            .filter(|name| name.starts_with(FUNCTION_PREFIX))?;
        Some((name, text.into()))
    })
}

/// Returns a hash of each function, by the name of its variable.
pub(crate) fn hash_exported() -> BTreeMap<String, u64> {
    list_exported()
        .map(|(variable, text)| (variable, hash_value(&text)))
        .collect()
}

/// Returns the text of each function, by its name.
pub(crate) fn read_exported() -> BTreeMap<String, Vec<u8>> {
    list_exported()
        .filter_map(|(variable, text)| Some((name_function(&variable)?.to_owned(), text.0)))
        .collect()
}

/// Returns the name of the function in a variable; `None` for any other variable.
pub(crate) fn name_function(variable: &str) -> Option<&str> {
    // Apple's bash ends the name with `()`.
    variable
        .strip_prefix(FUNCTION_PREFIX)
        .map(|name| name.trim_end_matches(['%', '(', ')']))
}

/// Returns the first exported function for whose name `is_wanted` returns true.
pub(crate) fn find_exported(is_wanted: impl Fn(&str) -> bool) -> Option<String> {
    hash_exported()
        .keys()
        .filter_map(|variable| name_function(variable))
        .find(|name| !name.is_empty() && is_wanted(name))
        .map(str::to_owned)
}
