//! Tests of records that every store has to pass.

use std::sync::Arc;

use blobs::Blobs;
use contest_records::{
    AcceptedBallots, CatalogChange, CatalogEvent, CatalogLog, ContestRecords, CountSource,
    NameDigest, OrganizedContest,
};
use contests::{Definition, Gate, NumberedGate, audit::AcceptedCount, gate::GateStep};
use futures::future::join_all;
use jiff::{SignedDuration, Timestamp};

type Store = Arc<dyn Blobs>;

pub async fn concurrent_changes_of_a_gate_are_all_kept(store: Store) {
    let (records, now) = (ContestRecords::new(store), Timestamp::now());
    let change = |contest: String, open: bool, hours: i64| {
        let (records, at) = (records.clone(), now + SignedDuration::from_hours(hours));
        async move {
            records
                .change_gate(&contest, |gate| {
                    gate.add_command(GateStep { open, at }, now)
                })
                .await
        }
    };
    for round in 0..5 {
        let contest = format!("c{round}");
        assert_eq!(
            records.read_gate(&contest).await.expect("a read"),
            Gate::default()
        );
        // A command cancels only steps after its own, so the earliest step stays, whatever the order of the commands.
        let changes =
            join_all((1..=6).map(|hours| change(contest.clone(), hours > 1, hours))).await;
        let mut numbers: Vec<u32> = changes
            .into_iter()
            .map(|changed| changed.expect("a change").number)
            .collect();
        numbers.sort_unstable();
        assert_eq!(numbers, [1, 2, 3, 4, 5, 6]);
        let gate = records.read_gate(&contest).await.expect("a read");
        assert_eq!(
            gate.steps[0],
            GateStep {
                open: false,
                at: now + SignedDuration::from_hours(1)
            }
        );
        assert_eq!(
            records.read_gate_after(&contest, 2).await.expect("a read"),
            Some(NumberedGate { number: 6, gate })
        );
        assert_eq!(
            records.read_gate_after(&contest, 6).await.expect("a read"),
            None
        );
    }
}

pub async fn counts_of_a_producer_and_of_the_ledger_are_merged_and_followed(store: Store) {
    let records = ContestRecords::new(store);
    let producer = "00000000-0000-0000-0000-000000000001"
        .parse()
        .expect("a UUID");
    let count = |ballots, confirmed, ballots_up_to_confirmed| AcceptedCount {
        producer,
        ballots,
        confirmed,
        ballots_up_to_confirmed,
        time: Timestamp::UNIX_EPOCH,
    };
    let mut known = AcceptedBallots::default();
    // The first two writes may show the same time.
    let steps = [
        (count(90, 9, 90), CountSource::Producer, count(90, 9, 90)),
        (
            count(100, 10, 100),
            CountSource::Producer,
            count(100, 10, 100),
        ),
        (count(110, 0, 0), CountSource::Ledger, count(110, 10, 100)),
    ];
    for (written, source, expected) in steps {
        records
            .put_accepted("songs~2", &written, source)
            .await
            .expect("a write");
        records
            .follow_accepted("songs~2", &mut known)
            .await
            .expect("a read");
        assert_eq!(known.list_counts(), [expected]);
    }
    records.accept_loss("songs~2", 10).await.expect("a write");
    records
        .follow_accepted("songs~2", &mut known)
        .await
        .expect("a read");
    assert_eq!(known.accepted_loss, 10);
    assert_eq!(
        records.list_accepted().await.expect("a list").list_rounds(),
        ["songs~2".to_owned()].into()
    );
    records
        .follow_accepted("songs", &mut known)
        .await
        .expect("a read");
    assert_eq!(
        (known.list_counts(), known.accepted_loss),
        (vec![], 0),
        "another round"
    );
}

pub async fn a_contest_is_withdrawn_once_and_restored(store: Store) {
    let records = ContestRecords::new(store);
    let since = async || records.read_withdrawal("mine").await.expect("a read");
    assert_eq!(since().await, None);
    for second in [1, 2] {
        records
            .withdraw_contest("mine", Timestamp::from_second(second).expect("small"))
            .await
            .expect("a note");
        assert_eq!(
            since().await,
            Some(Timestamp::from_second(1).expect("small"))
        );
    }
    for _ in 0..2 {
        records.restore_contest("mine").await.expect("a note");
        assert_eq!(since().await, None);
    }
    assert!(records.list_contests().await.expect("a list").is_empty());
}

