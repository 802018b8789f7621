//! Exit code 0 means that the result is current: a piece runs again, or the run fails and names the remedy.

use testkit_base::{
    require_linux,
    user::{Ran, User, assert_reports, ok},
};

use crate::PROGRAM;

const TABLE: &str = "../home/.cache/fit/table";

/// Returns a user whose `job.sh` keeps a table of `raw` in the home folder, between two further texts.
fn create_user(before: &str, after: &str) -> User {
    let mut user = User::new(PROGRAM);
    user.write("../home/.cache/fit/.keep", "");
    let home = user.locate("../home").canonicalize().expect("exists");
    user.variables.push(("HOME", home.display().to_string()));

    user.write(
        "job.sh",
        format!("t=~/.cache/fit/table; {before}; [ -e $t ] || sort raw > $t; cat $t; {after}\n"),
    );
    user.write("raw", "old\n");
    user
}

fn run_job(user: &User, options: &str) -> Ran {
    user.run(&format!(
        "run r --grid x=a,b --workers 1 {options} -- sh job.sh {{x}}"
    ))
}

#[test]
fn looking_at_a_changed_file_or_writing_an_output_is_no_check_of_a_cache() {
    require_linux!("observing");
    let scripts = [
        ("[ -e raw ]", ":"),
        ("[ -s raw ]", "cp $t $1.out"),
        ("wc -l raw >&2", ":"),
        ("wc -l raw >&2", "cp $t $1.out; echo $1 >> ~/.cache/fit/log"),
        ("wc -l raw >&2", "d=$(mktemp -d); cp $t $d; rm -r $d"),
        ("exec 9> $t.lock; flock 9", ":"),
    ];
    for (before, after) in scripts {
        for edited in ["raw", "job.sh"] {
            let user = create_user(before, after);
            ok(run_job(&user, ""));
            user.write(edited, user.read(edited) + "# new\n");

            let reason =
                format!("fit/table, which is outdated, because {edited} has changed; delete it");
            for _ in 0..2 {
                let ran = run_job(&user, "");
                assert_reports(
                    &ran,
                    1,
                    &["error: the result is stale", &reason, "--ignore"],
                );
                assert_eq!(ran.out, "", "{before} … {after}");
            }

            pieces::remove_folder(&user.locate(TABLE));
            assert_eq!(
                ok(run_job(&user, "")),
                ok(user.run_script("sort raw; sort raw"))
            );
        }
    }
}

#[test]
fn a_stale_result_is_not_joined_saved_or_continued_until_its_cache_is_accepted() {
    require_linux!("observing");
    let user = create_user(":", ":");
    user.write("join.sh", "cat > $1/all; : > .joined");
    let run = |options| {
        let line = format!("run r --once --save saved {options} --join");
        user.run_with(&line, &["sh join.sh {out}", "--", "sh", "job.sh"])
    };
    ok(run(""));
    ok(user.run_script("rm -r saved .joined; echo new > raw"));

    assert_reports(&run(""), 1, &["the result is stale"]);
    assert!(!user.locate("saved").exists() && !user.locate(".joined").exists());
    assert_reports(&user.run("result r --local"), 1, &["the result is stale"]);
    assert_reports(
        &user.run("run later --from r -- cat"),
        2,
        &["`r` has a stale result"],
    );
    assert_reports(&run("--dry-run"), 0, &["warning: pieces have read"]);

    assert_reports(&run("--ignore table"), 0, &[" 1 reused"]);
    assert_eq!(user.read("saved/all"), "old\n");
}

#[test]
fn a_cache_is_current_if_its_program_uses_hashes_or_it_is_an_index() {
    require_linux!("observing");
    let keeper = "import os, tempfile\nt = os.path.expanduser('~/.cache/fit/table')\n\
                  if not os.path.exists(t): open(t, 'w').write('1'); open(t + '-' + '1' * 32, 'w')\n\
                  with tempfile.TemporaryDirectory(): print(open(t).read() + open(t + '-' + '1' * 32).read())\n";
    let index = "import os\nt = os.path.expanduser('~/.cache/fit/table')\n\
                 if not os.path.exists(t):\n    fonts = [os.path.exists(f'/fonts/{n}') for n in range(20)]\n    \
                 open(t + '-lock', 'x').close(); open(t, 'w').write('1'); os.remove(t + '-lock')\n\
                 print(open(t).read())\n";
    for source in [keeper, index] {
        let user = create_user(":", ":");
        let run = || user.run("run r --range 1..2 --workers 1 -- python3 tool.py");
        user.write("tool.py", source);
        ok(run());

        user.write("tool.py", format!("{source}print(2)"));
        assert_eq!(ok(run()), "1\n2\n1\n2\n");
        assert_reports(&run(), 0, &[" 2 reused"]);

        pieces::remove_folder(&user.locate(TABLE));
        assert_reports(&run(), 0, &["table is gone", " 0 reused"]);
    }
}

