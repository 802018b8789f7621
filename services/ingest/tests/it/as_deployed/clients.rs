//! Clients that repeat each request until it is acknowledged.

use std::{
    collections::BTreeSet,
    ops::Range,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::Duration,
};

use futures::future::join;
use parking_lot::Mutex;
use rand::{RngExt as _, SeedableRng as _, rngs::StdRng};
use serde_json::{Value, json};
use tokio::{
    sync::Semaphore,
    time::{Instant, sleep, sleep_until},
};
use tokio_util::task::TaskTracker;

use super::{
    platform::{COUNTED_PER_VOTER, Platform},
    records::Records,
};

/// Maximum number of concurrent clients. Each has one or two connections, and an outage must not use up this process's
/// open files.
const MAX_CLIENTS: usize = 3_000;
/// Maximum number of concurrent clients per ballot per second. All of them repeat their requests during an outage, and
/// must leave the servers enough processor time to start again.
const CLIENTS_PER_RATE: f64 = 1.5;
/// Factor up to which a client lengthens its pauses during an outage, for the same reason.
const MAX_PAUSE_FACTOR: u32 = 8;
/// Indexes in [`Platform::contests`].
pub const BANDS: usize = 0;
const OLYMPICS: usize = 1;
const LIMITED: usize = 2;

/// All clients and their records.
pub struct Clients {
    pub platform: Arc<Platform>,
    /// Records by contest, in the platform's order.
    pub records: Vec<Records>,
    /// Responses and results that must not occur.
    pub violations: Mutex<Vec<String>>,
    /// Upper bound of published invalid ballots.
    pub invalid_ballots: AtomicU64,
    /// Ids of the expected dead letters.
    pub expected_dead_letters: Mutex<BTreeSet<String>>,
    /// Number of ballots in a request with several.
    request_sizes: Range<usize>,
    /// Number of responses with an unknown outcome, of refused requests, and of broken ones.
    pub refusals: [AtomicU64; 3],
    work: TaskTracker,
}

/// A ballot to cast.
#[derive(Debug, Clone)]
struct BallotToCast {
    id: Option<String>,
    voter: Option<String>,
    fields: Value,
}

/// Response of an ingest.
enum Answer {
    /// All ballots are accepted under these ids.
    Accepted(Vec<String>),
    /// The outcome is unknown; repeat with these ids.
    Unknown(Vec<String>),
    /// Nothing was accepted.
    None,
    /// No response arrived.
    Broken,
    /// Any other response.
    Wrong(String),
}

impl Clients {
    /// Creates the clients; `request_sizes` are the numbers of ballots in larger requests.
    pub fn new(platform: Arc<Platform>, request_sizes: Range<usize>) -> Arc<Self> {
        let records = platform
            .contests
            .iter()
            .map(|_| Records::default())
            .collect();
        Arc::new(Self {
            platform,
            records,
            request_sizes,
            violations: Mutex::default(),
            invalid_ballots: AtomicU64::default(),
            expected_dead_letters: Mutex::default(),
            refusals: Default::default(),
            work: TaskTracker::new(),
        })
    }

    /// Casts ballots at this rate until `over`, then waits until all are acknowledged.
    pub async fn cast(self: &Arc<Self>, rate: f64, over: &AtomicBool, mut random: StdRng) {
        let max_clients = MAX_CLIENTS.min((rate * CLIENTS_PER_RATE) as usize);
        let (mut due, permits) = (Instant::now(), Arc::new(Semaphore::new(max_clients)));
        while !over.load(Ordering::Relaxed) {
            let permit = permits
                .clone()
                .acquire_owned()
                .await
                .expect("nobody closes it");
            let (clients, random) = (self.clone(), StdRng::from_rng(&mut random));
            let (ballots, work) = clients.plan_work(random);
            self.work.spawn(async {
                work.await;
                drop(permit);
            });
            due += Duration::from_secs_f64(ballots as f64 / rate);
            sleep_until(due).await;
        }
        self.work.close();
        self.work.wait().await;
    }

    /// Returns the number of acknowledged ballots by contest.
    pub fn count_acknowledged(&self) -> Vec<u64> {
        self.records
            .iter()
            .map(|records| records.acknowledged.load(Ordering::Relaxed))
            .collect()
    }

