//! A file that a piece has written carries what that piece had read.

use std::{fs, os::unix::fs::symlink, process::Command};

use testkit_base::{
    processes::has_process_in,
    require_linux,
    user::{Ran, User, assert_reports, ok, prepare_kill},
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
    user.write("raw", "old\n");
    user
}

fn run_job(user: &User) -> Ran {
    user.run("run r --grid x=a,b --workers 1 -- sh job.sh {x}")
}

#[track_caller]
fn assert_quietly_reused(ran: &Ran) {
    assert_reports(ran, 0, &[" reused"]);
    assert!(
        crate::count_remarks(ran) == 1 && !ran.err.contains(" 0 reused"),
        "{}",
        ran.err
    );
}

#[test]
fn an_outdated_cache_is_named_at_each_start_and_its_deletion_repeats_its_readers() {
    require_linux!("observing");
    for cache in [
        ".cache/table",
        "table",
        "../home/.cache/tool/table",
        "../home/.tool/table",
    ] {
        let user = create_user(&format!(
            "[ -e {cache} ] || {{ mkdir -p $(dirname {cache}); cp raw {cache}; }}; cat {cache}"
        ));
        ok(run_job(&user));
        user.write("raw", "new\n");
        assert_reports(
            &run_job(&user),
            1,
            &[
                "table, which is outdated, because raw has changed; delete it",
                " 0 reused",
            ],
        );
        assert_reports(
            &run_job(&user),
            1,
            &[
                "table, which is outdated, because raw has changed",
                " 2 reused",
            ],
        );
        fs::remove_file(user.locate(cache)).expect("removed");
        assert_eq!(ok(run_job(&user)), "new\nnew\n", "{cache}");
        assert_quietly_reused(&run_job(&user));
    }
}

#[test]
fn one_table_never_mixes_the_results_from_an_old_and_a_new_cache() {
    require_linux!("observing");
    let make = "[ -e .cache/t ] || { mkdir .cache; cp raw .cache/t; }";
    let scripts = [
        // Every piece adds to the cache.
        (format!("{make}; head -n 1 .cache/t; echo $1 >> .cache/t"), 1),
        // The piece that makes it ends last.
        (
            format!(
                "if [ $1 = 1 ]; then {make}; : > .cache/made; until [ -e .cache/3 ]; do sleep 0.02; done; fi
                until [ -e .cache/made ]; do sleep 0.02; done; cat .cache/t; : > .cache/$1"
            ),
            2,
        ),
    ];
    for ((script, workers), starts_between) in scripts
        .iter()
        .flat_map(|script| [(script, false), (script, true)])
    {
        let user = create_user(script);
        let run = || {
            user.run(&format!(
                "run r --range 1..3 --workers {workers} -- sh job.sh"
            ))
        };
        ok(run());
        user.write("raw", "new\n");
        starts_between.then(|| assert_reports(&run(), 1, &["is outdated, because"]));
        pieces::remove_folder(&user.locate(".cache"));
        assert_eq!(ok(run()), "new\nnew\nnew\n", "{script}");
    }
}

#[test]
fn a_table_that_a_function_prepares_or_fills_is_named_after_a_change() {
    require_linux!("observing");
    let sources = [
        (
            "import os, shutil\nif not os.path.exists('t'): shutil.copy('raw', 't')\nT = open('t').read()\ndef f(n): return T",
            "read t, which is outdated",
        ),
        (
            "import sqlite3\ndef f(n):\n    db = sqlite3.connect('t', isolation_level=None)\n    db.execute('create table if not exists m (n, v)')\n    \
             found = db.execute('select v from m where n = ?', [n]).fetchone()\n    \
             if not found: db.execute('insert into m values (?, ?)', [n, open('raw').read()])\n    db.close()\n    return found",
            "read t, which is outdated",
        ),
    ];
    for (source, reason) in sources {
        let user = create_user("");
        user.write("f.py", source);
        let run = || user.run("run r --range 1..2 --workers 1 --call f.py:f");
        ok(run());
        user.write("raw", "new\n");
        assert_reports(&run(), 1, &[reason]);
    }
}

