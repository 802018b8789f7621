//! Rankings that `tally` reads from the ledger: those of periods, and those with `ties: first`.

use contests::{Definition, batch::BatchHeader};
use jiff::{Timestamp, ToSpan as _};
use reqwest::StatusCode;
use uuid::{NoContext, Uuid};

use crate::{
    harness::{Cast, Harness, LONG, expect_counted},
    http::Served,
    on_both,
    strikes::strike_ballot,
};

on_both! {
    "":
    each_day_has_its_ranking_and_none_is_in_the_counters,
    a_late_tally_counts_earlier_ballots_for_their_own_days,
    a_closed_contest_shows_its_last_day_with_a_ballot,
    a_strike_gives_a_tie_to_the_row_that_was_next,
    parts_in_a_closed_and_an_open_contest_have_the_same_day,
}

const DAILY: &str = "daily: {by: [name], period: day}";

async fn store(harness: &Harness, tallies: &str, keys: &str) -> Definition {
    let file = format!(
        "name: {}\ntitle: C\nkind: votes\ntime_zone: Europe/Madrid\n{keys}\n\
         fields: {{name: {{type: string}}, rank: {{type: integer, min: 1, max: 5}}}}\ntallies: {{names: {{by: [name]}}, {tallies}}}",
        harness.contest.name
    );
    let contest = Definition::parse(&file).expect("a contest");
    harness
        .context
        .contest_records()
        .put_definition(&contest)
        .await
        .expect("stored");
    contest
}

async fn serve(mut harness: Harness, tallies: &str) -> Served {
    harness.contest = store(&harness, tallies, "").await;
    Served::new(harness).await
}

