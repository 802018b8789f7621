//! Notices of writes in the catalog.

use contest_records::{
    CatalogChange, CatalogEvent, CatalogLog, ContestRecords, NameDigest, RecordsVersion,
};
use contests::{Definition, samples};
use futures::future::try_join_all;
use jiff::Timestamp;
use rand::{RngExt as _, SeedableRng as _, rngs::StdRng};
use testkit_blobs::{Kind, RecordedBlobs, Store};

fn define(name: &str, days: u64) -> Definition {
    let file = samples::BANDS.replace("name: bands", &format!("name: {name}"));
    Definition::parse(&format!("{file}\nretention: {days}d\n")).expect("a contest")
}

async fn describe_records(records: &ContestRecords, contest: &Definition) -> String {
    let revision = records
        .read_current_revision(&contest.name)
        .await
        .expect("a read");
    let withdrawal = records
        .read_withdrawal(&contest.name)
        .await
        .expect("a read");
    format!(
        "{revision:?} {withdrawal:?} {:?}",
        records.read_revealed_gate(contest).await.expect("a read")
    )
}

#[tokio::test]
async fn records_with_the_same_version_are_the_same_wherever_writers_crash() {
    let store = Store::open(Kind::Embedded).await.expect("a store");
    let reader = ContestRecords::new(store.blobs.clone());
    let mut random = StdRng::seed_from_u64(1);
    for episode in 0..12 {
        let name = &format!("c{episode}");
        let mut known = (RecordsVersion::default(), String::new());
        let mut may_have_crashed = false;

        for step in 1..=8 {
            let writes = if random.random_ratio(1, 5) {
                random.random_range(0..4)
            } else {
                usize::MAX
            };
            may_have_crashed |= writes < usize::MAX;
            let writer =
                ContestRecords::new(RecordedBlobs::with_write_limit(store.blobs.clone(), writes));
            let contest = define(name, step);
            let is_written = match random.random_range(0..5) {
                0 => writer.put_definition(&contest).await.is_ok(),
                1 => writer.change_gate(name, |_| Ok::<_, ()>(())).await.is_ok(),
                2 => writer
                    .withdraw_contest(name, Timestamp::now())
                    .await
                    .is_ok(),
                3 => writer.restore_contest(name).await.is_ok(),
                _ => writer.put_reveal(&contest, 0, step).await.is_ok(),
            };

            let catalog = reader.catalog().read().await.expect("a catalog");
            let version = catalog.find_version(name);
            let content = describe_records(&reader, &contest).await;
            assert!(
                content == known.1 || !version.is_same_as(known.0),
                "{name} has changed unnoticed in step {step}"
            );
            assert!(
                may_have_crashed || (is_written && version.is_same_as(version)),
                "{name} is still polled"
            );
            known = (version, content);

            reader
                .catalog()
                .write_snapshot_if_due()
                .await
                .expect("a snapshot");
            assert_eq!(
                CatalogLog::new(&reader).read().await.expect("a catalog"),
                catalog
            );
        }
    }
}

#[tokio::test]
async fn a_contest_is_polled_while_an_announced_write_may_still_arrive() {
    let store = Store::open(Kind::Embedded).await.expect("a store");
    let paused = ContestRecords::new(RecordedBlobs::with_write_limit(store.blobs.clone(), 1));
    paused
        .restore_contest("gala")
        .await
        .expect_err("only the first notice is stored");
    let other = ContestRecords::new(store.blobs.clone());
    other.restore_contest("gala").await.expect("a write");

    let version = other.catalog().last().find_version("gala");
    assert!(!version.is_same_as(version));
}

#[tokio::test]
async fn concurrent_writes_share_notices_and_hold_up_no_organizer() {
    let store = Store::open(Kind::Embedded).await.expect("a store");
    let records = ContestRecords::new(store.blobs.clone());
    let catalog = CatalogLog::new(&records);
    let before = catalog.read().await.expect("a catalog");

    let names: Vec<_> = (0..20).map(|number| format!("c{number}")).collect();
    try_join_all(names.iter().map(|name| records.restore_contest(name)))
        .await
        .expect("writes");
    assert!(
        store
            .blobs
            .list("_organized/", None, usize::MAX)
            .await
            .expect("a list")
            .len()
            <= names.len() + 1
    );

    let delete = |name| CatalogChange::Event(CatalogEvent::Deleted(NameDigest::of(name)));
    assert!(
        catalog
            .try_change(&before, delete("a"))
            .await
            .expect("an answer")
    );
    assert!(
        !catalog
            .try_change(&before, delete("b"))
            .await
            .expect("an answer")
    );
}
