//! Changes of contest files, tokens and browser access.

use contests::samples;
use ingest::proto::{CastRequest, ingest_client::IngestClient};
use serde_json::json;
use task_model::{Tenant, access::Scope};

use crate::{
    grpc::{ballot, request},
    harness::{Environment, Harness, HarnessOptions, TIMEOUT, vote},
    on_both,
    raw::{RawRequest, encode_chunk},
    stalls::{check_in_time, unwrap_in_time},
};

on_both! {
    changed_files_apply_and_invalid_ones_do_not,
    votes_are_cleared_although_a_change_of_the_file_is_refused,
    a_contest_is_withdrawn_while_its_file_is_missing,
    a_process_that_accepts_ballots_removes_withdrawal_marks_of_others,
    revoking_a_token_ends_its_stream,
    the_stored_definition_applies_if_the_file_is_invalid_at_the_start,
    a_contest_can_require_a_token_whose_tenant_is_the_caller,
    only_pages_of_configured_origins_may_cast,
    the_api_is_documented_and_has_metrics,
}

async fn changed_files_apply_and_invalid_ones_do_not(environment: Environment) {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("mine.yaml");
    let mine = samples::BANDS.replace("name: bands", "name: mine");
    std::fs::write(&file, &mine).unwrap();
    let harness = environment
        .start_harness(HarnessOptions::with_folder(directory.path()))
        .await;
    assert_eq!(harness.cast("/votes/mine", &vote("x")).await.0, 202);
    let first = harness
        .context
        .contest_records()
        .read_current_revision("mine")
        .await
        .unwrap()
        .unwrap();
    assert!(
        harness
            .context
            .contest_records()
            .read_definition("mine", first)
            .await
            .unwrap()
            .is_some()
    );

    std::fs::write(&file, mine.replace("max: 5", "max: 9")).unwrap();
    let mut nine = vote("x");
    nine["rank"] = json!(9);
    testkit::until(
        "the new definition applies",
        TIMEOUT,
        async || match harness.try_cast("/votes/mine", &nine).await.0 {
            202 => Ok(()),
            status => Err(format!("still {status}")),
        },
    )
    .await
    .unwrap();
    assert_ne!(
        harness
            .context
            .contest_records()
            .read_current_revision("mine")
            .await
            .unwrap(),
        Some(first)
    );

    std::fs::write(&file, "kind: boats").unwrap();
    let ready = format!("{}/readyz", harness.url);
    testkit::until("the problem is reported", TIMEOUT, async || {
        let answer = harness.http.get(&ready).send().await.unwrap();
        let (status, text) = (answer.status().as_u16(), answer.text().await.unwrap());
        if status == 200 && text.contains("mine.yaml") {
            Ok(())
        } else {
            Err(text)
        }
    })
    .await
    .unwrap();
    assert_eq!(harness.cast("/votes/mine", &nine).await.0, 202);
}

async fn votes_are_cleared_although_a_change_of_the_file_is_refused(environment: Environment) {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("mine.yaml");
    let mine = samples::BANDS.replace("name: bands", "name: mine");
    std::fs::write(&file, &mine).unwrap();
    let harness = environment
        .start_harness(HarnessOptions::with_folder(directory.path()))
        .await;
    std::fs::write(&file, mine.replace("{by: [name]}", "{by: [album]}")).unwrap();

    let clear = harness
        .http
        .put(format!("{}/contests/mine/round", harness.url))
        .json(&json!({"round": 2}));
    assert_eq!(harness.send(clear).await.0, 200);
    let mut ballot = vote("x");
    ballot["id"] = json!("after-the-clearing");
    assert_eq!(harness.cast("/votes/mine", &ballot).await.0, 202);
    let batch = harness
        .received
        .expect_ballot("after-the-clearing")
        .await
        .batch;
    assert_eq!(harness.received.headers.lock()[&batch].contest, "mine~2");
}

