//! Receivers of events.
//!
//! The address and the key of a receiver are a record of their own, which the setting `secrets_key` wraps like the key
//! of a task.

use std::sync::Arc;

use blobs::{Blobs, Error};
use serde::{Deserialize, Serialize};
use task_model::{
    TenantName,
    api::{DeliveryAttempt, Receiver},
};

use crate::{
    keys::{DELIVERY_ATTEMPTS, RECEIVER_SECRETS, RECEIVERS},
    listing::{read_all_under, skip_invalid},
    task_keys::WrappingKeys,
};

/// Secret parts of a receiver. Without `Debug`, so that no log has them.
#[derive(Clone, Serialize, Deserialize)]
pub struct ReceiverSecret {
    /// Its whole address.
    pub url: String,
    /// Key of its signatures, in base64.
    pub key: String,
}

/// Returns `None` for a text that cannot be an id, such as one with a slash.
fn receiver_key(prefix: &str, tenant: &TenantName, id: &str) -> Option<String> {
    let is_id = (1..=32).contains(&id.len()) && id.bytes().all(|digit| digit.is_ascii_hexdigit());
    is_id.then(|| format!("{prefix}{tenant}/{id}"))
}

/// Receivers of events, with their secrets and last attempts.
pub struct ReceiverRecords {
    pub(crate) blobs: Arc<dyn Blobs>,
    pub(crate) wrapping_keys: Arc<WrappingKeys>,
}

impl ReceiverRecords {
    /// Stores a receiver.
    ///
    /// # Panics
    /// If its id is not hexadecimal.
    pub async fn put_receiver(
        &self,
        tenant: &TenantName,
        receiver: &Receiver,
        secret: &ReceiverSecret,
    ) -> Result<(), Error> {
        let key = |prefix| receiver_key(prefix, tenant, &receiver.id).expect("ids are hexadecimal");
        let plain = serde_json::to_string(secret).expect("two texts");
        let wrapped = self
            .wrapping_keys
            .wrap_secret(&key(RECEIVER_SECRETS), &plain)?;
        self.blobs
            .put_json(&key(RECEIVER_SECRETS), &wrapped)
            .await?;
        self.blobs.put_json(&key(RECEIVERS), receiver).await
    }

    /// Returns true if a tenant has a receiver; for `None`, if any tenant has one.
    pub async fn has_receivers(&self, tenant: Option<&TenantName>) -> Result<bool, Error> {
        let prefix = tenant.map_or_else(
            || RECEIVERS.to_owned(),
            |tenant| format!("{RECEIVERS}{tenant}/"),
        );
        Ok(!self.blobs.list(&prefix, None, 1).await?.is_empty())
    }

    /// Returns the receivers of a tenant, without their last attempts.
    pub async fn list_receivers(&self, tenant: &TenantName) -> Result<Vec<Receiver>, Error> {
        read_all_under(&self.blobs, &format!("{RECEIVERS}{tenant}/")).await
    }

    /// Returns a receiver, without its last attempt.
    pub async fn read_receiver(
        &self,
        tenant: &TenantName,
        id: &str,
    ) -> Result<Option<Receiver>, Error> {
        let Some(key) = receiver_key(RECEIVERS, tenant, id) else {
            return Ok(None);
        };
        self.blobs.read_json(&key).await
    }

    /// Returns the secret parts of a receiver; `None` if they are deleted or cannot be unwrapped.
    pub async fn read_receiver_secret(
        &self,
        tenant: &TenantName,
        id: &str,
    ) -> Result<Option<ReceiverSecret>, Error> {
        let Some(key) = receiver_key(RECEIVER_SECRETS, tenant, id) else {
            return Ok(None);
        };
        let stored = skip_invalid(self.blobs.read_json::<String>(&key).await)?.flatten();
        let plain = stored.and_then(|stored| self.wrapping_keys.open_text(&key, stored));
        Ok(plain.and_then(|plain| serde_json::from_str(&plain).ok()))
    }

    /// Returns the result of the last attempt to send an event to a receiver.
    pub async fn read_last_attempt(
        &self,
        tenant: &TenantName,
        id: &str,
    ) -> Result<Option<DeliveryAttempt>, Error> {
        let Some(key) = receiver_key(DELIVERY_ATTEMPTS, tenant, id) else {
            return Ok(None);
        };
        Ok(skip_invalid(self.blobs.read_json(&key).await)?.flatten())
    }

    /// Replaces that result.
    pub async fn put_last_attempt(
        &self,
        tenant: &TenantName,
        id: &str,
        attempt: &DeliveryAttempt,
    ) -> Result<(), Error> {
        let Some(key) = receiver_key(DELIVERY_ATTEMPTS, tenant, id) else {
            return Ok(());
        };
        self.blobs.put_json(&key, attempt).await
    }

    /// Deletes a receiver. It stays in the list until its secret parts are gone.
    pub async fn delete_receiver(&self, tenant: &TenantName, id: &str) -> Result<(), Error> {
        for prefix in [RECEIVER_SECRETS, DELIVERY_ATTEMPTS, RECEIVERS] {
            let Some(key) = receiver_key(prefix, tenant, id) else {
                break;
            };
            self.blobs.delete(&key).await?;
        }
        Ok(())
    }

    /// Deletes all receivers of a tenant.
    pub async fn delete_receivers(&self, tenant: &TenantName) -> Result<(), Error> {
        for prefix in [RECEIVERS, RECEIVER_SECRETS, DELIVERY_ATTEMPTS] {
            for entry in self
                .blobs
                .list(&format!("{prefix}{tenant}/"), None, usize::MAX)
                .await?
            {
                self.blobs.delete(&entry.key).await?;
            }
        }
        Ok(())
    }
}
