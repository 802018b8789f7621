mod broker;
mod simulation;

use std::{io::Read as _, sync::Arc, time::Duration};

use computation::{FileRole, UploadFile};
use object_store::{ObjectStoreExt as _, memory::InMemory};
use piece_store::{Report, StoreFolder};
use pieces::{ListedPiece, Phase, Piece, PieceId, Step};
use rand::{RngExt as _, SeedableRng as _, rngs::StdRng};
use serde_json::json;
use tokio::time::sleep;

use self::simulation::{Behavior, Pod, Simulation};
use crate::{queue::Message, task::Task};

fn take_a_second(_: Step) -> Behavior {
    Behavior::Takes(Duration::from_secs(1))
}

fn list_numbers(numbers: impl Iterator<Item = u32>) -> String {
    numbers.map(|number| format!("{number}\n")).collect()
}

/// Breaks the queue and the pods at random for a while.
async fn inject_faults(simulation: &Simulation, pods: &mut [Pod], random: &mut StdRng) {
    for round in 0..40 {
        sleep(Duration::from_millis(random.random_range(50..4_000))).await;
        let fault = random.random_range(0..7);
        if fault == 0 {
            let at = random.random_range(0..pods.len());
            pods[at] = simulation.start_pod(&format!("pod-{round}"));
            // Signs of life expire by the real clock, which hardly moves here.
            let all = simulation
                .task
                .store
                .list_workers(Duration::from_hours(1))
                .await
                .expect("listed");
            simulation
                .task
                .store
                .delete_heartbeats(all)
                .await
                .expect("deleted");
        }
        let queue = &mut *simulation.broker.0.lock();
        queue.reports_zero = fault == 1;
        queue.is_down = fault == 2;
        queue.generation += u32::from(fault == 2 || fault == 3);
        match fault {
            4 => queue.waiting.retain(|_| random.random_bool(0.5)),
            5 => queue.waiting.clear(),
            6 => queue
                .waiting
                .extend(queue.waiting.clone().into_iter().take(5)),
            _ => {}
        }
    }
    let queue = &mut *simulation.broker.0.lock();
    queue.reports_zero = false;
    queue.is_down = false;
}

#[tokio::test(start_paused = true)]
async fn each_piece_counts_once_whatever_fails() {
    let chosen = std::env::var("TESTKIT_SEED")
        .ok()
        .map(|seed| seed.parse().expect("a number"));
    for seed in chosen.map_or(0..=24, |seed| seed..=seed) {
        println!("again with TESTKIT_SEED={seed}");
        let behavior = |step| match step {
            Step::Piece(7) => Behavior::KillsContainer,
            Step::Piece(index) => {
                Behavior::Takes(Duration::from_millis(100 + u64::from(index % 9).pow(4)))
            }
            _ => take_a_second(step),
        };
        let simulation = Simulation::new(&json!({"range": "0..149"}), behavior).await;
        let mut pods = ["a", "b", "c"].map(|name| simulation.start_pod(name));
        let mut lifetimes = StdRng::seed_from_u64(!seed);
        let lead = async {
            for _ in 0..5 {
                let lifetime = Duration::from_millis(lifetimes.random_range(0..20_000));
                if let Ok(status) = tokio::time::timeout(lifetime, simulation.lead()).await {
                    return status;
                }
            }
            simulation.lead().await
        };
        let mut faults = StdRng::seed_from_u64(seed);
        let (status, ()) = tokio::join!(lead, inject_faults(&simulation, &mut pods, &mut faults));
        assert_eq!(
            (status.done, status.failed, status.failures[0].index),
            (149, 1, 7)
        );
        assert!(
            status.failures[0].reason.contains("died 3 times"),
            "{:?}",
            status.failures
        );
        assert_eq!(
            simulation.read_output().await,
            list_numbers((0..150).filter(|number| *number != 7))
        );
    }
}

#[tokio::test(start_paused = true)]
async fn without_faults_each_step_is_published_once_however_long_it_takes() {
    let behavior = |step| {
        if step == Step::Piece(1) {
            Behavior::Takes(Duration::from_mins(10))
        } else {
            take_a_second(step)
        }
    };
    let simulation = Simulation::new(&json!({"split": "list", "join": "cat"}), behavior).await;
    assert_eq!(simulation.complete().await.phase, Phase::Done);
    assert_eq!(simulation.read_output().await, "joined\n");
    assert_eq!(simulation.broker.0.lock().published, 4);
}

