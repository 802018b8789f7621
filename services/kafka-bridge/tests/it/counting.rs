//! The life of a contest that is fed by Kafka. After each part, the counted ballots must equal a model.

use std::time::Duration;

use rand::{RngExt as _, SeedableRng as _, rngs::StdRng};
use testkit::{Kafka, until};

use crate::{
    topics::{COMPRESSIONS, TOPICS, Transaction},
    world::{WITHIN, World, fetch_text, start_bridge},
};

const WAVES: usize = 40;
const RECORDS_PER_WAVE: i64 = 2_500;
/// Number of records that Kafka deletes unread.
const DELETED: u64 = 60_450;
const NO_BAD_RECORD: i64 = i64::MAX;

#[tokio::test]
#[ignore = "long"]
async fn each_record_counts_once_through_kills_replays_and_closing() {
    let Some(mut world) = World::start(false).await else {
        return;
    };
    play_contest(&mut world).await;
}

#[tokio::test]
#[ignore = "long"]
async fn each_record_counts_once_over_tls_with_scram() {
    let Some(mut world) = World::start(true).await else {
        return;
    };

    let stranger = start_bridge(&world.kafka, &world.marea, Some("wrong-password"));
    let names_cause = async || {
        let readiness = fetch_text(&stranger, "/readyz").await?;
        if readiness.contains("SASL authentication error") {
            Ok(())
        } else {
            Err(readiness)
        }
    };
    until("the reason in /readyz", WITHIN, names_cause)
        .await
        .unwrap();
    assert!(!stranger.process().tail().contains("wrong-password"));
    drop(stranger);

    play_contest(&mut world).await;
    assert!(
        !world
            .read_logs("")
            .concat()
            .iter()
            .any(|line| line.to_string().contains(Kafka::PASSWORD))
    );
}

async fn play_contest(world: &mut World) {
    wait_for_the_opening(world).await;
    count_through_faults(world).await;
    replay_the_topics(world).await;
    create_a_topic_again(world).await;
    lose_records_to_retention(world).await;
    close_with_unread_records(world).await;
    clear_while_the_bridges_are_down(world).await;
    clear_an_open_contest(world).await;

    for bridge in &world.bridges {
        bridge.process().terminate();
        assert_eq!(
            bridge.process().await_end(WITHIN).await,
            Ok(Some(0)),
            "{}",
            bridge.process().tail()
        );
    }
}

/// Writes records that must count.
fn write_ballots(world: &mut World, topics: &[(&str, &str)], count: i64) {
    let ballots = world
        .topics
        .write(topics, count, NO_BAD_RECORD, "none", Transaction::None);
    world.topics.ballots.extend(ballots);
}

async fn wait_for_the_opening(world: &mut World) {
    world
        .run_contest_command(&["open", "matches", "--at", "2100-01-01T00:00:00Z"])
        .unwrap();
    assert!(
        world
            .read_lag()
            .await
            .unwrap_err()
            .contains("Kafka has no topic")
    );
    world
        .await_metric(
            r#"kafka_bridge_waiting{topic="losers",reason="missing"}"#,
            2,
        )
        .await;
    for (topic, _) in TOPICS {
        world.topics.create(topic).await;
    }

    write_ballots(world, &TOPICS, 600);
    world
        .await_metric(
            r#"kafka_bridge_waiting{topic="winners",reason="upcoming"}"#,
            2,
        )
        .await;
    assert_eq!(world.read_lag().await, Ok(600));

    world.run_contest_command(&["open", "matches"]).unwrap();
    world.await_model().await;
    world.await_metric("kafka_bridge_waiting", 0).await;
}

