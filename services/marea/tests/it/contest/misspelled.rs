//! Misspelled names of contests, against `marea up` with the sample contests.

use std::fs;

use crate::program::Up;

#[test]
fn every_command_suggests_the_contest_that_a_misspelled_name_means() {
    let dir = tempfile::tempdir().expect("a folder");
    let up = Up::start(&dir.path().join("marea"), &["--ephemeral"]);
    let file = dir.path().join("bnads.ndjson");
    fs::write(&file, "{\"name\":\"A\"}\n").expect("written");
    let path = file.display().to_string();
    let path = path.as_str();
    for command in [
        &["contest", "show", "bnads"][..],
        &["contest", "open", "bnads"],
        &["contest", "close", "bnads"],
        &["contest", "standings", "bnads"],
        &["contest", "standings", "bnads", "--tally", "bands"],
        &["contest", "dashboard", "bnads"],
        &["contest", "log", "bnads"],
        &["contest", "audit", "bnads"],
        &["contest", "verify", "bnads"],
        &["contest", "rebuild", "bnads"],
        &["contest", "export", "bnads"],
        &["vote", "bnads", "name=A"],
        &["cast", path, "--contest", "bnads"],
    ] {
        let ran = up.run(command);
        assert_eq!(ran.code, 1, "{command:?}: {}", ran.err);
        assert!(
            ran.err.contains("error: there is no contest `bnads`\n"),
            "{command:?}: {}",
            ran.err
        );
        assert!(
            ran.err
                .contains("hint: did you mean `bands`? List contests with `"),
            "{command:?}: {}",
            ran.err
        );
    }
    let ran = up.run(&["cast", path]);
    assert!(
        ran.err
            .contains("taken from the file's; did you mean `--contest bands`?"),
        "{}",
        ran.err
    );
    for command in [
        ["contest", "show", "elections"],
        ["vote", "elections", "name=A"],
    ] {
        let ran = up.run(&command);
        assert!(
            ran.code == 1 && ran.err.contains("hint: list them with `"),
            "{command:?}: {}",
            ran.err
        );
    }
}
