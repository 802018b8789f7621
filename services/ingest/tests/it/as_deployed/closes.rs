//! Closes contests while an ingest is paused. No ballot that is sent afterwards is accepted, and once any replica has
//! shown final standings, all show the same.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::atomic::{AtomicBool, AtomicU64, Ordering},
    time::Duration,
};

use futures::future::join_all;
use parking_lot::Mutex;
use rand::{RngExt as _, rngs::StdRng};
use serde_json::{Value, json};
use testkit::{Service, until};
use tokio::time::sleep;

use super::{
    faults::{Fault, MAX_PAUSE_MILLIS, PROCESSES, draw_faults},
    platform::{Log, Platform, Timing},
    verdict::SETTLE_TIMEOUT,
    watch::read_number,
};

/// Number of clients per ingest and contest.
const CLIENTS: usize = 3;
/// Pause between two requests of a client or watcher.
const REQUEST_PAUSE: Duration = Duration::from_millis(100);
/// Pause between two contests.
const CONTEST_PAUSE: Duration = Duration::from_secs(5);
/// Number of the latest contests that are watched while others are closed.
const WATCHED_CONTESTS: usize = 4;
/// Faults after all standings are final.
const FINAL_FAULTS: usize = 6;
const STORE_FAULTS: [Fault; 3] = [
    Fault::KillRedisMaster,
    Fault::PauseRedisMaster,
    Fault::KillLog,
];

/// Contests that are closed, and what their clients have seen.
pub struct Closes<'a> {
    platform: &'a Platform,
    contests: Mutex<BTreeMap<String, Observations>>,
    next_id: AtomicU64,
}

#[derive(Default)]
struct Observations {
    /// Ids that got a 202.
    accepted: BTreeSet<String>,
    /// True once the close is confirmed.
    is_closed: bool,
    /// First standings that were final.
    result: Option<Value>,
}

impl<'a> Closes<'a> {
    pub fn new(platform: &'a Platform) -> Self {
        Self {
            platform,
            contests: Mutex::default(),
            next_id: AtomicU64::default(),
        }
    }

    /// Creates contests and closes them until `over`. One ingest is paused from before each close until after it.
    pub async fn close_contests(&self, random: &mut StdRng, over: &AtomicBool) {
        while !over.load(Ordering::Relaxed) {
            let name = &self.create_contest().await;
            let mut ingests = self.platform.ingests();
            let paused = ingests.swap_remove(random.random_range(0..ingests.len()));
            let has_ended = AtomicBool::new(false);

            let closing = async {
                sleep(Duration::from_millis(random.random_range(500..2_000))).await;
                paused.process().pause();
                let pause = Duration::from_millis(random.random_range(0..MAX_PAUSE_MILLIS));
                let is_closed = self.try_close(&ingests[0], name).await.is_ok();
                let resuming = async {
                    sleep(pause / 2).await;
                    paused.process().resume();
                };
                tokio::join!(self.cast(&paused, name), resuming);

                if !is_closed {
                    self.close(&ingests[0], name).await;
                }
                has_ended.store(true, Ordering::Relaxed);
            };
            tokio::join!(closing, self.cast_until(name, &has_ended));
            sleep(CONTEST_PAUSE).await;
        }
    }

    /// Reads the standings of the latest contests from every replica until `over`.
    pub async fn watch_standings(&self, over: &AtomicBool) {
        let watchers = self.platform.tally_processes.iter().map(async |tally| {
            while !over.load(Ordering::Relaxed) {
                for name in self.list_closed().iter().rev().take(WATCHED_CONTESTS) {
                    let _unavailable = self.read_final(tally, name).await;
                }
                sleep(WATCHED_CONTESTS as u32 * REQUEST_PAUSE).await;
            }
        });
        join_all(watchers).await;
    }

