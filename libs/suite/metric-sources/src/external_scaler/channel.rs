//! gRPC connections to a scaler.

use std::{
    sync::{Arc, OnceLock},
    time::Duration,
};

use http::Uri;
use hyper_util::rt::TokioIo;
use tonic::transport::{Channel, Endpoint};
use tower::service_fn;
use url::Host;

use crate::{
    SourceError, SourceSettings,
    keda::external_scaler_client::ExternalScalerClient,
    socket::{Encryption, open_socket},
};

/// Time limit for a connection.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// Interval of pings while a request runs. They detect a lost server behind a silent stream.
const PING_INTERVAL: Duration = Duration::from_secs(30);
/// Largest answer.
const MAX_ANSWER_BYTES: usize = 256 * 1024;

/// Connections to one scaler. Streams have their own, because servers limit the number of streams per connection.
pub(super) struct Channels {
    target: Arc<Target>,
    endpoint: Endpoint,
    calls: OnceLock<Channel>,
    streams: OnceLock<Channel>,
}

struct Target {
    settings: SourceSettings,
    host: String,
    port: u16,
    encryption: Encryption,
    /// Host and port for messages.
    address: String,
}

impl Channels {
    /// Prepares the connections without opening them.
    pub(super) fn new(settings: SourceSettings) -> Result<Self, SourceError> {
        let url = settings.url("url")?;
        let host = match url.host() {
            Some(Host::Ipv6(address)) => address.to_string(),
            Some(host) => host.to_string(),
            None => return Err(SourceError::setting("url", "has no host")),
        };
        let port = url.port_or_known_default().unwrap_or_default();
        let address = format!("{}:{port}", url.host_str().unwrap_or_default());

        let is_encrypted = url.scheme() == "https";
        let encryption = if is_encrypted {
            Encryption::Tls { protocol: "h2" }
        } else {
            Encryption::None
        };
        let endpoint = create_endpoint(url.scheme(), &address)?;

        let target = Arc::new(Target {
            settings,
            host,
            port,
            encryption,
            address,
        });
        Ok(Self {
            target,
            endpoint,
            calls: OnceLock::new(),
            streams: OnceLock::new(),
        })
    }

    /// Returns a client for single calls.
    pub(super) fn for_calls(&self) -> ExternalScalerClient<Channel> {
        self.create_client(&self.calls)
    }

    /// Returns a client for streams.
    pub(super) fn for_streams(&self) -> ExternalScalerClient<Channel> {
        self.create_client(&self.streams)
    }

    /// Returns host and port.
    pub(super) fn address(&self) -> &str {
        &self.target.address
    }

    fn create_client(&self, channel: &OnceLock<Channel>) -> ExternalScalerClient<Channel> {
        let channel = channel
            .get_or_init(|| open_channel(&self.endpoint, &self.target))
            .clone();
        ExternalScalerClient::new(channel).max_decoding_message_size(MAX_ANSWER_BYTES)
    }
}

fn create_endpoint(scheme: &str, address: &str) -> Result<Endpoint, SourceError> {
    let invalid = |error: &dyn std::fmt::Display| SourceError::setting("url", error.to_string());
    let origin = Uri::try_from(format!("{scheme}://{address}")).map_err(|error| invalid(&error))?;
    // The sockets encrypt by themselves, so the library sees a plain connection.
    let endpoint =
        Endpoint::from_shared(format!("http://{address}")).map_err(|error| invalid(&error))?;
    Ok(endpoint
        .origin(origin)
        .connect_timeout(CONNECT_TIMEOUT)
        .http2_keep_alive_interval(PING_INTERVAL))
}

/// Creates a channel that connects when it is used, and again after a failure.
fn open_channel(endpoint: &Endpoint, target: &Arc<Target>) -> Channel {
    let target = target.clone();
    endpoint.connect_with_connector_lazy(service_fn(move |_: Uri| {
        let target = target.clone();
        async move {
            let Target {
                settings,
                host,
                port,
                encryption,
                ..
            } = &*target;
            open_socket(settings, host, *port, *encryption)
                .await
                .map(TokioIo::new)
        }
    }))
}
