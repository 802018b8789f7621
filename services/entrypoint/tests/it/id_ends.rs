//! Tests of addresses that contain only the end of an id.

use jiff::Timestamp;
use task_model::{Action, Command, Options, SourceFile, TaskId, TaskName};

use crate::harness::{CONFIG_MAP, Harness, send};

/// Stores a task whose id has the given end.
async fn store_task(harness: &Harness, end: &str) {
    let id = TaskId::new().to_string();
    let task = format!("{}{end}", &id[..id.len() - end.len()])
        .parse::<TaskId>()
        .expect("a UUID");
    let sources = vec![SourceFile {
        name: "a.yaml".into(),
        content: CONFIG_MAP.into(),
    }];
    let command = Command {
        tenant: "local".parse().expect("a label"),
        task,
        name: TaskName::generated(task),
        revision: 1,
        action: Action::Apply { sources },
        options: Options::default(),
        created: Timestamp::now(),
        actor: "local".into(),
        traceparent: None,
        idempotency: None,
        no_rotation_since: None,
    };
    assert!(
        harness
            .context
            .records
            .create_command(&command)
            .await
            .expect("stored")
    );
}

#[tokio::test]
async fn a_word_that_could_be_a_name_never_deletes_a_task_by_the_end_of_its_id() {
    let harness = Harness::new().await;
    for word in [
        "cafe",
        "db01",
        "decade",
        "task-2024",
        "task-202412",
        "db-0002",
    ] {
        store_task(&harness, &word.trim_start_matches("task-").replace('-', "")).await;
        assert_eq!(
            send(harness.get(&format!("/yaml/{word}"))).await.0,
            200,
            "reading {word}"
        );
        let (status, body) = send(harness.delete(&format!("/yaml/{word}"))).await;
        assert_eq!(status, 404, "deleting {word}: {body}");
    }
    for end in ["4be1", "a77d0f"] {
        store_task(&harness, end).await;
        assert_eq!(
            send(harness.delete(&format!("/yaml/{end}"))).await.0,
            202,
            "{end}"
        );
    }
}
