//! Forgets a person whom a hidden field or a dead letter names.

use ballots::LogQuery;
use base64::{Engine as _, prelude::BASE64_STANDARD};
use contest_records::PendingVoter;
use contests::{Batch, Definition, forgetting::Forgetting};
use task_model::Tenant;
use tokio_util::sync::CancellationToken;

use crate::{
    harness::{Harness, LONG, expect_counted},
    on_both,
    queues::start_counting,
};

on_both! { "": only_the_ballots_with_the_text_lose_their_hidden_fields }

async fn only_the_ballots_with_the_text_lose_their_hidden_fields(harness: Harness) {
    let casts = [
        ("1", "Ana@example.org", None),
        ("2", "ana@example.org", Some("judge")),
        ("3", "bo@example.org", None),
    ];
    expect_counted(
        &harness
            .new_counter()
            .count_batches(&[harness.batch(&casts)])
            .await,
    );

    let fields = "{name: {type: string}, rank: {type: integer}}";
    let file = format!(
        "{{name: c, title: C, kind: votes, fields: {fields}, tallies: {{t: {{by: [rank]}}}}, hidden: [name]}}"
    );
    let person = Forgetting::of_hidden_text(
        &[&Definition::parse(&file).expect("a contest")],
        "ANA@example.org",
    );
    let (log, contest) = (&harness.stores.ballots, &harness.contest.name);
    assert_eq!(
        log.forget_voter(contest, &person).await.expect("forgotten"),
        2
    );

    let rows = log
        .query_log(
            contest,
            &LogQuery {
                limit: 9,
                ..LogQuery::default()
            },
        )
        .await
        .expect("the log")
        .rows;
    let rows: Vec<_> = rows
        .iter()
        .map(|row| (row.id.as_str(), row.voter.as_deref(), row.values.len()))
        .collect();
    assert_eq!(
        rows,
        [("3", None, 2), ("2", Some("judge"), 1), ("1", None, 1)]
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_dead_letter_loses_the_forgotten_name_and_keeps_its_other_ballots() {
    let harness = Harness::embedded("").await;
    let invalid = harness.batch(&[("1", " x", Some("ana")), ("2", " x", Some("bo"))]);
    expect_counted(&harness.new_counter().count_batches(&[invalid]).await);

    let records = harness.context.contest_records();
    let pending = PendingVoter {
        contest: harness.contest.name.clone(),
        voter: "ana".to_owned(),
        pseudonym: "forgotten-1".to_owned(),
        actor: "test".to_owned(),
        tenant: Tenant::local().name,
    };
    records.add_pending_voter(&pending).await.expect("stored");

    let stop = CancellationToken::new();
    let counting = start_counting(&harness, &stop);
    let is_forgotten = async || {
        let pending = records.list_pending_voters().await.expect("a list");
        pending.is_empty().then_some(()).ok_or("not yet")
    };
    testkit::until("the voter is forgotten", LONG, is_forgotten)
        .await
        .expect("forgotten");
    stop.cancel();
    counting.await.expect("no panic");

    let letters = harness
        .context
        .bus
        .list_dead_letters(9)
        .await
        .expect("a list");
    let [letter] = &letters[..] else {
        panic!("{letters:?}")
    };
    let body = BASE64_STANDARD.decode(&letter.body).expect("base64");
    let batch = Batch::decode(&body).expect("a batch");
    let voters: Vec<_> = batch.ballots.iter().map(|ballot| ballot.voter).collect();
    assert_eq!(voters, [Some("forgotten-1"), Some("bo")]);
}