#[test]
fn a_tagged_cache_from_the_file_of_one_piece_fails_that_piece_and_its_deletion_repeats_all() {
    require_linux!("observing");
    for starts_between in [false, true] {
        let user = User::new(PROGRAM);
        let tag = "echo 'Signature: 8a477f597d28d172789f06886806bc55' > memo/CACHEDIR.TAG";
        user.write(
            "job.sh",
            format!(
                "[ -d memo ] || {{ mkdir memo; {tag}; cp $1.txt memo/first; }}; cat memo/first"
            ),
        );
        user.write("a.txt", "old\n");
        ok(run_job(&user, ""));

        user.write("a.txt", "new\n");
        if starts_between {
            assert_reports(
                &run_job(&user, ""),
                1,
                &["memo/first, which is outdated, because a.txt has changed"],
            );
        }
        pieces::remove_folder(&user.locate("memo"));
        assert_eq!(ok(run_job(&user, "")), "new\nnew\n");
    }
}

#[test]
fn a_new_time_repeats_a_piece_only_if_it_has_not_opened_its_file() {
    require_linux!("observing");
    for (command, reused) in [("date -r {} +%Y", " 1 reused"), ("cat {}", " 2 reused")] {
        let user = User::new(PROGRAM);
        ok(user.run_script("mkdir in; echo 1 | tee in/a > in/b; touch -t 202006150000 in/*"));
        let run = || user.run(&format!("run r --each in -- {command}"));
        ok(run());
        assert_reports(&run(), 0, &[" 2 reused"]);

        ok(user.run_script("touch -t 202406150000 in/b"));
        assert_reports(&run(), 0, &[reused]);
    }
}

#[test]
fn a_new_module_repeats_a_piece_that_may_have_asked_for_it() {
    require_linux!("observing");
    let calls = [
        "importlib.import_module('site_' + sys.argv[1])",
        "__import__(f'site_{sys.argv[1]}')",
        "exec('import site_%s' % sys.argv[1])",
        "pkgutil.resolve_name(open('settings').read())",
    ];
    for call in calls {
        let user = User::new(PROGRAM);
        user.write("settings", "site_north");
        user.write(
            "job.py",
            format!(
                "import importlib, pkgutil, sys\ntry: {call}\nexcept ImportError: print('default')"
            ),
        );
        let run = || ok(user.run("run r --grid site=north -- python3 job.py {site}"));
        assert_eq!(run(), "default\n");

        user.write("site_north.py", "print('north')");
        assert_eq!(run(), "north\n", "{call}");
    }
}

#[test]
fn a_file_that_is_open_when_the_pieces_start_counts() {
    require_linux!("the list of open files");
    let user = create_user(":", ":");
    let run = || user.run_script("marea run r --once --shell 'cat <&7' 7< raw");
    assert_eq!(ok(run()), "old\n");
    assert_reports(&run(), 0, &[" 1 reused"]);

    user.write("raw", "new\n");
    assert_eq!(ok(run()), "new\n");
}

#[test]
fn a_step_that_has_missed_the_file_of_an_earlier_one_fails_until_that_is_made_again() {
    require_linux!("observing");
    for (later, reason) in [
        (
            "sed -i s/old/marked/ mid",
            "as the later run `later` has edited it",
        ),
        ("rm mid", "which the run `later` has removed"),
    ] {
        let user = create_user(":", ":");
        user.write("weights", "1\n");
        let make = || ok(user.run_shell("run make --once", "cp raw mid"));
        let read = || user.run_shell("run read --once", "cat weights; cat mid || :");
        make();
        ok(read());
        ok(user.run_shell("run later --once", later));

        user.write("weights", "2\n");
        make();
        for _ in 0..2 {
            assert_reports(&read(), 1, &[reason]);
        }
        make();
        assert_eq!(ok(read()), "2\nold\n");
    }
}

#[test]
fn a_piece_that_takes_its_old_result_from_a_file_of_all_pieces_fails_until_that_is_deleted() {
    require_linux!("observing");
    let scripts = [
        "touch memo; grep -q ^$1 memo || echo $1 $(cat raw) >> memo; grep ^$1 memo",
        "m=$(cat memo 2> /dev/null); echo \"$m\" | grep -q ^$1 || m=\"$1 $(cat raw)\n$m\"; echo \"$m\" | tee memo | grep ^$1",
    ];
    for script in scripts {
        let user = create_user(":", ":");
        user.write("job.sh", script);
        ok(run_job(&user, ""));

        user.write("raw", "new\n");
        for _ in 0..2 {
            assert_reports(
                &run_job(&user, ""),
                1,
                &["memo, which is outdated, because raw has changed"],
            );
        }
        pieces::remove_folder(&user.locate("memo"));
        assert_eq!(ok(run_job(&user, "")), "a new\nb new\n", "{script}");
    }
}

#[test]
fn a_join_may_rewrite_a_file_for_the_next_start() {
    require_linux!("observing");
    let user = create_user(":", ":");
    for expected in ["old!\n", "old!!\n"] {
        ok(user.run_with(
            "run r --once --join",
            &["sed 's/$/!/' > raw", "--", "cat", "raw"],
        ));
        assert_eq!(user.read("raw"), expected);
    }
}
