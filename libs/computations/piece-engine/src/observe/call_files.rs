//! Finds the files that a value of one piece leads to, and that simultaneous pieces read too, such as that of a control
//! sample.
//!
//! Only the files that Python opens are counted, so this misses a file that compiled code reads for other pieces.

use std::collections::HashMap;

use pieces::RawText;

use super::{companions::Companions, places::Places, value_paths::ValueTexts};
use crate::execute::CallFiles;

/// Returns the files that the call has opened for other pieces than those that lead to them. None of its pieces leads
/// to such a file, or a batch has opened it more often than another one with the same extension.
pub(super) fn list_shared_files(call: &CallFiles, places: &Places) -> Vec<RawText> {
    if call.listing.is_empty() {
        return vec![];
    }

    let pieces = Companions::new(
        call.pieces
            .iter()
            .map(|piece| ValueTexts::new(piece, places))
            .collect(),
    );
    let (own, foreign): (Vec<_>, Vec<_>) = call
        .listing
        .split(|byte| *byte == 0)
        .filter_map(|entry| {
            let (count, path) = entry.split_at(memchr::memchr(b' ', entry)?);
            let count: u64 = std::str::from_utf8(count).ok()?.parse().ok()?;
            Some((places.shorten(RawText(path[1..].to_vec()).as_path()), count))
        })
        .partition(|(path, _)| {
            pieces
                .list_candidates(&path.0)
                .into_iter()
                .any(|at| pieces.texts[at].find_form(&path.0).is_some())
        });

    let mut fewest = HashMap::new();
    for (path, count) in &own {
        let least = fewest.entry(path.as_path().extension()).or_insert(*count);
        *least = (*least).min(*count);
    }

    let is_batch = call.pieces.len() > 1;
    let repeated = own
        .iter()
        .filter(|(path, count)| is_batch && *count > fewest[&path.as_path().extension()]);
    repeated
        .chain(&foreign)
        .map(|(path, _)| path.clone())
        .collect()
}