async fn a_contest_is_withdrawn_while_its_file_is_missing(environment: Environment) {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("mine.yaml");
    let mine = samples::BANDS.replace("name: bands", "name: mine");
    std::fs::write(&file, &mine).unwrap();
    let options = |records| HarnessOptions {
        records,
        ..HarnessOptions::with_folder(directory.path())
    };
    let first = environment.start_harness(options(None)).await;
    let store = first.context.records.clone();
    let records = first.context.contest_records();
    let expect_withdrawn = async |expected: bool| {
        testkit::until(
            "the contest is marked or unmarked",
            TIMEOUT,
            async || match records.read_withdrawal("mine").await.unwrap() {
                since if since.is_some() == expected => Ok(()),
                since => Err(format!("still {since:?}")),
            },
        )
        .await
        .unwrap();
    };
    let expect_refusal = async |harness: &Harness| {
        let (status, answer) = harness.cast("/votes/mine", &vote("x")).await;
        assert_eq!(
            (
                status,
                answer["detail"]
                    .as_str()
                    .unwrap()
                    .contains("it is not in the folder of contests")
            ),
            (404, true),
            "{answer}"
        );
        let gate = harness
            .http
            .put(format!("{}/contests/mine/gate", harness.url))
            .json(&json!({ "open": true }));
        assert_eq!(harness.send(gate).await.0, 404);
    };
    expect_withdrawn(false).await;
    std::fs::remove_file(&file).unwrap();
    expect_withdrawn(true).await;
    expect_refusal(&first).await;
    // A process that starts without the file marks the contest, too.
    records.restore_contest("mine").await.unwrap();
    let second = environment
        .start_harness(options(Some(store.clone())))
        .await;
    expect_withdrawn(true).await;
    expect_refusal(&second).await;
    std::fs::write(&file, &mine).unwrap();
    expect_withdrawn(false).await;
    // An invalid file does not count as removed.
    std::fs::write(&file, "kind: boats").unwrap();
    let third = environment
        .start_harness(options(Some(store.clone())))
        .await;
    assert_eq!(third.cast("/votes/mine", &vote("x")).await.0, 202);
    assert_eq!(records.read_withdrawal("mine").await.unwrap(), None);
}

async fn a_process_that_accepts_ballots_removes_withdrawal_marks_of_others(
    environment: Environment,
) {
    let harness = environment.start_harness(HarnessOptions::default()).await;
    let records = harness.context.contest_records();
    records
        .withdraw_contest("bands", jiff::Timestamp::now())
        .await
        .unwrap();
    testkit::until("the mark is removed", TIMEOUT, async || {
        match records.read_withdrawal("bands").await.unwrap() {
            None => Ok(()),
            since => Err(format!("withdrawn since {since:?}")),
        }
    })
    .await
    .unwrap();
    assert_eq!(harness.cast("/votes", &vote("x")).await.0, 202);
}

async fn revoking_a_token_ends_its_stream(environment: Environment) {
    let harness = environment
        .start_harness(HarnessOptions {
            tokens: true,
            ..HarnessOptions::default()
        })
        .await;
    let tenant = Tenant {
        name: "acme".parse().unwrap(),
        ..Tenant::local()
    };
    harness
        .context
        .records
        .access()
        .put_tenant(&tenant)
        .await
        .unwrap();
    let (token, secret) =
        bootstrap::issue_token(tenant.name.clone(), [Scope::Ballots], None, String::new());
    harness
        .context
        .records
        .access()
        .put_token(&token)
        .await
        .unwrap();
    let headers = format!(
        "content-type: application/x-ndjson\r\ntransfer-encoding: chunked\r\nauthorization: Bearer {}\r\n",
        secret.expose()
    );
    let mut stream = RawRequest::begin_request(harness.address, &headers).await;
    assert!(
        stream
            .send_chunk(format!("{}\n", vote("before")).as_bytes())
            .await
    );
    harness.received.wait_for_name("before", 1).await;
    harness
        .context
        .records
        .access()
        .delete_token(&token.id)
        .await
        .unwrap();
    let more = encode_chunk(format!("{}\n", vote("after")).as_bytes());
    let ended =
        testkit::await_within("the end of the stream", TIMEOUT, stream.send_slowly(&more)).await;
    let (status, answer) = check_in_time(ended);
    assert_eq!(status, 401, "{answer}");
    let accepted = usize::try_from(answer["accepted"].as_u64().unwrap()).unwrap();
    harness.received.wait_for_name("after", accepted - 1).await;
    assert_eq!(harness.received.count_name("after"), accepted - 1);
}

