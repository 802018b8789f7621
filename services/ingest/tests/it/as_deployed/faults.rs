//! Random faults from several sources at the same time. Each source repairs its fault before it causes the next.

use std::{
    sync::atomic::{AtomicBool, AtomicUsize, Ordering},
    time::{Duration, Instant},
};

use futures::future::join_all;
use rand::{RngExt as _, SeedableRng as _, rngs::StdRng, seq::SliceRandom as _};
use tokio::time::sleep;

use super::{
    acts::Act,
    platform::{Log, Outage, Platform, Replica},
};

/// Possible faults.
#[derive(Debug, Clone, Copy)]
pub enum Fault {
    KillIngest,
    PauseIngest,
    KillTally,
    PauseTally,
    KillBroker,
    PauseBroker,
    KillTwoBrokers,
    PauseTwoBrokers,
    KillRedisMaster,
    PauseRedisMaster,
    MoveRedisSlots,
    KillLog,
    PauseLog,
    Operator(Act),
}

pub const PROCESSES: [Fault; 4] = [
    Fault::KillIngest,
    Fault::PauseIngest,
    Fault::KillTally,
    Fault::PauseTally,
];
const SERVERS: [Fault; 9] = [
    Fault::KillBroker,
    Fault::PauseBroker,
    Fault::KillTwoBrokers,
    Fault::PauseTwoBrokers,
    Fault::KillRedisMaster,
    Fault::PauseRedisMaster,
    Fault::MoveRedisSlots,
    Fault::KillLog,
    Fault::PauseLog,
];
/// Maximum duration of a pause, in milliseconds.
pub const MAX_PAUSE_MILLIS: u64 = 6_000;

/// Kills and pauses processes and servers until `over`, and returns the number of faults.
pub async fn cause_faults(platform: &Platform, random: &mut StdRng, over: &AtomicBool) -> usize {
    // The embedded log fails together with its process.
    let servers = if let Log::Mongo(_) = platform.log {
        &SERVERS[..]
    } else {
        &SERVERS[..7]
    };
    draw_faults(platform, random, &[&PROCESSES, servers], &|_| {
        over.load(Ordering::Relaxed)
    })
    .await
}

/// Causes the faults of each list until `is_over` holds for their number, and returns that number.
pub async fn draw_faults(
    platform: &Platform,
    random: &mut StdRng,
    lists: &[&[Fault]],
    is_over: &dyn Fn(usize) -> bool,
) -> usize {
    let count = AtomicUsize::new(0);
    let create_source = |kinds: &&[Fault]| {
        let (random, kinds) = (StdRng::from_rng(random), kinds.to_vec());
        FaultSource {
            platform,
            random,
            kinds,
            snapshot: None,
        }
    };
    let mut sources: Vec<_> = lists.iter().map(create_source).collect();
    join_all(
        sources
            .iter_mut()
            .map(|source| source.cause_regularly(is_over, &count)),
    )
    .await;
    count.into_inner()
}

pub struct FaultSource<'a> {
    pub platform: &'a Platform,
    pub random: StdRng,
    /// Files of MongoDB that the next restore uses.
    pub snapshot: Option<testkit::Folder>,
    kinds: Vec<Fault>,
}

