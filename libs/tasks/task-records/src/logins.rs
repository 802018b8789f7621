//! What `entrypoint` needs to ask the provider about a person again. Each login belongs to one token.

use blobs::Error;
use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::{
    access::{AccessRecords, key_of_token},
    keys::{LOGINS, REVOKED_NOTES, REVOKED_TOKENS},
    listing::{read_all_under, skip_invalid},
};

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
    /// What the provider has last said about the person. Logins of earlier versions have none.
    #[serde(default)]
    pub membership: Membership,
    /// True if the refresh token belongs to the separate client for the device flow.
    #[serde(default)]
    pub has_device_client: bool,
}

/// The facts about a person that the rules for logins look at.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Membership {
    /// Groups, as the provider names them.
    pub groups: Vec<String>,
    /// True if the groups come from the user info, and not from an ID token.
    pub has_user_info_groups: bool,
    /// Verified email address, in lower case.
    pub address: Option<String>,
    /// Domain of that address, if the account belongs to it.
    pub domain: Option<String>,
}

impl AccessRecords {
    /// Writes a login, or replaces it.
    pub async fn put_login(&self, login: &Login) -> Result<(), Error> {
        self.blobs
            .put_json(&format!("{LOGINS}{}", login.token), login)
            .await
    }

    /// Returns every login whose record is valid.
    pub async fn list_logins(&self) -> Result<Vec<Login>, Error> {
        read_all_under(&self.blobs, LOGINS).await
    }

    /// Returns true if a token has a login.
    pub async fn has_login(&self, token: &str) -> Result<bool, Error> {
        Ok(self.blobs.get(&format!("{LOGINS}{token}")).await?.is_some())
    }

    /// Returns the note of a token, also of a revoked one.
    pub async fn read_token_note(&self, id: &str) -> Result<Option<String>, Error> {
        let Some(kept) = key_of_token(REVOKED_NOTES, id) else {
            return Ok(None);
        };
        let note = match skip_invalid(self.read_token(id).await)?.flatten() {
            Some(token) => Some(token.note),
            None => skip_invalid(self.blobs.read_json(&kept).await)?.flatten(),
        };
        Ok(note.filter(|note| !note.is_empty()))
    }

    /// Deletes a token, and its login if it has one. Its note stays for the reports of usage.
    pub async fn revoke_token(&self, id: &str) -> Result<(), Error> {
        let Some(login) = key_of_token(LOGINS, id) else {
            return Ok(());
        };
        if let Some(token) = skip_invalid(self.read_token(id).await)?
            .flatten()
            .filter(|token| !token.note.is_empty())
        {
            self.blobs
                .put_json(&format!("{REVOKED_TOKENS}{}/{id}", token.tenant), &true)
                .await?;
            self.blobs
                .put_json(&format!("{REVOKED_NOTES}{id}"), &token.note)
                .await?;
        }
        // A renewal writes the login, then the token, and then deletes both if the login is gone.
        self.blobs.delete(&login).await?;
        self.delete_token(id).await?;
        self.blobs.delete(&login).await
    }
}
