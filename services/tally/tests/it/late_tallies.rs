//! Tallies and limits that are added after the first ballots.

use std::sync::Arc;

use contests::{
    Definition, Gate, LedgerEntry, Standings,
    catch_up::{Addition, CountedBallot, Supplement},
    gate::GateStep,
    strike::StrikeCommand,
};
use futures::TryStreamExt as _;
use jiff::{SignedDuration, Timestamp};
use serde_json::{Value, json};
use tally::{DeliveredBatch, TallyService};

use crate::{
    harness::{Harness, LONG, definition, expect_counted},
    on_both,
    strikes::strike_ballot,
};

on_both! {
    "":
    a_late_tally_counts_each_earlier_ballot_once_on_any_replica,
    strikes_before_and_after_a_late_tally_apply_to_it,
    a_ranking_says_which_ballots_it_cannot_count,
    a_higher_limit_gives_earlier_ballots_their_rows,
    a_cut_of_an_earlier_version_is_recounted_unless_its_round_is_closed,
    a_tenant_has_a_limit_of_rows_over_all_its_contests,
    a_batch_with_too_many_rows_for_one_entry_counts_whole,
    a_closed_round_of_an_earlier_version_changes_only_with_a_rebuild,
}

impl Harness {
    /// Changes the contest's JSON, and stores the result as its current revision.
    async fn redefine(&mut self, change: impl FnOnce(&mut Value)) {
        self.contest = self.change_definition(change);
        self.context
            .contest_records()
            .put_definition(&self.contest)
            .await
            .expect("stored");
    }

    fn change_definition(&self, change: impl FnOnce(&mut Value)) -> Definition {
        let mut value: Value = serde_json::from_str(self.contest.canonical_json()).expect("JSON");
        change(&mut value);
        // Stored revisions may have what a new file may not, such as a tally of a hidden field.
        Definition::parse_canonical_json(&value.to_string()).expect("a contest")
    }

    async fn count(&self, batch: DeliveredBatch) {
        expect_counted(&self.new_replica().count_batches(&[batch]).await);
        // A strike concerns the ballots of earlier milliseconds.
        tokio::time::sleep(std::time::Duration::from_millis(2)).await;
    }

    /// Counts a batch as versions before 0.7.0 did.
    async fn count_without_revision(&self, batch: DeliveredBatch) {
        let counter = self.new_counter();
        let mut entry = counter
            .log_ballots(&[batch])
            .await
            .expect("logged")
            .remove(0)
            .expect("an entry");
        entry
            .increments
            .retain(|increment| !increment.tally.starts_with('~'));
        let stored = counter.write_entries(&[entry]).await.expect("written");
        counter.update_counters(stored).await.expect("counted");
    }

    /// Reads the standings from a new replica. Fails if they are settled while a ranking is catching up.
    async fn read_standings(&self) -> Result<Standings, String> {
        let replica = TallyService::new(&self.context, self.stores.clone(), &self.config);
        let data = replica
            .read_standings_data(Arc::new(self.contest.clone()), &Gate::default())
            .await;
        let standings = data
            .map_err(|error| error.to_string())?
            .rank(<_>::default());
        assert!(
            !(standings.settled && is_catching_up(&standings)),
            "{standings:?}"
        );
        Ok(standings)
    }

    /// Waits until no ranking is catching up, and describes one.
    async fn wait_for_ranking(&self, tally: &str) -> String {
        let complete = testkit::until("the rankings have caught up", LONG, || async {
            let standings = self.read_standings().await?;
            if is_catching_up(&standings) {
                Err(format!("{standings:?}"))
            } else {
                Ok(standings)
            }
        });
        let ranking = &complete.await.expect("the rankings catch up").tallies[tally];

        let mut words: Vec<String> = ranking
            .rows
            .iter()
            .map(|row| row.key.concat() + &row.format_value())
            .collect();
        for (name, ballots) in [
            ("left_out", ranking.gaps.left_out),
            ("other_limit", ranking.gaps.other_limit),
            ("others", ranking.others.unwrap_or(0).unsigned_abs()),
        ] {
            words.extend((ballots > 0).then(|| format!("{name}={ballots}")));
        }
        words.join(" ")
    }

    async fn list_entries(&self) -> Vec<LedgerEntry> {
        let entries = self.stores.ballots.stream_entries(&self.contest.name, None);
        entries.try_collect().await.expect("the ledger")
    }
}

