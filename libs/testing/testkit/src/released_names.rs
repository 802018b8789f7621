//! Compares the names that users' programs rely on with those of the last release.

use std::{collections::BTreeSet, env, fs, path::Path};

use testkit_base::released::{LAST_RELEASE, locate_version};

use crate::workspace;

/// A line of `breaks.txt`.
struct Break<'a> {
    old: &'a str,
    /// Empty if the names are removed.
    new: &'a str,
    announcement: &'a str,
}

impl Break<'_> {
    /// Returns the rest of a name, if the name begins with the words of this break.
    fn strip_from<'n>(&self, name: &'n str) -> Option<&'n str> {
        let rest = name.strip_prefix(self.old)?;
        (rest.is_empty() || rest.starts_with([' ', '.', '['])).then_some(rest)
    }
}

/// Checks that every name in a list of the last release is still there, apart from the intended breaks. With
/// `RELEASE=1`, writes the list first.
///
/// # Panics
/// If another name is gone, or a break is not real or not in the changelog.
pub fn check_released_names(list: &str, names: &BTreeSet<String>) {
    let path = locate_version(LAST_RELEASE).join(format!("names/{list}.txt"));
    if env::var_os("RELEASE").is_some() {
        let text: String = names.iter().map(|name| format!("{name}\n")).collect();
        fs::write(&path, text).expect("the folder is writable");
    }

    let released = read(&path);
    let breaks = read(&locate_version("breaks.txt"));
    let changelog = read(&workspace().join("CHANGELOG.md"));
    let problems = find_problems(&released, names, &parse_breaks(&breaks, list), &changelog);
    assert!(problems.is_empty(), "{}: {problems:#?}", path.display());
}

fn read(path: &Path) -> String {
    fs::read_to_string(path).unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

fn parse_breaks<'a>(text: &'a str, list: &str) -> Vec<Break<'a>> {
    let mut breaks = vec![];
    for line in text.lines().filter(|line| !line.starts_with('#')) {
        let columns: Vec<_> = line.split('|').map(str::trim).collect();
        let [its_list, old, new, announcement] = columns[..] else {
            panic!("expected four columns: {line}")
        };
        assert!(
            !announcement.is_empty(),
            "expected words of the changelog: {line}"
        );

        if its_list == list {
            breaks.push(Break {
                old,
                new,
                announcement,
            });
        }
    }

    breaks
}

fn find_problems(
    released: &str,
    names: &BTreeSet<String>,
    breaks: &[Break<'_>],
    changelog: &str,
) -> Vec<String> {
    let mut problems = vec![];
    let gone: Vec<_> = released
        .lines()
        .filter(|name| !names.contains(*name))
        .collect();

    for name in &gone {
        match breaks
            .iter()
            .find_map(|one| Some((one.new, one.strip_from(name)?)))
        {
            Some(("", _)) => {}
            Some((new, rest)) if names.contains(&format!("{new}{rest}")) => {}
            _ => problems.push(format!(
                "users rely on `{name}`; keep it, or list it in breaks.txt"
            )),
        }
    }

    let newest = changelog
        .split("\n## ")
        .nth(1)
        .unwrap_or_default()
        .split_whitespace()
        .collect::<Vec<_>>()
        .join(" ");
    for one in breaks {
        if !gone.iter().any(|name| one.strip_from(name).is_some()) {
            problems.push(format!(
                "`{}` is not gone; remove it from breaks.txt",
                one.old
            ));
        }
        if !newest.contains(one.announcement) {
            problems.push(format!(
                "the newest section of the changelog lacks {}",
                one.announcement
            ));
        }
    }
    problems
}

#[cfg(test)]
mod tests;
