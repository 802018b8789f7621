//! Stores tenants and tokens. Administrators may change them in place.

use std::sync::Arc;

use blobs::{Blobs, Error};
use jiff::Timestamp;
use task_model::{Tenant, TenantName, access::Token};

use crate::{ACCESS_CHANGES, TENANT_CHANGES, keys, listing::read_all_under};

/// Maximum length of a token's id, which may come from any caller and becomes part of a key.
const MAX_TOKEN_ID_BYTES: usize = 64;

fn tenant_key(name: &TenantName) -> String {
    format!("{}{name}", keys::TENANTS)
}

/// Returns the key of a token. `None` if the text, which may come from any caller, is not a valid id.
fn token_key(id: &str) -> Option<String> {
    key_of_token(keys::TOKENS, id)
}

pub(crate) fn key_of_token(prefix: &str, id: &str) -> Option<String> {
    let valid = !id.is_empty()
        && id.len() <= MAX_TOKEN_ID_BYTES
        && id
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || c == '-' || c == '_');
    valid.then(|| format!("{prefix}{id}"))
}

/// Tenants, tokens and logins.
#[derive(Clone)]
pub struct AccessRecords {
    pub(crate) blobs: Arc<dyn Blobs>,
}

impl AccessRecords {
    /// Writes a tenant, or replaces it.
    pub async fn put_tenant(&self, record: &Tenant) -> Result<(), Error> {
        self.change_tenant(self.blobs.put_json(&tenant_key(&record.name), record))
            .await
    }

    async fn change_tenant(
        &self,
        change: impl Future<Output = Result<(), Error>>,
    ) -> Result<(), Error> {
        let announced = Box::pin(ACCESS_CHANGES.announce(&*self.blobs, change));
        TENANT_CHANGES.announce(&*self.blobs, announced).await
    }

    /// Returns a tenant by name.
    pub async fn read_tenant(&self, name: &TenantName) -> Result<Option<Tenant>, Error> {
        self.blobs.read_json(&tenant_key(name)).await
    }

    /// Returns every tenant that an administrator created, sorted by name, without those whose record is invalid. To
    /// find the tenants that have tasks, use [`crate::Records::list_tenants_with_task_records`].
    pub async fn list_tenants(&self) -> Result<Vec<Tenant>, Error> {
        read_all_under(&self.blobs, keys::TENANTS).await
    }

    /// Deletes a tenant's access record, but neither its tokens nor its tasks.
    pub async fn delete_tenant(&self, name: &TenantName) -> Result<(), Error> {
        self.change_tenant(self.blobs.delete(&tenant_key(name)))
            .await
    }

    /// Writes a token, or replaces it.
    pub async fn put_token(&self, record: &Token) -> Result<(), Error> {
        let key = token_key(&record.id).ok_or_else(|| Error::Corrupt {
            key: keys::TOKENS.to_owned(),
            reason: "a token's id is 1 to 64 letters, digits, hyphens and underscores".to_owned(),
        })?;
        ACCESS_CHANGES
            .announce(&*self.blobs, self.blobs.put_json(&key, record))
            .await
    }

    /// Returns a token by its id, which may come from any caller.
    pub async fn read_token(&self, id: &str) -> Result<Option<Token>, Error> {
        match token_key(id) {
            Some(key) => self.blobs.read_json(&key).await,
            None => Ok(None),
        }
    }

    /// Returns every token, sorted by id, without those whose record is invalid.
    pub async fn list_tokens(&self) -> Result<Vec<Token>, Error> {
        read_all_under(&self.blobs, keys::TOKENS).await
    }

    /// Returns the tokens of a tenant, like [`AccessRecords::list_tokens`].
    pub async fn list_tokens_of(&self, tenant: &TenantName) -> Result<Vec<Token>, Error> {
        let mut tokens = self.list_tokens().await?;
        tokens.retain(|token| token.tenant == *tenant);
        Ok(tokens)
    }

    /// Deletes a token if it exists, even if the store is full.
    pub async fn delete_token(&self, id: &str) -> Result<(), Error> {
        let Some(key) = token_key(id) else {
            return Ok(());
        };

        if ACCESS_CHANGES
            .announce(&*self.blobs, self.blobs.delete(&key))
            .await
            .is_err()
        {
            // Readers list the tokens for as long as the mark is missing.
            self.blobs.delete(ACCESS_CHANGES.key).await?;
            self.blobs.delete(&key).await?;
        }
        Ok(())
    }

    /// Returns the id of every token and the time of its last change, by the store's clock. Needs a single list call.
    pub async fn list_token_changes(&self) -> Result<Vec<(String, Timestamp)>, Error> {
        self.list_changes(keys::TOKENS).await
    }

    /// Returns the name of every tenant that an administrator created and the time of its last change, like
    /// [`AccessRecords::list_token_changes`].
    pub async fn list_tenant_changes(&self) -> Result<Vec<(TenantName, Timestamp)>, Error> {
        let changes = self.list_changes(keys::TENANTS).await?;
        Ok(changes
            .into_iter()
            .filter_map(|(name, time)| Some((name.parse().ok()?, time)))
            .collect())
    }

    async fn list_changes(&self, prefix: &str) -> Result<Vec<(String, Timestamp)>, Error> {
        let entries = self.blobs.list(prefix, None, usize::MAX).await?;
        let named = entries.into_iter().filter_map(|entry| {
            let name = entry.key.strip_prefix(prefix)?.to_owned();
            Some((name, entry.modified))
        });
        Ok(named.collect())
    }
}
