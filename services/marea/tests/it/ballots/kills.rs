//! Kills the process at random moments while ballots are cast. `TESTKIT_SEED` repeats a run, `TESTKIT_KILLS` sets the
//! number of kills, and `TESTKIT_RATE` sets the ballots per second of all contests together.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::{Duration, Instant},
};

use client::Client;
use contests::{
    Definition,
    generate::{GeneratedLine, Generator},
    samples,
    standings::Totals,
};
use futures::future::{join_all, try_join_all};
use rand::{RngExt as _, SeedableRng as _, rngs::StdRng};
use serde_json::{Map, Value};
use testkit::until;
use tokio::time::{sleep, sleep_until};
use tokio_util::sync::CancellationToken;

use super::{SONGS, write};
use crate::{
    killed::{STOP_TIMEOUT, Up},
    plan::seeded,
};

/// Number of kills.
const KILLS: usize = 10;
/// Number of clients per contest.
const CLIENTS: u64 = 4;
/// Number of voters in a contest that needs one.
const VOTERS: u64 = 500;
/// Time for which a request is repeated.
const RETRY_TIME: Duration = Duration::from_secs(120);
/// Time limit for counting every ballot after the last kill.
const COUNT_TIMEOUT: Duration = Duration::from_secs(60);
/// Time limit for the audit to settle: it must see the queues empty for longer than a delivery may take.
const SETTLE_TIMEOUT: Duration = Duration::from_secs(240);
/// Pause between two audits.
const AUDIT_INTERVAL: Duration = Duration::from_millis(100);

/// Time between two requests of a client with a fixed rate.
const REQUEST_INTERVAL: Duration = Duration::from_millis(100);

/// Acknowledged ballots of a client, by id.
type AcknowledgedBallots = BTreeMap<String, Map<String, Value>>;

/// Casts ballots until `stop`, one or several per request. Repeats some requests with the same ids.
async fn cast(
    client: &Client,
    definition: &Definition,
    seed: u64,
    rate: Option<usize>,
    stop: CancellationToken,
) -> AcknowledgedBallots {
    let mut random = StdRng::seed_from_u64(seed);
    let lines = Generator::new(definition, seed, 0)
        .zip(0..)
        .map(|(line, number)| ballot(line, seed, number));
    let (mut ballots, mut taken) = (lines, AcknowledgedBallots::new());
    let mut due = tokio::time::Instant::now();
    while !stop.is_cancelled() {
        let usual = if random.random_bool(0.7) {
            1
        } else {
            random.random_range(2..50)
        };
        let count = rate.unwrap_or(usual);
        let some: Vec<_> = ballots.by_ref().take(count).collect();
        let body = Value::Array(
            some.iter()
                .map(|(_, ballot)| ballot.clone().into())
                .collect(),
        )
        .to_string();
        for _ in 0..=u8::from(random.random_bool(0.1)) {
            let answer = client
                .cast(&definition.name, body.clone().into_bytes())
                .await
                .expect("taken in the end");
            assert_eq!(answer.accepted, some.len() as u64);
        }
        taken.extend(some);
        if rate.is_some() {
            due += REQUEST_INTERVAL;
            sleep_until(due).await;
        } else {
            sleep(Duration::from_millis(random.random_range(0..20))).await;
        }
    }
    taken
}

/// Reads a number from the environment.
fn read_number(name: &str) -> Option<usize> {
    std::env::var(name)
        .ok()
        .and_then(|value| value.parse().ok())
}

fn ballot(line: GeneratedLine, seed: u64, number: u64) -> (String, Map<String, Value>) {
    let GeneratedLine::Ballot(mut ballot) = line else {
        panic!("none is spoiled")
    };
    let id = format!("{seed}-{number}");
    ballot.insert("id".to_owned(), id.clone().into());
    // Few voters, so that many reach their limit.
    ballot
        .entry("voter")
        .and_modify(|voter| *voter = format!("voter-{}", number % VOTERS).into());
    (id, ballot)
}

/// Requests the audit repeatedly. Its totals must add up in every answer.
async fn watch_audit(client: &Client, contest: &str, stop: CancellationToken) -> u64 {
    let mut answers = 0;
    while stop
        .run_until_cancelled(sleep(AUDIT_INTERVAL))
        .await
        .is_some()
    {
        // No answer while the process is killed or starting.
        let Ok(audit) = client.audit(contest).await else {
            continue;
        };
        let totals = &audit.totals;
        assert_eq!(
            audit.received,
            totals.counted + totals.duplicate + totals.over_limit
        );
        answers += 1;
    }
    answers
}

