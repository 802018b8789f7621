//! Subscriptions to all queues of a group.

use std::collections::HashSet;
use std::pin::pin;
use std::sync::atomic::{AtomicBool, Ordering};

use futures::stream::FuturesUnordered;
use futures::{StreamExt, stream};
use lapin::Connection;

use super::{ConsumerSession, SessionEnd};
use crate::BrokerError;
use crate::rabbitmq::groups;
use crate::rabbitmq::register::Freshness;

impl ConsumerSession<'_> {
    /// Subscribes to all queues of a group, including queues added later.
    pub(super) async fn consume_group(&self, connection: &Connection) -> SessionEnd {
        let mut subscriptions = FuturesUnordered::new();
        let mut subscribed = HashSet::new();
        let was_lost = AtomicBool::new(false);

        let searches = stream::unfold(true, async |is_first| {
            let freshness = if is_first {
                Freshness::Proven
            } else {
                self.bus.ballots.register.wait_for_round().await
            };
            Some((
                self.count_queues(connection, freshness, &was_lost).await,
                false,
            ))
        });
        let mut searches = pin!(searches);

        let mut end = loop {
            tokio::select! {
                biased;
                Some((index, end)) = subscriptions.next() => match end {
                    // Only this queue was lost, perhaps because an operator removed it. So the queue is searched again.
                    SessionEnd::ChannelClosed(why) if connection.status().connected() && !self.end_all.is_cancelled() => {
                        tracing::warn!(queue = self.queue.member_name(index), why, "subscription to a queue of a group lost; looking for the queue");
                        subscribed.remove(&index);
                        was_lost.store(true, Ordering::Relaxed);
                    }
                    end => break end,
                },
                () = self.shutdown.cancelled(), if subscriptions.is_empty() => break SessionEnd::Shutdown,
                () = self.end_all.cancelled(), if subscriptions.is_empty() => break SessionEnd::ConnectionUnusable("the subscription to a queue of the group was lost".to_owned()),
                Some(found) = searches.next() => match found {
                    Ok(count) => for index in 0..count {
                        if subscribed.insert(index) {
                            let name = self.queue.member_name(index);
                            subscriptions.push(async move { (index, self.consume_queue(connection, &name).await) });
                        }
                    },
                    Err(error) => break SessionEnd::ConnectionUnusable(error.to_string()),
                },
            }
        };

        self.end_all.cancel();
        while let Some((_, other)) = subscriptions.next().await {
            if matches!(other, SessionEnd::ConnectionUnusable(_)) {
                end = other;
            }
        }
        end
    }

    async fn count_queues(
        &self,
        connection: &Connection,
        freshness: Freshness,
        was_lost: &AtomicBool,
    ) -> Result<usize, BrokerError> {
        // Called only because it removes deleted queues from the register.
        if was_lost.swap(false, Ordering::Relaxed) {
            groups::list_depths(self.bus, connection, self.queue).await?;
        }
        let count =
            groups::count_or_declare_queues(self.bus, connection, self.queue, freshness).await?;
        self.bus.kept_groups.add(self.queue, None);
        Ok(count)
    }
}