fn is_catching_up(standings: &Standings) -> bool {
    standings
        .tallies
        .values()
        .any(|ranking| ranking.gaps.catching_up.is_some())
}

fn add_total(contest: &mut Value) {
    contest["tallies"]["total"] = json!({ "by": ["name"], "sum": "rank" });
}

async fn a_late_tally_counts_each_earlier_ballot_once_on_any_replica(mut harness: Harness) {
    let first_revision = harness.contest.clone();
    harness
        .count(harness.batch(&[("1", "a", None), ("2", "b", None)]))
        .await;
    harness
        .count(harness.batch(&[("1", "a", None), ("3", "a", None)]))
        .await;
    let delayed = harness.batch(&[("4", "b", None)]);
    let before = harness.list_entries().await;
    harness.redefine(add_total).await;

    // A process has crashed between the ledger and the counters.
    let supplement = Supplement::new(
        Addition::Tally("total".to_owned()),
        &harness.contest,
        &first_revision,
    );
    let rows = harness
        .stores
        .ballots
        .read_counted(&harness.contest.name, &[&before[1]])
        .await
        .expect("the log");
    assert_eq!(
        rows.iter().map(|row| row.id.as_str()).collect::<Vec<_>>(),
        ["3"]
    );
    let values = rows[0]
        .values
        .iter()
        .map(|(_, value)| value.clone())
        .collect();
    let mut entry = supplement.create_entry(
        &before[1],
        &[CountedBallot {
            tenant: "",
            id: "3",
            values,
        }],
    );
    contests::catch_up::SupplementNumbers::new(uuid::Uuid::now_v7()).assign(&mut entry);
    harness.tally.sweep(false).await.expect("swept");
    harness
        .new_counter()
        .write_entries(&[entry])
        .await
        .expect("written");

    let progress = harness.read_standings().await.expect("standings").tallies["total"]
        .gaps
        .catching_up;
    assert_eq!(
        progress.map(|progress| (progress.done, progress.total)),
        Some((0, 3))
    );
    harness.count(harness.batch(&[("5", "a", None)])).await;
    assert_eq!(harness.wait_for_ranking("total").await, "a9 b3");

    harness.count(delayed).await;
    assert_eq!(harness.wait_for_ranking("total").await, "a9 b6");
    harness.expect_agreement().await;
    harness
        .tally
        .rebuild(&harness.contest.name)
        .await
        .expect("rebuilt");
    assert_eq!(harness.wait_for_ranking("total").await, "a9 b6");

    let after = harness.list_entries().await;
    assert!(
        before.iter().all(|entry| after.contains(entry)),
        "entries never change"
    );
    let audit = harness
        .tally
        .audit(&harness.contest.name)
        .await
        .expect("an audit");
    assert_eq!(
        (
            audit.totals.batches,
            audit.totals.counted,
            audit.producers.len()
        ),
        (after.len() as u64, 5, 1)
    );
}

async fn strikes_before_and_after_a_late_tally_apply_to_it(mut harness: Harness) {
    harness
        .count(harness.batch(&[
            ("1", "a", Some("trial")),
            ("2", "b", None),
            ("3", "c", None),
        ]))
        .await;
    let voter = StrikeCommand {
        voter: Some("trial".to_owned()),
        ..StrikeCommand::default()
    };
    harness.count(harness.batch_of_strike(&voter)).await;
    harness
        .redefine(|contest| contest["tallies"]["best"] = json!({ "by": ["name"], "best": "rank" }))
        .await;
    assert_eq!(harness.wait_for_ranking("best").await, "b3 c3");

    harness.count(harness.batch(&[("4", "d", None)])).await;
    for id in ["2", "4"] {
        harness
            .count(harness.batch_of_strike(&strike_ballot(id, false)))
            .await;
    }
    assert_eq!(harness.wait_for_ranking("best").await, "c3");

    harness
        .count(harness.batch_of_strike(&StrikeCommand {
            undo: true,
            ..voter
        }))
        .await;
    assert_eq!(harness.wait_for_ranking("best").await, "a3 c3");
    harness.expect_agreement().await;
}

