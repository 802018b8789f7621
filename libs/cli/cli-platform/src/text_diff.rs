//! Unified diffs for people: a few lines around each change, and of a long line only the part that differs.

use std::{ops::Range, time::Duration};

use similar::TextDiff;

#[cfg(test)]
mod tests;

/// Number of unchanged lines around each change.
const CONTEXT: usize = 3;
/// Maximum length of a printed line in characters. Dashboards and certificates have lines of many thousands.
const MAX_LINE_LENGTH: usize = 200;
/// Number of unchanged characters on each side of a change within a long line.
const CONTEXT_IN_LINE: usize = 50;
/// Time limit, after which the diff may be coarser.
const TIMEOUT: Duration = Duration::from_secs(2);

/// Returns the unified diff of two texts, empty if they are equal. `header` holds their names.
pub fn format_diff(old: &str, new: &str, header: Option<(&str, &str)>) -> String {
    let diff = TextDiff::configure().timeout(TIMEOUT).diff_lines(old, new);
    let mut unified = diff.unified_diff();
    unified.context_radius(CONTEXT);
    match header {
        Some((old, new)) => unified.header(old, new).to_string(),
        None => unified.missing_newline_hint(false).to_string(),
    }
}

/// Shortens long lines of a unified diff. A removed line and its replacement show the same part.
pub fn shorten_lines(diff: &str) -> Vec<String> {
    let mut shown = Vec::new();
    let mut change = ChangedLines::default();
    for line in diff.lines() {
        if line.starts_with('+') {
            change.added.push(line);
            continue;
        }
        if !line.starts_with('-') || !change.added.is_empty() {
            change.show(&mut shown);
        }
        if line.starts_with('-') {
            change.removed.push(line);
        } else {
            shown.push(cut_line(line, 0..MAX_LINE_LENGTH));
        }
    }
    change.show(&mut shown);
    shown
}

/// Removed lines and their replacements.
#[derive(Default)]
struct ChangedLines<'d> {
    removed: Vec<&'d str>,
    added: Vec<&'d str>,
}

impl ChangedLines<'_> {
    /// Moves the lines to `shown`.
    fn show(&mut self, shown: &mut Vec<String>) {
        let pairs = self.removed.len().min(self.added.len());
        let mut old = Vec::new();
        let mut new = Vec::new();
        for (removed, added) in self.removed.iter().zip(&self.added) {
            let (of_removed, of_added) = differing_ranges(removed, added);
            old.push(cut_line(removed, of_removed));
            new.push(cut_line(added, of_added));
        }

        old.extend(
            self.removed
                .drain(..)
                .skip(pairs)
                .map(|line| cut_line(line, 0..MAX_LINE_LENGTH)),
        );
        new.extend(
            self.added
                .drain(..)
                .skip(pairs)
                .map(|line| cut_line(line, 0..MAX_LINE_LENGTH)),
        );

        shown.extend(old.into_iter().chain(new));
    }
}

/// Returns the range of characters in which each line differs from the other, with some context on both sides.
fn differing_ranges(old: &str, new: &str) -> (Range<usize>, Range<usize>) {
    // The first character is the sign of the diff.
    let before = old
        .chars()
        .zip(new.chars())
        .skip(1)
        .take_while(|(a, b)| a == b)
        .count()
        + 1;

    let old_length = old.chars().count();
    let new_length = new.chars().count();
    let rest = old_length.min(new_length) - before;
    let after = old
        .chars()
        .rev()
        .zip(new.chars().rev())
        .take(rest)
        .take_while(|(a, b)| a == b)
        .count();

    let start = before.saturating_sub(CONTEXT_IN_LINE);
    (
        start..old_length - after + CONTEXT_IN_LINE,
        start..new_length - after + CONTEXT_IN_LINE,
    )
}

/// Returns the given part of a long line with the sign of the diff, or the whole of a short line.
fn cut_line(line: &str, part: Range<usize>) -> String {
    let length = line.chars().count();
    if length <= MAX_LINE_LENGTH {
        return line.to_owned();
    }
    let start = part.start.max(1);
    let end = part.end.min(start + MAX_LINE_LENGTH).min(length);
    let mut shown = line.chars().take(1).collect::<String>();
    shown.push_str(if start > 1 { "…" } else { "" });
    shown.extend(line.chars().skip(start).take(end - start));
    if end < length {
        shown.push_str(&format!("… ({} more characters)", length - end));
    }
    shown
}
