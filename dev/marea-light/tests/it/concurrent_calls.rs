//! `--batch` and `--concurrency` with `--call`.

use testkit_base::{
    require_linux,
    user::{User, assert_reports, ok},
};

use crate::PROGRAM;

const MODULE: &str = r#"
import asyncio, os, threading, time

def double(numbers: list[int]):
    if 7 in numbers:
        raise ValueError("not seven")
    return [f"{2 * number}/{len(numbers)}" for number in numbers]

def drop(numbers):
    return []

def add(left: int, right: int):
    return [one + other for one, other in zip(left, right)]

barrier = threading.Barrier(4)
def meet(number, out):
    barrier.wait(60)
    print("log of", number)
    (out / number).write_text(open(f"{number}.txt").read())
    return f"{number} {os.getpid()}"

def wait_for_restart(number):
    """Only the first process sleeps, apart from the call 1, which never ends."""
    return 600 * (number == "1" or (number != "2" and not had_started))

had_started = os.path.exists(os.environ["STARTED"])
open(os.environ["STARTED"], "w").close()

async def hang(number):
    await asyncio.sleep(4 if number == "2" and not had_started else wait_for_restart(number))
    return number

def read(name):
    return int(open(f"counts/{name}.txt").read())

def compare_all(names):
    control = read("control")
    return [read(name) - control for name in names]

meeting = threading.Barrier(3)
def compare(name):
    meeting.wait(60)
    difference = read(name) - read("control")
    meeting.wait(60)
    return difference

def crash(number):
    time.sleep(0.05)
    return os._exit(9) if number == "3" else number
"#;

fn create_user() -> User {
    let mut user = User::new(PROGRAM);
    user.write("work.py", MODULE);
    user.variables.push((
        "STARTED",
        user.root.path().join("tmp/started").display().to_string(),
    ));
    user
}

#[test]
fn a_batch_has_results_failures_and_reuse_per_piece() {
    let user = create_user();
    let run = |range: &str| {
        user.run(&format!(
            "run r --range {range} --call work.py:double --batch 4 -j 1"
        ))
    };
    assert_reports(
        &run("1..8"),
        1,
        &["failed: 7: ValueError: not seven", "7 of 8 pieces done"],
    );
    assert_eq!(
        user.run("result r --local").out,
        "2/4\n4/4\n6/4\n8/4\n10/2\n12/2\n16/1\n"
    );
    assert_eq!(ok(run("0..2")), "0/1\n2/4\n4/4\n");
}

#[test]
fn each_parameter_of_a_batch_gets_a_list_and_a_short_result_fails() {
    let user = create_user();
    assert_eq!(
        ok(user.run("run r --grid left=1,2 --grid right=10 --call work.py:add --batch 9")),
        "11\n12\n"
    );
    let ran = user.run("run short --range 1..2 --call work.py:drop --batch 2");
    assert_reports(&ran, 1, &["0 of 2 pieces done"]);
}

#[test]
fn simultaneous_calls_keep_their_own_logs_files_and_inputs() {
    require_linux!("observing");
    let user = create_user();
    (1..=4).for_each(|number| user.write(format!("{number}.txt"), format!("text {number}")));
    let words = "run r --range 1..4 --call work.py:meet --concurrency 4 -j 1";
    let output = ok(user.run(&format!("{words} --save saved")));
    let process = output.split_whitespace().last().expect("an output");
    assert_eq!(
        output,
        (1..=4)
            .map(|number| format!("{number} {process}\n"))
            .collect::<String>()
    );
    assert_eq!(user.read("saved/3"), "text 3");
    let log = ok(user.run("logs r --local --piece 2"));
    assert!(
        log.contains("log of 2") && log.matches("log of").count() == 1,
        "{log}"
    );
    user.write("2.txt", "changed");
    assert_reports(
        &user.run(&format!("{words} --dry-run")),
        0,
        &["1 piece runs again, because 2.txt has changed"],
    );
}

#[test]
fn the_file_of_one_piece_counts_for_the_simultaneous_pieces_that_read_it_too() {
    require_linux!("observing");
    for call in ["compare_all --batch 3", "compare --concurrency 3"] {
        let user = create_user();
        user.write("names", "oak\ncontrol\nash\n");
        ["oak", "control", "ash"]
            .into_iter()
            .for_each(|name| user.write(format!("data/{name}.txt"), "10"));
        std::os::unix::fs::symlink("data", user.locate("counts")).expect("linked");
        let words = format!("run r --lines names -j 1 --call work.py:{call}");
        assert_eq!(ok(user.run(&words)), "0\n0\n0\n");
        user.write("counts/oak.txt", "100");
        assert_reports(
            &user.run(&format!("{words} --dry-run")),
            0,
            &["1 piece runs again"],
        );
        user.write("counts/control.txt", "1");
        assert_eq!(ok(user.run(&words)), "99\n0\n9\n", "{call}");
    }
}

#[test]
fn a_time_limit_costs_the_other_calls_no_retry() {
    let user = create_user();
    // The limits of the calls 1 and 3 are 4 s apart, which a stall cannot close. That of call 2 includes the start of Python.
    let ran = user
        .run("run r --range 1..4 --call work.py:hang --concurrency 2 -j 1 --piece-time-limit 20s");
    assert_reports(&ran, 1, &["failed: 1: ", "3 of 4 pieces done"]);
    assert_eq!(user.run("result r --local").out, "2\n3\n4\n");
}

#[test]
fn a_crash_fails_only_the_call_that_caused_it() {
    let user = create_user();
    let ran = user.run("run r --range 1..6 --call work.py:crash --concurrency 6 -j 1");
    assert_reports(&ran, 1, &["failed: 3: exit code 9"]);
    assert_eq!(user.run("result r --local").out, "1\n2\n4\n5\n6\n");
}