#[tokio::test(start_paused = true)]
async fn a_new_coordinator_does_not_publish_a_piece_that_a_worker_holds() {
    let simulation = Simulation::new(&json!({"range": "0..1"}), |_| {
        Behavior::Takes(Duration::from_mins(5))
    })
    .await;
    let _pods = ["a", "b", "idle"].map(|name| simulation.start_pod(name));
    assert!(
        tokio::time::timeout(Duration::from_secs(30), simulation.lead())
            .await
            .is_err()
    );
    assert_eq!(simulation.lead().await.done, 2);
    assert_eq!(simulation.broker.0.lock().published, 2);
}

#[tokio::test(start_paused = true)]
async fn the_queue_of_a_large_run_has_a_limit() {
    let simulation = Simulation::new(&json!({"range": "1..30000"}), take_a_second).await;
    assert!(
        tokio::time::timeout(Duration::from_secs(3), simulation.lead())
            .await
            .is_err()
    );
    assert_eq!(simulation.broker.0.lock().longest, 20_000);
}

#[tokio::test(start_paused = true)]
async fn a_piece_fails_with_its_third_death_and_evictions_do_not_count() {
    let behavior = |step| {
        if step == Step::Piece(0) {
            Behavior::KillsContainer
        } else {
            Behavior::Takes(Duration::from_mins(2))
        }
    };
    let simulation = Simulation::new(&json!({"range": "0..1"}), behavior).await;
    let evict = async {
        for _ in 0..5 {
            let _pod = simulation.start_pod("pod");
            sleep(Duration::from_mins(1)).await;
        }
        simulation.start_pod("pod")
    };
    let (status, _pod) = tokio::join!(simulation.lead(), evict);
    assert_eq!((status.done, status.failed), (1, 1));
    let runs = simulation.runs.lock();
    assert_eq!((runs[&Step::Piece(0)], runs[&Step::Piece(1)]), (3, 6));
}

#[tokio::test(start_paused = true)]
async fn only_the_pieces_that_need_more_memory_get_larger_workers() {
    let behavior = |step| match step {
        Step::Piece(3 | 11) => Behavior::NeedsSize(2),
        Step::Piece(5) => Behavior::KillsContainer,
        _ => take_a_second(step),
    };
    let simulation =
        Simulation::new(&json!({"range": "0..19", "memory": "1Gi..6Gi"}), behavior).await;
    let _pods =
        [0, 0, 1, 2, 3].map(|size| simulation.start_sized_pod(&format!("pod-{size}"), size));
    let status = simulation.lead().await;
    assert_eq!((status.done, status.failed), (19, 1));
    assert_eq!(
        status
            .large_pieces
            .iter()
            .map(|large| (&*large.memory, large.pieces))
            .collect::<Vec<_>>(),
        [("4Gi", 2)]
    );
    assert!(
        status.failures[0].reason.contains("raise --memory"),
        "{:?}",
        status.failures
    );
    let runs = simulation.runs.lock();
    for (index, allowed) in [(0, 1..=1), (3, 3..=2 * 3 + 1), (5, 6..=4 * 3)] {
        assert!(allowed.contains(&runs[&Step::Piece(index)]), "{runs:?}");
    }
    assert_eq!(simulation.broker.0.lock().peak_demands[&3], 1);
}

#[tokio::test(start_paused = true)]
async fn a_run_ends_if_its_first_ten_pieces_all_die_at_the_largest_size() {
    let simulation = Simulation::new(&json!({"range": "1..1000", "memory": "1Gi"}), |_| {
        Behavior::KillsContainer
    })
    .await;
    let status = simulation.complete().await;
    let error = status.error.expect("it has failed");
    assert!(
        error.starts_with("the first 10 pieces all died on workers with 1Gi"),
        "{error}"
    );
    assert!(simulation.runs.lock().values().sum::<u32>() <= 15);
}

#[tokio::test(start_paused = true)]
async fn a_batch_that_kills_its_container_does_not_end_the_run() {
    let behavior = |step| {
        if step == Step::Piece(0) {
            Behavior::KillsContainer
        } else {
            take_a_second(step)
        }
    };
    let simulation = Simulation::new(
        &json!({"range": "1..20", "batch": 20, "memory": "1Gi"}),
        behavior,
    )
    .await;
    let status = simulation.complete().await;
    assert_eq!((status.done, status.failed), (19, 1));
}

