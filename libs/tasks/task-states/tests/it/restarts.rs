//! Data that the embedded store keeps across restarts, and its cache.

use std::path::Path;

use embedded::Database;
use task_model::State;
use task_states::{StateStore, embedded::EmbeddedStateStore};

use crate::facts::Task;

/// Opens the store. Waits for the lock: child processes of other tests inherit it, and keep it until they start their
/// own program.
async fn open_in(folder: &Path) -> EmbeddedStateStore {
    let open = || async { Database::open(folder) };
    let opened = testkit::until(
        "the database opens",
        std::time::Duration::from_secs(30),
        open,
    )
    .await;
    EmbeddedStateStore::open(opened.expect("the database opens"))
        .await
        .expect("the tables are made")
}

#[tokio::test(flavor = "multi_thread")]
async fn states_survive_a_restart() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let task = Task::new();
    let epoch = {
        let states = open_in(folder.path()).await;
        states
            .add_facts(&[task.submitted(), task.started()])
            .await
            .expect("an answer");
        let hour = std::time::Duration::from_secs(3_600);
        states
            .acquire_lease(&task.key, "a", hour)
            .await
            .expect("an answer")
            .expect("a lease")
            .epoch
    };
    let states = open_in(folder.path()).await;
    let status = states
        .read_status(&task.key)
        .await
        .expect("an answer")
        .expect("the task");
    assert_eq!(
        (status.state, status.version),
        (State::ApplyingInCluster, 2)
    );
    // The folder could be opened, so the process of the previous holder has ended.
    let next = states
        .acquire_lease(&task.key, "b", std::time::Duration::from_secs(9))
        .await
        .expect("an answer");
    assert!(next.expect("a lease").epoch > epoch);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_restored_backup_is_another_incarnation_unless_it_contains_the_records() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let (original, restored) = (
        folder.path().join("original"),
        folder.path().join("restored"),
    );
    let read_incarnation =
        async |states: EmbeddedStateStore| states.read_incarnation().await.expect("an answer");
    let before = read_incarnation(open_in(&original).await.with_separate_records()).await;
    let states = open_in(&original).await.with_separate_records();
    states
        .add_facts(&[Task::new().submitted()])
        .await
        .expect("an answer");
    assert_eq!(
        read_incarnation(states).await,
        before,
        "the file was only changed"
    );
    std::fs::create_dir(&restored).expect("made");
    // The log may still hold all the data. It is copied first, because closing the database moves it into the file.
    let _already_moved =
        std::fs::copy(original.join("marea.db-wal"), restored.join("marea.db-wal"));
    std::fs::copy(original.join("marea.db"), restored.join("marea.db")).expect("copied");
    assert_ne!(
        read_incarnation(open_in(&restored).await.with_separate_records()).await,
        before
    );
    for folder in [&original, &restored] {
        assert_eq!(read_incarnation(open_in(folder).await).await, "");
    }
}

/// A caller that stops waiting must not leave the old state in the cache.
#[tokio::test(flavor = "multi_thread")]
async fn a_write_is_visible_although_its_caller_stopped_waiting() {
    let database = Database::open_temporary().expect("the database opens");
    let states = EmbeddedStateStore::open(database.clone())
        .await
        .expect("the tables are made");
    let task = Task::new();
    states
        .add_facts(&[task.submitted()])
        .await
        .expect("an answer");
    // Occupies the writer, whose thread could otherwise answer within the first poll.
    let (release, held) = std::sync::mpsc::channel::<()>();
    assert!(
        futures::poll!(Box::pin(database.write(move |_| Ok(held.recv().is_ok())))).is_pending()
    );
    let facts = [task.started()];
    let mut adding = states.add_facts(&facts);
    assert!(futures::poll!(&mut adding).is_pending());
    assert_eq!(
        states
            .read_status(&task.key)
            .await
            .expect("an answer")
            .expect("the task")
            .version,
        1
    );
    drop(adding);
    release.send(()).expect("the writer waits");
    let long = std::time::Duration::from_secs(20);
    let seen = states
        .wait_for_change(&task.key, 1, long)
        .await
        .expect("an answer")
        .expect("the task");
    assert_eq!(seen.version, 2);
}

/// The cache is bounded and never older than the last fact.
#[tokio::test(flavor = "multi_thread")]
async fn a_status_in_json_is_current_for_any_cache_size() {
    for cache in [0, 64 << 10, 16 << 20] {
        let database = Database::open_temporary().expect("the database opens");
        let states = EmbeddedStateStore::open_with(database, cache)
            .await
            .expect("the tables are made");
        for _ in 0..50 {
            let task = Task::new();
            assert!(
                states
                    .read_status_json(&task.key)
                    .await
                    .expect("an answer")
                    .is_none()
            );
            for (n, fact) in [task.submitted(), task.started()].into_iter().enumerate() {
                states.add_facts(&[fact]).await.expect("an answer");
                // First from the database, then from the cache if it has room.
                for _ in 0..2 {
                    let rendered = states
                        .read_status_json(&task.key)
                        .await
                        .expect("an answer")
                        .expect("the task");
                    let folded = states
                        .read_status(&task.key)
                        .await
                        .expect("an answer")
                        .expect("the task");
                    assert_eq!(rendered.version, n as u64 + 1);
                    assert_eq!(rendered.json, serde_json::to_vec(&*folded).expect("JSON"));
                }
            }
            states.remove_task(&task.key).await.expect("an answer");
            assert!(
                states
                    .read_status_json(&task.key)
                    .await
                    .expect("an answer")
                    .is_none()
            );
        }
    }
}