/// Counts a batch of an earlier time. Its id has that time too, unless it has come back from the dead letters.
async fn cast_at(served: &Served, time: &str, is_requeued: bool, casts: &[Cast<'_>]) {
    let time: Timestamp = time.parse().expect("a time");
    let change = |header: &mut BatchHeader| {
        header.time = time;
        if !is_requeued {
            header.batch = Uuid::new_v7(uuid::Timestamp::from_unix(
                NoContext,
                time.as_second().unsigned_abs(),
                0,
            ));
        }
    };
    let batch = served.harness.batch_with_header(casts, change);
    expect_counted(&served.harness.new_counter().count_batches(&[batch]).await);
}

/// Waits until a tally has these places, keys and values.
async fn expect_rows(served: &Served, tally: &str, query: &str, expected: &str) {
    let compared = testkit::until(tally, LONG, || async {
        let (_, standings) = served
            .get(&format!("/standings?tally={tally}{query}"))
            .await;
        let rows = standings["tallies"][tally]["rows"]
            .as_array()
            .ok_or(standings.to_string())?;
        let rows = rows.iter().map(|row| {
            format!(
                "{}.{}={}",
                row["rank"],
                row["key"][0].as_str().unwrap_or_default(),
                row["value"]
            )
        });
        let found = Vec::from_iter(rows).join(" ");
        if found == expected {
            Ok(())
        } else {
            Err(format!("{query}: {found}"))
        }
    });
    compared.await.expect(expected);
}

/// October 26 has 25 hours in Madrid.
async fn cast_around_the_change_of_clocks(served: &Served) {
    cast_at(served, "2025-10-25T21:59:59Z", false, &[("1", "a", None)]).await;
    cast_at(
        served,
        "2025-10-25T22:00:00Z",
        false,
        &[("2", "b", None), ("3", "c", None)],
    )
    .await;
    cast_at(served, "2025-10-26T22:59:59Z", true, &[("4", "b", None)]).await;
    cast_at(served, "2025-10-26T23:00:00Z", false, &[("5", "d", None)]).await;
}

async fn each_day_has_its_ranking_and_none_is_in_the_counters(harness: Harness) {
    let served = serve(harness, DAILY).await;
    cast_around_the_change_of_clocks(&served).await;
    expect_rows(&served, "daily", "&period=2025-10-25", "1.a=1").await;
    expect_rows(&served, "daily", "&period=2025-10-26", "1.b=2 2.c=1").await;
    expect_rows(&served, "daily", "", "").await;

    // Batches and strikes that arrive later change a day that has been read.
    cast_at(&served, "2025-10-26T12:00:00Z", false, &[("6", "c", None)]).await;
    cast_at(&served, "2025-10-26T12:00:01Z", true, &[("7", "c", None)]).await;
    expect_rows(&served, "daily", "&period=2025-10-26", "1.c=3 2.b=2").await;
    let strike = served.harness.batch_of_strike(&strike_ballot("4", false));
    expect_counted(&served.harness.new_counter().count_batches(&[strike]).await);
    expect_rows(&served, "daily", "&period=2025-10-26", "1.c=3 2.b=1").await;

    let stored = served
        .harness
        .stores
        .counters
        .read_counts(&served.harness.counter_set(1))
        .await
        .expect("counters");
    assert!(
        stored
            .counters
            .iter()
            .all(|(name, _)| !name.starts_with("daily")),
        "{stored:?}"
    );
    served.harness.lose_counters().await;
    expect_rows(&served, "daily", "&period=2025-10-27", "1.d=1").await;
    served.harness.expect_agreement().await;

    for query in ["?period=yesterday", "?tally=names&period=2025-10-26"] {
        assert_eq!(
            served.get(&format!("/standings{query}")).await.0,
            StatusCode::BAD_REQUEST,
            "{query}"
        );
    }
}

async fn a_late_tally_counts_earlier_ballots_for_their_own_days(harness: Harness) {
    let served = serve(harness, "").await;
    cast_around_the_change_of_clocks(&served).await;

    store(
        &served.harness,
        "late: {by: [name], period: day, best: rank, ties: first}",
        "",
    )
    .await;
    expect_rows(&served, "late", "&period=2025-10-26", "1.b=3 2.c=3").await;

    // The ledger has the time of each batch, so the length of the periods may change.
    store(
        &served.harness,
        "late: {by: [name], period: week, best: rank, ties: first}",
        "",
    )
    .await;
    expect_rows(&served, "late", "&period=2025-10-26", "1.a=3 2.b=3 3.c=3").await;
}

async fn a_closed_contest_shows_its_last_day_with_a_ballot(harness: Harness) {
    let served = serve(harness, DAILY).await;
    cast_around_the_change_of_clocks(&served).await;

    store(
        &served.harness,
        DAILY,
        &format!("open: {{to: {:.0}}}", Timestamp::now() - 1.hour()),
    )
    .await;
    expect_rows(&served, "daily", "", "1.d=1").await;
}

async fn parts_in_a_closed_and_an_open_contest_have_the_same_day(harness: Harness) {
    let mut served = serve(harness, DAILY).await;
    cast_around_the_change_of_clocks(&served).await;
    let closed = store(&served.harness, DAILY, "open: {to: 2025-10-28T00:00:00Z}")
        .await
        .name;

    served.harness.contest = crate::harness::definition(&format!("{closed}-sum"), "");
    let all = format!(
        "{DAILY}, all: {{combine: {{daily: {{}}, other: {{contest: {closed}, tally: daily}}}}}}"
    );
    served.harness.contest = store(&served.harness, &all, "").await;
    cast_at(
        &served,
        "2025-10-26T12:00:00Z",
        false,
        &[("1", "c", None), ("2", "c", None)],
    )
    .await;

    expect_rows(&served, "all", "&period=2025-10-26", "1.c=3 2.b=2").await;
    expect_rows(&served, "all", "", "").await;
}

async fn a_strike_gives_a_tie_to_the_row_that_was_next(harness: Harness) {
    // The amounts that order the ballots of a count are beyond the exact numbers of Redis.
    let served = serve(
        harness,
        "high: {by: [name], best: rank, ties: first}, most: {by: [name], ties: first}",
    )
    .await;
    served
        .cast(&[
            ("1", "c", None),
            ("2", "b", None),
            ("3", "c", None),
            ("4", "a", None),
            ("5", "b", None),
            ("6", "a", None),
        ])
        .await;
    expect_rows(&served, "high", "", "1.c=3 2.b=3 3.a=3").await;
    expect_rows(&served, "most", "", "1.c=2 2.b=2 3.a=2").await;

    for id in ["1", "5", "6"] {
        tokio::time::sleep(std::time::Duration::from_millis(2)).await;
        let strike = served.harness.batch_of_strike(&strike_ballot(id, false));
        expect_counted(&served.harness.new_counter().count_batches(&[strike]).await);
    }
    expect_rows(&served, "high", "", "1.b=3 2.c=3 3.a=3").await;
    expect_rows(&served, "most", "", "1.b=1 2.c=1 3.a=1").await;
}
