//! Paused and killed brokers: every acknowledged ballot is in the queue, and outages are reported at once.

use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    time::Duration,
};

use futures::future::join_all;
use messaging::{
    Bus,
    rabbitmq::{Config, RabbitMqBus},
    topology::VOTES,
};
use parking_lot::Mutex;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
};

use crate::harness::{Harness, HarnessOptions, TIMEOUT, code, vote};

/// Number of voters. Each casts one vote after another.
const VOTERS: usize = 32;

async fn start_harness(broker: &testkit::RabbitMq) -> Arc<Harness> {
    let urls = (0..broker.nodes()).map(|node| broker.url(node)).collect();
    let config = Config {
        urls,
        ..Config::new("")
    };
    let bus: Arc<dyn Bus> = Arc::new(RabbitMqBus::connect_for(config, &[&VOTES]).await.unwrap());
    Arc::new(Harness::with_groups(bus, vec![&VOTES], HarnessOptions::default()).await)
}

/// Responses to the voters.
#[derive(Default)]
struct Responses {
    /// Ids of accepted votes.
    accepted: Mutex<Vec<String>>,
    /// Ids of votes with an unknown outcome.
    unknown: Mutex<Vec<String>>,
    not_accepted: AtomicUsize,
    /// True once the voters must stop.
    is_over: AtomicBool,
}

async fn cast_repeatedly(harness: Arc<Harness>, responses: Arc<Responses>) {
    while !responses.is_over.load(Ordering::SeqCst) {
        let (status, answer) = harness.try_cast("/votes", &vote("x")).await;
        let id = || answer["ids"][0].as_str().unwrap().to_owned();
        match (status, code(&answer)) {
            (202, _) => responses.accepted.lock().push(id()),
            (503, "outcome-unknown") => responses.unknown.lock().push(id()),
            (503, "not-accepted") => {
                responses.not_accepted.fetch_add(1, Ordering::SeqCst);
                tokio::time::sleep(Duration::from_millis(20)).await;
            }
            other => panic!("{other:?} {answer}"),
        }
    }
}

async fn wait_for_more(responses: &Responses) {
    let before = responses.accepted.lock().len();
    let more = testkit::until("more votes are accepted", TIMEOUT, async || {
        let now = responses.accepted.lock().len();
        if now > before + 100 {
            Ok(())
        } else {
            Err(format!("{before}, then {now}"))
        }
    });
    more.await.unwrap();
}

/// Casts votes during `disturb`, then checks that every acknowledged one arrived exactly once.
async fn check_acknowledged_votes(
    harness: Arc<Harness>,
    disturb: impl AsyncFnOnce(&Responses),
) -> Arc<Responses> {
    let responses = Arc::new(Responses::default());
    let voters: Vec<_> = (0..VOTERS)
        .map(|_| tokio::spawn(cast_repeatedly(harness.clone(), responses.clone())))
        .collect();
    wait_for_more(&responses).await;
    disturb(&responses).await;
    wait_for_more(&responses).await;
    responses.is_over.store(true, Ordering::SeqCst);
    join_all(voters).await.into_iter().for_each(Result::unwrap);
    let accepted = responses.accepted.lock().clone();
    harness.received.expect_ballots(&accepted).await;
    // Batches are published until confirmed, so ballots with an unknown outcome arrive too.
    let unknown = responses.unknown.lock().clone();
    harness.received.expect_ballots(&unknown).await;
    responses
}

async fn wait_for_refusal(responses: &Responses) {
    // A stall may have caused earlier refusals.
    let before = responses.not_accepted.load(Ordering::SeqCst);
    let refused = testkit::until("a vote is refused", TIMEOUT, async || {
        if responses.not_accepted.load(Ordering::SeqCst) > before {
            Ok(())
        } else {
            Err("none yet")
        }
    });
    refused.await.unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "servers"]
