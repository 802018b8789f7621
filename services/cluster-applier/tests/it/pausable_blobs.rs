//! A blob store that can pause one read, and let its blobs look older.

use std::sync::Arc;

use async_trait::async_trait;
use blobs::{BlobEntry, Blobs, Error, embedded::EmbeddedBlobs};
use bytes::Bytes;
use jiff::SignedDuration;
use parking_lot::Mutex;
use tokio::sync::oneshot;

/// Pauses the next read of a key with this suffix. Signals when the read is paused, and waits for the signal to
/// continue.
type PausedRead = (String, oneshot::Sender<()>, oneshot::Receiver<()>);

pub struct PausableBlobs {
    inner: EmbeddedBlobs,
    next: Mutex<Option<PausedRead>>,
    added_age: Mutex<SignedDuration>,
}

impl PausableBlobs {
    pub fn new(inner: EmbeddedBlobs) -> Arc<Self> {
        Arc::new(Self {
            inner,
            next: Mutex::default(),
            added_age: Mutex::default(),
        })
    }

    /// Lets all blobs look older by `age`, also those that are written later.
    pub fn add_age(&self, age: SignedDuration) {
        *self.added_age.lock() = age;
    }

    /// Pauses the next read of a key with this suffix. Returns the signal that it is paused, and the one to continue.
    pub fn pause_next_read(&self, key: &str) -> (oneshot::Receiver<()>, oneshot::Sender<()>) {
        let ((reached, is_reached), (open, is_open)) = (oneshot::channel(), oneshot::channel());
        *self.next.lock() = Some((key.to_owned(), reached, is_open));
        (is_reached, open)
    }
}

#[async_trait]
impl Blobs for PausableBlobs {
    async fn create(&self, key: &str, body: Bytes) -> Result<bool, Error> {
        self.inner.create(key, body).await
    }

    async fn put(&self, key: &str, body: Bytes) -> Result<(), Error> {
        self.inner.put(key, body).await
    }

    async fn get(&self, key: &str) -> Result<Option<Bytes>, Error> {
        let found = self.inner.get(key).await;
        let paused = self
            .next
            .lock()
            .take_if(|(held, ..)| key.ends_with(held.as_str()));
        if let Some((_, reached, is_open)) = paused {
            // The test may have ended in the meantime.
            let _ = reached.send(());
            let _ = is_open.await;
        }
        found
    }

    async fn list(
        &self,
        prefix: &str,
        after: Option<&str>,
        limit: usize,
    ) -> Result<Vec<BlobEntry>, Error> {
        let mut listed = self.inner.list(prefix, after, limit).await?;
        let age = *self.added_age.lock();
        listed.iter_mut().for_each(|entry| entry.modified -= age);
        Ok(listed)
    }

    async fn delete(&self, key: &str) -> Result<(), Error> {
        self.inner.delete(key).await
    }
}
