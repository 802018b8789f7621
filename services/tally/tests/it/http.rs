//! HTTP interface.

use bootstrap::{app, serve};
use contests::batch::EVENT_TYPE;
use futures::future::join_all;
use jiff::Timestamp;
use messaging::{Message, Route, topology::VOTES};
use reqwest::{Client, RequestBuilder, Response, StatusCode};
use serde_json::{Value, json};
use task_model::{Tenant, access::Scope};
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

use crate::{
    harness::{Harness, expect_counted},
    on_both,
};

on_both! {
    "voters: {max_ballots: 1}\n":
    contests_are_listed_and_shown,
    a_contest_without_a_file_is_shown_as_withdrawn_everywhere,
    requests_without_parameters_refuse_unknown_ones,
    standings_are_ranked_and_tagged,
    standings_include_their_history_on_request,
    a_stream_of_standings_reports_each_change,
    streams_report_changes_for_any_number_of_parts,
    a_quiet_stream_ends_when_its_token_is_deleted,
    the_log_hides_what_the_contest_hides,
    a_damaged_cursor_is_refused,
    audit_verify_and_rebuild_return_results,
}

pub struct Served {
    pub harness: Harness,
    pub url: String,
    pub http: Client,
    stop: CancellationToken,
}

impl Drop for Served {
    fn drop(&mut self) {
        self.stop.cancel();
    }
}

impl Served {
    pub async fn new(harness: Harness) -> Self {
        bootstrap::install_tls();
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
        let url = format!("http://{}", listener.local_addr().expect("bound"));
        let stop = CancellationToken::new();
        tokio::spawn(serve(
            listener,
            app(&harness.context, tally::routes(&harness.tally)),
            None,
            stop.clone(),
        ));
        let http = Client::builder()
            .no_proxy()
            .tls_certs_only([])
            .build()
            .expect("a client");
        Self {
            harness,
            url,
            http,
            stop,
        }
    }

    pub fn path(&self, rest: &str) -> String {
        format!("{}/contests/{}{rest}", self.url, self.harness.contest.name)
    }

    pub async fn get(&self, rest: &str) -> (StatusCode, Value) {
        let answer = self
            .http
            .get(self.path(rest))
            .send()
            .await
            .expect("an answer");
        (answer.status(), answer.json().await.expect("JSON"))
    }

    /// Streams a part of the standings, optionally with a token.
    async fn follow_standings(&self, part: &str, token: Option<&str>) -> Stream {
        let request = self
            .http
            .get(self.path(&format!("/standings{part}")))
            .header("accept", "text/event-stream");
        let request = token.into_iter().fold(request, RequestBuilder::bearer_auth);
        let answer = request.send().await.expect("an answer");
        assert_eq!(answer.status(), StatusCode::OK);
        Stream {
            answer,
            seen: String::new(),
        }
    }

    pub async fn cast(&self, casts: &[(&str, &str, Option<&str>)]) {
        expect_counted(
            &self
                .harness
                .new_counter()
                .count_batches(&[self.harness.batch(casts)])
                .await,
        );
    }
}

async fn contests_are_listed_and_shown(harness: Harness) {
    let served = Served::new(harness).await;
    let list: Value = served
        .http
        .get(format!("{}/contests", served.url))
        .send()
        .await
        .expect("an answer")
        .json()
        .await
        .expect("JSON");
    assert_eq!(list[0]["name"], served.harness.contest.name);
    assert_eq!(
        (list[0]["kind"].as_str(), list[0]["state"].as_str()),
        (Some("votes"), Some("open"))
    );
    let (status, shown) = served.get("").await;
    assert_eq!(
        (
            status,
            shown["definition"]["fields"]["rank"]["max"].as_i64()
        ),
        (StatusCode::OK, Some(5))
    );
    for path in [
        "/contests/nothing",
        "/contests/nothing/standings",
        "/contests/No%20Name/audit",
        "/contests/x/ballots",
    ] {
        let answer = served
            .http
            .get(format!("{}{path}", served.url))
            .send()
            .await
            .expect("an answer");
        assert_eq!(answer.status(), StatusCode::NOT_FOUND, "{path}");
    }
}

