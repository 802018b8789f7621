//! Registers the keys of a tally. A document has the keys of one call, and the number of the first one in its `_id`.
//! Only a caller that knows all earlier keys has a free number, so no key is registered twice.

use futures::{TryStreamExt, future::BoxFuture};
use mongodb::bson::{Binary, Bson, Document, doc, spec::BinarySubtype};

use super::{Store, commands::to_raw, invalid_field};
use crate::{Error, KeyDigest};

/// Most keys in one document, which then has 1.6 MB.
const MAX_DOCUMENT_KEYS: usize = 100_000;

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
        let keys = &keys[..keys.len().min(MAX_DOCUMENT_KEYS)];
        let [first, further @ ..] = keys else {
            return list_keys_from(store, contest, tally, from).await;
        };

        let further = Binary {
            subtype: BinarySubtype::Generic,
            bytes: further.iter().flat_map(|digest| digest.0).collect(),
        };
        let key = unique_key(contest, tally, *first);
        let row = doc! { "_id": key_id(contest, tally, from), "key": key, "further": further };
        let rows = [to_raw(&row)?];
        if !store.collections().keys.insert_in_order(&rows).await? {
            return list_keys_from(store, contest, tally, from).await;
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

        // Formats up to 7 have one key per document.
        let further = row
            .get_binary_generic("further")
            .map_or(&[][..], Vec::as_slice);
        for bytes in [&digest.bytes, further] {
            keys.extend(bytes.as_chunks().0.iter().copied().map(KeyDigest));
        }
    }
    Ok(keys)
}
