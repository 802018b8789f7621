//! Tests of records that every store has to pass.

use std::{collections::BTreeSet, sync::Arc};

use blobs::{Blobs, Error};
use bytes::Bytes;
use futures::future::join_all;
use jiff::Timestamp;
use task_model::{
    Action, Command, Options, Outcome, Rendered, Revision, SourceFile, TaskId, TaskKey, TaskName,
    Tenant, TenantName,
    access::{Scope, Token},
    record::Ending,
};
use task_records::Records;

type Store = Arc<dyn Blobs>;

pub fn tenant() -> TenantName {
    "acme".parse().expect("a label")
}

pub fn name(text: &str) -> TaskName {
    text.parse().expect("a label")
}

pub fn key(id: TaskId) -> TaskKey {
    TaskKey {
        tenant: tenant(),
        id,
    }
}

pub fn command(id: TaskId, revision: Revision) -> Command {
    let sources = vec![SourceFile {
        name: "a.yaml".into(),
        content: "kind: ConfigMap".into(),
    }];
    Command {
        tenant: tenant(),
        task: id,
        name: name("demo"),
        revision,
        action: Action::Apply { sources },
        options: Options::default(),
        created: Timestamp::now(),
        actor: "local".into(),
        traceparent: None,
        idempotency: None,
        no_rotation_since: None,
    }
}

pub fn outcome(ending: Ending) -> Outcome {
    Outcome {
        ending,
        time: Timestamp::UNIX_EPOCH,
        problems: vec![],
        objects: vec![],
        observed_version: 0,
        kept: vec![],
        live: None,
        finished_jobs: Default::default(),
        unpruned: None,
    }
}

pub async fn a_command_number_is_used_once(store: Store) {
    let (records, id) = (Records::new(store), TaskId::new());
    let rivals: Vec<_> = (0..6)
        .map(|n| Command {
            actor: n.to_string(),
            ..command(id, 1)
        })
        .collect();
    let won = join_all(rivals.iter().map(|c| records.create_command(c))).await;
    let won: Vec<_> = rivals
        .iter()
        .zip(won)
        .filter(|(_, w)| *w.as_ref().expect("an answer"))
        .collect();
    assert_eq!(won.len(), 1);
    assert_eq!(
        records
            .read_command(&key(id), 1)
            .await
            .expect("a read")
            .as_ref(),
        Some(won[0].0)
    );
}

/// Returns the number of the task's last command.
pub async fn last_revision(records: &Records, key: &TaskKey) -> Option<Revision> {
    let contents = records.list_existing_records(key).await.expect("a list");
    contents
        .into_iter()
        .rev()
        .find(|(_, of)| of.command)
        .map(|(n, _)| n)
}

pub async fn creating_the_same_command_again_succeeds(store: Store) {
    let (records, id) = (Records::new(store), TaskId::new());
    let first = command(id, 1);
    assert!(records.create_command(&first).await.expect("a create"));
    assert!(records.create_command(&first).await.expect("a create"));
}

pub async fn the_highest_revision_is_that_of_the_last_command(store: Store) {
    let (records, id) = (Records::new(store), TaskId::new());
    let key = key(id);
    assert_eq!(last_revision(&records, &key).await, None);
    let all: Vec<_> = [1, 2, 10].map(|n| command(id, n)).into();
    for command in all.iter().rev() {
        records.create_command(command).await.expect("a create");
    }
    records
        .put_outcome(&key, 11, &outcome(Ending::Applied))
        .await
        .expect("a put");
    records
        .create_command(&command(TaskId::new(), 12))
        .await
        .expect("a create");
    assert_eq!(last_revision(&records, &key).await, Some(10));
    for command in &all {
        assert_eq!(
            records
                .read_command(&key, command.revision)
                .await
                .expect("a read")
                .as_ref(),
            Some(command)
        );
    }
    let contents = records.list_existing_records(&key).await.expect("a list");
    assert_eq!(contents.keys().copied().collect::<Vec<_>>(), [1, 2, 10, 11]);
    assert!(contents[&10].command && !contents[&10].outcome && contents[&11].outcome);
}

