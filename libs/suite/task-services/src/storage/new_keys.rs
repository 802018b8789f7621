//! Waits until the storage accepts a new key of IAM, which on AWS takes up to 15 s.
//!
//! The key waits in the bucket, where no task can read it. So the next attempt, in any process, continues with the same
//! key instead of creating another one.

use std::time::Duration;

use tls::SealingKey;
use tokio::time::{Instant, sleep};

use super::{bucket::Bucket, failed, login::AccessKey};
use crate::Error;

/// Folder with one file for each key that waits.
pub(super) const FOLDER: &str = "marea-new-keys";
/// Time for which one attempt waits. Below the time limit of a change, so that the error names the cause.
const MAX_WAIT: Duration = Duration::from_secs(10);
/// Pause between two requests with the key.
const PROBE_PAUSE: Duration = Duration::from_millis(400);
/// Number of requests in a row that must succeed, because the servers of AWS learn of a key one after another.
const REQUIRED_SUCCESSES: u32 = 4;

pub(super) struct NewKeys {
    bucket: Bucket,
    /// [`FOLDER`] with the prefix of the storage, and a slash at the end.
    folder: String,
    sealing_key: SealingKey,
}

impl NewKeys {
    pub fn new(bucket: Bucket, folder: String, secret: &str) -> Self {
        Self {
            bucket,
            folder,
            sealing_key: SealingKey::derive(secret, FOLDER),
        }
    }

    pub async fn store_key(&self, user: &str, key: &AccessKey) -> Result<(), Error> {
        let sealed = self
            .sealing_key
            .seal(format!("{} {}", key.id, key.secret).into());
        self.bucket
            .put_object(&self.locate_key(user), sealed.into())
            .await
    }

    /// Returns `None` if no key waits, or if it was encrypted with another secret.
    pub async fn read_key(&self, user: &str) -> Result<Option<AccessKey>, Error> {
        let Some(response) = self.bucket.get_object(&self.locate_key(user)).await? else {
            return Ok(None);
        };
        let sealed = response
            .text()
            .await
            .map_err(|error| failed(error.without_url()))?;

        let opened = self.sealing_key.unseal(&sealed).unwrap_or_default();
        let text = String::from_utf8_lossy(&opened);
        Ok(text.split_once(' ').map(|(id, secret)| AccessKey {
            id: id.to_owned(),
            secret: secret.to_owned(),
        }))
    }

    pub async fn delete_key(&self, user: &str) -> Result<(), Error> {
        self.bucket.delete_each(&[self.locate_key(user)]).await
    }

    /// Waits until the key can list the task's folder. Fails after [`MAX_WAIT`].
    pub async fn wait_until_accepted(
        &self,
        key: &AccessKey,
        task_folder: &str,
    ) -> Result<(), Error> {
        let deadline = Instant::now() + MAX_WAIT;
        let mut successes = 0;
        while successes < REQUIRED_SUCCESSES {
            sleep(PROBE_PAUSE).await;
            match self.bucket.try_key(key, task_folder).await {
                Ok(()) => successes += 1,
                Err(_) if Instant::now() < deadline => successes = 0,
                Err(error) => {
                    return Err(failed(format_args!(
                        "the task's new key does not work yet ({error})"
                    )));
                }
            }
        }

        Ok(())
    }

    fn locate_key(&self, user: &str) -> String {
        format!("{}{user}", self.folder)
    }
}
