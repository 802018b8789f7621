//! Tenants, their permissions and their tokens.

use std::{collections::BTreeSet, fmt};

use jiff::Timestamp;
use serde::{Deserialize, Serialize};

use crate::{ExtraKind, TenantName};

/// Pod Security Standard that a tenant's pods must meet.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(rename_all = "lowercase")]
#[expect(missing_docs, reason = "the variants are the standards' own names")]
pub enum Policy {
    Restricted,
    #[default]
    Baseline,
    Privileged,
}

/// Writes the name of the standard, as in the label `pod-security.kubernetes.io/enforce` of a namespace.
impl fmt::Display for Policy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Restricted => "restricted",
            Self::Baseline => "baseline",
            Self::Privileged => "privileged",
        })
    }
}

/// Permission that a tenant has only if it is granted.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(rename_all = "camelCase")]
#[expect(
    missing_docs,
    reason = "each names the field or the Service type that it allows"
)]
pub enum Capability {
    ExternalIps,
    ExternalName,
    NodePort,
    LoadBalancer,
    /// Ingress hosts outside the tenant's domains.
    AnyIngressHost,
    IngressSnippets,
    NodeName,
    PriorityClassName,
    SchedulerName,
    ControlPlaneTolerations,
    /// DaemonSets, which run a pod on every node.
    DaemonSet,
}

/// Resource requests for containers that declare neither requests nor limits.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(default, deny_unknown_fields)]
pub struct DefaultRequests {
    /// CPU, as a Kubernetes quantity.
    pub cpu: String,
    /// Memory, as a Kubernetes quantity.
    pub memory: String,
}

impl Default for DefaultRequests {
    fn default() -> Self {
        Self {
            cpu: "100m".into(),
            memory: "128Mi".into(),
        }
    }
}

/// A tenant and its permissions. Stored in blob storage and changed with `marea tenant`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct Tenant {
    /// Name of the tenant.
    pub name: TenantName,
    /// Namespaces that the tenant owns; the first is the default. A namespace belongs to one tenant.
    pub namespaces: Vec<String>,
    /// Grants every namespace except `kube-*`; missing ones are created (`marea up` only).
    #[serde(default)]
    pub every_namespace: bool,
    /// Pod Security Standard for the tenant's pods.
    #[serde(default)]
    pub policy: Policy,
    /// Granted permissions.
    #[serde(default)]
    pub allow: BTreeSet<Capability>,
    /// Domains that the tenant's Ingress hosts must end in.
    #[serde(default)]
    pub domains: Vec<String>,
    /// Resource requests for containers that declare none.
    #[serde(default)]
    pub default_requests: DefaultRequests,
    /// Maximum replicas of an autoscaler that Marea adds.
    #[serde(default = "default_max_replicas")]
    pub max_replicas: u32,
    /// ServiceAccount to impersonate for writes, in the tenant's first namespace; without one, cluster-applier uses its
    /// own.
    #[serde(default)]
    pub service_account: Option<String>,
    /// Maximum number of tasks at the same time, without deleted ones; 0 for no limit.
    #[serde(default)]
    pub max_tasks: u32,
    /// Maximum number of queues of a task on the RabbitMQ for tasks.
    #[serde(default = "default_max_queues")]
    pub max_queues: u32,
    /// Maximum total size of the messages in one of these queues, in bytes.
    #[serde(default = "default_max_queue_bytes")]
    pub max_queue_bytes: u64,
    /// Maximum total size of the uploads and outputs of the tenant's computations, in bytes.
    #[serde(default = "default_max_storage_bytes")]
    pub max_storage_bytes: u64,
    /// Cost in a calendar month from which new tasks and runs are refused, in the currency of the prices.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub monthly_budget: Option<u64>,
    /// Kinds that this tenant's tasks may contain in addition to those that every task may contain. Its namespaces must
    /// enforce its Pod Security Standard.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub extra_kinds: Vec<ExtraKind>,
    /// Makes the tenant the cluster's administrator. Its tasks may contain every kind, in every namespace except
    /// Marea's own, and neither `policy` nor `allow` limits them.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub cluster_wide: bool,
    /// With `cluster_wide`: the namespace in which Marea runs, if that has no usual name. The server sets it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub marea_namespace: Option<String>,
}

/// User as which cluster-applier acts for tenants with [`Tenant::cluster_wide`]. It is no ServiceAccount, so that no pod
/// can get its token.
pub const CLUSTER_WIDE_USER: &str = "marea:cluster-wide";

/// Usual namespaces of Marea's services and stores.
const MAREA_NAMESPACES: [&str; 2] = ["marea", "marea-stores"];

