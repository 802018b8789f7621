//! Stores the buckets of used ids. A write names the bytes that it replaces, and is repeated if another process was faster.

use std::collections::HashMap;

use futures::future::BoxFuture;
use mongodb::bson::{Document, RawDocumentBuf, doc, rawdoc};
use uuid::Uuid;

use super::{MAX_COMMAND_DOCUMENTS, Store, commands::read_all, fields::to_bytes};
use crate::{
    Error,
    ids::{BucketRequest, IdEdit, IdSearch},
};

/// Number of buckets that are inserted without a read, because most are new. If one exists, MongoDB inserts the others one
/// by one, which on a busy server takes a hundred times as long. A repeated batch would then time out again and again.
const MAX_UNREAD_BUCKETS: usize = 32;

/// Returns the `_id` of a bucket. No name of a contest contains a slash.
pub(super) fn name_document(contest: &str, key: &str) -> String {
    [contest, "/", key].concat()
}

/// Edits buckets. Returns the requests with their outcomes, and those for ids beyond a full bucket.
pub(super) fn edit_buckets(
    store: &Store,
    edit: IdEdit,
    mut requests: Vec<BucketRequest>,
) -> BoxFuture<'_, Result<Vec<BucketRequest>, Error>> {
    Box::pin(async move {
        let mut pending = Vec::from_iter(&mut requests);
        if edit == IdEdit::Claim && pending.len() <= MAX_UNREAD_BUCKETS {
            pending = write_buckets(store, edit, pending, &HashMap::new()).await?;
        }
        while !pending.is_empty() {
            let names = pending
                .iter()
                .map(|one| name_document(&one.contest, &one.key));
            let stored = read_buckets(store, names.collect()).await?;
            pending = write_buckets(store, edit, pending, &stored).await?;
        }

        let overflow = Vec::from_iter(requests.iter().flat_map(BucketRequest::list_overflow));
        if !overflow.is_empty() {
            requests.extend(edit_buckets(store, edit, overflow).await?);
        }
        Ok(requests)
    })
}

/// Writes the buckets that change. Returns the requests whose bucket may have differed from the `stored` one.
async fn write_buckets<'r>(
    store: &Store,
    edit: IdEdit,
    requests: Vec<&'r mut BucketRequest>,
    stored: &HashMap<String, Vec<u8>>,
) -> Result<Vec<&'r mut BucketRequest>, Error> {
    let (mut new, mut inserts) = (Vec::new(), Vec::<RawDocumentBuf>::new());
    let (mut changed, mut updates) = (Vec::new(), Vec::new());
    let (mut emptied_names, mut emptied_bytes) = (Vec::new(), Vec::new());

    for request in requests {
        let name = name_document(&request.contest, &request.key);
        let old = stored.get(&name).cloned().unwrap_or_default();
        let edited = request.edit(edit, &old)?;
        if edited == old {
            continue;
        }

        if old.is_empty() {
            inserts.push(rawdoc! { "_id": name, "ids": to_bytes(edited) });
            new.push(request);
        } else if edited.is_empty() {
            emptied_names.push(name);
            emptied_bytes.push(to_bytes(old));
            changed.push(request);
        } else {
            updates.push(rawdoc! { "q": { "_id": name, "ids": to_bytes(old) }, "u": { "ids": to_bytes(edited) } });
            changed.push(request);
        }
    }

    // Eight times as fast as a statement each. The bytes of any of these buckets name only batches that are released.
    let deletes = (!emptied_names.is_empty())
        .then(|| doc! { "_id": { "$in": emptied_names }, "ids": { "$in": emptied_bytes } });

    let ids = &store.ids;
    let (refused, updated, deleted) = tokio::try_join!(
        ids.insert_new(&inserts),
        ids.update_each(&updates),
        ids.delete(deletes)
    )?;

    // The server does not say which filter had no match.
    if updated + deleted == changed.len() {
        changed.clear();
    }
    for (position, request) in new.into_iter().enumerate() {
        if refused.binary_search(&position).is_ok() {
            changed.push(request);
        }
    }
    Ok(changed)
}

/// Returns the stored buckets among these, by `_id`.
pub(super) async fn read_buckets(
    store: &Store,
    names: Vec<String>,
) -> Result<HashMap<String, Vec<u8>>, Error> {
    let mut found = HashMap::new();
    for chunk in names.chunks(MAX_COMMAND_DOCUMENTS) {
        let find = store.ids.find(doc! { "_id": { "$in": chunk } });
        found.extend(read_all(find.batch_size(chunk.len() as u32 + 1), read_bucket).await?);
    }
    Ok(found)
}

/// Finds the batches with a ballot of this id, of any tenant.
pub(super) async fn find_batches(
    store: &Store,
    contest: &str,
    id: &str,
) -> Result<Vec<Uuid>, Error> {
    let search = IdSearch::new(id);
    let mut ranges = Vec::new();
    for name in &search.names {
        let name = name_document(contest, name);
        ranges.push(doc! { "_id": { "$gte": format!("{name} "), "$lt": format!("{name}!") } });
    }

    let mut batches = Vec::new();
    for (_, bytes) in read_all(store.ids.find(doc! { "$or": ranges }), read_bucket).await? {
        batches.extend(search.find_batch(&bytes)?);
    }
    Ok(batches)
}

/// Returns the `_id` and the bytes of a bucket.
pub(super) fn read_bucket(row: &Document) -> Result<(String, Vec<u8>), Error> {
    let bytes = row.get_binary_generic("ids")?.clone();
    Ok((row.get_str("_id")?.to_owned(), bytes))
}
