//! The ballot log and ledger in MongoDB.
//!
//! Writes use `w: majority, j: true` and reads go to the primary with read concern `majority`, so confirmed data
//! survives every fail-over. No transactions are needed: unique keys decide between concurrent writers.

mod batch_document;
mod batch_scan;
mod claims;
mod collections;
mod commands;
mod connect;
mod connect_error;
mod coordination;
mod erasure;
mod errors;
mod fields;
mod ids;
mod indexes;
mod insert;
mod ledger;
mod log;
mod lost_batches;
mod migration;
mod receipts;
mod replacement;
mod sharding;
mod sums;
mod tally_keys;
mod upgrade;
mod view;

use std::{
    sync::{Arc, atomic::AtomicBool},
    time::Duration,
};

use async_trait::async_trait;
pub use connect_error::ConnectError;
use futures::future::BoxFuture;
use mongodb::{bson::doc, options::ClientOptions};
use parking_lot::Mutex;

use self::commands::apply_timeout;
use crate::{BallotStore, Error, measure::measure_operation, read_permits::ReadPermits};

/// Timeout of one operation. Shorter than the 10 s after which a consumer gives up its subscription.
const OPERATION_TIMEOUT: Duration = Duration::from_secs(8);
/// Timeout of long reads, which no consumer waits for.
const LONG_TIMEOUT: Duration = Duration::from_secs(60);
/// Timeout of operations that go through the whole log of a round, which may have a hundred million ballots.
const ERASURE_TIMEOUT: Duration = Duration::from_mins(30);
/// Error code for an `_id` or unique key that exists already.
const DUPLICATE_KEY: i32 = 11_000;
/// Documents per insert command. Large enough that the round trip costs little, small enough that commands overlap.
const MAX_COMMAND_DOCUMENTS: usize = 1_000;
/// Concurrent commands of one operation.
const MAX_CONCURRENT_COMMANDS: usize = 2;
/// Time for which few ballots wait for further ones. Leaves the standings time to show a vote within 300 ms.
const WRITE_INTERVAL: Duration = Duration::from_millis(150);

/// Ballots in MongoDB.
#[derive(Debug, Clone)]
pub struct MongoBallots(Arc<Store>);

#[derive(Debug)]
struct Store {
    options: ClientOptions,
    first_collections: collections::Collections,
    memory: Mutex<Arc<replacement::DatabaseMemory>>,
    /// True from a replacement of the database until its indexes are made.
    lacks_indexes: AtomicBool,
    /// True until the log of an older format is converted.
    has_old_log: AtomicBool,
    /// True after a failed operation, so that an outage is logged once.
    down: AtomicBool,
    /// Permits for searches of the log.
    searches: ReadPermits,
    /// Questions of phones, which anybody may ask.
    receipts: receipts::Questions,
    /// Permits for audits and verifications.
    audits: ReadPermits,
}

impl MongoBallots {
    /// Runs an operation with a timeout and metrics, and logs outages. `operation` is the label of the metrics; some
    /// labels are older than the names of the methods. Boxed, because the driver's futures are large. Functions that
    /// run several commands return boxed futures too, so that the compiler checks their types only once.
    fn run_operation<'a, T: 'a>(
        &'a self,
        operation: &'static str,
        work: impl Future<Output = Result<T, Error>> + Send + 'a,
    ) -> BoxFuture<'a, Result<T, Error>> {
        self.run_within(OPERATION_TIMEOUT, operation, work)
    }

    fn run_within<'a, T: 'a>(
        &'a self,
        deadline: Duration,
        operation: &'static str,
        work: impl Future<Output = Result<T, Error>> + Send + 'a,
    ) -> BoxFuture<'a, Result<T, Error>> {
        Box::pin(async move {
            let result = measure_operation(operation, apply_timeout(deadline, work)).await;
            self.0.log_outage(operation, result.as_ref().err());
            result
        })
    }
}

#[async_trait]
impl BallotStore for MongoBallots {
    async fn delete_round(&self, contest: &str, time: Duration) -> Result<bool, Error> {
        self.0.require_migrated()?;
        let work = erasure::delete_round(&self.0, contest, time);
        self.run_within(ERASURE_TIMEOUT, "erase", work).await
    }

    async fn migrate(&self) -> Result<(), Error> {
        Box::pin(migration::migrate(self)).await
    }

    async fn check_for_replacement(&self) -> Result<(), Error> {
        let used = &**self.0;
        let work = replacement::check_for_replacement(&self.0);
        let checked = self.run_within(LONG_TIMEOUT, "replacements", work).await;
        if let Err(error) = &checked {
            Box::pin(self.0.reconnect_if_stale(used, error)).await?;
        }
        checked
    }

    fn count_replacements(&self) -> u64 {
        self.0.memory().replacements
    }

    async fn check_ready(&self) -> Result<(), Error> {
        let work = async { Ok(self.0.database.run_command(doc! { "ping": 1 }).await?) };
        self.run_operation("ready", work).await.map(drop)
    }

    async fn find_write_refusal(&self) -> Option<String> {
        let written = tokio::time::timeout(OPERATION_TIMEOUT, coordination::try_write(&self.0));
        errors::find_refusal(&written.await.ok()?.err()?)
    }
}
