//! Everything that a command names counts for reuse, also where it is not observed, and nothing else repeats a piece.

use std::{
    fs,
    os::unix::fs::{PermissionsExt as _, symlink},
};

use testkit_base::{
    require_linux,
    user::{Ran, User, assert_reports, ok},
};

use crate::PROGRAM;

/// Runs a text for the pieces `a` and `b`, with the folder `bin` in `PATH`.
fn run_text(user: &User, options: &str, text: &str) -> Ran {
    user.write("ids", "a\nb\n");
    let mut command = user.prepare(&format!("run r --lines ids {options} --shell"), &[text]);
    let path = format!(
        "{}:{}",
        user.locate("bin").display(),
        std::env::var("PATH").expect("set")
    );
    command
        .env("PATH", path)
        .env("DATA", "data")
        .env("HOME", user.locate("."))
        .env("PYTHONDONTWRITEBYTECODE", "1");
    command.output().expect("started").into()
}

/// Asserts that an edit of `file`, whose `content` has the word `old`, repeats the pieces except for `reused`.
#[track_caller]
fn assert_follows(text: &str, others: &[(&str, &str)], file: &str, content: &str, reused: u32) {
    for options in ["", "--no-observe"] {
        let user = User::new(PROGRAM);
        others
            .iter()
            .chain([&(file, content)])
            .for_each(|(path, content)| user.write_program(path, content));
        assert!(
            ok(run_text(&user, options, text)).contains("old"),
            "{options} {text}"
        );
        let ran = run_text(&user, options, text);
        assert_eq!(
            crate::count_remarks(&ran),
            1,
            "{options} {text}: {}",
            ran.err
        );
        assert_reports(&ran, 0, &["2 reused"]);
        user.write(file, content.replace("old", "new"));
        let ran = run_text(&user, options, text);
        assert!(ran.out.contains("new"), "{options} {text}: {}", ran.out);
        assert_reports(&ran, 0, &["changed", &format!(", {reused} reused")]);
    }
}

#[test]
fn a_path_that_is_built_from_a_piece_repeats_only_that_piece() {
    let texts = [
        "cat data/{}/x.txt",
        "cat < \"$DATA/{}/x.txt\"",
        "cat ~/data/{}/*.txt",
        "grep -r . data/{}",
        "cd data/{} && cat x.txt",
        "f=data/{}; cat ${f}/x.txt",
        "dd status=none if=data/{}/x.txt",
        "sh -c 'cat data/$1/x.txt' _ {}",
        "echo \"$(cat data/{}/x.txt)\"",
        "sort <(cat data/{}/x.txt)",
        "cd data/{} && grep -rh '[a-z]'",
        "cd data; true; cd - >/dev/null; cat data/{}/x.txt",
        "pushd data >/dev/null; popd >/dev/null; cat data/{}/x.txt",
        "top=$PWD; cd data; cat $top/data/{}/x.txt",
        "files='ids data/{}/*.txt'; cat $files",
        "f={}; cat <<END\n$(cat data/$f/x.txt)\nEND",
    ];
    for text in texts {
        assert_follows(text, &[("data/b/x.txt", "b\n")], "data/a/x.txt", "old\n", 1);
    }
}

#[test]
fn files_folders_and_programs_of_all_pieces_repeat_everything() {
    for text in [
        "cat model/deep/w; : {}",
        "grep -r . ./model/; : {}",
        "cat model/*/w; : {}",
        "awk 'BEGIN { getline x < \"model/deep/w\"; print x }' {}",
    ] {
        assert_follows(text, &[], "model/deep/w", "old\n", 0);
    }
    let texts = [
        "echo {} | tool",
        if cfg!(target_os = "linux") {
            "nice timeout 600 tool {}"
        } else {
            "nice tool {}"
        },
        "X=1 env Y=2 tool {}",
        "echo {} | xargs tool",
        "~/bin/tool {}",
        "$PWD/bin/../bin/tool {}",
        "if true; then (cd bin; ./tool {}); fi",
        "./wrap {}",
        "chmod +x bin/tool; bin/tool {}",
    ];
    for text in texts {
        assert_follows(
            text,
            &[("wrap", "#!/bin/sh\nexec tool \"$@\"\n")],
            "bin/tool",
            "#!/bin/sh\necho old\n",
            0,
        );
    }
}

#[test]
fn a_folder_counts_with_the_files_behind_a_link_to_its_parent() {
    let user = User::new(PROGRAM);
    user.write("project/code/a", "a\n");
    user.write("project/settings", "old\n");
    symlink("..", user.locate("project/code/up")).expect("linked");

    let run = || {
        ok(run_text(
            &user,
            "--no-observe",
            "grep -Rhs . project/code; : {}",
        ))
    };
    assert!(run().contains("old"));
    user.write("project/settings", "new\n");
    assert!(run().contains("new"));
}

