//! Files that pieces write: outputs next to the user's files, logs, and what `--save` keeps.

use std::{fs, os::unix::fs::PermissionsExt as _};

use testkit_base::{
    require_linux,
    user::{User, assert_reports, ok},
};

use crate::PROGRAM;

const LINE: &str = "run r --each in --workers 2";

fn create_user() -> User {
    let user = User::new(PROGRAM);
    ["a", "b", "c"]
        .iter()
        .for_each(|name| user.write(format!("in/{name}.txt"), name));
    user
}

#[test]
fn a_piece_runs_again_if_its_output_is_gone_or_changed() {
    let texts = [
        "mkdir -p res; cp {} res/{name}",
        "mkdir -p res; cat {} > res/{name}",
        "mkdir -p res; cp {} res/",
    ];
    for text in texts {
        let user = create_user();
        ok(user.run_shell(LINE, text));
        assert_reports(&user.run_shell(LINE, text), 0, &["3 reused"]);
        fs::remove_file(user.locate("res/a.txt")).expect("removed");
        assert_reports(
            &user.run_shell(LINE, text),
            0,
            &["the output res/a.txt is gone", "2 reused"],
        );
        user.write("res/b.txt", "");
        user.write("in/c.txt", "C");
        assert_reports(
            &user.run_shell(LINE, text),
            0,
            &["the output res/b.txt has changed", "1 reused"],
        );
        assert_reports(&user.run_shell(LINE, text), 0, &["3 reused"]);
        assert_eq!(
            ["a", "b", "c"].map(|name| user.read(format!("res/{name}.txt"))),
            ["a", "b", "C"],
            "{text}"
        );
    }
}

#[test]
fn going_back_to_a_command_restores_the_outputs_that_another_has_replaced() {
    for target in ["res/{name}", "res"] {
        let user = create_user();
        user.write(
            "write.sh",
            "[ -d $2 ] && to=$2/$(basename $1) || to=$2; mkdir -p res; echo $3 > $to",
        );
        fs::create_dir(user.locate("res")).expect("created");
        for word in ["first", "second", "first"] {
            ok(user.run_shell(LINE, &format!("sh write.sh {{}} {target} {word}")));
            assert_eq!(user.read("res/b.txt").trim(), word, "{target}");
        }
    }
}

#[test]
fn a_file_that_many_pieces_write_repeats_nothing() {
    require_linux!("observing");
    let texts = [
        "echo {} >> run.log",
        "echo {} | tee -a run.log",
        "sh log.sh {} --log=run.log",
        "echo {} > run.log",
    ];
    for (text, exists) in texts
        .into_iter()
        .flat_map(|text| [(text, false), (text, true)])
    {
        let user = create_user();
        user.write("log.sh", "echo $1 >> ${2#*=}");
        if exists {
            user.write("run.log", "earlier\n");
        }
        ok(user.run_shell(LINE, text));
        assert_reports(&user.run_shell(LINE, text), 0, &["3 reused"]);
        user.write("in/d.txt", "d");
        assert_reports(&user.run_shell(LINE, text), 0, &["3 reused"]);
        fs::remove_file(user.locate("run.log")).expect("removed");
        let ran = user.run_shell(LINE, text);
        assert!(
            ran.err.starts_with("4 of 4 pieces done, 4 reused"),
            "{text}: {}",
            ran.err
        );
    }
}

#[test]
fn the_join_runs_again_only_if_what_it_names_has_changed() {
    let user = create_user();
    user.write("title", "old\n");
    let run = || {
        ok(user.run_with(
            &format!("{LINE} --join"),
            &["cat title - > total; sh count.sh", "--", "cat"],
        ))
    };
    user.write("count.sh", "printf x >> joins");
    run();
    run();
    fs::remove_file(user.locate("total")).expect("removed");
    run();
    user.write("title", "new\n");
    run();
    assert_eq!(
        (user.read("joins"), user.read("total")),
        ("xxx".to_owned(), "new\nabc".to_owned())
    );
}

#[test]
fn the_redirected_result_is_no_piece() {
    let user = create_user();
    let mut command = user.prepare("run r --each in/*.txt -- echo", &[]);
    let output = command
        .stdout(fs::File::create(user.locate("in/all.txt")).expect("created"))
        .output();
    assert_reports(
        &output.expect("started").into(),
        0,
        &["`in/all.txt`: it is the output", "3 of 3"],
    );
}

