//! Options of the commands for administrators.

use std::time::Duration;

use clap::{Args, Subcommand, ValueEnum};
use cli_base::{
    options::{parse_limit, parse_number},
    time::parse_duration,
};
use task_model::{
    ResourceName, TenantName,
    access::{Capability, Scope},
};

use super::PolicyName;

/// Value of `--allow`, `--allow-kind` and `--service-account` that withdraws what the tenant had before. No feature and
/// no kind has this name. A ServiceAccount with this name can only be set over HTTP.
pub const WITHDRAW_ALL: &str = "none";

/// Subcommands of `dead-letter`.
#[derive(Debug, Subcommand)]
pub enum DeadLetterCommand {
    /// List dead letters, oldest first.
    List {
        /// Maximum number of messages to list, up to 1000; 0 for 1000.
        #[arg(long, default_value_t = 100, value_parser = parse_limit)]
        limit: usize,
    },
    /// Show a message with its body.
    Show {
        /// Id of the message.
        id: String,
    },
    /// Return messages to the queue that they came from.
    Requeue {
        /// Ids of the messages.
        #[arg(required = true)]
        ids: Vec<String>,
    },
    /// Delete messages for good.
    Drop {
        /// Ids of the messages.
        #[arg(required = true)]
        ids: Vec<String>,
    },
}

/// Options of `system`.
#[derive(Debug, Args)]
pub struct SystemOptions {
    /// Print the figures again every 2 seconds, also after an outage. With -o json, each report is one line.
    #[arg(long)]
    pub watch: bool,
}

/// Options of `audit-log`.
#[derive(Debug, Args)]
pub struct AuditLogOptions {
    /// Maximum number of changes to show; 0 for all.
    #[arg(long, default_value_t = 50, value_parser = parse_limit)]
    pub limit: usize,
}

/// Cost from which a tenant's new tasks are refused, if there is one.
#[derive(Debug, Clone, Copy)]
pub struct Budget(pub Option<u64>);

/// Subcommands of `tenant`.
#[derive(Debug, Subcommand)]
pub enum TenantCommand {
    /// List tenants.
    List,
    /// Show a tenant with its limits, and how much of them it uses.
    Show {
        /// Name of the tenant.
        name: TenantName,
    },
    /// Create a tenant, or change the given settings of one.
    ///
    /// The values of an option that may be repeated replace all earlier ones.
    Set {
        /// Name of the tenant.
        name: TenantName,
        /// Settings.
        #[command(flatten)]
        fields: Box<TenantOptions>,
    },
    /// Delete a tenant that has no tasks left, close its contests, and list the data that remains.
    Delete {
        /// Name of the tenant.
        name: TenantName,
        /// Also remove its contests, kept Secrets and volume claims, records and usage. Works for a deleted tenant, too.
        #[arg(long)]
        purge: bool,
        /// Confirm the purge, which cannot be undone.
        #[arg(long, short, requires = "purge")]
        yes: bool,
    },
}

