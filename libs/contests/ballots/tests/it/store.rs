//! Stores for the contract tests.

use std::sync::Arc;

use ballots::{BallotStore, embedded::EmbeddedBallots, mongo::MongoBallots};
use embedded::Database;
use tempfile::TempDir;
use testkit::Mongo;

pub enum Kind {
    Embedded,
    Mongo,
}

pub struct Store {
    pub log: Arc<dyn BallotStore>,
    _folder: TempDir,
}

impl Store {
    /// Opens an empty store. Returns `None`, with a message, if the server is not installed.
    pub async fn open(kind: Kind, name: &str) -> Option<Self> {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let log: Arc<dyn BallotStore> = match kind {
            Kind::Embedded => {
                let database = Database::open(folder.path()).expect("the database opens");
                Arc::new(
                    EmbeddedBallots::open(database)
                        .await
                        .expect("the tables are created"),
                )
            }
            Kind::Mongo => {
                let server = Mongo::shared().await?;
                // Database names in MongoDB have at most 63 bytes.
                let name = format!(
                    "{}-{}",
                    &name[..name.len().min(40)],
                    uuid::Uuid::now_v7().simple().to_string().split_off(20)
                );
                Arc::new(
                    MongoBallots::connect(&server.url(&name))
                        .await
                        .expect("the server answers"),
                )
            }
        };
        Some(Self {
            log,
            _folder: folder,
        })
    }
}
