//! Logs and traces must not contain ballots.

use std::fmt::Write;

use serde_json::json;
use tempfile::TempDir;
use testkit::{Mongo, Otlp, RabbitMq, RedisCluster, Service, until};
use tonic::transport::Channel;

use crate::{grpc::cast_in_time, harness::TIMEOUT, stalls::check_in_time};

const CONTEST: &str = "name: private
title: Private
kind: votes
fields:
  name: {type: string}
tallies:
  names: {by: [name]}
voters: {required: true, max_ballots: 1}
";
/// A choice, a voter and an id that occur nowhere else.
const SECRETS: [&str; 3] = ["Quetzalcoatlus", "Xochiquetzalli", "tlahuizcalpan-7"];

/// Ingest and tally with one contest.
struct Deployment {
    ingest: Service,
    tally: Service,
    _folder: TempDir,
}

/// Starts ingest and tally as deployed, with the most detailed logs.
async fn start_deployment(vhost: &str, otlp: &Otlp) -> Option<Deployment> {
    let (broker, redis) = (RabbitMq::shared().await?, RedisCluster::shared().await?);
    let mongo = Mongo::shared().await?.url(vhost);
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("private.yaml"), CONTEST).unwrap();
    let records = tempfile::tempdir_in(folder.path()).unwrap().keep();
    let (amqp, redis) = (broker.create_vhost(vhost).await, redis.url());
    let (contests, records) = (
        folder.path().display().to_string(),
        format!("file://{}", records.display()),
    );
    let variables = [
        ("MAREA_LOG", "trace"),
        ("MAREA_OTLP", otlp.url()),
        ("MAREA_ACCESS", "local"),
        ("MAREA_AMQP", &amqp),
        ("MAREA_REDIS", &redis),
        ("MAREA_BLOBS", &records),
    ];
    let for_ingest = [
        &variables[..],
        &[
            ("MAREA_CONTESTS", contests.as_str()),
            ("MAREA_DRAW_KEY", "key"),
        ],
    ]
    .concat();
    let for_tally = [&variables[..], &[("MAREA_MONGO", mongo.as_str())]].concat();
    let (ingest, tally) = tokio::join!(
        Service::start("ingest", &for_ingest),
        Service::start("tally", &for_tally)
    );
    Some(Deployment {
        ingest,
        tally,
        _folder: folder,
    })
}

/// Returns a secret as text and in the formats in which libraries print bytes.
fn list_spellings(secret: &str) -> [String; 3] {
    let decimal: Vec<String> = secret.bytes().map(|byte| byte.to_string()).collect();
    let hex = secret.bytes().fold(String::new(), |mut hex, byte| {
        write!(hex, "{byte:02x}").unwrap();
        hex
    });
    [secret.to_owned(), decimal.join(", "), hex]
}

fn assert_private(source: &str, text: &str) {
    for spelling in SECRETS.iter().flat_map(|secret| list_spellings(secret)) {
        if let Some(at) = text.find(&spelling) {
            let line = text[..at].rfind('\n').map_or(0, |end| end + 1);
            panic!(
                "{source} shows `{spelling}`: {}",
                text[line..].chars().take(600).collect::<String>()
            );
        }
    }
}

impl Deployment {
    async fn send(&self, ballot: serde_json::Value) -> reqwest::Response {
        let votes = format!("{}/votes/private", self.ingest.url());
        testkit::http()
            .post(votes)
            .json(&ballot)
            .send()
            .await
            .unwrap()
    }

    /// Returns the status. Ends the test with a time-out if the broker confirmed too late.
    async fn cast(&self, ballot: serde_json::Value) -> u16 {
        let response = self.send(ballot).await;
        let status = response.status().as_u16();
        let body: serde_json::Value = response.json().await.unwrap();
        check_in_time((status, body)).0
    }

