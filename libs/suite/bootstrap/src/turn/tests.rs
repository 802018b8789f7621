use embedded::Database;
use parking_lot::Mutex;
use task_states::embedded::EmbeddedStateStore;
use tokio::task::JoinHandle;

use super::*;
use crate::Periodic;

struct Replicas {
    states: Arc<dyn StateStore>,
    runs: Arc<Mutex<Vec<&'static str>>>,
}

impl Replicas {
    async fn new() -> Self {
        let states = EmbeddedStateStore::open(Database::open_temporary().expect("opens"))
            .await
            .expect("tables");
        Self {
            states: Arc::new(states),
            runs: Arc::default(),
        }
    }

    fn start(
        &self,
        holder: &'static str,
        result: Result<(), &'static str>,
        stop: CancellationToken,
    ) -> JoinHandle<()> {
        let turn = Turn {
            states: self.states.clone(),
            holder,
            lease: ServiceLease::Sweep,
            is_mine: watch::Sender::new(false),
            offered: Notify::new(),
        };
        let runs = self.runs.clone();
        tokio::spawn(async move {
            Periodic::every("test", Duration::from_secs(1))
                .run_in_turn(turn, &stop, || {
                    runs.lock().push(holder);
                    std::future::ready(result)
                })
                .await;
        })
    }

    /// Returns the replicas that work once a handover has had its time.
    async fn list_working(&self) -> Vec<&'static str> {
        sleep(Duration::from_secs(20)).await;
        self.runs.lock().clear();
        sleep(Duration::from_secs(20)).await;

        let mut runs = self.runs.lock().clone();
        runs.dedup();
        runs
    }
}

#[tokio::test(start_paused = true)]
async fn one_replica_works_and_another_continues_after_failures_a_shutdown_or_a_crash() {
    let replicas = Replicas::new().await;
    let failing = replicas.start("failing", Err("cut off"), CancellationToken::new());
    assert_eq!(replicas.list_working().await, ["failing"]);

    let stop = CancellationToken::new();
    replicas.start("stopping", Ok(()), stop.clone());
    assert_eq!(replicas.list_working().await, ["stopping"]);
    failing.abort();

    let crashing = replicas.start("crashing", Ok(()), CancellationToken::new());
    assert_eq!(replicas.list_working().await, ["stopping"]);
    stop.cancel();
    assert_eq!(replicas.list_working().await, ["crashing"]);

    replicas.start("last", Ok(()), CancellationToken::new());
    crashing.abort();
    assert_eq!(replicas.list_working().await, ["last"]);
}
