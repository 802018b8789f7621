//! Queues one message per piece: the first number of its range.

use anyhow::{Result, ensure};
use lapin::{BasicProperties, options::*};

use crate::task::Task;

pub async fn run(task: &Task) -> Result<()> {
    // A splitter that was interrupted starts again from the beginning.
    task.channel
        .queue_purge("work".into(), QueuePurgeOptions::default())
        .await?;

    task.channel
        .confirm_select(ConfirmSelectOptions::default())
        .await?;
    for start in (0..task.limit).step_by(task.step) {
        let body = start.to_string();
        let options = BasicPublishOptions::default();
        let persistent = BasicProperties::default().with_delivery_mode(2);
        let sent = task
            .channel
            .basic_publish(
                "".into(),
                "work".into(),
                options,
                body.as_bytes(),
                persistent,
            )
            .await?;
        ensure!(
            sent.await?.is_ack(),
            "the broker has not stored the message {start}"
        );
    }

    Ok(())
}
