//! A second node is lost, or is too small for its pieces.

use std::time::{Duration, Instant};

use testkit::{BUSYBOX_IMAGE, PYTHON_IMAGE, SecondNode, assert_in_time};

use super::{User, assert_says, await_some};
use crate::program::ok;

pub async fn each_piece_counts_once_if_a_node_is_cut_off_and_returns(
    user: &User<'_>,
) -> Option<()> {
    let second = SecondNode::start(&user.installation.cluster).await?;
    user.installation.equip(&second.node);
    user.kubectl("cordon node");
    let words = format!("run brave --range 1..300 --image {BUSYBOX_IMAGE} --workers 2");
    let run = user.start(&words, &["--shell", "usleep 400000; echo {}"]);
    user.await_done_pieces("brave", 20).await;
    assert_eq!(second.node.find_processes("program coordinate").len(), 1);
    assert!(
        user.installation
            .node
            .find_processes("runner work")
            .is_empty()
    );
    user.kubectl("uncordon node");

    second.cut_off();
    let cut = Instant::now();
    let done = user.await_done_pieces("brave", 0).await;
    user.await_done_pieces("brave", done + 30).await;
    println!("the run went on after {:?}", cut.elapsed());
    assert_in_time("the run goes on", cut.elapsed(), Duration::from_mins(2));
    assert!(
        !second.node.find_processes("program coordinate").is_empty(),
        "the first coordinator has ended by itself"
    );
    second.reconnect();

    let ran = run.finish().await;
    assert_says(&ran.err, "300 of 300 pieces done");
    assert_eq!(
        ok(ran),
        (1..=300)
            .map(|number| number.to_string() + "\n")
            .collect::<String>()
    );
    await_some("its pods have ended", || {
        second
            .node
            .find_processes("runner work")
            .is_empty()
            .then_some(())
    })
    .await;
    assert_says(
        &ok(user.run("status brave --watch", &[]).await),
        "300 of 300 pieces done",
    );
    Some(())
}

pub async fn pieces_that_exhaust_a_node_get_more_memory_or_fail(user: &User<'_>) -> Option<()> {
    let installation = user.installation;
    let second = SecondNode::start_small(&installation.cluster).await?;
    installation.equip(&second.node);
    for node in [&installation.node, &second.node] {
        node.load_python();
    }
    user.kubectl("label node second marea.dev/spot=true");
    user.kubectl("taint node second marea.dev/spot=true:NoSchedule");

    // The first worker prefers the spot node, on which 1Gi does not fit.
    let words =
        format!("run hungry --range 1..3 --image {PYTHON_IMAGE} --workers 1 --spot -- python3 -c");
    let text = "import sys, time\nif sys.argv[1] == '2': ballast = b'x' * 800_000_000; time.sleep(30)\nprint(sys.argv[1])";
    let ran = user.run(&words, &[text]).await;
    assert_says(&ran.err, "1 piece (2) needed a worker with 1Gi");
    assert_eq!(ok(ran), "1\n2\n3\n");

    let words = format!(
        "run filling --range 1..3 --image {BUSYBOX_IMAGE} --workers 1 --spot --node marea.dev/spot=true"
    );
    let ran = user
        .run(
            &words,
            &[
                "--shell",
                "[ {} != 2 ] || { fallocate -l 380000000 /tmp/fat; sleep 600; }; echo {}",
            ],
        )
        .await;
    assert_says(
        &ran.err,
        "failed: 2: out of disk space: its node's disk was full",
    );
    assert_says(&ran.err, "2 of 3 pieces done");
    Some(())
}
