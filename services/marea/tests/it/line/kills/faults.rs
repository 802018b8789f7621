//! Faults at random moments: at most one service and one server at a time, each repaired before the next.

use std::time::Duration;

use rand::{RngExt as _, SeedableRng as _, rngs::StdRng};
use tokio_util::sync::CancellationToken;

use crate::line::platform::{Platform, Replica, SERVICES};

/// Fault of a service's replica or of a server.
#[derive(Debug, Clone, Copy)]
enum Fault {
    KillService(&'static str),
    PauseService(&'static str),
    KillBroker,
    PauseTwoBrokers,
    KillRedisMaster,
}

/// Returns every fault of every service.
fn service_faults() -> Vec<Fault> {
    SERVICES
        .into_iter()
        .flat_map(|service| [Fault::KillService(service), Fault::PauseService(service)])
        .collect()
}

/// Returns every fault of the servers.
fn server_faults() -> Vec<Fault> {
    vec![
        Fault::KillBroker,
        Fault::PauseTwoBrokers,
        Fault::KillRedisMaster,
    ]
}

/// Causes one fault after the other.
pub struct Faults {
    random: StdRng,
    kinds: Vec<Fault>,
}

/// Causes faults until the work is done and every fault has happened once. Returns the result of the work.
pub async fn until_done<T>(
    line: &Platform,
    random: &mut StdRng,
    work: impl Future<Output = T>,
) -> T {
    let done = CancellationToken::new();
    let mut faults = |kinds: Vec<Fault>| Faults {
        random: StdRng::from_rng(random),
        kinds,
    };
    let (services, servers) = (faults(service_faults()), faults(server_faults()));
    let work = async {
        let result = work.await;
        done.cancel();
        result
    };
    tokio::join!(work, services.run(line, &done), servers.run(line, &done)).0
}

impl Faults {
    async fn run(mut self, line: &Platform, done: &CancellationToken) {
        let mut count = 0;
        while !done.is_cancelled() || count < self.kinds.len() {
            // In order, so that even a short run has every fault. Moments and replicas are random.
            let fault = self.kinds[count % self.kinds.len()];
            self.one(line, fault).await;
            count += 1;
        }
        println!("{count} faults of {:?}", self.kinds);
    }

    async fn one(&mut self, line: &Platform, fault: Fault) {
        tokio::time::sleep(self.millis(100, 1_000)).await;
        println!("fault: {fault:?}");
        match fault {
            Fault::KillService(service) => {
                let replica = self.replica(line, service);
                replica.process.kill();
                tokio::time::sleep(self.millis(0, 1_500)).await;
                replica.process.restart();
            }
            Fault::PauseService(service) => {
                let replica = self.replica(line, service);
                replica.process.pause();
                tokio::time::sleep(self.millis(500, 6_000)).await;
                replica.process.resume();
            }
            Fault::KillBroker => {
                let node = self.random.random_range(0..3);
                line.servers.rabbit.kill(node);
                tokio::time::sleep(self.millis(500, 3_000)).await;
                line.servers.rabbit.restart(node);
                line.servers.rabbit.recover().await;
            }
            Fault::PauseTwoBrokers => {
                let spared = self.random.random_range(0..3);
                let nodes = (0..3).filter(|node| *node != spared);
                nodes
                    .clone()
                    .for_each(|node| line.servers.rabbit.pause(node));
                tokio::time::sleep(self.millis(1_000, 4_000)).await;
                nodes.for_each(|node| line.servers.rabbit.resume(node));
            }
            Fault::KillRedisMaster => self.kill_redis_master(line).await,
        }
    }

    /// Kills the master of a random key. Its last writes are lost, because it keeps nothing on disk.
    async fn kill_redis_master(&mut self, line: &Platform) {
        let key = format!("key-{}", self.random.random::<u32>());
        let Ok(master) = line.servers.redis.master_of(&key).await else {
            return;
        };
        line.servers.redis.kill(master);
        tokio::time::sleep(self.millis(2_500, 4_000)).await;
        line.servers.redis.restart(master).await;
        line.servers.redis.await_ok().await;
    }

    fn replica<'a>(&mut self, line: &'a Platform, service: &str) -> &'a Replica {
        let replicas: Vec<_> = line
            .replicas
            .iter()
            .filter(|replica| replica.service == service)
            .collect();
        replicas[self.random.random_range(0..replicas.len())]
    }

    fn millis(&mut self, from: u64, to: u64) -> Duration {
        Duration::from_millis(self.random.random_range(from..to))
    }
}
