//! `--call`.

use testkit_base::user::{User, assert_reports, ok};

use crate::PROGRAM;

const MODULE: &str = r#"
import os, pathlib, helper
with open(os.environ["LOADS"], "a") as loads:
    loads.write("load\n")

def describe(path: pathlib.Path, out):
    print("reading", path.name)
    (out / path.name).write_text(path.read_text().upper())
    return helper.PREFIX + path.read_text()

def fit(max_depth: int, rate: float, is_fast: bool = False):
    return {"loss": max_depth * rate, "fast": is_fast}

def fragile(number: int):
    if number == 2:
        raise ValueError("not two")
    if number == 3:
        os._exit(9)
    return [number, None]
"#;

fn create_user() -> (User, String) {
    let user = User::new(PROGRAM);
    user.write("work.py", MODULE);
    user.write("helper.py", "PREFIX = 'old '\n");
    let options = format!(
        "--workers 1 --set LOADS={}",
        user.root.path().join("loads").display()
    );
    (user, options)
}

#[test]
fn the_file_loads_once_and_prints_go_to_the_log() {
    let (user, options) = create_user();
    user.write("in/a", "one\ntwo");
    user.write("in/b\nc", "back\\slash");
    let run = || {
        user.run(&format!(
            "run texts --each in --call work.py:describe --save saved {options}"
        ))
    };
    assert_eq!(ok(run()), "old one\ntwo\nold back\\slash\n");
    assert_eq!(user.read("../loads"), "load\n");
    assert_eq!(user.read("saved/a"), "ONE\nTWO");
    assert!(ok(user.run("logs texts --local --piece a")).contains("standard error\nreading a\n"));

    user.write("in/a", "three");
    assert_reports(&run(), 0, &["in/a has changed", "1 reused"]);
    user.write("helper.py", "PREFIX = 'new '\n");
    assert_eq!(ok(run()), "new three\nnew back\\slash\n");
}

#[test]
fn columns_are_keyword_arguments_of_the_annotated_types() {
    let (user, options) = create_user();
    user.write("rows.csv", "note,Max depth\nunused,3\n");
    let ran = user
        .run(&format!("run fits --rows rows.csv --grid rate=0.5 --grid is_fast=no,yes --call work.py:fit {options}"));
    assert_eq!(
        ok(ran),
        "{\"loss\": 1.5, \"fast\": false}\n{\"loss\": 1.5, \"fast\": true}\n"
    );
    let unused = user.run(&format!(
        "run fits --rows rows.csv --grid rate=1 --call work.py:fit {options}"
    ));
    assert_reports(
        &unused,
        0,
        &["`is_fast` keeps its default, and no parameter takes: note"],
    );
    let misspelled = user.run(&format!(
        "run fits --rows rows.csv --grid rate=1 --grid fast=no --call work.py:fit {options}"
    ));
    assert_reports(&misspelled, 2, &["fast"]);
}

#[test]
fn an_exception_or_a_crash_fails_one_piece() {
    let (user, options) = create_user();
    let ran = user.run(&format!(
        "run some --range 1..4 --call work.py:fragile {options}"
    ));
    assert_reports(
        &ran,
        1,
        &[
            "failed: 2: ValueError: not two",
            "in fragile",
            "failed: 3: exit code 9",
        ],
    );
    assert_eq!(
        user.run("result some --local").out,
        "[1, null]\n[4, null]\n"
    );
    assert_eq!(user.read("../loads"), "load\nload\n");
}

#[test]
fn a_missing_function_is_reported_once_and_loses_no_result() {
    let (user, options) = create_user();
    let run = |call: &str| user.run(&format!("run some --range 4..5 --call {call} {options}"));
    ok(run("work.py:fragile"));
    assert_reports(
        &run("work.py:fragil"),
        2,
        &[
            "work.py has no function `fragil`",
            "did you mean `fragile`?",
        ],
    );
    assert_reports(&run("wrk.py:fragile"), 2, &["there is no file `wrk.py`"]);
    assert_reports(&run("work.py"), 2, &["expected FILE.py:FUNCTION"]);
    user.write("bad.py", "import no_such_package\n");
    assert_reports(
        &run("bad.py:work"),
        2,
        &["No module named 'no_such_package'"],
    );
    assert_reports(&run("work.py:fragile"), 0, &["2 reused"]);
}
