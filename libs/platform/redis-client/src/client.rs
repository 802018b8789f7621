//! Sends each command to the server that holds the key, in a cluster or on a single server.
//!
//! A command that was not run is sent again: the slot has moved (`MOVED`) or is moving (`ASK`, `TRYAGAIN`), or the
//! master is unreachable or has become a replica (`READONLY`). A command that was written but not answered is not
//! repeated, because the server may have run the command. The caller decides.

use std::{
    collections::BTreeMap,
    io,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU64, Ordering},
    },
    time::Duration,
};

use back_off::Backoff;
use futures::{StreamExt, stream::FuturesUnordered};
use parking_lot::{Mutex, RwLock};
use redis::{Cmd, FromRedisValue, ServerErrorKind};
use tokio::time::{Instant, sleep, timeout};

use crate::{
    connector::{Connector, DirectConnector},
    endpoint::{Address, Endpoint},
    error::{CommandError, TimedFailure},
    node::Node,
    slot_map::{SlotMap, SlotRange, parse_slots, slot_of},
};

/// Time limit for an answer. Scripts take microseconds, and callers should not wait for a fail-over.
const ANSWER_TIMEOUT: Duration = Duration::from_millis(2_500);
/// Time limit for repeating a command that was not run. Moving a slot takes milliseconds to seconds. An operation has 5
/// s, so it can repeat two commands for this long.
const RETRY_TIMEOUT: Duration = Duration::from_secs(2);
/// Pauses between attempts. The first redirect is followed immediately.
const RETRY_BACKOFF: Backoff = Backoff::new(Duration::from_millis(2), Duration::from_millis(100));
/// Time limit for reading the slot map from any of several servers.
const SLOT_MAP_TIMEOUT: Duration = Duration::from_secs(1);

/// Destination of the next attempt.
enum Destination {
    Master,
    Importer(Arc<Node>),
}

/// Client of a Redis server or cluster. Opens connections on demand.
pub struct Client {
    /// Servers in the URL.
    seeds: Vec<Address>,
    connector: Arc<dyn Connector>,
    clustered: AtomicBool,
    /// Number of events that may have changed the slot map.
    invalidations: AtomicU64,
    /// Value of `invalidations` at the last update of the slot map. If lower than `invalidations`, the map must be read
    /// again.
    handled_invalidations: AtomicU64,
    slot_map: RwLock<SlotMap>,
    nodes: Mutex<BTreeMap<Address, Arc<Node>>>,
    /// Locked while the slot map is read. Contains the last failure.
    last_failure: tokio::sync::Mutex<Option<TimedFailure>>,
}

impl Client {
    /// Creates a client without a connection.
    pub fn new(endpoint: Endpoint) -> io::Result<Self> {
        let connector = DirectConnector::with_certificates(
            endpoint.login,
            endpoint.tls,
            endpoint.certificates,
        )?;
        let connector: Arc<dyn Connector> = Arc::new(connector);
        let first = Arc::new(Node::new(
            endpoint.servers[0].clone(),
            connector.clone(),
            ANSWER_TIMEOUT,
        ));

        Ok(Self {
            seeds: endpoint.servers,
            connector,
            clustered: AtomicBool::new(endpoint.clustered),
            invalidations: AtomicU64::new(1),
            handled_invalidations: AtomicU64::new(0),
            slot_map: RwLock::new(SlotMap::for_single_server(&first)),
            nodes: Mutex::new(BTreeMap::from([(first.address.clone(), first)])),
            last_failure: tokio::sync::Mutex::default(),
        })
    }

    /// Runs a command on the server that holds `key`.
    pub async fn run<T: FromRedisValue>(
        &self,
        key: &str,
        command: &Cmd,
    ) -> Result<T, CommandError> {
        let slot = slot_of(key);
        let began = Instant::now();
        let mut destination = Destination::Master;
        let mut pause = Duration::ZERO;
        let mut backoff = RETRY_BACKOFF;

        loop {
            let (node, asking) = match destination {
                Destination::Master => (self.find_master(slot).await?, false),
                Destination::Importer(node) => (node, true),
            };
            let error = match node.send(command, asking).await {
                Ok(value) => return convert_value(&node, value),
                Err(error) => error,
            };

            destination = match self.choose_destination(slot, &error) {
                Some(destination) if began.elapsed() + pause < RETRY_TIMEOUT => destination,
                _ => return Err(error),
            };
            sleep(pause).await;
            pause = backoff.next_pause();
        }
    }

    /// Runs a command on a specific server.
    pub async fn run_on<T: FromRedisValue>(
        &self,
        server: &Server,
        command: &Cmd,
    ) -> Result<T, CommandError> {
        convert_value(&server.0, server.0.send(command, false).await?)
    }

    /// Reads the slot map again and returns all masters, ordered by address.
    pub async fn list_masters(&self) -> Result<Vec<Server>, CommandError> {
        self.invalidate_slot_map();
        self.update_slot_map().await?;
        Ok(self
            .slot_map
            .read()
            .masters()
            .into_values()
            .map(Server)
            .collect())
    }

