//! Sharing this computer and other people's servers: workers, GPUs, rates, exit codes and names.

use testkit_base::{
    require_linux,
    user::{Ran, User, assert_reports, ok},
};

use crate::{PROGRAM, obstacles::compile};

/// Prints the worker and its GPUs when two workers have begun.
const TWO_WORKERS: &str =
    "touch began$MAREA_WORKER; while [ $(ls | grep -c 'b[e]gan') -lt 2 ]; do sleep 0.1; done
    echo $MAREA_WORKER $CUDA_VISIBLE_DEVICES; : {}";

fn list_lines(ran: Ran) -> Vec<String> {
    let mut lines: Vec<String> = ok(ran).lines().map(str::to_owned).collect();
    lines.sort();
    lines.dedup();
    lines
}

#[test]
fn each_worker_has_its_own_gpus_from_the_variable() {
    let user = User::new(PROGRAM);
    let run = |options: &str| -> Ran {
        let mut command = user.prepare(
            &format!("run gpus --range 1..6 --time-limit 1m {options}"),
            &["--shell", TWO_WORKERS],
        );
        command
            .env("CUDA_VISIBLE_DEVICES", "3,5,GPU-a,7,9")
            .output()
            .expect("started")
            .into()
    };
    let ran = run("--gpu 2 --workers 4");
    assert_reports(&ran, 0, &["the GPUs are enough for 2 workers"]);
    assert_eq!(list_lines(ran), ["0 3,5", "1 GPU-a,7"]);
    assert_reports(&run("--gpu 6"), 2, &["this computer has only 5 GPUs"]);
}

/// A script stands in for `nvidia-smi`, because the machines for tests have no GPU.
#[test]
fn without_the_variable_nvidia_smi_names_the_gpus() {
    let user = User::new(PROGRAM);
    let run = |script: &str, text: &str| -> Ran {
        user.write_program("bin/nvidia-smi", format!("#!/bin/sh\n{script}\n"));
        let path = format!(
            "{}:{}",
            user.locate("bin").display(),
            std::env::var("PATH").expect("set")
        );
        let mut command = user.prepare(
            "run gpus --range 1..4 --gpu 1 --time-limit 1m",
            &["--shell", text],
        );
        command
            .env_remove("CUDA_VISIBLE_DEVICES")
            .env("PATH", path)
            .output()
            .expect("started")
            .into()
    };
    assert_eq!(
        list_lines(run("echo 0; echo 1", TWO_WORKERS)),
        ["0 0", "1 1"]
    );
    assert_reports(
        &run("echo No devices were found; exit 6", "true"),
        0,
        &["--gpu has no effect on this computer"],
    );
}

#[test]
fn cpu_and_memory_lower_only_the_default_number_of_workers() {
    let user = User::new(PROGRAM);
    let cores = std::thread::available_parallelism().expect("known");
    for (options, workers) in [
        (&*format!("--cpu {cores}"), 1),
        ("--memory 100Ti", 1),
        ("--memory 100Ti --workers 3", 3),
        ("--cpu 1m", cores.get()),
    ] {
        let ran = user.run(&format!("run fits --range 1..3 --again {options} -- true"));
        assert_reports(&ran, 0, &[&format!("up to {workers} at a time")]);
    }
    assert_reports(
        &user.run("run fits --range 1..3 --memory lots -- true"),
        2,
        &["--memory: `lots` is no amount"],
    );
}

/// Returns the time from the first line of a file to the last, each of which has a time in seconds.
fn measure_span(user: &User, path: &str) -> f64 {
    let times: Vec<f64> = user
        .read(path)
        .lines()
        .map(|time| time.parse().expect("a number"))
        .collect();
    times[times.len() - 1] - times[0]
}

