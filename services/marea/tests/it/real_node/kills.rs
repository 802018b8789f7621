//! Each piece counts once, whatever is killed.

use std::{fmt::Write as _, time::Duration};

use rand::seq::IndexedRandom as _;
use testkit::{BUSYBOX_IMAGE, NodeInstallation, PYTHON_IMAGE, TIMED_OUT};

use super::{User, assert_says, await_some};
use crate::program::ok;

const SCRIPT: &str = r#"
import sys, zlib
data = open(sys.argv[1], "rb").read()
ballast = b"x" * (300_000_000 if sys.argv[1].endswith("177") else 1)
print(sys.argv[1], zlib.crc32(data))
open(sys.argv[2], "wb").write(zlib.compress(data))
"#;

/// Kills a process whose command contains a text, as soon as there is one.
async fn kill_any(user: &User<'_>, text: &str) {
    let node = &user.installation.node;
    let choose = || {
        node.find_processes(text)
            .choose(&mut rand::rng())
            .map(|process| process.pid)
    };
    node.kill_process(await_some(text, choose).await);
}

pub async fn results_equal_the_local_ones_despite_killed_workers(user: &User<'_>) {
    user.write("pack.py", SCRIPT);
    for number in 100..300 {
        user.write(
            format!("texts/{number}"),
            format!("text {number}\n").repeat(number),
        );
    }
    // The same Python as in the image, without the modules of the machine.
    let command = [
        "--",
        "/usr/bin/python3",
        "-S",
        "pack.py",
        "{}",
        "{out}/{name}",
    ];
    let local = ok(user
        .run("run pack --each texts --save local", &command)
        .await);

    let words = format!("run pack --each texts --image {PYTHON_IMAGE} --workers 2");
    let run = user.start(&format!("{words} --memory 128Mi --save remote"), &command);
    // Two kills cannot be the three deaths of one piece.
    for done in [20, 100] {
        user.await_done_pieces("pack", done).await;
        kill_any(user, "runner work").await;
    }
    if let Some(worker) = user
        .list_live_pods("pack")
        .into_iter()
        .find(|pod| pod.contains("worker"))
    {
        user.kubectl(&format!(
            "delete pod {worker} --wait=false --ignore-not-found"
        ));
    }
    let ran = run.finish().await;
    assert_eq!(ran.code, 1, "{}", ran.err);
    assert_says(&ran.err, "199 of 200 pieces done, 1 failed");
    assert_says(&ran.err, "failed: texts/177");
    assert_says(&ran.err, "raise --memory");
    let others: String = local
        .split_inclusive('\n')
        .filter(|line| !line.starts_with("texts/177"))
        .collect();
    let result = user.run("result pack", &[]).await;
    assert_eq!((result.code, result.out), (1, others));
    for number in (100..300).filter(|number| *number != 177) {
        assert_eq!(
            user.read(format!("remote/{number}")),
            user.read(format!("local/{number}")),
            "{number}"
        );
    }
    assert!(!user.path("remote/177").exists());

    let ran = user.run(&format!("{words} --memory 600Mi"), &command).await;
    assert_says(&ran.err, "200 of 200 pieces done, 199 reused");
    assert_eq!(ok(ran), local);
    user.delete("pack").await;
}

pub async fn a_piece_fails_with_the_third_death_of_its_container(user: &User<'_>) {
    let words = format!("run deadly --range 1..4 --image {BUSYBOX_IMAGE} --workers 1");
    let run = user.start(
        &words,
        &["--shell", "test {} != 2 || sleep $((900 + 99)); echo {}"],
    );
    let (node, mut seen) = (&user.installation.node, vec![]);
    let mut await_next_attempt = async || {
        let find = || {
            node.find_processes("sleep 999")
                .into_iter()
                .find(|process| !seen.contains(&process.pid))
        };
        let attempt = await_some("the piece runs", find).await;
        seen.push(attempt.pid);
    };
    // A deleted pod does not count.
    await_next_attempt().await;
    user.kubectl("delete pod --selector app.kubernetes.io/name=deadly-worker");
    for _ in 0..3 {
        await_next_attempt().await;
        kill_any(user, "runner work").await;
    }
    let ran = run.finish().await;
    assert_eq!(ran.code, 1, "{}", ran.err);
    assert_says(&ran.err, "failed: 2: its container died 3 times");
    assert_says(
        &ok(user.run("logs deadly", &[]).await),
        "its container died 3 times",
    );
    assert_eq!(user.run("result deadly", &[]).await.out, "1\n3\n4\n");
    user.delete("deadly").await;
}

pub async fn a_run_outlives_its_servers_its_coordinator_and_its_joiner(user: &User<'_>) {
    let installation = user.installation;
    let words = format!("run tough --range 1..200 --image {BUSYBOX_IMAGE} --workers 2");
    let run = user.start(
        &words,
        &[
            "--join",
            "sleep $((2 + 3)); cat",
            "--shell",
            "usleep 150000; echo {}",
        ],
    );
    let done = user.await_done_pieces("tough", 10).await;
    installation.rabbit.kill(0);
    installation.marea.kill();
    installation.marea.restart();
    installation.rabbit.restart(0);
    installation.rabbit.recover().await;
    installation.await_ready().await;
    user.await_done_pieces("tough", (done + 40).min(200)).await;
    kill_any(user, "program coordinate").await;
    await_some("the joiner runs", || {
        installation.node.find_processes("sleep 5").pop()
    })
    .await;
    installation
        .node
        .find_processes("runner work")
        .iter()
        .for_each(|worker| installation.node.kill_process(worker.pid));

    let expected = (1..=200).fold(String::new(), |mut text, number| {
        writeln!(text, "{number}").expect("a String takes all");
        text
    });
    assert_eq!(ok(run.finish().await), expected);
}

pub async fn a_long_piece_keeps_its_worker_when_the_broker_restarts(user: &User<'_>) {
    let NodeInstallation { node, rabbit, .. } = user.installation;
    let words = format!("run long --range 1..1 --image {BUSYBOX_IMAGE} --workers 1");
    let run = user.start(&words, &["--shell", "sleep $((900 + 98)); echo {}"]);
    let piece = await_some("the piece runs", || node.find_processes("sleep 998").pop()).await;
    // Until the worker's next sign of life names the piece.
    tokio::time::sleep(Duration::from_secs(5)).await;
    let killed = std::time::Instant::now();
    rabbit.kill(0);
    rabbit.restart(0);
    rabbit.recover().await;
    // A worker gives up after a long outage, which is not the subject here.
    assert!(
        killed.elapsed() < Duration::from_secs(60),
        "{TIMED_OUT}the broker took {:?} to restart",
        killed.elapsed()
    );
    // Longer than the autoscaler needs to end an idle worker.
    tokio::time::sleep(Duration::from_secs(15)).await;
    let attempts: Vec<u32> = node
        .find_processes("sleep 998")
        .iter()
        .map(|process| process.pid)
        .collect();
    assert_eq!(attempts, [piece.pid]);
    node.kill_process(piece.pid);
    assert_eq!(ok(run.finish().await), "1\n");
    user.delete("long").await;
}