async fn a_paused_broker_is_reported_at_once_and_no_ballot_is_lost() {
    let Some(broker) = testkit::RabbitMq::start(1).await else {
        return;
    };
    let harness = start_harness(&broker).await;
    let responses = check_acknowledged_votes(harness, async |responses| {
        broker.pause(0);
        wait_for_refusal(responses).await;
        let accepted = responses.accepted.lock().len();
        assert!(!responses.unknown.lock().is_empty());
        // Longer than a silent connection stays open.
        tokio::time::sleep(Duration::from_secs(8)).await;
        assert_eq!(
            responses.accepted.lock().len(),
            accepted,
            "nothing is accepted while the broker is silent"
        );
        broker.resume(0);
    })
    .await;
    // The outcome is unknown only for ballots in flight when the broker paused, and for a few later attempts.
    assert!(
        responses.unknown.lock().len() < 20 * VOTERS,
        "{}",
        responses.unknown.lock().len()
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "servers"]
async fn no_ballot_is_lost_when_a_node_dies_or_the_quorum_is_lost() {
    let Some(broker) = testkit::RabbitMq::start(3).await else {
        return;
    };
    let harness = start_harness(&broker).await;
    check_acknowledged_votes(harness, async |responses| {
        broker.kill(0);
        wait_for_more(responses).await;
        broker.restart(0);
        broker.recover().await;
        wait_for_more(responses).await;
        for node in [1, 2] {
            broker.pause(node);
        }
        wait_for_refusal(responses).await;
        for node in [1, 2] {
            broker.resume(node);
        }
    })
    .await;
}

/// Number of responses by result.
#[derive(Default)]
struct ResponseCounts {
    accepted: AtomicUsize,
    refused: AtomicUsize,
}

/// Casts votes on one connection until `is_over`.
async fn cast_on_connection(
    address: String,
    is_over: Arc<AtomicBool>,
    counts: Arc<ResponseCounts>,
) {
    let Ok(mut stream) = TcpStream::connect(&address).await else {
        return;
    };
    let body = vote("x").to_string();
    let head = "POST /votes HTTP/1.1\r\nhost: localhost\r\ncontent-type: application/json\r\n";
    let request = format!("{head}content-length: {}\r\n\r\n{body}", body.len());
    let mut answer = vec![0; 2048];
    while !is_over.load(Ordering::SeqCst) {
        if stream.write_all(request.as_bytes()).await.is_err() {
            return;
        }
        let Ok(read @ 1..) = stream.read(&mut answer).await else {
            return;
        };
        let text = String::from_utf8_lossy(&answer[..read]);
        if text.starts_with("HTTP/1.1 202") {
            counts.accepted.fetch_add(1, Ordering::SeqCst);
        } else {
            assert!(
                text.starts_with("HTTP/1.1 503") && text.contains("retry-after: 1"),
                "{text}"
            );
            counts.refused.fetch_add(1, Ordering::SeqCst);
        }
        // Limits the load to 2,500 votes per second. A debug build that shares two cores with other tests could not
        // refuse more in time.
        tokio::time::sleep(Duration::from_secs(4)).await;
    }
}

/// Stops and restarts a broker under the load of 10,000 clients.
async fn stop_under_load(stop: fn(&testkit::RabbitMq), restart: fn(&testkit::RabbitMq)) {
    testkit::require_linux!("measuring memory");
    let Some(broker) = testkit::RabbitMq::start(1).await else {
        return;
    };
    let Some(redis) = testkit::RedisCluster::shared().await else {
        return;
    };
    let blobs = tempfile::tempdir().unwrap();
    let (amqp, blobs_url) = (broker.url(0), format!("file://{}", blobs.path().display()));
    let redis = redis.url();
    let variables = [
        ("MAREA_AMQP", amqp.as_str()),
        ("MAREA_REDIS", redis.as_str()),
        ("MAREA_BLOBS", blobs_url.as_str()),
        ("MAREA_ACCESS", "local"),
        ("MAREA_SAMPLES", "true"),
        ("MAREA_DRAW_KEY", "key"),
    ];
    let service = testkit::Service::start("ingest", &variables).await;
    let (is_over, counts) = (
        Arc::new(AtomicBool::new(false)),
        Arc::new(ResponseCounts::default()),
    );
    let address = service.url().trim_start_matches("http://").to_owned();
    let clients: Vec<_> = (0..10_000)
        .map(|_| {
            tokio::spawn(cast_on_connection(
                address.clone(),
                is_over.clone(),
                counts.clone(),
            ))
        })
        .collect();
    let wait_for_more = async |condition: &'static str, counter: &AtomicUsize, more: usize| {
        let expected = counter.load(Ordering::SeqCst) + more;
        testkit::until(condition, 2 * TIMEOUT, async || {
            let now = counter.load(Ordering::SeqCst);
            if now >= expected {
                Ok(())
            } else {
                Err(format!("{now} of {expected}"))
            }
        })
        .await
        .unwrap();
    };
    wait_for_more("votes are accepted", &counts.accepted, 10_000).await;
    stop(&broker);
    wait_for_more("votes are refused", &counts.refused, 15_000).await;
    let pid = service.process().pid().unwrap();
    let (before, accepted) = (
        testkit::processes::read_memory(pid, "VmRSS"),
        counts.accepted.load(Ordering::SeqCst),
    );
    let files = std::fs::read_dir(format!("/proc/{pid}/fd"))
        .unwrap()
        .count();
    assert!(files < 10_100, "{files} files are open for 10,000 clients");
    wait_for_more("votes are refused", &counts.refused, 30_000).await;
    let after = testkit::processes::read_memory(pid, "VmRSS");
    println!("resident with 10,000 clients: {before} KiB, later {after} KiB");
    assert!(
        after < before + 64 * 1024,
        "memory grew from {before} to {after} KiB"
    );
    assert_eq!(
        counts.accepted.load(Ordering::SeqCst),
        accepted,
        "nothing is accepted without a broker"
    );
    restart(&broker);
    wait_for_more("votes are accepted again", &counts.accepted, 10_000).await;
    is_over.store(true, Ordering::SeqCst);
    for client in clients {
        client.await.unwrap();
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long"]
async fn ten_thousand_clients_are_refused_in_bounded_memory_while_the_broker_is_paused() {
    stop_under_load(|broker| broker.pause(0), |broker| broker.resume(0)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "long"]
async fn ten_thousand_clients_are_refused_in_bounded_memory_while_the_broker_is_down() {
    stop_under_load(|broker| broker.kill(0), |broker| broker.restart(0)).await;
}
