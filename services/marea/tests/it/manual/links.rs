//! Links and pictures in the README and the manual.

use std::{fs, path::PathBuf};

fn list_pages() -> Vec<PathBuf> {
    let mut pages = vec![testkit::workspace().join("README.md")];
    let mut folders = vec![testkit::workspace().join("docs")];

    while let Some(folder) = folders.pop() {
        for entry in fs::read_dir(folder).expect("a folder") {
            let path = entry.expect("an entry").path();
            if path.is_dir() {
                folders.push(path);
            } else if path.extension().is_some_and(|extension| extension == "md") {
                pages.push(path);
            }
        }
    }
    pages
}

#[test]
fn every_link_and_picture_leads_to_a_file() {
    let mut checked = 0;
    let mut missing = vec![];

    for page in list_pages() {
        let text = fs::read_to_string(&page).unwrap();
        for link in text.split("](").skip(1) {
            let target = link.split([')', '#', ' ']).next().unwrap_or_default();
            if target.is_empty() || target.contains(':') {
                continue;
            }

            checked += 1;
            if !page.with_file_name(target).exists() {
                missing.push(format!("{}: {target}", page.display()));
            }
        }
    }

    assert!(checked > 100, "only {checked} links were found");
    assert!(missing.is_empty(), "{missing:#?}");
}
