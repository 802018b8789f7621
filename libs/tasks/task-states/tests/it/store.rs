//! Stores of each kind.

use std::sync::Arc;

use embedded::Database;
use task_states::{StateStore, embedded::EmbeddedStateStore, redis::RedisStateStore};
use tempfile::TempDir;
use testkit::RedisCluster;

pub enum Kind {
    Embedded,
    Redis,
}

pub struct Store {
    pub states: Arc<dyn StateStore>,
    _folder: TempDir,
}

impl Store {
    /// Opens a store. Returns `None`, with a message, if the server is not installed. Tests share one Redis Cluster and
    /// use separate tenants.
    pub async fn open(kind: Kind) -> Option<Self> {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let states: Arc<dyn StateStore> = match kind {
            Kind::Embedded => {
                let database = Database::open(folder.path()).expect("the database opens");
                Arc::new(
                    EmbeddedStateStore::open(database)
                        .await
                        .expect("the tables are made"),
                )
            }
            Kind::Redis => {
                let cluster = RedisCluster::shared().await?;
                Arc::new(
                    RedisStateStore::connect(&cluster.url())
                        .await
                        .expect("the cluster answers"),
                )
            }
        };
        Some(Self {
            states,
            _folder: folder,
        })
    }
}
