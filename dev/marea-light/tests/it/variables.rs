//! A changed variable repeats the pieces whose own code names it.

use std::{fs, path::Path};

use testkit_base::{
    require_linux,
    user::{Ran, User, assert_reports, ok},
};

use crate::PROGRAM;

fn run_with(user: &User, variables: &[(&str, &str)], line: &str, more: &[&str]) -> Ran {
    user.prepare(line, more)
        .envs(variables.iter().copied())
        .output()
        .expect("started")
        .into()
}

fn create_project() -> User {
    let user = User::new(PROGRAM);
    user.write("job.sh", "echo ${STAGE-none}");
    user.write("settings", "word=${STAGE-none}");
    user.write("loads.sh", ". ./settings; echo $word");
    user.write_program("tool", "#!/bin/sh\necho ${STAGE-none}");
    user.write(
        "config.py",
        "import os\nSTAGE = os.environ.get('STAGE', 'none')",
    );
    user.write(
        "job.py",
        "import config\ndef work(piece):\n    return config.STAGE\nif __name__ == '__main__':\n    print(work(0))",
    );
    user.write("jobs/first", "echo ${STAGE-none}");
    user.write("list", "echo ${STAGE-none}\n");
    user
}

#[test]
fn a_named_variable_repeats_pieces_when_it_is_set_changed_or_removed() {
    let commands: [(&str, &[&str]); 9] = [
        ("--each jobs -- sh", &[]),
        ("--range 1..1 -- sh job.sh", &[]),
        ("--range 1..1 -- sh loads.sh", &[]),
        ("--range 1..1 -- ./tool", &[]),
        ("--range 1..1 -- python3 job.py", &[]),
        ("--range 1..1 --call job.py:work", &[]),
        (
            "--range 1..1 -- python3 -c",
            &["import os; print(os.getenv('STAGE', 'none'))"],
        ),
        ("--lines list --commands", &[]),
        ("--range 1..1 --join", &["sh job.sh", "--", "true"]),
    ];
    for (options, more) in commands {
        for observing in ["", "--no-observe"] {
            let user = create_project();
            let line = format!("run r {observing} {options}");
            let run = |variables| run_with(&user, variables, &line, more);

            assert_eq!(ok(run(&[])), "none\n", "{line}");
            let ran = run(&[("STAGE", "dev")]);
            assert_reports(&ran, 0, &["again, because the variable STAGE has changed"]);
            assert_eq!(ran.out, "dev\n", "{line}");

            let ran = run(&[("STAGE", "dev"), ("OTHER", "1")]);
            assert!(
                ran.err.contains(" 1 reused") && !ran.err.contains("again"),
                "{line}: {}",
                ran.err
            );

            assert_eq!(ok(run(&[("STAGE", "prod")])), "prod\n", "{line}");
            assert_eq!(ok(run(&[("STAGE", "")])).trim(), "", "{line}");
            assert_eq!(ok(run(&[])), "none\n", "{line}");
        }
    }
}

#[test]
fn only_the_pieces_whose_scripts_name_a_variable_run_again() {
    require_linux!("observing");
    let user = User::new(PROGRAM);
    user.write("jobs/a.sh", "echo $STAGE");
    user.write(
        "jobs/b.sh",
        "cat notes.txt; sh node_modules/tool/run.sh; sh env/bin/tool.sh",
    );
    for path in ["notes.txt", "node_modules/tool/run.sh", "env/bin/tool.sh"] {
        user.write(path, ": $STAGE\n");
    }
    user.write("env/pyvenv.cfg", "");

    let run = |stage| run_with(&user, &[("STAGE", stage)], "run r --each jobs -- sh", &[]);
    ok(run("dev"));
    assert_reports(
        &run("prod"),
        0,
        &[
            "1 piece runs again, because the variable STAGE has changed",
            " 1 reused",
        ],
    );
    assert!(ok(run_with(&user, &[("STAGE", "prod")], "explain r", &[])).contains("$STAGE"));
}

