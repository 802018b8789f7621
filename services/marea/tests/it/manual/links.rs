//! Links and pictures in the manual, and the pages that messages, alerts and comments name.

use std::{
    fs,
    path::{Path, PathBuf},
};

/// Folders with downloads, builds, or the files of earlier versions.
const SKIPPED_FOLDERS: [&str; 5] = ["target", "node_modules", "released", "dist", "__pycache__"];

/// Returns the repository's text files with their content.
fn read_files() -> Vec<(PathBuf, String)> {
    let mut files = vec![];
    let mut folders = vec![
        testkit::workspace().join(".ci"),
        testkit::workspace().join(".github"),
    ];
    folders.push(testkit::workspace().to_path_buf());

    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder).expect("a folder") {
            let entry = entry.expect("an entry");
            let name = entry.file_name().to_string_lossy().into_owned();
            if name.starts_with('.') || SKIPPED_FOLDERS.contains(&name.as_str()) {
                continue;
            }

            if entry.file_type().expect("a type").is_dir() {
                folders.push(entry.path());
            } else if let Ok(text) = fs::read_to_string(entry.path()) {
                files.push((entry.path(), text));
            }
        }
    }
    files
}

/// Returns true if the file exists, and has a heading with this anchor, as GitHub derives it.
fn has_target(file: &Path, anchor: &str) -> bool {
    if anchor.is_empty() {
        return file.exists();
    }

    let page = fs::read_to_string(file).unwrap_or_default();
    let prose = page.split("\n```").step_by(2).flat_map(str::lines);
    prose.filter(|line| line.starts_with('#')).any(|heading| {
        let title = heading
            .trim_start_matches('#')
            .trim()
            .to_lowercase()
            .replace(' ', "-");
        title
            .chars()
            .filter(|c| c.is_alphanumeric() || "-_".contains(*c))
            .eq(anchor.chars())
    })
}

#[test]
fn every_link_and_picture_leads_to_a_file_and_its_heading() {
    let mut checked = 0;
    let mut missing = vec![];

    for (page, text) in read_files()
        .iter()
        .filter(|(path, _)| path.extension().is_some_and(|end| end == "md"))
    {
        for link in text.split("](").skip(1) {
            let link = link.split([')', ' ']).next().unwrap_or_default();
            let (path, anchor) = link.split_once('#').unwrap_or((link, ""));
            if path.contains(':') {
                continue;
            }

            checked += 1;
            let file = if path.is_empty() {
                page.clone()
            } else {
                page.with_file_name(path)
            };
            if !has_target(&file, anchor) {
                missing.push(format!("{}: {link}", page.display()));
            }
        }
    }

    assert!(checked > 100, "only {checked} links were found");
    assert!(missing.is_empty(), "{missing:#?}");
}

#[test]
fn every_page_that_a_message_an_alert_or_a_comment_names_exists() {
    let mut checked = 0;
    let mut missing = vec![];

    for (file, text) in read_files() {
        for word in text.split(|c: char| !c.is_alphanumeric() && !"-_/.#".contains(c)) {
            let word = word.trim_end_matches('.');
            let (path, anchor) = word.split_once('#').unwrap_or((word, ""));
            if !path.starts_with("docs/") || !path.ends_with(".md") {
                continue;
            }

            checked += 1;
            if !has_target(&testkit::workspace().join(path), anchor) {
                missing.push(format!("{}: {word}", file.display()));
            }
        }
    }

    assert!(checked > 100, "only {checked} pages are named");
    assert!(missing.is_empty(), "{missing:#?}");
}