fn default_max_replicas() -> u32 {
    50
}

fn default_max_queues() -> u32 {
    100
}

fn default_max_queue_bytes() -> u64 {
    1 << 30
}

fn default_max_storage_bytes() -> u64 {
    100 << 30
}

impl Tenant {
    /// Returns the tenant of `marea up`, which is the user of this computer.
    pub fn local() -> Self {
        Self {
            name: "local".parse().expect("`local` is a label"),
            namespaces: vec!["default".into()],
            every_namespace: true,
            policy: Policy::Baseline,
            allow: BTreeSet::from([
                Capability::NodePort,
                Capability::LoadBalancer,
                Capability::AnyIngressHost,
            ]),
            domains: vec![],
            default_requests: DefaultRequests::default(),
            max_replicas: default_max_replicas(),
            service_account: None,
            max_tasks: 0,
            max_queues: default_max_queues(),
            max_queue_bytes: default_max_queue_bytes(),
            max_storage_bytes: default_max_storage_bytes(),
            monthly_budget: None,
            extra_kinds: vec![],
            cluster_wide: false,
            marea_namespace: None,
        }
    }

    /// Returns the kinds that an operator has to grant in the tenant's namespaces, beyond those of every tenant.
    pub fn list_granted_kinds(&self) -> Vec<crate::ResourceName> {
        let mut names: Vec<_> = self
            .extra_kinds
            .iter()
            .map(|kind| kind.name.clone())
            .collect();
        if self.allow.contains(&Capability::DaemonSet) && self.service_account.is_some() {
            names.extend("daemonsets.apps".parse().ok());
        }
        names
    }

    /// Returns the namespace for objects that do not name one.
    pub fn default_namespace(&self) -> &str {
        self.namespaces.first().map_or("default", String::as_str)
    }

    /// Returns the tenant with this default namespace, which it then owns.
    #[must_use]
    pub fn with_default_namespace(mut self, namespace: &str) -> Self {
        self.namespaces.retain(|own| own != namespace);
        self.namespaces.insert(0, namespace.to_owned());
        self
    }

    /// Returns true if the tenant may write to the namespace.
    pub fn may_use_namespace(&self, namespace: &str) -> bool {
        if self.cluster_wide {
            !MAREA_NAMESPACES.contains(&namespace)
                && self.marea_namespace.as_deref() != Some(namespace)
        } else {
            self.owns_namespace(namespace)
        }
    }

    /// Returns true if the namespace is one of the tenant's own.
    pub fn owns_namespace(&self, namespace: &str) -> bool {
        let own = self.namespaces.iter().any(|n| n == namespace);
        own || (self.every_namespace && !namespace.starts_with("kube-"))
    }
}

/// Permission of a token.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(rename_all = "kebab-case")]
pub enum Scope {
    /// Read tasks, standings and logs.
    Read,
    /// Create, change and delete tasks.
    Write,
    /// Cast ballots in contests that require a token.
    Ballots,
    /// Manage all tenants, tokens and dead letters; read and manage all contests.
    Admin,
    /// Read contests, and create and manage those of the tenant.
    Contests,
    /// Let a chart read the Secrets of its task with `lookup`.
    Secrets,
}

impl Scope {
    /// Returns its name.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Read => "read",
            Self::Write => "write",
            Self::Ballots => "ballots",
            Self::Admin => "admin",
            Self::Contests => "contests",
            Self::Secrets => "secrets",
        }
    }

    /// Returns the names of scopes, separated by commas.
    pub fn join(scopes: &BTreeSet<Self>) -> String {
        scopes
            .iter()
            .map(|scope| scope.as_str())
            .collect::<Vec<_>>()
            .join(",")
    }
}

/// A stored token: the hash of the secret, never the secret itself.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "openapi", derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub struct Token {
    /// Public part, which identifies the token in lists and logs.
    pub id: String,
    /// SHA-256 of the secret part, in hexadecimal. The secret has 256 random bits, so a fast hash is enough. Omitted in
    /// API responses.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub hash: String,
    /// Tenant that the token acts for.
    pub tenant: TenantName,
    /// Permissions of the token.
    pub scopes: BTreeSet<Scope>,
    /// Expiry time; none if the token does not expire.
    #[cfg_attr(feature = "openapi", schema(value_type = Option<String>, format = DateTime))]
    pub expires: Option<Timestamp>,
    /// Creation time.
    #[cfg_attr(feature = "openapi", schema(value_type = String, format = DateTime))]
    pub created: Timestamp,
    /// Free-text note by the creator.
    #[serde(default)]
    pub note: String,
    /// The person whose login this is. Marea extends such a token while the provider confirms the person.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub person: Option<String>,
}
