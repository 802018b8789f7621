//! Records the ballots that arrive in the queues.

use std::{
    collections::{BTreeMap, HashMap},
    time::Duration,
};

use async_trait::async_trait;
use contests::{Batch, FieldValue, batch::BatchHeader};
use messaging::{Delivery, Handler, HandlerError};
use parking_lot::Mutex;

/// Time within which accepted ballots arrive, even on a busy machine.
const ARRIVAL_TIMEOUT: Duration = Duration::from_secs(90);

/// A ballot that arrived through a queue.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ReceivedBallot {
    pub batch: String,
    pub tenant: String,
    pub voter: Option<String>,
    pub values: Vec<String>,
}

/// Everything that arrived: ballots by id, and headers by batch.
#[derive(Default)]
pub struct ReceivedBallots {
    pub ballots: Mutex<HashMap<String, Vec<ReceivedBallot>>>,
    pub headers: Mutex<BTreeMap<String, BatchHeader>>,
}

#[async_trait]
impl Handler for ReceivedBallots {
    async fn handle(&self, delivery: Delivery) -> Result<(), HandlerError> {
        let batch =
            Batch::decode(&delivery.message.body).map_err(|e| HandlerError::fail(e.to_string()))?;
        let id = batch.header.batch.to_string();
        assert_eq!(delivery.message.id, id);
        if self
            .headers
            .lock()
            .insert(id.clone(), batch.header.clone())
            .is_some()
        {
            return Ok(());
        }
        let text = |value: &FieldValue<'_>| match value {
            FieldValue::Missing => String::new(),
            FieldValue::Text(text) => text.to_string(),
            FieldValue::Integer(number) => number.to_string(),
        };
        for cast in &batch.ballots {
            let ballot = ReceivedBallot {
                batch: id.clone(),
                tenant: cast.tenant.to_owned(),
                voter: cast.voter.map(str::to_owned),
                values: batch.values(cast).iter().map(text).collect(),
            };
            self.ballots
                .lock()
                .entry(cast.id.to_string())
                .or_default()
                .push(ballot);
        }
        Ok(())
    }
}

impl ReceivedBallots {
    /// Waits for a ballot and checks that it arrived once.
    pub async fn expect_ballot(&self, id: &str) -> ReceivedBallot {
        self.expect_ballots(&[id.to_owned()]).await;
        self.ballots.lock()[id][0].clone()
    }

    /// Counts the ballots with this first value.
    pub fn count_name(&self, name: &str) -> usize {
        self.ballots
            .lock()
            .values()
            .filter(|copies| copies[0].values[0] == name)
            .count()
    }

    /// Waits until at least `minimum` ballots with this first value arrived.
    pub async fn wait_for_name(&self, name: &str, minimum: usize) {
        let arrived =
            testkit::until(
                "ballots of that name arrive",
                ARRIVAL_TIMEOUT,
                async || match self.count_name(name) {
                    found if found >= minimum => Ok(()),
                    found => Err(format!("{found} of {minimum}")),
                },
            );
        arrived.await.unwrap();
    }

    /// Waits for all ballots and checks that each arrived once.
    pub async fn expect_ballots(&self, ids: &[String]) {
        let arrived = testkit::until("all ballots arrive", ARRIVAL_TIMEOUT, async || {
            let ballots = self.ballots.lock();
            let missing = ids.iter().filter(|id| !ballots.contains_key(*id)).count();
            if missing == 0 {
                Ok(())
            } else {
                Err(format!("{missing} of {} are missing", ids.len()))
            }
        });
        arrived.await.unwrap();
        let ballots = self.ballots.lock();
        for id in ids {
            assert_eq!(
                ballots[id].len(),
                1,
                "{id} arrived more than once: {:?}",
                ballots[id]
            );
        }
    }
}