#[test]
fn a_secret_in_the_name_of_a_cache_is_not_stored() {
    require_linux!("observing");
    let mut user = create_user("mkdir -p .cache; echo > .cache/$KEY");
    user.variables.push(("KEY", "s3cr3t-value".to_owned()));
    user.variables.push((
        "XDG_STATE_HOME",
        user.locate("../kept").display().to_string(),
    ));
    ok(user.run("run r --once --secret KEY -- sh job.sh"));
    let found = Command::new("grep")
        .args(["-r", "s3cr3t"])
        .arg(user.locate("../kept"))
        .status()
        .expect("runs");
    assert_eq!(found.code(), Some(1));
}

#[test]
fn saved_files_and_long_chains_have_origins() {
    require_linux!("observing");
    let user = create_user("");
    let chain = "if [ {} = 1 ]; then cp raw 1; else cp $(({} - 1)) {}; fi";
    ok(user.run_shell("run chain --range 1..100 --workers 1", chain));
    ok(user.run_shell("run saving --once --save saved", "cp raw {out}/copy"));
    ok(user.run_shell(
        "run joining --range 1..1 --save joined --join cat>{out}/copy",
        "cat raw; : {}",
    ));
    let readers = [
        ("100", "chain"),
        ("saved/copy", "saving"),
        ("joined/copy", "joining"),
    ];
    let read =
        |(path, run): (&str, &str)| user.run(&format!("run read-{run} --once -- cat {path}"));
    readers.into_iter().for_each(|reader| _ = ok(read(reader)));
    user.write("raw", "new\n");
    for reader in readers {
        assert_reports(
            &read(reader),
            1,
            &[&format!(
                "because raw has changed; start the run `{}`",
                reader.1
            )],
        );
    }
}

#[test]
fn the_files_that_a_later_run_has_packed_stay_pieces() {
    require_linux!("observing");
    for each in ["mid/?", "mid"] {
        let user = create_user("mkdir -p mid; cat raw in/$1 > mid/$1");
        ["in/a", "in/b"]
            .iter()
            .for_each(|path| user.write(path, "1\n"));
        let start = || {
            ok(run_job(&user));
            let counts = ok(user.run(&format!("run count --each {each} -- wc -l")));
            ok(user.run(&format!("run pack --each {each} -- gzip -f")));
            counts
        };
        (0..2).for_each(|_| assert_eq!(start(), "2 mid/a\n2 mid/b\n"));
        user.write("in/b", "1\n2\n");
        assert_eq!(start(), "2 mid/a\n3 mid/b\n");
    }
}

#[test]
fn an_edit_by_an_earlier_step_repeats_the_later_ones() {
    require_linux!("observing");
    let user = create_user("");
    user.write("store", "a\nb\n");
    let start = || {
        ok(user.run_shell("run load --once", "sed -i \"1s/.*/$(cat raw)/\" store"));
        ok(user.run_shell(
            "run copy --once",
            "sed -i \"2s/.*/$(head -n 1 store)/\" store",
        ));
        ok(user.run("run show --once -- cat store"))
    };
    start();
    user.write("raw", "new\n");
    (0..2).for_each(|_| assert_eq!(start(), "new\nnew\n"));
    assert_quietly_reused(&user.run_shell("run load --once", "sed -i \"1s/.*/$(cat raw)/\" store"));
}

#[test]
fn a_file_carries_only_what_was_read_before_it_was_closed() {
    require_linux!("observing");
    let scripts = [
        (
            "[ -e .cache/t ] || { mkdir .cache; cp raw .cache/t; }; cat in/$1 .cache/t",
            0,
            " 1 reused",
        ),
        // The second file adds nothing to the cache now, but it could.
        (
            "[ -e .cache/t ] || { mkdir .cache; grep -h l raw in/$1 > .cache/t; }; cat .cache/t",
            1,
            " 0 reused",
        ),
    ];
    for (script, code, reused) in scripts {
        let user = create_user(script);
        ["in/a", "in/b"]
            .iter()
            .for_each(|path| user.write(path, "1\n"));
        ok(run_job(&user));
        user.write("in/a", "2\n");
        assert_reports(&run_job(&user), code, &["because in/a has changed", reused]);
    }
}

