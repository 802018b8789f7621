//! Good and bad revisions of the sample `shop` lose no request, although Marea is killed at random.

use std::time::{Duration, Instant};

use task_model::{Revision, State, TaskStatus, trial::COPY_LABEL};
use testkit::{NodeInstallation, in_own_network, until};
use tokio_util::sync::CancellationToken;

use super::{PATIENCE, User, assert_says, await_some};
use crate::program::ok;

const SAMPLE: &str = include_str!("../../../../../docs/samples/shop.yaml");
/// Time between requests, for 20 per second.
const REQUEST_INTERVAL: Duration = Duration::from_millis(50);
/// Time after which a request has failed. Other tests share the two cores.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
/// Maximum number of kills per revision, so that each ends in time.
const MAX_KILLS: u32 = 10;

#[test]
#[ignore = "long"]
fn a_canary_loses_no_request_despite_bad_revisions_and_kills() {
    in_own_network(async || {
        let installation = NodeInstallation::start().await?;
        release_under_load(&User::new(&installation), SAMPLE).await;
        Some(())
    });
}

#[test]
#[ignore = "long"]
fn blue_green_loses_no_request_despite_bad_revisions_and_kills() {
    in_own_network(async || {
        let installation = NodeInstallation::start().await?;
        let manifests = replace_text(
            SAMPLE,
            "canary\n    marea.dev/canary-for: 20s",
            "blue-green",
        );
        release_under_load(&User::new(&installation), &manifests).await;
        Some(())
    });
}

async fn release_under_load(user: &User<'_>, first: &str) {
    user.write("shop.yaml", first);
    ok(user.run("apply -f shop.yaml --name shop --wait", &[]).await);
    // The test shares the node's network, so kube-proxy chooses the pod.
    let url = format!(
        "http://{}/",
        user.kubectl("get service shop --output jsonpath={.spec.clusterIP}")
    );
    until("the shop answers", PATIENCE, || {
        fetch_page(testkit::http().get(&url))
    })
    .await
    .expect("in time");
    let stop = CancellationToken::new();
    let began = Instant::now();
    let client = tokio::spawn(send_requests(url, stop.clone()));
    Box::pin(release_good_and_bad_revisions(user, first)).await;
    let seconds = usize::try_from(began.elapsed().as_secs()).expect("a few minutes");
    stop.cancel();

    let answers = client.await.expect("the client does not panic");
    let failures: Vec<_> = answers
        .iter()
        .filter_map(|answer| answer.as_ref().err())
        .collect();
    assert!(
        failures.is_empty(),
        "{} of {} requests failed: {failures:#?}",
        failures.len(),
        answers.len()
    );
    assert!(
        answers.len() >= 19 * seconds,
        "only {} requests in {seconds} s",
        answers.len()
    );
    println!("{} requests in {seconds} s, and none failed", answers.len());
    let count = |start: &str| {
        answers
            .iter()
            .flatten()
            .filter(|page| page.starts_with(start))
            .count()
    };
    assert!(
        count("version 2 in USD from shop-trial-") > 0,
        "the copy served no request"
    );
    assert_eq!(
        count("version 1 in EUR") + count("version 2 in USD"),
        answers.len(),
        "a pod had the wrong settings"
    );
    for page in answers.iter().flatten().rev().take(100) {
        assert!(
            page.starts_with("version 2") && !page.contains("shop-trial-"),
            "at the end: {page}"
        );
    }
}

