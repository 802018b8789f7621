//! Supervised connection: reconnects without end, with backoff, and tries the nodes in turn. Logs once when the
//! connection is lost, once when the broker refuses it, and once when it is restored.

use std::sync::Arc;
use std::time::Duration;

use amqp::HANDSHAKE_TIMEOUT;
use back_off::Backoff;
use futures::StreamExt;
use lapin::protocol::{AMQPErrorKind, AMQPHardError, AMQPSoftError};
use lapin::types::LongString;
use lapin::uri::AMQPScheme;
use lapin::{Connection, ConnectionProperties, ErrorKind, Event};
use tls::CertificateFiles;
use tokio::sync::{mpsc, watch};
use tokio::time::timeout;
use tokio_util::sync::{CancellationToken, DropGuard};

use super::broker::Broker;
use super::declare::{Declarer, Purpose, Safeguards};
use super::{Config, ConnectError, probe};

#[cfg(test)]
mod tests;

/// Pauses before reconnecting: short at first, because a fail-over takes milliseconds, then up to 5 s, because a node
/// takes seconds to restart.
pub(super) const RECONNECT_BACKOFF: Backoff =
    Backoff::new(Duration::from_millis(200), Duration::from_secs(5)).with_full_jitter();
/// Time limit for declaring some twenty quorum queues on a broker that has just started.
pub(super) const DECLARE_TIMEOUT: Duration = Duration::from_secs(30);
/// Pause before a probe without a result is repeated. Each attempt logs a warning.
const PROBE_PAUSE: Duration = Duration::from_secs(15);
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);
/// Seconds between heartbeats. A connection ends after two such intervals without data.
const HEARTBEAT_SECONDS: u16 = 5;

#[derive(Clone)]
enum ConnectionState {
    Starting,
    Up(Arc<Connection>),
    Down(Arc<str>),
    Refused(Arc<ConnectError>),
}

impl ConnectionState {
    fn failure_reason(&self) -> String {
        match self {
            Self::Down(why) => why.to_string(),
            Self::Refused(error) => error.to_string(),
            Self::Starting => "not connected yet".to_owned(),
            Self::Up(_) => "the connection was just lost".to_owned(),
        }
    }
}

/// Report that a connection turned out to be unusable.
struct BrokenConnection {
    connection: Arc<Connection>,
    why: String,
}

/// Connection that is restored when lost. Dropping it stops the supervisor.
pub(crate) struct SupervisedConnection {
    state: watch::Receiver<ConnectionState>,
    broken: mpsc::Sender<BrokenConnection>,
    _stop: DropGuard,
}

impl SupervisedConnection {
    pub(crate) fn start(role: &'static str, broker: &Arc<Broker>) -> Self {
        let (state, watched) = watch::channel(ConnectionState::Starting);
        let (broken, reports) = mpsc::channel(1);
        let stop = CancellationToken::new();
        let broker = broker.clone();
        let mut supervisor = Supervisor {
            dialer: Dialer {
                role,
                broker,
                node: 0,
            },
            state,
            reports,
            safeguards: Safeguards::All,
            purpose: Purpose::Create,
            logged: LoggedOutage::None,
        };

        let stopped = stop.clone();
        // Stopped by `_stop` when the handle is dropped.
        tokio::spawn(async move {
            stopped.run_until_cancelled(supervisor.run()).await;
            supervisor.close().await;
        });

        Self {
            state: watched,
            broken,
            _stop: stop.drop_guard(),
        }
    }

    /// Waits for the connection, however long an outage lasts. Returns `None` if the supervisor has stopped.
    pub(crate) async fn wait_for_connection(&self) -> Option<Arc<Connection>> {
        let mut state = self.state.clone();
        let current = state
            .wait_for(|state| match state {
                ConnectionState::Up(connection) => connection.status().connected(),
                _ => false,
            })
            .await
            .ok()?;
        if let ConnectionState::Up(connection) = &*current {
            Some(connection.clone())
        } else {
            None
        }
    }

    /// Waits for the connection. Returns the reason if there is none within `max_wait`.
    pub(crate) async fn wait_until_up(
        &self,
        max_wait: Duration,
    ) -> Result<Arc<Connection>, String> {
        let connection = timeout(max_wait, self.wait_for_connection())
            .await
            .ok()
            .flatten();
        connection.ok_or_else(|| self.state.borrow().failure_reason())
    }

    /// Returns the error of the first attempt, if trying again would not help.
    pub(crate) async fn first_failure(&self) -> Option<ConnectError> {
        let mut state = self.state.clone();
        state
            .wait_for(|s| !matches!(s, ConnectionState::Starting))
            .await
            .ok()?;
        self.find_refusal()
    }