#[tokio::test(start_paused = true)]
async fn a_stopped_run_keeps_its_pieces_for_the_next_start() {
    let mut simulation = Simulation::new(&json!({"range": "0..99"}), take_a_second).await;
    let stop = async {
        sleep(Duration::from_secs(10)).await;
        simulation
            .task
            .store
            .request_stop(simulation.task.spec.start)
            .await
            .expect("stored");
    };
    let (stopped, ()) = tokio::join!(simulation.complete(), stop);
    assert_eq!(stopped.phase, Phase::Interrupted);
    assert!((10..30).contains(&stopped.done), "{stopped:?}");
    simulation.revise(&json!({}));
    let status = simulation.complete().await;
    assert_eq!(status.phase, Phase::Done);
    assert!(status.reused >= stopped.done);
    assert_eq!(simulation.read_output().await, list_numbers(0..100));
}

#[tokio::test(start_paused = true)]
async fn a_mistyped_command_or_list_destroys_no_result() {
    let mut simulation =
        Simulation::new(&json!({"range": "0..9", "join": "cat"}), take_a_second).await;
    simulation.complete().await;
    simulation.behavior = |_| Behavior::Fails;
    simulation.revise(&json!({"command": ["ecoh"]}));
    assert_eq!(
        simulation.complete().await.notes,
        ["everything runs again, because the command has changed"]
    );
    assert_eq!(simulation.read_output().await, "");
    simulation.behavior = take_a_second;
    for fields in [
        json!({"command": ["printf"]}),
        json!({"command": ["echo"], "range": "0..1"}),
    ] {
        simulation.revise(&fields);
        assert_eq!(simulation.complete().await.phase, Phase::Done);
    }
    simulation.revise(&json!({"range": "0..9", "join": null}));
    assert_eq!(simulation.complete().await.reused, 10);
    assert_eq!(simulation.read_output().await, list_numbers(0..10));
    assert!(simulation.runs.lock().is_empty());
}

#[tokio::test(start_paused = true)]
async fn results_belong_to_the_digest_of_the_image_and_not_to_its_tag() {
    let mut simulation = Simulation::new(&json!({"range": "1..3"}), take_a_second).await;
    let starts = [
        (json!({"image": "lab/fit:1"}), "sha256:1", 0, None),
        (json!({"image": "lab/fit:other"}), "sha256:1", 3, None),
        (json!({}), "sha256:2", 0, Some("everything runs again")),
        (
            json!({"keep_results": true}),
            "sha256:3",
            3,
            Some("although"),
        ),
        (json!({"keep_results": false}), "sha256:3", 3, None),
        (json!({"image": "lab/fit@sha256:3"}), "unused", 3, None),
    ];
    for (fields, digest, reused, note) in starts {
        simulation.revise(&fields);
        simulation.set_digest(digest).await;
        let status = simulation.complete().await;
        assert_eq!((status.done, status.reused), (3, reused), "{fields}");
        if let Some(note) = note {
            let notes = status.notes.concat();
            let reason = "the digest of the image has changed";
            assert!(notes.contains(note) && notes.contains(reason), "{notes}");
        }
    }
}

/// Opens what the runner of version `2d3e3171` has stored: three files, of which the last piece has failed.
async fn open_format1() -> Simulation {
    let store = InMemory::new();
    let mut spec = None;
    for entry in tar::Archive::new(&include_bytes!("tests/format1.tar")[..])
        .entries()
        .expect("an archive")
    {
        let mut entry = entry.expect("an entry");
        let path = entry.path().expect("a path").display().to_string();
        let mut content = vec![];
        entry.read_to_end(&mut content).expect("read");
        if path == "spec.json" {
            spec = serde_json::from_slice(&content).ok();
        } else if entry.header().entry_type().is_file() {
            store
                .put(&path.into(), content.into())
                .await
                .expect("stored");
        }
    }
    Simulation::open(
        &StoreFolder::new(Arc::new(store), ""),
        spec.expect("a spec"),
        take_a_second,
    )
}

