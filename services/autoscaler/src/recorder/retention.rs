//! Deletes recordings that are too old or exceed the size limit.

use jiff::{SignedDuration, Timestamp};
use task_records::{RecordingBlock, Records};

#[cfg(test)]
mod tests;

/// Limits of the stored recordings.
#[derive(Debug, Clone, Copy)]
pub struct Retention {
    /// Age after which a block is deleted.
    pub age: SignedDuration,
    /// Size of all blocks in bytes. Above it, the oldest are deleted.
    pub bytes: u64,
}

impl Retention {
    /// Deletes blocks outside of the limits.
    pub(super) async fn apply(
        &self,
        records: &Records,
        now: Timestamp,
    ) -> Result<(), blobs::Error> {
        for block in self.find_outdated(&records.scaling().list_recordings().await?, now) {
            records.scaling().delete_recording(block).await?;
        }
        Ok(())
    }

    /// Returns the blocks to delete. `blocks` begins with the oldest.
    fn find_outdated(&self, blocks: &[RecordingBlock], now: Timestamp) -> Vec<RecordingBlock> {
        let newest = newest_versions(blocks);
        let mut total = 0_u64;
        let mut outdated = Vec::new();
        for block in blocks.iter().rev() {
            if !newest.contains(block) {
                outdated.push(*block);
                continue;
            }
            total = total.saturating_add(block.bytes);
            if total > self.bytes || now.duration_since(block.start) > self.age {
                outdated.push(*block);
            }
        }
        outdated
    }
}

/// Returns the blocks without earlier versions, which remain if a process ends between a write and a delete.
pub(super) fn newest_versions(blocks: &[RecordingBlock]) -> Vec<RecordingBlock> {
    let mut newest = blocks.to_vec();
    newest.reverse();
    newest.dedup_by_key(|block| block.start);
    newest.reverse();
    newest
}
