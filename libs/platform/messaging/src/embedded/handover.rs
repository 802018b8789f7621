//! Moves the messages of an earlier process from the embedded database to another bus.

use ::embedded::Database;
use futures::stream::{self, StreamExt as _, TryStreamExt as _};

use super::store::{self, MovableMessage};
use crate::topology::{MAX_UNCONFIRMED_MESSAGES, NOTIFICATIONS, ballot_groups};
use crate::{BrokerError, Bus, PublishError, Route};

/// Error that interrupted a move. The messages that are not moved yet are still in the database.
#[derive(Debug, thiserror::Error)]
pub enum MoveError {
    /// The database failed.
    #[error(transparent)]
    Database(#[from] ::embedded::Error),
    /// The other bus could not declare a queue.
    #[error(transparent)]
    Broker(#[from] BrokerError),
    /// The other bus did not confirm a message.
    #[error(transparent)]
    Publish(#[from] PublishError),
}

/// Moves all messages and dead letters to `bus`, and returns their number. Delayed messages become due immediately, and
/// dead letters get the current time. Messages for queues that this process does not know stay in the database.
///
/// Each message is deleted once `bus` has confirmed it. So a crash may duplicate messages, but loses none.
pub async fn move_messages(database: &Database, bus: &dyn Bus) -> Result<usize, MoveError> {
    database.create_tables(store::SCHEMA).await?;
    let messages = database.scan(store::list_movable).await?;
    let count = messages.len();

    for group in ballot_groups().chain([&NOTIFICATIONS]) {
        if messages
            .iter()
            .any(|message| matches!(message.route, Route::Queue(queue) if queue == group))
        {
            bus.declare_queues(group, 1).await?;
        }
    }

    let moves = messages
        .into_iter()
        .map(|message| move_message(database, bus, message));
    stream::iter(moves)
        .buffer_unordered(MAX_UNCONFIRMED_MESSAGES)
        .try_collect::<()>()
        .await?;
    Ok(count)
}

async fn move_message(
    database: &Database,
    bus: &dyn Bus,
    message: MovableMessage,
) -> Result<(), MoveError> {
    let MovableMessage {
        seq,
        route,
        message,
    } = message;
    bus.publish(&route, message).await?;
    Ok(database
        .write_statement(move |tx| store::delete_moved(tx, seq, &route))
        .await?)
}
