//! Lifetime of a channel: publishes, confirms, returned messages and nacks.
//!
//! lapin attaches a returned message to whichever confirm completes next. So returned messages are matched by target
//! and id, and confirms that complete together are all searched for returned messages before any caller gets an
//! answer. This is early enough, because the broker returns a message no later than it confirms the message.
//!
//! If a channel first publishes to a quorum queue while that queue elects its leader, the channel may send to the dead
//! node for ever and nack everything (seen with RabbitMQ 3.10.8). So a channel that only nacks is replaced.

use std::collections::HashMap;
use std::time::Duration;

use futures::stream::FuturesUnordered;
use futures::{FutureExt, StreamExt};
use lapin::options::{BasicPublishOptions, ConfirmSelectOptions};
use lapin::{BasicProperties, Channel, Confirmation, Connection, ErrorKind};
use tokio::sync::mpsc;
use tokio::time::Instant;

use super::super::channel::open_channel;
use super::super::{ANSWER_TIMEOUT, await_answer};
use super::{NACK_REASON, PublishRequest, Target};
use crate::PublishError;

/// Time without an awaited confirm after which the connection is abandoned. Another node may answer.
const MAX_TIME_WITHOUT_CONFIRM: Duration = Duration::from_secs(4);
/// Time of uninterrupted nacks after which a channel is replaced.
const MAX_NACKING: Duration = Duration::from_secs(1);

pub(super) enum ChannelEnd {
    /// The broker only sent nacks. A new channel on the same connection may work.
    Renew,
    Lost(String),
}

/// Identifies a returned message.
#[derive(Clone, PartialEq, Eq, Hash)]
struct ReturnedMessage {
    target: Target,
    id: String,
}

/// Result of a request, and the returned message that lapin attached to its confirm.
struct ConfirmedRequest {
    request: PublishRequest,
    result: Result<(), PublishError>,
    returned: Option<ReturnedMessage>,
}

async fn open_confirming_channel(connection: &Connection) -> lapin::Result<Channel> {
    let channel = open_channel(connection).await?;
    channel
        .confirm_select(ConfirmSelectOptions::default())
        .await?;
    Ok(channel)
}

/// Publishes until the channel is unusable. Callers that still wait get [`PublishError::Unknown`].
pub(super) async fn run(
    connection: &Connection,
    requests: &mut mpsc::Receiver<PublishRequest>,
    opened: impl FnOnce(),
) -> ChannelEnd {
    let channel = match await_answer(ANSWER_TIMEOUT, open_confirming_channel(connection)).await {
        Ok(channel) => channel,
        Err(error) => return ChannelEnd::Lost(error.to_string()),
    };
    opened();
    let end = serve_requests(&channel, connection, requests).await;
    if matches!(end, ChannelEnd::Renew) {
        let _lost = await_answer(ANSWER_TIMEOUT, channel.close(200, "renewed".into())).await;
    }
    end
}

async fn serve_requests(
    channel: &Channel,
    connection: &Connection,
    requests: &mut mpsc::Receiver<PublishRequest>,
) -> ChannelEnd {
    let mut in_transit = FuturesUnordered::new();
    let mut returns = ReturnedMessages::default();
    let mut nacks = NackedTargets::default();
    let mut last_confirm = Instant::now();
    let mut check = tokio::time::interval(Duration::from_millis(250));

    loop {
        // Wait for all open confirms before the channel is replaced.
        let renewing = nacks.exceed_limit();
        tokio::select! {
            Some(request) = requests.recv(), if !renewing => {
                if in_transit.is_empty() {
                    last_confirm = Instant::now();
                }
                in_transit.push(send(channel, request));
            }
            Some(first) = in_transit.next() => {
                let mut confirmed = vec![first];
                while let Some(Some(next)) = in_transit.next().now_or_never() {
                    confirmed.push(next);
                }
                last_confirm = Instant::now();
                nacks.record_results(&confirmed);
                returns.answer(confirmed);
            }
            _ = check.tick() => if connection.status().blocked() || in_transit.is_empty() {
                last_confirm = Instant::now();
            }
        }

        if !channel.status().connected() {
            return ChannelEnd::Lost("the connection was lost".to_owned());
        }
        if last_confirm.elapsed() > MAX_TIME_WITHOUT_CONFIRM {
            return ChannelEnd::Lost(format!("no confirm within {MAX_TIME_WITHOUT_CONFIRM:?}"));
        }
        if renewing && in_transit.is_empty() {
            return ChannelEnd::Renew;
        }
    }
}

