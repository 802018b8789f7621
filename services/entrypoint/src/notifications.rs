//! Sends events to tenants' receivers, in steps that each are a message of one queue.
//!
//! `task_events` finds the events that follow from a fact. Each event becomes one message per receiver, so receivers do
//! not wait for each other. `sender` posts it to a host that `hosts` allows, in a form of `formats`. After a failure,
//! the message returns with a growing delay.

mod formats;
mod hosts;
pub mod receivers;
mod sender;
mod task_events;
#[cfg(test)]
mod tests;

use std::{sync::Arc, time::Duration};

use async_trait::async_trait;
use bootstrap::{Context, notifications::publish_step};
use jiff::{SignedDuration, Timestamp};
use messaging::{
    Delivery, Handler, HandlerError,
    topology::{Delay, NOTIFICATIONS},
};
use task_model::{
    TaskKey,
    api::DeliveryAttempt,
    event::{Event, NotificationStep},
};
use tokio_util::sync::CancellationToken;

pub use self::{hosts::HostPattern, sender::Sender};

/// Time for which a receiver is tried again.
const DELIVERY_TIME: SignedDuration = SignedDuration::from_hours(24);
/// Age from which an event may arrive after later ones, so that its line says when it happened.
const LATE_TIME: SignedDuration = SignedDuration::from_secs(10);
/// A receiver gets events up to this time before its creation, because clocks differ.
const CLOCK_TOLERANCE: SignedDuration = SignedDuration::from_mins(1);
/// Pause after a server has not answered at the start.
const START_PAUSE: Duration = Duration::from_secs(1);

/// Handles notifications until `shutdown`. An installation without allowed hosts and receivers gets no queue for them.
pub async fn consume_steps(context: &Context, hosts: &[HostPattern], shutdown: CancellationToken) {
    let prepared = shutdown.run_until_cancelled(async {
        loop {
            match prepare_queue(context, hosts).await {
                Ok(is_needed) => return is_needed,
                Err(error) => tracing::debug!(%error, "notifications not started; trying again"),
            }
            tokio::time::sleep(START_PAUSE).await;
        }
    });

    if prepared.await == Some(true) {
        let notifier = Notifier {
            context: context.clone(),
            sender: Sender::new(&context.records, hosts),
            task_turns: Default::default(),
        };
        context
            .bus
            .consume(&NOTIFICATIONS, Arc::new(notifier), shutdown)
            .await;
    }
}

/// Declares the queue of notifications if it is needed. Returns false otherwise.
async fn prepare_queue(context: &Context, hosts: &[HostPattern]) -> anyhow::Result<bool> {
    let is_needed = !hosts.is_empty() || context.records.receivers().has_receivers(None).await?;
    if is_needed {
        context.bus.declare_queues(&NOTIFICATIONS, 1).await?;
    }
    Ok(is_needed)
}

struct Notifier {
    context: Context,
    sender: Sender,
    /// Each task uses one of these locks, so that concurrent facts do not announce the same change twice.
    task_turns: [tokio::sync::Mutex<()>; 32],
}

#[async_trait]
impl Handler for Notifier {
    async fn handle(&self, delivery: Delivery) -> Result<(), HandlerError> {
        match delivery.message.decode_data().map_err(HandlerError::fail)? {
            NotificationStep::Inspect {
                tenant,
                task,
                revision,
                fact,
            } => {
                self.announce_fact(&TaskKey { tenant, id: task }, revision, &fact)
                    .await
            }
            NotificationStep::WatchFollower {
                tenant,
                task,
                checked,
            } => {
                self.watch_follower(TaskKey { tenant, id: task }, checked)
                    .await
            }
            NotificationStep::Distribute { event } => self.distribute_event(&event).await,
            NotificationStep::Deliver {
                event,
                receiver,
                failures,
                since,
            } => self.deliver_event(event, receiver, failures, since).await,
        }
    }

    async fn is_healthy(&self) -> bool {
        self.context.records.check_ready().await.is_ok()
    }
}

impl Notifier {
    /// Publishes one message for each receiver that wants the event.
    async fn distribute_event(&self, event: &Event) -> Result<(), HandlerError> {
        for receiver in self
            .context
            .records
            .receivers()
            .list_receivers(&event.tenant)
            .await?
        {
            let is_wanted = receiver.events.is_empty()
                || receiver
                    .events
                    .iter()
                    .any(|kind| kind == event.kind.as_str());
            if is_wanted && receiver.created <= event.time + CLOCK_TOLERANCE {
                let since = Timestamp::now();
                let step = NotificationStep::Deliver {
                    event: event.clone(),
                    receiver: receiver.id,
                    failures: 0,
                    since,
                };
                publish_step(&*self.context.bus, &step, None).await?;
            }
        }
        Ok(())
    }

    async fn deliver_event(
        &self,
        event: Event,
        id: String,
        failures: u32,
        since: Timestamp,
    ) -> Result<(), HandlerError> {
        let records = &self.context.records;
        let Some(receiver) = records
            .receivers()
            .read_receiver(&event.tenant, &id)
            .await?
        else {
            return Ok(());
        };

        let age = Timestamp::now().duration_since(since);
        let is_late = failures > 0 || Timestamp::now().duration_since(event.time) > LATE_TIME;
        let (last, delay, failures) =
            match self.sender.post_event(&receiver, &event, is_late).await? {
                Some(DeliveryAttempt { problem: None, .. }) => return Ok(()),
                Some(DeliveryAttempt { gone: true, .. }) => {
                    metrics::counter!("entrypoint_notifications_total", "outcome" => "dropped")
                        .increment(1);
                    return Ok(());
                }
                Some(failed) => (Some(failed), choose_delay(failures), failures + 1),
                None if age < DELIVERY_TIME => (None, choose_busy_delay(age), failures),
                None => (
                    records
                        .receivers()
                        .read_last_attempt(&event.tenant, &id)
                        .await?,
                    choose_busy_delay(age),
                    failures,
                ),
            };

        if age >= DELIVERY_TIME
            && let Some(problem) = last.and_then(|last| last.problem)
        {
            metrics::counter!("entrypoint_notifications_total", "outcome" => "dropped")
                .increment(1);
            tracing::warn!(tenant = %event.tenant, receiver = id, event.id, problem, "event dropped after a day");
            return Ok(());
        }

        let step = NotificationStep::Deliver {
            event,
            receiver: id,
            failures,
            since,
        };
        Ok(publish_step(&*self.context.bus, &step, Some(delay)).await?)
    }
}

/// Returns the pause of an event whose receiver is busy or paused. It grows with the age of the event, so that the
/// backlog of a silent receiver costs little.
fn choose_busy_delay(age: SignedDuration) -> Delay {
    match age.as_secs() {
        ..15 => Delay::S1,
        15..120 => Delay::S5,
        120..600 => Delay::S15,
        _ => Delay::M1,
    }
}

/// Returns the pause after a failure, by the number of earlier ones.
fn choose_delay(failures: u32) -> Delay {
    match failures {
        0 => Delay::S1,
        1 => Delay::S5,
        2..4 => Delay::S15,
        4..9 => Delay::M1,
        9..15 => Delay::M10,
        _ => Delay::H1,
    }
}
