//! Leases that at most one replica of a service holds at a time.

use task_model::TaskKey;
use uuid::Uuid;

/// Lease of a service.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ServiceLease {
    /// For the replica of entrypoint that deletes abandoned records.
    Sweep,
    /// For the replica of status-worker that restores lost states.
    LostStates,
    /// For one of the replicas of cluster-applier, which all watch the clusters. Shows that at least one
    /// is watching.
    Watch,
    /// For the replica of entrypoint that asks the provider about the people who are logged in.
    Logins,
    /// For the replica of entrypoint that begins the rounds of [`Self::Logins`].
    LoginRounds,
    /// For the replica of entrypoint that deletes expired tasks.
    Expiry,
    /// For the replica of entrypoint that continues the purges of tenants.
    TenantPurge,
    /// For the replica of cluster-applier that repairs the users of tasks on Redis.
    RedisUsers,
    /// For the replica of cluster-applier that deletes expired uploads.
    Uploads,
    /// For the replica of cluster-applier that stores the usage of the cluster with this index.
    Usage(usize),
}

impl ServiceLease {
    /// Returns the key for [`StateStore::acquire_lease`](crate::StateStore::acquire_lease). Leases belong to tasks.
    /// The task of this key cannot exist, because the name of its tenant is reserved. Redis identifies a lease by the id
    /// of its task alone, so each lease has an id of its own.
    pub fn key(self) -> TaskKey {
        let number = match self {
            Self::Sweep => 0,
            Self::LostStates => 1,
            Self::Watch => 2,
            Self::Logins => 3,
            Self::LoginRounds => 4,
            Self::Expiry => 5,
            Self::TenantPurge => 6,
            Self::RedisUsers => 7,
            Self::Uploads => 8,
            Self::Usage(cluster) => 1_000 + cluster as u128,
        };
        let tenant = "marea-sweep".parse().expect("`marea-sweep` is a label");
        TaskKey {
            tenant,
            id: Uuid::from_u128(number).into(),
        }
    }
}
