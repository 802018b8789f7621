use std::sync::Arc;

use blobs::embedded::EmbeddedBlobs;
use embedded::Database;
use jiff::Timestamp;
use task_history::History;
use task_model::{Action, Command, Options, Rendered, TaskId};
use task_records::Records;

use super::read_commands_until;

#[tokio::test]
async fn a_rejected_revert_has_created_no_pod() {
    let database = Database::open_temporary().unwrap();
    let records = Records::new(Arc::new(EmbeddedBlobs::open(database).await.unwrap()));
    let apply = Command {
        tenant: "local".parse().unwrap(),
        task: TaskId::new(),
        name: "shop".parse().unwrap(),
        revision: 1,
        action: Action::Apply { sources: vec![] },
        options: Options::default(),
        created: Timestamp::UNIX_EPOCH,
        actor: "local".into(),
        traceparent: None,
        idempotency: None,
        no_rotation_since: None,
    };
    let key = apply.key();
    records.create_command(&apply).await.unwrap();
    for revision in [2, 3] {
        records
            .create_command(&Command {
                revision,
                action: Action::Revert { to: 1 },
                ..apply.clone()
            })
            .await
            .unwrap();
    }
    for accepted in [1, 2] {
        records
            .put_rendered(&key, accepted, &Rendered::default())
            .await
            .unwrap();
    }

    let history = History::read(&records, &key).await.unwrap();
    let commands = read_commands_until(&history, Timestamp::now())
        .await
        .unwrap();
    assert_eq!(
        commands
            .iter()
            .map(|command| command.revision)
            .collect::<Vec<_>>(),
        [2]
    );
}
