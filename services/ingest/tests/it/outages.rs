//! Object storage fails while ballots are cast.

use std::time::{Duration, Instant};

use blobs::object::{ObjectBlobs, Options};
use bootstrap::Secret;
use contests::{gate::GateStep, samples};
use ingest::proto::{CastRequest, ingest_client::IngestClient};
use jiff::Timestamp;
use serde_json::{Value, json};
use task_model::{Tenant, access::Scope};
use task_records::Records;
use tempfile::TempDir;
use testkit::{RabbitMq, S3, Service, until};
use tonic::transport::Channel;

use crate::{
    grpc::{ballot, request},
    harness::{TIMEOUT, code, vote},
    stalls::{has_just_stalled, unwrap_in_time, watch_stalls},
};

/// Duration of the outage, in seconds: longer than any cached record is used without being read again.
const OUTAGE_SECONDS: f64 = 15.0;
/// Time after which a process may no longer use its gates without reading them again.
const MAX_GATES_AGE: Duration = Duration::from_secs(3);
/// Maximum response time of a vote, even on a busy machine, because no vote waits for a store.
const MAX_RESPONSE_TIME: Duration = Duration::from_secs(3);

/// An ingest with its own object storage and without Redis.
struct Deployment {
    s3: S3,
    records: Records,
    variables: Vec<(&'static str, String)>,
    admin: Secret,
    _contests: TempDir,
}

impl Deployment {
    async fn start(name: &str) -> Option<Self> {
        Self::start_with(RabbitMq::shared().await?, name).await
    }

    async fn start_with(broker: &RabbitMq, name: &str) -> Option<Self> {
        let s3 = S3::start().await?;
        let contests = tempfile::tempdir().unwrap();
        let mine = samples::BANDS.replace("name: bands", "name: mine");
        std::fs::write(
            contests.path().join("mine.yaml"),
            format!("{mine}\naccess: {{tokens: true}}\n"),
        )
        .unwrap();
        let bucket = s3.create_bucket("records");
        let options = [
            ("aws_endpoint", s3.url()),
            ("aws_region", s3.region()),
            ("aws_access_key_id", s3.key()),
            ("aws_secret_access_key", s3.secret()),
            ("aws_allow_http", "true"),
        ];
        let (_, admin) = bootstrap::issue_token("root".parse().unwrap(), [], None, String::new());
        let variables = vec![
            ("MAREA_AMQP", broker.create_vhost(name).await),
            // Nothing listens there. Ingest accepts this setting and does not use it.
            ("MAREA_REDIS", "redis://127.0.0.1:1".to_owned()),
            ("MAREA_BLOBS", bucket.clone()),
            (
                "MAREA_BLOBS_OPTIONS",
                options
                    .map(|(key, value)| format!("{key}={value}"))
                    .join(","),
            ),
            ("MAREA_ADMIN_TOKEN", admin.expose().to_owned()),
            ("MAREA_CONTESTS", contests.path().display().to_string()),
            ("MAREA_SAMPLES", "true".to_owned()),
            ("MAREA_DRAW_KEY", "key".to_owned()),
            ("MAREA_VOTES_QUEUES", "1".to_owned()),
            ("MAREA_OTHER_QUEUES", "1".to_owned()),
        ];
        let settings = options
            .map(|(key, value)| (key.to_owned(), value.to_owned()))
            .into();
        let blobs = ObjectBlobs::open(
            &bucket,
            &Options {
                settings,
                ..Options::default()
            },
        )
        .unwrap();
        let records = Records::new(std::sync::Arc::new(blobs));
        records
            .access()
            .put_tenant(&Tenant {
                name: "acme".parse().unwrap(),
                ..Tenant::local()
            })
            .await
            .unwrap();
        Some(Self {
            s3,
            records,
            variables,
            admin,
            _contests: contests,
        })
    }

    fn start_ingest(&self) -> Service {
        let variables: Vec<_> = self
            .variables
            .iter()
            .map(|(name, value)| (*name, value.as_str()))
            .collect();
        Service::start_unready("ingest", &variables)
    }

