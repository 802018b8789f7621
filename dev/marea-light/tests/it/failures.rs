//! Failed pieces, retries and time limits.

use testkit_base::user::{User, assert_reports, ok};

use crate::PROGRAM;

/// Every piece prints a line and writes a file. Then the second fails, and the third is killed.
const TWO_FAIL: &str =
    "echo out{}; touch {out}/{}; case {} in 2) echo boom >&2; exit 7;; 3) kill -9 $$;; esac";

#[test]
fn failed_pieces_are_listed_and_only_the_others_are_delivered() {
    let user = User::new(PROGRAM);
    let ran = user.run_with(
        "run some --range 1..4 --save saved --join",
        &["touch joined", "--shell", TWO_FAIL],
    );
    let listed = [
        "failed: 2: exit code 7\n    boom\n",
        "failed: 3: signal 9",
        "2 of 4 pieces done, 2 failed",
    ];
    assert_reports(&ran, 1, &listed);
    assert_eq!(user.list("."), ["saved"], "--join did not run");
    assert_eq!(user.list("saved"), ["1", "4"]);

    let result = user.run("result some --local");
    assert_reports(&result, 1, &["warning:", "2 of 4 pieces"]);
    assert_eq!(result.out, "out1\nout4\n");
    assert_reports(
        &user.run("result some --local --save later"),
        1,
        &["warning:"],
    );
    assert_eq!(user.list("later"), ["1", "4"]);
}

#[test]
fn the_log_of_a_piece_is_found_by_its_value_or_position() {
    let user = User::new(PROGRAM);
    assert_eq!(user.run_shell("run some --range 1..4", TWO_FAIL).code, 1);
    let log = ok(user.run("logs some --local --piece 2"));
    assert!(
        log.contains("exit code 7") && log.contains("boom\n") && !log.contains("out1"),
        "{log}"
    );
    assert_eq!(ok(user.run("logs some --local --piece #1")), log);
    assert_reports(
        &user.run("logs some --local --piece 9"),
        2,
        &["no piece `9`"],
    );
}

#[test]
fn fail_fast_starts_no_piece_after_the_first_failure() {
    let user = User::new(PROGRAM);
    let ran = user.run_shell(
        "run fast --range 1..4 --workers 1 --fail-fast",
        "echo {} >> started; test {} != 2",
    );
    assert_reports(&ran, 1, &["1 of 4 pieces done, 1 failed", "--fail-fast"]);
    assert_eq!(user.read("started"), "1\n2\n");
}

#[test]
fn each_piece_has_its_own_retries_and_only_its_last_attempt_counts() {
    let user = User::new(PROGRAM);
    // Piece N succeeds at attempt N. `ls` would show the files of an earlier attempt.
    let text =
        "echo try >> tries{}; echo out{}; ls {out}; touch {out}/{}; test $(wc -l < tries{}) -ge {}";
    let ran = user.run_shell("run flaky --range 1..3 --retries 1", text);
    assert_reports(&ran, 1, &["failed: 3: exit code 1 (2 attempts)"]);
    assert_eq!(
        ["tries1", "tries2", "tries3"].map(|name| user.read(name).lines().count()),
        [1, 2, 2]
    );
    assert_eq!(user.run("result flaky --local").out, "out1\nout2\n");
}

#[test]
fn a_piece_fails_at_its_time_limit() {
    let user = User::new(PROGRAM);
    let ran = user.run_shell(
        "run slow --range 1..1 --piece-time-limit 1s",
        "echo out{}; sleep 100",
    );
    assert_reports(&ran, 1, &["failed: 1: stopped at its time limit"]);
    assert_eq!(user.run("result slow --local").out, "");
}

#[test]
fn a_run_ends_at_its_time_limit() {
    let ran =
        User::new(PROGRAM).run("run slow --range 100..102 --workers 1 --time-limit 4s -- sleep");
    assert_reports(
        &ran,
        1,
        &[
            "0 of 3 pieces done",
            "the run has reached its time limit of 4s",
        ],
    );
}

#[test]
fn a_failed_join_is_reported_and_a_corrected_one_reuses_the_pieces() {
    let user = User::new(PROGRAM);
    let ran = user.run_with(
        "run sum --range 1..2 --join",
        &["echo wrong >&2; exit 4", "--", "echo"],
    );
    assert_reports(&ran, 1, &["failed: --join: exit code 4\n    wrong\n"]);
    let ran = user.run_with("run sum --range 1..2 --join", &["sort -r", "--", "echo"]);
    assert_reports(&ran, 0, &["2 reused"]);
    assert_eq!(ran.out, "2\n1\n");
}

#[test]
fn the_last_lines_of_a_piece_have_no_color_codes() {
    let ran = User::new(PROGRAM).run_shell(
        "run red --range 1..1",
        r"printf '\033[1;31merror\033[0m in {}\n' >&2; false",
    );
    assert_reports(&ran, 1, &["exit code 1\n    error in 1\n"]);
}

#[test]
fn a_failure_without_standard_error_shows_the_end_of_standard_output() {
    let mut user = User::new(PROGRAM);
    user.variables.push(("KEY", "a-long-secret".to_owned()));

    let ran = user.run_shell(
        "run lint --once --secret KEY",
        "seq 101 120; echo with $KEY; exit 1",
    );
    assert_reports(
        &ran,
        1,
        &["exit code 1\n    117\n    118\n    119\n    120\n    with "],
    );
    assert!(!ran.err.contains("a-long-secret"), "{}", ran.err);

    for text in [
        "echo printed; echo cause >&2; exit 1",
        r"printf 'printed\000\001'; exit 1",
    ] {
        let ran = user.run_shell("run other --once", text);
        assert!(ran.code == 1 && !ran.err.contains("printed"), "{}", ran.err);
    }
}
