//! An unobserved piece runs again after an edit of any file that it may have read in the working folder.

use testkit_base::user::{Ran, User, assert_reports, ok};

use crate::PROGRAM;

const RUN: &str = "marea run r --lines list --no-observe --save saved";

fn create_user() -> User {
    let user = User::new(PROGRAM);
    user.write(
        "job.sh",
        "cat conf/settings $1; echo $1 >> progress.txt; cp conf/settings $2/$(basename $1)",
    );
    user.write("list", "in/a\nin/b\n");
    for path in [
        "conf/settings",
        "in/a",
        "in/b",
        "in/c",
        "progress.txt",
        ".hidden/file",
        "lab.ipynb",
        "other.ipynb",
        "out.txt",
    ] {
        user.write(path, "old\n");
    }
    user
}

fn run(user: &User, options: &str) -> Ran {
    user.run_script(&format!(
        "JPY_SESSION_NAME=work/lab.ipynb {RUN} {options} -- sh job.sh {{}} {{out}} > out.txt"
    ))
}

#[test]
fn an_edit_between_two_starts_repeats_all_pieces_once() {
    let edits = [
        ("conf/settings", "echo new > conf/settings"),
        ("conf/settings", "echo new > next; mv next conf/settings"),
        (
            "conf/settings",
            "cp -p conf/settings .old; echo new > conf/settings; touch -r .old conf/settings",
        ),
        ("progress.txt", ": > progress.txt"),
        ("other.ipynb", "rm other.ipynb"),
    ];
    for (path, edit) in edits {
        let user = create_user();
        ok(run(&user, ""));
        ok(user.run_script(edit));

        let reason = format!("2 pieces run again, because {path} has changed");
        assert_reports(&run(&user, "--dry-run"), 0, &[]);
        assert_reports(
            &run(&user, ""),
            0,
            &[&reason, &format!("--ignore {path}"), " 0 reused"],
        );
        assert!(
            user.read("out.txt")
                .starts_with(&user.read("conf/settings"))
        );
        assert_reports(&run(&user, ""), 0, &[" 2 reused"]);
    }
}

#[test]
fn the_exceptions_repeat_at_most_their_own_pieces() {
    let user = create_user();
    ok(run(&user, ""));

    let edits = [
        (
            "echo new | tee .hidden/file lab.ipynb > out.txt; rm -r saved",
            "2 pieces done, 2",
        ),
        (
            "touch conf/settings; chmod g+w conf/settings; echo 1 > new",
            "2 pieces done, 2",
        ),
        ("echo 2 > new", "2 pieces done, 2"),
        ("rm new; echo new > in/b", "2 pieces done, 1"),
        ("echo in/c >> list", "3 pieces done, 2"),
    ];
    for (edit, counts) in edits {
        ok(user.run_script(edit));
        assert_reports(&run(&user, ""), 0, &[&format!("{counts} reused")]);
    }
}

#[test]
fn an_edit_counts_until_it_is_ignored_or_kept_and_also_for_pieces_that_are_listed_later() {
    let user = create_user();
    ok(run(&user, ""));

    user.write("conf/settings", "new\n");
    assert_reports(&run(&user, "--ignore conf"), 0, &[" 2 reused"]);
    user.write("list", "in/a\n");
    assert_reports(&run(&user, ""), 0, &[" 0 reused"]);
    user.write("list", "in/a\nin/b\n");
    assert_reports(&run(&user, "--ignore conf"), 0, &[" 2 reused"]);
    assert_reports(&run(&user, ""), 0, &[" 1 reused"]);

    user.write("conf/settings", "newer\n");
    assert_reports(
        &run(&user, "--keep-results"),
        0,
        &["although conf/settings has changed", " 2 reused"],
    );
    assert_reports(&run(&user, ""), 0, &[" 2 reused"]);
}

#[test]
fn an_edit_after_a_killed_first_start_counts_but_not_what_its_pieces_have_written() {
    for (edit, reused) in [
        (":", " 1 reused"),
        ("echo new > conf/settings", " 0 reused"),
    ] {
        let user = create_user();
        let wait = "until marea status r --local | grep -q '1 of 2'; do sleep 0.05; done";
        user.write("job.sh", format!("cat conf/settings; [ $1 = in/a ] || [ -e .killed ] || {{ {wait}; echo >> progress.txt; : > .killed; kill -9 $PPID; }}"));
        assert_ne!(run(&user, "-j 1").code, 0);

        // Marea cannot know when a start has ended within the second after its last sign of life.
        ok(user.run_script(&format!("sleep 1.1; {edit}")));
        assert_reports(&run(&user, ""), 0, &[reused]);
    }
}

#[test]
fn an_edit_counts_behind_a_link_and_after_another_command_has_named_the_file() {
    let user = User::new(PROGRAM);
    user.write("../elsewhere/settings", "old\n");
    user.write("job.sh", "cat linked/settings");
    ok(user.run_script("ln -s ../elsewhere linked"));
    let run = |command| ok(user.run(&format!("run r --once --no-observe -- {command}")));
    run("sh job.sh");
    run("cat linked/settings");

    user.write("../elsewhere/settings", "new\n");
    assert_eq!(run("sh job.sh"), "new\n");
}

#[test]
fn two_runs_that_write_large_files_come_to_rest() {
    let user = User::new(PROGRAM);
    user.write("job.sh", "seq 100000 > $1.out");
    let run = |name| {
        user.run(&format!(
            "run {name} --once --no-observe -- sh job.sh {name}"
        ))
    };
    for notes in ["1", "2", "3"] {
        user.write("notes", notes);
        ok(run("a"));
        ok(run("b"));
    }

    for name in ["a", "b"] {
        assert_reports(&run(name), 0, &[" 1 reused"]);
    }
}
