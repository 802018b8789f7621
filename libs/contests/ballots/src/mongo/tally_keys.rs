//! Registers the keys of a tally. A document has the keys of one call, and the number of the first one in its `_id`.
//! Only a caller that knows all earlier keys has a free number, so no key is registered twice.

use async_trait::async_trait;
use futures::TryStreamExt;
use mongodb::bson::{doc, rawdoc};

use super::{MongoBallots, Store, fields::to_bytes};
use crate::{Error, KeyDigest, KeyRegistry};

/// Most keys in one document, which then has 1.6 MB.
const MAX_DOCUMENT_KEYS: usize = 100_000;

#[async_trait]
impl KeyRegistry for MongoBallots {
    async fn register_keys(
        &self,
        contest: &str,
        tally: &str,
        from: usize,
        keys: &[KeyDigest],
    ) -> Result<Vec<KeyDigest>, Error> {
        let name = &format!("{contest}/{tally}");
        let keys = &keys[..keys.len().min(MAX_DOCUMENT_KEYS)];

        let work = async {
            if let [first, further @ ..] = keys {
                // The field `key` is unique.
                let key = rawdoc! { "tally": name.as_str(), "digest": to_bytes(first.0.to_vec()) };
                let further = to_bytes(further.iter().flat_map(|digest| digest.0).collect());
                let row = rawdoc! { "_id": name_key(name, from), "key": key, "further": further };
                if self.0.keys.insert_new(&[row]).await?.is_empty() {
                    // The next call returns the keys that other processes have registered since.
                    return Ok(keys.to_vec());
                }
            }
            list_keys_from(&self.0, name, from).await
        };

        self.run_operation("places", work).await
    }

    async fn has_keys(&self, contest: &str, tally: &str) -> Result<bool, Error> {
        let first = doc! { "_id": name_key(&format!("{contest}/{tally}"), 0) };
        let work = async { Ok(self.0.keys.find_one(first).await?.is_some()) };
        self.run_operation("places", work).await
    }
}

/// Returns the `_id` of a numbered key. Padded, so that text order equals numeric order.
fn name_key(tally: &str, number: usize) -> String {
    format!("{tally}/{number:08}")
}

/// Returns the registered keys from the number `from` on.
async fn list_keys_from(store: &Store, tally: &str, from: usize) -> Result<Vec<KeyDigest>, Error> {
    // `:` sorts directly after the digits.
    let later = doc! { "_id": { "$gte": name_key(tally, from), "$lt": format!("{tally}/:") } };
    let mut rows = store.keys.find(later).sort(doc! { "_id": 1 }).await?;

    let mut keys = Vec::new();
    while let Some(row) = rows.try_next().await? {
        let first = row.get_document("key")?.get_binary_generic("digest")?;
        // Formats up to 7 have one key per document.
        let further = row.get_binary_generic("further").ok();
        for bytes in [first].into_iter().chain(further) {
            keys.extend(bytes.as_chunks().0.iter().copied().map(KeyDigest));
        }
    }
    Ok(keys)
}