    /// Returns the next destination of a failed command, or `None` if the server may have run the command or would
    /// refuse it again.
    fn choose_destination(&self, slot: u16, error: &CommandError) -> Option<Destination> {
        let redirected = || {
            error
                .redirect_address()
                .map(|address| self.find_or_add_node(&address))
        };

        match (error, error.refusal()) {
            (_, Some(ServerErrorKind::Moved)) => {
                self.clustered.store(true, Ordering::Relaxed);
                self.slot_map.write().move_slot(slot, redirected()?);
                Some(Destination::Master)
            }
            (_, Some(ServerErrorKind::Ask)) => Some(Destination::Importer(redirected()?)),
            // Only some of the command's keys have moved.
            (_, Some(ServerErrorKind::TryAgain)) => Some(Destination::Master),
            (CommandError::Unreachable { .. }, _)
            | (_, Some(ServerErrorKind::ClusterDown | ServerErrorKind::ReadOnly)) => {
                self.invalidate_slot_map();
                Some(Destination::Master)
            }
            (CommandError::Unanswered { .. }, _) => {
                self.invalidate_slot_map();
                None
            }
            _ => None,
        }
    }

    async fn find_master(&self, slot: u16) -> Result<Arc<Node>, CommandError> {
        // If no server answers, tries the last known master.
        let updated = self.update_slot_map().await;
        let master = self.slot_map.read().master(slot);
        master.ok_or_else(|| updated.err().unwrap_or(CommandError::Unassigned(slot)))
    }

    fn invalidate_slot_map(&self) {
        self.invalidations.fetch_add(1, Ordering::Relaxed);
    }

    /// Reads a cluster's slot map again if it may be outdated.
    async fn update_slot_map(&self) -> Result<(), CommandError> {
        let is_outdated = || {
            self.handled_invalidations.load(Ordering::Relaxed)
                < self.invalidations.load(Ordering::Relaxed)
        };
        if !self.clustered.load(Ordering::Relaxed) || !is_outdated() {
            return Ok(());
        }

        let began = Instant::now();
        let mut last_failure = self.last_failure.lock().await;
        if !is_outdated() {
            return Ok(());
        }
        // Callers that waited during a failed read do not repeat the read, because in an outage each attempt takes
        // seconds.
        if let Some(last) = &*last_failure
            && last.at > began
        {
            return Err(last.error.clone());
        }

        let invalidations = self.invalidations.load(Ordering::Relaxed);
        let known: Vec<Address> = self.nodes.lock().keys().cloned().collect();
        let mut read = self.read_slots(known).await;
        if read.is_err() {
            read = self.read_slots(self.seeds.clone()).await;
        }
        let ranges =
            read.inspect_err(|error| *last_failure = Some(TimedFailure::now(error.clone())))?;

        let slot_map = SlotMap::new(&ranges, |address| self.find_or_add_node(address));
        // Closes connections to servers without slots.
        *self.nodes.lock() = slot_map.masters();
        *self.slot_map.write() = slot_map;
        self.handled_invalidations
            .store(invalidations, Ordering::Relaxed);
        Ok(())
    }

    /// Asks all servers for the slot map and returns the first answer.
    async fn read_slots(&self, servers: Vec<Address>) -> Result<Vec<SlotRange>, CommandError> {
        let mut command = redis::cmd("CLUSTER");
        command.arg("SLOTS");
        let mut failure = CommandError::Unreachable {
            address: servers[0].clone(),
            reason: format!("no answer within {} s", SLOT_MAP_TIMEOUT.as_secs()),
        };

        let mut answers: FuturesUnordered<_> = servers
            .into_iter()
            .map(|address: Address| {
                let node = self.find_or_add_node(&address);
                let command = &command;
                async move {
                    let answer = node.send(command, false).await?;
                    parse_slots(&answer, &address).ok_or_else(|| CommandError::Unreachable {
                        address: address.clone(),
                        reason: "it has no slots yet".into(),
                    })
                }
            })
            .collect();

        let first = async {
            while let Some(answer) = answers.next().await {
                match answer {
                    Ok(ranges) => return Some(ranges),
                    // A server's refusal explains more than a time-out.
                    Err(error) if !matches!(failure, CommandError::Refused { .. }) => {
                        failure = error
                    }
                    Err(_) => {}
                }
            }
            None
        };
        timeout(SLOT_MAP_TIMEOUT, first)
            .await
            .ok()
            .flatten()
            .ok_or(failure)
    }

    fn find_or_add_node(&self, address: &Address) -> Arc<Node> {
        let mut nodes = self.nodes.lock();
        nodes
            .entry(address.clone())
            .or_insert_with(|| {
                Arc::new(Node::new(
                    address.clone(),
                    self.connector.clone(),
                    ANSWER_TIMEOUT,
                ))
            })
            .clone()
    }
}

/// Master of some slots. Displayed as its address.
pub struct Server(Arc<Node>);

impl std::fmt::Display for Server {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.0.address.fmt(f)
    }
}

fn convert_value<T: FromRedisValue>(node: &Node, value: redis::Value) -> Result<T, CommandError> {
    redis::from_redis_value(value).map_err(|error| CommandError::Refused {
        address: node.address.clone(),
        error: error.into(),
    })
}
