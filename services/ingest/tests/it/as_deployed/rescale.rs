//! Replaces ingest processes by ones with other numbers of queues while ballots are cast.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use rand::{RngExt as _, SeedableRng as _, rngs::StdRng};
use tokio::time::sleep;

use super::{
    clients::Clients,
    platform::{Platform, QueueNumbers, Timing, create_random},
};

/// Number of ballots per second.
const RATE: f64 = 200.0;
/// Time between two changes.
const CHANGE_INTERVAL: Duration = Duration::from_secs(3);
/// Maximum time for a graceful stop on a busy machine.
const STOP_TIMEOUT: Duration = Duration::from_secs(60);
/// Numbers after each change. First all rise, then some rise while others fall.
const QUEUE_NUMBERS: [QueueNumbers; 3] = [
    QueueNumbers {
        votes: 7,
        others: 4,
    },
    QueueNumbers {
        votes: 9,
        others: 1,
    },
    QueueNumbers {
        votes: 2,
        others: 2,
    },
];

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long"]
async fn every_ballot_counts_once_while_the_numbers_of_queues_change() {
    let mut random = create_random();
    let Some(platform) = Platform::start(1, Timing { gone: 20 }).await else {
        return;
    };
    let clients = Clients::new(Arc::new(platform), 2..9);
    let platform = &clients.platform;
    let (changed, acknowledged) = (AtomicBool::new(false), AtomicBool::new(false));
    let casting = StdRng::from_rng(&mut random);
    let casting = async {
        tokio::join!(
            clients.cast(RATE, &changed, casting),
            clients.publish_invalid_batches(&changed)
        );
        acknowledged.store(true, Ordering::Relaxed);
    };
    let changing = async {
        for numbers in QUEUE_NUMBERS {
            sleep(CHANGE_INTERVAL).await;
            replace_ingests(platform, numbers).await;
            // The broker redelivers what the restarted tally has not acknowledged.
            let tally =
                &platform.tally_processes[random.random_range(0..platform.tally_processes.len())];
            tally.process().restart();
        }
        sleep(CHANGE_INTERVAL).await;
        changed.store(true, Ordering::Relaxed);
    };
    let watching = clients.watch_results(&platform.tally_processes[0], &acknowledged);
    tokio::join!(casting, changing, watching);
    let queues = platform.rabbit.depths(0, "%2F").await.unwrap();
    let count = |group: &str| {
        queues
            .iter()
            .filter(|queue| is_member(&queue.queue, group))
            .count()
    };
    assert_eq!(
        (count("votes"), count("winners"), count("losers")),
        (9, 4, 4),
        "{queues:?}"
    );
    clients.check_results().await;
}

/// Replaces one ingest after another, as a rollout does.
async fn replace_ingests(platform: &Platform, numbers: QueueNumbers) {
    for _ in 0..2 {
        let next = platform.start_ingest(numbers);
        next.await_ready().await;
        let before = {
            let mut ingests = platform.ingests.write();
            ingests.push(next);
            ingests.remove(0)
        };
        before.process().terminate();
        assert_eq!(
            before.process().await_end(STOP_TIMEOUT).await,
            Ok(Some(0)),
            "{}",
            before.process().tail()
        );
    }
}

fn is_member(queue: &str, group: &str) -> bool {
    let index = queue.strip_prefix(&format!("marea.ballots.{group}."));
    index.is_some_and(|index| index.parse::<usize>().is_ok())
}