pub async fn a_tally_cannot_change_what_it_counts(store: Store) {
    let records = ContestRecords::new(store);
    let of = |tallies: &str| {
        let file = format!(
            "name: c\ntitle: C\nkind: votes\nfields: {{a: {{type: string}}, b: {{type: string}}}}\ntallies: {{{tallies}}}"
        );
        Definition::parse(&file).expect("a contest")
    };
    let (first, second) = (of("one: {by: [a]}"), of("other: {by: [b]}"));
    records.put_definition(&first).await.expect("stored");
    records
        .put_definition(&second)
        .await
        .expect("a tally may be replaced by one with another name");
    // The counters of the first tally still exist.
    let refused = records
        .put_definition(&of("one: {by: [b]}"))
        .await
        .expect_err("the tally counts something else");
    assert!(
        refused.to_string().starts_with("rename the tally `one`"),
        "{refused}"
    );
    assert_eq!(
        records.read_current_revision("c").await.expect("a read"),
        Some(second.revision())
    );
    records
        .put_definition(&first)
        .await
        .expect("the first definition is valid again");
}

pub async fn a_definition_is_readable_even_if_it_is_larger_than_its_file(store: Store) {
    let records = ContestRecords::new(store);
    let songs = (0..256)
        .map(|song| format!("{song:x>25}"))
        .collect::<Vec<_>>()
        .join(", ");
    let others: String = ('b'..='j')
        .map(|name| format!("  {name}: {{type: string, values: *songs}}\n"))
        .collect();
    let file = format!(
        "name: c\ntitle: C\nkind: votes\ntallies: {{t: {{by: [a]}}}}\n\
         fields:\n  a: {{type: string, values: &songs [{songs}]}}\n{others}"
    );
    let first = Definition::parse(&file).expect("a contest");
    records.put_definition(&first).await.expect("stored");
    let revision = first.revision();
    assert_eq!(
        records
            .read_definition("c", revision)
            .await
            .expect("readable"),
        Some(first)
    );
    let corrected =
        Definition::parse(&file.replace("title: C", "title: Songs")).expect("a contest");
    records
        .put_definition(&corrected)
        .await
        .expect("a corrected file replaces it");
}

pub async fn a_reveal_ends_when_the_schedule_is_extended(store: Store) {
    let records = ContestRecords::new(store);
    let mut contest = contests::samples::bands();
    records.put_reveal(&contest, 0, 1).await.expect("stored");
    assert_eq!(
        records
            .read_revealed_gate(&contest)
            .await
            .expect("a read")
            .gate
            .revealed_from,
        Some(1)
    );
    contest.open.to = Some(Timestamp::now());
    assert_eq!(
        records
            .read_revealed_gate(&contest)
            .await
            .expect("a read")
            .gate
            .revealed_from,
        None
    );
}

pub async fn an_erased_contest_leaves_no_name_and_every_reader_finds_its_next_edition(
    store: Store,
) {
    let records = ContestRecords::new(store.clone());
    let (writer, follower) = (CatalogLog::new(&records), CatalogLog::new(&records));
    let organize = |name: &str| {
        let tenant = "shop".parse().expect("a name");
        CatalogChange::Organized(OrganizedContest {
            name: name.to_owned(),
            tenant,
            revision: None,
            is_orphaned: false,
        })
    };
    let deletion = CatalogChange::Event(CatalogEvent::Deleted(NameDigest::of("gala")));
    for change in [
        organize("gala"),
        organize("kept"),
        organize("gala"),
        deletion,
    ] {
        writer
            .change(|_| Some(change.clone()))
            .await
            .expect("stored");
        follower.read().await.expect("a read");
    }
    writer
        .finish_erasures(&writer.last())
        .await
        .expect("erased");
    for entry in store
        .list("_organized/", None, usize::MAX)
        .await
        .expect("a list")
    {
        let body = store
            .get(&entry.key)
            .await
            .expect("a read")
            .expect("listed");
        assert!(
            !String::from_utf8_lossy(&body).contains("gala"),
            "{}",
            entry.key
        );
    }
    let expected = writer.last();
    assert_eq!(expected.find_edition("gala").qualify("gala"), "gala_2");
    assert!(
        expected.is_deleted("gala") && !expected.is_deleted("gala_2") && !expected.has_erasures()
    );
    assert_eq!(follower.read().await.expect("a read"), expected);
    assert_eq!(
        CatalogLog::new(&records).read().await.expect("a read"),
        expected
    );
    store.delete("_organized/snapshot").await.expect("deleted");
    assert_eq!(
        CatalogLog::new(&records).read().await.expect("a read"),
        expected
    );
}
