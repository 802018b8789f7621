//! Pieces and runs that exceed their memory, their disk, a quota or the storage.

use std::time::{Duration, Instant};

use serde_json::json;
use testkit::{BUSYBOX_IMAGE, ContainerProcess, assert_in_time};

use super::{User, assert_says, await_some};
use crate::program::ok;

pub async fn idle_workers_end_within_seconds(user: &User<'_>) {
    let words = format!("run tail --range 1..3 --image {BUSYBOX_IMAGE} --workers 3");
    let run = user.start(
        &words,
        &[
            "--shell",
            "sleep 8; [ {} != 1 ] || sleep $((900 + 96)); echo {}",
        ],
    );
    let node = &user.installation.node;
    user.await_done_pieces("tail", 2).await;
    let idle = Instant::now();
    await_some("one worker is left", || {
        (node.find_processes("runner work").len() == 1).then_some(())
    })
    .await;
    println!("the idle workers have ended after {:?}", idle.elapsed());
    node.kill_process(
        await_some("the long piece runs", || {
            node.find_processes("sleep 996").pop()
        })
        .await
        .pid,
    );
    assert_eq!(ok(run.finish().await), "1\n2\n3\n");
    let repeat = user
        .run(
            &words,
            &[
                "--shell",
                "sleep 8; [ {} != 1 ] || sleep $((900 + 96)); echo {}",
            ],
        )
        .await;
    assert_says(&repeat.err, "3 of 3 pieces done, 3 reused");
    assert_eq!(ok(repeat), "1\n2\n3\n");
    user.delete("tail").await;
}

pub async fn a_revert_never_passes_off_the_result_of_another_command(user: &User<'_>) {
    let run = async |word: &str| {
        ok(user
            .run(
                &format!("run back --range 1..1 --image {BUSYBOX_IMAGE} -- echo {word}"),
                &[],
            )
            .await)
    };
    for word in ["a", "b"] {
        assert_eq!(run(word).await, format!("{word} 1\n"));
        ok(user.run("status back --watch", &[]).await);
    }
    assert_eq!(user.run("revert back --to 1 --wait", &[]).await.code, 1);
    let result = user.run("result back", &[]).await;
    assert_says(&result.err, "run its command again");
    assert_eq!((result.code, run("a").await.as_str()), (1, "a 1\n"));
    user.delete("back").await;
}

/// With cgroups v2, the kernel kills all processes of a container. This node has v1, so the test does that.
pub async fn a_run_whose_first_pieces_kill_whole_containers_ends_soon(user: &User<'_>) {
    let words =
        format!("run greedy --range 1..1000 --image {BUSYBOX_IMAGE} --workers 2 --memory 128Mi");
    let (mut run, began) = (
        user.start(&words, &["--shell", "exec sleep $((7000 + {}))"]),
        Instant::now(),
    );
    let (node, mut killed) = (&user.installation.node, Vec::<ContainerProcess>::new());
    let kill_next = || {
        for piece in node.find_processes("sleep 7") {
            if killed.iter().all(|known| known.pid != piece.pid) {
                node.kill_process(piece.parent);
                killed.push(piece);
            }
        }
        run.child.try_wait().expect("asked")
    };
    await_some("the run has ended", kill_next).await;
    println!(
        "the run has ended after {:?} and {} kills",
        began.elapsed(),
        killed.len()
    );
    let took = began.elapsed();
    assert_says(
        &run.finish().await.err,
        "the first 10 pieces all died on workers with 128Mi",
    );
    assert!(killed.iter().all(|piece| {
        killed
            .iter()
            .filter(|other| other.command == piece.command)
            .count()
            <= 3
    }));
    assert_in_time("the run", took, Duration::from_mins(2));
    user.delete("greedy").await;
}

pub async fn a_piece_that_exceeds_its_disk_fails(user: &User<'_>) {
    let words = format!("run fat --range 1..3 --image {BUSYBOX_IMAGE} --workers 1 --disk 500Mi");
    let text = "[ {} != 2 ] || { head -c 600000000 /dev/zero >/tmp/fat; sleep 600; }; echo {}";
    let ran = user.run(&words, &["--shell", text]).await;
    assert_says(
        &ran.err,
        "failed: 2: out of disk space: it exceeded 500Mi; raise --disk",
    );
    assert_says(&ran.err, "2 of 3 pieces done");
    for text in [
        ok(user.run("list", &[]).await),
        user.read_page("/tasks").await,
    ] {
        assert_says(&text, "out of disk space");
    }
    user.delete("fat").await;
}

pub async fn the_limits_of_the_namespace_are_kept_and_a_waiting_run_can_be_stopped(
    user: &User<'_>,
) {
    let object = |kind: &str, spec| json!({"apiVersion": "v1", "kind": kind, "metadata": {"name": "own"}, "spec": spec});
    let range = json!({"limits": [{"type": "Container", "min": {"cpu": "20m", "memory": "32Mi"}}]});
    user.apply(&[
        object("ResourceQuota", json!({"hard": {"requests.cpu": "8"}})),
        object("LimitRange", range),
    ]);
    let words = format!("run bound --range 1..2 --image {BUSYBOX_IMAGE}");
    let refused = user.run(&format!("{words} --cpu 64 -- echo"), &[]).await;
    assert_says(
        &refused.err,
        "--cpu: 64 is more than the tenant's whole quota of 8",
    );
    assert_eq!(
        ok(user.run(&format!("{words} -- echo"), &[]).await),
        "1\n2\n"
    );

    let run = user.start(&format!("{words} --node kind=rare --again -- echo"), &[]);
    await_some("it waits", || {
        run.read("err")
            .contains("waiting for a node with kind=rare")
            .then_some(())
    })
    .await;
    assert_says(&user.read_page("/tasks/bound").await, ">Stop</button>");
    let url = &user.installation.url;
    let pressed = testkit::http()
        .post(format!("{url}/tasks/bound/stop"))
        .header("origin", url)
        .send()
        .await;
    pressed
        .and_then(reqwest::Response::error_for_status)
        .expect("accepted");
    assert_says(&run.finish().await.err, "the run was stopped");
    user.await_no_live_pods("bound").await;
    user.kubectl("delete resourcequota,limitrange own");
    user.delete("bound").await;
}

pub async fn a_full_storage_is_named(user: &User<'_>) {
    let ran = user
        .run(
            &format!("run flood --range 1..9 --image {BUSYBOX_IMAGE}"),
            &["--shell", "echo {}; head -c 20000000 /dev/urandom"],
        )
        .await;
    assert_says(&ran.err, "the storage for tasks is full");
    user.write(
        "large",
        (0..70_000_000_u32 / 4)
            .flat_map(u32::to_le_bytes)
            .collect::<Vec<u8>>(),
    );
    let ran = user
        .run(
            &format!("run late --each large --image {BUSYBOX_IMAGE} -- wc"),
            &[],
        )
        .await;
    assert_says(&ran.err, "the storage for tasks is full");
    user.delete("flood").await;
}
