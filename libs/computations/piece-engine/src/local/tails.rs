//! The folder `live`: the latest outputs of the pieces that run, for other processes and after an interruption.

use std::sync::Arc;

use pieces::{Result, local::RunFolder, stored::encode_object};

use crate::LiveLog;

/// Age in seconds from which a running piece is stored. Shorter ones soon have a record.
const MIN_SECONDS: f64 = 0.2;

/// Stores the live log of one worker.
pub(super) struct TailWriter {
    pub log: Arc<LiveLog>,
    version: u64,
    /// Position of the piece whose file exists.
    stored: Option<u32>,
}

impl TailWriter {
    pub fn new() -> Self {
        Self {
            log: Arc::default(),
            version: 0,
            stored: None,
        }
    }

    /// Brings the file up to date. With `is_last`, also for a piece that has just begun.
    pub fn write(&mut self, folder: &RunFolder, is_last: bool) -> Result<()> {
        let running = self.log.describe();
        if let Some(ended) = self
            .stored
            .take_if(|stored| running.as_ref().is_none_or(|piece| piece.index != *stored))
        {
            folder.remove_file(&format!("live/{ended}"))?;
        }

        let is_due = running.is_some_and(|piece| is_last || piece.seconds >= MIN_SECONDS);
        let Some(tail) = is_due
            .then(|| self.log.read_changes(&mut self.version))
            .flatten()
        else {
            return Ok(());
        };

        self.stored = Some(tail.index);
        folder.replace_file(
            &format!("live/{}", tail.index),
            &encode_object(&tail),
            false,
        )
    }
}
