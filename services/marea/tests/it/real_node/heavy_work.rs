//! Resident processes, batches, grids, chunks and steps in real containers.

use std::time::Instant;

use rand::{RngExt as _, seq::IndexedRandom as _};
use testkit::{BUSYBOX_IMAGE, PYTHON_IMAGE};

use super::{User, assert_says, await_some};
use crate::program::{Ran, ok};

const FUNCTIONS: &str = r#"
import sys, time, zlib
def digest(folder, seed: int, out):
    time.sleep(0.05)
    text = sys.stdin.read()
    (out / f"{zlib.crc32(text.encode())}-{seed}").write_text(text)
    return {"crc": zlib.crc32(text.encode(), seed), "seed": seed}
"#;

/// Each step reads the one before it, so a few runs cover all forms and sources.
const STEPS: [(&str, &str, &[&str]); 3] = [
    (
        "cut_1",
        "--chunks table.csv --heading --chunk-size 120K",
        &[
            "--shell",
            "sleep 0.05; sed s/text/TEXT/g | sed '1s/TEXT/text/'",
        ],
    ),
    (
        "call.2",
        "--from cut_1 --grid seed=1,2 --call steps.py:digest",
        &[],
    ),
    (
        "batch",
        "--from call.2 --batch 3",
        &[
            "--shell",
            "sleep 0.1; cat; for d in {}; do ls $d; done; echo end",
        ],
    ),
];

/// Runs a command on the cluster, and kills a worker or deletes its pod at a random point.
async fn run_with_kill(user: &User<'_>, name: &str, options: &str, texts: &[&str]) -> Ran {
    let run = user.start(
        &format!("run {name} {options} --image {PYTHON_IMAGE} --workers 2"),
        texts,
    );
    let task = task_model::RunName::translate(name);
    let (done, deletes) = (
        rand::rng().random_range(1..12),
        rand::rng().random_bool(0.3),
    );
    println!("{name}: a kill after {done} pieces; of the pod: {deletes}");
    user.await_done_pieces(&task, done).await;
    let node = &user.installation.node;
    if deletes {
        let pod = user
            .list_live_pods(&task)
            .into_iter()
            .find(|pod| pod.contains("worker"));
        pod.iter().for_each(|pod| {
            _ = user.kubectl(&format!("delete pod {pod} --wait=false --ignore-not-found"))
        });
    } else if let Some(worker) = node.find_processes("runner work").choose(&mut rand::rng()) {
        node.kill_process(worker.pid);
    }
    let ran = run.finish().await;
    user.await_no_live_pods(&task).await;
    ran
}

pub async fn a_pipeline_of_all_forms_equals_the_local_one(user: &User<'_>) {
    // Larger than one part of an upload.
    let rows: String = (0..100_000)
        .map(|number| format!("{number},\"some text\nin two lines, with {number} in it\"\n"))
        .collect();
    user.write("table.csv", format!("id,text\n{rows}"));
    user.write("steps.py", FUNCTIONS);
    for (name, options, texts) in STEPS {
        let local = ok(user.run(&format!("run {name} {options}"), texts).await);
        assert!(
            ok(run_with_kill(user, name, options, texts).await) == local,
            "{name}"
        );
    }
    let table = async |options: &str| {
        let rows = ok(user
            .run(&format!("result call.2 --table csv{options}"), &[])
            .await);
        let cells = rows.lines().map(|row| {
            row.split(',')
                .enumerate()
                .filter(|(at, _)| ![5, 6].contains(at))
        });
        cells
            .flatten()
            .map(|(_, cell)| cell.to_owned())
            .collect::<Vec<_>>()
    };
    assert_eq!(table("").await, table(" --local").await);
    let page = user
        .read_page(&format!(
            "/tasks/{}",
            task_model::RunName::translate("call.2")
        ))
        .await;
    assert_says(&page, "pieces?sort=crc");

    let exits =
        "while read x; do sleep 0.02; case $x in *\\\"77\\\"*b*) exit 7;; esac; echo $x; done";
    let options = "--range 1..100 --grid kind=a,b --persistent";
    assert_eq!(
        user.run(&format!("run warm {options} --shell"), &[exits])
            .await
            .code,
        1
    );
    let ran = run_with_kill(user, "warm", options, &["--shell", exits]).await;
    assert_says(&ran.err, "failed: 77, b: ");
    let local = user.run("result warm --local", &[]).await.out;
    assert_eq!(
        (
            local.lines().count(),
            user.run("result warm", &[]).await.out
        ),
        (199, local)
    );

    let refused = user
        .run(
            &format!("run next --from warm --image {PYTHON_IMAGE} -- cat"),
            &[],
        )
        .await;
    assert_says(&refused.err, "the run `warm` is incomplete");
    for name in ["cut_1", "call.2", "batch", "warm"] {
        user.delete(name).await;
    }
}

pub async fn a_piece_is_followed_and_outputs_are_streamed_at_a_rate(user: &User<'_>) {
    let text = "echo begun{}; if [ {} = 2 ]; then echo waiting >&2; sleep $((900 + 97)); fi; echo ended{}; exit 1";
    let words = format!(
        "run live --range 1..8 --image {BUSYBOX_IMAGE} --workers 2 --stream --rate 1/s --ok-exit 1"
    );
    let run = user.start(&words, &["--shell", text]);
    let node = &user.installation.node;
    let piece = await_some("the piece runs", || node.find_processes("sleep 997").pop()).await;
    let began = Instant::now();
    let follower = user.start("logs live --piece 2 -f", &[]);
    await_some("its log is printed", || {
        (follower.read("out") == "waiting\nbegun2\n").then_some(())
    })
    .await;
    await_some("the first output is printed", || {
        (run.read("out") == "begun1\nended1\n").then_some(())
    })
    .await;
    user.await_done_pieces("live", 7).await;
    assert!(
        began.elapsed().as_secs() >= 3,
        "six pieces began within {:?}",
        began.elapsed()
    );
    assert_says(&ok(user.run("status live", &[]).await), " s: waiting");

    node.kill_process(piece.pid);
    assert_eq!(
        ok(run.finish().await),
        (1..=8)
            .map(|number| format!("begun{number}\nended{number}\n"))
            .collect::<String>()
    );
    assert_says(&ok(follower.finish().await), "ended2\n");
    user.delete("live").await;
}
