//! Searches that go further back than the recent records.

use std::sync::Arc;

use blobs::embedded::EmbeddedBlobs;
use embedded::Database;
use task_history::{History, create_outcome};
use task_model::{Action, Command, Options, Outcome, Rendered, TaskId, record::Ending};
use task_records::Records;

use crate::publish::command;

#[tokio::test]
async fn a_revert_finds_its_revision_and_its_cluster_after_many_restarts() {
    let database = Database::open_temporary().expect("a database in memory");
    let records = Records::new(Arc::new(
        EmbeddedBlobs::open(database).await.expect("tables"),
    ));
    let task = TaskId::new();
    let key = command(task, 1, Action::Delete).key();

    // Revision 2 was rejected. The restarts of revision 3 lack their cluster, like those of the first versions.
    for revision in 1..60 {
        let (action, target) = match revision {
            1..=3 => (Action::Apply { sources: vec![] }, "west"),
            _ => (Action::Revert { to: revision - 1 }, ""),
        };
        let options = Options {
            target: target.to_owned(),
            ..Options::default()
        };
        records
            .create_command(&Command {
                options,
                ..command(task, revision, action)
            })
            .await
            .expect("stored");
        if revision == 2 {
            continue;
        }

        let rendered = Rendered {
            added: vec![format!("files of {}", revision.min(3))],
            ..Rendered::default()
        };
        records
            .put_rendered(&key, revision, &rendered)
            .await
            .expect("stored");
        let outcome = Outcome {
            live: Some(revision),
            ..create_outcome(Ending::Applied)
        };
        records
            .put_outcome(&key, revision, &outcome)
            .await
            .expect("stored");
    }

    let history = History::read_recent(&records, &key, 60)
        .await
        .expect("listed");
    assert!(
        !history.accepted_below(60).contains(&3),
        "the list is short"
    );

    assert!(history.is_accepted(1).await.expect("read"));
    assert!(!history.is_accepted(2).await.expect("read"));
    assert_eq!(
        history.find_unproven_time(1).await.expect("read"),
        None,
        "it has been healthy"
    );
    assert_eq!(
        history
            .find_previous(|one, other| one.added == other.added)
            .await
            .expect("read"),
        Some(1)
    );
    assert_eq!(
        history
            .find_existing_target_below(60, |_| true)
            .await
            .expect("read")
            .as_deref(),
        Some("west")
    );
}
