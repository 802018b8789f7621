//! Ballots over HTTP: responses, batches and routes.

use futures::future::join_all;
use serde_json::json;

use crate::{
    harness::{Environment, HarnessOptions, TIMEOUT, code, score, vote},
    on_both,
};

on_both! {
    a_vote_is_acknowledged_with_its_id_and_reaches_the_queue,
    concurrent_votes_share_batches,
    valid_ballots_of_an_array_count_and_invalid_ones_are_reported,
    a_stream_is_acknowledged_with_a_range_of_ids,
    a_drawn_score_follows_its_route,
    a_graceful_stop_publishes_last_beats,
}

async fn a_vote_is_acknowledged_with_its_id_and_reaches_the_queue(environment: Environment) {
    let harness = environment.start_harness(HarnessOptions::default()).await;
    let (status, answer) = harness.cast("/votes", &vote("Alux Nahual")).await;
    assert_eq!((status, &answer["accepted"]), (202, &json!(1)));
    let received = harness
        .received
        .expect_ballot(answer["ids"][0].as_str().unwrap())
        .await;
    assert_eq!(received.values, ["Alux Nahual", "Leyenda", "1989", "5"]);
    assert_eq!((received.tenant.as_str(), received.voter), ("", None));

    let mut vote_with_id = vote("Malacates");
    vote_with_id["id"] = json!("mine \"quoted\"");
    let refused = harness.cast("/votes/bands", &vote_with_id).await;
    assert_eq!(refused.0, 422);
    vote_with_id["id"] = json!("mine\"\\1");
    let request = harness
        .post("/contests/bands/ballots", vote_with_id.to_string())
        .header("x-voter", "Zoë".as_bytes());
    let (status, answer) = harness.send(request).await;
    assert_eq!((status, &answer["ids"]), (202, &json!(["mine\"\\1"])));
    assert_eq!(
        harness
            .received
            .expect_ballot("mine\"\\1")
            .await
            .voter
            .as_deref(),
        Some("Zoë")
    );
}

async fn concurrent_votes_share_batches(environment: Environment) {
    let harness = environment.start_harness(HarnessOptions::default()).await;
    let cast = (0..600).map(|n| {
        let (request, harness) = (
            harness.post("/votes", vote(&format!("band {n}")).to_string()),
            &harness,
        );
        async move { harness.send(request).await }
    });
    let answers = join_all(cast).await;
    let ids: Vec<String> = answers
        .iter()
        .map(|(_, answer)| answer["ids"][0].as_str().unwrap().to_owned())
        .collect();
    assert!(answers.iter().all(|(status, _)| *status == 202));
    harness.received.expect_ballots(&ids).await;
    let headers = harness.received.headers.lock();
    let mut batches: Vec<_> = headers
        .values()
        .filter(|header| header.ballots > 0)
        .collect();
    assert!(batches.len() < 300, "{} batches", batches.len());
    batches.sort_by_key(|header| header.number);
    let numbers: Vec<u64> = batches.iter().map(|header| header.number).collect();
    assert!(numbers.windows(2).all(|two| two[0] < two[1]), "{numbers:?}");
    assert_eq!(batches.last().unwrap().cumulative, 600);
}

async fn valid_ballots_of_an_array_count_and_invalid_ones_are_reported(environment: Environment) {
    let harness = environment.start_harness(HarnessOptions::default()).await;
    let mut bad = vote("x");
    bad["rank"] = json!(6);
    let array = json!([vote("a"), bad, "no ballot", vote("b")]);
    let (status, answer) = harness.cast("/votes", &array).await;
    assert_eq!(
        (status, &answer["accepted"], &answer["rejections"]),
        (202, &json!(2), &json!(2))
    );
    let rejected = answer["rejected"].as_array().unwrap();
    assert_eq!(
        (&rejected[0]["position"], &rejected[0]["field"]),
        (&json!(1), &json!("rank"))
    );
    assert_eq!(
        (&rejected[1]["position"], &rejected[1]["code"]),
        (&json!(2), &json!("not_an_object"))
    );
    let (first, last) = (
        answer["ids"]["first"].as_str().unwrap(),
        answer["ids"]["last"].as_str().unwrap(),
    );
    assert!(
        first.ends_with(".0") && last.ends_with(".3"),
        "{first} {last}"
    );
    harness
        .received
        .expect_ballots(&[first.to_owned(), last.to_owned()])
        .await;
    // Clients know the ids that they chose, so the response names only generated ones.
    let vote_with_id = |name: &str| {
        let mut vote = vote(name);
        vote["id"] = json!(name);
        vote
    };
    let (_, answer) = harness
        .cast(
            "/votes",
            &json!([vote_with_id("x"), vote("c"), vote("d"), vote_with_id("y")]),
        )
        .await;
    let (first, last) = (
        answer["ids"]["first"].as_str().unwrap(),
        answer["ids"]["last"].as_str().unwrap(),
    );
    assert!(
        first.ends_with(".1") && last.ends_with(".2"),
        "{first} {last}"
    );
    harness
        .received
        .expect_ballots(&[
            first.to_owned(),
            last.to_owned(),
            "x".to_owned(),
            "y".to_owned(),
        ])
        .await;
    let (status, answer) = harness.cast("/votes", &json!([bad, 1])).await;
    assert_eq!((status, code(&answer)), (422, "invalid-ballot"));
}

