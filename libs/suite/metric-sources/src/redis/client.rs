//! Runs reading commands on the server that holds their key.
//!
//! Each server of a cluster redirects a command to the right one, so the client needs no map of the slots. With a map,
//! a tenant's server could make this service connect to thousands of addresses.

use std::{collections::HashMap, sync::Arc, time::Duration};

use parking_lot::Mutex;
use redis::{Cmd, ServerErrorKind, Value};
use redis_client::{Address, CommandError, Connector, Node};
use scaling::MissingReason;
use url::{Host, Url};

use super::connector::SourceConnector;
use crate::{SourceError, SourceSettings, credentials::CredentialError};

/// Maximum number of redirects of a command. One is normal, and more occur while a cluster moves keys.
const MAX_REDIRECTS: usize = 4;
const DEFAULT_PORT: u16 = 6379;

/// Client of one server or one cluster.
pub(super) struct RedisClient {
    /// Servers in the URL; at least one.
    seeds: Vec<Address>,
    connector: Arc<dyn Connector>,
    /// Time limit for the answer of one server.
    server_timeout: Duration,
    nodes: Mutex<HashMap<Address, Arc<Node>>>,
    /// Server that answered last, by key.
    routes: Mutex<HashMap<String, Address>>,
}

impl RedisClient {
    /// Creates the client without connecting it.
    pub(super) fn new(settings: SourceSettings) -> Result<Self, SourceError> {
        let url = settings.url("url")?;
        // If one server is silent, another one can still answer in time.
        let server_timeout = settings.timeout() / 2;
        let connector = SourceConnector::new(settings, &url, server_timeout)?;
        Ok(Self::with_connector(
            parse_seeds(&url)?,
            Arc::new(connector),
            server_timeout,
        ))
    }

    /// Creates the client of these servers.
    pub(super) fn with_connector(
        seeds: Vec<Address>,
        connector: Arc<dyn Connector>,
        server_timeout: Duration,
    ) -> Self {
        Self {
            seeds,
            connector,
            server_timeout,
            nodes: Mutex::default(),
            routes: Mutex::default(),
        }
    }

    /// Runs a command that only reads `key`, so that it may be repeated.
    pub(super) async fn run(&self, key: &str, command: &Cmd) -> Result<Value, SourceError> {
        let mut failure = SourceError::setting("url", "names no server");
        for start in self.take_route(key) {
            match self.follow_redirects(start, command).await {
                Ok((address, value)) => {
                    self.routes.lock().insert(key.to_owned(), address);
                    return Ok(value);
                }
                Err(error) if may_succeed_elsewhere(&error) => failure = error.into(),
                Err(error) => return Err(error.into()),
            }
        }
        Err(failure)
    }

    /// Returns the servers to ask about a key, in this order. Forgets the one that answered last, so that it is not
    /// asked first again if it fails.
    fn take_route(&self, key: &str) -> Vec<Address> {
        let known = self.routes.lock().remove(key);
        let others = self
            .seeds
            .iter()
            .filter(|seed| Some(*seed) != known.as_ref());
        // The known server may have lost only its connection, so it gets a second attempt at the end.
        known.iter().chain(others).chain(&known).cloned().collect()
    }

    /// Returns the answer with the server that gave it.
    async fn follow_redirects(
        &self,
        start: Address,
        command: &Cmd,
    ) -> Result<(Address, Value), CommandError> {
        let mut address = start;
        let mut asking = false;
        let mut redirects = 0;

        loop {
            let error = match self.find_node(&address).send(command, asking).await {
                Ok(value) => return Ok((address, value)),
                Err(error) => error,
            };

            if redirects >= MAX_REDIRECTS {
                return Err(error);
            }
            let Some(next) = error.redirect_address() else {
                return Err(error);
            };

            (address, asking) = (next, error.refusal() == Some(ServerErrorKind::Ask));
            redirects += 1;
        }
    }

    fn find_node(&self, address: &Address) -> Arc<Node> {
        let mut nodes = self.nodes.lock();
        nodes
            .entry(address.clone())
            .or_insert_with(|| {
                Arc::new(Node::new(
                    address.clone(),
                    self.connector.clone(),
                    self.server_timeout,
                ))
            })
            .clone()
    }
}

/// Returns true if another server, or a new connection to the same one, may have the answer.
fn may_succeed_elsewhere(error: &CommandError) -> bool {
    use ServerErrorKind::{BusyLoading, ClusterDown, MasterDown};
    matches!(
        error,
        CommandError::Unreachable { .. } | CommandError::Unanswered { .. }
    ) || matches!(
        error.refusal(),
        Some(BusyLoading | ClusterDown | MasterDown)
    )
}

impl From<CommandError> for SourceError {
    fn from(error: CommandError) -> Self {
        let is_redirect = error.redirect_address().is_some();
        match error {
            // The commands only read, so a lost answer is like a lost connection.
            CommandError::Unreachable { address, reason }
            | CommandError::Unanswered { address, reason } => Self::Unreachable {
                address: address.to_string(),
                reason,
            },
            CommandError::NoLogin { reason, .. } => CredentialError {
                key: "password".to_owned(),
                reason,
            }
            .into(),
            // The client follows all redirects but the last one.
            CommandError::Refused { address, .. } if is_redirect => {
                Self::refused(&address.to_string(), "the cluster redirects without end")
            }
            // `XINFO` refuses a stream that does not exist, unlike the commands for lists and numbers.
            CommandError::Refused { error, .. } if error.detail() == Some("no such key") => {
                Self::Missing(MissingReason::Empty)
            }
            CommandError::Refused { address, error } => {
                Self::refused(&address.to_string(), &error.to_string())
            }
            CommandError::Unassigned(_) => Self::UnexpectedAnswer(error.to_string()),
        }
    }
}

/// Returns the servers that a URL names.
pub(super) fn parse_seeds(url: &Url) -> Result<Vec<Address>, SourceError> {
    let host = match url.host() {
        Some(Host::Ipv6(address)) => address.to_string(),
        Some(host) => host.to_string(),
        None => return Err(SourceError::setting("url", "has no host")),
    };
    let mut seeds = vec![Address {
        host,
        port: url.port().unwrap_or(DEFAULT_PORT),
    }];
    for (_, node) in url.query_pairs().filter(|(key, _)| key == "node") {
        let seed = Address::parse(&node);
        seeds.push(
            seed.ok_or_else(|| {
                SourceError::setting("url", format!("node={node} is not host:port"))
            })?,
        );
    }
    Ok(seeds)
}