    /// Creates a token that may cast ballots; returns its id and secret.
    async fn create_token(&self) -> (String, Secret) {
        let (token, secret) = bootstrap::issue_token(
            "acme".parse().unwrap(),
            [Scope::Ballots],
            None,
            String::new(),
        );
        self.records.access().put_token(&token).await.unwrap();
        (token.id, secret)
    }
}

async fn send_request(request: reqwest::RequestBuilder) -> (u16, Value) {
    let answer = request.send().await.unwrap();
    (
        answer.status().as_u16(),
        answer.json().await.unwrap_or_default(),
    )
}

/// Casts a vote and returns its status, which must be among `allowed` unless that is empty.
async fn cast(ingest: &Service, token: &Secret, allowed: &[u16]) -> u16 {
    let began = Instant::now();
    let post = testkit::http()
        .post(format!("{}/votes/mine", ingest.url()))
        .json(&vote("x"));
    let (status, body) = send_request(post.bearer_auth(token.expose())).await;
    if allowed == [202] && code(&body) == "outcome-unknown" {
        panic!("{}{body}", testkit::TIMED_OUT);
    }
    assert!(
        allowed.is_empty() || allowed.contains(&status),
        "{status} instead of {allowed:?}: {body}"
    );
    testkit::assert_in_time("a vote", began.elapsed(), MAX_RESPONSE_TIME);
    status
}

async fn cast_by_grpc(ingest: &Service, token: &Secret) {
    let channel = Channel::from_shared(ingest.url().to_owned())
        .unwrap()
        .connect()
        .await
        .unwrap();
    let mut client = IngestClient::new(channel);
    let ballots = CastRequest {
        contest: "mine".to_owned(),
        ..request(vec![ballot("x", 5)])
    };
    let mut ballots = tonic::Request::new(ballots);
    ballots.metadata_mut().insert(
        "authorization",
        format!("Bearer {}", token.expose()).parse().unwrap(),
    );
    assert_eq!(
        unwrap_in_time(client.cast(ballots).await)
            .into_inner()
            .accepted,
        1
    );
}

/// Casts votes until the response has this status.
async fn wait_for_status(ingest: &Service, token: &Secret, status: u16) {
    watch_stalls();
    let has_status = async || match cast(ingest, token, &[]).await {
        found if found == status => Ok(()),
        // A process that was paused refuses ballots until it has read the gates again.
        503 if has_just_stalled() => {
            panic!("{}a vote was refused after a stall", testkit::TIMED_OUT)
        }
        found => Err(format!("still {found}")),
    };
    until(&format!("votes get status {status}"), TIMEOUT, has_status)
        .await
        .unwrap();
}

async fn set_open(deployment: &Deployment, ingest: &Service, open: bool) -> (u16, Value) {
    let put = testkit::http()
        .put(format!("{}/contests/mine/gate", ingest.url()))
        .json(&json!({ "open": open }));
    send_request(put.bearer_auth(deployment.admin.expose())).await
}

async fn read_readiness(ingest: &Service) -> (u16, Value) {
    send_request(testkit::http().get(format!("{}/readyz", ingest.url()))).await
}

/// Reads the age of the gates from the metrics, in seconds.
async fn read_gates_age(ingest: &Service) -> f64 {
    let metrics = testkit::http()
        .get(format!("{}/metrics", ingest.url()))
        .send()
        .await
        .unwrap()
        .text()
        .await
        .unwrap();
    let line = metrics
        .lines()
        .find_map(|line| line.strip_prefix("ingest_gates_age_seconds "))
        .unwrap();
    line.parse().unwrap()
}

/// Object storage fails under a running ingest and recovers.
async fn check_votes_in_outage(name: &str, stop: fn(&S3), restart: impl AsyncFnOnce(&S3)) {
    let Some(deployment) = Deployment::start(name).await else {
        return;
    };
    let ingest = deployment.start_ingest();
    ingest.await_ready().await;
    let (first, second) = (
        deployment.create_token().await,
        deployment.create_token().await,
    );
    let ((known_id, known), (_, unused)) = (
        deployment.create_token().await,
        deployment.create_token().await,
    );
    for token in [&first.1, &second.1, &known] {
        wait_for_status(&ingest, token, 202).await;
    }
    // The first token may be refused before the process has read all others. It has when the second one is refused.
    for (id, token) in [&first, &second] {
        deployment.records.access().delete_token(id).await.unwrap();
        wait_for_status(&ingest, token, 401).await;
    }
    let (_, revoked) = first;

    stop(&deployment.s3);
    let has_lasted = async || {
        for token in [&known, &unused] {
            wait_for_status(&ingest, token, 202).await;
        }
        let age = read_gates_age(&ingest).await;
        if age > OUTAGE_SECONDS {
            Ok(())
        } else {
            Err(format!("{age} s"))
        }
    };
    until("the outage lasts long enough", TIMEOUT, has_lasted)
        .await
        .unwrap();
    cast_by_grpc(&ingest, &known).await;
    cast(&ingest, &revoked, &[401]).await;
    let (status, ready) = read_readiness(&ingest).await;
    assert!(
        status == 200 && ready["ready"] == true && ready["not_ready"]["records"].is_string(),
        "{ready}"
    );
    let (status, refusal) = set_open(&deployment, &ingest, false).await;
    assert_eq!((status, code(&refusal)), (503, "unavailable"), "{refusal}");
    assert!(
        refusal["detail"]
            .as_str()
            .unwrap()
            .contains("was not changed"),
        "{refusal}"
    );
    cast(&ingest, &known, &[202]).await;

    // A process that starts during the outage knows no contests.
    let fresh = deployment.start_ingest();
    let read_ready = async || match testkit::http()
        .get(format!("{}/readyz", fresh.url()))
        .send()
        .await
    {
        Ok(answer) => Ok((
            answer.status().as_u16(),
            answer.json::<Value>().await.unwrap(),
        )),
        Err(error) => Err(error),
    };
    let (status, ready) = until("the new process answers", TIMEOUT, read_ready)
        .await
        .unwrap();
    assert!(
        status == 503 && ready["not_ready"]["contests"].is_string(),
        "{ready}"
    );

    restart(&deployment.s3).await;
    fresh.await_ready().await;
    cast(&fresh, &unused, &[202]).await;
    deployment
        .records
        .access()
        .delete_token(&known_id)
        .await
        .unwrap();
    wait_for_status(&ingest, &known, 401).await;
    assert_eq!(set_open(&deployment, &ingest, false).await.0, 200);
    for process in [&ingest, &fresh] {
        cast(process, &unused, &[409]).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "servers"]
async fn votes_are_accepted_while_object_storage_is_paused() {
    check_votes_in_outage("ingest-silent-store", S3::pause, async |s3| s3.resume()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "servers"]
async fn votes_are_accepted_while_object_storage_is_down() {
    check_votes_in_outage("ingest-stopped-store", S3::kill, S3::restart).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "servers"]
async fn a_process_paused_during_the_close_accepts_no_late_ballots_although_object_storage_is_down()
{
    let Some(deployment) = Deployment::start("ingest-paused-before-outage").await else {
        return;
    };
    let ingest = deployment.start_ingest();
    ingest.await_ready().await;
    let (_, token) = deployment.create_token().await;
    wait_for_status(&ingest, &token, 202).await;

    ingest.process().pause();
    let now = Timestamp::now();
    let close = GateStep {
        open: false,
        at: now,
    };
    contest_records::ContestRecords::new(deployment.records.blobs())
        .change_gate("mine", |gate| gate.add_command(close, now))
        .await
        .unwrap();
    deployment.s3.kill();
    tokio::time::sleep(MAX_GATES_AGE).await;
    ingest.process().resume();
    // Enough time for several failed attempts to read the gates.
    let resumed = Instant::now();
    while resumed.elapsed() < 2 * MAX_GATES_AGE {
        cast(&ingest, &token, &[503]).await;
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    // Kubernetes then sends the ballots to other processes.
    let (status, ready) = read_readiness(&ingest).await;
    assert!(
        status == 503 && ready["not_ready"]["contests"].is_string(),
        "{ready}"
    );

    deployment.s3.restart().await;
    let is_closed = async || match cast(&ingest, &token, &[409, 503]).await {
        409 => Ok(()),
        _ => Err("the gates are not read yet"),
    };
    until(
        "the process knows that the contest is closed",
        TIMEOUT,
        is_closed,
    )
    .await
    .unwrap();
    ingest.await_ready().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "servers"]
async fn a_process_that_could_not_warn_of_its_old_gates_accepts_nothing_until_it_has_read_them() {
    let Some(broker) = RabbitMq::start(1).await else {
        return;
    };
    let Some(deployment) = Deployment::start_with(&broker, "ingest-cut-off").await else {
        return;
    };
    let ingest = deployment.start_ingest();
    ingest.await_ready().await;
    let (_, token) = deployment.create_token().await;
    wait_for_status(&ingest, &token, 202).await;

    // Meanwhile, other processes could close the contest and call it final.
    broker.pause(0);
    deployment.s3.kill();
    tokio::time::sleep(2 * MAX_GATES_AGE).await;
    broker.resume(0);

    let resumed = Instant::now();
    while resumed.elapsed() < 2 * MAX_GATES_AGE {
        cast(&ingest, &token, &[503]).await;
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    let (status, ready) = read_readiness(&ingest).await;
    assert!(
        status == 503 && ready["not_ready"]["contests"].is_string(),
        "{ready}"
    );

    deployment.s3.restart().await;
    ingest.await_ready().await;
    wait_for_status(&ingest, &token, 202).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "servers"]
async fn a_damaged_command_for_one_contest_does_not_stop_the_others_after_a_pause() {
    let Some(deployment) = Deployment::start("ingest-damaged-gate").await else {
        return;
    };
    let ingest = deployment.start_ingest();
    ingest.await_ready().await;
    let (_, token) = deployment.create_token().await;
    let damaged = deployment
        .records
        .blobs()
        .create("_contests/bands/gates/000001", "{".into())
        .await;
    assert!(damaged.unwrap());
    // The notices of any write make the process read the gate.
    contest_records::ContestRecords::new(deployment.records.blobs())
        .restore_contest("bands")
        .await
        .unwrap();
    ingest.process().pause();
    tokio::time::sleep(MAX_GATES_AGE).await;
    ingest.process().resume();
    wait_for_status(&ingest, &token, 202).await;
}