async fn a_ranking_says_which_ballots_it_cannot_count(mut harness: Harness) {
    let expired = Timestamp::now() - SignedDuration::from_hours(48);
    harness
        .count(harness.batch_with_header(&[("1", "a", None)], |header| header.time = expired))
        .await;
    let yesterday = expired + SignedDuration::from_hours(24);
    assert_eq!(
        harness
            .stores
            .ballots
            .delete_expired(&harness.contest.name, yesterday)
            .await
            .expect("deleted"),
        1
    );
    harness.count(harness.batch(&[("2", "a", None)])).await;

    harness
        .redefine(|contest| contest["hidden"] = json!(["rank"]))
        .await;
    harness
        .count(harness.batch(&[("3", "b", None), ("4", "b", None)]))
        .await;
    harness
        .redefine(|contest| {
            add_total(contest);
            contest["hidden"] = json!([]);
            contest["fields"]["town"] = json!({ "type": "string", "optional": true });
            contest["tallies"]["towns"] = json!({ "by": ["town"] });
            contest["voters"] = json!({ "max_ballots": 1 });
        })
        .await;

    assert_eq!(
        harness.wait_for_ranking("total").await,
        "a3 left_out=3 other_limit=4"
    );
    assert_eq!(
        harness.wait_for_ranking("towns").await,
        "left_out=4 other_limit=4"
    );
    assert_eq!(
        harness.wait_for_ranking("names").await,
        "a2 b2 other_limit=4"
    );
}

