//! Reads batches from the log, and deletes expired ones.

use contests::{definition::ExpectedValue, spelling::stored_spellings};
use futures::{TryStreamExt as _, future::BoxFuture};
use jiff::Timestamp;
use mongodb::bson::{Bson, DateTime, Document, RawDocumentBuf, doc};
use uuid::Uuid;

use super::{
    MAX_COMMAND_DOCUMENTS, Store,
    batch_document::{LoggedBatch, start_batch},
    fields::read_number,
    ids::{edit_buckets, find_batches},
    invalid_field, to_binary, to_date, to_i64,
};
use crate::{
    BallotCounts, Error, LogPage, LogQuery, LoggedBallot,
    ids::{IdEdit, group_ids},
    page_reader::{LogPosition, PageReader, list_counted},
};

/// Number of ballots after which one call deletes no further batch.
const MAX_DELETED_BALLOTS: usize = 5_000;

/// Reads the batches that pass a filter, newest first. Starts with few, because one batch may fill a page.
pub(super) struct BatchScan {
    filter: Document,
    /// Time and id of the newest batch that may follow.
    next: Option<(i64, u128)>,
    limit: usize,
}

impl BatchScan {
    pub(super) fn new(filter: Document, start: LogPosition) -> Self {
        Self {
            filter,
            next: Some((start.time, start.order)),
            limit: 2,
        }
    }

    /// Returns the next batches; none at the end.
    pub(super) async fn read_next(&mut self, store: &Store) -> Result<Vec<RawDocumentBuf>, Error> {
        let Some((time, id)) = self.next.take() else {
            return Ok(vec![]);
        };
        let (time, id) = (DateTime::from_millis(time), to_binary(Uuid::from_u128(id)));
        let older = doc! { "time": { "$lte": time }, "$or": [{ "time": { "$lt": time } }, { "_id": { "$lte": id } }] };

        // A negative limit asks for a single response.
        let find = store
            .collections()
            .batches
            .find(doc! { "$and": [&self.filter, older] });
        let find = find
            .sort(doc! { "time": -1, "_id": -1 })
            .limit(-to_i64(self.limit as u64));
        let found: Vec<RawDocumentBuf> = find.await?.with_type().try_collect().await?;

        if let Some(last) = found.last() {
            let header = start_batch(last, "_id", vec![])
                .ok_or_else(|| invalid_field("_id"))?
                .header;
            self.next = Some((
                header.time.as_millisecond(),
                header.batch.as_u128().saturating_sub(1),
            ));
        }
        self.limit = MAX_COMMAND_DOCUMENTS.min(4 * self.limit);
        Ok(found)
    }
}

pub(super) fn query_log<'a>(
    store: &'a Store,
    contest: &'a str,
    mut reader: PageReader,
) -> BoxFuture<'a, Result<LogPage, Error>> {
    Box::pin(async move {
        let mut filter = select_batches(contest, &reader.query);
        if let Some(id) = &reader.query.id {
            let batches = find_batches(store, contest, id).await?;
            filter.insert(
                "_id",
                doc! { "$in": Vec::from_iter(batches.into_iter().map(to_binary)) },
            );
        }

        let mut scan = BatchScan::new(filter, reader.start);
        loop {
            let documents = scan.read_next(store).await?;
            for document in &documents {
                let LoggedBatch {
                    batch, verdicts, ..
                } = LoggedBatch::decode(document)?;
                if !reader.add_batch(batch.header.batch.as_u128(), &batch, &verdicts) {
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
            filter.insert(
                format!("fields.{}", field.name()),
                doc! { "$in": Vec::from_iter(values) },
            );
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
    batches: impl Iterator<Item = Uuid>,
    mut visit: impl FnMut(LoggedBatch<'_>),
) -> Result<(), Error> {
    let ids = Vec::from_iter(batches.map(to_binary));
    let mut documents = store
        .collections()
        .batches
        .find(doc! { "_id": { "$in": ids } })
        .await?;
    while documents.advance().await? {
        visit(LoggedBatch::decode(documents.current())?);
    }
    Ok(())
}

pub(super) async fn read_counted(
    store: &Store,
    batches: Vec<Uuid>,
) -> Result<Vec<LoggedBallot>, Error> {
    let mut counted = Vec::new();
    visit_batches(store, batches.into_iter(), |logged| {
        counted.extend(list_counted(&logged.batch, &logged.verdicts))
    })
    .await?;
    Ok(counted)
}

pub(super) async fn count_ballots(store: &Store, contest: &str) -> Result<BallotCounts, Error> {
    let steps = [
        doc! { "$match": { "contest": contest } },
        doc! { "$group": { "_id": null, "counted": { "$sum": "$counted" }, "over_limit": { "$sum": "$over_limit" } } },
    ];
    let Some(sums) = store
        .collections()
        .batches
        .aggregate(steps)
        .await?
        .try_next()
        .await?
    else {
        return Ok(BallotCounts::default());
    };
    Ok(BallotCounts {
        counted: read_number(&sums, "counted")?,
        over_limit: read_number(&sums, "over_limit")?,
    })
}

/// Deletes the next batches from before a time. No index of the server does this, because `retention` can change.
pub(super) async fn delete_expired(
    store: &Store,
    contest: &str,
    before: Timestamp,
) -> Result<u64, Error> {
    let mut scan = BatchScan::new(
        doc! { "contest": contest },
        LogPosition::before(Some(before)),
    );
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
        let ids = group_ids(
            expired
                .iter()
                .map(|logged| (&logged.batch, &logged.verdicts[..])),
        );
        edit_buckets(store, IdEdit::Release, ids).await?;
        let batches = Vec::from_iter(
            expired
                .iter()
                .map(|logged| to_binary(logged.batch.header.batch)),
        );
        deleted += store
            .collections()
            .batches
            .delete([doc! { "_id": { "$in": batches } }])
            .await?;
    }
    Ok(deleted as u64)
}
