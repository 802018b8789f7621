//! Tests of the sweep: which records it deletes and which it keeps.

use std::sync::Arc;

use blobs::Blobs;
use bytes::Bytes;
use jiff::{SignedDuration, Timestamp};
use task_model::{
    Action, Command, Rendered, TaskId,
    record::{Ending, ValidationReport},
};
use task_records::{IdempotencyClaim, NameClaim, Records, SweepReport};

use crate::records_contract::{command, key, last_revision, name, outcome, tenant};

type Store = Arc<dyn Blobs>;

async fn sweep_in_days(records: &Records, days: i64) -> SweepReport {
    task_records::sweep(
        records,
        Timestamp::now() + SignedDuration::from_hours(days * 24),
    )
    .await
    .expect("a sweep")
}

pub async fn a_task_that_was_never_processed_is_deleted_after_seven_days(store: Store) {
    let (records, id) = (Records::new(store), TaskId::new());
    records
        .names()
        .claim_name(&tenant(), &name("demo"), id)
        .await
        .expect("a claim");
    records
        .create_command(&command(id, 1))
        .await
        .expect("a create");
    let cancel = Command {
        action: Action::Delete,
        ..command(id, 2)
    };
    records.create_command(&cancel).await.expect("a create");
    let waits = SweepReport {
        lost_commands: vec![(key(id), vec![1, 2])],
        ..SweepReport::default()
    };
    assert_eq!(sweep_in_days(&records, 6).await, waits);
    let swept = sweep_in_days(&records, 8).await;
    assert_eq!(
        swept,
        SweepReport {
            tasks: vec![key(id)],
            names: 1,
            ..SweepReport::default()
        }
    );
    assert_eq!(last_revision(&records, &key(id)).await, None);
    let again = records
        .names()
        .claim_name(&tenant(), &name("demo"), TaskId::new())
        .await
        .expect("a claim");
    assert_eq!(again, NameClaim::Claimed);
}

pub async fn a_task_that_runs_for_weeks_is_kept(store: Store) {
    let (records, id) = (Records::new(store), TaskId::new());
    records
        .names()
        .claim_name(&tenant(), &name("demo"), id)
        .await
        .expect("a claim");
    records
        .create_command(&command(id, 1))
        .await
        .expect("a create");
    records
        .put_rendered(&key(id), 1, &Rendered::default())
        .await
        .expect("a put");
    assert_eq!(sweep_in_days(&records, 15).await, SweepReport::default());
    assert_eq!(last_revision(&records, &key(id)).await, Some(1));
}

pub async fn commands_whose_messages_are_lost_are_reported(store: Store) {
    let (records, id) = (Records::new(store), TaskId::new());
    for n in 1..=5 {
        records
            .create_command(&command(id, n))
            .await
            .expect("a create");
    }
    // Revision 2 was accepted and supersedes 1; 4 was rejected and supersedes nothing.
    records
        .put_rendered(&key(id), 2, &Rendered::default())
        .await
        .expect("a put");
    records
        .put_report(
            &key(id),
            4,
            &ValidationReport {
                rejected: true,
                ..ValidationReport::default()
            },
        )
        .await
        .expect("a put");
    records
        .put_outcome(&key(id), 4, &outcome(Ending::Rejected))
        .await
        .expect("a put");
    assert_eq!(
        task_records::sweep(&records, Timestamp::now())
            .await
            .expect("a sweep")
            .lost_commands,
        []
    );
    let later = task_records::sweep(&records, Timestamp::now() + SignedDuration::from_mins(11))
        .await
        .expect("a sweep");
    assert_eq!(later.lost_commands, [(key(id), vec![2, 3, 5])]);
    // A command that deletes the task and was processed supersedes all others.
    records
        .create_command(&Command {
            action: Action::Delete,
            ..command(id, 6)
        })
        .await
        .expect("a create");
    records
        .put_outcome(&key(id), 6, &outcome(Ending::RolledBack))
        .await
        .expect("a put");
    assert_eq!(sweep_in_days(&records, 1).await.lost_commands, []);
}

pub async fn a_deletion_that_stopped_is_reported_until_it_ends(store: Store) {
    let (records, id) = (Records::new(store), TaskId::new());
    records
        .create_command(&command(id, 1))
        .await
        .expect("a create");
    records
        .put_rendered(&key(id), 1, &Rendered::default())
        .await
        .expect("a put");
    records
        .create_command(&Command {
            action: Action::Delete,
            ..command(id, 2)
        })
        .await
        .expect("a create");
    records
        .put_note(&key(id), 2, "row", &"a series")
        .await
        .expect("a put");
    let in_minutes = |minutes| Timestamp::now() + SignedDuration::from_mins(minutes);
    assert_eq!(
        task_records::sweep(&records, in_minutes(9))
            .await
            .expect("a sweep")
            .lost_commands,
        []
    );
    assert_eq!(
        task_records::sweep(&records, in_minutes(11))
            .await
            .expect("a sweep")
            .lost_commands,
        [(key(id), vec![2])]
    );
    assert_eq!(
        sweep_in_days(&records, 30).await.lost_commands,
        [(key(id), vec![2])]
    );
}

