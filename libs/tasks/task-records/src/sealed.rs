//! Records with Secrets. Each is stored twice in one blob: encrypted, and readable with the values hidden. So the status
//! and the deletion of a task need no key.

use blobs::{
    Error,
    json::{decode, encode},
};
use serde::{
    Deserialize, Serialize,
    de::{DeserializeOwned, IgnoredAny},
};
use task_model::{Revision, TaskKey};
use tls::SealingKey;

use crate::{keys, task_keys::RecordEncryption};

/// Beginning of every [`SealedRecord`], and of no other record.
pub(crate) const SEALED_START: &[u8] = br#"{"sealed":"#;

/// The hidden form is nested, so that a version without encryption refuses the record instead of applying that form.
#[derive(Serialize, Deserialize)]
pub(crate) struct SealedRecord<T> {
    sealed: String,
    /// Number of the task's key.
    key: u32,
    hidden: T,
}

impl RecordEncryption {
    /// Creates a record, encrypted if it differs from its `hidden` form. Returns `false` if there is another one.
    pub(crate) async fn create_sealed<T: Serialize + PartialEq>(
        &self,
        task: &TaskKey,
        name: &str,
        record: &T,
        hidden: &T,
    ) -> Result<bool, Error> {
        if record == hidden {
            return self.blobs.create_json(name, record).await;
        }
        let sealed = self
            .seal_record(task, name, encode(record).into(), hidden)
            .await?;
        self.blobs.create_json(name, &sealed).await
    }

    /// Encrypts the JSON of a record with the task's key. Fails without the setting `secrets_key`.
    pub(crate) async fn seal_record<T>(
        &self,
        task: &TaskKey,
        name: &str,
        json: Vec<u8>,
        hidden: T,
    ) -> Result<SealedRecord<T>, Error> {
        let (key, secret) = self.provide_task_key(task).await?;
        let sealed = SealingKey::derive(&secret, name).seal(json);
        Ok(SealedRecord {
            sealed,
            key,
            hidden,
        })
    }

    /// Encodes a copy of a task's record for a message. Encrypts it if [`Self::encrypts_secrets`].
    pub fn seal_copy<T: Serialize>(&self, task: &TaskKey, record: &T) -> String {
        let json = String::from_utf8_lossy(&encode(record)).into_owned();
        self.wrapping_keys
            .wrap_text(&keys::task_prefix(task), &json)
            .unwrap_or(json)
    }

    /// Decodes the result of [`Self::seal_copy`]. `None` if its writer had another setting `secrets_key`.
    pub fn open_copy<T: DeserializeOwned>(&self, task: &TaskKey, copy: &str) -> Option<T> {
        let name = keys::task_prefix(task);
        let json = if self.encrypts_secrets() {
            self.wrapping_keys.unwrap_text(&name, copy)?
        } else {
            copy.to_owned()
        };
        decode(&name, json.as_bytes()).ok()
    }

    /// Returns true if a revision has encrypted Secrets, and no entry of `secrets_key` opens them.
    pub async fn lacks_key(&self, task: &TaskKey, revision: Revision) -> Result<bool, Error> {
        let name = keys::record_key(task, revision, keys::RENDERED);
        let Some(body) = self
            .blobs
            .get(&name)
            .await?
            .filter(|body| body.starts_with(SEALED_START))
        else {
            return Ok(false);
        };
        let record: SealedRecord<IgnoredAny> = decode(&name, &body)?;
        Ok(self.read_task_key(task, record.key).await?.is_none())
    }

    /// Reads a record. Returns its hidden form if it is encrypted and the task's key is not available.
    pub(crate) async fn read_sealed<T: DeserializeOwned>(
        &self,
        task: &TaskKey,
        name: &str,
    ) -> Result<Option<T>, Error> {
        let Some(body) = self.blobs.get(name).await? else {
            return Ok(None);
        };
        if !body.starts_with(SEALED_START) {
            return decode(name, &body).map(Some);
        }

        let SealedRecord {
            sealed,
            key,
            hidden,
        } = decode(name, &body)?;
        let secret = self.read_task_key(task, key).await?;
        let opened = secret.and_then(|secret| SealingKey::derive(&secret, name).unseal(&sealed));
        opened
            .map_or(Ok(hidden), |body| decode(name, &body))
            .map(Some)
    }
}
