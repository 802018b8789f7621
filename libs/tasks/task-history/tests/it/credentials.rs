//! Generations of the credentials of a task.

use std::sync::Arc;

use blobs::embedded::EmbeddedBlobs;
use embedded::Database;
use task_history::History;
use task_model::{Action, Command, Options, Outcome, Rendered, TaskId, TaskServer, record::Ending};
use task_records::Records;

use crate::publish::command;

#[tokio::test]
async fn only_accepted_revisions_change_the_credentials() {
    let database = Database::open_temporary().expect("a database in memory");
    let records = Records::new(Arc::new(
        EmbeddedBlobs::open(database).await.expect("tables"),
    ));
    let task = TaskId::new();
    // Revision 4 was rejected.
    for (revision, rotate_credentials) in [(1, false), (2, false), (3, true), (4, true), (5, false)]
    {
        let options = Options {
            rotate_credentials,
            ..Options::default()
        };
        let command = Command {
            options,
            ..command(task, revision, Action::Apply { sources: vec![] })
        };
        assert!(records.create_command(&command).await.expect("stored"));
        let needs = if revision == 1 {
            [TaskServer::Redis].into()
        } else {
            [].into()
        };
        let rendered = Rendered {
            needs,
            ..Rendered::default()
        };
        if revision != 4 {
            assert!(
                records
                    .put_rendered(&command.key(), revision, &rendered)
                    .await
                    .expect("stored")
            );
        }
    }
    let key = command(task, 1, Action::Delete).key();
    let history = History::read(&records, &key).await.expect("listed");
    for (revision, generation) in [(1, 1), (2, 1), (3, 3), (4, 3), (5, 3)] {
        assert_eq!(
            history
                .credentials_generation(revision)
                .await
                .expect("read"),
            generation,
            "revision {revision}"
        );
    }
    assert!(history.needed_servers_below(6).await.expect("read"));
    assert!(!history.needed_servers_below(1).await.expect("read"));
}

#[tokio::test]
async fn a_recent_history_knows_the_credentials_and_the_live_revision_of_a_long_one() {
    let database = Database::open_temporary().expect("a database in memory");
    let records = Records::new(Arc::new(
        EmbeddedBlobs::open(database).await.expect("tables"),
    ));
    let task = TaskId::new();
    let mut link = None;
    let mut generation = 1;
    let mut live = None;

    for revision in 1..150 {
        let options = Options {
            rotate_credentials: revision % 23 == 0,
            ..Options::default()
        };
        // 0.6.0 has stored every 37th command.
        let no_rotation_since = if revision % 37 == 0 { None } else { link };
        let command = Command {
            options,
            no_rotation_since,
            ..command(task, revision, Action::Apply { sources: vec![] })
        };
        let key = command.key();
        records.create_command(&command).await.expect("stored");

        let is_accepted = revision % 3 != 0;
        if is_accepted {
            records
                .put_rendered(&key, revision, &Rendered::default())
                .await
                .expect("stored");
        }
        if is_accepted && command.options.rotate_credentials {
            generation = revision;
        }

        let history = History::read_recent(&records, &key, revision)
            .await
            .expect("listed");
        assert_eq!(
            history
                .credentials_generation(revision)
                .await
                .expect("read"),
            generation,
            "revision {revision}"
        );
        assert_eq!(
            history.live_below(revision).await.expect("read"),
            live,
            "revision {revision}"
        );
        link = Some(history.find_last_possible_rotation(&command).await);
        assert_eq!(link, Some((revision / 23 * 23).max(1)));

        if is_accepted && revision % 50 < 25 {
            live = Some(revision);
            let outcome = Outcome {
                live,
                ..task_history::create_outcome(Ending::Applied)
            };
            records
                .put_outcome(&key, revision, &outcome)
                .await
                .expect("stored");
        }
    }
}
