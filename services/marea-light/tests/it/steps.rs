//! `--from`: a run that continues another one.

use testkit_base::user::{User, assert_reports, ok};

use crate::PROGRAM;

#[test]
fn one_changed_input_runs_one_piece_of_each_step() {
    let user = User::new(PROGRAM);
    ["a", "b", "c"].into_iter().for_each(|name| user.write(format!("in/{name}"), format!("{name}1\n")));
    let run_all = || {
        [
            user.run_shell("run first --each in", "cat {}; tr a-z A-Z < {} > {out}/{name}.upper"),
            user.run_shell("run second --from first", "cat - {}/{name}.upper; echo {name}"),
            user.run("run third --from second -- paste -s -d+"),
        ]
    };
    assert_eq!(run_all().map(ok)[2], "a1+A1+a\nb1+B1+b\nc1+C1+c\n");
    run_all().iter().for_each(|ran| assert_reports(ran, 0, &["3 reused"]));
    user.write("in/b", "b2\n");
    let steps = run_all();
    steps.iter().for_each(|ran| assert_reports(ran, 0, &["2 reused"]));
    assert_eq!(steps[2].out, "a1+A1+a\nb2+B2+b\nc1+C1+c\n");
    std::fs::remove_file(user.locate("in/a")).expect("removed");
    assert_eq!(run_all().map(ok)[2], "b2+B2+b\nc1+C1+c\n");
}

#[test]
fn columns_carry_over_to_commands_functions_and_tables() {
    let user = User::new(PROGRAM);
    // The names conflict only in the merged result.
    assert_reports(&user.run_shell("run first --grid rate=1,2", "echo model{rate} > {out}/model"), 1, &["same name"]);
    assert_eq!(ok(user.run("run list --from first -- ls")), "model\nmodel\n");
    assert_eq!(
        ok(user.run_shell("run second --from first --grid k=x", "echo {rate}{k} $(cat {}/model)")),
        "1x model1\n2x model2\n"
    );
    user.write(
        "score.py",
        "import sys\ndef score(rate: int):\n    return {'twice': 2 * rate, 'read': sys.stdin.read()}\n",
    );
    ok(user.run("run third --from second --call score.py:score"));
    let row = &user.read_table("third")[1];
    assert_eq!(format!("{} {} {} {}", row["rate"], row["k"], row["twice"], row["read"]), r#""2" "x" 4 "2x model2\n""#);
    assert_eq!(ok(user.run("run all --from second --batch 9 -- cat")), "1x model1\n2x model2\n");
}

#[test]
fn results_with_and_without_the_appended_folder_are_never_mixed() {
    let user = User::new(PROGRAM);
    let run_both = |text: &str| {
        user.write("in/b", text);
        ok(user.run_shell("run first --each in", "cat {}; touch {out}/{name}"));
        user.run("run second --from first -- echo")
    };
    user.write("in/a", "");
    assert_ne!(ok(run_both("")), "\n\n");
    assert_eq!(ok(run_both("text")), "\n\n");
}

#[test]
fn a_missing_or_incomplete_earlier_run_is_named() {
    let user = User::new(PROGRAM);
    assert_reports(&user.run("run second --from first -- cat"), 2, &["there is no run `first`"]);
    assert_eq!(user.run("run first --range 0..1 -- test 1 =").code, 1);
    assert_reports(
        &user.run("run second --from first -- cat"),
        2,
        &["the run `first` is incomplete: 1 of 2 pieces done, 1 failed"],
    );
    assert_reports(&user.run("run first --from first -- cat"), 2, &["cannot continue itself"]);
}
