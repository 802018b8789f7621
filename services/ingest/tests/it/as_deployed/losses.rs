//! Adds an operator's acts to the faults. Each accepted ballot is counted once, or is reported as lost while the
//! standings are not final. Limits and full stores lose none.
//!
//! A great loss would hide a small one that goes unreported. So the run has several episodes, each with new servers.

use std::{
    collections::HashMap,
    ops::RangeInclusive,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

use messaging::topology::BALLOTS_EXCHANGE;
use rand::{SeedableRng as _, rngs::StdRng};
use serde_json::{Value, json};
use testkit::until;

use super::{
    acts::{Act, VHOST},
    clients::Clients,
    faults::{
        Fault::{self, KillLog, Operator, PauseLog},
        PROCESSES, draw_faults,
    },
    platform::{Platform, Timing, create_random, read_setting},
    verdict::SETTLE_TIMEOUT,
    watch::read_number,
};

/// Default number of faults in all episodes together.
const DEFAULT_FAULTS: u64 = 500;
/// Ballots per second.
const RATE: f64 = 100.0;
/// Time by which the manual says that an ingest's count may lag.
const MAX_LAG: Duration = Duration::from_secs(3);

const LIMITS: [Fault; 1] = [Operator(Act::LimitLength)];
const BROKER_ACTS: [Fault; 5] = [
    Operator(Act::LimitLength),
    Operator(Act::DeleteQueue),
    Operator(Act::DeleteBinding),
    Operator(Act::Purge),
    Operator(Act::ExpireMessages),
];
const STORE_OUTAGES: [Fault; 3] = [Operator(Act::FillRedis), KillLog, PauseLog];
const STORE_ACTS: [Fault; 5] = [
    Operator(Act::FillRedis),
    KillLog,
    PauseLog,
    Operator(Act::EmptyLog),
    Operator(Act::RestoreLog),
];

/// Faults on one set of servers.
struct Episode {
    /// Share of all faults.
    percent: u64,
    broker: &'static [Fault],
    stores: &'static [Fault],
    may_lose: bool,
}

const EPISODES: [Episode; 5] = [
    Episode {
        percent: 30,
        broker: &LIMITS,
        stores: &STORE_OUTAGES,
        may_lose: false,
    },
    Episode {
        percent: 30,
        broker: &BROKER_ACTS,
        stores: &STORE_OUTAGES,
        may_lose: true,
    },
    Episode {
        percent: 10,
        broker: &LIMITS,
        stores: &STORE_ACTS,
        may_lose: true,
    },
    Episode {
        percent: 15,
        broker: &BROKER_ACTS,
        stores: &STORE_ACTS,
        may_lose: true,
    },
    Episode {
        percent: 15,
        broker: &BROKER_ACTS,
        stores: &STORE_ACTS,
        may_lose: true,
    },
];

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long"]
async fn every_accepted_ballot_counts_once_or_is_reported_as_lost_whatever_an_operator_does() {
    let mut random = create_random();
    let faults = read_setting("TESTKIT_FAULTS").unwrap_or(DEFAULT_FAULTS);
    let only = read_setting("TESTKIT_EPISODE");
    for (episode, _) in EPISODES
        .iter()
        .zip(1..)
        .filter(|(_, number)| only.is_none_or(|only| only == *number))
    {
        let Some(platform) = Platform::start(1, Timing { gone: 20 }).await else {
            return;
        };
        // With this queue, the broker confirms ballots that none of Marea's queues takes.
        platform
            .rabbit
            .operate(VHOST)
            .bind_own_queue(BALLOTS_EXCHANGE, "votes.bands.#")
            .await
            .expect("bound");
        let clients = Clients::new(Arc::new(platform), 2..9);
        let wanted = usize::try_from((faults * episode.percent).div_ceil(100)).expect("few");
        Box::pin(run_episode(&clients, episode, wanted, &mut random)).await;
    }
}

async fn run_episode(
    clients: &Arc<Clients>,
    episode: &Episode,
    wanted: usize,
    random: &mut StdRng,
) {
    let over = AtomicBool::new(false);
    let began = Instant::now();
    let casting = clients.cast(RATE, &over, StdRng::from_rng(random));
    let faults = async {
        let lists = [&PROCESSES, episode.broker, episode.stores];
        let count = draw_faults(&clients.platform, random, &lists, &|count| count >= wanted).await;
        // Some ballots are cast after the last fault.
        tokio::time::sleep(MAX_LAG).await;
        over.store(true, Ordering::Relaxed);
        count
    };
    let watching = async {
        if !episode.may_lose {
            clients
                .watch_results(&clients.platform.tally_processes[0], &over)
                .await;
        }
    };
    let (count, ..) = tokio::join!(faults, casting, watching);
    println!(
        "episode: {count} faults in {:?}, {:?} acknowledged",
        began.elapsed(),
        clients.count_acknowledged()
    );
    if episode.may_lose {
        clients.expect_success(clients.check_losses().await);
    } else {
        clients.check_results().await;
    }
    println!("episode: checked after {:?}", began.elapsed());
}

impl Clients {
    async fn check_losses(&self) -> Result<(), String> {
        let platform = &self.platform;
        let ingest = platform.ingests().remove(0);
        for contest in &platform.contests {
            let path = format!("{}/gate", contest.name);
            let close = json!({"open": false});
            until("the contest is closed", SETTLE_TIMEOUT, || {
                platform.put_json(&ingest, &path, &close)
            })
            .await?;
        }
        until("the queues are empty", SETTLE_TIMEOUT, || {
            platform.check_queues_empty()
        })
        .await?;
        for contest in 0..self.records.len() {
            let standings = self.wait_until_final(contest).await?;
            let name = &platform.contests[contest].name;
            let path = format!("{name}/standings");
            for tally in &platform.tally_processes {
                let shown = until("standings", SETTLE_TIMEOUT, || {
                    platform.get_json(tally, &path)
                })
                .await?;
                if shown != standings {
                    return Err(format!(
                        "final were {standings}, but a replica shows {shown}"
                    ));
                }
            }

            let path = format!("{name}/audit");
            let audit = until("an audit", SETTLE_TIMEOUT, || {
                platform.get_json(&platform.tally_processes[0], &path)
            });
            let audit = audit.await?;
            let log = self.read_log(contest).await?;
            self.compare_with_loss(contest, &log, &audit)
                .map_err(|error| format!("{error}: {audit}"))?;
            let shown = (
                &standings["totals"]["counted"],
                standings["lost"].as_u64().unwrap_or(0),
            );
            if shown != (&audit["counted"], read_number(&audit["lost"])) {
                return Err(format!(
                    "the final standings differ from the audit: {standings}, {audit}"
                ));
            }
        }
        Ok(())
    }

    /// Accepts each loss that the audit reports, like an organizer, and returns the final standings.
    async fn wait_until_final(&self, contest: usize) -> Result<Value, String> {
        let (platform, name) = (&self.platform, &self.platform.contests[contest].name);
        let get = async |path| {
            platform
                .get_json(&platform.tally_processes[0], &format!("{name}/{path}"))
                .await
        };
        let read_final = async || {
            let standings = get("standings").await?;
            let audit = get("audit").await?;
            let is_reported = audit["lost"] != 0 && audit["loss_accepted"] != true;
            if standings["final"] == true {
                return Ok(if is_reported {
                    Err(format!("final despite a loss: {audit}"))
                } else {
                    Ok(standings)
                });
            }
            if is_reported {
                platform
                    .put_json(
                        &platform.tally_processes[0],
                        &format!("{name}/loss"),
                        &json!({"lost": audit["lost"]}),
                    )
                    .await?;
            }
            Err(format!(
                "the standings have {}: {audit}",
                standings["totals"]
            ))
        };
        until("the standings are final", 2 * SETTLE_TIMEOUT, read_final).await?
    }

    fn compare_with_loss(
        &self,
        contest: usize,
        log: &HashMap<String, Value>,
        audit: &Value,
    ) -> Result<(), String> {
        let lags = self.list_lags();
        let is_lagging = |(ingest, at): &&(String, Instant)| {
            lags.iter()
                .any(|lag| lag.0 == *ingest && lag.1.contains(at))
        };
        let (mut acknowledged, mut missing) = (0, 0);
        for (id, ballot) in &*self.records[contest].ballots.lock() {
            let certain = ballot
                .acknowledgements
                .iter()
                .filter(|acknowledgement| !is_lagging(acknowledgement))
                .count();
            acknowledged += certain as u64;
            missing += u64::from(certain > 0 && !log.contains_key(id));
        }
        let read = |name: &str| read_number(&audit[name]);
        let (rows, in_ledger, lost) = (
            log.len() as u64,
            read("counted") + read("over_limit"),
            read("lost"),
        );
        let name = &self.platform.contests[contest].name;
        println!(
            "episode: {name}: {acknowledged} acknowledged, {missing} not in the log, {lost} reported as lost"
        );
        let sent = self.records[contest].sent.load(Ordering::Relaxed);
        let rules = [
            (
                missing <= lost,
                format!("{missing} acknowledged ballots are not in the log"),
            ),
            (
                read("accepted") >= acknowledged,
                format!("{acknowledged} ballots were acknowledged"),
            ),
            (
                read("accepted") <= sent,
                format!("only {sent} ballots were sent"),
            ),
            (
                read("accepted") == read("received") + read("dead") + lost,
                "the numbers do not add up".to_owned(),
            ),
            (
                in_ledger <= rows,
                format!("only {rows} ballots are in the log, so some count twice"),
            ),
            (
                rows <= in_ledger + lost + read("abandoned"),
                format!("{rows} ballots are in the log"),
            ),
        ];
        rules
            .into_iter()
            .find(|(holds, _)| !holds)
            .map_or(Ok(()), |(_, violation)| Err(violation))
    }

    /// Returns the process and the last [`MAX_LAG`] of its running time before each kill.
    fn list_lags(&self) -> Vec<(String, RangeInclusive<Instant>)> {
        let outages = self.platform.outages.lock();
        let kills = outages
            .iter()
            .enumerate()
            .filter(|(_, outage)| outage.resumed.is_none());
        let lags = kills.map(|(position, kill)| {
            let mut since = kill
                .began
                .checked_sub(MAX_LAG)
                .expect("the servers took longer to start");
            for pause in outages[..position]
                .iter()
                .rev()
                .filter(|outage| outage.replica == kill.replica)
            {
                if let Some(resumed) = pause.resumed.filter(|resumed| *resumed > since) {
                    since -= resumed - pause.began;
                }
            }
            // The client may read an answer after the kill.
            (
                kill.replica.clone(),
                since..=kill.began + Duration::from_millis(200),
            )
        });
        lags.collect()
    }
}