async fn a_contest_without_a_file_is_shown_as_withdrawn_everywhere(harness: Harness) {
    let served = Served::new(harness).await;
    served
        .harness
        .context
        .contest_records()
        .withdraw_contest(&served.harness.contest.name, Timestamp::now())
        .await
        .expect("a note");
    testkit::until(
        "the contest is shown as withdrawn",
        crate::harness::LONG,
        async || {
            let list: Value = served
                .http
                .get(format!("{}/contests", served.url))
                .send()
                .await
                .expect("an answer")
                .json()
                .await
                .expect("JSON");
            let states = [
                &list[0]["state"],
                &served.get("").await.1["state"],
                &served.get("/standings").await.1["state"],
            ];
            if states.iter().all(|state| **state == "withdrawn") {
                Ok(())
            } else {
                Err(format!("still {states:?}"))
            }
        },
    )
    .await
    .expect("the contest is shown as withdrawn");
}

async fn requests_without_parameters_refuse_unknown_ones(harness: Harness) {
    let served = Served::new(harness).await;
    for rest in ["", "/audit"] {
        let (status, body) = served.get(&format!("{rest}?bogus=1")).await;
        assert_eq!(
            (
                status,
                body["detail"].as_str().is_some_and(|d| d.contains("bogus"))
            ),
            (StatusCode::BAD_REQUEST, true),
            "{body}"
        );
    }
}

async fn standings_are_ranked_and_tagged(harness: Harness) {
    let served = Served::new(harness).await;
    served
        .cast(&[
            ("a", "x", None),
            ("b", "x", None),
            ("c", "y", None),
            ("d", "z", None),
        ])
        .await;
    let (status, body) = served.get("/standings?tally=names&top=2").await;
    assert_eq!(status, StatusCode::OK);
    let rows =
        json!([{"key": ["x"], "value": 2, "rank": 1}, {"key": ["y"], "value": 1, "rank": 2}]);
    assert_eq!(
        (
            &body["tallies"]["names"]["rows"],
            &body["tallies"]["names"]["size"]
        ),
        (&rows, &json!(3))
    );
    assert_eq!(
        (&body["totals"]["counted"], &body["state"], &body["final"]),
        (&json!(4), &json!("open"), &json!(false))
    );
    let first = served
        .http
        .get(served.path("/standings"))
        .send()
        .await
        .expect("an answer");
    let tag = first.headers()["etag"].to_str().expect("text").to_owned();
    // Compressing proxies weaken tags, and caches may send several.
    for known in [
        tag.clone(),
        format!("W/{tag}"),
        format!("\"x\", {tag}"),
        "*".to_owned(),
    ] {
        let same = served
            .http
            .get(served.path("/standings"))
            .header("if-none-match", &known)
            .send()
            .await;
        assert_eq!(
            same.expect("an answer").status(),
            StatusCode::NOT_MODIFIED,
            "{known}"
        );
    }
    let other = served
        .http
        .get(served.path("/standings"))
        .header("if-none-match", "\"x\"")
        .send()
        .await;
    assert_eq!(other.expect("an answer").status(), StatusCode::OK);
    assert_eq!(served.get("/standings?top=10000").await.0, StatusCode::OK);
    assert_eq!(
        served.get("/standings?top=10001").await.0,
        StatusCode::BAD_REQUEST
    );
    assert_eq!(
        served.get("/standings?top=0").await.0,
        StatusCode::BAD_REQUEST
    );
    assert_eq!(
        served.get("/standings?top=x").await.0,
        StatusCode::BAD_REQUEST
    );
    assert_eq!(
        served.get("/standings?tally=none").await.0,
        StatusCode::NOT_FOUND
    );
}

