//! What the processes of a piece use counts for reuse, whatever the command names, and nothing else does.

use std::{fs, os::unix::fs::symlink, process::Command};

use testkit_base::{
    require_linux,
    user::{Ran, User, assert_reports, ok},
};

use crate::PROGRAM;

/// Returns a user with a home folder beside the working folder, and with the script `job.sh`.
fn create_user(script: &str) -> User {
    let mut user = User::new(PROGRAM);
    user.write("../home/.profile", "");
    user.variables.push((
        "HOME",
        user.locate("../home")
            .canonicalize()
            .expect("exists")
            .display()
            .to_string(),
    ));
    user.write("job.sh", script);
    user
}

fn run_job(user: &User, options: &str) -> Ran {
    user.run(&format!("run r --grid x=a,b {options} -- sh job.sh {{x}}"))
}

#[track_caller]
fn assert_all_reused(ran: &Ran) {
    assert_reports(ran, 0, &[" 2 reused"]);
    assert_eq!(crate::count_remarks(ran), 1, "{}", ran.err);
}

#[test]
fn whatever_a_script_reads_lists_or_misses_repeats_exactly_its_piece() {
    require_linux!("observing");
    type Edit = fn(&User);
    let cases: [(&str, Edit, &str); 15] = [
        (
            "ln -s data/$1/x t$1; cat t$1; rm t$1",
            |user| user.write("data/a/x", "new"),
            "data/a/x has changed",
        ),
        (
            "d=$(mktemp -d); ln -sf $PWD/data $d/d; cd $d; cat d/$1/x; rm -r $d",
            |user| user.write("data/a/x", "new"),
            "data/a/x has",
        ),
        (
            "mkdir t$1; cd t$1; cat ../data/$1/x; cd ..; rmdir t$1",
            |user| user.write("data/a/x", "new"),
            "data/a/x has changed",
        ),
        (
            "mkdir -p made/$1; ls made/$1",
            |user| user.write("made/a/new", ""),
            "made/a/new is new",
        ),
        (
            "[ -x data/$1/x ] && echo new; :",
            |user| user.write_program("data/a/x", "old"),
            "data/a/x is executable now",
        ),
        (
            "dd if=/dev/null of=$1.db conv=nocreat 2>/dev/null && echo new; :",
            |user| user.write("a.db", ""),
            "a.db is new",
        ),
        (
            "cd data/$1/here && cat x",
            |user| {
                user.write("data/a/other/x", "new");
                fs::remove_file(user.locate("data/a/here"))
                    .and_then(|()| symlink("other", user.locate("data/a/here")))
                    .expect("linked");
            },
            "data/a/here has changed",
        ),
        (
            "cat ../index/$1.table",
            |user| user.write("../index/a.table", "new"),
            "../index/a.table has changed",
        ),
        (
            "cd ../index && cat $1.table",
            |user| user.write("../index/a.table", "new"),
            "index/a.table has changed",
        ),
        (
            "[ -e $1.yaml ] && echo new; :",
            |user| user.write("a.yaml", ""),
            "a.yaml is new",
        ),
        (
            "ls data/$1",
            |user| user.write("data/a/new", ""),
            "data/a/new is new",
        ),
        (
            "stat -c %s data/$1/x | sed s/4/new/",
            |user| user.write("data/a/x", "long"),
            "data/a/x has changed",
        ),
        (
            "[ -d data/$1 ] || echo new",
            |user| pieces::remove_folder(&user.locate("data/a")),
            "data/a is gone",
        ),
        (
            "data/$1/tool",
            |user| user.write("data/a/shell", "#!/bin/sh\necho new"),
            "data/a/shell has changed",
        ),
        (
            "readlink data/$1/link",
            |user| {
                fs::remove_file(user.locate("data/a/link"))
                    .and_then(|()| symlink("new", user.locate("data/a/link")))
                    .expect("linked")
            },
            "data/a/link has changed",
        ),
    ];
    for (script, edit, reason) in cases {
        let user = create_user(script);
        for name in ["a", "b"] {
            [format!("../index/{name}.table"), format!("data/{name}/x")]
                .iter()
                .for_each(|path| user.write(path, "old"));
            user.write_program(
                &format!("data/{name}/tool"),
                format!("#!data/{name}/shell\n"),
            );
            user.write_program(&format!("data/{name}/shell"), "#!/bin/sh\necho old");
            symlink(".", user.locate(format!("data/{name}/here"))).expect("linked");
            symlink("x", user.locate(format!("data/{name}/link"))).expect("linked");
        }
        assert!(!ok(run_job(&user, "")).contains("new"), "{script}");
        assert_all_reused(&run_job(&user, ""));
        edit(&user);
        let ran = run_job(&user, "");
        assert_reports(&ran, 0, &["1 piece runs again", reason, " 1 reused"]);
        assert!(ran.out.contains("new"), "{script}: {}", ran.out);
    }
}

