//! A sharded cluster: one config server, two shards and a router.

use mongodb::bson::doc;

use super::node::{CONFIG_SET, Node};
use crate::{Folder, free_port, programs};

/// Replica sets of the shards.
const SHARD_SETS: [&str; 2] = ["shard-0", "shard-1"];
/// Arguments of the config server. Without the parameters, changing a shard key takes at least five minutes.
const CONFIG_ARGUMENTS: [&str; 5] = [
    "--configsvr",
    "--setParameter",
    "reshardingMinimumOperationDurationMillis=0",
    "--setParameter",
    "reshardingDelayBeforeRemainingOperationTimeQueryMillis=0",
];

/// A sharded cluster of MongoDB. Config server and shards are replica sets with one member each.
#[derive(Debug)]
pub struct ShardedMongo {
    // Drop order: the router before its servers.
    router: Node,
    _servers: Vec<Node>,
    _folder: Folder,
}

impl ShardedMongo {
    /// Starts a cluster for one test. Returns `None`, and reports a skipped test, if MongoDB is not installed.
    ///
    /// # Panics
    /// If the cluster does not start.
    pub async fn start() -> Option<Self> {
        let [mongod, mongos] = programs::find_programs(["mongod", "mongos"])?;
        let folder = Folder::for_server("mongo-shards");

        let start = |set, arguments: &[&str]| {
            Node::start_mongod(&mongod, free_port(), folder.path(), set, arguments)
        };
        let config = start(CONFIG_SET, &CONFIG_ARGUMENTS);
        let shards = SHARD_SETS.map(|set| start(set, &["--shardsvr"]));
        config.form_own_set(CONFIG_SET).await;

        let configdb = format!("{CONFIG_SET}/{}", config.address());
        let router = Node::start(
            &mongos,
            free_port(),
            folder.path(),
            &["--configdb", &configdb],
        );

        for (set, shard) in SHARD_SETS.iter().zip(&shards) {
            shard.form_own_set(set).await;
            router
                .run_until_done(doc! { "addShard": format!("{set}/{}", shard.address()) })
                .await;
        }

        Some(Self {
            router,
            _servers: shards.into_iter().chain([config]).collect(),
            _folder: folder,
        })
    }

    /// Returns the URL of a database at the router.
    pub fn url(&self, database: &str) -> String {
        format!("mongodb://{}/{database}", self.router.address())
    }
}
