//! Suggestions for misspelled words.

/// Returns the word from `table` that is nearest to a misspelled word. Allows one edit per three letters, but at least
/// one and at most three.
pub fn find_nearest<'t>(word: &str, table: impl IntoIterator<Item = &'t str>) -> Option<&'t str> {
    let lower = word.to_ascii_lowercase();
    let max_edits = (word.len() / 3).clamp(1, 3);
    let candidates = table
        .into_iter()
        .filter(|known| lower.len().abs_diff(known.len()) <= max_edits)
        .map(|known| {
            (
                strsim::osa_distance(&lower, &known.to_ascii_lowercase()),
                known,
            )
        });
    candidates
        .filter(|(edits, _)| *edits <= max_edits)
        .min()
        .map(|(_, known)| known)
}

/// Returns `; did you mean …?` with the nearest word from `table`, or an empty text if none is near.
pub fn format_suggestion<'t>(word: &str, table: impl IntoIterator<Item = &'t str>) -> String {
    find_nearest(word, table)
        .map(|near| format!("; did you mean `{near}`?"))
        .unwrap_or_default()
}