#[test]
fn caches_locks_temporary_files_logs_and_a_move_repeat_nothing() {
    require_linux!("observing");
    let script = r#"ls >/dev/null
        [ -f ~/.cache/tool/fonts ] || { mkdir -p ~/.cache/tool; date +%N > ~/.cache/tool/fonts; }; cat ~/.cache/tool/fonts >&2
        mkdir -p logs; echo $1 >> logs/$1.log; echo $1 > latest.log; flock lock true; date > ~/.tool_history
        t=$(mktemp -p .); echo $1 > $t; mv $t out-$1; mktemp -p ~/.tmp >/dev/null; cat out-$1"#;
    let user = create_user("");
    user.write("draft/job.sh", format!("exec 2>/dev/null\n{script}"));
    user.write("../home/.tmp/keep", "");
    let run = |folder: &str| {
        let mut command = user.prepare("run r --grid x=a,b --workers 1 -- sh job.sh {x}", &[]);
        Ran::from(
            command
                .current_dir(user.locate(folder))
                .output()
                .expect("started"),
        )
    };
    assert_eq!(ok(run("draft")), "a\nb\n");
    assert_all_reused(&run("draft"));
    for path in [
        "../home/.cache",
        "../home/.tmp",
        "../home/.tool_history",
        "draft/logs",
        "draft/latest.log",
        "draft/lock",
    ] {
        pieces::remove_folder(&user.locate(path));
        assert!(!user.locate(path).exists());
        assert_all_reused(&run("draft"));
    }
    fs::rename(user.locate("draft"), user.locate("final")).expect("moved");
    assert_reports(&run("final"), 0, &[" 2 reused"]);
    fs::remove_file(user.locate("final/out-b")).expect("removed");
    assert_reports(
        &run("final"),
        0,
        &["because the output out-b is gone", " 1 reused"],
    );
}

#[test]
fn a_model_in_a_cache_counts_because_it_is_only_read() {
    require_linux!("observing");
    let user = create_user("cat ~/.cache/models/weights");
    user.write("../home/.cache/models/weights", "old\n");
    ok(run_job(&user, ""));
    user.write("../home/.cache/models/weights", "new\n");
    assert_eq!(ok(run_job(&user, "")), "new\nnew\n");
}

#[test]
fn a_file_that_is_edited_in_place_is_an_output_and_an_undone_edit_writes_its_file_again() {
    require_linux!("observing");
    let user = create_user("");
    user.write("in/a", "a");
    assert_reports(
        &user.run("run edit --each in -- sed -i s/$/x/"),
        0,
        &["0 reused"],
    );
    assert_reports(
        &user.run("run edit --each in -- sed -i s/$/x/"),
        0,
        &["1 reused"],
    );
    assert_eq!(user.read("in/a"), "ax");
    for word in ["one", "two", "one"] {
        user.write("job.sh", format!("echo {word} > $1.txt"));
        ok(run_job(&user, ""));
        assert_eq!(user.read("a.txt"), format!("{word}\n"));
    }
}

#[test]
fn a_pattern_of_the_command_depends_only_on_the_names_that_match() {
    require_linux!("observing");
    let user = create_user("");
    user.write("a.yaml", "old\n");
    let run = || user.run_shell("run r --grid x=a,b", "cat *.yaml; : {x}");
    ok(run());
    user.write("notes.txt", "");
    assert_all_reused(&run());
    user.write("b.yaml", "new\n");
    assert_reports(&run(), 0, &["2 pieces run again, because b.yaml is new"]);
}

#[test]
fn a_module_of_python_counts_for_the_pieces_that_import_it_or_look_for_it() {
    require_linux!("observing");
    let user = create_user("");
    let script = "import sys\nif sys.argv[1] == 'a':\n    import helper\ntry:\n    import fast\nexcept ImportError:\n    print('slow')";
    user.write("job.py", script);
    user.write("helper.py", "print('old')");
    let run = || user.run("run r --grid x=a,b -- python3 job.py {x}");
    assert_eq!(ok(run()), "old\nslow\nslow\n");
    user.write("other.py", "");
    pieces::remove_folder(&user.locate("__pycache__"));
    assert_all_reused(&run());
    user.write("helper.py", "print('newer')");
    assert_reports(
        &run(),
        0,
        &[
            "1 piece runs again, because helper.py has changed",
            " 1 reused",
        ],
    );
    user.write("fast.py", "print('fast')");
    assert_eq!(ok(run()), "newer\nfast\nfast\n");
}

