//! Every variable counts, except secrets, ignored ones, and those that only describe where Marea was started.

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
    user.write(
        "job.py",
        "import os\ndef work(piece):\n    return os.environ.get('ST' + 'AGE', 'none')",
    );
    user.write("list", "echo ${STAGE-none}\n");
    user
}

#[test]
fn any_variable_repeats_pieces_and_its_earlier_value_brings_the_results_back() {
    let commands: [(&str, &[&str]); 5] = [
        ("--range 1..1 -- sh job.sh", &[]),
        ("--range 1..1 --call job.py:work", &[]),
        (
            "--range 1..1 --shell",
            &["printenv $(echo stage | tr a-z A-Z) || echo none; : {}"],
        ),
        ("--lines list --commands", &[]),
        ("--range 1..1 --join", &["sh job.sh", "--", "true"]),
    ];
    for (options, more) in commands {
        for observing in ["", "--no-observe"] {
            let user = create_project();
            let line = format!("run r {observing} {options}");
            let check = |variables, output: &str, texts: &[&str]| {
                let ran = run_with(&user, variables, &line, more);
                assert_reports(&ran, 0, texts);
                assert_eq!(ran.out.trim(), output, "{line}");
            };
            let changed = [
                "1 piece runs again, because the variable STAGE has changed",
                "--ignore STAGE",
                " 0 reused",
            ];

            check(&[], "none", &[]);
            check(&[("STAGE", "dev")], "dev", &changed);
            check(&[("STAGE", "")], "", &changed);
            check(
                &[("STAGE", "prod"), ("TZ", "UTC")],
                "prod",
                &["the variables STAGE, TZ have changed"],
            );
            check(&[], "none", &[" 1 reused"]);
            check(&[("STAGE", "dev")], "dev", &[" 1 reused"]);
        }
    }
}

#[test]
fn ignoring_a_variable_brings_the_results_back_also_after_an_incomplete_start() {
    for observing in ["", "--no-observe"] {
        let user = User::new(PROGRAM);
        user.write("job.sh", "[ $1$NOISE != 2loud ] && echo $1");
        let run = |noise, options| {
            let line =
                format!("run r --range 1..3 -j 1 --fail-fast {observing} {options} -- sh job.sh");
            run_with(&user, &[("NOISE", noise)], &line, &[])
        };

        ok(run("quiet", ""));
        assert_reports(
            &run("loud", ""),
            1,
            &["3 pieces run again, because the variable NOISE"],
        );
        assert_reports(&run("loud", "--ignore NOISE"), 0, &[" 3 reused"]);
        assert_reports(&run("other", "--ignore NOISE"), 0, &[" 3 reused"]);
        assert_reports(&run("quiet", ""), 0, &[" 3 reused"]);
        assert_reports(&run("other", ""), 0, &[" 0 reused"]);
    }
}

#[test]
fn another_terminal_login_kernel_or_job_repeats_nothing_but_another_part_of_an_array_does() {
    let places = [
        "TERM=tmux-256color TERM_PROGRAM=tmux TERM_PROGRAM_VERSION=3.3a TMUX=/tmp/t,1,0 TMUX_PANE=%1",
        "SSH_CLIENT=a SSH_TTY=b SSH_AUTH_SOCK=c XDG_SESSION_ID=7 DISPLAY=:1 MOTD_SHOWN=pam USER=d",
        "JPY_PARENT_PID=7 CLICOLOR=1 PAGER=cat MPLBACKEND=module://matplotlib_inline.backend_inline",
        "SLURM_JOB_ID=7 SLURM_JOBID=7 SLURMD_NODENAME=n2 SLURM_JOB_START_TIME=1 SLURM_CPUS_ON_NODE=4 HOSTNAME=n2 SLURM_PROCID=0 CUDA_VISIBLE_DEVICES=1",
        "MAKELEVEL=1 MFLAGS= MAKEFLAGS= AWS_SESSION_TOKEN=new OPENAI_API_KEY=new",
    ];
    for observing in ["", "--no-observe"] {
        let user = create_project();
        let run = |variables: &str| {
            user.run_script(&format!(
                "{variables} marea run r --once {observing} -- sh job.sh"
            ))
        };

        ok(run(""));
        for variables in places {
            assert_reports(&run(variables), 0, &[" 1 reused"]);
        }
        for variable in [
            "SLURM_ARRAY_TASK_ID=2",
            "SLURM_PROCID=1",
            "TEMP=0.7",
            "WINDOW=50",
            "SSH_HOST=a",
            "CUDA_VISIBLE_DEVICES=",
            "MPLBACKEND=pdf",
            "EOS_TOKEN=a",
            "LC_ALL=POSIX",
        ] {
            assert_reports(&run(variable), 0, &[" 0 reused"]);
        }
    }
}