pub async fn a_last_command_that_was_never_processed_is_deleted(store: Store) {
    let (records, id) = (Records::new(store), TaskId::new());
    for n in 1..=2 {
        records
            .create_command(&command(id, n))
            .await
            .expect("a create");
    }
    records
        .put_outcome(&key(id), 1, &outcome(Ending::Applied))
        .await
        .expect("a put");
    let swept = sweep_in_days(&records, 8).await;
    assert_eq!(
        swept,
        SweepReport {
            commands: vec![(key(id), 2)],
            ..SweepReport::default()
        }
    );
    assert_eq!(last_revision(&records, &key(id)).await, Some(1));
}

pub async fn an_invalid_command_does_not_stop_the_sweep(store: Store) {
    let (records, [invalid, id]) = (Records::new(store.clone()), [TaskId::new(), TaskId::new()]);
    let place = format!("{}/tasks/{invalid}/000001/command", tenant());
    store
        .put(&place, Bytes::from_static(b"{}"))
        .await
        .expect("a put");
    records
        .create_command(&command(id, 1))
        .await
        .expect("a create");
    assert_eq!(sweep_in_days(&records, 8).await.tasks, [key(id)]);
    assert!(store.get(&place).await.expect("a read").is_some());
}

pub async fn a_waiting_deletion_is_kept(store: Store) {
    let (records, id) = (Records::new(store), TaskId::new());
    records
        .create_command(&command(id, 1))
        .await
        .expect("a create");
    records
        .put_rendered(&key(id), 1, &Rendered::default())
        .await
        .expect("a put");
    let deletion = Command {
        action: Action::Delete,
        ..command(id, 2)
    };
    records.create_command(&deletion).await.expect("a create");
    let waits = SweepReport {
        lost_commands: vec![(key(id), vec![2])],
        ..SweepReport::default()
    };
    assert_eq!(sweep_in_days(&records, 30).await, waits);
    assert_eq!(last_revision(&records, &key(id)).await, Some(2));
}

pub async fn idempotency_keys_are_deleted_after_a_day(store: Store) {
    let (records, id) = (Records::new(store), TaskId::new());
    let tenant = tenant();
    let ask = |id| records.idempotency().claim_key(&tenant, "aa", "b0", id, 1);
    assert_eq!(ask(id).await.expect("an answer"), IdempotencyClaim::New);
    let hours = |n| Timestamp::now() + SignedDuration::from_hours(n);
    assert_eq!(
        task_records::sweep(&records, hours(23))
            .await
            .expect("a sweep")
            .idempotency_keys,
        0
    );
    assert_eq!(
        ask(TaskId::new()).await.expect("an answer"),
        IdempotencyClaim::Same { id, revision: 1 }
    );
    assert_eq!(
        task_records::sweep(&records, hours(25))
            .await
            .expect("a sweep")
            .idempotency_keys,
        1
    );
    assert_eq!(
        ask(TaskId::new()).await.expect("an answer"),
        IdempotencyClaim::New
    );
}

pub async fn a_name_without_a_task_is_released(store: Store) {
    let (records, [lost, kept]) = (Records::new(store), [TaskId::new(), TaskId::new()]);
    records
        .names()
        .claim_name(&tenant(), &name("lost"), lost)
        .await
        .expect("a claim");
    records
        .names()
        .claim_name(&tenant(), &name("kept"), kept)
        .await
        .expect("a claim");
    records
        .create_command(&command(kept, 1))
        .await
        .expect("a create");
    records
        .put_rendered(&key(kept), 1, &Rendered::default())
        .await
        .expect("a put");
    assert_eq!(sweep_in_days(&records, 6).await.names, 0);
    assert_eq!(sweep_in_days(&records, 8).await.names, 1);
    assert_eq!(sweep_in_days(&records, 8).await.names, 0);
    let other = TaskId::new();
    for (text, claim) in [
        ("lost", NameClaim::Claimed),
        ("kept", NameClaim::Taken(kept)),
    ] {
        assert_eq!(
            records
                .names()
                .claim_name(&tenant(), &name(text), other)
                .await
                .expect("a claim"),
            claim
        );
    }
}