pub async fn the_first_outcome_wins(store: Store) {
    let (records, key) = (Records::new(store), key(TaskId::new()));
    let endings = [Ending::Failed, Ending::Applied, Ending::Superseded].map(outcome);
    let outcomes = join_all(endings.iter().map(|o| records.put_outcome(&key, 1, o))).await;
    let held = records
        .read_outcome(&key, 1)
        .await
        .expect("a read")
        .expect("an outcome");
    assert!(outcomes.into_iter().all(|o| o.expect("an answer") == held));
}

pub async fn the_first_rendering_wins(store: Store) {
    let (records, key) = (Records::new(store), key(TaskId::new()));
    let rendered = |line: &str| Rendered {
        added: vec![line.to_owned()],
        ..Rendered::default()
    };
    assert!(
        records
            .put_rendered(&key, 1, &rendered("first"))
            .await
            .expect("a put")
    );
    assert!(
        !records
            .put_rendered(&key, 1, &rendered("second"))
            .await
            .expect("a put")
    );
    assert_eq!(
        records.read_rendered(&key, 1).await.expect("a read"),
        Some(rendered("first"))
    );
}

pub async fn notes_are_overwritten(store: Store) {
    let (records, key) = (Records::new(store), key(TaskId::new()));
    for note in ["one", "two"] {
        records
            .put_note(&key, 1, "applied", &note)
            .await
            .expect("a put");
    }
    assert_eq!(
        records
            .read_note::<String>(&key, 1, "applied")
            .await
            .expect("a read"),
        Some("two".to_owned())
    );
    assert_eq!(last_revision(&records, &key).await, None);
}

pub async fn the_error_about_a_corrupt_record_quotes_no_value(store: Store) {
    let (records, key) = (Records::new(store.clone()), key(TaskId::new()));
    let place = format!("{}/tasks/{}/000001/command", key.tenant, key.id);
    store
        .put(&place, Bytes::from_static(b"{\"tenant\":\"S3cret!\"}"))
        .await
        .expect("a put");
    let error = records.read_command(&key, 1).await.expect_err("corrupt");
    assert!(
        matches!(&error, Error::Corrupt { key, .. } if *key == place),
        "{error}"
    );
    assert!(!error.to_string().contains("S3cret"), "{error}");
}

pub async fn an_invalid_record_does_not_hide_the_others(store: Store) {
    let records = Records::new(store.clone());
    let (tenant, token) = (Tenant::local(), token("a"));
    records.access().put_tenant(&tenant).await.expect("a put");
    records.access().put_token(&token).await.expect("a put");
    let task = TaskId::new();
    records
        .create_command(&Command {
            tenant: "zebra".parse().expect("a label"),
            ..command(task, 1)
        })
        .await
        .expect("a create");
    for key in [
        "_access/tenants/broken",
        "_access/tokens/broken",
        "old_files/z/1",
        "old_files/zz/1",
        "readme.txt",
    ] {
        store
            .put(key, Bytes::from_static(b"{}"))
            .await
            .expect("a put");
    }
    assert_eq!(
        records.access().list_tenants().await.expect("a list"),
        [tenant]
    );
    assert_eq!(
        records.access().list_tokens().await.expect("a list"),
        [token]
    );
    let tenants = records
        .list_tenants_with_task_records()
        .await
        .expect("a list");
    assert_eq!(
        tenants.iter().map(TenantName::as_str).collect::<Vec<_>>(),
        ["zebra"]
    );
}

