//! The driver's handles, which are replaced if the driver refuses a restored server.

use std::{ops::Deref, sync::OnceLock};

use mongodb::{Client, Database, options::ClientOptions};

use super::{Store, commands::TimedCollection};
use crate::Error;

/// Database if the URL names none.
const DEFAULT_DATABASE: &str = "marea";
/// The driver's words for a primary whose election is older than one that it has seen. It never uses such a server, but
/// every server is one after its files were restored or emptied. The driver has no type for this error; a test of a
/// restore fails if the words change.
const STALE_PRIMARY: &str = "primary marked stale due to electionId";

/// The collections, through one client.
#[derive(Debug)]
pub(super) struct Collections {
    pub(super) database: Database,
    /// The log.
    pub(super) batches: TimedCollection,
    /// Buckets of used ids.
    pub(super) ids: TimedCollection,
    /// The log of formats up to 7, until it is migrated.
    pub(super) old_ballots: TimedCollection,
    /// Places of voters.
    pub(super) claims: TimedCollection,
    /// Keys for which tallies have counters.
    pub(super) keys: TimedCollection,
    pub(super) ledger: TimedCollection,
    pub(super) contests: TimedCollection,
    /// A digest of the name of each deleted round, so that no process takes its missing entries for a lost database.
    pub(super) deleted: TimedCollection,
    pub(super) leases: TimedCollection,
    /// Reports of processes, which are replaced constantly and useless once old.
    pub(super) reports: TimedCollection,
    pub(super) seals: TimedCollection,
    /// The same through a newer client. Running operations still borrow this one.
    successor: OnceLock<Box<Self>>,
}

impl Collections {
    pub(super) fn open(options: &ClientOptions) -> mongodb::error::Result<Self> {
        let name = options.default_database.as_deref();
        let database =
            Client::with_options(options.clone())?.database(name.unwrap_or(DEFAULT_DATABASE));
        let collection = |name| TimedCollection::open(&database, name);

        Ok(Self {
            batches: collection("batches"),
            ids: collection("ids"),
            old_ballots: collection("old_ballots"),
            deleted: collection("deleted"),
            leases: collection("leases"),
            reports: TimedCollection::open_volatile(&database, "hands"),
            claims: collection("claims"),
            keys: collection("keys"),
            ledger: collection("ledger"),
            contests: collection("contests"),
            seals: collection("seals"),
            successor: OnceLock::new(),
            database,
        })
    }
}

impl Deref for Store {
    type Target = Collections;

    /// Returns the collections of the newest client.
    fn deref(&self) -> &Collections {
        let mut newest = &self.first_collections;
        while let Some(successor) = newest.successor.get() {
            newest = successor;
        }
        newest
    }
}

impl Store {
    /// Opens a new client if this error of `used` says that it refuses the primary.
    pub(super) async fn reconnect_if_stale(
        &self,
        used: &Collections,
        error: &Error,
    ) -> Result<(), Error> {
        if !error.0.contains(STALE_PRIMARY) {
            return Ok(());
        }
        let successor = Box::new(Collections::open(&self.options)?);
        if used.successor.set(successor).is_ok() {
            tracing::warn!(
                "MongoDB's primary is older than the last one, as after a restore; connecting again"
            );
            let client = used.database.client().clone();
            client.shutdown().immediate(true).await;
        }
        Ok(())
    }
}
