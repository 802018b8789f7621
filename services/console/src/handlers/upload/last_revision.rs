//! Manifests and options of a task's last revision, with which the form for the next one begins.

use std::time::Duration;

use client::RevisionOptions;
use jiff::Timestamp;
use task_model::{SourceFile, api::FileOptions};

#[cfg(test)]
mod tests;

/// Maximum length of the text in bytes. Even random text of this length has less than 100 KB when compressed.
const MAX_BYTES: usize = 60_000;

/// Returns the options with which the next revision behaves like the last one. `delete_at` is the task's expiry.
pub fn repeat_options(
    last: &FileOptions,
    delete_at: Option<Timestamp>,
    now: Timestamp,
) -> RevisionOptions {
    let format = |seconds: u32| document::duration::format(Duration::from_secs(seconds.into()));
    // Only the task knows whether it expires: a revert keeps its expiry, and a promotion names no lifetime.
    let left = delete_at.map(|time| {
        u32::try_from(now.duration_until(time).as_secs())
            .unwrap_or(0)
            .max(1)
    });

    RevisionOptions {
        namespace: (!last.namespace.is_empty()).then(|| last.namespace.clone()),
        delete_after: left.map(|left| format(last.delete_after_seconds.unwrap_or(left))),
        ready_deadline: Some(format(last.ready_deadline_seconds)),
        stable_for: last.stable_for_seconds.map(format),
        on_failure: Some(last.on_failure),
        ..RevisionOptions::default()
    }
}

/// Returns files as one text. Returns `None` if they are too long, or contain a Secret, whose values are not shown.
pub fn join_shown_files(files: &[SourceFile]) -> Option<String> {
    Some(join_files(files))
        .filter(|text| text.len() <= MAX_BYTES && !text.contains(manifests::REDACTED))
}

fn join_files(files: &[SourceFile]) -> String {
    let mut text = String::new();
    for file in files {
        if !text.is_empty() && !file.content.starts_with("---") {
            text.push_str("---\n");
        }
        text.push_str(&file.content);
        if !text.ends_with('\n') {
            text.push('\n');
        }
    }
    text
}

/// Returns true if texts differ only in their line breaks, which a browser changes.
pub fn is_same_text(last: &str, sent: &str) -> bool {
    last.trim().lines().eq(sent.trim().lines())
}