#[test]
fn a_cache_of_a_tool_does_not_pass_on_the_input_of_its_writer() {
    require_linux!("observing");
    let user = create_user(
        "cat in/$1; [ -e ~/.cache/fonts ] || { mkdir ~/.cache; cp raw ~/.cache/fonts; }; cat ~/.cache/fonts",
    );
    ["in/a", "in/b"]
        .iter()
        .for_each(|path| user.write(path, "1\n"));
    ok(run_job(&user));
    user.write("in/a", "2\n");
    let ran = run_job(&user);
    assert!(
        ran.err.contains(" 1 reused") && !ran.err.contains("warning"),
        "{}",
        ran.err
    );
}

#[test]
fn bytecode_that_python_takes_for_current_is_named() {
    require_linux!("observing");
    let user = create_user("unset PYTHONDONTWRITEBYTECODE; python3 -c 'import helper'");
    user.write("helper.py", "print('old')");
    let modified = fs::metadata(user.locate("helper.py"))
        .and_then(|about| about.modified())
        .expect("exists");
    ok(run_job(&user));
    user.write("helper.py", "print('new')");
    fs::File::open(user.locate("helper.py"))
        .and_then(|file| file.set_modified(modified))
        .expect("restored");
    assert_reports(
        &run_job(&user),
        1,
        &[
            "__pycache__/helper.",
            "outdated, because helper.py has changed",
        ],
    );
    pieces::remove_folder(&user.locate("__pycache__"));
    assert_eq!(ok(run_job(&user)), "new\nnew\n");
    user.write("helper.py", "print('newer')");
    let ran = run_job(&user);
    assert!(
        ran.out == "newer\nnewer\n" && !ran.err.contains("warning"),
        "{}",
        ran.err
    );
}

#[test]
fn a_result_from_an_outdated_checkpoint_is_not_reused() {
    require_linux!("observing");
    let user = create_user(
        "[ -e state.$1 ] || { cp raw state.$1; [ ! -e crash ] || exit 1; }; cat state.$1; rm state.$1",
    );
    user.write("crash", "");
    assert_reports(&run_job(&user), 1, &[]);
    fs::remove_file(user.locate("crash")).expect("removed");
    user.write("raw", "new\n");
    assert_reports(
        &run_job(&user),
        1,
        &["state.a, which is outdated, because raw has changed"],
    );
    assert_eq!(ok(run_job(&user)), "new\nnew\n");
    assert_quietly_reused(&run_job(&user));
}

#[tokio::test]
async fn a_result_from_the_checkpoint_of_a_killed_start_is_not_reused() {
    require_linux!("observing");
    let user = create_user(
        "[ -e state ] || { cp raw state; while [ -e gate ]; do sleep 0.02; done; }; cat state; [ -e keep ] || rm state",
    );
    ["gate", "keep"]
        .iter()
        .for_each(|path| user.write(path, ""));
    let line = "run r --once -- sh job.sh";
    let mut child = user
        .prepare(line, &[])
        .stderr(std::process::Stdio::null())
        .spawn()
        .expect("started");
    let has_state = || {
        std::future::ready(if user.locate("state").exists() {
            Ok(())
        } else {
            Err("no checkpoint")
        })
    };
    testkit_base::until(
        "the checkpoint exists",
        testkit_base::user::TIMEOUT,
        has_state,
    )
    .await
    .expect("in time");
    prepare_kill()
        .args(["-KILL", &child.id().to_string()])
        .status()
        .expect("sent");
    child.wait().expect("ended");
    // The piece ends at its first output.
    fs::remove_file(user.locate("gate")).expect("removed");
    let has_ended = || {
        std::future::ready(if has_process_in(&user.locate(".")) {
            Err("the piece runs")
        } else {
            Ok(())
        })
    };
    testkit_base::until(
        "the piece has ended",
        testkit_base::user::TIMEOUT,
        has_ended,
    )
    .await
    .expect("in time");
    fs::remove_file(user.locate("keep")).expect("removed");
    assert_reports(
        &user.run(line),
        0,
        &["state, which was written while a start was killed"],
    );
    user.write("raw", "new\n");
    assert_eq!(ok(user.run(line)), "new\n");
}

