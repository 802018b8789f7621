//! Votes and tasks that keep arriving during another check, and the proof that none of them was lost.

use std::time::Duration;

use futures::future::join_all;
use serde_json::{Value, json};
use tokio_util::sync::CancellationToken;

use crate::user::{User, await_ok};

/// Number of voters, each with one request at a time.
const VOTERS: usize = 8;
/// Pause of a voter between two votes.
const VOTE_PAUSE: Duration = Duration::from_millis(40);
/// Pause between two tasks. The tenant's quota has room for 250 of them.
const TASK_PAUSE: Duration = Duration::from_secs(3);

/// Casts ballots with these ids, and repeats the request until Marea accepts it, as clients have to.
pub async fn cast(user: &User, ids: impl Iterator<Item = String>) {
    let ballots: Vec<_> = ids
        .map(|id| json!({"id": id, "name": "Luna", "album": "Mar", "year": 1990, "rank": 3}))
        .collect();
    let url = format!("{}/votes/bands", user.login().url);
    let body = json!(ballots).to_string();

    await_ok("a vote is accepted", async || {
        let request = user
            .http
            .post(&url)
            .header("content-type", "application/json")
            .body(body.clone());
        let response = request.send().await.map_err(|e| format!("{e:?}"))?;
        let status = response.status();
        let text = response.text().await.unwrap_or_default();
        assert!(
            !status.is_client_error() || status == 429,
            "{status} {text}"
        );
        (status == 202).then_some(()).ok_or(text)
    })
    .await;
}

/// Returns the number of counted ballots, once the audit accounts for all of them and the standings agree.
pub async fn count_ballots(user: &User, contest: &str) -> u64 {
    await_ok("all ballots are counted", async || {
        let audit = user.ask_marea(&format!("contest audit {contest}")).await?;
        let standings = user
            .ask_marea(&format!("contest standings {contest}"))
            .await?;
        let is_complete = audit["in_flight"]["at_most"] == 0 || audit["settled"] == true;
        if !is_complete || audit["counted"] != standings["totals"]["counted"] {
            return Err(format!("{audit}\n{}", standings["totals"]));
        }
        assert!(
            audit["lost"] == 0 && audit["dead"] == 0 && audit["conflicting"] == 0,
            "{audit}"
        );
        Ok(audit["counted"].as_u64().expect("a number"))
    })
    .await
}

/// Votes until the end, and returns the number of votes.
async fn vote_until(user: &User, prefix: String, end: &CancellationToken) -> u64 {
    let mut votes = 0;
    while !end.is_cancelled() {
        cast(user, [format!("{prefix}-{votes}")].into_iter()).await;
        votes += 1;
        tokio::time::sleep(VOTE_PAUSE).await;
    }
    votes
}

/// Submits tasks until the end, without waiting for them. Returns their names.
async fn submit_until(user: &User, prefix: &str, end: &CancellationToken) -> Vec<String> {
    let mut names = vec![];
    while !end.is_cancelled() {
        let name = format!("{prefix}-{}", names.len());
        let object = json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": name}, "data": {"of": name}});
        user.write(&format!("{name}.yaml"), &object.to_string());
        await_ok("a task is accepted", async || {
            let ran = user
                .marea(&format!("apply -f {name}.yaml --name {name} --no-check"))
                .await;
            (ran.code == Some(0)).then_some(()).ok_or(ran.err)
        })
        .await;
        names.push(name);
        tokio::time::sleep(TASK_PAUSE).await;
    }
    names
}

/// Runs a check while votes and tasks arrive. Then checks that each accepted vote counts once, and each task is done.
pub async fn run_under_load(user: &User, name: &str, check: impl Future<Output = ()>) {
    run_under_load_from(user, count_ballots(user, "bands").await, name, check).await;
}

/// Does the same for a contest that has accepted this many votes before, but may not have counted them.
pub async fn run_under_load_from(
    user: &User,
    before: u64,
    name: &str,
    check: impl Future<Output = ()>,
) {
    let end = CancellationToken::new();
    let checking = async {
        Box::pin(check).await;
        end.cancel();
    };
    let voters =
        join_all((0..VOTERS).map(|voter| vote_until(user, format!("{name}-{voter}"), &end)));
    let ((), votes, tasks) =
        tokio::join!(checking, voters, Box::pin(submit_until(user, name, &end)));

    let votes: u64 = votes.iter().sum();
    assert_eq!(count_ballots(user, "bands").await - before, votes);

    for task in &tasks {
        await_ok(&format!("{task} is DONE"), async || {
            let state = read_state(user, task).await;
            assert_ne!(
                state,
                "FAILED",
                "{}",
                user.marea(&format!("status {task}")).await.out
            );
            (state == "DONE").then_some(()).ok_or(state.to_string())
        })
        .await;
    }

    let values = format!(
        "--namespace demo get configmaps {} -o jsonpath={{..data.of}}",
        tasks.join(" ")
    );
    assert_eq!(user.kubectl(&values).await, tasks.join(" "));
    println!("{votes} votes counted once, {} tasks done", tasks.len());
}

/// Returns the state of a task.
pub async fn read_state(user: &User, task: &str) -> Value {
    await_ok("the status", async || {
        user.ask_marea(&format!("status {task}")).await
    })
    .await["state"]
        .clone()
}
