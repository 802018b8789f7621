//! `status` and `explain` say what ran, and `--from` says when that is outdated.

use std::process::Command;

use serde_json::Value;
use testkit_base::{
    require_linux,
    user::{User, assert_reports, ok},
};

use crate::PROGRAM;

fn run_git(user: &User, line: &str) -> String {
    let mut git = Command::new("git");
    git.args([
        "-c",
        "user.name=Test",
        "-c",
        "user.email=test@example.org",
        "-c",
        "commit.gpgsign=false",
    ])
    .args(line.split(' '));
    ok(git
        .current_dir(user.locate("."))
        .output()
        .expect("git runs")
        .into())
}

#[test]
fn the_status_keeps_the_time_and_the_commit_of_the_results_when_a_start_reuses_them() {
    let user = User::new(PROGRAM);
    run_git(&user, "init --quiet");
    run_git(&user, "commit --quiet --allow-empty -m first");
    let commit = run_git(&user, "rev-parse --short=12 HEAD");
    let start = || {
        ok(user.run("run r --grid x=1,2 --retries 1 -- echo {x}"));
        serde_json::from_str::<Value>(&ok(user.run("status r --local -o json"))).expect("JSON")
    };
    let first = start();
    run_git(&user, "commit --quiet --allow-empty -m second");
    let second = start();
    assert!(
        first["computed"][0].as_u64() >= first["start"].as_u64()
            && first["start"] != second["start"],
        "{first}"
    );
    assert_eq!(second["computed"], first["computed"]);
    let status = ok(user.run("status r --local"));
    for line in [
        "marea run r --grid x=1,2 --retries 1 -- echo '{x}'\n",
        &format!("commit    {commit}"),
        "computed  20",
    ] {
        assert!(status.contains(line), "{line}: {status}");
    }
}

#[test]
fn explain_lists_what_a_piece_has_read_and_written_and_what_has_changed() {
    require_linux!("observing");
    let user = User::new(PROGRAM);
    user.write(
        "job.sh",
        "[ -e local.yaml ] || cat settings > $1.txt; echo >> log",
    );
    user.write("settings", "old");
    ok(user.run("run r --grid x=a,b -- sh job.sh {x}"));
    let explained = ok(user.run("explain r --piece b"));
    for line in [
        "job.sh\n          settings\n",
        "missing   local.yaml",
        "wrote     b.txt",
        "log       log",
        "changed   nothing",
    ] {
        assert!(explained.contains(line), "{line}: {explained}");
    }
    assert!(
        !explained.contains("libc")
            && ok(user.run("explain r --piece #1 -o wide")).contains("libc")
    );
    user.write("settings", "new");
    assert!(ok(user.run("explain r --piece b")).contains("changed   settings has changed"));
    assert_reports(
        &user.run("explain r --piece c"),
        2,
        &["the run has no piece `c`"],
    );
}

#[test]
fn a_step_is_refused_while_an_earlier_one_is_outdated() {
    for option in ["", "--no-observe"] {
        let user = User::new(PROGRAM);
        user.write("in/a", "old");
        let first = || ok(user.run(&format!("run first --each in {option} -- cat")));
        let second = || user.run("run second --from first -- cat");
        let third = || user.run("run third --from second -- cat");
        first();
        assert!(![second().err, third().err].concat().contains("outdated"));
        user.write("in/a", "new");
        assert_reports(
            &third(),
            1,
            &[
                "the run `first` is outdated, because in/a has changed",
                "the steps up to `second`",
            ],
        );
        for option in ["--ignore in/a", "--keep-results"] {
            assert_eq!(
                ok(user.run(&format!("run third --from second {option} -- cat"))),
                "old"
            );
        }
        first();
        assert_reports(
            &third(),
            1,
            &["the run `second` is outdated, because `first` has other results now"],
        );
        user.write("in/b", "");
        assert_reports(
            &second(),
            1,
            &["the run `first` is outdated, because in/b is new"],
        );
    }
}