pub async fn tasks_and_tenants_are_listed_in_pages(store: Store) {
    let records = Records::new(store);
    let mut ids: Vec<_> = (0..7).map(|_| TaskId::new()).collect();
    ids.sort();
    for (n, id) in ids.iter().enumerate() {
        let tenant = if n == 6 {
            "zebra".parse().expect("a label")
        } else {
            tenant()
        };
        records
            .create_command(&Command {
                tenant,
                ..command(*id, 1)
            })
            .await
            .expect("a create");
        records
            .put_outcome(&key(*id), 1, &outcome(Ending::Applied))
            .await
            .expect("a put");
    }
    records
        .access()
        .put_tenant(&Tenant::local())
        .await
        .expect("a put");
    let first = records
        .list_tasks(&tenant(), None, 4)
        .await
        .expect("a list");
    assert_eq!(first, ids[..4]);
    assert_eq!(
        records
            .list_tasks(&tenant(), Some(first[3]), 4)
            .await
            .expect("a list"),
        ids[4..]
    );
    let tenants = records
        .list_tenants_with_task_records()
        .await
        .expect("a list");
    assert_eq!(
        tenants.iter().map(TenantName::as_str).collect::<Vec<_>>(),
        ["acme", "zebra"]
    );
}

pub async fn concurrent_starts_get_the_same_installation_id(store: Store) {
    let records = Records::new(store);
    let ids = join_all((0..4).map(|_| records.installation_id())).await;
    let ids: Vec<_> = ids.into_iter().map(|id| id.expect("an id")).collect();
    assert!(ids.iter().all(|id| *id == ids[0]), "{ids:?}");
    assert_eq!(
        records
            .list_tenants_with_task_records()
            .await
            .expect("a list"),
        []
    );
}

fn token(id: &str) -> Token {
    Token {
        person: None,
        id: id.into(),
        hash: "00".into(),
        tenant: Tenant::local().name,
        scopes: BTreeSet::from([Scope::Read]),
        expires: None,
        created: Timestamp::UNIX_EPOCH,
        note: String::new(),
    }
}

pub async fn access_records_can_be_stored_and_deleted(store: Store) {
    let records = Records::new(store);
    let tenant = Tenant::local();
    records.access().put_tenant(&tenant).await.expect("a put");
    for id in ["b", "a"] {
        records.access().put_token(&token(id)).await.expect("a put");
    }
    assert_eq!(
        records
            .access()
            .read_tenant(&tenant.name)
            .await
            .expect("a read")
            .as_ref(),
        Some(&tenant)
    );
    assert_eq!(
        records.access().list_tenants().await.expect("a list"),
        std::slice::from_ref(&tenant)
    );
    assert_eq!(
        records.access().list_tokens().await.expect("a list"),
        [token("a"), token("b")]
    );
    let ids: Vec<String> = records
        .access()
        .list_token_changes()
        .await
        .expect("a list")
        .into_iter()
        .map(|(id, _)| id)
        .collect();
    assert_eq!(ids, ["a", "b"]);
    assert_eq!(
        records
            .access()
            .list_tenant_changes()
            .await
            .expect("a list")[0]
            .0,
        tenant.name
    );
    records.access().delete_token("a").await.expect("a delete");
    records
        .access()
        .delete_tenant(&tenant.name)
        .await
        .expect("a delete");
    assert_eq!(
        records.access().read_token("a").await.expect("a read"),
        None
    );
    assert_eq!(
        records
            .access()
            .read_tenant(&tenant.name)
            .await
            .expect("a read"),
        None
    );
    records.check_ready().await.expect("the store answers");
}

pub async fn a_token_id_cannot_be_a_path(store: Store) {
    let records = Records::new(store.clone());
    store
        .put("_access/tenants/local", Bytes::from_static(b"{}"))
        .await
        .expect("a put");
    let endless = "a".repeat(65);
    for id in [
        "",
        ".",
        "..",
        "../tenants/local",
        "a/b",
        "%2e",
        "ä",
        &endless,
    ] {
        assert_eq!(
            records
                .access()
                .read_token(id)
                .await
                .expect("no such token"),
            None,
            "{id}"
        );
        records
            .access()
            .delete_token(id)
            .await
            .expect("no such token");
    }
    assert!(
        store
            .get("_access/tenants/local")
            .await
            .expect("a read")
            .is_some()
    );
}
