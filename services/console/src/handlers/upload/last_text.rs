//! Manifests of a task's last revision, with which the form for the next one begins.

use client::Client;
use task_model::SourceFile;

#[cfg(test)]
mod tests;

/// Maximum length of the text in bytes. Even random text of this length has less than 100 KB when compressed.
const MAX_BYTES: usize = 60_000;

/// Returns the files of the last revision as one text. Returns `None` if they are too long, contain a Secret, whose
/// values are not shown, or cannot be read.
pub async fn read_last_text(client: &Client, task: &str) -> Option<String> {
    let files = client.get_sources(task, None).await.ok()?;
    Some(join_files(&files))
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
