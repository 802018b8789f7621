//! Documents as `mongos` of MongoDB 4.4, 7 and 8 returns them.

use mongodb::bson::{DateTime, Document, Timestamp, doc, oid::ObjectId};

use super::check_collections;

fn collection(name: &str, key: Document) -> Document {
    doc! {
        "_id": format!("marea.{name}"),
        "lastmodEpoch": ObjectId::new(),
        "lastmod": DateTime::now(),
        "timestamp": Timestamp { time: 1_700_000_000, increment: 3 },
        "key": key,
        "unique": false,
        "noBalance": false,
    }
}

#[test]
fn collections_sharded_by_hashed_id_are_accepted() {
    let found = ["ballots", "ledger"].map(|name| collection(name, doc! { "_id": "hashed" }));
    assert_eq!(check_collections("marea", &found), Ok(()));
    assert_eq!(check_collections("marea", &[]), Ok(()));
}

#[test]
fn any_other_shard_key_is_refused_with_the_command_that_changes_it() {
    for key in [
        doc! { "contest": 1, "batch": 1 },
        doc! { "_id": 1 },
        doc! { "_id": "hashed", "contest": 1 },
        doc! {},
    ] {
        let refused = check_collections("marea", &[collection("ballots", key.clone())])
            .expect_err("another key");
        let command = "reshardCollection: \"marea.ballots\", key: { _id: \"hashed\" }";
        assert!(
            refused.contains(command) && refused.contains(&key.to_string()),
            "{refused}"
        );
    }
}

#[test]
fn collections_with_a_second_unique_key_must_not_be_sharded() {
    for name in ["claims", "keys"] {
        let refused = check_collections("marea", &[collection(name, doc! { "_id": "hashed" })])
            .expect_err("two unique keys");
        assert!(
            refused.contains(&format!("unshardCollection: \"marea.{name}\"")),
            "{refused}"
        );
    }
}

#[test]
fn unsharded_collections_in_the_list_are_accepted() {
    let mut tracked = collection("claims", doc! { "_id": 1 });
    tracked.insert("unsplittable", true);
    let dropped = doc! { "_id": "marea.ballots", "lastmodEpoch": ObjectId::new(), "dropped": true };
    assert_eq!(check_collections("marea", &[tracked, dropped]), Ok(()));
}
