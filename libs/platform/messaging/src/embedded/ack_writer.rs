//! Writes acknowledgements and postponements to the database in the background.

use std::time::Duration;

use ::embedded::Database;
use jiff::Timestamp;
use tokio::sync::mpsc;
use tokio_util::sync::CancellationToken;

use super::store::{self, Postponement};
use crate::processor::DeliveryCounters;

/// Time over which acknowledgements are collected, because each commit costs an fsync. A crash within this time only
/// causes redeliveries.
const COLLECT_TIME: Duration = Duration::from_millis(20);
/// Limit of acknowledgements per write, so that publishers do not wait long for the database's only writer.
const MAX_BATCH_SIZE: usize = 1_000;
/// Pause after a failed write, for example on a full disk.
const RETRY_PAUSE: Duration = Duration::from_secs(1);

#[derive(Debug, Clone, Copy)]
enum AckRecord {
    Delete(i64),
    Postpone(Postponement),
}

/// Records for one write.
#[derive(Clone, Default)]
struct AckBatch {
    deleted: Vec<i64>,
    postponed: Vec<Postponement>,
}

pub(super) struct AckQueue(mpsc::UnboundedSender<AckRecord>);

pub(super) struct AckWriter {
    database: Database,
    records: mpsc::UnboundedReceiver<AckRecord>,
}

impl AckQueue {
    pub(super) fn new(database: Database) -> (Self, AckWriter) {
        // Without a limit, because consumers do not wait for writes. Each delivery adds one small record.
        let (sender, records) = mpsc::unbounded_channel();
        (Self(sender), AckWriter { database, records })
    }

    pub(super) fn delete(&self, seq: i64) {
        self.push(AckRecord::Delete(seq));
    }

    pub(super) fn postpone(&self, seq: i64, due: Timestamp, counters: DeliveryCounters) {
        self.push(AckRecord::Postpone(Postponement { seq, due, counters }));
    }

    fn push(&self, record: AckRecord) {
        // After the bus was closed, no acknowledgement is stored, and the message is delivered again after the next
        // start.
        let _closed = self.0.send(record);
    }
}

impl AckWriter {
    pub(super) async fn run(mut self, stop: CancellationToken) {
        let mut records = Vec::new();
        loop {
            match stop
                .run_until_cancelled(self.records.recv_many(&mut records, MAX_BATCH_SIZE))
                .await
            {
                Some(1..) => drop(
                    stop.run_until_cancelled(tokio::time::sleep(COLLECT_TIME))
                        .await,
                ),
                Some(0) | None => break,
            }

            while records.len() < MAX_BATCH_SIZE
                && let Ok(record) = self.records.try_recv()
            {
                records.push(record);
            }
            self.write(&mut records, &stop).await;
        }

        self.records.close();
        while let Ok(record) = self.records.try_recv() {
            records.push(record);
        }
        self.write(&mut records, &stop).await;
    }

    async fn write(&self, records: &mut Vec<AckRecord>, stop: &CancellationToken) {
        let mut batch = AckBatch::default();
        for record in records.drain(..) {
            match record {
                AckRecord::Delete(seq) => batch.deleted.push(seq),
                AckRecord::Postpone(postponement) => batch.postponed.push(postponement),
            }
        }
        while let Err(error) = self.try_write(batch.clone()).await {
            let messages = batch.deleted.len() + batch.postponed.len();
            tracing::error!(%error, messages, "could not store acknowledgements; trying again");
            if stop
                .run_until_cancelled(tokio::time::sleep(RETRY_PAUSE))
                .await
                .is_none()
            {
                return;
            }
        }
    }

    async fn try_write(&self, batch: AckBatch) -> Result<(), ::embedded::Error> {
        if batch.deleted.is_empty() && batch.postponed.is_empty() {
            return Ok(());
        }
        // The order does not matter: a message in both lists was acknowledged last, and is deleted either way.
        let write = self.database.write(move |tx| {
            store::postpone(tx, &batch.postponed)?;
            store::delete(tx, &batch.deleted)
        });
        write.await
    }
}
