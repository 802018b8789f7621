//! Files that programs keep for themselves: tagged caches, temporary files and indexes.

use std::fs;

use testkit_base::{
    require_linux,
    user::{Ran, User, assert_reports, ok},
};

use crate::PROGRAM;

const TAG: &str = "Signature: 8a477f597d28d172789f06886806bc55\n";

fn create_user(script: &str) -> User {
    let user = User::new(PROGRAM);
    user.write("job.sh", script);
    user.write("raw", "old\n");
    user
}

fn run_job(user: &User, workers: u32) -> Ran {
    user.run(&format!(
        "run r --grid x=a,b --workers {workers} -- sh job.sh {{x}}"
    ))
}

#[track_caller]
fn assert_quiet(ran: &Ran, reused: u32) {
    assert_reports(ran, 0, &[&format!(" {reused} reused")]);
    assert!(!ran.err.contains("warning"), "{}", ran.err);
}

#[test]
fn a_tagged_cache_that_all_pieces_rewrite_causes_no_warning_and_no_repeat() {
    require_linux!("observing");
    // Both pieces use the index before either ends.
    let user = create_user(&format!(
        "ls > /dev/null; mkdir -p store; printf '{TAG}' > store/CACHEDIR.TAG; cat store/index > /dev/null 2>&1
        echo $1 > store/index; cat store/index > /dev/null; : > store/$1.done
        until [ -e store/a.done ] && [ -e store/b.done ]; do sleep 0.02; done; cat raw"
    ));
    assert_quiet(&run_job(&user, 2), 0);
    assert_quiet(&run_job(&user, 2), 2);

    user.write("store/index", "by another program");
    user.write("other/CACHEDIR.TAG", TAG);
    assert_quiet(&run_job(&user, 2), 2);

    user.write("raw", "new\n");
    let ran = run_job(&user, 2);
    assert_quiet(&ran, 0);
    assert_eq!(ran.out, "new\nnew\n");

    pieces::remove_folder(&user.locate("store"));
    assert_quiet(&run_job(&user, 2), 2);
}

#[test]
fn a_tagged_cache_that_nothing_checks_is_outdated_after_an_edit() {
    require_linux!("observing");
    let script = format!(
        "mkdir -p store; printf '{TAG}' > store/CACHEDIR.TAG; [ -e store/table ] || cp raw store/table; cat store/table"
    );
    for (edited, text) in [
        ("raw", "new\n".to_owned()),
        ("job.sh", format!("{script} # edited")),
    ] {
        let user = create_user(&script);
        ok(run_job(&user, 1));
        user.write(edited, text);
        assert_reports(
            &run_job(&user, 1),
            1,
            &[
                &format!("table, which is outdated, because {edited} has"),
                " 0 reused",
            ],
        );
    }
}

#[test]
fn programs_and_data_in_a_tagged_folder_still_count() {
    require_linux!("observing");
    let user = create_user("[ ! -x build/extra ] || build/extra; build/tool; cat build/data/*");
    user.write("build/CACHEDIR.TAG", TAG);
    user.write_program("build/tool", "#!/bin/sh\necho 1");
    user.write("build/data/a", "1\n");
    ok(run_job(&user, 1));

    for path in ["build/tool", "build/extra", "build/data/a", "build/data/b"] {
        user.write_program(path, "#!/bin/sh\necho 2\n");
        assert_reports(&run_job(&user, 1), 0, &[path, " 0 reused"]);
    }
}

#[test]
fn temporary_files_that_a_later_piece_removes_cause_no_warning_and_no_repeat() {
    require_linux!("observing");
    for folder in ["$TMPDIR/tool", "scratch"] {
        let user = create_user(&format!(
            "rm -rf {folder}/*; mkdir -p {folder}/$1; cp raw {folder}/$1/$1.part; cat raw"
        ));
        user.write("../tmp/tool/.keep", "");
        assert_quiet(&run_job(&user, 1), 0);
        assert_quiet(&run_job(&user, 1), 2);
    }
}

#[test]
fn a_file_that_no_piece_has_created_is_never_to_be_deleted() {
    require_linux!("observing");
    let scripts = [
        ("cat raw >> $1.txt", "restore the file and use --again"),
        (
            "cat $1.txt raw > $1.new; mv $1.new $1.txt",
            "restore the file, and start again",
        ),
        (
            "grep -q old $1.txt || cp raw $1.txt; cat $1.txt",
            "update it, and start again",
        ),
        (
            "cat raw; [ -e $1.kept ] || mv $1.txt $1.kept; cat $1.kept",
            "update it, and start again",
        ),
    ];
    for (script, advice) in scripts {
        let user = create_user(script);
        user.write("a.txt", "the only copy\n");
        user.write("b.txt", "another one\n");
        ok(run_job(&user, 1));

        for text in ["new\n", "newer\n"] {
            user.write("raw", text);
            let ran = run_job(&user, 1);
            assert!(
                ran.err.contains(advice) && !ran.err.contains("delete"),
                "{script}: {}",
                ran.err
            );
        }
    }
}