#[test]
fn another_environment_repeats_the_pieces_even_if_only_a_script_starts_its_program() {
    require_linux!("observing");
    let user = create_user("p=python; ${p}3 -c 'import solver'");
    let created = ["one", "two"].map(|name| {
        let folder = user.locate("..").canonicalize().expect("exists").join(name);
        assert!(
            Command::new("python3")
                .args(["-m", "venv", "--without-pip"])
                .arg(&folder)
                .status()
                .expect("runs")
                .success()
        );
        let version = fs::read_dir(folder.join("lib"))
            .expect("exists")
            .flatten()
            .next()
            .expect("one")
            .path();
        user.write(
            version.join("site-packages/solver.py"),
            format!("print('{name}')"),
        );
        (name, folder)
    });
    for (name, folder) in created {
        let mut command = user.prepare("run r --range 1..1 -- sh job.sh", &[]);
        command.env("PATH", format!("{}/bin:/usr/bin:/bin", folder.display()));
        assert_eq!(
            ok(command.output().expect("started").into()),
            format!("{name}\n")
        );
    }
}

#[test]
fn a_function_depends_on_what_its_process_may_have_kept_and_one_changed_input_repeats_one_piece() {
    require_linux!("observing");
    let user = create_user("");
    let source = "import functools\n@functools.lru_cache(None)\ndef load(path): return open(path).read()\n\
                  def f(n, genome): return load('model_v1') + load(f'{genome}.table') + open(f'in/{n}_{genome}').read()";
    user.write("f.py", source);
    (1..=20).for_each(|n| {
        ["a", "b"]
            .iter()
            .for_each(|genome| user.write(format!("in/{n}_{genome}"), "i"))
    });
    ["model_v1", "a.table", "b.table"]
        .iter()
        .for_each(|path| user.write(path, "x"));
    let run = || user.run("run r --grid n=1..20 --grid genome=a,b --workers 2 --call f.py:f");
    ok(run());
    for (path, reused) in [
        ("unused", 40),
        ("in/1_a", 39),
        ("in/7_b", 39),
        ("b.table", 20),
        ("model_v1", 0),
    ] {
        user.write(path, "new");
        assert_reports(&run(), 0, &[&format!(" {reused} reused")]);
    }
}

#[test]
fn a_database_or_a_log_that_a_function_keeps_open_repeats_nothing() {
    require_linux!("observing");
    let user = create_user("");
    let source = "import sqlite3\nlog = open('run.log', 'w')\ndb = sqlite3.connect('seen.db', isolation_level=None)\n\
                  def f(n):\n    db.execute('create table if not exists t (n)')\n    db.execute('insert into t values (?)', [n])\n    \
                  print(n, file=log, flush=True)\n    return n";
    user.write("f.py", source);
    for options in ["", "--again"] {
        ok(user.run(&format!(
            "run r --range 1..2 --workers 1 --call f.py:f {options}"
        )));
        assert_all_reused(&user.run("run r --range 1..2 --call f.py:f"));
    }
    for reused in [" 2 reused", " 3 reused"] {
        assert_reports(&user.run("run r --range 1..3 --call f.py:f"), 0, &[reused]);
    }
}

#[test]
fn an_edit_during_a_start_is_named_and_repeats_the_pieces_that_have_read_the_old_file() {
    require_linux!("observing");
    let user = create_user(
        "cat settings; [ $1 = b ] || { echo > ready; until [ ! -p gate ]; do sleep 0.01; done; }",
    );
    user.write("settings", "old\n");
    let prepare = "mkfifo gate; (until [ -e ready ]; do sleep 0.01; done; echo new > settings; rm gate) >/dev/null 2>&1 &";
    assert!(
        Command::new("sh")
            .args(["-c", prepare])
            .current_dir(user.locate("."))
            .status()
            .expect("runs")
            .success()
    );
    let ran = run_job(&user, "--workers 1");
    assert_reports(&ran, 1, &["settings changed while the pieces ran"]);
    assert_eq!(ok(run_job(&user, "")), "new\nnew\n");
}

