//! Typed records above a store of blobs.
//!
//! ```text
//! <tenant>/tasks/<id>/<revision>/command|rendered|report|outcome|<note>
//! <tenant>/names/<name>/<number>
//! <tenant>/idempotency/<hash>    <tenant>/idempotency/<hash>-<ms at which the expired record was created>
//! _installation    _compared    _logs/<tenant>/<id>    _secrets/<tenant>/<id>    _keys/<tenant>/<id>/<number>
//! _access/tenants/<tenant>    _access/tokens/<token id>    _access/namespaces/<namespace>/<number>
//! _access/logins/<token id>    _audit/<time left>-<random>    _usage/<day>/<tenant>/<writer>-<page>
//! _scaling/rules    _scaling/states/<number>    _scaling/recordings/<start>-<bytes>
//! _versions/<tenant>/<service>/<number>    _expiries/<second>/<tenant>/<id>/<revision>    _follows/<tenant>/<id>
//! _notify/receivers|secrets|attempts/<tenant>/<receiver>    _notify/contests/<round>    _announced/<tenant>/<id>
//! _purged/<id>    _kept/<tenant>/<id>    _access/deleted/<tenant>    _access/revoked-of/<tenant>/<token id>
//! _changes/<group>    _upgrades/format    _usage-running/<day>/<writer>
//! _deletions/<second>-<id>    _upgrades/sealed    _storage-tenant
//! ```
//!
//! A note is data that a consumer stores while it processes a command.
//!
//! Most records are created once and never changed: the first writer wins, and a second writer gets an error or the
//! first record. Only notes, logs, secrets, tenants, tokens, logins, usage, expired idempotency keys, `_compared`, keys
//! of tasks, `_scaling/rules`, marks, and the records of followers and notifications are replaced. A record
//! that has Secrets in plain text is replaced once, by its encrypted form.

mod access;
mod announcements;
mod applications;
mod audit_log;
mod changes;
mod claims;
mod deleted_tenants;
mod deletions;
mod erasure;
mod expiries;
mod follows;
mod idempotency;
mod jobs;
mod keys;
mod listing;
mod log_excerpts;
mod logins;
mod namespaces;
mod plain_records;
mod purge;
mod receivers;
mod scaling;
mod sealed;
mod secrets;
mod shared_storage;
mod sweep;
mod task_keys;
mod tasks;
mod usage;
mod version_histories;

use std::sync::{
    Arc,
    atomic::{AtomicBool, AtomicU8, Ordering},
};

use blobs::{Blobs, Error, MeasuredBlobs, PROBE_KEY};
use uuid::Uuid;

use crate::jobs::Jobs;
pub use crate::{
    access::AccessRecords,
    announcements::{AnnouncedStates, AnnouncementRecords, ContestEnd},
    applications::ApplicationRecords,
    audit_log::AuditLog,
    changes::{ACCESS_CHANGES, COMMAND_CHANGES, TENANT_CHANGES, VERSION_CHANGES},
    claims::{NameClaim, NameClaims},
    deleted_tenants::{DeletedTenant, DeletedTenantRecords},
    deletions::DeletionIndex,
    erasure::{erase_task, erase_tenant},
    expiries::{Expiry, ExpiryIndex},
    follows::FollowRecords,
    idempotency::{IDEMPOTENCY_KEY_LIFETIME, IdempotencyClaim, IdempotencyKeys},
    log_excerpts::LogExcerptRecords,
    logins::{Login, Membership},
    namespaces::{CLAIM_TAKEOVER_AGE, NamespaceClaim, NamespaceClaims},
    plain_records::{mark_all_sealed, needs_sealing, seal_plain_records},
    purge::PurgeMarkers,
    receivers::{ReceiverRecords, ReceiverSecret},
    scaling::{KEPT_SCALING_STATES, RecordingBlock, ScalingRecords},
    secrets::{SealedSecrets, SecretRecords},
    shared_storage::SharedStorageClaim,
    sweep::{SweepLimits, SweepReport, sweep, sweep_with_limits},
    task_keys::{KEY_MISSING, RecordEncryption, RewrapReport, WrappingKeys},
    tasks::{
        ABANDONED_AFTER, ExistingRecords, LOST_AFTER, ListedTask, find_lost, find_unprocessed,
    },
    usage::{PodEnd, PodUsage, USAGE_BACKFILL_DAYS, UsageRecords, find_day},
    version_histories::{VERSION_HISTORIES, VersionHistories},
};

