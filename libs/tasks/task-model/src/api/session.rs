//! Messages under `/sessions`, by which people log in with OpenID Connect.

use std::collections::BTreeSet;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::{TenantName, access::Scope};

/// The provider at which people log in.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct LoginProvider {
    /// Its address.
    pub issuer: String,
}

/// Request to begin a login in a browser.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct RedirectRequest {
    /// Address to which the provider sends the browser afterwards. The provider must know it.
    pub redirect_uri: String,
}

/// A login in a browser that has begun.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct BrowserLogin {
    /// Address of the provider's login page.
    pub url: String,
    /// Secret that only this browser may keep, and that completes the login.
    pub verifier: String,
}

/// A login that a person confirms in any browser.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct DeviceLogin {
    /// Address to open, which may contain the code.
    pub url: String,
    /// Code that the person enters or compares there.
    pub user_code: String,
    /// Secret that completes the login.
    pub device_code: String,
    /// Seconds to wait between two attempts to complete it.
    pub interval: u64,
    /// Seconds that the person has.
    pub expires_in: u64,
}

/// What shows that a person has logged in at the provider.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(rename_all = "lowercase", deny_unknown_fields)]
pub enum LoginProof {
    /// The provider's response to a login in a browser.
    Browser {
        /// `code` of the response.
        code: String,
        /// `state` of the response.
        state: String,
        /// The secret from the beginning of the login.
        verifier: String,
        /// The address from the beginning of the login.
        redirect_uri: String,
    },
    /// `device_code` of a login that the person may have confirmed.
    Device(String),
}

/// Request to complete a login.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct SessionRequest {
    /// The proof.
    pub proof: LoginProof,
    /// Tenant to act for; by default the first one that the person's groups allow.
    #[serde(default)]
    pub tenant: Option<TenantName>,
}

/// A completed login.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct Session {
    /// Token for all requests. It is valid while the provider confirms the person.
    pub token: String,
    /// Name of the person.
    pub person: String,
    /// Tenant that the token acts for.
    pub tenant: TenantName,
    /// Permissions of the token.
    pub scopes: BTreeSet<Scope>,
    /// Further tenants that the person may choose.
    pub other_tenants: Vec<TenantName>,
    /// Time at which the person has to log in again, at the latest.
    #[cfg_attr(feature = "openapi", schema(value_type = String, format = DateTime))]
    pub ends: Timestamp,
}

/// The sender of a request.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct CurrentSession {
    /// A person, the id of a token, or `local`.
    pub person: String,
    /// Note of that token, if it has one.
    pub token_name: Option<String>,
    /// Tenant that the token acts for.
    pub tenant: TenantName,
    /// Permissions of the token.
    pub scopes: BTreeSet<Scope>,
    /// Namespace of objects that name none.
    #[serde(default)]
    pub namespace: String,
    /// True if the tenant's tasks may contain every kind.
    #[serde(default)]
    pub cluster_wide: bool,
}

impl CurrentSession {
    /// Returns the name of the sender for people.
    pub fn format_name(&self) -> String {
        format_sender(&self.person, self.token_name.as_deref())
    }
}

/// Returns the name of a person, or the id of a token with its name: `ci (3f9a0c51d2e7)`.
pub(super) fn format_sender(person: &str, token_name: Option<&str>) -> String {
    token_name.map_or_else(|| person.to_owned(), |name| format!("{name} ({person})"))
}