#[test]
fn a_run_names_the_earlier_run_that_has_to_make_its_input_again() {
    require_linux!("observing");
    let user = create_user("");
    let first = |options: &str| {
        user.run_shell(
            &format!("run first --once {options}"),
            "head -c 3 raw > mid",
        )
    };
    let second = || user.run_shell("run second --once", "cat mid > out");
    let third = || user.run_shell("run third --once", "cat link; echo");
    symlink("out", user.locate("link")).expect("linked");
    [first(""), second(), third()]
        .into_iter()
        .for_each(|ran| _ = ok(ran));
    user.write("raw", "older\n");
    assert_reports(
        &third(),
        1,
        &[
            "link, which is outdated, because raw has changed; start the run `first`",
            " 1 reused",
        ],
    );
    assert!(ok(user.run("explain second")).contains("mid is outdated, because raw has changed"));
    ok(first(""));
    [second(), third()].iter().for_each(assert_quietly_reused);
    user.write("raw", "new\n");
    ok(first("--keep-results"));
    assert_quietly_reused(&third());
}

#[test]
fn what_a_later_run_has_edited_packed_or_removed_repeats_nothing() {
    require_linux!("observing");
    let later = [
        "sed -i s/^/x/ mid/a mid/b",
        "gzip mid/a mid/b",
        "rm -r mid",
        "mv mid kept",
        "tar cf mid/all.tar mid/? && rm mid/?",
        "echo x >> mid/a",
    ];
    for text in later {
        let user = create_user("mkdir -p mid; cp raw mid/$1");
        let start = || {
            [
                run_job(&user),
                user.run_shell("run count --once", "cat mid/* | wc -l"),
                user.run_shell("run later --once", text),
            ]
        };
        start().into_iter().for_each(|ran| _ = ok(ran));
        (0..2).for_each(|_| start().iter().for_each(assert_quietly_reused));
    }
}

#[test]
fn two_steps_that_edit_in_place_apply_each_edit_once() {
    require_linux!("observing");
    let user = create_user("");
    user.write("texts/a", "body\n");
    let start = |user: &User, footer: &str| {
        [("head", "1i heading"), ("foot", footer)].map(|(name, edit)| {
            user.run_with(&format!("run {name} --each texts -- sed -i"), &[edit])
        })
    };
    start(&user, "$a footer")
        .into_iter()
        .for_each(|ran| _ = ok(ran));
    start(&user, "$a footer")
        .iter()
        .for_each(assert_quietly_reused);
    assert_eq!(user.read("texts/a"), "heading\nbody\nfooter\n");
    assert_reports(
        &start(&user, "$a end")[1],
        0,
        &["its own earlier output texts/a"],
    );
    start(&user, "$a end")
        .iter()
        .for_each(assert_quietly_reused);
}

#[test]
fn runs_that_use_each_others_files_in_a_circle_end() {
    require_linux!("observing");
    let user = create_user("");
    ["x", "y"].iter().for_each(|path| user.write(path, "1\n"));
    for texts in [
        ["cat y > x", "cat x > y"],
        ["echo 1 > x; sed -i s/1/2/ y", "echo 1 > y; sed -i s/1/2/ x"],
    ] {
        for _ in 0..3 {
            ["one", "two"].iter().zip(texts).for_each(|(name, text)| {
                let ran = user.run_shell(&format!("run {name} --once"), text);
                assert!(
                    ran.code == 0 || ran.err.contains("the result is stale"),
                    "{}",
                    ran.err
                );
            });
        }
    }
}