async fn standings_include_their_history_on_request(harness: Harness) {
    let served = Served::new(harness).await;
    served
        .cast(&[("a", "x", None), ("b", "x", None), ("c", "y", None)])
        .await;
    let (tally, config, stop) = (
        served.harness.tally.clone(),
        served.harness.config.clone(),
        served.stop.clone(),
    );
    tokio::spawn(async move { tally::run_counting(&tally, &config, stop).await });
    let last = |list: &Value| list.as_array().and_then(|list| list.last().cloned());
    let wait_for_history = async |counted: u64| {
        let recorded = testkit::until("a history", crate::harness::LONG, || async {
            let history = served.get("/standings?history=true").await.1["history"].take();
            if last(&history["counted"]) == Some(json!(counted)) {
                Ok(history)
            } else {
                Err(history.to_string())
            }
        });
        recorded.await.expect("recorded")
    };
    let history = wait_for_history(3).await;
    assert_eq!(
        (
            &history["rows"][0]["key"],
            last(&history["rows"][0]["values"])
        ),
        (&json!(["x"]), Some(json!(2)))
    );
    let (subject, batch) = (
        format!("contests/{}", served.harness.contest.name),
        served.harness.batch(&[("d", "x", None)]),
    );
    let message = Message::binary(
        EVENT_TYPE,
        "1".to_owned(),
        &subject,
        Timestamp::now(),
        batch.body,
    );
    served
        .harness
        .context
        .bus
        .publish(&Route::Queue(&VOTES), message)
        .await
        .expect("confirmed");
    assert_eq!(
        last(&wait_for_history(4).await["rows"][0]["values"]),
        Some(json!(3))
    );
    assert_eq!(served.get("/standings").await.1.get("history"), None);
}

/// A stream of standings, with everything received so far.
struct Stream {
    answer: Response,
    seen: String,
}

impl Stream {
    /// Reads until this many ballots are counted.
    async fn until_counted(&mut self, ballots: u32) {
        let expected = format!("\"counted\":{ballots}");
        let counted = async {
            while !self.seen.contains(&expected) {
                let chunk = self
                    .answer
                    .chunk()
                    .await
                    .expect("a running stream")
                    .expect("it does not end");
                self.seen.push_str(&String::from_utf8_lossy(&chunk));
            }
        };
        testkit::await_within("the change", crate::harness::LONG, counted).await;
    }

    fn count_events(&self) -> usize {
        self.seen.matches("event: standings").count()
    }
}

async fn a_stream_of_standings_reports_each_change(harness: Harness) {
    let served = Served::new(harness).await;
    let follow_part = async |part: &str| served.follow_standings(part, None).await;
    let mut streams = vec![
        follow_part("").await,
        follow_part("").await,
        follow_part("?tally=names&top=1").await,
    ];
    served.cast(&[("a", "x", None)]).await;
    for stream in &mut streams {
        stream.until_counted(1).await;
        assert!(
            stream.seen.starts_with("event: standings"),
            "{}",
            stream.seen
        );
    }
    // New streams start with the current standings. Streams that end do not affect the remaining ones, or a new one
    // after all have ended.
    streams.remove(0);
    streams.push(follow_part("").await);
    streams[2].until_counted(1).await;
    served.cast(&[("b", "y", None)]).await;
    for stream in &mut streams {
        stream.until_counted(2).await;
    }
    streams.clear();
    let mut alone = follow_part("").await;
    alone.until_counted(2).await;
    served.cast(&[("c", "y", None)]).await;
    alone.until_counted(3).await;
    // `settled` may change without the counts, but no event is repeated.
    let events: Vec<_> = alone
        .seen
        .split("\n\n")
        .filter(|event| event.contains("event: "))
        .collect();
    assert!(
        alone.count_events() >= 2 && events.windows(2).all(|two| two[0] != two[1]),
        "{}",
        alone.seen
    );
    served.harness.context.stopping.cancel();
    let ended = async { while alone.answer.chunk().await.expect("it ends well").is_some() {} };
    testkit::await_within("the end with the process", crate::harness::LONG, ended).await;
}