#[test]
fn source_files_count_with_those_that_they_load() {
    let python = [
        (
            "src/fit.py",
            "#!/usr/bin/env python3\nfrom lib import model\nprint(model.WORD)",
        ),
        ("src/lib/__init__.py", ""),
        (
            "src/lib/__main__.py",
            "from .model import WORD; print(WORD)",
        ),
        ("src/lib/model.py", "from .words import WORD"),
    ];
    for text in [
        "python3 -u src/fit.py",
        "src/fit.py",
        "PYTHONPATH=src python3 -m lib",
        "cd src; python3 -c 'import fit'",
        "cd src/lib; PYTHONPATH=.. python3 - {} <<'END'\nimport fit\nEND",
    ] {
        assert_follows(text, &python, "src/lib/words.py", "WORD = 'old'", 0);
    }
    let shell = [
        (
            "src/run.sh",
            "#!/bin/sh\n. \"$(dirname \"$0\")/first.sh\"\necho $WORD",
        ),
        ("src/first.sh", ". ./words.sh"),
    ];
    for text in [
        "src/run.sh",
        "sh src/run.sh",
        "source src/first.sh; printenv WORD; :",
    ] {
        assert_follows(text, &shell, "words.sh", "export WORD=old", 0);
    }
    let parts = [(
        "run.sh",
        "for part in lib/*.sh; do . \"$part\"; done\necho $WORD",
    )];
    assert_follows("./run.sh {}", &parts, "lib/words.sh", "WORD=old", 0);
    // R is not installed for the tests, so a stand-in prints the file that it would load.
    let r = [
        ("bin/Rscript", "#!/bin/sh\nhead R/wo*"),
        ("fit.R", "source('R/util.R')"),
        ("R/util.R", "source(\"R/words.R\")"),
    ];
    assert_follows("Rscript fit.R", &r, "R/words.R", "old", 0);
}

#[test]
fn a_variable_that_the_text_reads_counts() {
    let user = User::new(PROGRAM);
    let run = |seed| {
        Ran::from(
            user.prepare("run r --range 1..1 --shell", &["echo $SEED"])
                .env("SEED", seed)
                .output()
                .expect("started"),
        )
    };
    ok(run("1"));
    assert_reports(&run("2"), 0, &["because the variable SEED has changed"]);
}

#[test]
fn a_huge_folder_is_named_at_every_start_and_a_computed_path_counts() {
    let user = User::new(PROGRAM);
    (0..20_001).for_each(|number| user.write(format!("huge/{number}"), ""));
    user.write("data/a.txt", "");
    let text = "ls huge . >/dev/null; sort \"data/$(echo a).txt\"; : {}";
    for reused in [", 0 reused", ", 2 reused"] {
        let notes = ["`huge` may go unnoticed", "more than 20,000", reused];
        assert_reports(&run_text(&user, "--no-observe", text), 0, &notes);
    }

    user.write("data/a.txt", "new\n");
    assert_eq!(ok(run_text(&user, "--no-observe", text)), "new\nnew\n");
}

#[test]
fn permissions_timestamps_and_a_moved_folder_repeat_nothing() {
    let user = User::new(PROGRAM);
    user.write("draft/in/a", "a");
    user.write("draft/model/w", "w");
    user.write_program("draft/fit", "#!/bin/sh\ncat $1 > $3/a");
    fs::File::create(user.locate("draft/large"))
        .and_then(|file| file.set_len(70 << 20))
        .expect("created");
    let run = |folder: &str, options: &str| {
        let line = format!(
            "run r --each in --input large --save saved {options} -- ./fit {{}} model {{out}}"
        );
        Ran::from(
            user.prepare(&line, &[])
                .current_dir(user.locate(folder))
                .output()
                .expect("started"),
        )
    };
    ok(run("draft", ""));
    for path in ["in/a", "model/w", "fit", "large"].map(|path| user.locate("draft").join(path)) {
        fs::set_permissions(path, fs::Permissions::from_mode(0o770)).expect("changed");
    }
    user.write("draft/in/a", "a");
    fs::rename(user.locate("draft"), user.locate("final")).expect("moved");
    assert_reports(&run("final", "--dry-run"), 0, &["would run 0 of 1"]);
    assert_reports(
        &run("final", ""),
        0,
        &["draft, so the results from there count", "1 reused"],
    );
    user.write("final/in/a", "b");
    assert_reports(
        &run("final", ""),
        0,
        &["because in/a has changed", "saved 1 file"],
    );

    fs::remove_dir_all(user.locate("final")).expect("removed");
    user.write("other/file", "");
    let unrelated = user
        .prepare("result r --local", &[])
        .current_dir(user.locate("other"))
        .output()
        .expect("started");
    assert_reports(&unrelated.into(), 1, &["there is no run"]);
}

