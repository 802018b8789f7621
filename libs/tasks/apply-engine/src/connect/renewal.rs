//! Renews the credentials that an exec plugin issued.

use std::{sync::Arc, time::Duration};

use http::{Request, Response, StatusCode};
use jiff::{SignedDuration, Timestamp};
use kube::{Client, client::Body};
use parking_lot::Mutex;
use tokio::time::Instant;
use tower::BoxError;

use super::{Source, load_settings};

/// Credentials are renewed this long before they expire.
const EXPIRY_MARGIN: SignedDuration = SignedDuration::from_secs(60);
/// Shortest time between two runs of the plugin. Without it, each request would run the plugin if credentials live for
/// less than [`EXPIRY_MARGIN`], or are refused for another reason than age.
const MIN_RENEWAL_INTERVAL: Duration = Duration::from_secs(5);

/// Wraps the first client so that credentials of an exec plugin are renewed.
pub(super) fn renewing_client(source: Source, first: Client) -> Client {
    let namespace = first.default_namespace().to_owned();
    let issued = Mutex::new(IssuedClient {
        client: first,
        at: Instant::now(),
    });
    let renewing = Arc::new(RenewingClient {
        source,
        issued,
        renewal_lock: tokio::sync::Mutex::default(),
    });
    let service = tower::service_fn(move |request| {
        let renewing = renewing.clone();
        async move { renewing.send(request).await }
    });
    Client::new(service, namespace)
}

/// Client with credentials, and the time when they were issued.
#[derive(Clone)]
struct IssuedClient {
    client: Client,
    at: Instant,
}

impl IssuedClient {
    fn is_expiring(&self) -> bool {
        let expiry = self.client.valid_until().map(crate::from_kube_time);
        expiry.is_some_and(|expiry| Timestamp::now() + EXPIRY_MARGIN >= expiry)
            && self.at.elapsed() >= MIN_RENEWAL_INTERVAL
    }
}

struct RenewingClient {
    source: Source,
    issued: Mutex<IssuedClient>,
    /// Held while the plugin runs. Other requests wait for the result.
    renewal_lock: tokio::sync::Mutex<()>,
}

impl RenewingClient {
    async fn send(&self, request: Request<Body>) -> Result<Response<Body>, BoxError> {
        let issued = self.issued.lock().clone();
        let issued = if issued.is_expiring() {
            self.renew(&issued).await
        } else {
            issued
        };
        let retry = copy_request(&request);
        let response = issued.client.send(request).await?;
        let (StatusCode::UNAUTHORIZED, Some(retry)) = (response.status(), retry) else {
            return Ok(response);
        };
        if issued.at.elapsed() < MIN_RENEWAL_INTERVAL {
            return Ok(response);
        }
        // A request with refused credentials had no effect, so it can be sent again.
        Ok(self.renew(&issued).await.client.send(retry).await?)
    }

    /// Returns newer credentials than `old`, or `old` if the plugin fails.
    async fn renew(&self, old: &IssuedClient) -> IssuedClient {
        let _renewing = self.renewal_lock.lock().await;
        let current = self.issued.lock().clone();
        if current.at != old.at {
            return current;
        }

        let renewed = async { load_settings(&self.source).await?.build_client().await };
        let client = match renewed.await {
            Ok(client) => client,
            Err(error) => {
                tracing::warn!(%error, "could not renew the cluster credentials; using the old ones");
                current.client
            }
        };

        let issued = IssuedClient {
            client,
            at: Instant::now(),
        };
        *self.issued.lock() = issued.clone();
        issued
    }
}

/// Copies a request whose body is in memory.
fn copy_request(request: &Request<Body>) -> Option<Request<Body>> {
    let mut copy = Request::new(request.body().try_clone()?);
    *copy.method_mut() = request.method().clone();
    *copy.uri_mut() = request.uri().clone();
    *copy.headers_mut() = request.headers().clone();
    Some(copy)
}