async fn streams_report_changes_for_any_number_of_parts(harness: Harness) {
    let served = Served::new(harness).await;
    // More parts than the limit for shared tasks.
    let parts: Vec<String> = (1..=257).map(|top| format!("?top={top}")).collect();
    let mut streams = join_all(parts.iter().map(|part| served.follow_standings(part, None))).await;
    streams.push(served.follow_standings("", None).await);
    served.cast(&[("a", "x", None)]).await;
    join_all(streams.iter_mut().map(|stream| stream.until_counted(1))).await;
}

async fn a_quiet_stream_ends_when_its_token_is_deleted(harness: Harness) {
    let served = Served::new(harness).await;
    let records = &served.harness.context.records;
    let (token, secret) =
        bootstrap::issue_token(Tenant::local().name, [Scope::Read], None, String::new());
    records.access().put_token(&token).await.expect("written");
    let mut stream = served.follow_standings("", Some(secret.expose())).await;
    stream.until_counted(0).await;
    records
        .access()
        .delete_token(&token.id)
        .await
        .expect("deleted");
    let ended = async { while stream.answer.chunk().await.expect("it ends well").is_some() {} };
    testkit::await_within("the end with the token", crate::harness::LONG, ended).await;
}

async fn the_log_hides_what_the_contest_hides(harness: Harness) {
    let served = Served::new(harness).await;
    served
        .cast(&[
            ("a", "x", Some("v")),
            ("b", "y", Some("v")),
            ("c", "x", None),
        ])
        .await;
    let (status, page) = served.get("/ballots?limit=2").await;
    assert_eq!(status, StatusCode::OK);
    let ids: Vec<&str> = page["ballots"]
        .as_array()
        .expect("a list")
        .iter()
        .filter_map(|b| b["id"].as_str())
        .collect();
    assert_eq!(ids, ["c", "b"]);
    assert!(!page.to_string().contains("voter"), "{page}");
    assert_eq!(page["ballots"][1]["verdict"], "over_limit");
    let next = page["next"].as_str().expect("a cursor");
    let (_, rest) = served.get(&format!("/ballots?cursor={next}")).await;
    assert_eq!(
        (&rest["ballots"][0]["id"], &rest["next"]),
        (&json!("a"), &Value::Null)
    );
    let (_, named) = served.get("/ballots?name=x&rank=3&verdict=counted").await;
    assert_eq!(named["ballots"].as_array().map(Vec::len), Some(2));
    for bad in [
        "voter=v",
        "nothing=1",
        "rank=x",
        "limit=0",
        "limit=1001",
        "since=yesterday",
        "verdict=none",
        "outcome=none",
    ] {
        assert_eq!(
            served.get(&format!("/ballots?{bad}")).await.0,
            StatusCode::BAD_REQUEST,
            "{bad}"
        );
    }
}

async fn a_damaged_cursor_is_refused(harness: Harness) {
    let served = Served::new(harness).await;
    let (status, body) = served.get("/ballots?cursor=damaged").await;
    assert_eq!(status, StatusCode::BAD_REQUEST, "{body}");
    assert!(
        body["detail"]
            .as_str()
            .is_some_and(|detail| detail.contains("`cursor`")),
        "{body}"
    );
    assert_eq!(
        served.get("/ballots?cursor=").await.0,
        StatusCode::OK,
        "the first page"
    );
}

async fn audit_verify_and_rebuild_return_results(harness: Harness) {
    let served = Served::new(harness).await;
    served.cast(&[("a", "x", None)]).await;
    let (_, audit) = served.get("/audit").await;
    assert_eq!(
        (&audit["received"], &audit["accepted"], &audit["counted"]),
        (&json!(1), &json!(1), &json!(1))
    );
    for (rest, expected) in [
        ("/verify", json!({"agrees": true})),
        ("/rebuild", json!({"generation": 2, "entries": 1})),
    ] {
        let answer = served
            .http
            .post(served.path(rest))
            .send()
            .await
            .expect("an answer");
        let body: Value = answer.json().await.expect("JSON");
        for (key, value) in expected.as_object().expect("an object") {
            assert_eq!(&body[key], value, "{body}");
        }
    }
}