async fn a_closed_round_of_an_earlier_version_changes_only_with_a_rebuild(mut harness: Harness) {
    harness
        .count_without_revision(harness.batch(&[("1", "a", None), ("2", "b", None)]))
        .await;

    // An earlier version adds the tally, and the contest closes.
    harness.contest = harness.change_definition(|contest| {
        add_total(contest);
        contest["open"] = json!({ "to": "2020-01-01T00:00:00Z" });
    });
    let records = harness.context.contest_records();
    records
        .put_definition(&harness.contest)
        .await
        .expect("stored");
    let marker = format!("_contests/{}/recount", harness.contest.name);
    blobs::Blobs::delete(&*harness.blobs, &marker)
        .await
        .expect("deleted");
    harness
        .count_without_revision(harness.batch(&[("3", "a", None)]))
        .await;

    assert_eq!(harness.wait_for_ranking("total").await, "a3");
    let verified = harness
        .tally
        .verify(&harness.contest.name, false)
        .await
        .expect("compared");
    assert_eq!(
        (verified.agrees, verified.gaps),
        (false, [("total".to_owned(), 2)].into())
    );

    harness
        .tally
        .rebuild(&harness.contest.name)
        .await
        .expect("rebuilt");
    let standings = harness.read_standings().await.expect("standings");
    assert!(!is_catching_up(&standings), "the rebuild has waited");
    assert_eq!(harness.wait_for_ranking("total").await, "a6 b3");
    harness.expect_agreement().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_wider_limit_is_reported_only_if_the_earlier_one_has_refused_a_ballot() {
    let mut harness = Harness::embedded("voters: {max_ballots: 1}").await;
    harness
        .count(harness.batch(&[("1", "a", Some("ana"))]))
        .await;
    harness
        .redefine(|contest| contest["voters"]["max_ballots"] = json!(2))
        .await;
    harness
        .count(harness.batch(&[
            ("2", "b", Some("bo")),
            ("3", "b", Some("bo")),
            ("4", "b", Some("bo")),
        ]))
        .await;
    assert_eq!(harness.wait_for_ranking("names").await, "b2 a1");

    harness
        .redefine(|contest| contest["voters"]["max_ballots"] = json!(3))
        .await;
    assert_eq!(
        harness.wait_for_ranking("names").await,
        "b2 a1 other_limit=2"
    );
}

#[tokio::test(flavor = "multi_thread")]
async fn a_tally_that_this_version_adds_counts_the_ballots_of_an_earlier_one_even_after_the_close()
{
    let mut harness = Harness::embedded("open: {to: 2020-01-01T00:00:00Z}").await;
    harness
        .count_without_revision(harness.batch(&[("1", "a", None), ("2", "a", None)]))
        .await;
    harness.redefine(add_total).await;
    assert_eq!(harness.wait_for_ranking("total").await, "a6");
}

impl Harness {
    /// Counts one batch with a ballot for each name.
    async fn count_names(&self, names: impl IntoIterator<Item = String>) {
        let names = Vec::from_iter(names);
        let casts = Vec::from_iter(names.iter().map(|name| (&**name, &**name, None)));
        self.count(self.batch(&casts)).await;
    }

    async fn limit_sums(&mut self, rows: usize) {
        self.redefine(|contest| contest["tallies"]["sums"]["max_keys"] = rows.into())
            .await;
    }
}

async fn a_higher_limit_gives_earlier_ballots_their_rows(mut harness: Harness) {
    harness.limit_sums(1).await;
    let casts = [
        ("1", "a", None),
        ("2", "b", None),
        ("3", "b", None),
        ("4", "c", None),
        ("5", "b", None),
    ];
    harness.count(harness.batch(&casts)).await;
    let delayed = harness.batch(&[("6", "d", None)]);
    harness
        .count(harness.batch_of_strike(&strike_ballot("2", false)))
        .await;
    assert_eq!(harness.wait_for_ranking("sums").await, "a3 others=9");

    harness.limit_sums(2).await;
    assert_eq!(harness.wait_for_ranking("sums").await, "b6 a3 others=3");
    harness
        .count(harness.batch_of_strike(&strike_ballot("3", false)))
        .await;
    assert_eq!(harness.wait_for_ranking("sums").await, "a3 b3 others=3");

    harness.limit_sums(10).await;
    harness.count(delayed).await;
    harness
        .count(harness.batch_of_strike(&strike_ballot("2", true)))
        .await;
    assert_eq!(harness.wait_for_ranking("sums").await, "b6 a3 c3 d3");
    assert!(
        harness
            .read_standings()
            .await
            .expect("standings")
            .cut
            .is_empty()
    );
    harness.expect_agreement().await;
}

async fn a_cut_of_an_earlier_version_is_recounted_unless_its_round_is_closed(mut harness: Harness) {
    harness.limit_sums(1).await;
    harness
        .count_without_revision(harness.batch(&[("1", "a", None), ("2", "b", None)]))
        .await;
    harness.limit_sums(2).await;

    let close = GateStep {
        open: false,
        at: Timestamp::now(),
    };
    let closed = Gate {
        steps: vec![close],
        ..Gate::default()
    };
    let data = harness
        .tally
        .read_standings_data(Arc::new(harness.contest.clone()), &closed);
    let standings = data.await.expect("standings").rank(<_>::default());
    assert_eq!(
        (standings.tallies["sums"].others, standings.cut),
        (Some(3), vec![])
    );
    assert_eq!(harness.list_entries().await.len(), 1);

    let recounted = testkit::until("the open round is recounted", LONG, || async {
        let rows = harness.wait_for_ranking("sums").await;
        if rows == "a3 b3" { Ok(()) } else { Err(rows) }
    });
    recounted.await.expect("both ballots have rows");
}

async fn a_tenant_has_a_limit_of_rows_over_all_its_contests(mut harness: Harness) {
    harness.config.tenant_row_megabytes = 1;
    let names = |numbers: std::ops::Range<u32>| numbers.map(|number| format!("{number:020}"));
    let only_names =
        |contest: &mut Value| contest["tallies"] = json!({ "names": { "by": ["name"] } });
    let count_rows = async |harness: &Harness| {
        let standings = harness.read_standings().await.expect("standings");
        (standings.tallies["names"].size, standings.cut.len())
    };

    // The first 10,000 rows are free, and the next 12,000 take 85 bytes each.
    harness.redefine(only_names).await;
    for first in (0..26_000).step_by(2_000) {
        harness.count_names(names(first..first + 2_000)).await;
    }
    assert_eq!(count_rows(&harness).await, (22_000, 1));

    harness.contest = definition(&format!("{}-2", harness.contest.name), "");
    harness.redefine(only_names).await;
    for first in (0..12_000).step_by(2_000) {
        harness.count_names(names(first..first + 2_000)).await;
    }
    assert_eq!(count_rows(&harness).await, (10_000, 1));
}

async fn a_batch_with_too_many_rows_for_one_entry_counts_whole(mut harness: Harness) {
    // Each ballot adds to 128 counters, which makes 7 MB of increments.
    let tally = json!({ "by": ["name"], "average": "rank", "drop_extremes": true });
    let tallies = (0..32).map(|number| (format!("t{number:039}"), tally.clone()));
    harness
        .redefine(|contest| {
            contest["tallies"] = Value::Object(tallies.collect());
            contest["board"] = format!("t{:039}", 0).into();
        })
        .await;
    harness
        .count_names((0..450).map(|number| format!("{number:064}")))
        .await;

    let rows = harness.wait_for_ranking(&format!("t{:039}", 31)).await;
    assert_eq!(rows.split(' ').count(), 450);
    let sizes = harness
        .list_entries()
        .await
        .into_iter()
        .map(|entry| entry.increments.len());
    assert!(sizes.max() < Some(450 * 128));
}
