//! Connects to the servers of the task.

use std::{env, time::Duration};

use anyhow::{Context, Result};
use lapin::{
    Channel, Connection, ConnectionProperties, options::QueueDeclareOptions, types::FieldTable,
};
use object_store::{ObjectStore, path::Path};

/// Connection attempts, for about a minute: network policies may refuse the first connections of a new pod.
const MAX_CONNECTION_ATTEMPTS: u32 = 30;
/// Pause between two connection attempts.
const CONNECTION_PAUSE: Duration = Duration::from_secs(2);

/// Servers and settings of the task.
pub struct Task {
    pub channel: Channel,
    pub storage: Box<dyn ObjectStore>,
    /// Folder of the task in the storage.
    pub folder: Path,
    /// Folder of the results of this run.
    pub run: Path,
    pub limit: usize,
    pub step: usize,
    _connection: Connection,
}

impl Task {
    pub async fn connect() -> Result<Self> {
        let read =
            |name: &str| env::var(name).with_context(|| format!("the variable {name} is missing"));

        let properties =
            ConnectionProperties::default().with_connection_name(read("HOSTNAME")?.into());
        let connection = connect_with_retries(&read("AMQP_URL")?, properties).await?;
        let channel = connection.create_channel().await?;
        channel
            .queue_declare(
                "work".into(),
                QueueDeclareOptions::durable(),
                FieldTable::default(),
            )
            .await?;

        // The storage may have no TLS inside the cluster.
        let options = env::vars().chain([("AWS_ALLOW_HTTP".to_owned(), "true".to_owned())]);
        let (storage, folder) =
            object_store::parse_url_opts(&read("STORAGE_URL")?.parse()?, options)?;

        Ok(Self {
            channel,
            storage,
            run: folder.clone().join(read("MAREA_RUN")?),
            folder,
            limit: read("LIMIT")?.parse()?,
            step: read("STEP")?.parse()?,
            _connection: connection,
        })
    }
}

/// Connects to RabbitMQ, and retries if that fails.
async fn connect_with_retries(
    url: &str,
    properties: ConnectionProperties,
) -> lapin::Result<Connection> {
    for _ in 1..MAX_CONNECTION_ATTEMPTS {
        match Connection::connect(url, properties.clone()).await {
            Ok(connection) => return Ok(connection),
            Err(error) => eprintln!("cannot connect to RabbitMQ, retrying: {error}"),
        }
        tokio::time::sleep(CONNECTION_PAUSE).await;
    }
    Connection::connect(url, properties).await
}
