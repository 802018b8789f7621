//! What `entrypoint` needs to ask the provider about a person again. Each login belongs to one token.

use blobs::Error;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::{Records, access::key_of_token, keys::LOGINS};

/// Login of a person.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Login {
    /// Id of its token.
    pub token: String,
    /// The provider's id of the person.
    pub subject: String,
    /// The provider's refresh token, encrypted; none if it has sent none.
    pub sealed_refresh: Option<String>,
    /// Time of the provider's last confirmation.
    pub confirmed: Timestamp,
    /// Time after which the token is not extended.
    pub ends: Timestamp,
}

impl Records {
    /// Writes a login, or replaces it.
    pub async fn put_login(&self, login: &Login) -> Result<(), Error> {
        self.blobs.put_json(&format!("{LOGINS}{}", login.token), login).await
    }

    /// Returns every login whose record is valid.
    pub async fn list_logins(&self) -> Result<Vec<Login>, Error> {
        self.read_all_under(LOGINS).await
    }

    /// Returns true if a token has a login.
    pub async fn has_login(&self, token: &str) -> Result<bool, Error> {
        Ok(self.blobs.get(&format!("{LOGINS}{token}")).await?.is_some())
    }

    /// Deletes a token, and its login if it has one.
    pub async fn revoke_token(&self, id: &str) -> Result<(), Error> {
        let Some(login) = key_of_token(LOGINS, id) else { return Ok(()) };
        // A renewal writes the login, then the token, and then deletes both if the login is gone.
        self.blobs.delete(&login).await?;
        self.delete_token(id).await?;
        self.blobs.delete(&login).await
    }
}