    /// Waits until all standings are final, and checks that they stay the same while processes and stores fail.
    pub async fn check_under_faults(&self, random: &mut StdRng) {
        self.check_results().await;

        let stores = match self.platform.log {
            Log::Mongo(_) => &STORE_FAULTS[..],
            Log::Embedded => &STORE_FAULTS[..2],
        };
        let over = AtomicBool::new(false);
        let faults = async {
            let lists = [&PROCESSES, stores];
            draw_faults(self.platform, random, &lists, &|count| {
                count >= FINAL_FAULTS
            })
            .await;
            over.store(true, Ordering::Relaxed);
        };
        tokio::join!(faults, self.watch_standings(&over));
        self.check_results().await;
    }

    /// Checks that every replica shows the same final standings, and that these have every accepted ballot once.
    async fn check_results(&self) {
        for name in self.list_closed() {
            let mut counted = 0;
            for tally in &self.platform.tally_processes {
                counted = read_number(&self.await_final(tally, &name).await["totals"]["counted"]);
            }

            let (rows, late) = (
                self.list_ids(&name, "counted").await,
                self.list_ids(&name, "late").await,
            );
            let accepted = &self.contests.lock()[&name].accepted;
            println!(
                "{name}: {} accepted, {counted} counted, {} late",
                accepted.len(),
                late.len()
            );
            assert_eq!(rows.len() as u64, counted, "{name}");
            let missing: Vec<_> = accepted.difference(&rows).collect();
            assert!(missing.is_empty(), "{name} has not counted {missing:?}");
        }
    }

    async fn create_contest(&self) -> String {
        let name = format!("closing-{:04}", self.contests.lock().len());
        let file = format!(
            "name: {name}\ntitle: Song\nkind: votes\nfields: {{song: {{type: string}}}}\ntallies: {{songs: {{by: [song]}}}}\n"
        );
        let url = format!("{}/contests/{name}", self.platform.ingests()[0].url());
        let created = until("a new contest", SETTLE_TIMEOUT, async || {
            let request = self
                .platform
                .http
                .put(&url)
                .header("content-type", "application/yaml");
            request.body(file.clone()).send().await?.error_for_status()
        });
        created.await.unwrap();

        self.contests
            .lock()
            .insert(name.clone(), Observations::default());
        name
    }

    fn list_closed(&self) -> Vec<String> {
        let contests = self.contests.lock();
        let closed = contests.iter().filter(|(_, seen)| seen.is_closed);
        closed.map(|(name, _)| name.clone()).collect()
    }

    async fn try_close(&self, ingest: &Service, name: &str) -> Result<(), String> {
        let path = format!("{name}/gate");
        self.platform
            .put_json(ingest, &path, &json!({"open": false}))
            .await?;
        self.contests.lock().get_mut(name).unwrap().is_closed = true;
        Ok(())
    }

    async fn close(&self, ingest: &Service, name: &str) {
        until("the close", SETTLE_TIMEOUT, || self.try_close(ingest, name))
            .await
            .unwrap();
    }

    async fn cast_until(&self, name: &str, over: &AtomicBool) {
        let ingests = self.platform.ingests();
        let clients = ingests.iter().cycle().take(CLIENTS * ingests.len());
        let clients = clients.map(async |ingest| {
            while !over.load(Ordering::Relaxed) {
                self.cast(ingest, name).await;
                sleep(REQUEST_PAUSE).await;
            }
        });
        join_all(clients).await;
    }

    /// Casts a new ballot, and does not repeat it.
    async fn cast(&self, ingest: &Service, name: &str) {
        let id = format!("vote-{}", self.next_id.fetch_add(1, Ordering::Relaxed));
        let was_closed = self.contests.lock()[name].is_closed;
        if self.is_accepted(ingest, name, &id).await {
            assert!(!was_closed, "{name} has accepted {id} after its close");
            self.contests
                .lock()
                .get_mut(name)
                .unwrap()
                .accepted
                .insert(id);
        }
    }

    async fn is_accepted(&self, ingest: &Service, name: &str, id: &str) -> bool {
        let request = self
            .platform
            .http
            .post(format!("{}/votes/{name}", ingest.url()));
        let answer = request
            .json(&json!({"id": id, "song": "Luna"}))
            .send()
            .await;
        answer.is_ok_and(|answer| answer.status() == 202)
    }

