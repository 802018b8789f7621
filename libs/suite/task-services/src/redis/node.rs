//! One server of the Redis for tasks.

use std::{sync::Arc, time::Duration};

use ::redis::{Cmd, FromRedisValue, Value, from_redis_value};
use redis_client::{Address, CommandError, Connector, Node};

use super::failed;
use crate::Error;

/// Time limit for an answer. Deleting keys takes the longest: milliseconds per thousand.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);

/// Server with a connection of its own.
pub(super) struct ClusterNode {
    pub address: Address,
    pub is_master: bool,
    connection: Node,
}

impl ClusterNode {
    /// Connects with the first command.
    pub fn new(address: Address, is_master: bool, connector: Arc<dyn Connector>) -> Self {
        let connection = Node::new(address.clone(), connector, ANSWER_TIMEOUT);
        Self {
            address,
            is_master,
            connection,
        }
    }

    /// Runs a command on this server.
    pub async fn run<T: FromRedisValue>(&self, command: &Cmd) -> Result<T, Error> {
        from_redis_value(self.send(command, false).await.map_err(failed)?).map_err(failed)
    }

    /// Runs a command. If another server holds the key, the error names it. `asking` is required for a server that is
    /// still importing the key.
    pub async fn send(&self, command: &Cmd, asking: bool) -> Result<Value, CommandError> {
        self.connection.send(command, asking).await
    }
}
