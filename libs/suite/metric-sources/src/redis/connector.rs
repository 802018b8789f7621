//! Connects to the servers of a source, as far as its owner may use their addresses.

use std::{io, time::Duration};

use async_trait::async_trait;
use percent_encoding::percent_decode_str;
use redis_client::{Address, Connector, Login, Socket};
use tokio::time::timeout;
use url::Url;

use crate::{
    SourceError, SourceSettings,
    socket::{Encryption, open_socket},
};

/// Connector with the settings and credentials of a source. Checks the address of every connection, because a server
/// may redirect commands to any address.
pub(super) struct SourceConnector {
    settings: SourceSettings,
    encryption: Encryption,
    /// User; `None` for the default user.
    username: Option<String>,
    /// Number of the database; clusters have only 0.
    database: u8,
    /// Time limit for opening a socket.
    socket_timeout: Duration,
}

impl SourceConnector {
    /// Creates the connector of the source with this URL.
    pub(super) fn new(
        settings: SourceSettings,
        url: &Url,
        socket_timeout: Duration,
    ) -> Result<Self, SourceError> {
        let encrypted = url.scheme().starts_with("rediss");
        let encryption = if encrypted {
            Encryption::Tls { protocol: "" }
        } else {
            Encryption::None
        };
        let username = settings
            .text("username")
            .map(str::to_owned)
            .or_else(|| parse_username(url));

        Ok(Self {
            encryption,
            username,
            database: parse_database(url)?,
            socket_timeout,
            settings,
        })
    }
}

#[async_trait]
impl Connector for SourceConnector {
    async fn open_socket(&self, address: &Address) -> io::Result<Box<dyn Socket>> {
        let opening = open_socket(&self.settings, &address.host, address.port, self.encryption);
        Ok(Box::new(timeout(self.socket_timeout, opening).await??))
    }

    async fn read_login(&self) -> Result<Login, String> {
        let password = self
            .settings
            .credentials()
            .read("password")
            .await
            .map_err(|error| error.reason)?;
        Ok(Login {
            username: self.username.clone(),
            password: password.map(|password| password.expose().to_owned()),
            database: Some(self.database),
        })
    }
}

fn parse_username(url: &Url) -> Option<String> {
    let username = percent_decode_str(url.username()).decode_utf8_lossy();
    Some(username.into_owned()).filter(|name| !name.is_empty())
}

/// Returns the number of the database; 0 if the URL names none.
pub(super) fn parse_database(url: &Url) -> Result<u8, SourceError> {
    match url.path().trim_start_matches('/') {
        "" => Ok(0),
        number => number
            .parse()
            .map_err(|_| SourceError::setting("url", "its path is not the number of a database")),
    }
}