async fn the_stored_definition_applies_if_the_file_is_invalid_at_the_start(
    environment: Environment,
) {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("mine.yaml");
    std::fs::write(
        &file,
        samples::BANDS
            .replace("name: bands", "name: mine")
            .replace("max: 5", "max: 9"),
    )
    .unwrap();
    let options = |records| HarnessOptions {
        records,
        ..HarnessOptions::with_folder(directory.path())
    };
    let mut nine = vote("x");
    nine["rank"] = json!(9);
    let first = environment.start_harness(options(None)).await;
    assert_eq!(first.cast("/votes/mine", &nine).await.0, 202);
    std::fs::write(&file, "kind: boats").unwrap();
    let second = environment
        .start_harness(options(Some(first.context.records.clone())))
        .await;
    assert_eq!(second.cast("/votes/mine", &nine).await.0, 202);
    let ready = second
        .http
        .get(format!("{}/readyz", second.url))
        .send()
        .await
        .unwrap()
        .text()
        .await
        .unwrap();
    assert!(ready.contains("mine.yaml"), "{ready}");
}

/// Casts a ballot in `mine` over a gRPC stream and returns its id.
async fn cast_over_stream(harness: &Harness, token: &str) -> String {
    let channel = tonic::transport::Channel::from_shared(harness.url.clone())
        .unwrap()
        .connect()
        .await
        .unwrap();
    let ballots = CastRequest {
        contest: "mine".to_owned(),
        ..request(vec![ballot("x", 5)])
    };
    let mut stream = tonic::Request::new(futures::stream::iter([ballots]));
    stream
        .metadata_mut()
        .insert("authorization", format!("Bearer {token}").parse().unwrap());
    let mut replies = IngestClient::new(channel)
        .cast_stream(stream)
        .await
        .unwrap()
        .into_inner();
    unwrap_in_time(replies.message().await).unwrap().first_id
}

async fn a_contest_can_require_a_token_whose_tenant_is_the_caller(environment: Environment) {
    let directory = tempfile::tempdir().unwrap();
    let mine = format!(
        "{}\naccess: {{tokens: true}}\n",
        samples::BANDS.replace("name: bands", "name: mine")
    );
    std::fs::write(directory.path().join("mine.yaml"), mine).unwrap();
    let harness = environment
        .start_harness(HarnessOptions {
            tokens: true,
            ..HarnessOptions::with_folder(directory.path())
        })
        .await;
    assert_eq!(harness.cast("/votes/mine", &vote("x")).await.0, 401);
    let tenant = Tenant {
        name: "acme".parse().unwrap(),
        ..Tenant::local()
    };
    harness
        .context
        .records
        .access()
        .put_tenant(&tenant)
        .await
        .unwrap();
    for (scopes, status) in [(vec![Scope::Read], 403), (vec![Scope::Ballots], 202)] {
        let (token, secret) =
            bootstrap::issue_token(tenant.name.clone(), scopes, None, String::new());
        harness
            .context
            .records
            .access()
            .put_token(&token)
            .await
            .unwrap();
        let request = harness
            .post("/votes/mine", vote("x").to_string())
            .bearer_auth(secret.expose());
        let (found, answer) = harness.send(request).await;
        assert_eq!(found, status, "{answer}");
        if status == 202 {
            assert_eq!(
                harness
                    .received
                    .expect_ballot(answer["ids"][0].as_str().unwrap())
                    .await
                    .tenant,
                "acme"
            );
            assert_eq!(
                harness
                    .received
                    .expect_ballot(&cast_over_stream(&harness, secret.expose()).await)
                    .await
                    .tenant,
                "acme"
            );
        }
    }
    // A contest that does not require tokens accepts anonymous ballots, but still refuses an invalid token.
    assert_eq!(harness.cast("/votes", &vote("x")).await.0, 202);
    let request = harness
        .post("/votes", vote("x").to_string())
        .bearer_auth("nonsense");
    assert_eq!(harness.send(request).await.0, 401);
}