#[test]
fn a_dry_run_gives_the_reasons_beforehand_and_an_option_keeps_the_results() {
    let user = User::new(PROGRAM);
    let text = "sh fit.sh data/{}";
    for (path, content) in [("fit.sh", "cat $1\n"), ("data/a", "a\n"), ("data/b", "b\n")] {
        user.write(path, content);
    }
    ok(run_text(&user, "", text));
    user.write("data/a", "A\n");
    assert_reports(
        &run_text(&user, "--dry-run", text),
        0,
        &[
            "1 piece runs again, because data/a has changed",
            "would run 1 of 2",
        ],
    );
    user.write("fit.sh", "cat $1 # prints it\n");
    assert_reports(
        &run_text(&user, "--dry-run", text),
        0,
        &["everything runs again, because fit.sh has changed"],
    );
    let kept = run_text(&user, "--keep-results", text);
    assert_reports(&kept, 0, &["although fit.sh has changed", "1 reused"]);
    assert_eq!(kept.out, "A\nb\n");
    assert_reports(&run_text(&user, "", text), 0, &["2 reused"]);
    assert_reports(
        &run_text(&user, "", &format!("X=1 {text}")),
        0,
        &["because the command has changed"],
    );
}

#[test]
fn a_file_that_changes_during_a_piece_repeats_it() {
    for (file, text) in [
        ("data/a", "cat data/{}"),
        ("settings", "cat settings"),
        ("model/w", "grep -rh . model"),
    ] {
        let user = User::new(PROGRAM);
        for path in ["data/a", "data/b", "settings", "model/w"] {
            user.write(path, "old\n");
        }
        // Marea does not read this script's data, so the edit looks like a person's.
        user.write(
            "edit.sh",
            format!("[ $1 = b ] || [ -e edited ] || {{ echo new > {file}; touch edited; }}"),
        );
        let text = format!("{text}; sh edit.sh {{}}");
        assert_reports(
            &run_text(&user, "--workers 1 --no-observe", &text),
            0,
            &[file, "changed while"],
        );
        assert!(ok(run_text(&user, "", &text)).starts_with("new"), "{file}");
        assert_reports(&run_text(&user, "", &text), 0, &["2 reused"]);
    }
}

#[test]
fn kept_results_are_those_of_the_same_command_and_replace_no_newer_ones() {
    let user = User::new(PROGRAM);
    user.write("fit.sh", "echo $2");
    ok(run_text(&user, "", "sh fit.sh {} good"));
    ok(run_text(&user, "", "sh fit.sh {} typo"));
    user.write("fit.sh", "[ $1 = a ] && echo newer");
    assert_reports(&run_text(&user, "", "sh fit.sh {} good"), 1, &["1 of 2"]);
    assert_eq!(
        ok(run_text(&user, "--keep-results", "sh fit.sh {} good")),
        "newer\ngood\n"
    );
    assert_eq!(
        ok(run_text(&user, "", "sh fit.sh {} good")),
        "newer\ngood\n"
    );
}

#[test]
fn a_file_of_a_shared_folder_stays_an_input_after_edits_during_two_starts() {
    let user = User::new(PROGRAM);
    user.write("model/w", "first\n");
    user.write("edit.sh", "[ $1 = b ] || [ ! -e next ] || mv next model/w");
    let text = "grep -rh . model; sh edit.sh {}";
    for word in ["second\n", "third\n"] {
        user.write("next", word);
        assert_reports(
            &run_text(&user, "--workers 1 --again --no-observe", text),
            0,
            &["model/w changed while"],
        );
        assert_eq!(ok(run_text(&user, "--no-observe", text)), word.repeat(2));
    }
}

#[test]
fn a_start_says_that_a_piece_has_changed_the_input_of_a_reused_one() {
    require_linux!("observing");
    let notes = [
        ("", 0, "2 pieces run again, because a has changed"),
        (
            "--no-observe",
            1,
            "a piece has changed b, which a reused piece names",
        ),
    ];
    for (option, code, note) in notes {
        let user = User::new(PROGRAM);
        user.write("jobs", "sort a > b\ncat b\n");
        let run = || {
            user.run(&format!(
                "run r --lines jobs --commands --workers 1 {option}"
            ))
        };
        user.write("a", "old\n");
        ok(run());
        user.write("a", "new\n");
        assert_reports(&run(), code, &[note]);
        assert_eq!(ok(run()), "new\n");
    }
}