async fn count_through_faults(world: &mut World) {
    let seed =
        std::env::var("TESTKIT_SEED").map_or_else(|_| rand::random(), |seed| seed.parse().unwrap());
    println!("TESTKIT_SEED={seed}");
    let mut random = StdRng::seed_from_u64(seed);

    for wave in 0..WAVES {
        let compression = COMPRESSIONS[wave % COMPRESSIONS.len()];
        let transaction = if random.random_bool(0.5) {
            Transaction::Committed
        } else {
            Transaction::None
        };
        // One wave has more bad records than an answer of ingest lists.
        let bad_every = if wave == WAVES / 2 { 3 } else { 251 };
        if wave % 3 == 0 {
            world
                .topics
                .write(&TOPICS, 200, 50, compression, Transaction::Aborted);
        }
        let ballots = world.topics.write(
            &TOPICS,
            RECORDS_PER_WAVE,
            bad_every,
            compression,
            transaction,
        );
        world.topics.ballots.extend(ballots);

        // While the bridges work on the wave.
        tokio::time::sleep(Duration::from_millis(random.random_range(0..150))).await;
        let bridge = &world.bridges[random.random_range(0..2)];
        match random.random_range(0..8) {
            _ if wave == WAVES / 4 => world.kafka.restart().await,
            0..=2 => bridge.process().restart(),
            3 => {
                bridge.process().terminate();
                bridge.process().await_end(WITHIN).await.unwrap();
                bridge.process().restart();
            }
            4 => world.marea.process().restart(),
            5 => {
                // Longer than the session, so the bridge goes on with partitions that the other one has got.
                bridge.process().pause();
                tokio::time::sleep(Duration::from_secs(12)).await;
                bridge.process().resume();
            }
            _ => {}
        }

        // Otherwise the group would do nothing but rebalance.
        if random.random_bool(0.5) {
            let is_reading = async || match world.read_lag().await? {
                0..1_000 => Ok(()),
                lag => Err(format!("the lag is {lag}")),
            };
            world.require(until("the bridges read again", WITHIN, is_reading).await);
        }
    }

    world.await_model().await;
    world
        .topics
        .write(&TOPICS, 30, NO_BAD_RECORD, "none", Transaction::Open);
    assert_eq!(world.read_lag().await, Ok(30));

    // The topics end with aborted records and a marker, which must not count as lag.
    world
        .topics
        .write(&TOPICS, 30, NO_BAD_RECORD, "none", Transaction::Aborted);
    world.await_model().await;
    assert_eq!(world.list_bad_records(), world.topics.bad_records);
    assert!(
        world
            .read_logs("Kafka has deleted records")
            .concat()
            .is_empty()
    );
}

async fn replay_the_topics(world: &mut World) {
    for bridge in &world.bridges {
        bridge.process().kill();
    }
    for (topic, _) in TOPICS {
        world.topics.reset_offsets(topic).await;
    }

    // Marea is down for more records than a batch holds.
    world.marea.process().kill();
    for bridge in &world.bridges {
        bridge.process().restart();
    }
    world
        .await_metric(
            r#"kafka_bridge_waiting{topic="losers",reason="unavailable"}"#,
            2,
        )
        .await;
    assert!(world.read_lag().await.unwrap() > 100_000);

    world.marea.process().restart();
    world.await_model().await;
}

/// The bridges miss the deletion, and find a new topic that is longer than the old one.
async fn create_a_topic_again(world: &mut World) {
    let winners = &TOPICS[..1];

    for count in [300, 900] {
        for bridge in &world.bridges {
            bridge.process().pause();
        }
        world.topics.delete("winners").await;
        world.topics.create("winners").await;
        write_ballots(world, winners, count);

        for bridge in &world.bridges {
            bridge.process().resume();
        }
        world.await_model().await;
    }
}

