//! Counts the strikes and restorations of a round with corrections, so that `ingest` can limit them.

use blobs::Error;
use contests::{Round, ledger::MAX_RULINGS};

use crate::{ContestRecords, contest::CONTESTS};

impl ContestRecords {
    /// Counts one more ruling of a round. Returns false if it has [`MAX_RULINGS`] already. Concurrent calls may count as
    /// one, which only raises the limit.
    pub async fn reserve_ruling(&self, name: &str, round: Round) -> Result<bool, Error> {
        let key = format!("{CONTESTS}{}/rulings/{round}", self.qualify(name)?);
        let earlier: usize = self.blobs.read_json(&key).await?.unwrap_or_default();
        if earlier >= MAX_RULINGS {
            return Ok(false);
        }

        self.blobs.put_json(&key, &(earlier + 1)).await?;
        Ok(true)
    }
}
