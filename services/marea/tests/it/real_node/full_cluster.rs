//! A full cluster means waiting, and a failure stops all pods.

use std::time::{Duration, Instant};

use testkit::{BUSYBOX_IMAGE, assert_in_time};

use super::{User, assert_says};
use crate::program::ok;

pub async fn a_run_waits_for_room_until_its_time_limit(user: &User<'_>) {
    let words = format!("run huge --image {BUSYBOX_IMAGE} --range 1..3 --cpu 900");
    let ran = user
        .run(
            &words,
            &[
                "--ready-deadline",
                "15s",
                "--time-limit",
                "30s",
                "--",
                "echo",
            ],
        )
        .await;
    assert_eq!(ran.code, 1, "{}", ran.err);
    assert_says(&ran.err, "waiting for a node with 900 free CPUs");
    assert_says(&ran.err, "error: the run has reached its time limit");
    user.await_no_live_pods("huge").await;
}

pub async fn idle_workers_make_room_for_the_joiner(user: &User<'_>) {
    let cores = user.kubectl("get node node --output jsonpath={.status.allocatable.cpu}");
    // There is room for two pods. The workers have no handler for SIGTERM.
    let cpu = cores.parse::<u32>().expect("whole cores") * 400;
    let words =
        format!("run idle --image {BUSYBOX_IMAGE} --cpu {cpu}m --workers 2 --wait --split true");
    let began = Instant::now();
    ok(user
        .run(&words, &["--work", "sleep 1000", "--join", "echo joined"])
        .await);
    let took = began.elapsed();
    assert_says(&ok(user.run("logs idle", &[]).await), "joined");
    assert_in_time(
        "joining without the workers' grace period",
        took,
        Duration::from_secs(60),
    );
}

pub async fn a_failure_stops_all_pods_and_keeps_their_logs(user: &User<'_>) {
    let lasting = "sh -c 'echo started; exec sleep 1000'";
    let cases = [
        ("bad-worker", "localhost:1/absent", lasting, "30s"),
        ("bad-joiner", BUSYBOX_IMAGE, "sh -c 'sleep 10; false'", "5m"),
    ];
    for (name, image, join, deadline) in cases {
        // Without a queue, nothing else would end the workers.
        let words = format!(
            "run {name} --image {BUSYBOX_IMAGE} --needs storage --workers 1 --retries 0 --wait"
        );
        let parts = [
            "--split",
            "true",
            "--work",
            lasting,
            "--work-image",
            image,
            "--join",
            join,
            "--ready-deadline",
            deadline,
        ];
        let ran = user.run(&words, &parts).await;
        assert_eq!(ran.code, 1, "{}{}", ran.out, ran.err);
        user.await_no_live_pods(name).await;
        assert_says(&ok(user.run("logs", &[name]).await), ": started");
    }
}