    /// Chooses a client's work and returns it with its number of ballots.
    fn plan_work(
        self: Arc<Self>,
        mut random: StdRng,
    ) -> (usize, futures::future::BoxFuture<'static, ()>) {
        let id = format!("client-{:016x}", random.random::<u64>());
        let named = Some(id.clone());
        let many: usize = random.random_range(self.request_sizes.clone());
        match random.random_range(0..100) {
            0..40 => (
                1,
                Box::pin(self.cast_until_accepted(BANDS, vec![vote(named, &mut random)], random)),
            ),
            40..55 => (
                1,
                Box::pin(self.cast_until_accepted(BANDS, vec![vote(None, &mut random)], random)),
            ),
            55..65 => (
                1,
                Box::pin(self.cast_until_accepted(
                    OLYMPICS,
                    vec![score(None, &mut random)],
                    random,
                )),
            ),
            65..73 => {
                let cast = BallotToCast {
                    fields: score_without_outcome(&mut random),
                    id: named,
                    voter: None,
                };
                (
                    2,
                    Box::pin(self.cast_concurrently(
                        OLYMPICS,
                        vec![cast.clone()],
                        vec![cast],
                        random,
                    )),
                )
            }
            73..80 => {
                let cast = vote(named, &mut random);
                (
                    2,
                    Box::pin(self.cast_concurrently(BANDS, vec![cast.clone()], vec![cast], random)),
                )
            }
            80..84 => {
                let (first, second) = (vote(named.clone(), &mut random), vote(named, &mut random));
                (
                    2,
                    Box::pin(self.cast_concurrently(BANDS, vec![first], vec![second], random)),
                )
            }
            84..89 => {
                let casts = (0..many)
                    .map(|n| vote(Some(format!("{id}-{n}")), &mut random))
                    .collect();
                (
                    many,
                    Box::pin(self.cast_until_accepted(BANDS, casts, random)),
                )
            }
            89..94 => {
                let casts = (0..many).map(|_| score(None, &mut random)).collect();
                (
                    many,
                    Box::pin(self.cast_until_accepted(OLYMPICS, casts, random)),
                )
            }
            _ => {
                // Two requests of one voter together have more ballots than may count, and both contain the first one.
                let mut ballot = |n| limited_vote(&id, n, &mut random);
                let first: Vec<_> = (0..=COUNTED_PER_VOTER).map(&mut ballot).collect();
                let second = first[..1]
                    .iter()
                    .cloned()
                    .chain((COUNTED_PER_VOTER + 1..2 * COUNTED_PER_VOTER).map(ballot))
                    .collect();
                (
                    2 * COUNTED_PER_VOTER + 1,
                    Box::pin(self.cast_concurrently(LIMITED, first, second, random)),
                )
            }
        }
    }

    /// Sends two requests at the same time.
    async fn cast_concurrently(
        self: Arc<Self>,
        contest: usize,
        first: Vec<BallotToCast>,
        second: Vec<BallotToCast>,
        mut random: StdRng,
    ) {
        let other = StdRng::from_rng(&mut random);
        join(
            self.clone().cast_until_accepted(contest, first, random),
            self.cast_until_accepted(contest, second, other),
        )
        .await;
    }

    /// Repeats a request until it is accepted.
    async fn cast_until_accepted(
        self: Arc<Self>,
        contest: usize,
        mut casts: Vec<BallotToCast>,
        mut random: StdRng,
    ) {
        let records = &self.records[contest];
        records.record_contents(&casts);
        for attempt in 1.. {
            let without_id = casts.iter().filter(|cast| cast.id.is_none()).count();
            records.record_sent(casts.len(), without_id);
            let ingest = choose_one(
                &self.platform.ingests().iter().collect::<Vec<_>>(),
                &mut random,
            )
            .url()
            .to_owned();
            match self.send_request(&ingest, contest, &casts).await {
                Answer::Accepted(ids) => {
                    assign_ids(&mut casts, ids);
                    records.record_contents(&casts);
                    records.record_answered(without_id);
                    casts
                        .iter()
                        .filter_map(|cast| cast.id.as_deref())
                        .for_each(|id| records.record_acknowledgement(id, &ingest));
                    return;
                }
                Answer::Unknown(ids) => {
                    self.refusals[0].fetch_add(1, Ordering::Relaxed);
                    assign_ids(&mut casts, ids);
                    records.record_contents(&casts);
                    records.record_answered(without_id);
                }
                Answer::None => {
                    self.refusals[1].fetch_add(1, Ordering::Relaxed);
                    records.record_answered(without_id);
                }
                Answer::Broken => drop(self.refusals[2].fetch_add(1, Ordering::Relaxed)),
                Answer::Wrong(answer) => return self.violations.lock().push(answer),
            }
            sleep(
                Duration::from_millis(random.random_range(100..1_000))
                    * MAX_PAUSE_FACTOR.min(attempt),
            )
            .await;
        }
    }

