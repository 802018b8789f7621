use std::{sync::Arc, time::Duration};

use computation::{FileRole, FileUpload, UploadFile, digest_bytes};
use jiff::Timestamp;
use object_store::memory::InMemory;

use super::{UploadError, UploadStore};
use crate::StoreFolder;

const NO_LIMIT: u64 = u64::MAX;

fn open() -> UploadStore {
    UploadStore::new(StoreFolder::new(Arc::new(InMemory::new()), "tenant/"))
}

/// Returns an upload with one file per content.
fn list(contents: &[&str]) -> FileUpload {
    let describe = |(at, content): (usize, &&str)| UploadFile {
        path: at.to_string().as_str().into(),
        role: FileRole::Each,
        bytes: content.len() as u64,
        executable: false,
        parts: vec![digest_bytes(content.as_bytes())],
    };
    FileUpload {
        files: contents.iter().enumerate().map(describe).collect(),
    }
}

/// Sends what is missing. Returns the id, and the number of sent parts.
async fn send(store: &UploadStore, contents: &[&'static str]) -> (String, usize) {
    let state = store.announce(&list(contents), NO_LIMIT).await.unwrap();
    for name in &state.missing {
        let content = contents
            .iter()
            .find(|content| digest_bytes(content.as_bytes()) == *name)
            .unwrap();
        store
            .write_part(name, content.as_bytes().into())
            .await
            .unwrap();
    }
    (state.id, state.missing.len())
}

async fn has(store: &UploadStore, content: &str) -> bool {
    store
        .read_part(&digest_bytes(content.as_bytes()))
        .await
        .is_ok()
}

#[tokio::test]
async fn a_file_is_sent_once_and_ends_with_its_last_task() {
    let store = open();
    let (first, sent) = send(&store, &["a", "shared", "shared"]).await;
    assert_eq!(sent, 2);
    let (second, sent) = send(&store, &["b", "shared"]).await;
    assert_eq!(sent, 1);
    store.claim(&first, "one").await.unwrap();
    store.claim(&second, "two").await.unwrap();

    store.release("one").await.unwrap();
    assert_eq!(
        (has(&store, "a").await, has(&store, "shared").await),
        (false, true)
    );
    store.release("two").await.unwrap();
    assert!(store.0.list("").await.unwrap().is_empty());
}

#[tokio::test]
async fn an_upload_without_a_task_ends_after_a_day() {
    let store = open();
    let ((used, _), (unused, _)) = (
        send(&store, &["used"]).await,
        send(&store, &["unused"]).await,
    );
    store.claim(&used, "task").await.unwrap();

    store
        .delete_expired(Timestamp::now() + Duration::from_hours(23))
        .await
        .unwrap();
    assert!(has(&store, "unused").await);
    store
        .delete_expired(Timestamp::now() + Duration::from_hours(25))
        .await
        .unwrap();
    assert_eq!(
        (has(&store, "used").await, has(&store, "unused").await),
        (true, false)
    );
    assert!(matches!(
        store.read_list(&unused).await,
        Err(UploadError::Missing)
    ));
}

#[tokio::test]
async fn the_limit_counts_announced_files_and_a_refused_upload_leaves_nothing() {
    let (store, first, second) = (open(), "a".repeat(6_000), "b".repeat(6_000));
    assert_eq!(
        store
            .announce(&list(&[&first]), 10_000)
            .await
            .unwrap()
            .missing
            .len(),
        1
    );

    let refused = store.announce(&list(&[&second]), 10_000).await.unwrap_err();
    assert!(
        refused.to_string().contains("raise `max_storage_bytes`"),
        "{refused}"
    );
    assert_eq!(store.0.list("").await.unwrap().len(), 1);
}

#[tokio::test]
async fn a_list_is_not_accepted_while_parts_are_deleted() {
    let store = open();
    store.0.put("sweeps/other", Vec::new()).await.unwrap();
    assert!(matches!(
        store.announce(&list(&["a"]), NO_LIMIT).await,
        Err(UploadError::Sweeping)
    ));
}

#[tokio::test]
async fn an_upload_ends_with_the_older_of_two_tasks_if_that_is_deleted_last() {
    let store = open();
    for task in ["older", "newer"] {
        store
            .claim(&send(&store, &["a"]).await.0, task)
            .await
            .unwrap();
    }
    store.release("newer").await.unwrap();
    assert!(has(&store, "a").await);
    store.release("older").await.unwrap();
    assert!(!has(&store, "a").await);
}
