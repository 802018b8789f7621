//! `marea run` for a computation that exists, on the simulated cluster.

use serde_json::Value;

use crate::program::{Up, ok};

/// Returns the times at which the splitter and the joiner completed. A simulated Job takes more than a second.
fn read_completions(up: &Up) -> [Value; 2] {
    let status: Value =
        serde_json::from_str(&up.run(&["status", "pi", "-o", "json"]).out).unwrap_or_default();
    ["pi-splitter", "pi-joiner"].map(|name| {
        let job = status["objects"]
            .as_array()
            .into_iter()
            .flatten()
            .find(|object| object["name"] == name);
        job.map_or(Value::Null, |job| job["since"].clone())
    })
}

/// Runs the computation with this value, and returns true if its splitter and its joiner have run.
fn run(up: &Up, value: &str) -> bool {
    let arguments = [
        "run",
        "pi",
        "--image=swj:1",
        "--split=split",
        "--work=work",
        "--join=join",
        "--workers=2",
        "--wait",
    ];
    let before = read_completions(up);
    let shown = ok(up.run(&[&arguments[..], &["--set", value]].concat()));
    let after = read_completions(up);
    assert_eq!(before[0] != after[0], before[1] != after[1], "{shown}");
    before != after
}

#[test]
fn earlier_values_are_computed_again_but_the_last_ones_are_not() {
    let dir = tempfile::tempdir().expect("a folder");
    let up = Up::start(&dir.path().join("unused"), &["--ephemeral"]);
    assert!(run(&up, "N=1"));
    assert!(!run(&up, "N=1"));
    assert!(run(&up, "N=2"));
    assert!(run(&up, "N=1"), "the stored result is that of N=2");
    assert!(!run(&up, "N=1"));
    ok(up.run(&["rotate", "pi", "--wait"]));
    assert!(!run(&up, "N=1"), "only the credentials are new");
    ok(up.run(&["revert", "pi", "--to", "3", "--wait"]));
    assert!(run(&up, "N=2"), "the stored result is that of N=1");
}
