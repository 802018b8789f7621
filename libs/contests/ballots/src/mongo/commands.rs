//! Sends the commands of an operation. Each has the operation's remaining time as `maxTimeMS`, so that the server stops
//! when the caller does.
//!
//! Writes are plain commands: the driver's own have no time limit, and a repeat of theirs waits for the abandoned one.

use std::{collections::BTreeSet, time::Duration};

use futures::{StreamExt as _, TryStreamExt as _, stream::FuturesOrdered};
use mongodb::{
    Collection, Database,
    action::{Aggregate, CountDocuments, Find, FindOne},
    bson::{Document, RawArrayBuf, RawDocumentBuf, doc, raw::CStr, raw::cstr, rawdoc},
    options::{CollectionOptions, ReadConcern},
};
use tokio::time::Instant;
use uuid::Uuid;

use super::{
    DUPLICATE_KEY, LONG_TIMEOUT, MAX_COMMAND_DOCUMENTS, MAX_CONCURRENT_COMMANDS,
    errors::describe_unconfirmed,
    fields::{invalid_field, read_number, to_i64, to_uuid},
};
use crate::Error;

/// Size at which a command takes no further document. Its limit is 16 MiB.
const MAX_COMMAND_BYTES: usize = 8 << 20;
/// Time for the server's answer that the time is over. Without an answer, the connection must be closed.
const ANSWER_TIME: Duration = Duration::from_millis(200);

tokio::task_local! {
    static DEADLINE: Instant;
}

/// Fails if the work takes longer than `time`, and limits its commands to that.
pub(super) async fn apply_timeout<T>(
    time: Duration,
    work: impl Future<Output = Result<T, Error>>,
) -> Result<T, Error> {
    let deadline = Instant::now() + time;
    tokio::time::timeout_at(deadline, DEADLINE.scope(deadline, work))
        .await
        .map_err(|_| Error(format!("no answer within {} s", time.as_secs())))?
}

/// Never zero, which would mean no limit.
fn find_time_left() -> Duration {
    let left = DEADLINE.try_with(|deadline| deadline.duration_since(Instant::now() + ANSWER_TIME));
    left.unwrap_or(LONG_TIMEOUT).max(Duration::from_millis(1))
}

/// A collection whose commands all have a time limit.
#[derive(Debug)]
pub(super) struct TimedCollection {
    database: Database,
    /// For commands on the collection as a whole.
    pub(super) untimed: Collection<Document>,
    write_concern: RawDocumentBuf,
}

/// Result of a write.
#[derive(Debug, Default)]
pub(super) struct WriteResult {
    /// Number of documents that were inserted, matched or deleted.
    pub(super) count: usize,
    /// Positions of the documents whose unique key exists already, in ascending order.
    pub(super) refused: Vec<usize>,
}

impl TimedCollection {
    /// Opens a collection whose confirmed writes survive every fail-over.
    pub(super) fn open(database: &Database, name: &str) -> Self {
        Self {
            database: database.clone(),
            untimed: database.collection(name),
            write_concern: rawdoc! { "w": "majority", "j": true },
        }
    }

    /// Opens a collection for which one node's confirm is enough.
    pub(super) fn open_volatile(database: &Database, name: &str) -> Self {
        let options = CollectionOptions::builder().read_concern(ReadConcern::local());
        Self {
            database: database.clone(),
            untimed: database.collection_with_options(name, options.build()),
            write_concern: rawdoc! { "w": 1 },
        }
    }

