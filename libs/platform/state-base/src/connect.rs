//! Connects to Redis and refuses servers that may evict states.

use std::time::Duration;

use redis::cmd;
use redis_client::{Client, CommandError, Endpoint};

/// Time limit for reaching all servers of a cluster at start.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(15);

/// Error when connecting to Redis.
#[derive(Debug, thiserror::Error)]
pub enum ConnectError {
    /// Invalid URL. The message omits the URL, which may contain a password.
    #[error(
        "the Redis URL is not valid ({0}); expected redis-cluster://host:port?node=host:port or redis://host:port"
    )]
    Url(String),
    /// A server does not answer.
    #[error("{0}")]
    Unreachable(String),
    /// A server answers with an error, for example because of a wrong password.
    #[error("redis refused the connection: {0}")]
    Refused(String),
    /// Redis may evict states when its memory is full.
    #[error(
        "redis {node} has maxmemory-policy `{policy}` and may drop states; set it to `noeviction`"
    )]
    Evicts {
        /// Address of the server.
        node: String,
        /// Its eviction policy.
        policy: String,
    },
}

impl From<CommandError> for ConnectError {
    fn from(error: CommandError) -> Self {
        let text = error.to_string();
        if text.contains("cluster support disabled") {
            return Self::Refused(format!(
                "{text}; use redis:// for a server without cluster mode"
            ));
        }
        // Trying again helps if a server is still loading its data or joining its cluster.
        if error.is_refusal() {
            Self::Refused(text)
        } else {
            Self::Unreachable(text)
        }
    }
}

/// Returns a client once all masters answer and none says that it may evict data.
pub async fn open_client(url: &str) -> Result<Client, ConnectError> {
    let endpoint = Endpoint::parse(url).map_err(ConnectError::Url)?;
    let first = endpoint.servers[0].to_string();
    let client = Client::new(endpoint).map_err(|error| ConnectError::Url(error.to_string()))?;
    match tokio::time::timeout(CONNECT_TIMEOUT, check_eviction(&client)).await {
        Ok(checked) => checked.map(|()| client),
        Err(_) => Err(ConnectError::Unreachable(format!(
            "{first}: no answer within {} s",
            CONNECT_TIMEOUT.as_secs()
        ))),
    }
}

async fn check_eviction(client: &Client) -> Result<(), ConnectError> {
    for master in client.list_masters().await? {
        // `INFO` instead of `CONFIG GET`, which managed services disable.
        let info: String = client.run_on(&master, cmd("INFO").arg("memory")).await?;

        match info
            .lines()
            .find_map(|line| line.strip_prefix("maxmemory_policy:"))
        {
            Some("noeviction") => {}
            Some(policy) => {
                return Err(ConnectError::Evicts {
                    node: master.to_string(),
                    policy: policy.to_owned(),
                });
            }
            None => tracing::warn!(
                node = %master,
                "Redis hides its eviction policy, so Marea cannot check it; make sure that it is `noeviction`"
            ),
        }
    }
    Ok(())
}
