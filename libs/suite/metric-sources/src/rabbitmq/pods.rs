//! Messages that each pod holds.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::Value;

use crate::{PodValues, SourceError, answer::add_up_pods, http_source::HttpSource};

#[derive(Deserialize)]
struct Connection {
    name: String,
    #[serde(default)]
    client_properties: Value,
    /// For example `AMQP 0-9-1`.
    protocol: Option<String>,
}

impl Connection {
    /// Returns false for AMQP 1.0 and other protocols, whose messages the broker lists under no channel.
    fn has_channels(&self) -> bool {
        self.protocol
            .as_deref()
            .is_none_or(|protocol| protocol.contains("AMQP 0-"))
    }
}

#[derive(Deserialize)]
struct Channel {
    #[serde(default)]
    connection_details: Value,
    #[serde(default)]
    messages_unacknowledged: Value,
}

/// Adds up the unacknowledged messages of all channels of a pod. A pod whose connections have no channel holds none.
/// If its protocol has no channels, it may be working unless `has_work` is false.
pub(super) async fn count_held_messages(
    http: &HttpSource,
    vhost: &str,
    property: &str,
    has_work: bool,
) -> Result<PodValues, SourceError> {
    let list =
        |what, columns| http.build_url(&["api", "vhosts", vhost, what], &[("columns", columns)]);
    let connections = http.get(list("connections", "name,protocol,client_properties"));
    let channels = http.get(list(
        "channels",
        "connection_details,messages_unacknowledged",
    ));
    let (connections, channels) = tokio::try_join!(connections, channels)?;

    Ok(join_pods(
        &connections.json::<Vec<Connection>>()?,
        &channels.json::<Vec<Channel>>()?,
        property,
        has_work,
    ))
}

/// Returns 0 for each pod whose name is the key of a binding to the queue. Unlike statistics, bindings are current.
pub(super) async fn list_idle_pods(
    http: &HttpSource,
    vhost: &str,
    queue: &str,
) -> Result<PodValues, SourceError> {
    #[derive(Deserialize)]
    struct Binding {
        source: String,
        routing_key: String,
    }
    let bindings = http
        .get(http.build_url(&["api", "queues", vhost, queue, "bindings"], &[]))
        .await?;
    // Each queue is also bound to the exchange without a name.
    let own = bindings
        .json::<Vec<Binding>>()?
        .into_iter()
        .filter(|binding| !binding.source.is_empty());
    Ok(own.map(|binding| (binding.routing_key, 0.0)).collect())
}

fn join_pods(
    connections: &[Connection],
    channels: &[Channel],
    property: &str,
    has_work: bool,
) -> PodValues {
    let named = || {
        connections
            .iter()
            .filter_map(|one| Some((one, one.client_properties[property].as_str()?)))
    };
    let pods: BTreeMap<&str, &str> = named()
        .map(|(connection, pod)| (connection.name.as_str(), pod))
        .collect();

    let connected = named().map(|(connection, pod)| {
        (
            pod.to_owned(),
            if has_work && !connection.has_channels() {
                f64::NAN
            } else {
                0.0
            },
        )
    });

    let held = channels.iter().filter_map(|channel| {
        let pod = *pods.get(channel.connection_details["name"].as_str()?)?;
        // A new channel has no number for some seconds.
        Some((
            pod.to_owned(),
            channel.messages_unacknowledged.as_f64().unwrap_or(f64::NAN),
        ))
    });

    add_up_pods(connected.chain(held))
}
