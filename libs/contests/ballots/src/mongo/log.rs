//! Queries of the ballot log.

use base64::{Engine, prelude::BASE64_URL_SAFE_NO_PAD};
use contests::{FieldValue, LedgerEntry, definition::ExpectedValue, spelling::stored_spellings};
use futures::{TryStreamExt, future::BoxFuture};
use jiff::Timestamp;
use mongodb::bson::{Bson, DateTime, Document, RawBsonRef, RawDocument, doc};
use sha2::{Digest, Sha256};
use uuid::Uuid;

use super::{
    MAX_COMMAND_DOCUMENTS, OPERATION_TIMEOUT, Store, fields, invalid_field, to_binary, to_date,
};
use crate::{BallotCounts, Error, LogPage, LogQuery, LoggedBallot};

/// Maximum number of rows that one page reads, if the server cannot apply all filters.
const MAX_SCANNED_ROWS: usize = 20_000;
/// Number of rows per response of the server: the largest page, and one more.
const ROWS_PER_RESPONSE: u32 = 1_001;

/// Reads one page after `start`, and one more row to know whether another follows.
pub(super) fn query_log<'a>(
    store: &'a Store,
    contest: &'a str,
    query: &'a LogQuery,
    start: Option<LogPosition>,
) -> BoxFuture<'a, Result<LogPage, Error>> {
    Box::pin(async move {
        let after = match start {
            Some(position) => Some(filter_after(store, contest, &position).await?),
            None => None,
        };
        let order = doc! { "contest": 1, "time": -1, "_id": -1 };
        let is_filtered_by_server = query
            .fields
            .iter()
            .all(|filter| filter.list_values().is_some());
        let max_rows = if is_filtered_by_server {
            query.limit
        } else {
            MAX_SCANNED_ROWS
        };
        let limit = i64::try_from(max_rows).unwrap_or(i64::MAX);
        let keys = match &query.id {
            Some(id) => Some(list_row_ids(store, contest, id).await?),
            None => None,
        };
        // Stops on the server as well: a filter without matches scans the contest's whole log.
        let mut found = store
            .collections()
            .ballots
            .find(build_filter(contest, query, keys, after))
            .sort(order)
            .limit(limit.saturating_add(1))
            .batch_size(ROWS_PER_RESPONSE)
            .max_time(OPERATION_TIMEOUT)
            .await?;

        let mut page = LogPage::default();
        let mut last = None;
        let mut scanned = 0;
        while let Some(document) = found.try_next().await? {
            if page.rows.len() == query.limit || scanned == max_rows {
                page.next = last;
                break;
            }
            last = Some(LogPosition::from_document(&document)?.to_cursor());
            scanned += 1;

            let row = read_row(&document)?;
            if query.fields.iter().all(|filter| row.passes(filter)) {
                page.rows.push(row);
            }
        }
        Ok(page)
    })
}

/// Finds the ballots by their time, which has an index and is that of their batch.
pub(super) fn read_counted<'a>(
    store: &'a Store,
    contest: &'a str,
    entries: &'a [&LedgerEntry],
) -> BoxFuture<'a, Result<Vec<LoggedBallot>, Error>> {
    Box::pin(async move {
        let times: Vec<DateTime> = entries.iter().map(|entry| to_date(entry.time)).collect();
        let batches: Vec<_> = entries.iter().map(|entry| to_binary(entry.batch)).collect();
        let wanted = doc! {
            "contest": contest, "time": { "$in": times }, "batch": { "$in": batches }, "over_limit": { "$exists": false },
        };
        let shown = doc! { "_id": 0, "id": 1, "caller": 1, "time": 1, "batch": 1, "fields": 1 };
        let mut rows = store
            .collections()
            .ballots
            .find(wanted)
            .projection(shown)
            .await?;

        let mut counted = Vec::new();
        while rows.advance().await? {
            counted.push(read_raw_row(rows.current()).ok_or_else(|| invalid_field("fields"))?);
        }
        Ok(counted)
    })
}