#[test]
fn the_rate_covers_all_workers_and_retries() {
    let user = User::new(PROGRAM);
    let began = std::time::Instant::now();
    let ran = user.run_shell(
        "run paced --range 1..4 --workers 4 --rate 3/s --retries 1",
        "echo {} >> starts; false",
    );
    assert_eq!((ran.code, user.read("starts").lines().count()), (1, 8));
    assert!(
        began.elapsed().as_secs_f64() >= 7.0 / 3.0,
        "{:?}",
        began.elapsed()
    );
    assert_reports(
        &user.run("run paced --range 1..4 --rate 0/s -- true"),
        2,
        &["such as 5/s"],
    );
}

#[test]
fn retries_wait_for_growing_pauses() {
    let user = User::new(PROGRAM);
    let text = "python3 -c 'import time; print(time.time())' >> times{}; false";
    assert_eq!(
        user.run_shell("run flaky --range 1..1 --retries 3", text)
            .code,
        1
    );
    assert!(
        measure_span(&user, "times1") >= 0.5 + 1.0 + 2.0,
        "{}",
        user.read("times1")
    );
}

#[test]
fn a_result_counts_only_while_its_exit_code_is_allowed() {
    let user = User::new(PROGRAM);
    let run = |options: &str| {
        user.run_shell(
            &format!("run codes --range 0..1 {options}"),
            "echo out{}; exit {}",
        )
    };
    assert_eq!(ok(run("--ok-exit 0,1")), "out0\nout1\n");
    assert_eq!(user.read_table("codes")[1]["exit_code"], 1);
    assert_reports(
        &run(""),
        1,
        &[
            "--ok-exit does not name the last exit code",
            "failed: 1: exit code 1",
            "1 reused",
        ],
    );
    assert_reports(&run("--ok-exit 1"), 1, &["failed: 0: exit code 0"]);
}

#[test]
fn names_may_have_underscores_dots_and_capitals() {
    let user = User::new(PROGRAM);
    let names = ["my_run", "exp1.2", "My_run", "my-run"];
    names
        .iter()
        .for_each(|name| _ = ok(user.run(&format!("run {name} --range 1..1 -- echo {name}"))));
    for name in names {
        assert_eq!(
            ok(user.run(&format!("result {name}"))),
            format!("{name} 1\n")
        );
        ok(user.run(&format!("delete {name} --local")));
    }
    assert_reports(
        &user.run("run ../up --range 1..1 -- true"),
        2,
        &["begins with a letter"],
    );
}

#[test]
fn the_short_help_fits_on_one_screen_and_begins_with_examples_and_sources() {
    let help = ok(User::new(PROGRAM).run("run -h"));
    assert!(help.lines().count() <= 50, "{help}");
    let places = ["Examples:", "--each <", "--from <", "--workers <"]
        .map(|text| help.find(text).expect(text));
    assert!(places.is_sorted(), "{help}");
}

/// A library that makes `flock` fail as on Lustre without the mount option for it.
const NO_FLOCK: &str =
    "#include <errno.h>\nint flock(int file, int how) { errno = ENOSYS; return -1; }";

#[test]
fn without_flock_a_run_works_and_still_belongs_to_one_process() {
    require_linux!("LD_PRELOAD");
    let mut user = User::new(PROGRAM);
    compile(&user, "no-flock.so", NO_FLOCK, "-shared");
    user.variables.push((
        "LD_PRELOAD",
        user.locate("no-flock.so").display().to_string(),
    ));
    let again = format!("{PROGRAM} run sums --range 1..2 -- echo 2>&1; : {{}}");
    let second = ok(user.run_shell("run sums --range 1..1", &again));
    assert!(
        second.contains("in progress in another process") && second.contains("/owner-"),
        "{second}"
    );

    let killed = user.run_shell(
        "run sums --range 1..1",
        "kill -9 $(find ../state -name 'owner-*' | sed 's/.*owner-//; s/@.*//'); : {}",
    );
    assert_ne!(killed.code, 0, "{}", killed.err);
    assert_eq!(ok(user.run("run sums --range 1..2 -- echo")), "1\n2\n");
    assert_reports(&user.run("run sums --range 1..2 -- echo"), 0, &["2 reused"]);
}
