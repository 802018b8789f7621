//! Generations of the credentials of a task.

use std::sync::Arc;

use blobs::embedded::EmbeddedBlobs;
use embedded::Database;
use task_history::History;
use task_model::{Action, Command, Options, Rendered, TaskId, TaskServer};
use task_records::Records;

use crate::publish::command;

#[tokio::test]
async fn only_accepted_revisions_change_the_credentials() {
    let database = Database::open_temporary().expect("a database in memory");
    let records = Records::new(Arc::new(EmbeddedBlobs::open(database).await.expect("tables")));
    let task = TaskId::new();
    // Revision 4 was rejected.
    for (revision, rotate_credentials) in [(1, false), (2, false), (3, true), (4, true), (5, false)] {
        let options = Options { rotate_credentials, ..Options::default() };
        let command = Command { options, ..command(task, revision, Action::Apply { sources: vec![] }) };
        assert!(records.create_command(&command).await.expect("stored"));
        let needs = if revision == 1 { [TaskServer::Redis].into() } else { [].into() };
        let rendered = Rendered { needs, ..Rendered::default() };
        if revision != 4 {
            assert!(records.put_rendered(&command.key(), revision, &rendered).await.expect("stored"));
        }
    }
    let key = command(task, 1, Action::Delete).key();
    let history = History::read(&records, &key).await.expect("listed");
    for (revision, generation) in [(1, 1), (2, 1), (3, 3), (4, 3), (5, 3)] {
        assert_eq!(history.credentials_generation(revision).await.expect("read"), generation, "revision {revision}");
    }
    assert!(history.needed_servers_below(6).await.expect("read"));
    assert!(!history.needed_servers_below(1).await.expect("read"));
}