#[tokio::test(start_paused = true)]
async fn a_run_of_format_1_is_read_and_kept_and_adopts_the_files_that_its_script_loads() {
    let mut simulation = open_format1().await;
    assert_eq!(simulation.read_output().await, "ALPHA\nBETA\n");
    for (content, reused) in [("a", 2), ("a", 3), ("b", 0)] {
        // Its results have no digest.
        let keeps_results = reused == 2;
        let mut upload = simulation.task.read_upload().await.expect("stored");
        upload.files.retain(|file| file.role != FileRole::Source);
        let parts = vec![content.repeat(64)];
        upload.files.push(UploadFile {
            path: "src/lib.sh".into(),
            role: FileRole::Source,
            bytes: 1,
            executable: false,
            parts,
        });
        let upload = simulation
            .task
            .uploads
            .announce(&upload, u64::MAX)
            .await
            .expect("stored");
        simulation.revise(&json!({"upload": upload.id, "keep_results": keeps_results}));
        simulation.set_digest("sha256:1").await;
        assert_eq!(simulation.complete().await.reused, reused);
        let expected = if reused > 0 {
            "ALPHA\nBETA\nin/c\n"
        } else {
            "in/a\nin/b\nin/c\n"
        };
        assert_eq!(simulation.read_output().await, expected);
    }
}

#[test]
fn messages_keep_the_bytes_that_wait_in_queues() {
    let listed = ListedPiece {
        index: 3,
        id: PieceId([9; 16]),
        piece: Piece(vec!["a".into()]),
        input: None,
    };
    let encode = |message: Message| message.encode();
    assert_eq!(
        encode(Message::for_pieces(5, vec![listed.clone()])),
        [&[5, 3][..], &[9; 16], &[1, 1, b'a']].concat()
    );
    assert_eq!(
        encode(Message::for_command(5, Step::Join)),
        [&[5, 255, 255, 255, 255, 15][..], &[0; 17]].concat()
    );
    let several = Message::for_pieces(5, vec![listed.clone(), ListedPiece { index: 4, ..listed }]);
    assert!(several.encode().starts_with(&[5, 3]));
    assert_eq!(Message::decode(&several.encode()), Some(several));
}

#[tokio::test(start_paused = true)]
async fn each_piece_of_a_batch_is_in_the_result_once_whatever_fails() {
    for seed in 0..8 {
        // Batches of 70 reach from one stored group of pieces into the next.
        let simulation = Simulation::new(&json!({"range": "0..2499", "batch": 70}), |_| {
            Behavior::Takes(Duration::from_secs(5))
        })
        .await;
        let mut pods = ["a", "b"].map(|name| simulation.start_pod(name));
        let mut lifetimes = StdRng::seed_from_u64(!seed);
        let lead = async {
            for _ in 0..5 {
                let _ = tokio::time::timeout(
                    Duration::from_millis(lifetimes.random_range(0..20_000)),
                    simulation.lead(),
                )
                .await;
            }
            simulation.lead().await
        };
        let mut faults = StdRng::seed_from_u64(seed);
        let (status, ()) = tokio::join!(lead, inject_faults(&simulation, &mut pods, &mut faults));
        assert_eq!(
            (status.phase, status.done, status.ended_in_order),
            (Phase::Done, 2_500, 2_500),
            "seed {seed}"
        );
        assert!(
            simulation.read_output().await == list_numbers(0..2_500),
            "seed {seed}"
        );
        let firsts = simulation.runs.lock().clone().into_keys();
        assert!(
            firsts.map(u32::from).all(|first| first % 70 == 0),
            "seed {seed}: the batches differ from local ones"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_line_after_the_last_answer_fails_the_run_and_no_answer_is_reused() {
    let fields = json!({"range": "1..3", "persistent": true});
    let mut simulation = Simulation::new(&fields, take_a_second).await;
    let Task { store, spec, .. } = &simulation.task;
    store.mark_unchecked("first").await.expect("stored");
    let report_late_line = async {
        sleep(Duration::from_mins(1)).await;
        let report = Report {
            start: spec.start,
            fatal: Some("out of step".to_owned()),
            discredits: true,
            ..Report::default()
        };
        store.write_report(&report).await.expect("stored");
    };
    let (status, ()) = tokio::join!(simulation.complete(), report_late_line);
    assert_eq!((status.phase, status.done), (Phase::Failed, 3));

    // The mark of a lost worker holds up no run.
    let lost = vec!["first".to_owned()];
    store.delete_heartbeats(lost).await.expect("deleted");
    simulation.revise(&json!({}));
    let _pod = simulation.start_pod("other");
    let status = simulation.lead().await;
    assert_eq!((status.phase, status.reused), (Phase::Done, 0));
}