/// Reads a counted row without building a [`Document`], which would take most of the time.
fn read_raw_row(row: &RawDocument) -> Option<LoggedBallot> {
    let mut values = Vec::new();
    for field in row.get_document("fields").ok()? {
        let (name, value) = field.ok()?;
        let value = match value {
            RawBsonRef::String(text) => FieldValue::Text(text.to_owned().into()),
            RawBsonRef::Int64(number) => FieldValue::Integer(number),
            RawBsonRef::Int32(number) => FieldValue::Integer(number.into()),
            _ => continue,
        };
        values.push((name.as_str().to_owned(), value));
    }

    Some(LoggedBallot {
        id: row.get_str("id").ok()?.to_owned(),
        tenant: row.get_str("caller").ok()?.to_owned(),
        voter: None,
        time: Timestamp::from_millisecond(row.get_datetime("time").ok()?.timestamp_millis())
            .ok()?,
        batch: Uuid::from_slice(row.get_binary("batch").ok()?.bytes).ok()?,
        counted: true,
        values,
    })
}

/// Returns the possible `_id`s of ballots with this id, one per tenant. Skips from tenant to tenant in the index of
/// `_id`, because ids have no index of their own.
async fn list_row_ids(store: &Store, contest: &str, id: &str) -> Result<Vec<String>, Error> {
    // `0` sorts directly after the slash, which no name of a contest or tenant contains.
    let mut from = format!("{contest}/");
    let end = format!("{contest}0");
    let mut keys = Vec::new();
    loop {
        let next = store
            .collections()
            .ballots
            .find_one(doc! { "_id": { "$gte": &from, "$lt": &end } })
            .sort(doc! { "_id": 1 });
        let Some(row) = next
            .projection(doc! { "caller": 1 })
            .max_time(OPERATION_TIMEOUT)
            .await?
        else {
            return Ok(keys);
        };
        let tenant = row.get_str("caller").map_err(|_| invalid_field("caller"))?;
        keys.push(format!("{contest}/{tenant}/{id}"));
        from = format!("{contest}/{tenant}0");
    }
}

fn build_filter(
    contest: &str,
    query: &LogQuery,
    keys: Option<Vec<String>>,
    after: Option<Document>,
) -> Document {
    let mut all = vec![doc! { "contest": contest }];
    for filter in &query.fields {
        let Some(values) = filter.list_values() else {
            continue;
        };
        let values = values.into_iter().map(|value| match value {
            ExpectedValue::Text(text) => Bson::from(text),
            ExpectedValue::Integer(number) => Bson::from(number),
        });
        all.push(doc! { format!("fields.{}", filter.name()): { "$in": Vec::from_iter(values) } });
    }
    all.extend(keys.map(|keys| doc! { "_id": { "$in": keys } }));
    all.extend(
        query
            .voter
            .as_ref()
            .map(|voter| doc! { "voter": match_spellings(voter) }),
    );
    all.extend(
        query
            .since
            .map(|since| doc! { "time": { "$gte": to_date(since) } }),
    );
    all.extend(
        query
            .until
            .map(|until| doc! { "time": { "$lt": to_date(until) } }),
    );
    all.extend(query.counted.map(|counted| match counted {
        true => doc! { "over_limit": { "$exists": false } },
        false => doc! { "over_limit": true },
    }));
    all.extend(after);
    doc! { "$and": all }
}

/// Matches a text in every spelling, because ballots keep the spelling in which they were cast.
fn match_spellings(text: &str) -> Document {
    match stored_spellings(text).as_slice() {
        [one] => doc! { "$eq": one },
        all => doc! { "$in": all },
    }
}

/// Position in the log as shown in cursors. Hides the row's `_id`, which contains the tenant.
pub(super) struct LogPosition {
    time: Timestamp,
    id: String,
    /// Digest of `_id`, because several tenants may use the same id at the same time.
    digest: [u8; 8],
}

fn hash_row_id(id: &str) -> [u8; 8] {
    let hash: [u8; 32] = Sha256::digest(id.as_bytes()).into();
    *hash.first_chunk().expect("SHA-256 has 32 bytes")
}

impl LogPosition {
    /// Returns the position after which a query reads; `None` for the newest rows.
    pub(super) fn from_query(query: &LogQuery) -> Result<Option<Self>, Error> {
        let Some(cursor) = &query.cursor else {
            return Ok(None);
        };
        Self::from_cursor(cursor)
            .map(Some)
            .ok_or_else(Error::invalid_cursor)
    }

    fn from_document(row: &Document) -> Result<Self, Error> {
        let text = |field| row.get_str(field).map_err(|_| invalid_field(field));
        let time = fields::read_time(row, "time")?;
        Ok(Self {
            time,
            id: text("id")?.to_owned(),
            digest: hash_row_id(text("_id")?),
        })
    }

