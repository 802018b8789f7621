//! Publishes the steps of notifications, and finds out whether a tenant wants any. `entrypoint` handles the steps.

use std::{collections::HashMap, sync::Arc, time::Duration};

use jiff::Timestamp;
use messaging::{
    Bus, Message, PublishError, Route,
    topology::{Delay, NOTIFICATIONS},
};
use parking_lot::Mutex;
use task_model::{TenantName, event::NotificationStep};
use task_records::Records;
use tokio::time::{Instant, timeout};

/// Time until every service knows a new receiver.
pub const RECEIVER_CACHE_TIME: Duration = Duration::from_secs(1);
/// Longest wait for object storage. Facts are acknowledged only afterwards.
const READ_TIMEOUT: Duration = Duration::from_secs(2);

/// Publishes a step, and waits for the confirm.
pub async fn publish_step(
    bus: &dyn Bus,
    step: &NotificationStep,
    delay: Option<Delay>,
) -> Result<(), PublishError> {
    let route = delay.map_or(Route::Queue(&NOTIFICATIONS), |delay| {
        Route::Delayed(delay, &NOTIFICATIONS)
    });
    let id = step.message_id();
    // Alerts measure the age of messages, to which a failing receiver must not add.
    let due = Timestamp::now() + delay.map(Delay::duration).unwrap_or_default();
    bus.publish(
        &route,
        Message::event("notification.step", id.clone(), id, due, step),
    )
    .await
}

/// Knows which tenants have receivers, so that the others cause no messages.
pub struct SubscribedTenants {
    records: Records,
    /// Each entry is locked while it is read.
    answers: Mutex<HashMap<TenantName, Arc<tokio::sync::Mutex<Option<Answer>>>>>,
}

#[derive(Clone, Copy)]
struct Answer {
    asked: Instant,
    has_receivers: bool,
}

impl SubscribedTenants {
    /// Creates an empty cache.
    pub fn new(records: &Records) -> Self {
        Self {
            records: records.clone(),
            answers: Mutex::default(),
        }
    }

    /// Returns true if the tenant has a receiver. While object storage does not answer, the last answer holds.
    ///
    /// # Errors
    /// If there is no earlier answer.
    pub async fn contains(&self, tenant: &TenantName) -> Result<bool, blobs::Error> {
        let entry = self
            .answers
            .lock()
            .entry(tenant.clone())
            .or_default()
            .clone();
        let late = |_| blobs::Error::Unavailable("no list of receivers in time".to_owned());

        let called = Instant::now();
        let mut answer = timeout(2 * READ_TIMEOUT, entry.lock())
            .await
            .map_err(late)?;
        if let Some(known) = answer.filter(|known| known.asked + RECEIVER_CACHE_TIME > called) {
            return Ok(known.has_receivers);
        }

        let asked = Instant::now();
        let read = timeout(
            READ_TIMEOUT,
            self.records.receivers().has_receivers(Some(tenant)),
        )
        .await
        .map_err(late)
        .flatten();
        let has_receivers =
            read.or_else(|error| answer.map(|known| known.has_receivers).ok_or(error))?;
        *answer = Some(Answer {
            asked,
            has_receivers,
        });
        Ok(has_receivers)
    }
}
