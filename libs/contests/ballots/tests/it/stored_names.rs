//! Names in MongoDB, which the compiler does not check: collections, indexes, fields and ids.

use std::collections::{BTreeMap, BTreeSet};

use ballots::{Coordination, InFlightReport, KeyDigest, KeyRegistry, Ledger, mongo::MongoBallots};
use futures::TryStreamExt;
use jiff::Timestamp;
use mongodb::{
    Client, Collection,
    bson::{Bson, Document, doc},
};
use testkit::{Mongo, manual::check_names};
use uuid::Uuid;

use crate::batches::{TestBatch, contest};

const DATABASE: &str = "stored-names";

#[tokio::test(flavor = "multi_thread")]
#[ignore = "servers"]
async fn names_in_mongodb_keep_working() {
    let Some(server) = Mongo::shared().await else {
        return;
    };
    let url = server.url(DATABASE);
    let database = Client::with_uri_str(&url)
        .await
        .expect("a client")
        .database(DATABASE);
    database.drop().await.expect("an answer");
    write_every_field(
        &MongoBallots::connect(&url)
            .await
            .expect("the server answers"),
    )
    .await;
    let mut names = BTreeSet::new();
    for collection in database
        .list_collection_names()
        .filter(doc! { "name": { "$ne": "system.views" } })
        .await
        .expect("an answer")
    {
        // A view has no indexes.
        if collection != "ballots" {
            collect_indexes(&database.collection(&collection), &mut names).await;
        }
        collect_documents(&database.collection(&collection), &mut names).await;
    }
    check_names("services/marea/tests/interfaces/mongodb.txt", &names);
    database.drop().await.expect("an answer");
}

/// Logs a counted ballot and one over the limit, and everything that follows from them.
async fn write_every_field(log: &MongoBallots) {
    let contest = contest("voters: {max_ballots: 1, every: 24h}\nretention: 365d\n");
    let batch = TestBatch::new(&contest).built_at(Timestamp::now().as_millisecond());
    let batch = batch
        .ballot("1", "Luna", Some("ana"))
        .ballot("2", "Luna", Some("ana"));
    let verdicts = batch.insert(log).await;
    log.write_entries(&[batch.entry(&verdicts)])
        .await
        .expect("an answer");
    log.register_keys("c", "names", 0, &[KeyDigest::of("Luna")])
        .await
        .expect("an answer");
    let numbers = BTreeMap::from([("c".to_owned(), 1)]);
    let report = InFlightReport {
        process: Uuid::from_u128(1),
        busy_contests: numbers.clone(),
        markers: numbers,
        stale_gates: Some(Timestamp::UNIX_EPOCH),
        ..InFlightReport::default()
    };
    log.publish_report(&report).await.expect("an answer");
}

async fn collect_indexes(collection: &Collection<Document>, names: &mut BTreeSet<String>) {
    let indexes = collection.list_indexes().await.expect("an answer");
    for index in indexes.try_collect::<Vec<_>>().await.expect("indexes") {
        let options = index.options.unwrap_or_default();
        let unique = if options.unique == Some(true) {
            " unique"
        } else {
            ""
        };
        let expiring = if options.expire_after.is_some() {
            " expiring"
        } else {
            ""
        };
        let name = options.name.unwrap_or_default();
        names.insert(format!(
            "index {} {name}{unique}{expiring}",
            collection.name()
        ));
    }
}

async fn collect_documents(collection: &Collection<Document>, names: &mut BTreeSet<String>) {
    let name = collection.name();
    let documents = collection.find(doc! {}).await.expect("an answer");
    for document in documents.try_collect::<Vec<_>>().await.expect("documents") {
        if let Ok(id) = document.get_str("_id") {
            names.insert(format!("id {name} {}", mask_numbers(id)));
        }
        collect_fields(&format!("field {name}"), &document, names);
    }
}

fn collect_fields(path: &str, document: &Document, names: &mut BTreeSet<String>) {
    for (field, value) in document {
        let name = format!("{path} {field}");
        if let Bson::Document(inner) = value {
            collect_fields(&name, inner, names);
        }
        names.insert(name);
    }
}

/// Replaces the numbers of periods and places by `<n>`.
fn mask_numbers(id: &str) -> String {
    let is_number = |part: &str| !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_digit());
    id.split('/')
        .map(|part| if is_number(part) { "<n>" } else { part })
        .collect::<Vec<_>>()
        .join("/")
}
