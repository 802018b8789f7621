//! Stores the [notices](crate::write_notices) around a write. Concurrent writes share changes of the catalog.

use std::sync::Arc;

use blobs::Error;
use jiff::Timestamp;
use parking_lot::Mutex;
use tokio::sync::oneshot;
use uuid::Uuid;

use crate::{CatalogChange, CatalogLog, NameDigest, WriteNotice};

type Confirmation = oneshot::Sender<Result<(), String>>;

pub(crate) struct WriteAnnouncer {
    pub(crate) catalog: Arc<CatalogLog>,
    waiting: Mutex<Vec<(WriteNotice, Confirmation)>>,
    /// Locked while notices are stored.
    turn: tokio::sync::Mutex<()>,
}

impl WriteAnnouncer {
    pub(crate) fn new(catalog: CatalogLog) -> Self {
        Self {
            catalog: Arc::new(catalog),
            waiting: Mutex::default(),
            turn: tokio::sync::Mutex::default(),
        }
    }

    /// Runs a write to the records of a contest between its two notices.
    pub(crate) async fn announce<T>(
        self: &Arc<Self>,
        name: &str,
        write: impl Future<Output = Result<T, Error>>,
    ) -> Result<T, Error> {
        let notice = WriteNotice {
            id: Uuid::now_v7(),
            contest: NameDigest::of(name),
            began: Timestamp::now(),
            has_ended: false,
        };
        self.store_notice(notice.clone()).await?;

        // A failed write gets no second notice, because it may still reach the store.
        let written = write.await?;

        // Without this notice, readers only poll for longer.
        let _ = self
            .store_notice(WriteNotice {
                has_ended: true,
                ..notice
            })
            .await;
        Ok(written)
    }

    async fn store_notice(self: &Arc<Self>, notice: WriteNotice) -> Result<(), Error> {
        let (confirmation, confirmed) = oneshot::channel();
        self.waiting.lock().push((notice, confirmation));
        // In a task of its own, so that a caller that gives up does not cancel the notices of others.
        tokio::spawn(self.clone().store_waiting());

        confirmed
            .await
            .unwrap_or_else(|_| Err("the process is stopping".to_owned()))
            .map_err(Error::Unavailable)
    }

    async fn store_waiting(self: Arc<Self>) {
        let _turn = self.turn.lock().await;
        let (notices, confirmations): (Vec<_>, Vec<_>) = self.waiting.lock().drain(..).unzip();
        if notices.is_empty() {
            return;
        }

        let stored = self
            .catalog
            .change(|_| Some(CatalogChange::Writes(notices.clone())))
            .await;
        let stored = match stored {
            // A damaged catalog must not keep a contest open. An ingest that cannot read it reads all gates.
            Ok(()) | Err(Error::Corrupt { .. }) => Ok(()),
            Err(Error::Unavailable(reason)) => Err(reason),
            Err(error) => Err(error.to_string()),
        };
        for confirmation in confirmations {
            let _ = confirmation.send(stored.clone());
        }
    }
}
