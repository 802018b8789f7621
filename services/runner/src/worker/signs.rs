//! Signs of life of a worker, with the piece that it runs and what that has printed.

use std::{io, sync::Arc, time::Duration};

use piece_store::Heartbeat;
use pieces::{PieceTail, Step};
use tokio::{
    sync::watch,
    time::{Instant, sleep},
};

use super::workspace::Workspace;
use crate::task::Task;

/// Longest time between two signs of life.
pub const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(4);
/// Shortest time between them, while a long piece prints.
const UPDATE_INTERVAL: Duration = Duration::from_secs(1);
/// Age in seconds from which a running piece is reported. Shorter ones soon have a record.
const MIN_SECONDS: f64 = 0.5;

pub struct SignSender {
    task: Task,
    held: watch::Receiver<Vec<Step>>,
    workspace: Arc<Workspace>,
    /// Version of the live log that is stored, and that tail.
    version: u64,
    stored: Option<PieceTail>,
    sent: Option<Instant>,
}

impl SignSender {
    pub fn new(task: &Task, held: watch::Receiver<Vec<Step>>, workspace: &Arc<Workspace>) -> Self {
        Self {
            task: task.clone(),
            held,
            workspace: Arc::clone(workspace),
            version: 0,
            stored: None,
            sent: None,
        }
    }

    /// Sends signs until it is dropped.
    pub async fn send_regularly(&mut self) -> ! {
        loop {
            if let Err(error) = self.send(MIN_SECONDS).await {
                eprintln!("the storage is not available, trying again: {error}");
            }
            sleep(UPDATE_INTERVAL).await;
        }
    }

    /// Stores the log of an interrupted piece, and signs off.
    pub async fn finish(mut self) -> io::Result<()> {
        self.version = 0;
        self.send(0.0).await?;
        self.task
            .store
            .delete_heartbeats(vec![self.task.pod.clone()])
            .await
    }

    async fn send(&mut self, min_seconds: f64) -> io::Result<()> {
        let Task {
            store, spec, pod, ..
        } = &self.task;

        let running = self
            .workspace
            .live
            .describe()
            .filter(|piece| piece.seconds >= min_seconds);
        let tail = running
            .as_ref()
            .and_then(|_| self.workspace.live.read_changes(&mut self.version));
        let ended = self.stored.take_if(|stored| {
            running
                .as_ref()
                .is_none_or(|piece| piece.index != stored.index)
                || tail
                    .as_ref()
                    .is_some_and(|tail| tail.pieces != stored.pieces)
        });

        let is_due = self
            .sent
            .is_none_or(|sent| sent.elapsed() + UPDATE_INTERVAL / 2 > HEARTBEAT_INTERVAL);
        if is_due || ended.is_some() || tail.is_some() {
            let held = self.held.borrow().clone();
            let heartbeat = Heartbeat {
                start: spec.start,
                held,
                running,
                sent: jiff::Timestamp::now().as_millisecond(),
            };
            store.write_heartbeat(pod, &heartbeat).await?;
            self.sent = Some(Instant::now());
        }

        if is_due {
            self.workspace.executor.reap_orphans();
        }

        if let Some(ended) = ended {
            store.delete_tail(spec.start, &ended).await?;
        }
        if let Some(tail) = tail {
            store
                .write_tail(spec.start, self.stored.insert(tail))
                .await?;
        }
        Ok(())
    }
}
