//! Measures what one would write without Marea: plain inserts into MongoDB, and a server in Go.

use std::time::Instant;

use anyhow::{Context, Result};
use futures::{StreamExt, TryStreamExt, stream};
use mongodb::{
    Client,
    bson::{DateTime, Document, doc, oid::ObjectId},
    options::{Acknowledgment, WriteConcern},
};
use testkit::Mongo;

use super::{
    counter::{Counter, Votes},
    goals::{self, Figure, Goal},
};
use crate::{
    contest::{Servers, peer::start_counting_peer},
    report::Row,
};

/// Inserted documents per second of `--seconds`.
const DOCUMENTS: usize = 50_000;
const DOCUMENTS_PER_INSERT: usize = 1_000;
/// Number of concurrent inserts, as in tally.
const CONCURRENT_INSERTS: usize = 2;

/// Results of the peers that were measured.
#[derive(Default)]
pub struct PeerRates {
    inserts: Option<Figure>,
    /// `None` also if the peer cannot be built.
    go: Option<Figure>,
}

impl PeerRates {
    /// Measures both on new servers.
    pub async fn measure(votes: &Votes, clients: u32, seconds: u32) -> Result<Self> {
        let (servers, mongo) = tokio::join!(Servers::start(1), Mongo::start());
        let servers = servers?;
        let mongo = mongo.context("no MongoDB")?;

        let rate = measure_inserts(&mongo.url("plain"), DOCUMENTS * seconds as usize).await?;
        let inserts = Some(Figure::new(rate, format!("{rate:.0}/s")));

        let amqp = servers.rabbit.url(0);
        let redis = servers.redis.urls().remove(0);
        let peer =
            start_counting_peer(&amqp, &mongo.url("peer"), &redis, servers.folder.path()).await?;
        let Some(peer) = peer else {
            return Ok(Self { inserts, go: None });
        };

        let counter = Counter::new(&peer.url, format!("{}/standings", peer.url));
        counter.measure_rates(votes, clients, 1).await?;
        let rates = counter.measure_rates(votes, clients, seconds).await?;
        let go = Some(Figure::of_rates(&rates));
        Ok(Self { inserts, go })
    }

    /// Returns the row that compares a figure of Marea with its peer, if it has one.
    pub fn compare(&self, measured: &Goal, ours: &Figure) -> Option<Row> {
        if std::ptr::eq(measured, &raw const goals::NDJSON) {
            let name = "unordered inserts of 1,000 documents";
            return Some(goals::PLAIN_INSERTS.compare(ours, name, self.inserts.as_ref()?));
        }
        if std::ptr::eq(measured, &raw const goals::SINGLE) {
            let name = "Go with a message, an insert and an increment per vote";
            return Some(goals::GO_PEER.compare(ours, name, self.go.as_ref()?));
        }
        None
    }
}

/// Inserts a document per vote with the plain driver, and returns the rate. Nothing counts them, and only `_id` has an
/// index.
async fn measure_inserts(url: &str, count: usize) -> Result<f64> {
    let client = Client::with_uri_str(url).await?;
    let database = client.default_database().context("no database")?;
    let rows = database.collection::<Document>("ballots");

    let journaled = WriteConcern::builder()
        .w(Acknowledgment::Majority)
        .journal(true)
        .build();
    let chunks: Vec<Vec<Document>> = (0..count / DOCUMENTS_PER_INSERT)
        .map(|_| {
            (0..DOCUMENTS_PER_INSERT)
                .map(|_| create_document())
                .collect()
        })
        .collect();

    let began = Instant::now();
    let inserting = chunks.iter().map(|chunk| {
        let insert = rows
            .insert_many(chunk)
            .ordered(false)
            .write_concern(journaled.clone());
        async move { insert.await.map(drop) }
    });
    stream::iter(inserting)
        .buffer_unordered(CONCURRENT_INSERTS)
        .try_collect::<()>()
        .await?;
    Ok(count as f64 / began.elapsed().as_secs_f64())
}

fn create_document() -> Document {
    doc! {
        "_id": ObjectId::new(), "time": DateTime::now(),
        "name": "The Beatles", "album": "Abbey Road", "year": 1969, "rank": 5,
    }
}
