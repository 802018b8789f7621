//! The account that requests are sent as. Pure.

use http::HeaderValue;

/// Account that requests are sent as.
#[derive(Clone)]
pub(super) enum Identity {
    Process,
    /// A tenant's ServiceAccount, through `Impersonate-User`.
    Account(HeaderValue),
    /// A name that cannot be impersonated. Nothing is sent.
    Invalid(String),
}

impl Identity {
    /// Checks the name of an account. The API server ignores an empty or blank `Impersonate-User` and would use the
    /// rights of the process, so such names are invalid.
    pub(super) fn from_account(user: &str) -> Self {
        let plain = !user.is_empty() && user.bytes().all(|b| b.is_ascii_graphic());
        match user.parse() {
            Ok(value) if plain => Self::Account(value),
            _ => Self::Invalid(user.to_owned()),
        }
    }
}