async fn a_stream_is_acknowledged_with_a_range_of_ids(environment: Environment) {
    let harness = environment.start_harness(HarnessOptions::default()).await;
    let lines: String = (0..20_000)
        .map(|n| format!("{}\n", vote(&format!("band {}", n % 10))))
        .collect();
    let lines = format!(
        "{lines}no json\n\n{}",
        vote("the last, without an end of line")
    );
    let request = harness
        .http
        .post(format!("{}/votes", harness.url))
        .header("content-type", "application/x-ndjson");
    let (status, answer) = harness.send(request.body(lines)).await;
    assert_eq!(
        (status, &answer["accepted"], &answer["rejections"]),
        (202, &json!(20_001), &json!(1)),
        "{answer}"
    );
    assert_eq!(answer["rejected"][0]["position"], 20_000);
    let last = answer["ids"]["last"].as_str().unwrap();
    let request = last.strip_suffix(".20002").unwrap();
    let ids: Vec<_> = (0..20_000)
        .map(|n| format!("{request}.{n}"))
        .chain([last.to_owned()])
        .collect();
    harness.received.expect_ballots(&ids).await;
}

async fn a_drawn_score_follows_its_route(environment: Environment) {
    let harness = environment
        .start_harness(HarnessOptions {
            all_queues: true,
            ..HarnessOptions::default()
        })
        .await;
    let mut score = score("agronomy");
    score["id"] = json!("retried");
    for _ in 0..2 {
        assert_eq!(harness.cast("/scores", &score).await.0, 202);
    }
    let both = testkit::until("both copies arrive", TIMEOUT, async || {
        let copies = harness
            .received
            .ballots
            .lock()
            .get("retried")
            .cloned()
            .unwrap_or_default();
        if copies.len() == 2 {
            Ok(copies)
        } else {
            Err(format!("{} arrived", copies.len()))
        }
    });
    let drawn = both.await.unwrap();
    assert_eq!(drawn[0].values, drawn[1].values, "a retry draws the same");
    let outcome = drawn[0].values.last().unwrap();
    assert!(["winner", "loser"].contains(&outcome.as_str()));
    let header = harness.received.headers.lock()[&drawn[0].batch].clone();
    assert_eq!(header.words, ["boxing", outcome]);
}

async fn a_graceful_stop_publishes_last_beats(environment: Environment) {
    let mut harness = environment
        .start_harness(HarnessOptions {
            all_queues: true,
            ..HarnessOptions::default()
        })
        .await;
    let (_, answer) = harness.cast("/votes", &vote("one")).await;
    let (_, more) = harness.cast("/scores", &score("engineering")).await;
    let ids = [&answer, &more].map(|a| a["ids"][0].as_str().unwrap().to_owned());
    harness.received.expect_ballots(&ids).await;
    let (bus, received) = (harness.context.bus.clone(), harness.received.clone());
    harness.stop.cancel();
    harness.service.take().unwrap().await.unwrap();
    let stop = tokio_util::sync::CancellationToken::new();
    for group in messaging::topology::ballot_groups() {
        let (bus, received, stop) = (bus.clone(), received.clone(), stop.clone());
        tokio::spawn(async move { bus.consume(group, received, stop).await });
    }
    testkit::until("the last beats arrive", TIMEOUT, async || {
        let headers = received.headers.lock();
        let last = headers
            .values()
            .filter(|h| h.last && h.ballots == 0 && h.cumulative == 1);
        let contests: std::collections::BTreeSet<_> = last.map(|h| h.contest.clone()).collect();
        if contests.len() == 2 {
            Ok(())
        } else {
            Err(format!("{contests:?}"))
        }
    })
    .await
    .unwrap();
    stop.cancel();
}
