//! Counts the primes of one piece after the other.

use anyhow::{Context, Result};
use futures::StreamExt;
use lapin::{options::*, types::FieldTable};
use object_store::ObjectStoreExt;
use tokio::signal::unix::{SignalKind, signal};

use crate::task::Task;

pub async fn run(task: &Task) -> Result<()> {
    let mut terminate = signal(SignalKind::terminate())?;
    task.channel
        .basic_qos(1, BasicQosOptions::default())
        .await?;
    let options = BasicConsumeOptions::default();
    let arguments = FieldTable::default();
    let mut pieces = task
        .channel
        .basic_consume("work".into(), "".into(), options, arguments)
        .await?;

    while let Some(message) =
        tokio::select! { biased; _ = terminate.recv() => None, next = pieces.next() => next }
    {
        let message = message.context("the connection is lost")?;
        let start: usize = std::str::from_utf8(&message.data)?.parse()?;
        let numbers = start.max(2)..task.limit.min(start + task.step);
        let primes = numbers
            .filter(|n| (2..).take_while(|d| d * d <= *n).all(|d| n % d != 0))
            .count();

        task.storage
            .put(
                &task.run.clone().join(start.to_string()),
                primes.to_string().into(),
            )
            .await?;
        message.ack(BasicAckOptions::default()).await?;
    }

    Ok(())
}