#[test]
fn ignored_files_repeat_nothing_only_as_long_as_they_are_ignored() {
    require_linux!("observing");
    let user = create_user("cat conf/deep/date.txt ~/clock");
    let edit = |text| {
        ["conf/deep/date.txt", "../home/clock"]
            .iter()
            .for_each(|path| user.write(path, text))
    };
    edit("old");
    let options = "--ignore *.txt --ignore ~/clock";
    ok(run_job(&user, options));
    edit("new");
    assert_all_reused(&run_job(&user, options));
    assert_all_reused(&run_job(&user, "--ignore conf --ignore ../home"));
    assert_reports(
        &run_job(&user, "--ignore ~/clock"),
        0,
        &["because conf/deep/date.txt has changed"],
    );
}

#[test]
fn keep_results_that_stays_in_a_script_warns_at_every_start() {
    require_linux!("observing");
    let user = create_user("cat settings data/$1");
    ["settings", "data/a", "data/b"]
        .iter()
        .for_each(|path| user.write(path, "old"));
    ok(run_job(&user, "--keep-results"));
    user.write("settings", "first");
    assert_reports(
        &run_job(&user, "--keep-results"),
        0,
        &["keeps 2 results, although settings has changed"],
    );
    user.write("settings", "second");
    user.write("data/b", "new");
    assert_reports(
        &run_job(&user, "--keep-results"),
        0,
        &["warning: --keep-results has now kept 1 result despite 2 edits"],
    );
    assert_reports(
        &run_job(&user, "--keep-results"),
        0,
        &["despite 2 edits", " 2 reused"],
    );
    assert_all_reused(&run_job(&user, ""));
}

#[test]
fn a_piece_that_only_reads_what_several_others_write_runs_again_when_that_is_built_anew() {
    require_linux!("observing");
    let user = create_user("[ $1 = 3 ] || cp source index; cat index");
    user.write("source", "old\n");
    let run = || user.run("run r --range 1..3 --workers 1 -- sh job.sh");
    ok(run());
    assert_reports(&run(), 0, &["3 reused"]);
    user.write("source", "new\n");
    assert_eq!(ok(run()), "new\nnew\nnew\n");
    assert_reports(&run(), 0, &["3 reused"]);
}

#[test]
fn an_edit_of_a_file_that_several_pieces_read_and_write_fails_every_start_until_it_is_accepted() {
    require_linux!("observing");
    let user = create_user("head -n 1 notes; echo $1 >> notes");
    user.write("notes", "old\n");
    ok(run_job(&user, "--workers 1"));
    assert_all_reused(&run_job(&user, ""));
    user.write("notes", "new\n");
    (0..2).for_each(|_| {
        assert_reports(
            &run_job(&user, ""),
            1,
            &["stale: notes has changed", "--again"],
        )
    });

    assert_all_reused(&run_job(&user, "--keep-results"));
    assert_all_reused(&run_job(&user, ""));
}

#[test]
fn keep_results_runs_the_batch_of_a_piece_whose_own_file_has_changed() {
    require_linux!("observing");
    let user = create_user("");
    ["in/a", "in/b"]
        .iter()
        .for_each(|path| user.write(path, "old\n"));
    let run = || ok(user.run("run r --each in --batch 2 --keep-results -- cat"));
    run();
    user.write("in/b", "new\n");
    assert_eq!(run(), "old\nnew\n");
}

#[test]
fn a_secret_that_a_script_takes_for_a_path_is_not_stored() {
    require_linux!("observing");
    let mut user = create_user("[ -f \"$KEY\" ] || [ -f other ] || :");
    user.variables.push(("KEY", "s3cr3t-value".to_owned()));
    ok(run_job(&user, "--secret KEY"));
    let explained = ok(user.run("explain r -o wide"));
    assert!(
        explained.contains(" other\n") && !explained.contains("s3cr3t"),
        "{explained}"
    );
}

#[test]
fn a_piece_that_reads_the_sizes_of_very_many_files_depends_on_each() {
    require_linux!("observing");
    let user = create_user("find data -size +1 -type f");
    (0..1_100).for_each(|number| user.write(format!("data/{number}"), "small"));
    ok(run_job(&user, ""));
    assert_all_reused(&run_job(&user, ""));
    user.write("data/7", "large".repeat(200));
    assert_eq!(ok(run_job(&user, "")), "data/7\ndata/7\n");
}
