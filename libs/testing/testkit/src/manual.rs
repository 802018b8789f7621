//! Pages of the manual and other files that tests generate, and names that stored data relies on.

use std::{collections::BTreeSet, env, fs};

use crate::workspace;

/// Compares a generated page with the one in the repository; with `BLESS=1` writes it.
///
/// # Panics
/// If the page is out of date.
pub fn check_page(path: &str, generated: &str) {
    check_file(path, generated.as_bytes());
}

/// Compares a generated file with the one in the repository; with `BLESS=1` writes it.
///
/// # Panics
/// If the file is out of date.
pub fn check_file(path: &str, generated: &[u8]) {
    let path = workspace().join(path);
    if env::var_os("BLESS").is_some() {
        fs::create_dir_all(path.parent().expect("generated files are in a folder"))
            .expect("the folder is writable");
        fs::write(&path, generated).expect("the folder is writable");
    }
    let written = fs::read(&path).unwrap_or_default();
    assert!(
        written == generated,
        "{} is out of date: run this test with BLESS=1 and read the difference",
        path.display()
    );
}

/// Checks that every name that was ever stored is still there. `path` lists them, one per line; with `BLESS=1` new
/// names are added, and none is ever removed.
///
/// # Panics
/// If a listed name is gone, or a new one is not listed.
pub fn check_names(path: &str, names: &BTreeSet<String>) {
    let path = workspace().join(path);
    let listed = fs::read_to_string(&path).unwrap_or_default();
    let mut listed: BTreeSet<String> = listed.lines().map(str::to_owned).collect();

    let gone = listed.difference(names).collect::<Vec<_>>();
    assert!(
        gone.is_empty(),
        "stored data has these names, which must keep working: {gone:#?}"
    );

    if env::var_os("BLESS").is_some() {
        listed.extend(names.iter().cloned());
        let text: String = listed.iter().map(|name| format!("{name}\n")).collect();
        fs::write(&path, text).expect("the folder is writable");
    }

    let new = names.difference(&listed).collect::<Vec<_>>();
    assert!(
        new.is_empty(),
        "run this test with BLESS=1: {} lacks {new:#?}",
        path.display()
    );
}

/// Escapes text for a cell of a Markdown table. Code between backticks shows `<` as it is.
pub fn cell(text: &str) -> String {
    let line = text
        .split_whitespace()
        .collect::<Vec<_>>()
        .join(" ")
        .replace('|', "\\|");
    let parts = line.split('`').enumerate();
    let escaped = parts.map(|(n, part)| {
        if n % 2 == 0 {
            part.replace('<', "&lt;")
        } else {
            part.to_owned()
        }
    });
    escaped.collect::<Vec<_>>().join("`")
}
