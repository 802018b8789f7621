//! Builds the types that each keep the records of one job, and hands them out.

use std::sync::Arc;

use blobs::Blobs;

use crate::{
    Records, access::AccessRecords, announcements::AnnouncementRecords,
    applications::ApplicationRecords, audit_log::AuditLog, claims::NameClaims,
    deleted_tenants::DeletedTenantRecords, deletions::DeletionIndex, expiries::ExpiryIndex,
    follows::FollowRecords, idempotency::IdempotencyKeys, log_excerpts::LogExcerptRecords,
    namespaces::NamespaceClaims, purge::PurgeMarkers, receivers::ReceiverRecords,
    scaling::ScalingRecords, secrets::SecretRecords, shared_storage::SharedStorageClaim,
    task_keys::RecordEncryption, task_keys::WrappingKeys, usage::UsageRecords,
    version_histories::VersionHistories,
};

/// One value per job. All use the same store.
pub(crate) struct Jobs {
    access: AccessRecords,
    announcements: AnnouncementRecords,
    applications: ApplicationRecords,
    audit_log: AuditLog,
    deleted_tenants: DeletedTenantRecords,
    deletions: DeletionIndex,
    encryption: RecordEncryption,
    expiries: ExpiryIndex,
    follows: FollowRecords,
    idempotency: IdempotencyKeys,
    log_excerpts: LogExcerptRecords,
    names: NameClaims,
    namespaces: NamespaceClaims,
    purges: PurgeMarkers,
    receivers: ReceiverRecords,
    scaling: ScalingRecords,
    secrets: SecretRecords,
    shared_storage: SharedStorageClaim,
    usage: UsageRecords,
    version_histories: VersionHistories,
}

impl Jobs {
    pub(crate) fn new(blobs: &Arc<dyn Blobs>, wrapping_keys: WrappingKeys) -> Self {
        let wrapping_keys = Arc::new(wrapping_keys);
        let access = AccessRecords {
            blobs: blobs.clone(),
        };
        let deletions = DeletionIndex {
            blobs: blobs.clone(),
        };

        Self {
            announcements: AnnouncementRecords {
                blobs: blobs.clone(),
            },
            applications: ApplicationRecords {
                blobs: blobs.clone(),
            },
            audit_log: AuditLog {
                blobs: blobs.clone(),
            },
            deleted_tenants: DeletedTenantRecords {
                blobs: blobs.clone(),
            },
            encryption: RecordEncryption {
                blobs: blobs.clone(),
                wrapping_keys: wrapping_keys.clone(),
            },
            expiries: ExpiryIndex {
                blobs: blobs.clone(),
            },
            follows: FollowRecords {
                blobs: blobs.clone(),
            },
            idempotency: IdempotencyKeys {
                blobs: blobs.clone(),
                wrapping_keys: wrapping_keys.clone(),
            },
            log_excerpts: LogExcerptRecords {
                blobs: blobs.clone(),
            },
            names: NameClaims {
                blobs: blobs.clone(),
            },
            namespaces: NamespaceClaims {
                blobs: blobs.clone(),
                access: access.clone(),
            },
            purges: PurgeMarkers {
                blobs: blobs.clone(),
                deletions: deletions.clone(),
            },
            receivers: ReceiverRecords {
                blobs: blobs.clone(),
                wrapping_keys: wrapping_keys.clone(),
            },
            scaling: ScalingRecords {
                blobs: blobs.clone(),
            },
            secrets: SecretRecords {
                blobs: blobs.clone(),
            },
            shared_storage: SharedStorageClaim {
                blobs: blobs.clone(),
            },
            usage: UsageRecords {
                blobs: blobs.clone(),
            },
            version_histories: VersionHistories {
                blobs: blobs.clone(),
            },
            access,
            deletions,
        }
    }
}

impl Records {
    /// Returns the tenants, tokens and logins.
    pub fn access(&self) -> &AccessRecords {
        &self.jobs.access
    }

    /// Returns the states for which events were published.
    pub fn announcements(&self) -> &AnnouncementRecords {
        &self.jobs.announcements
    }

    /// Returns the reports and approvals of Applications.
    pub fn applications(&self) -> &ApplicationRecords {
        &self.jobs.applications
    }

    /// Returns the audit log.
    pub fn audit_log(&self) -> &AuditLog {
        &self.jobs.audit_log
    }

    /// Returns the deleted tenants, and the objects that they have left.
    pub fn deleted_tenants(&self) -> &DeletedTenantRecords {
        &self.jobs.deleted_tenants
    }

    /// Returns the index of the tasks whose deletion has begun.
    pub fn deletions(&self) -> &DeletionIndex {
        &self.jobs.deletions
    }

    /// Returns the keys of tasks, and the encryption of records with them.
    pub fn encryption(&self) -> &RecordEncryption {
        &self.jobs.encryption
    }

    /// Returns the index of the times at which tasks expire.
    pub fn expiries(&self) -> &ExpiryIndex {
        &self.jobs.expiries
    }

    /// Returns the last checks of the repositories that tasks follow.
    pub fn follows(&self) -> &FollowRecords {
        &self.jobs.follows
    }

    /// Returns the claims of idempotency keys.
    pub fn idempotency(&self) -> &IdempotencyKeys {
        &self.jobs.idempotency
    }

    /// Returns the last lines of crashed containers.
    pub fn log_excerpts(&self) -> &LogExcerptRecords {
        &self.jobs.log_excerpts
    }

    /// Returns the claims of the names of tasks.
    pub fn names(&self) -> &NameClaims {
        &self.jobs.names
    }

    /// Returns the claims of namespaces.
    pub fn namespaces(&self) -> &NamespaceClaims {
        &self.jobs.namespaces
    }

    /// Returns the markers of purged tasks.
    pub fn purges(&self) -> &PurgeMarkers {
        &self.jobs.purges
    }

    /// Returns the receivers of events, with their secrets and last attempts.
    pub fn receivers(&self) -> &ReceiverRecords {
        &self.jobs.receivers
    }

    /// Returns the rules, states and recordings of the autoscaler.
    pub fn scaling(&self) -> &ScalingRecords {
        &self.jobs.scaling
    }

    /// Returns the secrets of computations.
    pub fn secrets(&self) -> &SecretRecords {
        &self.jobs.secrets
    }

    /// Returns the claim of a storage that has one key for all tasks.
    pub fn shared_storage(&self) -> &SharedStorageClaim {
        &self.jobs.shared_storage
    }

    /// Returns the usage of pods.
    pub fn usage(&self) -> &UsageRecords {
        &self.jobs.usage
    }

    /// Returns the histories of the version board.
    pub fn version_histories(&self) -> &VersionHistories {
        &self.jobs.version_histories
    }
}
