//! Suggestions for misspelled words.

/// Returns the word from `table` that is nearest to a misspelled word. Allows one edit per three letters, but at least
/// one and at most three.
pub fn find_nearest<'t>(word: &str, table: impl IntoIterator<Item = &'t str>) -> Option<&'t str> {
    let lower = word.to_ascii_lowercase();
    let max_edits = (word.len() / 3).clamp(1, 3);
    let has_similar_length = |known: &&str| lower.len().abs_diff(known.len()) <= max_edits;
    let with_edits = |known: &'t str| {
        (
            strsim::osa_distance(&lower, &known.to_ascii_lowercase()),
            known,
        )
    };
    let candidates = table.into_iter().filter(has_similar_length).map(with_edits);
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
