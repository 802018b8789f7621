use blobs::embedded::EmbeddedBlobs;
use embedded::Database;
use messaging::embedded::EmbeddedBus;

use super::*;
use crate::group_commit::BatchSettings;

async fn create_with_samples() -> ActiveContests {
    let database = Database::open_temporary().unwrap();
    let records = ContestRecords::new(Arc::new(EmbeddedBlobs::open(database.clone()).await.unwrap()));
    let bus = Arc::new(EmbeddedBus::open(database).await.unwrap());
    let settings = BatchSettings { in_flight: 1, votes_queues: 1, other_queues: 1, slots: 1 };
    ActiveContests::new(records, Arc::new(GroupCommit::new(bus, settings)), None, true, "key".into())
}

#[tokio::test]
async fn a_process_is_ready_only_once_it_follows_the_gates() {
    let contests = create_with_samples().await;
    contests.refresh_contests().await;
    assert_eq!(contests.check_ready().unwrap_err(), "the contests are still loading");
    let shutdown = CancellationToken::new();
    tokio::select! {
        () = contests.follow_gates(&shutdown) => panic!("it ended without a shutdown"),
        ready = testkit::until("it is ready", testkit::HANG_TIMEOUT, async || contests.check_ready()) => ready.unwrap(),
    }
}

#[tokio::test]
async fn a_contest_that_is_loaded_in_the_middle_of_a_lookup_is_not_missing() {
    let contests = create_with_samples().await;
    assert_eq!(contests.look_up("bands").err(), Some(ContestAbsence::Loading));
    contests.refresh_contests().await;
    assert_eq!(contests.look_up("absent").err(), Some(ContestAbsence::Missing));

    // Repeats the end of the first refresh, while a lookup waits for the flag.
    let in_force = contests.contests.swap(Arc::default());
    contests.loaded.send_replace(false);
    let found = std::thread::scope(|scope| {
        let mut lookup = None;
        contests.loaded.send_modify(|is_loaded| {
            lookup = Some(scope.spawn(|| contests.look_up("bands").map(drop)));
            // Nothing shows that the thread has reached the lock. If it has not, the test only proves less.
            std::thread::park_timeout(Duration::from_millis(100));
            contests.contests.store(in_force);
            *is_loaded = true;
        });
        lookup.unwrap().join().unwrap()
    });
    assert_eq!(found, Ok(()));
}
