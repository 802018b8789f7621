//! Over RabbitMQ, an audit settles only once the ledger has all ballots accepted before it.

use std::{
    sync::atomic::{AtomicBool, Ordering},
    time::{Duration, Instant},
};

use contests::batch::BatchHeader;
use futures::future::join;
use jiff::{SignedDuration, Timestamp};
use messaging::topology::{Delay, VOTES, delay_queue_name};
use testkit::{RabbitMq, until};

use crate::{
    broker_harness::{BrokerHarness, Relay},
    harness::{LONG, definition, mark_if_late},
    unreadable_contests::{store_unreadable_contest, wait_until_postponed},
};

/// Time limit of an audit for proving that the queues have delivered.
const DELIVERY_TIMEOUT: Duration = Duration::from_secs(4);

/// Returns a harness that uses a new virtual host of the shared broker, and the URL of this virtual host.
async fn start_setup(name: &str) -> Option<(BrokerHarness, String)> {
    let url = RabbitMq::shared()
        .await?
        .create_vhost(&format!("tally-{name}"))
        .await;
    Some((BrokerHarness::start(&url).await?, url))
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn two_processes_settle_within_seconds_and_keep_markers_out_of_the_ledger() {
    let Some((setup, url)) = start_setup("quiet").await else {
        return;
    };
    let (one, two) = join(setup.start_process(&url), setup.start_process(&url)).await;
    // The last ballots create new queues.
    for index in 0..6 {
        setup.publish_ballot(index).await;
    }
    setup.publish_beat().await;
    assert_eq!(setup.wait_until_settled(&one).await.accepted, 6);
    setup.wait_until_settled(&two).await;
    let began = Instant::now();
    for _ in 0..5 {
        let asked = Instant::now();
        assert!(
            setup.audit(&one).await.settled,
            "{}there are no new ballots",
            mark_if_late(asked, DELIVERY_TIMEOUT)
        );
    }
    let took = began.elapsed() / 5;
    testkit::compare_speed(
        "a settled audit of two processes",
        took,
        Duration::from_secs(2),
    );
    let known = setup
        .harness
        .stores
        .ballots
        .list_contests()
        .await
        .expect("an answer");
    assert_eq!(known.len(), 1, "markers stay out of the ledger: {known:?}");
    one.stop().await;
    setup.publish_ballot(1).await;
    setup.publish_beat().await;
    assert_eq!(setup.wait_until_settled(&two).await.accepted, 7);
    two.stop().await;
}

/// Limit of batches that one process gets from a queue.
const PREFETCH: usize = VOTES.prefetch as usize;

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn batches_in_a_queue_with_a_paused_leader_are_not_ignored() {
    let Some(broker) = RabbitMq::start(3).await else {
        return;
    };
    // The node that declares a queue is its first leader.
    let setup = BrokerHarness::with_embedded_log(&broker.url(2)).await;
    setup.publish_beat().await;
    let process = setup.start_process(&broker.url(0)).await;
    setup.wait_until_settled(&process).await;
    process.log.block_calls("log_batches");
    for _ in 1..PREFETCH {
        setup.publish_ballot(0).await;
    }
    // The process's last batch is a beat, and more batches wait behind it.
    setup.publish_beat().await;
    for _ in 0..3 {
        setup.publish_ballot(0).await;
    }
    let waiting = async || match setup.bus.queue_depth(&VOTES.member_name(0)).await {
        Ok(depth) if depth.ready == 3 => Ok(()),
        other => Err(format!("{other:?}")),
    };
    until("three batches wait", LONG, waiting)
        .await
        .expect("three batches wait");
    broker.pause(2);
    process.log.answer_again();
    until("all are counted", 2 * LONG, async || {
        let audit = setup.audit(&process).await;
        if audit.received == PREFETCH as u64 + 2 {
            Ok(())
        } else {
            Err(format!("{audit:?}"))
        }
    })
    .await
    .expect("another node leads the queue");
    broker.resume(2);
    setup.publish_beat().await;
    setup.wait_until_settled(&process).await;
    process.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn a_postponed_batch_keeps_its_contest_from_settling() {
    let Some((setup, url)) = start_setup("aside").await else {
        return;
    };
    let (one, two) = join(setup.start_process(&url), setup.start_process(&url)).await;
    setup.publish_beat().await;
    setup.wait_until_settled(&one).await;
    for process in [&one, &two] {
        process.log.refuse_calls("log_batches", "");
    }
    setup.publish_ballot(0).await;
    until("it is in a delay", LONG, async || {
        // During a stall of the machine, the batch may move on to a longer delay.
        for delay in [Delay::S1, Delay::S5, Delay::S15] {
            let delayed = delay_queue_name(delay, VOTES.name);
            if setup
                .bus
                .queue_depth(&delayed)
                .await
                .map_err(|e| e.to_string())?
                .ready
                > 0
            {
                return Ok(());
            }
        }
        Err("the delays are empty".to_owned())
    })
    .await
    .expect("it is delayed");
    for process in [&one, &two] {
        process.log.answer_again();
    }
    assert!(!setup.audit(&one).await.settled, "the batch is delayed");
    until("it is counted", LONG, async || {
        let audit = setup.audit(&two).await;
        if audit.received == 1 {
            Ok(())
        } else {
            Err(format!("{audit:?}"))
        }
    })
    .await
    .expect("it is counted");
    setup.publish_beat().await;
    join(
        setup.wait_until_settled(&one),
        setup.wait_until_settled(&two),
    )
    .await;
    join(one.stop(), two.stop()).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn contests_settle_after_a_process_stopped_with_a_batch_of_an_unreadable_contest() {
    let Some((setup, url)) = start_setup("unreadable").await else {
        return;
    };
    let newer = store_unreadable_contest(&setup.harness).await;
    let one = setup.start_process(&url).await;
    let batch = setup
        .harness
        .batch_with_header(&[("a", "x", None)], |header| {
            (header.contest, header.revision) = (newer.name.clone(), newer.revision());
        });
    setup.publish(&VOTES, 0, &batch).await;
    wait_until_postponed(&*setup.bus).await;
    let two = setup.start_process(&url).await;
    one.stop().await;
    until("another contest settles", 2 * LONG, async || {
        let audit = two
            .tally
            .audit(&setup.harness.contest.name)
            .await
            .map_err(|e| e.to_string())?;
        if audit.settled {
            Ok(())
        } else {
            Err(format!("{audit:?}"))
        }
    })
    .await
    .expect("it settles");
    two.stop().await;
}

/// The broker keeps delivering to a vanished consumer until heartbeats are missing.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn a_batch_delivered_to_a_lost_connection_is_not_ignored() {
    let Some((setup, url)) = start_setup("lost").await else {
        return;
    };
    let relay = Relay::start(&url).await;
    let process = setup.start_process(&relay.url).await;
    setup.publish_beat().await;
    setup.wait_until_settled(&process).await;
    relay.cut_off();
    setup.publish_ballot(0).await;
    assert_eq!(setup.wait_until_settled(&process).await.accepted, 1);
    process.stop().await;
}

/// Simulates a machine that vanishes: the broker takes back the machine's batches only after it notices the loss.
#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn batches_of_a_crashed_process_are_not_ignored() {
    let Some((setup, url)) = start_setup("dead").await else {
        return;
    };
    let relay = Relay::start(&url).await;
    let (dead, alive) = join(setup.start_process(&relay.url), setup.start_process(&url)).await;
    setup.publish_beat().await;
    setup.wait_until_settled(&alive).await;
    dead.log.block_calls("log_batches");
    for index in 0..4 {
        setup.publish_ballot(index % 4).await;
        setup.publish_ballot(index % 4).await;
    }
    setup.publish_beat().await;
    assert!(
        !setup.audit(&alive).await.settled,
        "the other process has some"
    );
    relay.close();
    relay.cut_off();
    dead.abort().await;
    assert_eq!(setup.wait_until_settled(&alive).await.accepted, 8);
    alive.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn a_contest_settles_although_ingest_was_killed() {
    let Some((setup, url)) = start_setup("killed").await else {
        return;
    };
    let process = setup.start_process(&url).await;
    let long_ago =
        |header: &mut BatchHeader| header.time = Timestamp::now() - SignedDuration::from_secs(40);
    let batch = setup
        .harness
        .batch_with_header(&[("a", "x", None)], long_ago);
    setup.publish(&VOTES, 1, &batch).await;
    assert_eq!(setup.wait_until_settled(&process).await.accepted, 1);
    process.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn an_open_contest_never_settles_too_early_and_does_not_delay_others() {
    let Some((setup, url)) = start_setup("load").await else {
        return;
    };
    let (one, two) = join(setup.start_process(&url), setup.start_process(&url)).await;
    let quiet = definition("quiet", "");
    setup
        .harness
        .context
        .contest_records()
        .put_definition(&quiet)
        .await
        .expect("stored");
    let over = AtomicBool::new(false);
    let casting = async {
        for n in 0.. {
            if over.load(Ordering::Relaxed) {
                break;
            }
            setup.publish_ballot(n % 4).await;
            if n % 8 == 0 {
                setup.publish_beat().await;
            }
            // Leaves processor time for the audits.
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    let auditing = async {
        until("the quiet contest settles", LONG, async || {
            setup.audit(&one).await;
            let audit = two.tally.audit("quiet").await.map_err(|e| e.to_string())?;
            if audit.settled {
                Ok(())
            } else {
                Err(format!("{audit:?}"))
            }
        })
        .await
        .expect("it settles while the other one is open");
        for _ in 0..20 {
            join(setup.audit(&one), setup.audit(&two)).await;
        }
        over.store(true, Ordering::Relaxed);
    };
    join(casting, auditing).await;
    setup.publish_beat().await;
    join(
        setup.wait_until_settled(&one),
        setup.wait_until_settled(&two),
    )
    .await;
    join(one.stop(), two.stop()).await;
}