#[test]
fn a_run_that_only_reads_a_file_runs_again_when_another_has_corrected_it() {
    require_linux!("observing");
    let user = create_user("");
    user.write("source", "old\n");
    ok(user.run_shell("run make --once", "cp source text"));
    for path in ["raw", "text"] {
        let check =
            || ok(user.run_shell(&format!("run check-{path} --once"), &format!("cat {path}")));
        assert_eq!(check(), "old\n");
        ok(user.run_shell(
            &format!("run fix-{path} --once"),
            &format!("sed -i s/old/new/ {path}"),
        ));
        assert_eq!(check(), "new\n");
    }
}

#[test]
fn a_piece_that_runs_again_is_told_about_the_files_of_its_earlier_run() {
    require_linux!("observing");
    let cases = [
        (
            "[ -e $1.out ] && exit; cp raw $1.out",
            1,
            "read a.out, which is outdated",
        ),
        (
            "cat raw >> table.csv",
            0,
            "appended to table.csv, which still has its earlier lines",
        ),
    ];
    for (script, code, note) in cases {
        let user = create_user(script);
        assert!(!run_job(&user).err.contains("ran again"));
        user.write("raw", "new\n");
        assert_reports(&run_job(&user), code, &[note]);
    }
}

#[test]
fn a_table_to_which_the_pieces_have_appended_is_missed() {
    require_linux!("observing");
    let user = create_user("echo $1 >> table.csv");
    let pack = || {
        user.run_with(
            "run packing --range 1..2 --join",
            &["gzip -f table.csv; echo", "--", "sh", "job.sh"],
        )
    };
    ok(pack());
    assert!(!pack().err.contains("is gone"));
    ok(run_job(&user));
    fs::remove_file(user.locate("table.csv")).expect("removed");
    (0..2).for_each(|_| {
        assert_reports(
            &run_job(&user),
            1,
            &["stale: table.csv, which reused pieces", " 2 reused"],
        )
    });
}

#[test]
fn pieces_that_have_shared_a_scratch_file_run_again() {
    require_linux!("observing");
    let script = "echo $1 > scratch; : > ready.$1; until [ -e ready.a ] && [ -e ready.b ]; do sleep 0.02; done; cat scratch";
    let user = create_user(script);
    let ran = user.run("run r --grid x=a,b --workers 2 -- sh job.sh {x}");
    assert_reports(
        &ran,
        1,
        &["stale: simultaneous pieces have overwritten and read scratch"],
    );
    assert_eq!(ok(run_job(&user)), "a\nb\n");
}

#[test]
fn every_link_on_a_path_counts() {
    require_linux!("observing");
    for script in [
        "cat current/bin/../model",
        "cd current/bin && cat ../model",
        "dirname $(realpath current/same)",
    ] {
        let user = create_user(script);
        for name in ["old", "new"] {
            user.write(format!("{name}/model"), format!("{name}\n"));
            ["same", "bin/same"]
                .iter()
                .for_each(|path| user.write(format!("{name}/{path}"), ""));
        }
        symlink("stable", user.locate("current"))
            .and_then(|()| symlink("old", user.locate("stable")))
            .expect("linked");
        ok(run_job(&user));
        assert_quietly_reused(&run_job(&user));
        fs::remove_file(user.locate("stable"))
            .and_then(|()| symlink("new", user.locate("stable")))
            .expect("linked");
        assert!(ok(run_job(&user)).ends_with("new\n"), "{script}");
    }
}

#[test]
fn a_list_that_is_opened_to_append_and_only_read_is_an_input() {
    require_linux!("observing");
    let user = create_user(
        "python3 -c 'file = open(\"names\", \"a+\"); file.seek(0); print(file.read())'",
    );
    ok(run_job(&user));
    assert_quietly_reused(&run_job(&user));
    user.write("names", "new");
    assert_eq!(ok(run_job(&user)), "new\nnew\n");
}

