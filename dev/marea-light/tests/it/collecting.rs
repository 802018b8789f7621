//! `--collect` on this computer.

use testkit_base::user::{User, assert_reports};

use crate::PROGRAM;

#[test]
fn the_files_that_each_piece_writes_become_part_of_the_result() {
    for work in [
        "-- sh job.sh",
        "--no-observe -- sh job.sh",
        "--call job.py:write",
        "--batch 2 -- sh job.sh",
    ] {
        let user = User::new(PROGRAM);
        user.write(
            "job.sh",
            "for n; do echo $n > results/$n.csv; echo $n > results/$n.tmp; sleep 0.05; done",
        );
        user.write(
            "job.py",
            "def write(n): open(f'results/{n}.csv', 'w').write(n + '\\n')",
        );
        user.write("results/earlier.csv", "");
        let line =
            format!("run r --range 1..3 --workers 3 --collect results/*.csv --save saved {work}");
        assert_reports(&user.run(&line), 0, &["saved 3 files"]);
        assert_eq!(
            user.list("saved/results"),
            ["1.csv", "2.csv", "3.csv"],
            "{work}"
        );
        assert_eq!(
            [user.read("saved/results/2.csv"), user.read("results/2.csv")],
            ["2\n"; 2]
        );
        assert_reports(&user.run(&line), 0, &["3 reused"]);
    }
}

#[test]
fn a_pattern_must_stay_below_the_working_folder_and_a_file_of_several_pieces_is_a_conflict() {
    let user = User::new(PROGRAM);
    for pattern in ["../x", "/tmp/x", "."] {
        assert_reports(
            &user.run(&format!("run r --range 1..1 --collect {pattern} -- echo")),
            2,
            &["below the working folder"],
        );
    }
    assert_reports(
        &user.run_shell(
            "run r --range 1..2 --workers 1 --collect all",
            "echo {} > all",
        ),
        1,
        &["same name"],
    );
    assert_reports(
        &user.run_shell("run r --range 1..2 --collect none", "echo {} > all"),
        0,
        &["no file that --collect matches"],
    );
    for option in ["", "--no-observe"] {
        let line = format!(
            "run copies --range 1..1 --again --collect copy* {option} -- cp -p all copy{{}}"
        );
        assert_reports(&user.run(&line), 0, &["the result's 1 file"]);
    }
}
