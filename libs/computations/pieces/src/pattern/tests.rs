use std::{collections::BTreeSet, fs, os::unix::fs::symlink, path::Path, process::Command};

use super::{PatternMatch, visit_matches};

fn create_tree() -> tempfile::TempDir {
    let root = tempfile::tempdir().expect("a folder");
    let files = "e/a.txt e/B.txt e/é.txt e/01.txt e/2.txt e/[x.txt e/.h.txt e/sub/c.txt e/sub/.d.txt e/.git/f.txt \
                 o/g.txt o/deep/i.txt e/a-b.csv";
    for path in files.split(' ').map(|path| root.path().join(path)) {
        fs::create_dir_all(path.parent().expect("in a folder"))
            .and_then(|()| fs::write(&path, ""))
            .expect("written");
    }
    symlink("../o", root.path().join("e/more")).expect("linked");
    symlink("../gone", root.path().join("e/broken.txt")).expect("linked");
    root
}

/// Returns the paths that a pattern finds, and those that it leaves out.
fn search(root: &Path, pattern: &str) -> (BTreeSet<String>, BTreeSet<String>) {
    let mut found = BTreeSet::new();
    let mut left_out = BTreeSet::new();
    let show = |path: &Path| {
        path.strip_prefix(root)
            .expect("below")
            .display()
            .to_string()
    };
    let mut visit = |item| {
        match item {
            PatternMatch::Found(path) => found.insert(show(&path)),
            PatternMatch::LeftOut(path) | PatternMatch::Missing(path) => {
                left_out.insert(show(&path))
            }
        };
        Ok(())
    };
    visit_matches(
        root.join(pattern).as_os_str().as_encoded_bytes(),
        &|_| false,
        &mut visit,
    )
    .expect("searched");
    (found, left_out)
}

#[test]
fn a_pattern_matches_what_bash_matches() {
    if !Command::new("bash")
        .args(["-c", "shopt -s globstar"])
        .output()
        .expect("bash runs")
        .status
        .success()
    {
        return testkit_base::programs::report_skipped("needs bash 4 or later");
    }
    let root = create_tree();
    let patterns = "e/*.txt e/?.txt e/.*.txt e/*/.*.txt e/.*/* */*/*.txt e/[ab].txt e/[!a].txt e/[^a].txt e/[[:upper:]]* \
                    e/[[:digit:]a]*.txt e/[x* e/\\[* e/a[-_]b.* e/{a,B}.txt e/{01..01}.txt e/{1..3}*.txt e/*/ \
                    {e,o}/{*.csv,{g,z}*} e/**.txt o/**/*.txt e/sub/**/*.txt e/../o/*.txt e/*/c.txt";
    for pattern in patterns.split_whitespace() {
        let text = format!("shopt -s nullglob globstar; printf '%s\\n' {pattern}");
        let mut bash = Command::new("bash");
        let printed = bash
            .args(["-c", &text])
            .env("LC_ALL", "C.UTF-8")
            .current_dir(root.path())
            .output();
        let printed = String::from_utf8(printed.expect("bash runs").stdout).expect("UTF-8");
        // Before version 5.2, `.*` also matches `.` and `..`.
        let paths = printed.lines().filter(|line| {
            !line.contains("/./") && (pattern.contains("..") || !line.contains(".."))
        });
        let expected: BTreeSet<String> = paths
            .map(|line| line.trim_end_matches('/').to_owned())
            .collect();
        assert_eq!(search(root.path(), pattern).0, expected, "{pattern}");
    }
}

#[test]
fn a_pattern_names_what_it_leaves_out() {
    let root = create_tree();
    let (found, left_out) = search(root.path(), "e/**/*.txt");
    assert!(
        found.contains("e/more/g.txt") && found.contains("e/sub/c.txt"),
        "{found:?}"
    );
    assert_eq!(
        Vec::from_iter(left_out),
        [
            "e/.git",
            "e/.h.txt",
            "e/broken.txt",
            "e/more/deep",
            "e/sub/.d.txt"
        ]
    );
    assert_eq!(
        Vec::from_iter(search(root.path(), "e/{a,z}.txt").1),
        ["e/z.txt"]
    );
}