async fn only_pages_of_configured_origins_may_cast(environment: Environment) {
    let page = "https://vote.example";
    let harness = environment
        .start_harness(HarnessOptions {
            cors: vec![page.to_owned()],
            ..HarnessOptions::default()
        })
        .await;
    let options = harness
        .http
        .request(reqwest::Method::OPTIONS, format!("{}/votes", harness.url));
    let options = options
        .header("origin", page)
        .header("access-control-request-method", "POST");
    let answer = options.send().await.unwrap();
    assert_eq!(answer.status(), 204);
    assert_eq!(answer.headers()["access-control-allow-origin"], page);
    assert!(
        answer.headers()["access-control-allow-headers"]
            .to_str()
            .unwrap()
            .contains("x-voter")
    );
    let cast = harness
        .post("/votes", vote("x").to_string())
        .header("origin", page)
        .send()
        .await
        .unwrap();
    assert_eq!(cast.headers()["access-control-allow-origin"], page);
    assert_eq!(
        check_in_time((cast.status().as_u16(), cast.json().await.unwrap())).0,
        202
    );
    let other = harness
        .post("/votes", vote("x").to_string())
        .header("origin", "https://evil.example");
    assert_eq!(harness.send(other).await.0, 403);
}

async fn the_api_is_documented_and_has_metrics(environment: Environment) {
    let harness = environment.start_harness(HarnessOptions::default()).await;
    harness.cast("/votes", &vote("x")).await;
    let get = async |path: &str| {
        harness
            .http
            .get(format!("{}{path}", harness.url))
            .send()
            .await
            .unwrap()
            .text()
            .await
            .unwrap()
    };
    let api: serde_json::Value = serde_json::from_str(&get("/openapi.json").await).unwrap();
    for path in [
        "/votes",
        "/votes/{contest}",
        "/scores",
        "/contests/{contest}/ballots",
        "/contests/{contest}/gate",
    ] {
        assert!(api["paths"].get(path).is_some(), "{path}");
    }
    let metrics = get("/metrics").await;
    for name in [
        "ingest_ballots_total",
        "ingest_batch_size",
        "ingest_confirm_seconds",
        "http_requests_total",
    ] {
        assert!(metrics.contains(name), "{name}");
    }
    testkit::until(
        "the beat after the vote counts as a message",
        TIMEOUT,
        async || {
            let metrics = get("/metrics").await;
            let read = |name| {
                metrics
                    .lines()
                    .find_map(|line| line.strip_prefix(name)?.parse::<u64>().ok())
                    .unwrap()
            };
            let messages = read("ingest_batch_messages_total ");
            if messages > read("ingest_batch_size_count ") {
                Ok(())
            } else {
                Err(messages)
            }
        },
    )
    .await
    .unwrap();
    // Every refusal is counted with a reason, for single ballots and whole requests.
    harness
        .cast("/votes", &serde_json::json!({"name": true}))
        .await;
    harness.cast("/votes/nobody", &vote("x")).await;
    harness.send(harness.post("/votes", "{")).await;
    let metrics = get("/metrics").await;
    for reason in ["wrong_type", "not-found", "invalid-json"] {
        let series = format!("ingest_rejections_total{{reason=\"{reason}\"}}");
        assert!(metrics.contains(&series), "{reason}: {metrics}");
    }
}
