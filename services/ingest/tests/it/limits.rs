//! Limits of a round with corrections, and of requests with invalid ballots.

use contests::{
    Round,
    api::MAX_ARRAY_BALLOTS,
    audit::AcceptedCount,
    ledger::{MAX_RULINGS, MAX_VERSIONS},
};
use serde_json::{Value, json};

use crate::harness::{Harness, HarnessOptions, TIMEOUT, code, embedded_bus, vote};

const POLL: &str = "/votes/poll";

async fn start_with_poll() -> Harness {
    let harness = Harness::new(embedded_bus().await, HarnessOptions::default()).await;
    let file = "{name: poll, title: Poll, kind: votes, fields: {day: {type: string}}, \
                tallies: {days: {by: [day]}}, voters: {corrections: true}, audience: {voters: anyone}, \
                access: {per_address: 0}}";
    let put = harness.http.put(format!("{}/contests/poll", harness.url));
    let put = put.header("content-type", "application/yaml").body(file);
    assert_eq!(harness.send(put).await.0, 200);
    harness
}

fn pick_day() -> Value {
    json!({ "voter": "ana", "day": "Mon" })
}

async fn cast_lines(harness: &Harness, path: &str, lines: String) -> (u16, Value) {
    let post = harness.http.post(format!("{}{path}", harness.url));
    let post = post.header("content-type", "application/x-ndjson");
    harness.send(post.body(lines)).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_full_round_refuses_ballots_but_takes_strikes_and_the_next_round_is_empty() {
    let harness = start_with_poll().await;
    let array = Value::Array(vec![pick_day(); MAX_ARRAY_BALLOTS]);
    for _ in 0..MAX_VERSIONS / MAX_ARRAY_BALLOTS {
        assert_eq!(harness.cast(POLL, &array).await.0, 202);
    }

    let (status, answer) = harness.cast(POLL, &pick_day()).await;
    assert_eq!((status, code(&answer)), (409, "round-full"));
    let (status, answer) = cast_lines(&harness, POLL, pick_day().to_string()).await;
    assert_eq!((status, code(&answer)), (409, "round-full"));

    let form = harness.http.post(format!("{}/vote/poll", harness.url));
    let page = form.body("voter=ana&day=Mon").send().await.unwrap();
    assert_eq!(page.status(), 409);
    assert!(page.text().await.unwrap().contains("limit of ballots"));

    let strike = json!({ "voter": "ana" });
    assert_eq!(harness.cast("/contests/poll/strikes", &strike).await.0, 202);

    let clear = harness
        .http
        .put(format!("{}/contests/poll/round", harness.url));
    assert_eq!(
        harness.send(clear.json(&json!({ "round": 2 }))).await.0,
        200
    );
    assert_eq!(harness.cast(POLL, &pick_day()).await.0, 202);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_process_learns_that_another_one_has_filled_the_round() {
    let harness = start_with_poll().await;
    let count = AcceptedCount {
        producer: uuid::Uuid::now_v7(),
        ballots: MAX_VERSIONS as u64,
        confirmed: 1,
        ballots_up_to_confirmed: MAX_VERSIONS as u64,
        time: jiff::Timestamp::now(),
    };
    let records = harness.context.contest_records();
    let source = contest_records::CountSource::Producer;
    records.put_accepted("poll", &count, source).await.unwrap();

    let refusal = async || match harness.try_cast(POLL, &pick_day()).await {
        (409, answer) if code(&answer) == "round-full" => Ok(()),
        (status, _) => Err(format!("still {status}")),
    };
    testkit::until("the round is full", TIMEOUT, refusal)
        .await
        .unwrap();
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_strike_beyond_the_limit_of_the_round_is_refused() {
    let harness = start_with_poll().await;
    let key = "_contests/poll/rulings/1";
    let blobs = harness.context.records.blobs();
    blobs.put_json(key, &(MAX_RULINGS - 1)).await.unwrap();

    let strike = json!({ "voter": "ana" });
    assert_eq!(harness.cast("/contests/poll/strikes", &strike).await.0, 202);
    let (status, answer) = harness.cast("/contests/poll/strikes", &strike).await;
    assert_eq!((status, code(&answer)), (409, "round-full"));

    let records = harness.context.contest_records();
    assert!(
        records
            .reserve_ruling("poll", Round::FIRST.next())
            .await
            .unwrap()
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_stream_ends_once_its_invalid_ballots_far_outnumber_the_valid_ones() {
    let harness = Harness::new(embedded_bus().await, HarnessOptions::default()).await;
    let valid = format!("{}\n", vote("Luna"));
    let write_lines = |invalid| format!("{valid}{}{valid}", "1\n".repeat(invalid));

    let (status, answer) = cast_lines(&harness, "/votes", write_lines(10_001)).await;
    assert_eq!(
        (status, &answer["accepted"], &answer["rejections"]),
        (202, &json!(2), &json!(10_001))
    );

    let (status, answer) = cast_lines(&harness, "/votes", write_lines(10_002)).await;
    assert_eq!(
        (status, code(&answer), &answer["accepted"]),
        (422, "invalid-ballot", &json!(1))
    );
    assert!(answer["detail"].as_str().unwrap().contains("line 10003"));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_large_body_gets_the_same_answers_as_a_small_one() {
    let harness = Harness::new(embedded_bus().await, HarnessOptions::default()).await;
    let many_fields: Value = (0..50_000).map(|n| (format!("f{n}"), n)).collect();

    let (status, answer) = harness.cast("/votes", &many_fields).await;
    assert_eq!(
        (status, answer["errors"].as_array().map(Vec::len)),
        (422, Some(16))
    );

    let (status, answer) = harness
        .cast("/votes", &json!([many_fields, vote("Luna")]))
        .await;
    assert_eq!(
        (status, &answer["accepted"], &answer["rejections"]),
        (202, &json!(1), &json!(1))
    );
}
