use blobs::{Blobs, embedded::EmbeddedBlobs};
use contest_records::{CatalogChange, OrganizedContest};
use embedded::Database;
use messaging::embedded::EmbeddedBus;
use testkit_blobs::RecordedBlobs;

use super::*;
use crate::group_commit::{BatchOutcome, BatchSettings};

async fn open_store() -> Arc<dyn Blobs> {
    Arc::new(
        EmbeddedBlobs::open(Database::open_temporary().unwrap())
            .await
            .unwrap(),
    )
}

async fn create_with_samples() -> ActiveContests {
    create_in_store(open_store().await).await
}

async fn create_in_store(store: Arc<dyn Blobs>) -> ActiveContests {
    let database = Database::open_temporary().unwrap();
    let records = ContestRecords::new(store);
    let bus = Arc::new(EmbeddedBus::open(database).await.unwrap());
    let settings = BatchSettings {
        in_flight: 1,
        votes_queues: 1,
        other_queues: 1,
    };
    ActiveContests::new(
        records,
        Arc::new(GroupCommit::new(bus, settings)),
        None,
        true,
        "key".into(),
    )
}

#[tokio::test]
async fn a_process_is_ready_only_once_it_follows_the_gates() {
    let contests = create_with_samples().await;
    contests.refresh_contests().await;
    assert_eq!(
        contests.check_ready().unwrap_err(),
        "the contests are still loading"
    );
    let shutdown = CancellationToken::new();
    tokio::select! {
        () = contests.follow_gates(&shutdown) => panic!("it ended without a shutdown"),
        ready = testkit::until("it is ready", testkit::HANG_TIMEOUT, async || contests.check_ready()) => ready.unwrap(),
    }
}

