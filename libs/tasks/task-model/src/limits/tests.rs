use super::*;
use crate::State;

const DOCUMENT: &str = include_str!("../../../../../docs/tasks/states.md");

#[test]
fn every_limit_is_documented() {
    for (limited, limit) in [
        ("body of a request", format!("{} MiB", MAX_BODY_BYTES >> 20)),
        ("files of one task", MAX_FILES.to_string()),
        ("name of a file", format!("{MAX_FILE_NAME_BYTES} bytes")),
        ("YAML documents of one task", MAX_DOCUMENTS.to_string()),
        ("objects of one task", MAX_OBJECTS.to_string()),
        ("depth of nesting of a document", MAX_YAML_DEPTH.to_string()),
        ("aliases of one file", MAX_YAML_ALIASES.to_string()),
        (
            "YAML nodes of one task, aliases expanded",
            MAX_YAML_NODES.to_string(),
        ),
        (
            "problems listed in one answer, errors first",
            MAX_REPORTED_PROBLEMS.to_string(),
        ),
        (
            "message of one problem",
            format!("{MAX_PROBLEM_MESSAGE_BYTES} bytes"),
        ),
        (
            "`Idempotency-Key`",
            format!("{MAX_IDEMPOTENCY_KEY_BYTES} bytes"),
        ),
    ] {
        let row = format!("| {limited} | {limit} |");
        assert!(
            DOCUMENT.lines().any(|line| line == row),
            "states.md lacks {row}"
        );
    }
}

#[test]
fn every_state_is_documented() {
    for state in State::TASK_STATES.into_iter().chain([State::Superseded]) {
        assert!(
            DOCUMENT.contains(&format!("\n| `{}` | ", state.as_str())),
            "states.md lacks {}",
            state.as_str()
        );
    }
}
