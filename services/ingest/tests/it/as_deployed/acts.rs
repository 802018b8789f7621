//! Ordinary acts of an operator, as faults.

use messaging::topology::{BALLOTS_EXCHANGE, Delay, VOTES, delay_queue_name};
use rand::{RngExt as _, seq::IndexedRandom as _};
use testkit::{BrokerOperator, Mongo, until};

use super::{
    faults::{FaultSource, MAX_PAUSE_MILLIS},
    platform::{Log, QueueNumbers},
    verdict::SETTLE_TIMEOUT,
};

/// The default vhost, in paths of the management API.
pub const VHOST: &str = "%2F";

/// Possible acts.
#[derive(Debug, Clone, Copy)]
pub enum Act {
    LimitLength,
    FillRedis,
    DeleteQueue,
    DeleteBinding,
    Purge,
    ExpireMessages,
    EmptyLog,
    RestoreLog,
}

impl<'a> FaultSource<'a> {
    /// Does an act, and takes back what Marea cannot repair itself.
    pub async fn operate(&mut self, act: Act) {
        let broker = self.platform.rabbit.operate(VHOST);
        let queue = VOTES.member_name(self.random.random_range(0..QueueNumbers::default().votes));
        // An act fails if its queue or binding is not back yet.
        let done = match act {
            Act::LimitLength => self.set_limit(&broker, "max-length", &[1, 10]).await,
            Act::ExpireMessages => {
                self.set_limit(&broker, "message-ttl", &[1, 100, 1_000])
                    .await
            }
            Act::DeleteQueue => {
                until("a queue to delete", SETTLE_TIMEOUT, || {
                    broker.delete_queue(&queue)
                })
                .await
            }
            Act::DeleteBinding => {
                until("a binding to delete", SETTLE_TIMEOUT, || {
                    broker.delete_bindings(BALLOTS_EXCHANGE, &queue)
                })
                .await
            }
            Act::Purge => {
                let delays = Delay::SHORT.map(|delay| delay_queue_name(delay, VOTES.name));
                let queues = [&queue, delays.choose(&mut self.random).expect("some")];
                let purge = async || {
                    futures::future::try_join_all(queues.map(|queue| broker.purge_queue(queue)))
                        .await
                };
                until("queues to purge", SETTLE_TIMEOUT, purge)
                    .await
                    .map(drop)
            }
            Act::FillRedis => self.fill_redis().await,
            Act::EmptyLog => {
                self.mongo().drop_database("marea").await;
                Ok(())
            }
            Act::RestoreLog => {
                self.restore_log().await;
                Ok(())
            }
        };
        done.unwrap_or_else(|error| panic!("{act:?}: {error}"));
    }

    async fn set_limit(
        &mut self,
        broker: &BrokerOperator,
        name: &str,
        values: &[u64],
    ) -> Result<(), String> {
        broker
            .set_limit(name, *values.choose(&mut self.random).expect("some"))
            .await?;
        self.sleep_between(1_000, MAX_PAUSE_MILLIS).await;
        // As the runbook says. If the limit of a full queue is only removed, RabbitMQ 3.10 holds its delayed messages.
        broker.set_limit(name, 1_000_000).await?;
        broker.clear_limit().await
    }

    async fn fill_redis(&mut self) -> Result<(), String> {
        let redis = &self.platform.redis;
        let limit_memory = async |bytes| {
            for node in 0..redis.urls().len() {
                let words = ["CONFIG", "SET", "maxmemory", bytes];
                until("a limit of memory", SETTLE_TIMEOUT, || {
                    redis.ask(node, &words)
                })
                .await?;
            }
            Ok(())
        };
        let filled: Result<(), String> = limit_memory("1").await;
        self.sleep_between(1_000, MAX_PAUSE_MILLIS).await;
        filled.and(limit_memory("0").await)
    }

    /// Restores the files from after the last such act, or from a moment ago.
    async fn restore_log(&mut self) {
        let mongo = self.mongo();
        let older = self
            .snapshot
            .take()
            .unwrap_or_else(|| mongo.take_snapshot());
        self.sleep_between(1_000, MAX_PAUSE_MILLIS).await;
        mongo.restore_snapshot(&older).await;
        self.snapshot = self.random.random_bool(0.5).then(|| mongo.take_snapshot());
    }

    fn mongo(&self) -> &'a Mongo {
        let Log::Mongo(mongo) = &self.platform.log else {
            panic!("these acts need MongoDB")
        };
        mongo
    }
}
