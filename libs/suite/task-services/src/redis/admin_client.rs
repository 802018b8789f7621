//! Connects to the Redis for tasks as its administrator.

use std::sync::Arc;

use ::redis::{Cmd, FromRedisValue, ServerErrorKind, cmd, from_redis_value};
use redis_client::{Address, Connector, DirectConnector, Endpoint, Login};

use super::{failed, node::ClusterNode, shards};
use crate::Error;

/// Maximum number of redirects of a command. One is normal, and more occur while a cluster moves keys.
const MAX_REDIRECTS: usize = 4;

/// Client with the login of an administrator.
pub(super) struct AdminClient {
    clustered: bool,
    tls: bool,
    seeds: Vec<Address>,
    connector: Arc<dyn Connector>,
}

impl AdminClient {
    /// Creates the client of a URL without connecting it. The error does not contain the URL.
    pub fn new(url: &str) -> Result<Self, String> {
        let Endpoint {
            clustered,
            tls,
            certificates,
            servers,
            login,
        } = Endpoint::parse(url)?;

        // The addresses that tasks get name no database, so their keys are in the first one.
        let login = Login {
            database: None,
            ..login
        };
        let connector = DirectConnector::with_certificates(login, tls, certificates)
            .map_err(|error| error.to_string())?;

        Ok(Self {
            clustered,
            tls,
            seeds: servers,
            connector: Arc::new(connector),
        })
    }

    /// Returns the nodes that the cluster does not regard as failed, replicas included.
    pub async fn list_nodes(&self) -> Result<Vec<ClusterNode>, Error> {
        if !self.clustered {
            return Ok(self
                .seeds
                .iter()
                .map(|address| self.connect(address.clone(), true))
                .collect());
        }
        let mut last = failed("the URL names no server");
        for seed in &self.seeds {
            match self.read_shards(seed).await {
                Ok(nodes) => return Ok(nodes),
                Err(error) => last = error,
            }
        }
        Err(last)
    }

    async fn read_shards(&self, seed: &Address) -> Result<Vec<ClusterNode>, Error> {
        let shards = self
            .connect(seed.clone(), true)
            .run(cmd("CLUSTER").arg("SHARDS"))
            .await?;
        let members = shards::parse_shards(shards, self.tls, &seed.host).map_err(failed)?;
        Ok(members
            .into_iter()
            .map(|member| self.connect(member.address, member.is_master))
            .collect())
    }

    /// Runs a command on the server that holds its key. Any of the nodes knows which one that is.
    pub async fn run_on_key<T: FromRedisValue>(
        &self,
        nodes: &[ClusterNode],
        command: &Cmd,
    ) -> Result<T, Error> {
        let first = nodes
            .first()
            .ok_or_else(|| failed("the cluster has no working server"))?;

        let mut answer = first.send(command, false).await;
        for _ in 0..MAX_REDIRECTS {
            let Some((address, error)) = answer
                .as_ref()
                .err()
                .and_then(|e| Some((e.redirect_address()?, e)))
            else {
                break;
            };
            let asking = error.refusal() == Some(ServerErrorKind::Ask);
            answer = self.connect(address, true).send(command, asking).await;
        }

        from_redis_value(answer.map_err(failed)?).map_err(failed)
    }

    fn connect(&self, address: Address, is_master: bool) -> ClusterNode {
        ClusterNode::new(address, is_master, self.connector.clone())
    }
}
