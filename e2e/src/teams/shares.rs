//! Checks how the runs of two teams share the cluster. The checks build on each other: `alpha` has the run `long`
//! throughout.

use std::{
    collections::BTreeSet,
    time::{Duration, Instant},
};

use serde_json::{Value, json};

use super::{CAPACITY, Person};
use crate::user::{assert_says, await_ok, run};

/// Number of pieces of `long`, which must outlast the competition, also on a busy machine.
const LONG_PIECES: u32 = 88;
/// Time in which a short run must end on a full cluster.
const SHORT_RUN_TIME: Duration = Duration::from_mins(1);
/// Time in which a run must reach its share. On two cores, that takes half a minute.
const TURN_TIME: Duration = Duration::from_mins(2);
/// Time for which the shares are observed. It is longer than a piece.
const OBSERVED_TIME: Duration = Duration::from_secs(25);
/// Workers that the weights 1 and 3 give to `alpha` and `beta`.
const SHARES: [usize; 2] = [CAPACITY / 4, CAPACITY * 3 / 4];

impl Person<'_> {
    /// Starts a run that wants more workers than the cluster has. Its pieces take 20 s, and have no retry.
    pub(super) async fn start_run(&self, name: &str, pieces: u32, priority: &str) {
        let workers = CAPACITY + 2;
        let options =
            format!("--range 1..{pieces} --workers {workers} --priority {priority} --retries 0");
        let mut command = self.command(&format!(
            "run {name} {options} --image busybox:1 --detach --shell"
        ));
        command.arg("sleep 20; expr {} '*' {}");
        run(command).await.expect_success();
    }

    /// Returns the names of a run's workers that run, and have not been asked to end.
    pub(super) async fn list_workers(&self, name: &str) -> BTreeSet<String> {
        let filter = format!(
            "--selector app.kubernetes.io/name={name}-worker --field-selector status.phase=Running"
        );
        let columns = "custom-columns=:.metadata.name,:.metadata.deletionTimestamp";
        let listed = self
            .kubectl(&format!("get pods {filter} --no-headers -o {columns}"))
            .await;
        listed
            .lines()
            .filter_map(|line| line.strip_suffix("<none>"))
            .map(|name| name.trim().to_owned())
            .collect()
    }

    pub(super) async fn await_workers(&self, name: &str, count: usize) {
        let began = Instant::now();
        await_ok(&format!("{name} has {count} workers"), async || {
            let workers = self.list_workers(name).await;
            assert!(
                began.elapsed() < TURN_TIME,
                "expected {count} workers of {name}, not {workers:?}"
            );
            if workers.len() == count {
                Ok(())
            } else {
                Err(format!("{workers:?}"))
            }
        })
        .await;
        println!(
            "{name} has {count} workers after {} s",
            began.elapsed().as_secs()
        );
    }
}

fn list_squares(count: u32) -> String {
    (1..=count)
        .map(|number| (number * number).to_string() + "\n")
        .collect()
}

pub(super) async fn check_short_run(alpha: &Person<'_>, beta: &Person<'_>) {
    alpha.start_run("long", LONG_PIECES, "normal").await;
    alpha.await_workers("long", CAPACITY).await;
    let before = alpha.list_workers("long").await;

    let began = Instant::now();
    let printed = beta
        .marea("run short --range 1..3 --image busybox:1 --timeout 3m -- expr {} * {}")
        .await;
    let time = began.elapsed();
    println!("the short run took {} s", time.as_secs());
    assert_eq!(printed.expect_success(), list_squares(3));
    assert!(time < SHORT_RUN_TIME, "the short run took {time:?}");
    assert!(
        !before.is_subset(&alpha.list_workers("long").await),
        "no worker of alpha was preempted"
    );
    alpha.await_workers("long", CAPACITY).await;
}

/// The run of `beta` has a low priority, which must not lower its share.
pub(super) async fn check_weights(alpha: &Person<'_>, beta: &Person<'_>) {
    beta.start_run("rival", 1_000, "low").await;
    beta.await_workers("rival", SHARES[1]).await;

    let began = Instant::now();
    await_ok("the shares were observed", async || {
        let counts = [
            alpha.list_workers("long").await.len(),
            beta.list_workers("rival").await.len(),
        ];
        let is_fair = counts
            .iter()
            .zip(SHARES)
            .all(|(count, share)| count.abs_diff(share) <= 1);
        assert!(is_fair, "expected {SHARES:?} workers, not {counts:?}");

        if began.elapsed() > OBSERVED_TIME {
            Ok(())
        } else {
            Err(format!("{counts:?}"))
        }
    })
    .await;
}

pub(super) async fn check_priority(alpha: &Person<'_>, beta: &Person<'_>) {
    let rivals = beta.list_workers("rival").await;
    alpha.start_run("urgent", 1_000, "high").await;
    alpha.await_workers("urgent", SHARES[0]).await;
    alpha.await_workers("long", 0).await;
    assert_eq!(
        beta.list_workers("rival").await,
        rivals,
        "a high priority has displaced another team"
    );
}

/// Returns the tasks that `marea queue` shows to somebody.
async fn read_queue(person: &Person<'_>) -> Vec<Value> {
    let queue = person.ask_marea("queue").await;
    let tasks = queue["tasks"]
        .as_array()
        .unwrap_or_else(|| panic!("no tasks in {queue}"));
    tasks
        .iter()
        .map(|task| {
            json!([
                task["tenant"],
                task["name"],
                task["priority"],
                task["running"],
                task["before"]
            ])
        })
        .collect()
}

pub(super) async fn check_queue(alpha: &Person<'_>, beta: &Person<'_>) {
    let all = [
        json!(["alpha", "urgent", "high", SHARES[0], 0]),
        json!(["alpha", "long", "normal", 0, 1]),
        json!(["beta", "rival", "low", SHARES[1], 0]),
    ];
    let administrator = Person::administrator(alpha.user);
    await_ok("the administrator sees all runs", async || {
        let queue = read_queue(&administrator).await;
        if queue == all {
            Ok(())
        } else {
            Err(format!("{queue:?}"))
        }
    })
    .await;
    assert_eq!(read_queue(alpha).await, all[..2]);
    assert_eq!(read_queue(beta).await, all[2..]);
    println!("{}", administrator.marea("queue").await.expect_success());

    let status = alpha.marea("status long").await.expect_success();
    println!("{status}");
    assert_says(
        &status,
        "the tenant's share of the cluster; 1 task of the tenant is before it",
    );
}

pub(super) async fn end_competition(alpha: &Person<'_>, beta: &Person<'_>) {
    let (urgent, rival) = tokio::join!(
        alpha.marea("delete urgent --wait"),
        beta.marea("delete rival --wait")
    );
    urgent.expect_success();
    rival.expect_success();
    alpha.await_workers("long", CAPACITY).await;
}

/// The run has no retries, so a preemption that cost one would have failed its piece.
pub(super) async fn check_long_result(alpha: &Person<'_>) {
    let status = await_ok("the run has ended", async || {
        let ran = alpha.marea("status long --output json").await;
        let status: Value = serde_json::from_str(&ran.out).map_err(|_| ran.err)?;
        if status["state"] == "DONE" || status["state"] == "FAILED" {
            Ok(status)
        } else {
            Err(ran.out)
        }
    })
    .await;
    assert_eq!(status["state"], "DONE", "{status}");
    assert_eq!(
        alpha.marea("result long").await.expect_success(),
        list_squares(LONG_PIECES)
    );
}