    pub(super) fn find(&self, filter: Document) -> Find<'_, Document> {
        self.untimed.find(filter).max_time(find_time_left())
    }

    pub(super) fn find_one(&self, filter: Document) -> FindOne<'_, Document> {
        self.untimed.find_one(filter).max_time(find_time_left())
    }

    pub(super) fn aggregate(&self, steps: impl IntoIterator<Item = Document>) -> Aggregate<'_> {
        self.untimed.aggregate(steps).max_time(find_time_left())
    }

    pub(super) fn count_documents(&self, filter: Document) -> CountDocuments<'_> {
        let count = self.untimed.count_documents(filter);
        count.max_time(find_time_left())
    }

    /// Returns the different UUIDs in a field of the matching documents.
    pub(super) async fn list_ids(
        &self,
        field: &str,
        filter: Document,
    ) -> Result<BTreeSet<Uuid>, Error> {
        let distinct = self.untimed.distinct(field, filter);
        let values = distinct.max_time(find_time_left()).await?;
        Option::from_iter(values.iter().map(to_uuid)).ok_or_else(|| invalid_field(field))
    }

    /// Inserts documents in any order, and returns the positions of those that exist already. If the call is repeated,
    /// the documents that it inserted the first time exist already.
    pub(super) async fn insert_new(&self, rows: &[RawDocumentBuf]) -> Result<Vec<usize>, Error> {
        let written = self.write(cstr!("insert"), cstr!("documents"), rows);
        Ok(written.await?.refused)
    }

    /// Changes or replaces one document. Returns true if one matches.
    pub(super) async fn update_one(
        &self,
        filter: Document,
        change: Document,
    ) -> Result<bool, Error> {
        let statement = doc! { "q": filter, "u": change }.try_into()?;
        Ok(self.update_each(&[statement]).await? == 1)
    }

    /// Changes or replaces one document, or inserts it. Returns false if another one has its unique key.
    pub(super) async fn upsert(&self, filter: Document, change: Document) -> Result<bool, Error> {
        let statement = doc! { "q": filter, "u": change, "upsert": true }.try_into()?;
        Ok(self.update_each(&[statement]).await? == 1)
    }

    /// Runs statements with a filter `q` and a change `u`. Returns the number of matches.
    pub(super) async fn update_each(&self, statements: &[RawDocumentBuf]) -> Result<usize, Error> {
        let written = self.write(cstr!("update"), cstr!("updates"), statements);
        Ok(written.await?.count)
    }

    /// Deletes the documents that match any filter, and returns their number.
    pub(super) async fn delete(
        &self,
        filters: impl IntoIterator<Item = Document>,
    ) -> Result<usize, Error> {
        let mut statements = Vec::new();
        for filter in filters {
            statements.push(doc! { "q": filter, "limit": 0 }.try_into()?);
        }
        let written = self.write(cstr!("delete"), cstr!("deletes"), &statements);
        Ok(written.await?.count)
    }

    /// Sends as many commands as the items need, in any order.
    async fn write(
        &self,
        command: &CStr,
        list: &CStr,
        items: &[RawDocumentBuf],
    ) -> Result<WriteResult, Error> {
        let mut running = FuturesOrdered::new();
        let mut results = Vec::new();
        let mut first = 0;

        while first < items.len() {
            if running.len() == MAX_CONCURRENT_COMMANDS {
                results.extend(running.next().await.transpose()?);
            }
            let count = count_fitting(&items[first..]);
            running.push_back(self.send(command, list, &items[first..first + count], first));
            first += count;
        }
        results.extend(running.try_collect::<Vec<_>>().await?);

        let count = results.iter().map(|result| result.count).sum();
        let mut refused = Vec::from_iter(results.into_iter().flat_map(|result| result.refused));
        refused.sort_unstable();
        Ok(WriteResult { count, refused })
    }

    /// Sends one command. `first` is the position of its first item in the result.
    async fn send(
        &self,
        command: &CStr,
        list: &CStr,
        items: &[RawDocumentBuf],
        first: usize,
    ) -> Result<WriteResult, Error> {
        let items = RawArrayBuf::from_iter(items.iter().map(|item| &**item));
        let mut request = RawDocumentBuf::new();
        request.append(command, self.untimed.name());
        request.append(list, &*items);
        request.append(cstr!("ordered"), false);
        request.append(cstr!("writeConcern"), &*self.write_concern);
        request.append(cstr!("maxTimeMS"), to_i64(find_time_left().as_millis()));

        let answer = Box::pin(self.database.run_raw_command(request).into_future()).await?;
        read_answer(&answer, first)
    }
}

/// Reads and converts all documents that a query finds.
pub(super) async fn read_all<T>(
    find: Find<'_, Document>,
    read: impl Fn(&Document) -> Result<T, Error>,
) -> Result<Vec<T>, Error> {
    let (mut rows, mut found) = (find.await?, Vec::new());
    while let Some(row) = rows.try_next().await? {
        found.push(read(&row)?);
    }
    Ok(found)
}

/// Returns how many of the items one command takes; at least one.
fn count_fitting(items: &[RawDocumentBuf]) -> usize {
    let mut bytes = 0;
    let fitting = items.iter().take(MAX_COMMAND_DOCUMENTS).take_while(|item| {
        bytes += item.as_bytes().len();
        bytes <= MAX_COMMAND_BYTES
    });
    fitting.count().max(1)
}

/// Names only the codes of errors, because the server's texts can contain ballots and names of voters.
fn read_answer(answer: &Document, first: usize) -> Result<WriteResult, Error> {
    // Without a majority, the write may be lost.
    if let Ok(error) = answer.get_document("writeConcernError") {
        let name = error.get_str("codeName").unwrap_or_default();
        return Err(Error(describe_unconfirmed(name)));
    }

    let mut refused = Vec::new();
    let errors = answer.get_array("writeErrors").into_iter().flatten();
    for error in errors.filter_map(|error| error.as_document()) {
        let code = error.get_i32("code").unwrap_or_default();
        if code != DUPLICATE_KEY {
            return Err(Error(format!("a write failed with code {code}")));
        }
        refused.push(first + read_number(error, "index")? as usize);
    }

    let count = read_number(answer, "n")? as usize;
    Ok(WriteResult { count, refused })
}
