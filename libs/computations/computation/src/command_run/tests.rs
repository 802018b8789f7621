use serde_json::{Value, json};

use super::{CommandRun, RunSpec, read_run_spec};
use crate::FileRole;

/// Returns a valid computation in which these fields are replaced.
fn create_run(fields: &Value) -> CommandRun {
    let mut run = json!({"name": "primes", "image": "python:3.14-slim", "command": ["echo"], "range": "0..9"});
    for (name, value) in fields.as_object().expect("an object") {
        run[name.as_str()] = value.clone();
    }
    serde_json::from_value(run).expect("a computation")
}

/// Returns `field: message` of every problem.
fn list_problems(fields: &Value, source: Option<FileRole>) -> Vec<String> {
    let problems = create_run(fields).find_problems(source);
    problems.iter().map(|problem| format!("{}: {}", problem.field, problem.message)).collect()
}

#[test]
fn each_source_and_each_form_of_command_is_accepted() {
    let cases = [
        (json!({}), None),
        (json!({"range": "1..1000000", "retries": 100, "memory": "64Mi"}), None),
        (json!({"range": null, "split": "seq 3", "join": "cat {results}/*"}), None),
        (json!({"range": null, "command": [], "shell": "gzip < {} > {out}/{name}"}), Some(FileRole::Each)),
        (json!({"range": null, "command": ["fit", "{rate}"], "upload": "a".repeat(64)}), Some(FileRole::Rows)),
    ];
    for (fields, source) in cases {
        assert_eq!(list_problems(&fields, source), Vec::<String>::new(), "{fields}");
    }
}

#[test]
fn each_problem_names_its_field() {
    let cases = [
        (json!({"range": null}), "range: expected exactly one source"),
        (json!({"split": "seq 3"}), "range: expected exactly one source"),
        (json!({"range": "9..0"}), "range: 9 is above 0"),
        (json!({"range": "0..1000000"}), "range: there are more than 1,000,000 pieces"),
        (json!({"command": []}), "command: expected either"),
        (json!({"shell": "echo"}), "shell: expected either"),
        (json!({"command": ["sh", "-c", "echo {}"]}), "command: a placeholder inside the text of `sh -c`"),
        (json!({"command": ["echo", "\0"]}), "command: a command cannot contain a zero byte"),
        (json!({"join": "echo 'open"}), "join: a quotation mark is not closed"),
        (json!({"memory": "63Mi"}), "memory: a worker needs at least 64Mi"),
        (json!({"retries": 101}), "retries: expected at most 100"),
        (json!({"user": u32::MAX}), "user: expected at most"),
        (json!({"upload": "../other"}), "upload: expected the id"),
        (json!({"piece_time_limit": "soon"}), "piece_time_limit: "),
    ];
    for (fields, expected) in cases {
        let problems = list_problems(&fields, None);
        assert!(matches!(&problems[..], [only] if only.starts_with(expected)), "{fields}: {problems:?}");
    }
}

#[test]
fn a_part_of_a_core_counts_as_a_core() {
    for (cpu, cores) in [(None, 1), (Some("500m"), 1), (Some("2"), 2), (Some("2500m"), 3)] {
        assert_eq!(create_run(&json!({"cpu": cpu})).count_cores(), cores, "{cpu:?}");
    }
}

#[test]
fn the_manifests_keep_the_command_and_hide_its_dollar_signs_from_kubernetes() {
    let fields = json!({"command": [], "shell": "echo $(date) $$ \"{}\"\n# é: x", "workers": "3..50"});
    let spec = RunSpec { run: create_run(&fields), start: 17, max_bytes: 1 << 30, earlier_task: None };
    let files = spec.write_manifests("runner:1");
    assert_eq!(files.iter().map(|file| file.name.as_str()).collect::<Vec<_>>(), ["coordinator.yaml", "worker.yaml"]);
    for file in &files {
        assert!(!file.content.contains("$(date)") && !file.content.contains("$$"), "{}", file.content);
    }
    assert_eq!(read_run_spec(&files), Some(spec));
    assert_eq!(read_run_spec(&files[1..]), None, "the coordinator is missing");
}