/// Key without a record. Google charges nothing for reading it.
const ABSENT_KEY: &str = "_absent";
/// Number of readiness checks that read this key, after one has shown that the bucket exists.
const FREE_CHECKS: u8 = 5;

/// Records of the commands of tasks. Accessors such as [`Self::access`] and [`Self::usage`] return the records of other
/// jobs. Cheap to clone.
#[derive(Clone)]
pub struct Records {
    blobs: Arc<dyn Blobs>,
    jobs: Arc<Jobs>,
    /// True if [`COMMAND_CHANGES`] has to be renewed.
    has_new_commands: Arc<AtomicBool>,
    /// Remainder of [`FREE_CHECKS`].
    free_checks: Arc<AtomicU8>,
}

impl Records {
    /// Wraps a store, and measures all calls.
    pub fn new(blobs: Arc<dyn Blobs>) -> Self {
        let blobs: Arc<dyn Blobs> = Arc::new(MeasuredBlobs::new(blobs));
        Self {
            jobs: Arc::new(Jobs::new(&blobs, WrappingKeys::default())),
            blobs,
            has_new_commands: Arc::default(),
            free_checks: Arc::default(),
        }
    }

    /// Encrypts the Secrets of new revisions, and decrypts those of stored ones.
    #[must_use]
    pub fn with_wrapping_keys(self, keys: WrappingKeys) -> Self {
        Self {
            jobs: Arc::new(Jobs::new(&self.blobs, keys)),
            ..self
        }
    }

    /// Returns the underlying store, for records that only one service reads.
    pub fn blobs(&self) -> Arc<dyn Blobs> {
        Arc::clone(&self.blobs)
    }

    /// Checks whether the store answers, for `/readyz`.
    pub async fn check_ready(&self) -> Result<(), Error> {
        // A failed check leaves 0, because a store may return from an outage without its bucket.
        if let Some(left) = self.free_checks.swap(0, Ordering::Relaxed).checked_sub(1) {
            self.blobs.get(ABSENT_KEY).await?;
            self.free_checks.store(left, Ordering::Relaxed);
            return Ok(());
        }

        if self.blobs.get(PROBE_KEY).await?.is_some() {
            self.free_checks.store(FREE_CHECKS, Ordering::Relaxed);
            return Ok(());
        }
        // Stores without this object may have no bucket, which only a list shows. Lists cost more than reads.
        self.blobs.list(keys::PROBE, None, 1).await.map(drop)
    }

    /// Returns the reason if this process's writes fail. Costs nothing while they succeed.
    pub async fn find_write_refusal(&self) -> Option<String> {
        self.blobs.find_write_refusal().await
    }

    /// Checks that the store grants access and supports what records need. [`Error::Refused`] is permanent and names
    /// the fix, [`Error::Denied`] contains the store's message, and [`Error::Unavailable`] is an outage.
    pub async fn check_store(&self) -> Result<(), Error> {
        self.blobs.check().await
    }

    /// Returns the id of this installation. The first call creates the id, which lasts as long as the records.
    pub async fn installation_id(&self) -> Result<Uuid, Error> {
        if let Some(id) = self.blobs.read_json(keys::INSTALLATION).await? {
            return Ok(id);
        }
        let new_id = Uuid::now_v7();
        self.blobs.create_json(keys::INSTALLATION, &new_id).await?;
        // If two processes create an id at the same time, the first wins.
        Ok(self
            .blobs
            .read_json(keys::INSTALLATION)
            .await?
            .unwrap_or(new_id))
    }

    /// Returns the incarnation of the state store (`StateStore::read_incarnation`) in which the states of all tasks
    /// were last compared with their records.
    pub async fn read_compared_incarnation(&self) -> Result<Option<String>, Error> {
        self.blobs.read_json(keys::COMPARED).await
    }

    /// Records that the states of all tasks were compared with their records, in this incarnation of the state store.
    pub async fn put_compared_incarnation(&self, incarnation: &str) -> Result<(), Error> {
        self.blobs.put_json(keys::COMPARED, &incarnation).await
    }
}
