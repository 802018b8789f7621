//! Stores the autoscaler's state and recordings.
//!
//! ```text
//! _scaling/rules    _scaling/states/<number>    _scaling/recordings/<start>-<bytes>    _scaling/erasures/<namespace>
//! ```
//!
//! States form a chain: each state is created once, and the last is valid. So a process that lost the leadership cannot
//! overwrite the states of its successor.

use std::{collections::BTreeMap, sync::Arc};

use blobs::{Blobs, Error};
use bytes::Bytes;
use jiff::Timestamp;
use serde::{Serialize, de::DeserializeOwned};

use crate::TENANT_CHANGES;

const RULES: &str = "_scaling/rules";
const STATES: &str = "_scaling/states/";
const RECORDINGS: &str = "_scaling/recordings/";
const ERASURES: &str = "_scaling/erasures/";
/// Number of last states to keep, because another process may still be reading an older one.
pub const KEPT_SCALING_STATES: u64 = 10;
/// Maximum number of attempts to read the last state while another process replaces it.
const MAX_ATTEMPTS: usize = 5;

/// A stored recording.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct RecordingBlock {
    /// Start of its period, in whole milliseconds.
    pub start: Timestamp,
    /// Size in bytes.
    pub bytes: u64,
}

impl RecordingBlock {
    fn key(self) -> String {
        format!(
            "{RECORDINGS}{:014}-{}",
            self.start.as_millisecond(),
            self.bytes
        )
    }

    fn parse(key: &str) -> Option<Self> {
        let (start, bytes) = key.strip_prefix(RECORDINGS)?.split_once('-')?;
        Some(Self {
            start: Timestamp::from_millisecond(start.parse().ok()?).ok()?,
            bytes: bytes.parse().ok()?,
        })
    }
}

fn state_key(number: u64) -> String {
    format!("{STATES}{number:012}")
}

/// Rules, states and recordings of the autoscaler.
pub struct ScalingRecords {
    pub(crate) blobs: Arc<dyn Blobs>,
}

impl ScalingRecords {
    /// Returns the last valid text of each file with scaling rules, by the name of the file.
    pub async fn read_valid_rules(&self) -> Result<BTreeMap<String, String>, Error> {
        Ok(self.blobs.read_json(RULES).await?.unwrap_or_default())
    }

    /// Stores the last valid text of each file with scaling rules. A text is used only while its file is invalid or
    /// cannot be read.
    pub async fn put_valid_rules(&self, texts: &BTreeMap<String, String>) -> Result<(), Error> {
        self.blobs.put_json(RULES, texts).await
    }

    /// Returns the autoscaler's last state with its number. `None` if there is no state yet.
    pub async fn read_state<T: DeserializeOwned>(&self) -> Result<Option<(u64, T)>, Error> {
        for _ in 0..MAX_ATTEMPTS {
            let entries = self.blobs.list(STATES, None, usize::MAX).await?;
            let last = entries
                .last()
                .and_then(|entry| entry.key.strip_prefix(STATES)?.parse().ok());
            let Some(number) = last else { return Ok(None) };
            if let Some(state) = self.blobs.read_json(&state_key(number)).await? {
                return Ok(Some((number, state)));
            }
        }
        Err(Error::Unavailable(
            "the autoscaler's state is being replaced; try again".to_owned(),
        ))
    }

    /// Stores the autoscaler's next state, whose number is one above that of the last state. Returns `false` if the
    /// number is already taken.
    pub async fn create_state<T: Serialize>(&self, number: u64, state: &T) -> Result<bool, Error> {
        if !self.blobs.create_json(&state_key(number), state).await? {
            return Ok(false);
        }
        if let Some(old) = number.checked_sub(KEPT_SCALING_STATES) {
            // The new state is stored, so a failure here must not count. An old state does no harm.
            let _ = self.blobs.delete(&state_key(old)).await;
        }
        Ok(true)
    }

    /// Asks the autoscaler, if there has ever been one, to erase the history of the rules in a tenant's namespace.
    pub async fn add_erasure(&self, namespace: &str) -> Result<(), Error> {
        if self.blobs.list(STATES, None, 1).await?.is_empty() {
            return Ok(());
        }
        TENANT_CHANGES
            .announce(
                &*self.blobs,
                self.blobs
                    .put_json(&format!("{ERASURES}{namespace}"), &true),
            )
            .await
    }

    /// Returns these namespaces, with the times of the requests.
    pub async fn list_erasures(&self) -> Result<Vec<(String, Timestamp)>, Error> {
        let entries = self.blobs.list(ERASURES, None, usize::MAX).await?;
        Ok(entries
            .into_iter()
            .map(|entry| (entry.key[ERASURES.len()..].to_owned(), entry.modified))
            .collect())
    }

    /// Records that the history of a namespace is erased. First deletes the old states that crashes have left.
    pub async fn delete_erasure(&self, namespace: &str) -> Result<(), Error> {
        let states = self.blobs.list(STATES, None, usize::MAX).await?;
        let old = states
            .into_iter()
            .rev()
            .zip(0..)
            .filter(|(_, age)| *age >= KEPT_SCALING_STATES);
        self.blobs
            .delete_all(old.map(|(state, _)| state.key).collect())
            .await?;
        self.blobs.delete(&format!("{ERASURES}{namespace}")).await
    }

    /// Stores a recording.
    pub async fn put_recording(
        &self,
        start: Timestamp,
        body: Bytes,
    ) -> Result<RecordingBlock, Error> {
        // As precise as the key, so that a listed block equals the returned block.
        let start = Timestamp::from_millisecond(start.as_millisecond()).unwrap_or(start);
        let block = RecordingBlock {
            start,
            bytes: u64::try_from(body.len()).unwrap_or(u64::MAX),
        };
        self.blobs.put(&block.key(), body).await?;
        Ok(block)
    }

    /// Lists all recordings, oldest first. Recordings with the same start are versions; the largest is the newest.
    pub async fn list_recordings(&self) -> Result<Vec<RecordingBlock>, Error> {
        let entries = self.blobs.list(RECORDINGS, None, usize::MAX).await?;
        let mut blocks: Vec<_> = entries
            .iter()
            .filter_map(|entry| RecordingBlock::parse(&entry.key))
            .collect();
        // The store sorts sizes as text, for example 1000 before 999.
        blocks.sort_unstable();
        Ok(blocks)
    }

    /// Returns the content of a recording. `None` if it was deleted.
    pub async fn read_recording(&self, block: RecordingBlock) -> Result<Option<Bytes>, Error> {
        self.blobs.get(&block.key()).await
    }

    /// Deletes a recording if it exists.
    pub async fn delete_recording(&self, block: RecordingBlock) -> Result<(), Error> {
        self.blobs.delete(&block.key()).await
    }
}