#[test]
fn an_exported_function_counts_and_is_named_where_it_cannot_be_called() {
    require_linux!("observing");
    let user = create_user("");
    let run = |word: &str, options: &str| {
        let marea = user.prepare("", &[]);
        let script = format!(
            "say() {{ echo {word}; }}; work() {{ say; }}; export -f say work; \"$0\" run r --once {options}"
        );
        let mut bash = Command::new("bash");
        bash.args(["-c", &script, PROGRAM])
            .current_dir(user.locate("."));
        bash.envs(
            marea
                .get_envs()
                .filter_map(|(name, value)| Some((name, value?))),
        );
        Ran::from(bash.output().expect("started"))
    };
    user.write("job.sh", "work");
    for options in ["-- bash job.sh", "--no-observe -- bash -c work"] {
        ok(run("old", options));
        assert_reports(&run("old", options), 0, &[" 1 reused"]);
        assert_eq!(ok(run("new", options)), "new\n");
    }
    assert_reports(
        &run("new", "--shell 'cd . && work'"),
        2,
        &["`work` is an exported function", "bash -c 'work"],
    );
}

#[test]
fn a_search_path_for_libraries_counts_only_if_it_leads_to_another_library() {
    require_linux!("observing");
    let mut user = create_user("./app");
    let build = "for v in old new; do mkdir $v; echo \"char *text(void) { return \\\"$v\\\"; }\" | cc -shared -fPIC -xc -o $v/libt.so -; done
        echo 'char *text(void); int puts(const char *); int main(void) { puts(text()); }' | cc -xc - -Lold -lt -Wl,--enable-new-dtags,-rpath,$PWD/old -o app";
    assert!(
        Command::new("sh")
            .args(["-ec", build])
            .current_dir(user.locate("."))
            .status()
            .expect("runs")
            .success()
    );
    assert_eq!(ok(run_job(&user)), "old\nold\n");
    user.variables
        .push(("LD_LIBRARY_PATH", "unrelated".to_owned()));
    assert_quietly_reused(&run_job(&user));
    user.variables.push(("LD_LIBRARY_PATH", "new".to_owned()));
    assert_reports(
        &run_job(&user),
        0,
        &["LD_LIBRARY_PATH now leads to another libt.so", " 0 reused"],
    );
}

#[test]
fn a_function_that_keeps_the_file_of_the_year_before_depends_on_it() {
    require_linux!("observing");
    let user = create_user("");
    let source = "kept = {}\ndef load(year):\n    if year not in kept: kept[year] = int(open(f'sales/{year}.txt').read())\n    \
                  return kept[year]\ndef growth(year: int): return load(year) - load(year - 1)";
    user.write("f.py", source);
    (2019..=2022).for_each(|year| user.write(format!("sales/{year}.txt"), "10"));
    let run = || ok(user.run("run r --range 2020..2022 --workers 1 --call f.py:growth"));
    run();
    user.write("sales/2021.txt", "15");
    assert_eq!(run(), "0\n5\n-5\n");
}

#[test]
fn a_program_that_makes_many_calls_keeps_all_its_cores() {
    require_linux!("observing");
    let source = "import os, subprocess, threading\nown = os.sched_getaffinity(0)\ndef check(): assert os.sched_getaffinity(0) == own\n\
                  def in_thread():\n    found = []\n    thread = threading.Thread(target=lambda: found.append(os.sched_getaffinity(0)))\n    \
                  thread.start(); thread.join(); assert found == [own]\n\
                  def in_child(): assert int(subprocess.check_output('nproc', env={})) == len(own)\n\
                  for ask in [check, in_thread, in_child] * 5:\n    for _ in range(500): os.stat('raw')\n    ask()";
    let user = create_user("");
    user.write("cores.py", source);
    ok(user.run("run r --once -- python3 cores.py"));
}