    /// Returns the error of the last attempt, if trying again would not help.
    pub(crate) fn find_refusal(&self) -> Option<ConnectError> {
        match &*self.state.borrow() {
            ConnectionState::Refused(error) => Some(error.as_ref().clone()),
            _ => None,
        }
    }

    /// Reports a connection that turned out to be unusable.
    pub(crate) async fn report_broken(&self, connection: &Arc<Connection>, why: &str) {
        let still_up = matches!(&*self.state.borrow(), ConnectionState::Up(current) if Arc::ptr_eq(current, connection));
        if still_up {
            // Fails only if the supervisor has stopped.
            let broken = BrokenConnection {
                connection: connection.clone(),
                why: why.to_owned(),
            };
            let _ended = self.broken.send(broken).await;
        }
    }
}

/// What the log says about the current outage.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum LoggedOutage {
    None,
    Down,
    Refused,
}

struct Supervisor {
    dialer: Dialer,
    state: watch::Sender<ConnectionState>,
    reports: mpsc::Receiver<BrokenConnection>,
    /// Weakest safeguards of the queues, which the probe uses.
    safeguards: Safeguards,
    /// Reason for declaring the topology on the next connection.
    purpose: Purpose,
    logged: LoggedOutage,
}

impl Supervisor {
    async fn run(&mut self) {
        let mut backoff = RECONNECT_BACKOFF;
        loop {
            match self.connect().await {
                Ok(connection) => {
                    backoff.reset();
                    self.purpose = Purpose::Restore;
                    let (dialer, safeguards) = (self.dialer.clone(), self.safeguards);
                    let failure = tokio::select! {
                        why = self.offer(&connection) => ConnectionState::Down(why.into()),
                        refused = Box::pin(dialer.repeat_probe(safeguards)) => {
                            // The next connection is offered only after another probe.
                            self.purpose = Purpose::Create;
                            refused
                        }
                    };
                    self.record_failure(failure);
                    close(&connection).await;
                }
                Err(state) => self.record_failure(state),
            }

            self.dialer.node += 1;
            tokio::time::sleep(backoff.next_pause()).await;
        }
    }

    /// Closes the connection. A drop is not enough: after an interrupted subscribe, lapin 4.12 may keep the connection
    /// open, and the broker would continue to deliver.
    async fn close(&self) {
        let state = self.state.borrow().clone();
        if let ConnectionState::Up(connection) = state {
            close(&connection).await;
        }
    }

    async fn connect(&mut self) -> Result<Arc<Connection>, ConnectionState> {
        let connection = self.dialer.open_connection().await?;
        let declaring = Box::pin(async {
            let mut declarer =
                Declarer::open(&connection, &self.dialer.broker, self.purpose).await?;
            declarer.declare_topology().await?;
            let weakest = declarer.weakest;
            declarer.close().await?;
            Ok(weakest)
        });
        let weakest = timeout(DECLARE_TIMEOUT, declaring)
            .await
            .map_err(|_| {
                let why = format!("the topology was not declared within {DECLARE_TIMEOUT:?}");
                ConnectionState::Down(why.into())
            })?
            .map_err(classify_error)?;

        if self.purpose == Purpose::Create {
            self.safeguards = weakest;
            if let Err(refused) = Box::pin(self.dialer.probe_broker(weakest)).await {
                close(&connection).await;
                return Err(refused);
            }
        }
        Ok(Arc::new(connection))
    }

    /// Offers the connection to callers until it ends, and returns the reason for the end.
    async fn offer(&mut self, connection: &Arc<Connection>) -> String {
        let mut events = Box::pin(connection.events_listener());
        if std::mem::replace(&mut self.logged, LoggedOutage::None) != LoggedOutage::None {
            tracing::info!(
                connection.role = self.dialer.role,
                "connected to the broker again"
            );
        }
        self.state
            .send_replace(ConnectionState::Up(connection.clone()));

        // Reveals errors that came before the listener.
        let mut check = tokio::time::interval(Duration::from_secs(1));
        loop {
            tokio::select! {
                Some(event) = events.next() => {
                    if let Event::Error(error) = event && !connection.status().connected() {
                        return error.to_string();
                    }
                }
                Some(broken) = self.reports.recv() => if Arc::ptr_eq(&broken.connection, connection) {
                    return broken.why;
                },
                _ = check.tick() => if !connection.status().connected() {
                    return "the connection was lost".to_owned();
                }
            }
        }
    }