#[tokio::test(flavor = "multi_thread")]
async fn every_acknowledged_ballot_is_counted_once_while_the_process_is_killed_10_times() {
    let mut random = seeded();
    let dir = tempfile::tempdir().expect("a folder");
    let contests = dir.path().join("contests");
    std::fs::create_dir(&contests).expect("made");
    write(&contests, "songs.yaml", SONGS);
    write(&contests, "bands.yaml", samples::BANDS);
    write(&contests, "olympics.yaml", samples::OLYMPICS);
    let folder = contests.display().to_string();
    let up = Up::start(&dir.path().join("data"), &["--contests", &folder]);
    up.ready().await;
    let impatient = Client::new(&up.url, None).expect("a URL");
    let client = impatient.clone().retry_for(RETRY_TIME);

    let definitions = [
        samples::bands(),
        samples::olympics(),
        Definition::parse(SONGS).expect("a contest"),
    ];
    let (stop, cast_all) = (CancellationToken::new(), CancellationToken::new());
    // Number of requests per second.
    let requests = definitions.len() * usize::try_from(CLIENTS).expect("few") * 10;
    let rate = read_number("TESTKIT_RATE").map(|rate| (rate / requests).max(1));
    let casting = definitions.iter().map(|definition| {
        let seeds: Vec<u64> = (0..CLIENTS)
            .map(|_| random.random_range(0..1_000_000))
            .collect();
        join_all(
            seeds
                .into_iter()
                .map(|seed| cast(&client, definition, seed, rate, stop.clone())),
        )
    });
    let casting = join_all(casting.collect::<Vec<_>>());
    let kills = async {
        up.kill_at_random(
            read_number("TESTKIT_KILLS").unwrap_or(KILLS),
            StdRng::from_rng(&mut random),
        )
        .await;
        stop.cancel();
    };
    let acknowledged = async {
        let (taken, ()) = tokio::join!(casting, kills);
        cast_all.cancel();
        taken
            .into_iter()
            .map(|clients| {
                clients
                    .into_iter()
                    .flatten()
                    .collect::<AcknowledgedBallots>()
            })
            .collect::<Vec<_>>()
    };
    let watching = join_all(
        definitions
            .iter()
            .map(|d| watch_audit(&impatient, &d.name, cast_all.clone())),
    );
    let began = Instant::now();
    let (acknowledged, watched) = tokio::join!(acknowledged, watching);
    let ballots: usize = acknowledged.iter().map(BTreeMap::len).sum();
    println!(
        "{ballots} ballots acknowledged within {:?}; audits seen: {watched:?}",
        began.elapsed()
    );
    assert!(
        watched.iter().all(|answers| *answers > 0),
        "no audit was answered: {watched:?}"
    );

    let checks = definitions
        .iter()
        .zip(&acknowledged)
        .map(|(definition, taken)| check_contest(&client, definition, taken));
    try_join_all(checks)
        .await
        .unwrap_or_else(|e| panic!("{e}\n{}", up.process.tail()));
    up.process.terminate();
    assert_eq!(
        up.process.await_end(STOP_TIMEOUT).await.expect("it stops"),
        Some(0)
    );
}

/// Checks that every ballot is counted once, and that log, ledger, counters and audit agree.
async fn check_contest(
    client: &Client,
    definition: &Definition,
    taken: &AcknowledgedBallots,
) -> Result<(), String> {
    let name = definition.name.as_str();
    let expected = count_expected(definition, taken);
    until(
        &format!("{name}: all {expected} counted"),
        COUNT_TIMEOUT,
        async || {
            let totals = client
                .standings(name, &[])
                .await
                .map_err(|e| e.to_string())?
                .totals;
            // Ballots over the limit are counted, too, because they arrive as late as others.
            let right =
                (totals.counted, totals.over_limit) == (expected, taken.len() as u64 - expected);
            if right {
                Ok(())
            } else {
                Err(format!("{totals:?}"))
            }
        },
    )
    .await?;
    assert_eq!(
        read_logged_ids(client, name).await,
        taken.keys().cloned().collect(),
        "{name}: the log"
    );
    // A batch of duplicates may still arrive; it enters the ledger before the counters.
    until(
        &format!("{name}: that everything agrees"),
        COUNT_TIMEOUT,
        async || {
            let verified = client.verify(name).await.map_err(|e| e.to_string())?;
            if verified.agrees {
                Ok(())
            } else {
                Err(format!("{verified:?}"))
            }
        },
    )
    .await?;
    let before = client
        .standings(name, &[])
        .await
        .map_err(|e| e.to_string())?;
    client.rebuild(name).await.map_err(|e| e.to_string())?;
    let after = client
        .standings(name, &[])
        .await
        .map_err(|e| e.to_string())?;
    // Empty batches, which ingest sends regularly, may arrive in between.
    let without_batches = |standings: contests::Standings| {
        (
            standings.tallies,
            Totals {
                batches: 0,
                ..standings.totals
            },
        )
    };
    assert_eq!(
        without_batches(after),
        without_batches(before),
        "{name}: rebuilt"
    );
    until(
        &format!("{name}: the audit settles"),
        SETTLE_TIMEOUT,
        async || {
            let audit = client.audit(name).await.map_err(|e| e.to_string())?;
            let right = audit.settled && audit.accepted == audit.received && audit.lost == 0;
            if right {
                Ok(())
            } else {
                Err(format!("{audit:?}"))
            }
        },
    )
    .await
}

/// Returns the number of ballots that count: all of them, or as many per voter as the contest allows.
fn count_expected(definition: &Definition, taken: &AcknowledgedBallots) -> u64 {
    let Some(most) = definition.voters.max_ballots else {
        return taken.len() as u64;
    };
    let mut by_voter: BTreeMap<&str, u64> = BTreeMap::new();
    for ballot in taken.values() {
        *by_voter
            .entry(ballot["voter"].as_str().expect("one is required"))
            .or_default() += 1;
    }
    by_voter.values().map(|cast| (*cast).min(most.into())).sum()
}

/// Returns the ids in the log, and checks that none occurs twice.
async fn read_logged_ids(client: &Client, contest: &str) -> BTreeSet<String> {
    let (mut ids, mut cursor) = (BTreeSet::new(), None::<String>);
    loop {
        let mut query = vec![("limit", "1000")];
        query.extend(cursor.as_deref().map(|cursor| ("cursor", cursor)));
        let page = client.ballots(contest, &query).await.expect("a page");
        for ballot in page.ballots {
            let id = ballot["id"].as_str().expect("an id").to_owned();
            assert!(ids.insert(id), "{contest}: twice in the log: {ballot:?}");
        }
        cursor = page.next;
        if cursor.is_none() {
            return ids;
        }
    }
}
