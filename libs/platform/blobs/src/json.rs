//! Blobs that contain JSON.

use bytes::Bytes;
use serde::{Serialize, de::DeserializeOwned};
use serde_json::error::Category;

use crate::{Blobs, Error};

impl dyn Blobs {
    /// Creates a record. Also returns `true` if an identical record exists, because the first attempt of a repeated
    /// request may have written it.
    pub async fn create_json<T: Serialize>(&self, key: &str, record: &T) -> Result<bool, Error> {
        let body = encode(record);
        if self.create(key, body.clone()).await? {
            return Ok(true);
        }
        Ok(self.get(key).await?.is_some_and(|stored| stored == body))
    }

    /// Writes a record, or replaces it.
    pub async fn put_json<T: Serialize>(&self, key: &str, record: &T) -> Result<(), Error> {
        self.put(key, encode(record)).await
    }

    /// Reads a record.
    pub async fn read_json<T: DeserializeOwned>(&self, key: &str) -> Result<Option<T>, Error> {
        self.get(key)
            .await?
            .map(|body| decode(key, &body))
            .transpose()
    }
}

/// Encodes a record.
///
/// # Panics
/// If the record has a map whose keys are not strings.
pub fn encode<T: Serialize>(record: &T) -> Bytes {
    serde_json::to_vec(record)
        .expect("records have string keys and finite numbers only")
        .into()
}

/// Decodes the record with this key.
pub fn decode<T: DeserializeOwned>(key: &str, body: &[u8]) -> Result<T, Error> {
    // Errors of serde_json may quote a secret value, so only the position is reported.
    serde_json::from_slice(body).map_err(|error| {
        let fault = match error.classify() {
            Category::Data => "a field is missing or has a wrong value",
            Category::Eof => "it is truncated",
            Category::Syntax | Category::Io => "it is not JSON",
        };
        let reason = format!("{fault} (line {}, column {})", error.line(), error.column());
        Error::Corrupt {
            key: key.to_owned(),
            reason,
        }
    })
}
