//! Detects stores that ignore `If-None-Match: *` and would overwrite records.

use bytes::Bytes;
use object_store::ObjectStoreExt as _;

use super::{ObjectBlobs, StoreResponse};
use crate::Error;

/// Key that exists after [`Blobs::check`](crate::Blobs::check). Names of tenants do not begin with an underscore.
pub const PROBE_KEY: &str = "_conditional-write-test";
const PROBE_BODY: &[u8] =
    b"Marea writes this object to test whether the store honours `If-None-Match: *`.";

impl ObjectBlobs {
    /// Creates a key that exists. Fails if the store accepts the write.
    pub(super) async fn probe_conditional_writes(&self) -> Result<(), Error> {
        let path = self.object_path(PROBE_KEY)?;
        let read = async { self.store.get(&path).await?.bytes().await };
        let body = if let StoreResponse::Done(stored) = self.run_reporting_denial(read).await? {
            stored
        } else {
            let body = Bytes::from_static(PROBE_BODY);
            // Afterwards the key exists, even if another process wrote it.
            self.create_object(&path, &body).await?;
            body
        };

        if self.try_create(&path, &body).await? {
            return Err(Error::Refused(
                "blob storage ignores `If-None-Match: *` and would overwrite records, so two tasks could get the same \
                 name; upgrade it to a version with conditional writes, or use a store that has them, such as Amazon \
                 S3 or Google Cloud Storage"
                    .to_owned(),
            ));
        }
        Ok(())
    }
}
