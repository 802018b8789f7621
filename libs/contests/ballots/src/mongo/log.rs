//! The log: searches its batches, and deletes expired ones.

use std::{collections::BTreeSet, time::Duration};

use async_trait::async_trait;
use contests::{
    BallotVerdict, LedgerEntry, definition::ExpectedValue, forgetting::Forgetting,
    spelling::stored_spellings,
};
use futures::{TryStreamExt as _, future::BoxFuture};
use jiff::Timestamp;
use mongodb::bson::{Bson, Document, doc};
use uuid::Uuid;

use super::{
    ERASURE_TIMEOUT, LONG_TIMEOUT, MongoBallots, OPERATION_TIMEOUT, Store, WRITE_INTERVAL,
    batch_document::LoggedBatch,
    batch_scan::BatchScan,
    commands::apply_timeout,
    erasure,
    fields::{match_ids, read_number, to_date},
    ids::{edit_buckets, find_batches},
    insert, lost_batches,
};
use crate::{
    BallotCounts, BallotLog, Error, IncomingBatch, LogPage, LogQuery, LoggedBallot,
    UnfinishedBatch,
    ids::{IdEdit, group_ids},
    page_reader::{LogPosition, PageReader, list_counted},
    read_permits::PERMIT_TIMEOUT,
};

/// Number of ballots after which one call deletes no further batch.
const MAX_DELETED_BALLOTS: usize = 5_000;

#[async_trait]
impl BallotLog for MongoBallots {
    async fn log_batches(
        &self,
        batches: &[IncomingBatch<'_>],
    ) -> Result<Vec<Vec<BallotVerdict>>, Error> {
        let work = insert::log_batches(&self.0, batches);
        self.run_operation("insert", work).await
    }

    fn write_interval(&self) -> Duration {
        WRITE_INTERVAL
    }

    async fn query_log(&self, contest: &str, query: &LogQuery) -> Result<LogPage, Error> {
        // Outside of `run_operation`, which would log an outage.
        let reader = PageReader::new(query)?;
        self.0.require_migrated()?;
        let _permit = self.0.searches.acquire(PERMIT_TIMEOUT).await?;
        let work = query_log(&self.0, contest, reader);
        self.run_operation("query", work).await
    }

    async fn read_counted(
        &self,
        _contest: &str,
        entries: &[&LedgerEntry],
    ) -> Result<Vec<LoggedBallot>, Error> {
        self.0.require_migrated()?;
        let batches = entries.iter().map(|entry| entry.batch).collect();
        let mut counted = Vec::new();
        let work = visit_batches(&self.0, batches, |logged| {
            counted.extend(list_counted(&logged.batch, &logged.verdicts))
        });
        self.run_within(LONG_TIMEOUT, "batches", work).await?;
        Ok(counted)
    }

    async fn find_decided(&self, contest: &str, id: &str) -> Result<Option<LoggedBallot>, Error> {
        let question = (contest.to_owned(), id.to_owned());
        self.0.receipts.find(self, question).await
    }

    async fn count_ballots(&self, contest: &str) -> Result<BallotCounts, Error> {
        self.0.require_migrated()?;
        let _permit = self.0.audits.acquire(OPERATION_TIMEOUT).await?;
        let steps = [
            doc! { "$match": { "contest": contest } },
            doc! { "$group": { "_id": null, "counted": { "$sum": "$counted" }, "over_limit": { "$sum": "$over_limit" } } },
        ];
        let work = async { Ok(self.0.batches.aggregate(steps).await?.try_next().await?) };

        let Some(sums) = self.run_within(LONG_TIMEOUT, "logged", work).await? else {
            return Ok(BallotCounts::default());
        };
        Ok(BallotCounts {
            counted: read_number(&sums, "counted")?,
            over_limit: read_number(&sums, "over_limit")?,
        })
    }

    async fn delete_expired(&self, contest: &str, before: Timestamp) -> Result<u64, Error> {
        if self.0.require_migrated().is_err() {
            return Ok(0);
        }
        let work = delete_expired(&self.0, contest, before);
        self.run_operation("expire", work).await
    }

    async fn list_unfinished(&self, contest: &str) -> Result<Vec<UnfinishedBatch>, Error> {
        self.0.require_migrated()?;
        let work = lost_batches::list_unfinished(&self.0, contest);
        apply_timeout(ERASURE_TIMEOUT, work).await
    }

    async fn find_given_up(&self, batches: &BTreeSet<Uuid>) -> Result<BTreeSet<Uuid>, Error> {
        let work = lost_batches::find_given_up(&self.0, batches);
        self.run_operation("entry", work).await
    }

    async fn release_given_up(&self, contest: &str) -> Result<(), Error> {
        let work = lost_batches::release_given_up(&self.0, contest);
        apply_timeout(ERASURE_TIMEOUT, work).await
    }

    async fn forget_voter(&self, contest: &str, voter: &Forgetting) -> Result<u64, Error> {
        self.0.require_migrated()?;
        let work = erasure::forget_voter(&self.0, contest, voter);
        self.run_within(ERASURE_TIMEOUT, "erase", work).await
    }
}

fn query_log<'a>(
    store: &'a Store,
    contest: &'a str,
    mut reader: PageReader,
) -> BoxFuture<'a, Result<LogPage, Error>> {
    Box::pin(async move {
        let mut filter = select_batches(contest, &reader.query);
        if let Some(id) = &reader.query.id {
            let batches = find_batches(store, contest, id).await?;
            filter.insert("_id", match_ids(batches));
        }

        let mut scan = BatchScan::new(filter, reader.start);
        loop {
            let documents = scan.read_next(store).await?;
            for document in &documents {
                let logged = LoggedBatch::decode(document)?;
                let order = logged.batch.header.batch.as_u128();
                if !reader.add_batch(order, &logged.batch, &logged.verdicts) {
                    return Ok(reader.page);
                }
            }
            if documents.is_empty() {
                return Ok(reader.page);
            }
        }
    })
}