#[test]
fn secrets_and_the_variables_of_the_shell_and_of_marea_repeat_nothing_and_no_value_is_stored() {
    let user = User::new(PROGRAM);
    user.write(
        "job.sh",
        ": $TOKEN $PWD $OLDPWD $SHLVL $MAREA_WORKER $MAREA_NOTE $OMP_NUM_THREADS $JOB $STAGE 'KEY_IN_THE_SCRIPT'; echo",
    );
    for observing in ["", "--no-observe"] {
        let run = |value, workers| {
            let names = ["TOKEN", "OLDPWD", "SHLVL", "MAREA_NOTE", "JOB"];
            let variables = Vec::from_iter(
                names
                    .map(|name| (name, value))
                    .into_iter()
                    .chain([("STAGE", "a-private-value")]),
            );
            let line = format!(
                "run r{observing} --range 1..2 -j {workers} --secret TOKEN --ignore JOB {observing} -- sh job.sh"
            );
            run_with(&user, &variables, &line, &[])
        };
        ok(run("first-value", 1));
        assert_reports(&run("second-value", 2), 0, &[" 2 reused"]);

        let line = format!("run r{observing} --range 1..2 --secret TOKEN {observing} -- sh job.sh");
        let variables = [("TOKEN", "third-value"), ("STAGE", "a-private-value")];
        assert_reports(
            &run_with(&user, &variables, &line, &[]),
            0,
            &["the variable JOB has changed"],
        );

        let line = line.replace("--secret TOKEN", "");
        assert_reports(
            &run_with(&user, &variables, &line, &[]),
            0,
            &["the variable TOKEN has changed"],
        );
    }
    for text in ["a-private-value", "KEY_IN_THE_SCRIPT"] {
        assert!(!contains_text(&user.locate("../state"), text), "{text}");
    }
}

fn contains_text(path: &Path, text: &str) -> bool {
    match fs::read_dir(path) {
        Ok(entries) => entries
            .flatten()
            .any(|entry| contains_text(&entry.path(), text)),
        Err(_) => String::from_utf8_lossy(&fs::read(path).expect("a file")).contains(text),
    }
}

#[test]
fn a_variable_in_an_exported_function_counts_if_the_function_is_called() {
    let user = User::new(PROGRAM);
    let script = r#"inner() { echo $STAGE; }; work() { inner; }; unused() { echo $OTHER; }; export -f inner work unused
        marea run r --range 1..1 -- bash -c work"#;
    user.write("all.sh", script);

    ok(user.run_script("STAGE=dev OTHER=1 bash all.sh"));
    assert_reports(
        &user.run_script("STAGE=dev OTHER=2 bash all.sh"),
        0,
        &[" 1 reused"],
    );
    assert_eq!(
        ok(user.run_script("STAGE=prod OTHER=2 bash all.sh")),
        "prod\n"
    );
}

#[test]
fn a_cache_that_was_made_with_another_value_is_outdated() {
    require_linux!("observing");
    let user = User::new(PROGRAM);
    user.write(
        "prepare.sh",
        "mkdir .cache; echo ${STAGE-none} > .cache/table",
    );
    user.write(
        "job.sh",
        "[ -e .cache/table ] || sh prepare.sh; cat .cache/table",
    );
    let run = |variables| {
        run_with(
            &user,
            variables,
            "run r --range 1..2 -j 1 -- sh job.sh",
            &[],
        )
    };

    ok(run(&[]));
    let warning =
        ".cache/table, which is outdated, because the variable STAGE has changed; delete it";
    assert_reports(&run(&[("STAGE", "prod")]), 0, &[warning]);
    pieces::remove_folder(&user.locate(".cache"));
    assert_eq!(ok(run(&[("STAGE", "prod")])), "prod\nprod\n");
}

#[test]
fn results_can_be_kept_and_a_later_step_may_have_other_variables() {
    for observing in ["", "--no-observe"] {
        let user = create_project();
        let run = |stage, options| {
            run_with(
                &user,
                &[("STAGE", stage)],
                &format!("run r --range 1..1 {observing} {options} -- sh job.sh"),
                &[],
            )
        };
        ok(run("dev", ""));

        let later = user.run("run later --from r -- cat");
        assert!(!later.err.contains("outdated"), "{}", later.err);

        if observing.is_empty() && cfg!(target_os = "linux") {
            let later = run_with(
                &user,
                &[("STAGE", "prod")],
                "run later --from r -- cat",
                &[],
            );
            assert_reports(
                &later,
                0,
                &["`r` is outdated, because the variable STAGE has changed"],
            );
        }

        assert_reports(
            &run("prod", "--keep-results"),
            0,
            &["although the variable STAGE has changed", " 1 reused"],
        );
        assert_reports(&run("prod", ""), 0, &[" 1 reused"]);
    }
}
