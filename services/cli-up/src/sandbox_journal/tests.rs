use serde_json::{Value, json};

use super::*;

fn change(key: &str, version: u64, object: Option<Value>, index: IndexChange) -> ObjectChange {
    ObjectChange {
        key: key.into(),
        version,
        object: object.map(Arc::new),
        index,
    }
}

fn row(entry: &str, key: &str) -> IndexRow {
    IndexRow {
        entry: entry.into(),
        key: key.into(),
    }
}

/// Opens the journal. Returns it with the stored version.
async fn open(database: &Database) -> (EmbeddedJournal, Option<u64>) {
    let options = open_sandbox_options(database.clone())
        .await
        .expect("tables");
    (
        EmbeddedJournal(database.clone()),
        options.restored.map(|restored| restored.version),
    )
}

#[tokio::test]
async fn stored_objects_are_found_and_removed_ones_are_not() {
    let database = Database::open_temporary().expect("a database");
    let (journal, none) = open(&database).await;
    assert!(none.is_none());
    let added = |entry: &str, key: &str| IndexChange {
        added: vec![row(entry, key)],
        removed: vec![],
    };
    let moved = IndexChange {
        added: vec![row("label/a=2", "a")],
        removed: vec![row("label/a=1", "a")],
    };
    let changes = [
        change("a", 1, Some(json!({ "n": 1 })), added("label/a=1", "a")),
        change("b", 2, Some(json!({ "n": 2 })), added("label/a=3", "b")),
        change("a", 3, Some(json!({ "n": 3 })), moved),
        change(
            "b",
            4,
            None,
            IndexChange {
                added: vec![],
                removed: vec![row("label/a=3", "b")],
            },
        ),
    ];
    journal.append(&changes).await.expect("written");
    // A batch may come again.
    journal.append(&changes).await.expect("written");
    let (journal, version) = open(&database).await;
    assert_eq!(version, Some(4));
    assert_eq!(
        journal.list_objects("").expect("read"),
        [("a".to_owned(), r#"{"n":3}"#.to_owned())]
    );
    assert_eq!(
        journal.read_object("a").expect("read").as_deref(),
        Some(r#"{"n":3}"#)
    );
    assert_eq!(journal.read_object("b").expect("read"), None);
    assert_eq!(
        journal.find_keys("label/a="..="label/a=9").expect("read"),
        ["a"]
    );
    assert_eq!(
        journal.find_keys("label/a=1"..="label/a=1").expect("read"),
        [""; 0]
    );
}

#[tokio::test]
async fn objects_of_a_release_without_an_index_are_found_by_label() {
    let database = Database::open_temporary().expect("a database");
    open(&database).await;
    for version in 5..8 {
        let store_without_index = move |transaction: &Transaction<'_>| {
            let map = json!({"metadata": {"uid": version.to_string(), "labels": {"a": "b"}}});
            let insert = "INSERT INTO sandbox_objects (key, object) VALUES (?1, ?2)";
            transaction.execute(
                insert,
                (format!("v1/configmaps/default/c{version}"), map.to_string()),
            )?;
            set_version(transaction, "sandbox_version", version)
        };
        database.write(store_without_index).await.expect("written");
        let (journal, _) = open(&database).await;
        let found = journal
            .find_keys("label/configmaps/a=b"..="label/configmaps/a=b")
            .expect("read");
        assert_eq!(found.len(), usize::try_from(version - 4).expect("small"));
    }
}