#[tokio::test]
async fn a_contest_that_is_loaded_in_the_middle_of_a_lookup_is_not_missing() {
    let contests = create_with_samples().await;
    assert_eq!(
        contests.look_up("bands").err(),
        Some(ContestAbsence::Loading)
    );
    contests.refresh_contests().await;
    assert_eq!(
        contests.look_up("absent").err(),
        Some(ContestAbsence::Missing)
    );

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

#[tokio::test]
async fn a_contest_that_another_replica_has_just_created_is_not_missing() {
    let contests = create_with_samples().await;
    contests.refresh_contests().await;

    let revision = Some(contests::samples::bands().revision());
    let created = OrganizedContest {
        name: "gala".into(),
        tenant: "shop".parse().unwrap(),
        revision,
        is_orphaned: false,
    };
    let withdrawn = OrganizedContest {
        revision: None,
        ..created.clone()
    };
    for (contest, absence) in [
        (created, ContestAbsence::Loading),
        (withdrawn, ContestAbsence::Missing),
    ] {
        assert!(
            contests
                .catalog
                .try_change(&contests.catalog.last(), CatalogChange::Organized(contest))
                .await
                .unwrap()
        );
        assert_eq!(contests.look_up("gala").err(), Some(absence));
    }
}

#[tokio::test]
async fn a_request_waits_for_a_contest_that_another_replica_has_just_created() {
    let contests = create_with_samples().await;
    contests.refresh_contests().await;

    let file = "{name: gala, title: Gala, kind: votes, fields: {song: {type: string}}, tallies: {songs: {by: [song]}}}";
    let (definition, _) = Definition::parse_with_warnings(file).unwrap();
    contests.records.store_revision(&definition).await.unwrap();
    let revision = Some(definition.revision());
    let created = OrganizedContest {
        name: "gala".into(),
        tenant: "shop".parse().unwrap(),
        revision,
        is_orphaned: false,
    };
    contests
        .catalog
        .change(|_| Some(CatalogChange::Organized(created.clone())))
        .await
        .unwrap();

    let mut request = Box::pin(contests.wake_contest("gala"));
    assert!(request.as_mut().now_or_never().is_none());
    assert!(contests.wake_contest("absent").now_or_never().is_some());

    contests.refresh_contests().await;
    assert!(request.now_or_never().is_some());
    assert!(contests.look_up("gala").is_ok());
}

/// Waits for a check of the gates that begins after this call, and returns the number of a gate.
async fn wait_for_gate(contests: &ActiveContests) -> u32 {
    let asked = Timestamp::now();
    let contest = contests.look_up("bands").unwrap();
    let is_checked = async || {
        if contest.lease.read_at() > asked {
            Ok(())
        } else {
            Err("not yet")
        }
    };
    testkit::until("the gate is checked", testkit::HANG_TIMEOUT, is_checked)
        .await
        .unwrap();
    contest.known_gate().number
}

#[tokio::test]
async fn quiet_gates_are_not_read_and_the_next_check_finds_every_command() {
    let store = open_store().await;
    let recorded = RecordedBlobs::new(store.clone());
    let contests = create_in_store(recorded.clone()).await;
    contests.refresh_contests().await;

    let commands = async {
        wait_for_gate(&contests).await;
        ContestRecords::new(store.clone())
            .change_gate("bands", |_| Ok::<_, ()>(()))
            .await
            .unwrap();
        assert_eq!(wait_for_gate(&contests).await, 1);

        let reads_only_catalog = async || {
            recorded.take_requests();
            wait_for_gate(&contests).await;
            let requests = recorded.take_requests();
            match &requests[..] {
                [only] if only.starts_with("get _organized/") => Ok(()),
                _ => Err(format!("{requests:?}")),
            }
        };
        testkit::until(
            "a check is one read",
            testkit::HANG_TIMEOUT,
            reads_only_catalog,
        )
        .await
        .unwrap();

        let crashing = ContestRecords::new(RecordedBlobs::with_write_limit(store.clone(), 2));
        crashing
            .change_gate("bands", |_| Ok::<_, ()>(()))
            .await
            .unwrap();
        assert_eq!(wait_for_gate(&contests).await, 2);

        let changes = store
            .list("_organized/", None, usize::MAX)
            .await
            .unwrap()
            .len();
        store
            .put(&format!("_organized/{:08}", changes + 1), "damaged".into())
            .await
            .unwrap();
        ContestRecords::new(store.clone())
            .change_gate("bands", |_| Ok::<_, ()>(()))
            .await
            .unwrap();
        assert_eq!(wait_for_gate(&contests).await, 3);
    };

    let shutdown = CancellationToken::new();
    tokio::select! {
        () = Box::pin(contests.follow_changes(&shutdown)) => panic!("it ended without a shutdown"),
        () = commands => {}
    }
}

#[tokio::test]
async fn a_ballot_that_was_admitted_before_a_long_pause_is_not_published_but_a_ruling_is() {
    let contests = create_with_samples().await;
    contests.commit.create_queues().await.unwrap();
    contests.refresh_contests().await;
    let contest = contests.look_up("bands").unwrap();

    contest
        .lease
        .renew(Timestamp::now() - Duration::from_mins(1));
    let ballot = contest.lanes[0].add_ballots(1, 1, |out| out.push(0));
    assert_eq!(ballot.unwrap().wait().await, BatchOutcome::NotAccepted);
    assert!(!contest.batch_numbers.has_batches());

    let ruling = contest.ruling_lane.add_ballots(1, 1, |out| out.push(0));
    ruling.unwrap().wait().await;
    assert!(contest.batch_numbers.has_batches());
}

#[tokio::test]
async fn a_process_that_follows_the_gate_but_not_the_new_round_stops_accepting_into_the_old_one() {
    let contests = create_with_samples().await;
    contests.refresh_contests().await;
    let [cleared, other] = ["bands", "olympics"].map(|name| contests.look_up(name).unwrap());
    let clear = |gate: &mut contests::Gate| {
        gate.start_round(
            gate.round.next(),
            &cleared.definition.open,
            Timestamp::now(),
        );
        Ok::<_, ()>(())
    };
    contests.records.change_gate("bands", clear).await.unwrap();

    let check = async {
        tokio::time::sleep(contests::gate::GATE_LEASE).await;
        assert!(contests.may_have_missed_close(&cleared));
        let is_accepting = async || {
            if contests.may_have_missed_close(&other) {
                Err("no lease")
            } else {
                Ok(())
            }
        };
        testkit::until(
            "other contests take ballots",
            testkit::HANG_TIMEOUT,
            is_accepting,
        )
        .await
        .unwrap();
        assert!(contests.may_have_missed_close(&cleared));
    };
    let shutdown = CancellationToken::new();
    tokio::select! {
        () = contests.follow_gates(&shutdown) => panic!("it ended without a shutdown"),
        () = check => {}
    }
}