async fn send(channel: &Channel, request: PublishRequest) -> ConfirmedRequest {
    let options = BasicPublishOptions {
        mandatory: true,
        immediate: false,
    };
    let exchange = request.target.exchange.as_str().into();
    let key = request.target.key.as_str().into();
    let properties = request.properties.clone();
    let sent = channel
        .basic_publish(exchange, key, options, &request.body, properties)
        .await;

    let confirm = match sent {
        Ok(confirm) => confirm.await,
        Err(error) => {
            return ConfirmedRequest {
                request,
                result: Err(unsent(&error)),
                returned: None,
            };
        }
    };

    let (result, returned) = match confirm {
        Ok(Confirmation::Ack(returned)) => (Ok(()), returned),
        Ok(Confirmation::Nack(returned)) => {
            (Err(PublishError::Refused(NACK_REASON.into())), returned)
        }
        Ok(Confirmation::NotRequested) | Err(_) => (Err(PublishError::Unknown), None),
    };
    let returned = returned.map(|message| {
        let target = Target {
            exchange: message.exchange.to_string(),
            key: message.routing_key.to_string(),
        };
        ReturnedMessage {
            target,
            id: message_id(&message.properties),
        }
    });

    ConfirmedRequest {
        request,
        result,
        returned,
    }
}

fn unsent(error: &lapin::Error) -> PublishError {
    match error.kind() {
        ErrorKind::InvalidChannelState(..)
        | ErrorKind::InvalidConnectionState(_)
        | ErrorKind::InvalidChannel(_) => PublishError::Unreachable(error.to_string()),
        _ => PublishError::Unknown,
    }
}

fn message_id(properties: &BasicProperties) -> String {
    properties
        .message_id()
        .as_ref()
        .map(ToString::to_string)
        .unwrap_or_default()
}

/// Counts returned messages whose own confirm has not come yet.
#[derive(Default)]
struct ReturnedMessages(HashMap<ReturnedMessage, usize>);

impl ReturnedMessages {
    /// Answers requests whose confirms completed together.
    fn answer(&mut self, confirmed: Vec<ConfirmedRequest>) {
        for returned in confirmed
            .iter()
            .filter_map(|confirmed| confirmed.returned.clone())
        {
            *self.0.entry(returned).or_default() += 1;
        }
        for ConfirmedRequest {
            request, result, ..
        } in confirmed
        {
            let refused = self.take(&request).then(|| request.target.explain_return());
            // The caller may have stopped waiting.
            let _gone = request
                .caller
                .send(refused.map_or(result, |why| Err(PublishError::Refused(why))));
        }
    }

    fn take(&mut self, request: &PublishRequest) -> bool {
        if self.0.is_empty() {
            return false;
        }
        let message = ReturnedMessage {
            target: request.target.clone(),
            id: message_id(&request.properties),
        };
        let Some(times) = self.0.get_mut(&message) else {
            return false;
        };
        *times -= 1;
        if *times == 0 {
            self.0.remove(&message);
        }
        true
    }
}

/// Start time of uninterrupted nacks, per target.
#[derive(Default)]
struct NackedTargets(HashMap<Target, Instant>);

impl NackedTargets {
    fn record_results(&mut self, confirmed: &[ConfirmedRequest]) {
        for ConfirmedRequest {
            request, result, ..
        } in confirmed
        {
            match result {
                Err(PublishError::Refused(_)) => {
                    self.0
                        .entry(request.target.clone())
                        .or_insert_with(Instant::now);
                }
                Ok(()) if !self.0.is_empty() => drop(self.0.remove(&request.target)),
                Ok(()) | Err(_) => {}
            }
        }
    }

    /// Returns true if a target has nacked for so long that the channel must be replaced.
    fn exceed_limit(&self) -> bool {
        self.0.values().any(|since| since.elapsed() > MAX_NACKING)
    }
}
