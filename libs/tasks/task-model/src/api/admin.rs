//! Messages about tokens and dead letters.

use std::collections::BTreeSet;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use super::UsageReport;
use crate::{TenantName, access::Scope};

/// Request for a new token.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct TokenRequest {
    /// Tenant that the token acts for.
    #[cfg_attr(feature = "openapi", schema(value_type = String, pattern = "^[a-z]([a-z0-9-]{0,38}[a-z0-9])?$"))]
    pub tenant: TenantName,
    /// Permissions; at least one.
    #[cfg_attr(feature = "openapi", schema(min_items = 1))]
    pub scopes: BTreeSet<Scope>,
    /// Expiry time; without one, the token does not expire.
    #[serde(default)]
    #[cfg_attr(feature = "openapi", schema(value_type = Option<String>, format = DateTime))]
    pub expires: Option<Timestamp>,
    /// Free-text note.
    #[serde(default)]
    #[cfg_attr(feature = "openapi", schema(max_length = 250))]
    pub note: String,
}

/// A new token. Only this response contains the complete token.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct CreatedToken<S = BTreeSet<Scope>> {
    /// Complete token, for `Authorization: Bearer`.
    pub token: String,
    /// Public part of the token.
    pub id: String,
    /// Tenant that the token acts for.
    pub tenant: TenantName,
    /// Permissions of the token.
    #[cfg_attr(feature = "openapi", schema(value_type = BTreeSet<Scope>))]
    pub scopes: S,
    /// Expiry time; none if the token does not expire.
    #[cfg_attr(feature = "openapi", schema(value_type = Option<String>, format = DateTime))]
    pub expires: Option<Timestamp>,
    /// Creation time.
    #[cfg_attr(feature = "openapi", schema(value_type = String, format = DateTime))]
    pub created: Timestamp,
    /// Free-text note.
    pub note: String,
}

/// A message that could not be handled. Messages about tasks contain no manifests; batches of ballots contain the
/// ballots.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct DeadLetter {
    /// Id of the message.
    pub id: String,
    /// Type of the message.
    pub kind: String,
    /// Queue that the message came from.
    pub queue: String,
    /// Reason for giving up.
    pub reason: String,
    /// Time at which handling was given up.
    #[cfg_attr(feature = "openapi", schema(value_type = String, format = DateTime))]
    pub time: Timestamp,
    /// Body as text. A batch of ballots is shown as JSON with its first hundred ballots; other binary data is base64.
    pub body: String,
}

/// A change of a tenant, a token or a contest.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct AuditEntry {
    /// Time of the change.
    #[cfg_attr(feature = "openapi", schema(value_type = String, format = DateTime))]
    pub time: Timestamp,
    /// Who made it: a person, the id of a token, or `local`.
    pub actor: String,
    /// Tenant that they acted for.
    pub tenant: TenantName,
    /// What they did, such as `token.created`.
    pub action: String,
    /// Name of the tenant or contest, or id of the token.
    pub subject: String,
    /// What has changed; may be empty.
    pub detail: String,
}

/// One page of the audit log, newest first.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct AuditPage {
    /// The changes.
    pub entries: Vec<AuditEntry>,
    /// `cursor` of the next page. `null` on the last page.
    pub next: Option<String>,
}

/// A namespace of a tenant, as the cluster has it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct NamespaceState {
    /// Its name.
    pub name: String,
    /// Its uid, by which a client can tell whether it is connected to the same cluster. Empty if it is unknown.
    #[serde(default)]
    pub uid: String,
    /// Why tasks cannot use it, for example because it does not exist.
    pub problem: Option<String>,
    /// Its quotas.
    pub quotas: Vec<QuotaUse>,
}

/// A limit of a namespace, in Kubernetes quantities.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct QuotaUse {
    /// What is limited, such as `requests.cpu`.
    pub resource: String,
    /// Amount in use.
    pub used: String,
    /// The limit.
    pub limit: String,
}

/// What a tenant uses.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
pub struct TenantUse {
    /// Number of its tasks that are not deleted.
    pub tasks: u64,
    /// Its usage in this month.
    pub month: UsageReport,
    /// Its namespaces in the default cluster.
    pub namespaces: Vec<NamespaceState>,
    /// Why the namespaces could not be read.
    pub cluster_problem: Option<String>,
}