    async fn send_request(&self, ingest: &str, contest: usize, casts: &[BallotToCast]) -> Answer {
        let url = format!(
            "{ingest}/contests/{}/ballots",
            self.platform.contests[contest].name
        );
        let body: Value = match casts {
            [one] => one.to_json(),
            many => many.iter().map(BallotToCast::to_json).collect(),
        };
        let answer = match self.platform.http.post(url).json(&body).send().await {
            Ok(answer) => answer,
            Err(error) if error.is_connect() => return Answer::None,
            Err(_) => return Answer::Broken,
        };
        let status = answer.status().as_u16();
        // A process that is killed while responding counts as no response.
        let Ok(body) = answer.json::<Value>().await else {
            return Answer::Broken;
        };
        let kind = body["type"].as_str().unwrap_or_default();
        match (status, kind.rsplit(':').next()) {
            (202, _) if body["accepted"] == casts.len() => {
                Answer::Accepted(read_ids(&body["ids"], casts))
            }
            (503, Some("outcome-unknown")) => Answer::Unknown(read_ids(&body["ids"], casts)),
            (503, Some("not-accepted")) => Answer::None,
            _ => Answer::Wrong(format!("{status}: {body}")),
        }
    }
}

impl Records {
    fn record_contents(&self, casts: &[BallotToCast]) {
        for BallotToCast { id, voter, fields } in casts {
            id.iter()
                .for_each(|id| self.record_content(id, fields, voter.as_deref()));
        }
    }
}

impl BallotToCast {
    fn to_json(&self) -> Value {
        let mut json = self.fields.clone();
        self.id
            .iter()
            .for_each(|id| json["id"] = id.as_str().into());
        self.voter
            .iter()
            .for_each(|voter| json["voter"] = voter.as_str().into());
        json
    }
}

/// Returns the ids of the ballots: those that the client chose, or those in the response.
fn read_ids(answer: &Value, casts: &[BallotToCast]) -> Vec<String> {
    if let Some(client_ids) = casts
        .iter()
        .map(|cast| cast.id.clone())
        .collect::<Option<Vec<_>>>()
    {
        return client_ids;
    }
    match (&answer[0], &answer["first"]) {
        (Value::String(id), _) => vec![id.clone()],
        (_, Value::String(first)) => {
            let (request, _) = first
                .split_once('.')
                .expect("a request's id and a position");
            (0..casts.len())
                .map(|position| format!("{request}.{position}"))
                .collect()
        }
        _ => panic!("an answer without ids: {answer}"),
    }
}

fn assign_ids(casts: &mut [BallotToCast], ids: Vec<String>) {
    assert_eq!(casts.len(), ids.len(), "{ids:?}");
    casts
        .iter_mut()
        .zip(ids)
        .for_each(|(cast, id)| cast.id = Some(id));
}

fn choose_one<T: Copy>(all: &[T], random: &mut StdRng) -> T {
    all[random.random_range(0..all.len())]
}

fn vote(id: Option<String>, random: &mut StdRng) -> BallotToCast {
    let (name, album) = choose_one(
        &[
            ("Bohemia Suburbana", "Mil palabras"),
            ("Alux Nahual", "Leyenda"),
            ("Malacates", "Paraíso"),
        ],
        random,
    );
    let (year, rank) = (random.random_range(1980..2026), random.random_range(1..6));
    let fields = json!({"name": name, "album": album, "year": year, "rank": rank});
    BallotToCast {
        id,
        voter: None,
        fields,
    }
}

/// A score whose outcome Marea draws.
fn score_without_outcome(random: &mut StdRng) -> Value {
    let faculty = choose_one(&["engineering", "agronomy"], random);
    let discipline = choose_one(&["swimming", "athletics", "boxing"], random);
    let (student, age) = (
        format!("s{}", random.random::<u32>()),
        random.random_range(16..99),
    );
    json!({"student": student, "age": age, "faculty": faculty, "discipline": discipline})
}

fn score(id: Option<String>, random: &mut StdRng) -> BallotToCast {
    let mut fields = score_without_outcome(random);
    if random.random_bool(0.5) {
        fields["outcome"] = choose_one(&["winner", "loser"], random).into();
    }
    BallotToCast {
        id,
        voter: None,
        fields,
    }
}

fn limited_vote(voter: &str, n: usize, random: &mut StdRng) -> BallotToCast {
    // `two` leads after the first round of a runoff, and `one` wins the second.
    let order = match random.random_range(0..100) {
        0..37 => "one;two",
        37..77 => "two",
        _ => "three;one",
    };
    let fields = json!({"choice": choose_one(&["one", "two", "three"], random), "weight": random.random_range(1..10), "order": order});
    BallotToCast {
        id: Some(format!("{voter}-{n}")),
        voter: Some(voter.to_owned()),
        fields,
    }
}