    async fn cast_by_grpc(&self, id: String) {
        use ingest::proto::{
            Ballot, CastRequest, Value, ingest_client::IngestClient, value::Value::Text,
        };
        let [name, voter, _] = SECRETS.map(str::to_owned);
        let channel = Channel::from_shared(self.ingest.url().to_owned())
            .unwrap()
            .connect()
            .await
            .unwrap();
        let ballot = Ballot {
            id,
            voter,
            values: vec![Value {
                value: Some(Text(name)),
            }],
        };
        let request = CastRequest {
            contest: "private".to_owned(),
            fields: vec!["name".to_owned()],
            ballots: vec![ballot],
            ..CastRequest::default()
        };
        cast_in_time(&mut IngestClient::new(channel), request).await;
    }

    /// Searches the log by voter and choice until it has this many rows.
    async fn wait_for_rows(&self, expected: usize) {
        let [name, voter, _] = SECRETS;
        let log = format!(
            "{}/contests/private/ballots?voter={voter}&name={name}",
            self.tally.url()
        );
        let has_rows = async || {
            let page: serde_json::Value = testkit::http()
                .get(&log)
                .send()
                .await
                .unwrap()
                .json()
                .await
                .unwrap_or_default();
            let rows = page["ballots"].as_array().map_or(0, Vec::len);
            if rows >= expected {
                Ok(())
            } else {
                Err(page.to_string())
            }
        };
        until("the ballots are logged", TIMEOUT, has_rows)
            .await
            .unwrap();
    }
}

/// Deletes the queues, so that the broker returns the next messages to ingest as undeliverable.
async fn delete_queues_of_ballots(vhost: &str) {
    let broker = RabbitMq::shared().await.unwrap();
    for queue in broker.depths(0, vhost).await.unwrap() {
        if queue.queue.contains("ballots") {
            let queue = format!(
                "{}/api/queues/{vhost}/{}",
                broker.management(0),
                queue.queue
            );
            testkit::http().delete(queue).send().await.unwrap();
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn logs_and_traces_contain_no_ballots_or_voters() {
    const VHOST: &str = "private-logs";
    bootstrap::install_tls();
    let otlp = Otlp::start().await;
    let Some(deployment) = start_deployment(VHOST, &otlp).await else {
        return;
    };
    let [name, voter, id] = SECRETS;
    // A ballot that counts, a repeat, a conflict, one above the limit, and an invalid one.
    for _ in 0..2 {
        assert_eq!(
            deployment
                .cast(json!({ "name": name, "voter": voter, "id": id }))
                .await,
            202
        );
    }
    // Waits for the first ballot, because the conflict may go to another queue and could be logged before it.
    deployment.wait_for_rows(1).await;
    assert_eq!(
        deployment
            .cast(json!({ "name": format!("{name}!"), "voter": voter, "id": id }))
            .await,
        202
    );
    assert_eq!(
        deployment
            .cast(json!({ "name": name, "voter": voter }))
            .await,
        202
    );
    assert_eq!(
        deployment
            .cast(json!({ "name": name, "voter": voter, name: name }))
            .await,
        422
    );
    deployment.cast_by_grpc(format!("{id}-grpc")).await;
    deployment.wait_for_rows(3).await;

    delete_queues_of_ballots(VHOST).await;
    until("a ballot is accepted again", TIMEOUT, async || {
        let response = deployment
            .send(json!({ "name": name, "voter": voter, "id": format!("{id}-late") }))
            .await;
        match response.status().as_u16() {
            202 => Ok(()),
            status => Err(format!("status {status}")),
        }
    })
    .await
    .unwrap();
    deployment.wait_for_rows(4).await;

    for service in [&deployment.ingest, &deployment.tally] {
        service.process().terminate();
        service.process().await_end(TIMEOUT).await.unwrap();
        let log =
            String::from_utf8_lossy(&std::fs::read(service.process().log()).unwrap()).into_owned();
        assert!(
            log.contains("\"level\":\"TRACE\""),
            "the log is not detailed"
        );
        assert_private(service.url(), &log);
    }
    let spans = otlp.spans();
    assert!(
        spans.iter().any(|span| span.service == "ingest"),
        "no traces arrived"
    );
    assert_private("a trace", &format!("{spans:#?}"));
}
