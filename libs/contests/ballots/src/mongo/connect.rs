//! Connects to MongoDB and creates the indexes.

use std::{sync::Arc, sync::atomic::AtomicBool, time::Duration};

use mongodb::options::{ClientOptions, ReadConcern, ReadPreference, WriteConcern};

use super::{ConnectError, MongoBallots, Store, collections::Collections, sharding, upgrade};
use crate::read_permits::{self, ReadPermits};

/// Timeout for finding a server. Replica sets elect a primary within seconds, and callers retry.
const SELECTION_TIMEOUT: Duration = Duration::from_secs(5);
/// Timeout for a TCP connection with its handshake, within one region.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// Connections for counting if the URL sets no limit; the driver's default.
const DEFAULT_CONNECTIONS: u32 = 10;
/// Additional connections for searches, receipts and audits, each with its own limit.
#[expect(clippy::cast_possible_truncation, reason = "a handful")]
const READ_CONNECTIONS: u32 = 3 * read_permits::MAX_CONCURRENT_READS as u32;

impl MongoBallots {
    /// Connects to `mongodb://host,host/database?replicaSet=name` or `mongodb+srv://name/database`, and creates missing
    /// indexes. Ignores the URL's read preference and its read and write concerns, because ballots are counted exactly
    /// only with the values set here.
    pub async fn connect(url: &str) -> Result<Self, ConnectError> {
        let parsed = ClientOptions::parse(url).await;
        let mut options = parsed.map_err(|error| ConnectError::from_parser(&error))?;

        options.app_name = Some("marea".to_owned());
        options.server_selection_timeout = Some(SELECTION_TIMEOUT);
        options.connect_timeout = Some(CONNECT_TIMEOUT);
        options
            .write_concern
            .insert(WriteConcern::majority())
            .journal = Some(true);
        options.read_concern = Some(ReadConcern::majority());
        options.selection_criteria = Some(ReadPreference::Primary.into());

        // Zero means no limit.
        options.max_pool_size = match options.max_pool_size {
            Some(0) => Some(0),
            size => Some(size.unwrap_or(DEFAULT_CONNECTIONS) + READ_CONNECTIONS),
        };

        let store = Store {
            first_collections: Collections::open(&options).map_err(|_| ConnectError::Url)?,
            options,
            memory: parking_lot::Mutex::default(),
            lacks_indexes: AtomicBool::new(false),
            has_old_log: AtomicBool::new(false),
            down: AtomicBool::new(false),
            searches: ReadPermits::default(),
            receipts: super::receipts::Questions::default(),
            audits: ReadPermits::default(),
        };

        // First, because some indexes cannot be created in a wrongly sharded collection.
        sharding::check_sharding(&store.database).await?;
        Box::pin(upgrade::prepare_database(&store)).await?;
        Ok(Self(Arc::new(store)))
    }
}