/// Settings of a tenant.
#[derive(Debug, Args)]
pub struct TenantOptions {
    /// Namespace that the tenant owns; may be repeated, the first one is the default.
    ///
    /// A namespace belongs to one tenant. The sandbox of `marea up` creates it when a task first needs it; in a real
    /// cluster an administrator creates it.
    #[arg(long = "namespace", value_name = "NAME")]
    pub namespaces: Vec<String>,
    /// Security rules for the tenant's pods [default for a new tenant: baseline].
    #[arg(long, value_enum)]
    pub policy: Option<PolicyName>,
    /// Allow a feature that is denied by default, for example nodePort; may be repeated, `none` withdraws all.
    #[arg(long, value_name = "WHAT", value_parser = parse_capability)]
    pub allow: Vec<Option<Capability>>,
    /// Allow a kind that tasks cannot contain by default, for example jobsets.jobset.x-k8s.io; may be repeated, `none`
    /// withdraws all.
    ///
    /// The cluster has to serve the kind. If the tenant's account may not write it yet, or its namespaces do not enforce
    /// its Pod Security Standard, the command changes that with your kubectl.
    #[arg(long = "allow-kind", value_name = "NAME")]
    pub allow_kinds: Vec<ResourceName>,
    /// Let the tenant apply every kind, in every namespace except Marea's own; `--cluster-wide=false` withdraws that.
    ///
    /// This makes the tenant the cluster's administrator. An operator first has to grant the account for it, with
    /// `kubectl apply -k k8s/tenants/cluster-wide`.
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    pub cluster_wide: Option<bool>,
    /// Domain that hosts of the tenant's Ingresses may end in; may be repeated, `''` withdraws all.
    #[arg(long = "domain", value_name = "DOMAIN")]
    pub domains: Vec<String>,
    /// CPU request for containers that declare none [default for a new tenant: 100m].
    #[arg(long, value_name = "QUANTITY")]
    pub cpu: Option<String>,
    /// Memory request for containers that declare none [default for a new tenant: 128Mi].
    #[arg(long, value_name = "QUANTITY")]
    pub memory: Option<String>,
    /// Maximum replicas of an autoscaler that Marea adds [default for a new tenant: 50].
    #[arg(long, value_name = "N", value_parser = parse_number::<u32>)]
    pub max_replicas: Option<u32>,
    /// ServiceAccount that Marea acts as when it writes the tenant's objects; `none` for Marea's own.
    #[arg(long, value_name = "NAME")]
    pub service_account: Option<String>,
    /// Maximum number of tasks at the same time, without deleted ones; 0 for no limit [default for a new tenant: 0].
    #[arg(long, value_name = "N", value_parser = parse_number::<u32>)]
    pub max_tasks: Option<u32>,
    /// Maximum number of queues of a task on the RabbitMQ for tasks [default for a new tenant: 100].
    #[arg(long, value_name = "N", value_parser = parse_number::<u32>)]
    pub max_queues: Option<u32>,
    /// Maximum total size of the messages in one of these queues, in bytes [default for a new tenant: 1073741824].
    #[arg(long, value_name = "BYTES", value_parser = parse_number::<u64>)]
    pub max_queue_bytes: Option<u64>,
    /// Maximum total size of the uploads and outputs of its computations, in bytes [default for a new tenant:
    /// 107374182400].
    #[arg(long, value_name = "BYTES", value_parser = parse_number::<u64>)]
    pub max_storage_bytes: Option<u64>,
    /// Cost in a calendar month from which new tasks and runs are refused, in the currency of the prices; `none` for no
    /// limit. 0 refuses all.
    #[arg(long, value_name = "AMOUNT", value_parser = parse_budget)]
    pub monthly_budget: Option<Budget>,
    /// Give the tenant what deleted tenants have left: the tasks, usage and contests under its name, and the objects in
    /// its new namespaces. Without this option, such a name or namespace is refused.
    #[arg(long)]
    pub inherit_tasks: bool,
}

fn parse_budget(text: &str) -> Result<Budget, &'static str> {
    Ok(Budget(if text == WITHDRAW_ALL {
        None
    } else {
        Some(parse_number(text)?)
    }))
}

/// Parses a feature. Returns `None` for [`WITHDRAW_ALL`].
fn parse_capability(text: &str) -> Result<Option<Capability>, String> {
    if text == WITHDRAW_ALL {
        return Ok(None);
    }
    serde_json::from_value(text.into())
        .map(Some)
        .map_err(|e| e.to_string())
}

/// Subcommands of `token`.
#[derive(Debug, Subcommand)]
pub enum TokenCommand {
    /// List tokens, without their secrets.
    List {
        /// Only tokens of this tenant.
        #[arg(long)]
        tenant: Option<TenantName>,
    },
    /// Create a token and print it; it cannot be shown again.
    Create {
        /// Tenant that the token acts for.
        #[arg(long)]
        tenant: TenantName,
        /// Permission of the token; may be repeated.
        #[arg(long = "scope", value_enum, required = true)]
        scopes: Vec<ScopeName>,
        /// Time until the token expires, for example 30d [default: never].
        #[arg(long, value_name = "TIME", value_parser = parse_duration)]
        expires: Option<Duration>,
        /// Note to recognize the token by, shown by `token list`.
        #[arg(long, default_value = "", hide_default_value = true)]
        note: String,
    },
    /// Revoke a token.
    Revoke {
        /// Id of the token, as `token list` shows it.
        id: String,
    },
}

/// Permission of a token.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum ScopeName {
    /// Read tasks, scaling rules, versions, contests and their ballots.
    Read,
    /// Create, change and delete tasks, pause scaling rules, and report versions.
    Write,
    /// Cast ballots.
    Ballots,
    /// Create, change, open, close and withdraw the tenant's own contests, get their codes, and read contests.
    Contests,
    /// Let charts read the Secrets of their tasks with `lookup`, so that an upgrade keeps generated passwords.
    Secrets,
    /// Manage tenants, tokens, dead letters and contests, and see and pause all scaling rules; includes no other scope.
    Admin,
}

impl From<ScopeName> for Scope {
    fn from(name: ScopeName) -> Self {
        match name {
            ScopeName::Read => Self::Read,
            ScopeName::Write => Self::Write,
            ScopeName::Ballots => Self::Ballots,
            ScopeName::Contests => Self::Contests,
            ScopeName::Secrets => Self::Secrets,
            ScopeName::Admin => Self::Admin,
        }
    }
}
