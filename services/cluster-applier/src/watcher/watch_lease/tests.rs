use std::sync::Arc;

use embedded::Database;
use task_states::embedded::EmbeddedStateStore;
use tokio::task::JoinHandle;

use super::*;

/// Time after which every replica has decided whether a search is due.
const SETTLED: Duration = Duration::from_mins(5);

async fn new_states() -> Arc<EmbeddedStateStore> {
    Arc::new(
        EmbeddedStateStore::open(Database::open_temporary().unwrap())
            .await
            .unwrap(),
    )
}

struct Replica {
    search_due: Arc<watch::Sender<bool>>,
    shutdown: CancellationToken,
    running: JoinHandle<()>,
}

impl Replica {
    /// Starts a replica, and waits until it has decided whether a search is due.
    async fn start(states: &Arc<EmbeddedStateStore>) -> Self {
        let (search_due, shutdown) = (
            Arc::new(watch::Sender::new(false)),
            CancellationToken::new(),
        );
        let (states, due, token) = (states.clone(), search_due.clone(), shutdown.clone());
        let running =
            tokio::spawn(
                async move { hold_watch_lease(&*states, "a replica", &due, &token).await },
            );
        tokio::time::sleep(SETTLED).await;
        Self {
            search_due,
            shutdown,
            running,
        }
    }

    fn is_search_due(&self) -> bool {
        *self.search_due.borrow()
    }

    fn end_search(&self) {
        assert!(self.search_due.send_replace(false), "a search was due");
    }

    /// Stops the replica, and waits until another one has the lease.
    async fn stop(self) {
        self.shutdown.cancel();
        self.running.await.unwrap();
        tokio::time::sleep(SETTLED).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_replica_searches_only_if_no_other_one_was_watching_before() {
    let states = new_states().await;
    let first = Replica::start(&states).await;
    first.end_search();
    let second = Replica::start(&states).await;
    assert!(!second.is_search_due(), "the first replica is watching");
    first.stop().await;
    assert!(
        !second.is_search_due(),
        "the second replica was watching when the first one stopped"
    );
    let third = Replica::start(&states).await;
    assert!(
        !third.is_search_due(),
        "the second replica has taken over the lease"
    );
    third.stop().await;
    second.stop().await;
    assert!(
        Replica::start(&states).await.is_search_due(),
        "all other replicas have stopped"
    );
}

#[tokio::test(start_paused = true)]
async fn another_replica_repeats_a_search_that_was_interrupted() {
    let states = new_states().await;
    let first = Replica::start(&states).await;
    let second = Replica::start(&states).await;
    assert!(first.is_search_due() && !second.is_search_due());
    first.stop().await;
    assert!(second.is_search_due());
}
