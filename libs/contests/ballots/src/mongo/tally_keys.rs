//! Registers the keys of a tally: one document per number, and one number per key.

use futures::{TryStreamExt, future::BoxFuture};
use mongodb::bson::{Binary, Bson, Document, doc, spec::BinarySubtype};

use super::{MAX_COMMAND_DOCUMENTS, Store, invalid_field, unique::find_duplicates};
use crate::{Error, KeyDigest};

/// Returns the `_id` of a numbered key. Padded, so that text order equals numeric order.
fn key_id(contest: &str, tally: &str, number: usize) -> String {
    format!("{contest}/{tally}/{number:08}")
}

/// Returns the value of the field `key`, which is unique: it contains the tally and the digest of the tally's key.
fn unique_key(contest: &str, tally: &str, digest: KeyDigest) -> Document {
    let bytes = Binary {
        subtype: BinarySubtype::Generic,
        bytes: digest.0.to_vec(),
    };
    doc! { "tally": format!("{contest}/{tally}"), "digest": bytes }
}

pub(super) async fn has_keys(store: &Store, contest: &str, tally: &str) -> Result<bool, Error> {
    Ok(store
        .collections()
        .keys
        .find_one(doc! { "_id": key_id(contest, tally, 0) })
        .await?
        .is_some())
}

pub(super) fn register_keys<'a>(
    store: &'a Store,
    contest: &'a str,
    tally: &'a str,
    from: usize,
    keys: &'a [KeyDigest],
) -> BoxFuture<'a, Result<Vec<KeyDigest>, Error>> {
    Box::pin(async move {
        if keys.is_empty() {
            return list_keys_from(store, contest, tally, from).await;
        }
        let row = |(number, digest): (usize, &KeyDigest)| {
            doc! { "_id": key_id(contest, tally, number), "key": unique_key(contest, tally, *digest) }
        };
        let rows: Vec<Document> = (from..).zip(keys).map(row).collect();
        for chunk in rows.chunks(MAX_COMMAND_DOCUMENTS) {
            // Ordered: inserting stops at the first refused number and leaves no gap.
            if let Err(error) = store
                .collections()
                .keys
                .insert_many(chunk)
                .ordered(true)
                .await
            {
                find_duplicates(error)?;
                return list_keys_from(store, contest, tally, from).await;
            }
        }
        // All keys are new. The next call returns those that other processes have registered since.
        Ok(keys.to_vec())
    })
}

/// Returns the registered keys from the number `from` on.
async fn list_keys_from(
    store: &Store,
    contest: &str,
    tally: &str,
    from: usize,
) -> Result<Vec<KeyDigest>, Error> {
    // `:` sorts directly after the digits.
    let all = doc! { "$gte": key_id(contest, tally, from), "$lt": format!("{contest}/{tally}/:") };
    let mut rows = store
        .collections()
        .keys
        .find(doc! { "_id": all })
        .sort(doc! { "_id": 1 })
        .await?;
    let mut keys = Vec::new();
    while let Some(row) = rows.try_next().await? {
        let digest = row
            .get_document("key")
            .ok()
            .and_then(|key| key.get("digest"));
        let Some(Bson::Binary(digest)) = digest else {
            return Err(invalid_field("key"));
        };
        keys.push(KeyDigest(
            digest
                .bytes
                .as_slice()
                .try_into()
                .map_err(|_| invalid_field("key"))?,
        ));
    }
    Ok(keys)
}
