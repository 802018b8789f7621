//! A name in two Unicode spellings, with counters and ledger from version `d982ea0`, which counted them separately.

use ballots::KeyDigest;
use contests::{LedgerEntry, ledger::OTHERS_KEY, standings::StandingsFilter};
use testkit::until;

use crate::{
    harness::{Harness, LONG, expect_counted},
    key_limits::pairs,
    on_both,
};

on_both! {
    "voters: {max_ballots: 2}\n":
    both_spellings_count_towards_the_row_of_an_earlier_version,
}

const COMPOSED: &str = "José";
const DECOMPOSED: &str = "Jose\u{301}";

/// Counts a batch like `d982ea0`, in the spelling of the ballots.
async fn count_as_before(harness: &Harness, casts: &[crate::harness::Cast<'_>]) {
    let logged = harness
        .new_counter()
        .log_ballots(&[harness.batch(casts)])
        .await
        .expect("logged");
    let entries: Vec<LedgerEntry> = logged
        .into_iter()
        .map(|logged| logged.expect("it fits"))
        .collect();
    let older = entries.into_iter().map(|mut entry| {
        entry
            .increments
            .iter_mut()
            .for_each(|increment| increment.key = increment.key.replace('é', "e\u{301}"));
        entry
    });
    let stored = harness
        .new_counter()
        .write_entries(&older.collect::<Vec<_>>())
        .await
        .expect("written");
    harness
        .new_counter()
        .update_counters(stored)
        .await
        .expect("counted");
}

async fn both_spellings_count_towards_the_row_of_an_earlier_version(harness: Harness) {
    let harness = harness.with_keys(2).await;
    let contest = harness.contest.name.clone();
    let keys = [KeyDigest::of(DECOMPOSED), KeyDigest::of("Ana")];
    harness
        .stores
        .ballots
        .register_keys(&contest, "names", 0, &keys)
        .await
        .expect("registered");
    count_as_before(
        &harness,
        &[
            ("1", DECOMPOSED, Some("v")),
            ("2", DECOMPOSED, Some("w")),
            ("3", "Ana", None),
        ],
    )
    .await;
    // The tally is full: both spellings count towards the existing row, and a new name gets no row.
    let casts = [
        ("4", COMPOSED, None),
        ("5", DECOMPOSED, None),
        ("6", "Eva", None),
        ("1", COMPOSED, Some("v")),
    ];
    expect_counted(
        &harness
            .new_replica()
            .count_batches(&[harness.batch(&casts)])
            .await,
    );
    let expected = pairs(&[(COMPOSED, 4), ("Ana", 1), (OTHERS_KEY, 1)]);
    assert_eq!(harness.read_tally("names").await, expected);
    harness.expect_agreement().await;
    harness.tally.rebuild(&contest).await.expect("rebuilt");
    let rebuilt = until("the same counts", LONG, || async {
        let rebuilt = harness.read_tally("names").await;
        if rebuilt == expected {
            Ok(())
        } else {
            Err(format!("{rebuilt:?}"))
        }
    });
    rebuilt.await.expect("a rebuild gives the same");
    harness.expect_agreement().await;
    let standings = contests::Standings::rank(
        &harness.contest,
        &harness.read_counts().await,
        contests::standings::StandingsStatus {
            settled: false,
            lost: 0,
            loss_accepted: false,
            version: 0,
            ..contests::standings::StandingsStatus::new(contests::gate::ContestState::Open)
        },
        StandingsFilter::default(),
    );
    let rows: Vec<_> = standings.tallies["names"]
        .rows
        .iter()
        .map(|row| (row.key.concat(), row.value.as_ref().expect("a value").units))
        .collect();
    assert_eq!(rows, [(COMPOSED.to_owned(), 4), ("Ana".to_owned(), 1)]);
}