async fn release_good_and_bad_revisions(user: &User<'_>, first: &str) {
    let good = replace_text(first, r#"value: "1""#, r#"value: "2""#);
    let good = replace_text(&good, "CURRENCY: EUR", "CURRENCY: USD");
    let status = apply_with_kills(user, &good, 2, "4m").await;
    assert_eq!(status.state, State::Done, "{status:#?}");
    assert_no_copy(user).await;

    // No manifest contains a cause, so it can only come from a log. Crashing pods fail at the deadline.
    let bad = [
        (
            3,
            replace_text(&good, r#"value: "200""#, r#"value: "500""#),
            "4m",
            "500 Shop",
        ),
        (
            4,
            replace_text(&good, "CURRENCY: USD", "CURRENCY: GOLD"),
            "60s",
            "unknown currency GOLD",
        ),
    ];
    for (revision, manifests, deadline, cause) in bad {
        let status = apply_with_kills(user, &manifests, revision, deadline).await;
        assert_eq!(status.state, State::Failed, "{status:#?}");
        assert_no_copy(user).await;
        let shown = ok(user.run("status shop", &[]).await);
        assert_says(&shown, cause);
        assert_says(&shown, "reverted to revision 2");
        assert_eq!(
            user.kubectl("get configmap shop --output jsonpath={.data.CURRENCY}"),
            "USD"
        );
    }
}

/// Applies a revision, and kills `marea up`, which contains `cluster-applier`, until it has ended. Returns the status.
async fn apply_with_kills(
    user: &User<'_>,
    manifests: &str,
    revision: Revision,
    deadline: &str,
) -> TaskStatus {
    user.write("shop.yaml", manifests);
    ok(user
        .run(
            "apply -f shop.yaml --name shop --ready-deadline",
            &[deadline],
        )
        .await);
    let read_ending = || async {
        tokio::time::sleep(Duration::from_millis(250)).await;
        let text = user.read_page("/status/shop").await;
        let status = serde_json::from_str::<TaskStatus>(&text).ok();
        status
            .filter(|status| status.desired_revision == revision && status.state.is_final())
            .ok_or(text)
    };
    for kills in 0..MAX_KILLS {
        // No trial ends before the first pause does.
        let max_pause: u64 = if kills == 0 { 3_000 } else { 15_000 };
        tokio::time::sleep(Duration::from_millis(rand::random_range(500..max_pause))).await;
        if let Ok(status) = read_ending().await {
            assert!(
                kills > 0,
                "revision {revision} ended before the first kill: {status:#?}"
            );
            return status;
        }
        eprintln!(
            "{}: killing Marea during revision {revision}",
            jiff::Timestamp::now()
        );
        user.installation.marea.kill();
        user.installation.marea.restart();
        user.installation.await_ready().await;
    }
    until("the revision has ended", PATIENCE, read_ending)
        .await
        .expect("in time")
}

async fn assert_no_copy(user: &User<'_>) {
    let list = |kinds: &str| {
        user.kubectl(&format!(
            "get {kinds} --selector {COPY_LABEL} --output name"
        ))
    };
    assert_eq!(
        list("deployments,services,configmaps,secrets,networkpolicies"),
        ""
    );
    await_some("the pods of the copy are gone", || {
        list("replicasets,pods").is_empty().then_some(())
    })
    .await;
}

/// Sends requests at a fixed rate, without retries, and returns the answers in order. The server closes each connection.
pub(super) async fn send_requests(
    url: String,
    stop: CancellationToken,
) -> Vec<Result<String, String>> {
    let http = testkit::http();
    let mut ticks = tokio::time::interval(REQUEST_INTERVAL);
    let mut requests = vec![];
    while !stop.is_cancelled() {
        ticks.tick().await;
        requests.push(tokio::spawn(fetch_page(http.get(&url))));
    }
    futures::future::try_join_all(requests)
        .await
        .expect("no request panics")
}

pub(super) async fn fetch_page(request: reqwest::RequestBuilder) -> Result<String, String> {
    let sent = jiff::Timestamp::now();
    let page = async {
        request
            .timeout(REQUEST_TIMEOUT)
            .send()
            .await?
            .error_for_status()?
            .text()
            .await
    };
    page.await.map_err(|error| format!("{sent}: {error:?}"))
}

#[track_caller]
fn replace_text(manifests: &str, old: &str, new: &str) -> String {
    assert_says(manifests, old);
    manifests.replace(old, new)
}
