//! Refuses a file with far too many entries before they are read, because each could need a search for a suggestion.

use document::{Node, Problem, Reader, Root, YamlValue};

#[cfg(test)]
mod tests;

/// Maximum number of entries of a list or map: as many as a contest can have tallies.
const MAX_ENTRIES: usize = 32;
/// Keys of a field that have more entries, and limits of their own.
const LONG_KEYS: [&str; 3] = ["values", "removed", "renamed"];
/// Depth of the deepest list or map of a valid file, `routes.queues[0].where`.
const MAX_DEPTH: usize = 4;

/// Fails at the first list or map with too many entries.
pub(super) fn check_sizes(root: &Root) -> Result<(), Vec<Problem>> {
    let mut reader = Reader::default();
    match check_value(&mut reader, &YamlValue::root(root), 0) {
        Some(()) => Ok(()),
        None => Err(reader.into_problems()),
    }
}

fn check_value(reader: &mut Reader, at: &YamlValue<'_>, depth: usize) -> Option<()> {
    let entries = match at.node {
        Node::List(items) if depth <= MAX_DEPTH => items.len(),
        Node::Map(entries) if depth <= MAX_DEPTH => entries.len(),
        _ => return Some(()),
    };
    if entries > MAX_ENTRIES {
        let message = format!("expected at most {MAX_ENTRIES} entries here, found {entries}");
        reader.report_problem(at, "out_of_range", message);
        return None;
    }

    if let Node::List(_) = at.node {
        for item in reader.list(at)? {
            check_value(reader, &item, depth + 1)?;
        }
        return Some(());
    }

    let is_field = depth == 2 && at.path.starts_with("fields.");
    let is_tally = depth == 2 && at.path.starts_with("tallies.");
    for (key, value) in reader.open_map(at)?.iter() {
        let has_own_limit = (is_field && LONG_KEYS.contains(key)) || (is_tally && *key == "points");
        if !has_own_limit {
            check_value(reader, value, depth + 1)?;
        }
    }
    Some(())
}
