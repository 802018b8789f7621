//! Forgets a person whom a hidden field names.

use ballots::LogQuery;
use contests::{Definition, forgetting::Forgetting};

use crate::{
    harness::{Harness, expect_counted},
    on_both,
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