#[test]
fn an_index_that_a_program_refreshes_is_an_input_of_all_pieces() {
    require_linux!("observing");
    let user = create_user(
        "cat .tool/index > .tool/index.lock; echo $1 >> .tool/index.lock; mv .tool/index.lock .tool/index; head -n 1 .tool/index",
    );
    user.write(".tool/index", "old\n");
    assert_quiet(&run_job(&user, 1), 0);
    assert_quiet(&run_job(&user, 1), 2);

    // Only one piece sees the change at first.
    user.write(".tool/index", "new\n");
    assert_quiet(&user.run("run r --grid x=a -- sh job.sh {x}"), 0);
    let ran = run_job(&user, 1);
    assert_quiet(&ran, 1);
    assert_eq!(ran.out, "new\nnew\n");
    assert_quiet(&run_job(&user, 1), 2);
}

#[test]
fn the_failure_for_an_edited_log_outlasts_a_new_piece() {
    require_linux!("observing");
    let user = create_user("cat table > /dev/null; echo $1 >> table");
    user.write("table", "");
    ok(run_job(&user, 1));

    user.write("table", "edited\n");
    for _ in 0..2 {
        assert_reports(
            &user.run("run r --grid x=a,b,c -- sh job.sh {x}"),
            1,
            &["stale: table has changed"],
        );
    }
}

#[test]
fn a_piece_that_may_need_a_second_pass_is_named_once() {
    require_linux!("observing");
    let user = create_user("cat $1.aux 2> /dev/null || echo '??'; echo 1 > $1.aux; echo > $1.pdf");
    let note =
        "reused pieces had looked for files before they wrote them: a.aux (piece `a`) and 1 more;";

    assert!(!run_job(&user, 1).err.contains(".aux"));
    assert_reports(
        &user.run("run r --grid x=a,b --dry-run -- sh job.sh {x}"),
        0,
        &[],
    );
    assert_reports(&run_job(&user, 1), 0, &[note, " 2 reused"]);
    assert!(!run_job(&user, 1).err.contains(".aux"));

    fs::remove_file(user.locate("a.aux")).expect("removed");
    assert_reports(&run_job(&user, 1), 0, &[" 1 reused"]);
}

#[test]
fn a_change_that_no_piece_has_made_counts_even_during_a_start() {
    require_linux!("observing");
    let refresh = "cat .tool/index > .tool/index.lock; mv .tool/index.lock .tool/index";
    for (path, work) in [
        (".tool/index", refresh),
        ("store/data", "echo > store/state"),
    ] {
        let wait = ": > ../began; until [ -s ../edited ]; do sleep 0.02; done";
        let user = create_user(&format!("cat {path}; {work}; {wait}"));
        user.write("store/CACHEDIR.TAG", TAG);
        user.write(path, "old\n");

        let line = "marea run r --once --ignore began --ignore edited -- sh job.sh";
        let edit = format!(
            "until [ -e ../began ]; do sleep 0.02; done; echo newer > {path}; echo 1 > ../edited"
        );
        assert_eq!(
            ok(user.run_script(&format!("{line} & {edit}; wait; {line}"))),
            "old\nnewer\n",
            "{path}"
        );
    }
}

#[test]
fn a_test_for_an_existing_file_is_no_check_of_its_age() {
    require_linux!("observing");
    let user = create_user(
        "[ -f raw ]; [ -e $1.table ] || cp raw $1.table; [ -e $1.txt ]; sort -o $1.txt $1.table",
    );
    ok(run_job(&user, 1));

    user.write("raw", "new\n");
    assert_reports(
        &run_job(&user, 1),
        1,
        &["a.table, which is outdated, because raw has changed"],
    );
}

#[test]
fn a_private_folder_of_the_user_is_no_cache() {
    require_linux!("observing");
    let user = create_user("mktemp -d $TMPDIR/own/XXXXXX > /dev/null; cat $TMPDIR/own/in/*");
    ok(user.run_script(
        "mkdir -m 700 $TMPDIR/own; mkdir -m 755 $TMPDIR/own/in; echo a > $TMPDIR/own/in/a",
    ));
    ok(run_job(&user, 1));

    user.write("../tmp/own/in/b", "b\n");
    assert_eq!(ok(run_job(&user, 1)), "a\nb\na\nb\n");
}

#[test]
fn an_output_comes_back_when_no_piece_removes_it_any_more() {
    require_linux!("observing");
    let user =
        create_user("if [ $1 = a ]; then echo > output; elif [ -e flag ]; then rm output; fi");
    user.write("flag", "");
    ok(run_job(&user, 1));
    assert_quiet(&run_job(&user, 1), 2);

    fs::remove_file(user.locate("flag")).expect("removed");
    ok(run_job(&user, 1));
    assert!(user.locate("output").exists());
}