    fn to_cursor(&self) -> String {
        let bytes = [
            &self.time.as_millisecond().to_be_bytes()[..],
            &self.digest,
            self.id.as_bytes(),
        ]
        .concat();
        BASE64_URL_SAFE_NO_PAD.encode(bytes)
    }

    fn from_cursor(cursor: &str) -> Option<Self> {
        let bytes = BASE64_URL_SAFE_NO_PAD.decode(cursor).ok()?;
        let (milliseconds, rest) = bytes.split_first_chunk()?;
        let (digest, id) = rest.split_first_chunk()?;
        let id = String::from_utf8(id.to_vec()).ok()?;
        let time = Timestamp::from_millisecond(i64::from_be_bytes(*milliseconds)).ok()?;
        Some(Self {
            time,
            id,
            digest: *digest,
        })
    }
}

/// Builds the filter for rows after a position. If its row was deleted meanwhile, continues with earlier times.
async fn filter_after(
    store: &Store,
    contest: &str,
    position: &LogPosition,
) -> Result<Document, Error> {
    let time = to_date(position.time);
    let same = doc! { "contest": contest, "time": time, "id": { "$eq": &position.id } };
    let mut found = store.collections().ballots.find(same).await?;
    while let Some(row) = found.try_next().await? {
        let id = row.get_str("_id").map_err(|_| invalid_field("_id"))?;
        if hash_row_id(id) == position.digest {
            return Ok(
                doc! { "time": { "$lte": time }, "$or": [{ "time": { "$lt": time } }, { "_id": { "$lt": id } }] },
            );
        }
    }
    Ok(doc! { "time": { "$lt": time } })
}

pub(super) fn read_row(document: &Document) -> Result<LoggedBallot, Error> {
    let text = |field| {
        document
            .get_str(field)
            .map(str::to_owned)
            .map_err(|_| invalid_field(field))
    };
    let fields = document
        .get_document("fields")
        .map_err(|_| invalid_field("fields"))?;
    let values = fields.iter().filter_map(|(name, value)| {
        let value = match value {
            Bson::String(text) => FieldValue::Text(text.clone().into()),
            Bson::Int64(number) => FieldValue::Integer(*number),
            Bson::Int32(number) => FieldValue::Integer(i64::from(*number)),
            _ => return None,
        };
        Some((name.clone(), value))
    });
    Ok(LoggedBallot {
        id: text("id")?,
        tenant: text("caller")?,
        voter: document.get_str("voter").ok().map(str::to_owned),
        time: fields::read_time(document, "time")?,
        batch: fields::read_uuid(document, "batch")?,
        counted: !document.contains_key("over_limit"),
        values: values.collect(),
    })
}

pub(super) async fn count_ballots(store: &Store, contest: &str) -> Result<BallotCounts, Error> {
    let over_limit = store
        .collections()
        .ballots
        .count_documents(doc! { "contest": contest, "over_limit": true })
        .await?;
    let all = store
        .collections()
        .ballots
        .count_documents(doc! { "contest": contest })
        .await?;
    Ok(BallotCounts {
        counted: all.saturating_sub(over_limit),
        over_limit,
    })
}

/// Deletes the next ballots from before a time. No index of the server does this, because `retention` can change.
pub(super) async fn delete_expired(
    store: &Store,
    contest: &str,
    before: Timestamp,
) -> Result<u64, Error> {
    let before = to_date(before);
    let expired = doc! { "contest": contest, "time": { "$lt": before } };
    let limit = i64::try_from(MAX_COMMAND_DOCUMENTS).unwrap_or(i64::MAX);
    let mut rows = store
        .collections()
        .ballots
        .find(expired)
        .projection(doc! { "_id": 1 })
        .limit(limit)
        .await?;
    let mut ids: Vec<Bson> = Vec::new();
    while let Some(row) = rows.try_next().await? {
        ids.extend(row.get("_id").cloned());
    }
    if ids.is_empty() {
        return Ok(0);
    }
    // With the time, because a new ballot may use the id of one that was deleted meanwhile.
    let deleted = store
        .collections()
        .ballots
        .delete_many(doc! { "_id": { "$in": ids }, "time": { "$lt": before } })
        .await?;
    Ok(deleted.deleted_count)
}
