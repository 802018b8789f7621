//! Visibility of logged ballots from earlier revisions.

use bootstrap::{app, serve};
use serde_json::Value;
use tokio::net::TcpListener;
use tokio_util::sync::CancellationToken;

use crate::{
    harness::{Harness, expect_counted},
    on_both,
};

on_both! {
    "":
    a_hidden_field_stays_hidden_after_its_contest_drops_it,
}

async fn get_ballots(harness: &Harness, rest: &str) -> (u16, Value) {
    // A new tally has no cached revision.
    let tally = tally::TallyService::new(&harness.context, harness.stores.clone(), &harness.config);
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let url = format!(
        "http://{}/contests/{}/ballots{rest}",
        listener.local_addr().expect("bound"),
        harness.contest.name
    );
    let stop = CancellationToken::new();
    let serving = tokio::spawn(serve(
        listener,
        app(&harness.context, tally::routes(&tally)),
        None,
        stop.clone(),
    ));
    let answer = reqwest::Client::builder()
        .no_proxy()
        .tls_certs_only([])
        .build()
        .expect("a client")
        .get(url)
        .send()
        .await
        .expect("an answer");
    let (status, body) = (answer.status().as_u16(), answer.json().await.expect("JSON"));
    stop.cancel();
    serving.await.expect("it ends");
    (status, body)
}

async fn a_hidden_field_stays_hidden_after_its_contest_drops_it(harness: Harness) {
    bootstrap::install_tls();
    let name = &harness.contest.name;
    let revision = |fields: &str, hidden: &str| {
        let file = format!(
            "name: {name}\ntitle: C\nkind: votes\nfields: {{{fields}}}\ntallies: {{ranks: {{by: [rank]}}}}\nhidden: [{hidden}]\n"
        );
        contests::Definition::parse(&file).expect("a contest")
    };
    let rank = "rank: {type: integer, min: 1, max: 5}";
    // The harness's ballots have a field `name`, which stands for personal data here.
    let first = revision(&format!("name: {{type: string}}, {rank}"), "voter, name");
    let second = revision(rank, "voter");
    harness
        .context
        .contest_records()
        .put_definition(&first)
        .await
        .expect("stored");
    let batch = harness.batch_with_header(&[("a", "ana@example.org", None)], |header| {
        header.revision = first.revision()
    });
    expect_counted(&harness.new_counter().count_batches(&[batch]).await);
    let (_, page) = get_ballots(&harness, "").await;
    assert_eq!(
        page["ballots"][0]["fields"],
        serde_json::json!({"rank": 3}),
        "{page}"
    );
    harness
        .context
        .contest_records()
        .put_definition(&second)
        .await
        .expect("stored");
    let (_, page) = get_ballots(&harness, "").await;
    assert_eq!(
        page["ballots"][0]["fields"],
        serde_json::json!({"rank": 3}),
        "{page}"
    );
    assert_eq!(
        get_ballots(&harness, "?name=ana@example.org").await.0,
        400,
        "a filter must not reveal it either"
    );
}
