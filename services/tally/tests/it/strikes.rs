//! Strikes in a contest without a jury.

use audience::Receipt;
use contests::{
    Ballot, Definition, FieldValue, Standings, batch::append_single_ballot, gate::ContestState,
    standings::StandingsStatus, strike::StrikeCommand,
};
use reqwest::StatusCode;
use tally::{CountError, DeliveredBatch};
use uuid::Uuid;

use crate::{
    flaky_log::FlakyLog,
    harness::{Harness, expect_counted},
    http::Served,
    on_both,
};

on_both! {
    "voters: {max_ballots: 2}":
    a_strike_counts_once_on_any_replica_and_survives_a_rebuild,
    the_next_best_value_replaces_a_struck_one,
    a_strike_waits_for_a_ballot_that_is_only_logged,
}

impl Harness {
    pub fn batch_of_strike(&self, command: &StrikeCommand) -> DeliveredBatch {
        let entry = command
            .to_entry(&self.contest)
            .expect("it fits the contest");
        let mut segments = Vec::new();
        append_single_ballot(&mut segments, command.tenant(), Uuid::now_v7(), &entry);
        self.batch_of_segments(1, &segments, |_| {})
    }

    /// Counts a batch on a new replica, a millisecond after the one before it.
    async fn count_later(&self, create: impl FnOnce() -> DeliveredBatch) {
        tokio::time::sleep(std::time::Duration::from_millis(2)).await;
        expect_counted(&self.new_replica().count_batches(&[create()]).await);
    }

    /// Returns the rows of a tally, and then the numbers of counted and struck ballots.
    async fn describe(&self, tally: &str) -> String {
        let status = StandingsStatus::new(ContestState::Open);
        let Standings {
            tallies, totals, ..
        } = Standings::rank(
            &self.contest,
            &self.read_counts().await,
            status,
            <_>::default(),
        );
        let rows: String = tallies[tally]
            .rows
            .iter()
            .map(|row| row.key.concat() + &row.format_value() + " ")
            .collect();
        format!("{rows}{}/{}", totals.counted, totals.struck)
    }
}

pub fn strike_ballot(id: &str, undo: bool) -> StrikeCommand {
    StrikeCommand {
        ballot: Some(id.to_owned()),
        undo,
        ..StrikeCommand::default()
    }
}

async fn a_strike_counts_once_on_any_replica_and_survives_a_rebuild(harness: Harness) {
    let casts = [
        ("1", "a", Some("desk")),
        ("2", "b", Some("trial")),
        ("3", "a", Some("trial")),
        ("4", "b", Some("trial")),
    ];
    harness.count_later(|| harness.batch(&casts)).await;
    assert_eq!(harness.describe("sums").await, "a6 b3 3/0");
    let voter = StrikeCommand {
        voter: Some("trial".to_owned()),
        ..StrikeCommand::default()
    };
    let first = [harness.batch_of_strike(&voter)];
    let second = [harness.batch_of_strike(&voter)];
    let one = harness.new_replica();
    let other = harness.new_replica();
    let results = tokio::join!(one.count_batches(&first), other.count_batches(&second));
    expect_counted(&results.0.into_iter().chain(results.1).collect::<Vec<_>>());
    expect_counted(&other.count_batches(&first).await);
    harness
        .count_later(|| harness.batch_of_strike(&voter))
        .await;
    harness
        .count_later(|| harness.batch_of_strike(&strike_ballot("2", false)))
        .await;
    assert_eq!(harness.describe("sums").await, "a3 1/2");
    harness
        .count_later(|| harness.batch_of_strike(&strike_ballot("2", true)))
        .await;
    assert_eq!(harness.describe("sums").await, "a3 b3 2/1");
    // The voter's limit does not apply to the entries of the organizer.
    harness
        .count_later(|| {
            harness.batch_of_strike(&StrikeCommand {
                undo: true,
                ..voter.clone()
            })
        })
        .await;
    harness
        .count_later(|| harness.batch_of_strike(&strike_ballot("1", false)))
        .await;
    assert_eq!(harness.describe("names").await, "a1 b1 2/1");
    harness.expect_agreement().await;
    harness
        .tally
        .rebuild(&harness.contest.name)
        .await
        .expect("rebuilt");
    harness.expect_agreement().await;
    assert_eq!(harness.describe("names").await, "a1 b1 2/1");
}

async fn a_strike_waits_for_a_ballot_that_is_only_logged(harness: Harness) {
    let counter = harness.new_counter();
    let ballot = [harness.batch(&[("1", "a", None)])];
    counter.log_ballots(&ballot).await.expect("logged");
    tokio::time::sleep(std::time::Duration::from_millis(2)).await;
    let batches = [
        harness.batch_of_strike(&strike_ballot("1", false)),
        harness.batch(&[("2", "b", None)]),
    ];
    assert!(matches!(
        counter.count_batches(&batches).await[..],
        [Err(CountError::Retry(_)), Ok(())]
    ));
    expect_counted(&counter.count_batches(&ballot).await);
    expect_counted(&counter.count_batches(&batches).await);
    assert_eq!(harness.describe("names").await, "b1 1/1");
}

async fn the_next_best_value_replaces_a_struck_one(mut harness: Harness) {
    let mut value: serde_json::Value =
        serde_json::from_str(harness.contest.canonical_json()).expect("JSON");
    value["tallies"]["best"] = serde_json::json!({ "by": ["name"], "best": "rank" });
    harness.contest = Definition::parse(&value.to_string()).expect("a contest");
    harness
        .context
        .contest_records()
        .put_definition(&harness.contest)
        .await
        .expect("stored");
    for ranks in [[5, 2], [3, 1]] {
        let mut segments = Vec::new();
        for rank in ranks {
            let values = vec![FieldValue::Text("a".into()), FieldValue::Integer(rank)];
            let ballot = Ballot {
                id: Some(rank.to_string().into()),
                voter: Some(rank.to_string().into()),
                values,
            };
            append_single_ballot(&mut segments, "", Uuid::nil(), &ballot);
        }
        harness
            .count_later(|| harness.batch_of_segments(2, &segments, |_| {}))
            .await;
    }
    for (id, expected) in [
        ("5", "a3 3/1"),
        ("3", "a2 2/2"),
        ("1", "a2 1/3"),
        ("2", "0/4"),
    ] {
        harness
            .count_later(|| harness.batch_of_strike(&strike_ballot(id, false)))
            .await;
        assert_eq!(harness.describe("best").await, expected);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_receipt_of_a_struck_ballot_waits_while_the_strikes_cannot_be_read() {
    let harness = Harness::embedded("audience: {}").await;
    let log = FlakyLog::new(harness.stores.ballots.clone());
    let served = Served::new(harness.with_log(log.clone())).await;
    let harness = &served.harness;

    let secret = "ab".repeat(16);
    let id = Receipt::parse(&secret).expect("a receipt").ballot_id();
    harness
        .count_later(|| harness.batch(&[(&id, "a", None)]))
        .await;
    harness
        .count_later(|| harness.batch_of_strike(&strike_ballot(&id, false)))
        .await;
    let url = format!("{}/voted/{}/{secret}", served.url, harness.contest.name);

    log.refuse_calls("has_keys", "");
    let undecided = served.http.get(&url).send().await.expect("an answer");
    assert_eq!(undecided.status(), StatusCode::ACCEPTED);

    log.answer_again();
    let page = served
        .http
        .get(&url)
        .send()
        .await
        .expect("an answer")
        .text()
        .await
        .expect("a page");
    assert!(page.contains("<h1>Not counted</h1>"), "{page}");
}
