//! Regular audits cost nothing for a quiet contest, and still notice when it changes.

use std::{sync::Arc, time::Duration};

use contest_records::CountSource;
use contests::{Gate, audit::AcceptedCount};
use jiff::Timestamp;
use uuid::Uuid;

use crate::{
    flaky_log::FlakyLog,
    harness::{Harness, LONG, definition, expect_counted},
};

async fn store_count(harness: &Harness, contest: &str, producer: u128) {
    let producer = Uuid::from_u128(producer);
    let count = AcceptedCount {
        producer,
        ballots: 1,
        confirmed: 1,
        ballots_up_to_confirmed: 1,
        time: Timestamp::now(),
    };
    harness
        .context
        .contest_records()
        .put_accepted(contest, &count, CountSource::Producer)
        .await
        .expect("stored");
}

#[tokio::test(flavor = "multi_thread")]
async fn quiet_contests_are_not_audited_again_until_one_loses_a_ballot() {
    let harness = Harness::embedded("").await;
    let log = FlakyLog::new(harness.stores.ballots.clone());
    let harness = harness.with_log(log.clone());
    for number in 0..10 {
        let contest = definition(&format!("c{number}"), "");
        harness
            .context
            .contest_records()
            .put_definition(&contest)
            .await
            .expect("stored");
        let batch = harness.batch_with_header(&[("a", "x", None)], |header| {
            (header.contest, header.revision) = (contest.name.clone(), contest.revision());
            (
                header.number,
                header.cumulative,
                header.confirmed,
                header.last,
            ) = (1, 1, 0, true);
        });
        expect_counted(&harness.new_counter().count_batches(&[batch]).await);
        store_count(&harness, &contest.name, 7).await;
    }

    testkit::until("a pass reads no quiet contest", LONG, async || {
        // Longer than gates are cached in any case.
        tokio::time::sleep(Duration::from_millis(1_100)).await;
        harness.blobs.take_requests();
        let sums_before = log.count_calls("sum_ledger");
        harness.tally.audit_all().await.expect("audited");

        let sums = log.count_calls("sum_ledger") - sums_before;
        let mut requests = harness.blobs.take_requests();
        requests.retain(|request| !request.starts_with("get _organized/"));
        let is_cheap = sums == 1 && requests == ["list _accepted/", "list _contests/"];
        if is_cheap {
            Ok(())
        } else {
            Err(format!("{sums} sums, {requests:?}"))
        }
    })
    .await
    .expect("it reads none");

    // The broker has lost the batch of another ingest, so no tally has seen it.
    store_count(&harness, "c3", 8).await;
    harness.tally.audit_all().await.expect("audited");
    log.refuse_calls("sum_ledger", "");
    let standings = harness
        .tally
        .read_standings_data(Arc::new(definition("c3", "")), &Gate::default())
        .await;
    let status = standings.expect("standings").status;
    assert_eq!((status.lost, status.settled), (1, false));
}