    /// Returns the standings if they are final. Panics if they differ from any that were final before.
    async fn read_final(&self, tally: &Service, name: &str) -> Result<Value, String> {
        let before = self.contests.lock()[name].result.clone();
        let standings = self
            .platform
            .get_json(tally, &format!("{name}/standings"))
            .await?;
        if before.is_none() && standings["final"] != true {
            return Err(standings.to_string());
        }

        let mut contests = self.contests.lock();
        let result = contests
            .get_mut(name)
            .unwrap()
            .result
            .get_or_insert(standings.clone());
        assert!(
            standings == *result,
            "final were {result}, but {} shows {standings}\n{}",
            tally.url(),
            self.platform.read_log_tails()
        );
        Ok(standings)
    }

    async fn await_final(&self, tally: &Service, name: &str) -> Value {
        let standings = until("final standings", SETTLE_TIMEOUT, || {
            self.read_final(tally, name)
        });
        standings
            .await
            .unwrap_or_else(|error| panic!("{error}\n{}", self.platform.read_log_tails()))
    }

    async fn list_ids(&self, name: &str, verdict: &str) -> BTreeSet<String> {
        let filter = format!("&verdict={verdict}");
        let rows = self
            .platform
            .list_filtered_rows(name, &filter)
            .await
            .unwrap();
        rows.iter()
            .map(|row| row["id"].as_str().unwrap().to_owned())
            .collect()
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long"]
async fn ballots_that_a_paused_ingest_publishes_after_the_end_are_late_and_keep_their_ids() {
    let Some(platform) = Platform::start(1, Timing { gone: 20 }).await else {
        return;
    };
    let closes = Closes::new(&platform);
    let name = &closes.create_contest().await;
    let ingests = platform.ingests();
    let (running, paused, tally) = (&ingests[0], &ingests[1], &platform.tally_processes[0]);

    // The broker loses the batches that it has not confirmed, so each ingest will publish them again.
    let has_voted = AtomicBool::new(false);
    let failing = async {
        sleep(Duration::from_secs(3)).await;
        platform.rabbit.pause(0);
        sleep(Duration::from_secs(1)).await;
        has_voted.store(true, Ordering::Relaxed);
    };
    tokio::join!(failing, closes.cast_until(name, &has_voted));
    platform.rabbit.kill(0);
    paused.process().pause();
    platform.rabbit.restart(0);
    platform.rabbit.recover().await;
    closes.close(running, name).await;

    let is_over = AtomicBool::new(false);
    let continuing = async {
        closes.await_final(tally, name).await;
        paused.process().resume();
        let audit = until("late ballots", SETTLE_TIMEOUT, async || {
            let audit = platform.get_json(tally, &format!("{name}/audit")).await?;
            if audit["late"].is_u64() {
                Ok(audit)
            } else {
                Err(audit.to_string())
            }
        });
        let audit = audit.await.unwrap();
        assert_eq!(
            (&audit["accepted"], &audit["lost"]),
            (&audit["counted"], &json!(0)),
            "{audit}"
        );

        // Time for the beat, and for the count of accepted ballots.
        sleep(Duration::from_secs(5)).await;
        tally.process().restart();
        closes.check_results().await;
        is_over.store(true, Ordering::Relaxed);
    };
    tokio::join!(continuing, closes.watch_standings(&is_over));

    let late = closes.list_ids(name, "late").await.pop_first().unwrap();
    let (gate, open) = (format!("{name}/gate"), json!({"open": true}));
    platform.put_json(running, &gate, &open).await.unwrap();
    let counted = until("the id counts", SETTLE_TIMEOUT, async || {
        closes.is_accepted(running, name, &late).await;
        let counted = closes.list_ids(name, "counted").await;
        if counted.contains(&late) {
            Ok(())
        } else {
            Err("not yet")
        }
    });
    counted.await.unwrap();
}
