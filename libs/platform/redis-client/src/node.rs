//! Connection to a Redis server, shared by all callers. The connection is opened on demand, and replaced when it
//! breaks, or when the server does not answer or has become a replica. A command is written at most once.

use std::{
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use redis::{
    AsyncConnectionConfig, Cmd, Pipeline, RedisConnectionInfo, RedisError, RedisResult,
    ServerErrorKind, Value, aio::MultiplexedConnection,
};
use tokio::{
    sync::Mutex,
    task::JoinHandle,
    time::{Instant, timeout},
};

use crate::{
    connector::{Connector, Socket},
    endpoint::{Address, Login},
    error::{CommandError, TimedFailure},
};

#[cfg(test)]
mod tests;

/// Time limit for connecting and logging in. Enough for a server in the same region.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// Time after a failed attempt to connect during which all commands fail with the same error.
const CONNECT_PAUSE: Duration = Duration::from_millis(100);

/// Server with its connection.
pub struct Node {
    pub(crate) address: Address,
    connector: Arc<dyn Connector>,
    answer_timeout: Duration,
    state: Mutex<NodeState>,
}

#[derive(Default)]
struct NodeState {
    connection: Option<Arc<Connection>>,
    last_failure: Option<TimedFailure>,
}

struct Connection {
    requests: MultiplexedConnection,
    /// Tokio task that exchanges data with the socket. Stops with the connection.
    driver: JoinHandle<()>,
    answers: AtomicU64,
    opened_at: Instant,
}

impl Drop for Connection {
    fn drop(&mut self) {
        self.driver.abort();
    }
}

impl Node {
    /// Creates the server without connecting to it. `answer_timeout` limits the time for each command.
    pub fn new(address: Address, connector: Arc<dyn Connector>, answer_timeout: Duration) -> Self {
        Self {
            address,
            connector,
            answer_timeout,
            state: Mutex::default(),
        }
    }

    /// Sends a command. `asking` precedes it with `ASKING`, for a server that is still importing the slot.
    pub async fn send(&self, command: &Cmd, asking: bool) -> Result<Value, CommandError> {
        let connection = self.connect().await?;
        let before = connection.answers.load(Ordering::Relaxed);

        match timeout(
            self.answer_timeout,
            exchange(&connection.requests, command, asking),
        )
        .await
        {
            Ok(Ok(value)) => {
                connection.answers.fetch_add(1, Ordering::Relaxed);
                let answer = value.extract_error().map_err(|error| self.refused(error));
                let is_replica = answer
                    .as_ref()
                    .is_err_and(|error| error.refusal() == Some(ServerErrorKind::ReadOnly));
                // After a fail-over, a new connection to the same address reaches the new master. The minimum age
                // limits the rate of connections while the address still leads to a replica.
                if is_replica && connection.opened_at.elapsed() >= CONNECT_PAUSE {
                    self.retire(&connection).await;
                }
                answer
            }
            Ok(Err(error)) => {
                // The connection broke, although its task may not have ended yet.
                self.disconnect(&connection).await;
                Err(self.unanswered(error.to_string()))
            }
            Err(_) => {
                // Other callers have had answers meanwhile, so only this command is slow: keep the connection.
                if connection.answers.load(Ordering::Relaxed) == before {
                    self.disconnect(&connection).await;
                }
                Err(self.unanswered(format!(
                    "no answer within {} s",
                    self.answer_timeout.as_secs_f32()
                )))
            }
        }
    }

    async fn connect(&self) -> Result<Arc<Connection>, CommandError> {
        let mut state = self.state.lock().await;
        if let Some(open) = state
            .connection
            .as_ref()
            .filter(|connection| !connection.driver.is_finished())
        {
            return Ok(open.clone());
        }

        state.connection = None;
        if let Some(last) = &state.last_failure
            && last.at.elapsed() < CONNECT_PAUSE
        {
            return Err(last.error.clone());
        }

        let opened = match timeout(CONNECT_TIMEOUT, self.open_connection()).await {
            Ok(opened) => opened,
            Err(_) => Err(self.unreachable(format!(
                "no connection within {} s",
                CONNECT_TIMEOUT.as_secs()
            ))),
        };
        match opened {
            Ok(connection) => Ok(state.connection.insert(Arc::new(connection)).clone()),
            Err(error) => {
                state.last_failure = Some(TimedFailure::now(error.clone()));
                Err(error)
            }
        }
    }

    async fn open_connection(&self) -> Result<Connection, CommandError> {
        let socket = self.connector.open_socket(&self.address).await;
        let socket = socket.map_err(|error| self.unreachable(error.to_string()))?;
        let connection = start_connection(socket)
            .await
            .map_err(|error| self.unreachable(error.to_string()))?;

        let login = self
            .connector
            .read_login()
            .await
            .map_err(|reason| CommandError::NoLogin {
                address: self.address.clone(),
                reason,
            })?;
        for command in login_commands(&login) {
            let answer = exchange(&connection.requests, &command, false).await;
            let answer = answer.map_err(|error| self.unreachable(error.to_string()))?;
            answer
                .extract_error()
                .map_err(|error| self.refused(error))?;
        }
        Ok(connection)
    }

    /// Sends no further commands on a connection. It closes when the commands that were sent have their answers.
    async fn retire(&self, connection: &Arc<Connection>) {
        let mut state = self.state.lock().await;
        if state
            .connection
            .as_ref()
            .is_some_and(|open| Arc::ptr_eq(open, connection))
        {
            state.connection = None;
        }
    }

    /// Closes a connection.
    async fn disconnect(&self, broken: &Arc<Connection>) {
        self.retire(broken).await;
        // Other callers that wait for an answer fail immediately.
        broken.driver.abort();
    }

    fn unreachable(&self, reason: String) -> CommandError {
        CommandError::Unreachable {
            address: self.address.clone(),
            reason,
        }
    }

    fn unanswered(&self, reason: String) -> CommandError {
        CommandError::Unanswered {
            address: self.address.clone(),
            reason,
        }
    }

    fn refused(&self, error: RedisError) -> CommandError {
        CommandError::Refused {
            address: self.address.clone(),
            error,
        }
    }
}

async fn start_connection(socket: Box<dyn Socket>) -> RedisResult<Connection> {
    // The caller logs in, because the `redis` crate would replace the server's error message.
    let info = RedisConnectionInfo::default().set_skip_set_lib_name();
    let config = AsyncConnectionConfig::new().set_response_timeout(None);
    let (requests, driver) = MultiplexedConnection::new_with_config(&info, socket, config).await?;
    Ok(Connection {
        requests,
        driver: tokio::spawn(driver),
        answers: AtomicU64::new(0),
        opened_at: Instant::now(),
    })
}

/// Returns the first commands of a connection.
fn login_commands(login: &Login) -> Vec<Cmd> {
    let mut commands = Vec::new();
    if let Some(password) = &login.password {
        let mut auth = redis::cmd("AUTH");
        auth.arg(login.username.as_ref()).arg(password);
        commands.push(auth);
    }
    if let Some(database) = login.database
        && database != 0
    {
        let mut select = redis::cmd("SELECT");
        select.arg(database);
        commands.push(select);
    }
    commands
}

/// Writes a command once and reads the answer, which may be a server error.
async fn exchange(
    requests: &MultiplexedConnection,
    command: &Cmd,
    asking: bool,
) -> RedisResult<Value> {
    let mut requests = requests.clone();
    if !asking {
        return requests.send_packed_command(command).await;
    }
    // `ASKING` applies to the next command on the connection, so both must be sent together.
    let mut both = Pipeline::with_capacity(2);
    both.cmd("ASKING").add_command(command.clone());
    let answers = requests.send_packed_commands(&both, 0, 2).await?;
    Ok(answers.into_iter().next_back().unwrap_or(Value::Nil))
}
