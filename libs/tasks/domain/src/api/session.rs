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
