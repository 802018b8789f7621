//! Reasons why a service cannot connect to its servers.

/// Reason why a server could not be connected.
#[derive(Debug, thiserror::Error)]
pub enum ConnectError {
    /// Invalid setting.
    #[error("{0}")]
    Setting(String),
    /// Refusal by the server.
    #[error("{0}")]
    Server(String),
}

impl ConnectError {
    /// Returns true if the configuration must be changed.
    pub fn is_configuration(&self) -> bool {
        matches!(self, Self::Setting(_))
    }
}