    fn record_failure(&mut self, state: ConnectionState) {
        let why = state.failure_reason();
        let outage = if matches!(state, ConnectionState::Refused(_)) {
            LoggedOutage::Refused
        } else {
            LoggedOutage::Down
        };

        match &state {
            _ if outage <= self.logged => {}
            ConnectionState::Refused(error) if matches!(**error, ConnectError::Access(_)) => {
                tracing::error!(
                    connection.role = self.dialer.role,
                    why,
                    "the broker refused the login; trying again"
                );
            }
            _ => tracing::warn!(
                connection.role = self.dialer.role,
                why,
                "no connection to the broker; trying again"
            ),
        }

        self.logged = self.logged.max(outage);
        self.state.send_replace(state);
    }
}

/// Opens connections to one node.
#[derive(Clone)]
struct Dialer {
    role: &'static str,
    broker: Arc<Broker>,
    node: usize,
}

impl Dialer {
    /// Fails if the broker drops messages. A probe without a result stops nothing, because a broker that blocks
    /// publishers recovers only when its queues are consumed.
    async fn probe_broker(&self, safeguards: Safeguards) -> Result<(), ConnectionState> {
        let mut has_passed = self.broker.has_passed_probe.lock().await;
        if *has_passed {
            return Ok(());
        }

        let connection = self.open_connection().await?;
        let loss = probe::find_loss(&connection, &self.broker.names, safeguards).await;
        close(&connection).await;

        match loss {
            Ok(None) => *has_passed = true,
            Ok(Some(loss)) => {
                return Err(ConnectionState::Refused(ConnectError::Drops(loss).into()));
            }
            Err(error) => {
                tracing::warn!(%error, "could not test whether the broker drops messages")
            }
        }
        Ok(())
    }

    async fn open_connection(&self) -> Result<Connection, ConnectionState> {
        let urls = &self.broker.config.urls;
        let url = &urls[self.node % urls.len()];
        let lost = |why: String| ConnectionState::Down(why.into());
        let properties =
            ConnectionProperties::default().with_connection_name(self.connection_name());
        let mut uri = amqp::parse_url(url).map_err(lost)?;
        uri.query.heartbeat.get_or_insert(HEARTBEAT_SECONDS);
        let certificates = amqp::read_certificates(url).map_err(lost)?;

        let connecting = amqp::connect(uri, certificates, properties);
        timeout(HANDSHAKE_TIMEOUT, connecting)
            .await
            .map_err(|_| lost(format!("no handshake within {HANDSHAKE_TIMEOUT:?}")))?
            .map_err(classify_error)
    }

    fn connection_name(&self) -> LongString {
        format!("{} {}", self.broker.config.name, self.role).into()
    }

    /// Repeats a probe that has had no result. Returns only if the broker turns out to drop messages.
    async fn repeat_probe(&self, safeguards: Safeguards) -> ConnectionState {
        while !*self.broker.has_passed_probe.lock().await {
            tokio::time::sleep(PROBE_PAUSE).await;
            if let Err(refused @ ConnectionState::Refused(_)) = self.probe_broker(safeguards).await
            {
                return refused;
            }
        }
        std::future::pending().await
    }
}

async fn close(connection: &Connection) {
    let _slow = timeout(
        CLOSE_TIMEOUT,
        connection.close(200, "closed by marea".into()),
    )
    .await;
}

/// Explains why a declaration failed. If the broker has an exchange or queue of the same name with other properties,
/// also says what to do.
pub(super) fn explain_declare_error(error: lapin::Error) -> String {
    classify_error(error).failure_reason()
}

/// Distinguishes errors that trying again may resolve.
fn classify_error(error: lapin::Error) -> ConnectionState {
    let ErrorKind::ProtocolError(protocol) = error.kind() else {
        return ConnectionState::Down(error.to_string().into());
    };
    let words = protocol.get_message().to_string();
    match protocol.kind() {
        AMQPErrorKind::Soft(AMQPSoftError::PRECONDITIONFAILED) => {
            ConnectionState::Refused(ConnectError::Mismatch(words).into())
        }
        AMQPErrorKind::Soft(AMQPSoftError::ACCESSREFUSED)
        | AMQPErrorKind::Hard(AMQPHardError::NOTALLOWED) => {
            ConnectionState::Refused(ConnectError::Access(words).into())
        }
        _ => ConnectionState::Down(words.into()),
    }
}

/// Checks the URLs and their certificates at start, because an invalid URL never becomes valid.
pub(crate) fn check_urls(config: &Config) -> Result<(), ConnectError> {
    if config.urls.is_empty() {
        return Err(ConnectError::Url("none is given".to_owned()));
    }
    for url in &config.urls {
        let scheme = amqp::parse_url(url).map_err(ConnectError::Url)?.scheme;
        if matches!(scheme, AMQPScheme::AMQP) && !amqp::find_certificate_files(url).is_empty() {
            tracing::warn!(server = "RabbitMQ", "{}", CertificateFiles::UNUSED);
        }
        amqp::read_certificates(url).map_err(ConnectError::Url)?;
    }
    Ok(())
}