#[test]
fn a_search_path_of_another_language_counts_only_for_unobserved_pieces() {
    require_linux!("observing");
    for (observing, reused) in [("", " 1 reused"), ("--no-observe", " 0 reused")] {
        let user = create_project();
        let line = format!("run r --once {observing} -- sh job.sh");

        ok(user.run(&line));
        assert_reports(
            &run_with(&user, &[("NODE_PATH", "lib")], &line, &[]),
            0,
            &[reused],
        );
    }
}

#[test]
fn a_list_that_is_still_being_read_names_the_variable_before_it_ends() {
    let user = create_project();
    let line = "marea run r --lines - --stream -- sh job.sh";
    ok(user.run_script(&format!("echo a | {line}")));

    let lines = "echo a; until grep -q 'the variable STAGE' ../log; do sleep 0.02; done";
    assert_eq!(
        ok(user.run_script(&format!(
            ": > ../log; {{ {lines}; }} | STAGE=dev {line} 2>> ../log"
        ))),
        "dev\n"
    );
}

#[test]
fn secrets_and_the_variables_of_the_shell_and_of_marea_repeat_nothing_and_no_value_is_stored() {
    let user = User::new(PROGRAM);
    user.write(
        "job.sh",
        ": $TOKEN $PWD $OLDPWD $SHLVL $MAREA_WORKER $MAREA_NOTE $OMP_NUM_THREADS $JOB $STAGE; echo",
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

    let state = user.locate("../state");
    assert!(!contains_bytes(&state, b"a-private-value"));
    assert!(!contains_bytes(
        &state,
        &pieces::hash_value(&"a-private-value").to_be_bytes()
    ));
}

fn contains_bytes(path: &Path, bytes: &[u8]) -> bool {
    match fs::read_dir(path) {
        Ok(entries) => entries
            .flatten()
            .any(|entry| contains_bytes(&entry.path(), bytes)),
        Err(_) => fs::read(path)
            .expect("a file")
            .windows(bytes.len())
            .any(|part| part == bytes),
    }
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
    assert_reports(&run(&[("STAGE", "prod")]), 1, &[warning, "--ignore STAGE"]);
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

        ok(run_with(
            &user,
            &[("STAGE", "prod")],
            "run later --from r -- cat",
            &[],
        ));
        let explained = ok(run_with(&user, &[("STAGE", "prod")], "explain r", &[]));
        assert!(
            explained.contains("the variable STAGE has changed"),
            "{explained}"
        );

        assert_reports(
            &run("prod", "--keep-results"),
            0,
            &["although the variable STAGE has changed", " 1 reused"],
        );
        assert_reports(&run("prod", ""), 0, &[" 1 reused"]);
    }
}

#[test]
fn an_earlier_value_does_not_bring_back_what_has_been_replaced() {
    for observing in ["", "--no-observe"] {
        let user = User::new(PROGRAM);
        user.write("job.sh", "echo $STAGE > output");
        for stage in ["dev", "prod", "dev"] {
            ok(user.run_script(&format!(
                "STAGE={stage} marea run r --once {observing} -- sh job.sh"
            )));
            assert_eq!(user.read("output").trim(), stage);
        }

        let run = |stage: &str, options: &str| {
            ok(user.run_script(&format!(
                "{stage} marea run pid --once {observing} {options} --shell 'echo $$'"
            )))
        };
        let first = run("", "");
        run("STAGE=dev", "--again");
        assert_ne!(run("", ""), first);
    }
}

#[test]
fn ignoring_a_variable_takes_the_results_of_the_last_complete_start() {
    let user = User::new(PROGRAM);
    user.write("job.sh", "echo $STAGE; [ $STAGE$1 != broken2 ]");
    let run = |stage: &str, options: &str| {
        user.run_script(&format!(
            "STAGE={stage} marea run r --range 1..2 {options} -- sh job.sh"
        ))
    };

    for stage in (0..10).chain([8]) {
        ok(run(&stage.to_string(), ""));
    }
    assert_eq!(run("broken", "").code, 1);
    assert_eq!(ok(run("broken", "--ignore STAGE")), "8\n8\n");
}

#[test]
fn a_variable_repeats_no_edit_in_place() {
    require_linux!("observing");
    let user = User::new(PROGRAM);
    user.write("text", "body\n");
    let run = |stage: &str, options: &str| {
        user.run_script(&format!(
            "STAGE={stage} marea run r --each text {options} -- sed -i 's/^/> /'"
        ))
    };
    ok(run("dev", ""));

    assert_reports(
        &run("prod", ""),
        2,
        &[
            "would edit text a second time, because the variable STAGE",
            "--keep-results",
        ],
    );
    assert_reports(&run("prod", "--ignore STAGE"), 0, &[" 1 reused"]);
    assert_eq!(user.read("text"), "> body\n");

    user.write("text", "body\n");
    ok(run("prod", ""));
    assert_eq!(user.read("text"), "> body\n");
}
