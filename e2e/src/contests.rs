//! Checks of votes, and of the autoscaler that follows their queues.

use std::time::{Duration, Instant};

use serde_json::Value;
use testkit::{TIMED_OUT, cache_folder};

use crate::{
    load::{cast, count_ballots},
    user::{PATIENCE, User, assert_says, await_ok, run},
};

const LOCUST_USERS: u64 = 10;
/// Time after which ingest answers with an error if the broker has not confirmed a ballot.
const MAX_ANSWER_MILLIS: f64 = 1_000.0;
/// Ballots per request, and so per message, that fill the queues.
const BATCH_BALLOTS: usize = 200;
/// Number of messages that wait in the queues: enough to stay above the autoscaler's target between two refills.
const WAITING_BATCHES: usize = 1_000;

pub async fn check_locust(user: &User) {
    for (contest, options, batch) in [
        ("bands", "", 1),
        ("bands", "--grpc", 50),
        ("olympics", "", 1),
    ] {
        if let Err(error) = run_locust(user, contest, options, batch).await {
            println!("[e2e] FLAKY, repeated once: {error}");
            run_locust(user, contest, options, batch)
                .await
                .unwrap_or_else(|error| panic!("{error}"));
        }
    }
}

/// Runs Locust, and checks the count. Returns an error if requests failed and ingest missed its deadline.
async fn run_locust(user: &User, contest: &str, options: &str, batch: u64) -> Result<(), String> {
    let before = count_ballots(user, contest).await;
    let url = &user.login().url;
    let load = format!(
        "--users {LOCUST_USERS} --spawn-rate 10 --rate 20 --run-time 5s --stop-timeout 30 --json"
    );
    let mut locust = user.script(
        "loadtest/locust/run",
        &format!("--host {url} --contest {contest} --batch {batch} {options} {load}"),
    );
    let ballots = user
        .marea(&format!("contest generate {contest} --count 1000"))
        .await
        .expect_success();
    user.write("ballots.ndjson", &ballots);
    locust
        .args(["--ballots", "ballots.ndjson"])
        .env("MAREA_CACHE", cache_folder());
    let ran = run(locust).await;

    let report: Value = serde_json::from_str(&ran.out)
        .unwrap_or_else(|_| panic!("no JSON: {}{}", ran.out, ran.err));
    let requests = report[0]["num_requests"]
        .as_u64()
        .unwrap_or_else(|| panic!("no requests: {}", ran.err));
    let failures = report[0]["num_failures"].as_u64().expect("a number");
    let counted = count_ballots(user, contest).await - before;
    // Locust may stop a user who has just sent a request, and then does not report that request.
    let sent = requests - failures..=requests + LOCUST_USERS;
    assert!(
        counted.is_multiple_of(batch) && sent.contains(&(counted / batch)),
        "{counted} ballots: {report}"
    );

    let slowest = report[0]["max_response_time"].as_f64().expect("a number");
    if failures > 0 && slowest >= MAX_ANSWER_MILLIS {
        return Err(format!(
            "{TIMED_OUT}{failures} requests failed, and one took {slowest:.0} ms\n{}",
            ran.err
        ));
    }
    ran.expect_success();
    assert_eq!(failures, 0, "{report}");
    Ok(())
}

/// Creates a contest with the first token, and votes on its page without any.
pub async fn check_audience(user: &User) {
    user.marea("contest create hall --title Song --choice luna --choice sol")
        .await
        .expect_success();

    let read_page = async |path: &str| {
        await_ok(&format!("{path} is public"), async || {
            let response = user
                .http
                .get(format!("{}{path}", user.login().url))
                .send()
                .await;
            let response = response
                .and_then(reqwest::Response::error_for_status)
                .map_err(|e| e.to_string())?;

            let cookie = response
                .headers()
                .get("set-cookie")
                .and_then(|cookie| cookie.to_str().ok());
            let cookie = cookie
                .and_then(|cookie| cookie.split(';').next())
                .unwrap_or_default()
                .to_owned();
            Ok((response.text().await.map_err(|e| e.to_string())?, cookie))
        })
        .await
    };

    assert_says(&read_page("/screen/hall").await.0, "luna");
    let (form, cookie) = read_page("/vote/hall").await;
    let nonce = form
        .split_once("name=\"_n\" value=\"")
        .and_then(|(_, rest)| rest.split('"').next())
        .expect("a form");

    await_ok("the vote is received", async || {
        let vote = user
            .http
            .post(format!("{}/vote/hall", user.login().url))
            .header("cookie", &cookie);
        let vote = vote.header("content-type", "application/x-www-form-urlencoded");
        let response = vote
            .body(format!("_n={nonce}&choice=luna"))
            .send()
            .await
            .map_err(|e| e.to_string())?;
        (response.status() == 202)
            .then_some(())
            .ok_or(response.status().to_string())
    })
    .await;

    await_ok("the vote counts", async || {
        let counted = count_ballots(user, "hall").await;
        (counted == 1)
            .then_some(())
            .ok_or(format!("{counted} votes"))
    })
    .await;
}

/// Casts ballots faster than tally counts them, until the HorizontalPodAutoscaler has added a pod.
pub async fn check_autoscaler(user: &User) {
    // Without a limit, tally keeps up with one sender on a fast processor.
    user.kubectl("set resources deployment tally --limits cpu=300m")
        .await;
    user.kubectl("rollout status deployment/tally --timeout 6m")
        .await;

    let count_pods = async || {
        let ready = user
            .kubectl("get deployment tally -o jsonpath={.status.readyReplicas}")
            .await;
        ready.parse::<u32>().unwrap_or(0)
    };
    assert_eq!(count_pods().await, 1);

    let before = count_ballots(user, "bands").await;
    let began = Instant::now();
    let mut sent = 0;
    while count_pods().await < 2 {
        assert!(
            began.elapsed() < PATIENCE,
            "no pod was added: {}",
            user.kubectl("describe hpa tally").await
        );
        let standings = user
            .ask_marea("contest standings bands")
            .await
            .unwrap_or_default();
        let counted = standings["totals"]["counted"]
            .as_u64()
            .map_or(0, |counted| counted - before) as usize;
        while sent < counted + WAITING_BATCHES * BATCH_BALLOTS {
            cast(
                user,
                (sent..sent + BATCH_BALLOTS).map(|number| format!("queue-{number}")),
            )
            .await;
            sent += BATCH_BALLOTS;
        }
        tokio::time::sleep(Duration::from_secs(1)).await;
    }

    assert_says(
        &user.kubectl("describe hpa tally").await,
        "reason: external metric marea_queue_depth",
    );
    println!(
        "tally has {} pods after {} s",
        count_pods().await,
        began.elapsed().as_secs()
    );
    assert_eq!(count_ballots(user, "bands").await - before, sent as u64);
}