async fn lose_records_to_retention(world: &mut World) {
    let losers = &TOPICS[1..];

    for bridge in &world.bridges {
        bridge.process().kill();
    }
    world
        .topics
        .write(losers, 450, NO_BAD_RECORD, "none", Transaction::None);
    world.topics.delete_records("losers").await;
    write_ballots(world, losers, 90);

    for bridge in &world.bridges {
        bridge.process().restart();
    }
    world.await_model().await;
    world
        .await_metric(r#"kafka_bridge_deleted_records_total{topic="losers"}"#, 450)
        .await;

    // Also while the bridges wait with full batches, and read nothing.
    world.run_contest_command(&["close", "matches"]).unwrap();
    world
        .run_contest_command(&["open", "matches", "--at", "2100-01-01T00:00:00Z"])
        .unwrap();
    world
        .topics
        .write(losers, 60_000, NO_BAD_RECORD, "none", Transaction::None);
    world
        .await_metric(
            r#"kafka_bridge_waiting{topic="losers",reason="upcoming"}"#,
            2,
        )
        .await;
    world.topics.delete_records("losers").await;
    world
        .await_metric(
            r#"kafka_bridge_deleted_records_total{topic="losers"}"#,
            60_450,
        )
        .await;

    world.run_contest_command(&["open", "matches"]).unwrap();
    world.await_model().await;
    let lines = world.read_logs("Kafka has deleted records").concat();
    assert_eq!(
        lines
            .iter()
            .map(|line| line["records"].as_u64().unwrap())
            .sum::<u64>(),
        DELETED
    );
}

async fn close_with_unread_records(world: &mut World) {
    // The contest closes while the bridges work off a lag.
    let before = world.topics.ballots.len();
    for bridge in &world.bridges {
        bridge.process().pause();
    }
    write_ballots(world, &TOPICS[..1], 60_000);
    for bridge in &world.bridges {
        bridge.process().resume();
    }
    let has_begun = async || {
        if world.read_counted().await? > before {
            Ok(())
        } else {
            Err("none".to_owned())
        }
    };
    world.require(until("the first ballots", WITHIN, has_begun).await);
    world.run_contest_command(&["close", "matches"]).unwrap();

    // More than the batches of both bridges hold.
    let late = world.topics.write(
        &TOPICS[..1],
        50_000,
        NO_BAD_RECORD,
        "zstd",
        Transaction::Committed,
    );
    world.topics.ballots.extend(late);
    world
        .topics
        .write(&TOPICS, 100, NO_BAD_RECORD, "none", Transaction::Aborted);
    write_ballots(world, &TOPICS[1..], 70);

    let reports_the_rest = async || {
        let unread = world.topics.ballots.len() - world.read_counted().await?;
        let measured = world
            .sum_metric("kafka_bridge_unread_at_close_records")
            .await?;
        let mut logged = 0;
        for lines in world.read_logs("contest is closed") {
            let last_lines = TOPICS
                .iter()
                .filter_map(|(topic, _)| lines.iter().rfind(|line| line["topic"] == *topic));
            logged += last_lines
                .map(|line| line["records"].as_u64().unwrap())
                .sum::<u64>();
        }

        if measured == unread && logged == unread as u64 {
            return Ok(logged);
        }
        Err(format!(
            "{unread} are unread, but the metric has {measured} and the log {logged}"
        ))
    };
    let unread =
        world.require(until("the number of unread records", WITHIN, reports_the_rest).await);
    assert!(unread >= 50_070 && world.read_lag().await.unwrap() >= unread);

    // Records from after the close are late, not lost.
    world.await_loss(1, DELETED + unread - 50_070, false).await;

    world.run_contest_command(&["open", "matches"]).unwrap();
    world.await_model().await;
    world
        .await_metric("kafka_bridge_unread_at_close_records", 0)
        .await;
}

async fn clear_while_the_bridges_are_down(world: &mut World) {
    for bridge in &world.bridges {
        bridge.process().kill();
    }
    let write_unwanted = |world: &mut World, count| {
        world
            .topics
            .write(&TOPICS, count, NO_BAD_RECORD, "none", Transaction::None);
    };
    write_unwanted(world, 500);
    world.run_contest_command(&["close", "matches"]).unwrap();
    write_unwanted(world, 40);
    world
        .run_contest_command(&["clear", "matches", "--yes"])
        .unwrap();

    world.topics.ballots.clear();
    write_ballots(world, &TOPICS, 30);
    world.run_contest_command(&["open", "matches"]).unwrap();
    write_ballots(world, &TOPICS, 30);
    for bridge in &world.bridges {
        bridge.process().restart();
    }
    world.await_model().await;

    world.await_loss(1, DELETED + 500, false).await;
    world
        .run_contest_command(&["accept-loss", "matches", "--round", "1", "--yes"])
        .unwrap();
    world.await_loss(1, DELETED + 500, true).await;
}

/// The bridges wake up in the next round, and do not know it.
async fn clear_an_open_contest(world: &mut World) {
    for bridge in &world.bridges {
        bridge.process().pause();
    }
    world
        .topics
        .write(&TOPICS, 90, NO_BAD_RECORD, "none", Transaction::None);
    world
        .run_contest_command(&["clear", "matches", "--yes"])
        .unwrap();

    world.topics.ballots.clear();
    write_ballots(world, &TOPICS, 30);
    for bridge in &world.bridges {
        bridge.process().resume();
    }
    world.await_model().await;
    world.await_loss(2, 90, false).await;

    world.run_contest_command(&["close", "matches"]).unwrap();
    world.await_loss(3, 0, true).await;
}
