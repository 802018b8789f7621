//! A broker that accepts connections and does not answer.

use std::time::{Duration, Instant};

use serde_json::Value;
use task_model::State;
use testkit::{assert_in_time, http, until};

use super::{manifests::config, platform::Platform};
use crate::deadlines::fail_with;

const TIMEOUT: Duration = Duration::from_secs(90);
/// The confirm may take 2 s; the rest is for busy cores. Without its own limit, a request would wait for a minute.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(10);

/// Status, presence of `Retry-After`, and body of an answer.
struct Answer(u16, bool, Value);

async fn post_task(line: &Platform, name: &str) -> Answer {
    let entrypoint = line
        .replicas
        .iter()
        .find(|r| r.service == "entrypoint")
        .expect("it runs");
    let request = http()
        .post(format!("{}/yaml?name={name}", entrypoint.url))
        .bearer_auth(&line.token);
    let request = request
        .header("idempotency-key", name)
        .header("content-type", "application/yaml");
    let answer = request
        .body(config(name, "1").content)
        .send()
        .await
        .expect("an answer");
    let (status, again) = (
        answer.status().as_u16(),
        answer.headers().contains_key("retry-after"),
    );
    Answer(status, again, answer.json().await.expect("JSON"))
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn a_silent_broker_gives_a_503_and_the_same_key_resumes_the_task() {
    let Some(line) = Platform::start(1, None).await else {
        return;
    };
    let Answer(status, _, body) = post_task(&line, "before").await;
    if status != 202 {
        fail_with(&format!("{status}: {body}"));
    }
    line.reaches(
        body["id"].as_str().expect("an id"),
        1,
        &[State::Done],
        TIMEOUT,
    )
    .await;

    line.servers.rabbit.pause(0);
    let mut ids = vec![];
    for name in ["held", "later", "last"] {
        let began = Instant::now();
        let Answer(status, again, body) = post_task(&line, name).await;
        let took = began.elapsed();
        assert!(
            status == 503 && again,
            "{name}: {status} after {took:?}: {body}"
        );
        ids.push(
            body["task"]
                .as_str()
                .or(body["id"].as_str())
                .unwrap_or_default()
                .to_owned(),
        );
        println!("{name}: {status} {} after {took:?}", body["type"]);
        if name == "held" {
            assert_eq!(body["type"], "urn:marea:problem:outcome-unknown", "{body}");
            assert!(!ids[0].is_empty(), "{body}");
        }
        assert_in_time(name, took, ANSWER_TIMEOUT);
    }
    line.servers.rabbit.resume(0);

    for (name, known) in ["held", "later", "last"].into_iter().zip(&ids) {
        let taken = || async {
            let Answer(status, _, body) = post_task(&line, name).await;
            if status == 202 {
                Ok(body)
            } else {
                Err(format!("{status}: {body}"))
            }
        };
        let body = until("the same key to be taken", TIMEOUT, taken)
            .await
            .unwrap_or_else(|e| panic!("{e}\n{}", line.tails()));
        let id = body["id"].as_str().expect("an id");
        assert!(
            known.is_empty() || known == id,
            "{name} is the task of the first answer, not a second one: {body}"
        );
        line.reaches(id, 1, &[State::Done], TIMEOUT).await;
    }
    let page = line
        .client
        .list_tasks(client::TaskFilter::default(), None, 100)
        .await
        .expect("a list");
    assert_eq!(page.tasks.len(), 4, "one task a key");
    let empty = || async {
        (line.queued().await == 0)
            .then_some(())
            .ok_or("messages are left queued")
    };
    until("empty queues", TIMEOUT, empty)
        .await
        .expect("nothing stays queued");
}