#[test]
fn a_tree_above_the_working_folder_is_saved_with_its_permissions_and_empty_folders() {
    let user = User::new(PROGRAM);
    user.write("../photos/2026/a.png", "a");
    let text = "cp {} {out}/{.}.jpg; cd {out}; chmod 600 photos/*/*; mkdir empty; mkdir -m 700 keys; touch keys/k";
    ok(user.run_shell("run r --each ../photos --save saved", text));
    let mode = |path: &str| {
        fs::metadata(user.locate(path))
            .expect("saved")
            .permissions()
            .mode()
            & 0o777
    };
    assert_eq!(
        (mode("saved/photos/2026/a.jpg"), mode("saved/keys")),
        (0o600, 0o700)
    );
    assert_eq!(user.list("saved"), ["empty", "keys", "photos"]);
}

#[test]
fn replaced_results_leave_the_disk() {
    let user = User::new(PROGRAM);
    let measure = |word: u32| {
        let ran = user.run_shell(
            "run r --range 1..2 -o json",
            &format!("head -c 1000 /dev/zero; : {word}"),
        );
        serde_json::from_str::<serde_json::Value>(&ok(ran)).expect("JSON")["stored_bytes"].as_u64()
    };
    assert_eq!(
        [1, 2, 3, 4, 3].map(measure),
        [2_000, 4_000, 4_000, 4_000, 4_000].map(Some)
    );
    assert_eq!(ok(user.run("result r --local")).len(), 2_000);
}

#[test]
fn the_join_sees_all_of_a_shared_folder_and_its_output_there_repeats_no_piece() {
    let user = create_user();
    user.write("res/.gitkeep", "");
    let join = "grep -rh . res --include '*.txt' | sort > res/total";
    let run = || user.run_with(&format!("{LINE} --join"), &[join, "--", "cp", "{}", "res"]);
    ok(run());
    assert_reports(&run(), 0, &["3 reused"]);
    user.write("in/a.txt", "d");
    assert_reports(&run(), 0, &["2 reused"]);
    assert_eq!(user.read("res/total"), "b\nc\nd\n");
}

#[test]
fn outputs_that_marea_cannot_see_and_saved_files_of_earlier_results_get_a_note() {
    let user = create_user();
    let line = "run r --each in/*.txt --no-observe -- gzip -k";
    ok(user.run(line));
    assert_reports(
        &user.run(line),
        0,
        &["written no file that the command names", "--again"],
    );

    let line = "run saved --each in/*.txt --save saved -- cp {} {out}/{name}";
    ok(user.run(line));
    fs::rename(user.locate("in/a.txt"), user.locate("in/d.txt")).expect("renamed");
    assert_reports(
        &user.run(line),
        0,
        &["saved 3 files", "it also holds 1 file of earlier results"],
    );
}

#[test]
fn names_that_must_collide_are_reported_before_the_work() {
    let user = User::new(PROGRAM);
    user.write("in/a/x.txt", "");
    user.write("in/b/x.txt", "");
    let ran = user.run("run copy --each in --dry-run -- cp {} {out}/{name}");
    assert_reports(
        &ran,
        0,
        &[
            "`in/a/x.txt` and `in/b/x.txt` both name",
            "x.txt; if both write it",
        ],
    );
    assert!(
        !user
            .run("run copy --each in -- cp {} {out}/{}")
            .err
            .contains("warning")
    );
}

#[test]
fn binary_outputs_get_no_warning_about_line_breaks() {
    let user = User::new(PROGRAM);
    let texts = [
        (r"printf '\000'; printf %0999d {}", false),
        (r"printf %0999d {} | tr 0 '\310'", false),
        (r"[ {} = 1 ] && printf pixels || printf '\001\002'", false),
        (r"printf '\377\330\377{}'", false),
        (r"printf 'caf\351 {}'", true),
    ];
    for (text, is_text) in texts {
        let ran = user.run_shell("run r --range 1..2", text);
        assert_eq!(
            ran.err.contains("line break"),
            is_text,
            "{text}: {}",
            ran.err
        );
    }
}
