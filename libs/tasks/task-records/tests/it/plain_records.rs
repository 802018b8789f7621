//! Secrets that were stored without a key.

use std::{convert::identity, sync::Arc};

use blobs::{Blobs, Error};
use task_model::{Action, Command, SourceFile, TaskId};
use task_records::{Records, WrappingKeys};
use testkit_blobs::RecordedBlobs;

use crate::records_contract::{command, key};

type Store = Arc<dyn Blobs>;

const PASSWORD: &str = "made-up-password";

fn open_with_key(store: Store) -> Records {
    let keys = WrappingKeys::parse(&"k".repeat(32)).expect("long enough");
    Records::new(store).with_wrapping_keys(keys)
}

fn build_command(id: TaskId, content: &str) -> Command {
    let sources = vec![SourceFile {
        name: "a.yaml".into(),
        content: content.into(),
    }];
    Command {
        action: Action::Apply { sources },
        ..command(id, 1)
    }
}

async fn seal(records: &Records) -> Result<usize, Error> {
    task_records::seal_plain_records(
        records,
        |file| file.content.replace(PASSWORD, "hidden"),
        identity,
    )
    .await
}

async fn read_everything(store: &Store) -> String {
    let mut all = String::new();
    for entry in store.list("", None, usize::MAX).await.expect("a list") {
        let body = store
            .get(&entry.key)
            .await
            .expect("an answer")
            .expect("a body");
        all.push_str(&String::from_utf8_lossy(&body));
    }
    all
}

pub async fn plain_secrets_are_encrypted_wherever_the_first_attempt_stops(store: Store) {
    let records = open_with_key(store.clone());
    // Two tasks take two writes each, and the deleted one a third.
    for writes in 0..=5 {
        let [live, deleted] = [(); 2].map(|()| build_command(TaskId::new(), PASSWORD));
        let deletion = Command {
            action: Action::Delete,
            ..command(deleted.task, 2)
        };
        for command in [&live, &deleted, &deletion] {
            records.create_command(command).await.expect("stored");
        }
        assert!(read_everything(&store).await.contains(PASSWORD));

        let crashing = open_with_key(RecordedBlobs::with_write_limit(store.clone(), writes));
        assert_eq!(seal(&crashing).await.is_ok(), writes == 5);
        let read_live = async || {
            records
                .read_command(&key(live.task), 1)
                .await
                .expect("readable")
        };
        assert_eq!(read_live().await.as_ref(), Some(&live));

        seal(&records).await.expect("encrypted");
        assert_eq!(seal(&records).await.expect("nothing to do"), 0);
        assert!(!read_everything(&store).await.contains(PASSWORD));
        assert_eq!(read_live().await.as_ref(), Some(&live));

        let later = jiff::Timestamp::now() + jiff::SignedDuration::from_hours(1);
        task_records::sweep(&records, later).await.expect("swept");
        let remains = records
            .read_command(&key(deleted.task), 1)
            .await
            .expect("readable");
        assert_eq!(
            remains.expect("a command").action,
            build_command(deleted.task, "hidden").action
        );
    }
}

pub async fn nothing_secret_is_stored_without_a_key(store: Store) {
    let id = TaskId::new();
    let (secret, hidden) = (build_command(id, PASSWORD), build_command(id, "hidden"));
    let stored = Records::new(store.clone())
        .create_command_with_secrets(&secret, &hidden)
        .await;

    assert!(matches!(stored, Err(Error::Refused(reason)) if reason.contains("secrets_key")));
    assert!(!read_everything(&store).await.contains(PASSWORD));
}
