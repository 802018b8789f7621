//! The two queues of a computation: chunks to handle, and finished chunks.

use anyhow::{Context, Result, ensure};
use lapin::{
    BasicProperties, Channel, Confirmation, Connection, ConnectionProperties, Consumer,
    options::{
        BasicConsumeOptions, BasicPublishOptions, BasicQosOptions, ConfirmSelectOptions,
        QueueDeclareOptions,
    },
    types::{AMQPValue, FieldTable},
};

use crate::Settings;

/// Maximum number of unacknowledged chunks per worker: the current one and the next one.
const PREFETCH: u16 = 2;
/// Delivery mode of messages that survive a restart of the broker (AMQP 0-9-1).
const PERSISTENT: u8 = 2;

/// Channel in confirm mode, with both queues.
pub struct Queues {
    _connection: Connection,
    channel: Channel,
    prefix: String,
}

impl Queues {
    /// Connects, and declares both queues as quorum queues: `work` and `done`, or `swj.<run>.work` and
    /// `swj.<run>.done`.
    pub async fn connect(settings: &Settings) -> Result<Self> {
        let encrypted = settings.amqp_url.to_ascii_lowercase().starts_with("amqps:");
        ensure!(
            cfg!(feature = "tls") || !encrypted,
            "amqps:// requires a build with the feature `tls`"
        );

        // The name of the pod. By this name, an autoscaler finds the pods that hold a chunk.
        let name = std::env::var("HOSTNAME").unwrap_or_else(|_| "swj".to_owned());
        let properties = ConnectionProperties::default().with_connection_name(name.into());
        let connection = Connection::connect(&settings.amqp_url, properties)
            .await
            .context("no broker")?;

        let channel = connection.create_channel().await?;
        channel
            .confirm_select(ConfirmSelectOptions::default())
            .await?;
        channel
            .basic_qos(PREFETCH, BasicQosOptions::default())
            .await?;

        let prefix = settings
            .run()
            .map_or_else(String::new, |run| format!("swj.{run}."));
        let queues = Self {
            _connection: connection,
            channel,
            prefix,
        };

        for queue in ["work", "done"] {
            let mut arguments = FieldTable::default();
            arguments.insert(
                "x-queue-type".into(),
                AMQPValue::LongString("quorum".into()),
            );
            let name = queues.name(queue).into();
            queues
                .channel
                .queue_declare(name, QueueDeclareOptions::durable(), arguments)
                .await?;
        }

        Ok(queues)
    }

    /// Publishes the number of a chunk and waits for the confirm.
    pub async fn publish(&self, queue: &str, chunk: u32) -> Result<()> {
        let properties = BasicProperties::default().with_delivery_mode(PERSISTENT);
        let options = BasicPublishOptions {
            mandatory: true,
            ..BasicPublishOptions::default()
        };
        let name = self.name(queue).into();
        let body = chunk.to_string();
        let sent = self
            .channel
            .basic_publish("".into(), name, options, body.as_bytes(), properties)
            .await?;
        ensure!(
            matches!(sent.await?, Confirmation::Ack(None)),
            "the broker did not take chunk {chunk}"
        );
        Ok(())
    }

    /// Subscribes to a queue.
    pub async fn consume(&self, queue: &str) -> Result<Consumer> {
        let options = BasicConsumeOptions::default();
        Ok(self
            .channel
            .basic_consume(
                self.name(queue).into(),
                "".into(),
                options,
                FieldTable::default(),
            )
            .await?)
    }

    fn name(&self, queue: &str) -> String {
        format!("{}{queue}", self.prefix)
    }
}
