//! `--from`: a run that continues another one.

use testkit_base::{
    programs::find_programs,
    user::{User, assert_reports, ok},
};

use crate::PROGRAM;

const SAMPLE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/samples/align");
const COUNT_ALIGNED: &str =
    "for bam in bams/*.bam; do echo $(basename $bam .bam) $(samtools view -c -F 4 $bam); done";

#[test]
fn one_changed_input_runs_one_piece_of_each_step() {
    let user = User::new(PROGRAM);
    ["a", "b", "c"]
        .into_iter()
        .for_each(|name| user.write(format!("in/{name}"), format!("{name}1\n")));
    let run_all = || {
        [
            user.run_shell(
                "run first --each in",
                "cat {}; tr a-z A-Z < {} > {out}/{name}.upper",
            ),
            user.run_shell(
                "run second --from first",
                "cat - {}/{name}.upper; echo {name}",
            ),
            user.run("run third --from second -- paste -s -d+"),
        ]
    };
    assert_eq!(run_all().map(ok)[2], "a1+A1+a\nb1+B1+b\nc1+C1+c\n");
    run_all()
        .iter()
        .for_each(|ran| assert_reports(ran, 0, &["3 reused"]));
    user.write("in/b", "b2\n");
    let steps = run_all();
    steps
        .iter()
        .for_each(|ran| assert_reports(ran, 0, &["2 reused"]));
    assert_eq!(steps[2].out, "a1+A1+a\nb2+B2+b\nc1+C1+c\n");
    std::fs::remove_file(user.locate("in/a")).expect("removed");
    assert_eq!(run_all().map(ok)[2], "b2+B2+b\nc1+C1+c\n");
}

#[test]
fn columns_carry_over_to_commands_functions_and_tables() {
    let user = User::new(PROGRAM);
    // The names conflict only in the merged result.
    assert_reports(
        &user.run_shell(
            "run first --grid rate=1,2",
            "echo model{rate} > {out}/model",
        ),
        1,
        &["same name"],
    );
    assert_eq!(
        ok(user.run("run list --from first -- ls")),
        "model\nmodel\n"
    );
    assert_eq!(
        ok(user.run_shell(
            "run second --from first --grid k=x",
            "echo {rate}{k} $(cat {}/model)"
        )),
        "1x model1\n2x model2\n"
    );
    user.write(
        "score.py",
        "import sys\ndef score(rate: int):\n    return {'twice': 2 * rate, 'read': sys.stdin.read()}\n",
    );
    ok(user.run("run third --from second --call score.py:score"));
    let row = &user.read_table("third")[1];
    assert_eq!(
        format!(
            "{} {} {} {}",
            row["rate"], row["k"], row["twice"], row["read"]
        ),
        r#""2" "x" 4 "2x model2\n""#
    );
    assert_eq!(
        ok(user.run("run all --from second --batch 9 -- cat")),
        "1x model1\n2x model2\n"
    );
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
    assert_reports(
        &user.run("run second --from first -- cat"),
        2,
        &["there is no run `first`"],
    );
    assert_eq!(user.run("run first --range 0..1 -- test 1 =").code, 1);
    assert_reports(
        &user.run("run second --from first -- cat"),
        2,
        &["the run `first` is incomplete: 1 of 2 pieces done, 1 failed"],
    );
    assert_reports(
        &user.run("run first --from first -- cat"),
        2,
        &["cannot continue itself"],
    );
}

#[test]
fn a_group_gets_the_outputs_and_files_of_its_members() {
    let user = User::new(PROGRAM);
    let run_both = |sheet: &str| {
        user.write("lanes.csv", format!("sample,lane\n{sheet}"));
        ok(user.run_shell(
            "run lanes --rows lanes.csv",
            "echo {lane}; touch {out}/{sample}{lane}",
        ));
        user.run_shell(
            "run samples --from lanes --group-by sample",
            "echo {sample}: $(cat) $(ls {})",
        )
    };
    assert_eq!(
        ok(run_both("oak,1\nash,2\noak,3\n")),
        "oak: 1 3 oak1 oak3\nash: 2 ash2\n"
    );
    let dropped = run_both("oak,1\nash,2\n");
    assert_reports(&dropped, 0, &["1 reused"]);
    assert_eq!(dropped.out, "oak: 1 oak1\nash: 2 ash2\n");
    assert_reports(
        &user.run("run bad --from lanes --group-by tree -- cat"),
        2,
        &["its columns are: sample, lane"],
    );
}

#[test]
fn a_step_without_a_source_runs_again_when_its_file_changes() {
    let user = User::new(PROGRAM);
    user.write("genome", "old");
    assert_eq!(ok(user.run("run index --once -- cat genome")), "old");
    assert_reports(
        &user.run("run index --once -- cat genome"),
        0,
        &["1 reused"],
    );
    user.write("genome", "newer");
    assert_eq!(ok(user.run("run index --once -- cat genome")), "newer");
}

#[test]
#[ignore = "servers"]
fn the_sample_with_bwa_and_samtools_repeats_only_the_sample_of_a_changed_or_dropped_lane() {
    let Some(_) = find_programs(["bwa", "samtools"]) else {
        return;
    };
    let user = User::new(PROGRAM);
    let run =
        |before: &str| user.run_script(&format!("{before}\n{SAMPLE}/pipeline.sh\n{COUNT_ALIGNED}"));
    assert_eq!(
        ok(run(&format!("python3 {SAMPLE}/simulate.py"))),
        "ash 200\noak 200\n"
    );
    let changed = run("sed -i.old 1,4d reads/oak_L1_R?.fastq");
    assert_reports(
        &changed,
        0,
        &[
            "1 of 1 piece done, 1 reused",
            "4 pieces done, 3 reused",
            "2 pieces done, 1 reused",
        ],
    );
    assert_eq!(changed.out, "ash 200\noak 198\n");
    let dropped = run("sed -i.old /ash,L2/d lanes.csv");
    assert_reports(
        &dropped,
        0,
        &["3 pieces done, 3 reused", "2 pieces done, 1 reused"],
    );
    assert_eq!(dropped.out, "ash 100\noak 198\n");
    assert_eq!(ok(run("sed -i.old /ash/d lanes.csv")), "oak 198\n");
}

#[test]
fn a_step_is_reused_if_its_input_has_the_same_bytes() {
    let user = User::new(PROGRAM);
    let run_steps = |script: &str| {
        user.write("first.sh", script);
        ok(user.run("run first --grid n=1,2 --grid k=x -- sh first.sh {n} {out} {k}"));
        [
            user.run_shell("run second --from first", "cat; ls -l {}"),
            user.run("run all --from first --group-by k -- cat"),
        ]
    };
    run_steps("echo $1; echo a > $2/$1.txt");

    for ran in run_steps("# edited\necho $1; echo a > $2/$1.txt; echo a remark >&2") {
        assert!(ran.code == 0 && !ran.err.contains("running"), "{}", ran.err);
    }
    let later = user.run("run third --from second -- cat");
    assert!(!later.err.contains("outdated"), "{}", later.err);

    let changes = [
        "echo $1; echo b > $2/$1.txt",
        "echo $1; echo b > $2/$1.csv",
        "echo $1; echo b > $2/$1.csv; chmod +x $2/$1.csv",
        "echo $1; echo b; : > $2/$1.csv; chmod +x $2/$1.csv",
    ];
    for script in changes {
        run_steps(script)
            .iter()
            .for_each(|ran| assert_reports(ran, 0, &["the input has changed", " 0 reused"]));
    }
}
