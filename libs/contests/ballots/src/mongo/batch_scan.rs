//! Pages through the batches of the log.

use futures::TryStreamExt as _;
use mongodb::bson::{DateTime, Document, RawDocumentBuf, doc};
use uuid::Uuid;

use super::{
    MAX_COMMAND_DOCUMENTS, Store,
    batch_document::start_batch,
    fields::{invalid_field, to_binary, to_i64},
};
use crate::{Error, page_reader::LogPosition};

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
        let find = store.batches.find(doc! { "$and": [&self.filter, older] });
        let find = find.sort(doc! { "time": -1, "_id": -1 });
        let rows = find.limit(-to_i64(self.limit)).await?;
        let found: Vec<RawDocumentBuf> = rows.with_type().try_collect().await?;

        if let Some(last) = found.last() {
            let batch = start_batch(last, "_id", vec![]).ok_or_else(|| invalid_field("_id"))?;
            let below = batch.header.batch.as_u128().saturating_sub(1);
            self.next = Some((batch.header.time.as_millisecond(), below));
        }
        self.limit = MAX_COMMAND_DOCUMENTS.min(4 * self.limit);
        Ok(found)
    }
}