impl FaultSource<'_> {
    async fn cause_regularly(&mut self, is_over: &dyn Fn(usize) -> bool, count: &AtomicUsize) {
        loop {
            // Each fault occurs once per round, in random order.
            self.kinds.shuffle(&mut self.random);
            for fault in self.kinds.clone() {
                self.sleep_between(300, 2_500).await;
                if is_over(count.load(Ordering::Relaxed)) {
                    return;
                }
                let began = Instant::now();
                self.cause_fault(fault).await;
                println!("fault: {fault:?}, repaired after {:?}", began.elapsed());
                count.fetch_add(1, Ordering::Relaxed);
            }
        }
    }

    async fn cause_fault(&mut self, fault: Fault) {
        let platform = self.platform;
        match fault {
            Fault::KillIngest => self.kill_replica(&platform.ingests()).await,
            Fault::PauseIngest => self.pause_replica(&platform.ingests()).await,
            Fault::KillTally => self.kill_replica(&platform.tally_processes).await,
            Fault::PauseTally => self.pause_replica(&platform.tally_processes).await,
            Fault::KillBroker => self.kill_brokers(1).await,
            Fault::KillTwoBrokers => self.kill_brokers(2).await,
            Fault::PauseBroker => self.pause_brokers(1).await,
            Fault::PauseTwoBrokers => self.pause_brokers(2).await,
            Fault::KillRedisMaster => self.kill_redis().await,
            Fault::PauseRedisMaster => self.pause_redis().await,
            Fault::MoveRedisSlots => self.move_slots().await,
            Fault::Operator(act) => Box::pin(self.operate(act)).await,
            Fault::KillLog => {
                let Log::Mongo(mongo) = &platform.log else {
                    return;
                };
                mongo.kill();
                self.sleep_between(0, 2_000).await;
                mongo.restart().await;
            }
            Fault::PauseLog => {
                let Log::Mongo(mongo) = &platform.log else {
                    return;
                };
                mongo.pause();
                self.sleep_between(500, MAX_PAUSE_MILLIS).await;
                mongo.resume();
            }
        }
    }

    async fn kill_replica(&mut self, replicas: &[Replica]) {
        let replica = &replicas[self.random.random_range(0..replicas.len())];
        replica.process().kill();
        self.platform.outages.lock().push(Outage {
            replica: replica.url().to_owned(),
            began: Instant::now(),
            resumed: None,
        });
        self.sleep_between(0, 1_500).await;
        replica.process().restart();
    }

    async fn pause_replica(&mut self, replicas: &[Replica]) {
        let replica = &replicas[self.random.random_range(0..replicas.len())];
        let began = Instant::now();
        replica.process().pause();
        self.sleep_between(500, MAX_PAUSE_MILLIS).await;
        replica.process().resume();
        let resumed = Some(Instant::now());
        self.platform.outages.lock().push(Outage {
            replica: replica.url().to_owned(),
            began,
            resumed,
        });
    }

    fn choose_brokers(&mut self, count: usize) -> Vec<usize> {
        let mut nodes: Vec<usize> = (0..self.platform.rabbit.nodes()).collect();
        nodes.shuffle(&mut self.random);
        nodes.truncate(count);
        nodes
    }

    async fn kill_brokers(&mut self, count: usize) {
        let (nodes, rabbit) = (self.choose_brokers(count), &self.platform.rabbit);
        nodes.iter().for_each(|node| rabbit.kill(*node));
        self.sleep_between(500, 3_000).await;
        nodes.iter().for_each(|node| rabbit.restart(*node));
        rabbit.recover().await;
    }

    async fn pause_brokers(&mut self, count: usize) {
        let (nodes, rabbit) = (self.choose_brokers(count), &self.platform.rabbit);
        nodes.iter().for_each(|node| rabbit.pause(*node));
        self.sleep_between(1_000, MAX_PAUSE_MILLIS).await;
        nodes.iter().for_each(|node| rabbit.resume(*node));
    }

    /// Kills a master that holds counters. It keeps nothing on disk, so data that was not replicated is lost.
    async fn kill_redis(&mut self) {
        let Some(master) = self.find_master().await else {
            return;
        };
        self.platform.redis.kill(master);
        self.sleep_between(2_500, 4_000).await;
        self.platform.redis.restart(master).await;
        self.platform.redis.await_ok().await;
    }

    /// Pauses a master, sometimes long enough for its replica to take over.
    async fn pause_redis(&mut self) {
        let Some(master) = self.find_master().await else {
            return;
        };
        self.platform.redis.pause(master);
        self.sleep_between(1_000, MAX_PAUSE_MILLIS).await;
        self.platform.redis.resume(master);
        self.platform.redis.await_ok().await;
    }

    /// Moves the counters of a few slots to other masters, as when an operator adds or removes a master.
    async fn move_slots(&mut self) {
        for _ in 0..self.random.random_range(1..4) {
            let key = self.choose_counter_key();
            if let Err(error) = self.platform.redis.move_slot(&key).await {
                println!("the slot of {key} stays half moved until it is moved again: {error}");
            }
        }
    }

    async fn find_master(&mut self) -> Option<usize> {
        let key = self.choose_counter_key();
        self.platform.redis.master_of(&key).await.ok()
    }

    /// Returns a random key with counters of `bands`.
    fn choose_counter_key(&mut self) -> String {
        "{counts:bands}".to_owned()
    }

    /// Sleeps for a random time, in milliseconds.
    pub async fn sleep_between(&mut self, from: u64, to: u64) {
        sleep(Duration::from_millis(self.random.random_range(from..to))).await;
    }
}