/// Returns a filter for the batches that may have a matching ballot.
fn select_batches(contest: &str, query: &LogQuery) -> Document {
    let mut filter = doc! { "contest": contest };
    for field in &query.fields {
        if let Some(values) = field.list_values() {
            let values = values.into_iter().map(|value| match value {
                ExpectedValue::Text(text) => Bson::from(text),
                ExpectedValue::Integer(number) => Bson::from(number),
            });
            let name = format!("fields.{}", field.name());
            filter.insert(name, doc! { "$in": Vec::from_iter(values) });
        }
    }

    // Ballots keep the spelling in which they were cast.
    if let Some(voter) = &query.voter {
        filter.insert("voters", doc! { "$in": stored_spellings(voter) });
    }
    if let Some(since) = query.since {
        filter.insert("time", doc! { "$gte": to_date(since) });
    }
    if query.counted == Some(false) {
        filter.insert("verdicts", doc! { "$exists": true });
    }
    filter
}

/// Passes each stored one of these batches to `visit`.
pub(super) async fn visit_batches(
    store: &Store,
    batches: BTreeSet<Uuid>,
    mut visit: impl FnMut(LoggedBatch<'_>),
) -> Result<(), Error> {
    let wanted = doc! { "_id": match_ids(batches) };
    let mut documents = store.batches.find(wanted).await?;
    while documents.advance().await? {
        visit(LoggedBatch::decode(documents.current())?);
    }
    Ok(())
}

/// Deletes the next batches from before a time. No index of the server does this, because `retention` can change.
async fn delete_expired(store: &Store, contest: &str, before: Timestamp) -> Result<u64, Error> {
    let start = LogPosition::before(Some(before));
    let mut scan = BatchScan::new(doc! { "contest": contest }, start);
    let (mut ballots, mut deleted) = (0, 0);

    while ballots < MAX_DELETED_BALLOTS {
        let documents = scan.read_next(store).await?;
        let mut expired = Vec::new();
        for document in &documents {
            if ballots < MAX_DELETED_BALLOTS {
                let logged = LoggedBatch::decode(document)?;
                ballots += logged.verdicts.len();
                expired.push(logged);
            }
        }
        if expired.is_empty() {
            break;
        }

        // The ids first, because only their batch names them.
        let ids = group_ids(expired.iter().map(LoggedBatch::to_pair));
        edit_buckets(store, IdEdit::Release, ids).await?;
        let batches = match_ids(expired.iter().map(|logged| logged.batch.header.batch));
        deleted += store.batches.delete([doc! { "_id": batches }]).await?;
    }
    Ok(deleted as u64)
}
