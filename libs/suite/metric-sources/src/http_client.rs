//! HTTP clients of all sources. Sources with the same certificates and allowed addresses share connections.

use std::{collections::HashMap, sync::Arc, time::Duration};

use bootstrap::Secret;
use parking_lot::Mutex;
use reqwest::{Certificate, Client, redirect::Policy};
use tls::Certificates;
use url::Url;

use super::SourceError;
use crate::address_guard::AddressGuard;

/// Time limit for a connection. Sources are near, and a rule should learn soon that one is gone.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// Maximum number of clients. Above it, all are removed, because nothing else removes those with replaced certificates.
const MAX_CLIENTS: usize = 256;

/// Settings in which clients differ.
#[derive(Clone, PartialEq, Eq, Hash)]
struct ClientKey {
    guard: AddressGuard,
    /// PEM certificates of the only accepted authorities; `None` for those of the system.
    ca: Option<String>,
    /// PEM client certificate with its key.
    identity: Option<String>,
    /// True if the proxy of the environment is not used.
    direct: bool,
}

/// Clients by their settings.
#[derive(Clone, Default)]
pub(super) struct HttpClients(Arc<Mutex<HashMap<ClientKey, Client>>>);

impl HttpClients {
    /// Returns the client for a URL, and creates it if it is the first of its kind.
    pub(super) fn find(
        &self,
        url: &Url,
        guard: &AddressGuard,
        ca: Option<&Secret>,
        identity: Option<String>,
    ) -> Result<Client, SourceError> {
        // A proxy would resolve names itself, after the guard. It also cannot reach this machine's loopback address.
        let direct = *guard != AddressGuard::AllowAll
            || url.host_str().is_some_and(bootstrap::http::is_loopback);
        let key = ClientKey {
            guard: guard.clone(),
            ca: ca.map(|pem| pem.expose().to_owned()),
            identity,
            direct,
        };

        let mut clients = self.0.lock();
        if let Some(client) = clients.get(&key) {
            return Ok(client.clone());
        }

        if clients.len() >= MAX_CLIENTS {
            clients.clear();
        }
        let client = create_client(&key)?;
        clients.insert(key, client.clone());
        Ok(client)
    }
}

fn create_client(key: &ClientKey) -> Result<Client, SourceError> {
    bootstrap::install_tls();
    let mut builder = Client::builder()
        .user_agent(concat!("marea-autoscaler/", env!("CARGO_PKG_VERSION")))
        .connect_timeout(CONNECT_TIMEOUT)
        // A redirect could lead to an address that the guard has not checked, and would repeat credentials there.
        .redirect(Policy::none());

    if key.guard != AddressGuard::AllowAll {
        builder = builder.dns_resolver(key.guard.clone());
    }
    if key.direct {
        builder = builder.no_proxy();
    }

    if key.identity.is_some() {
        let certificates = Certificates {
            authorities: key.ca.clone(),
            certificate: key.identity.clone(),
            key: None,
        };
        let config = certificates
            .create_config()
            .map_err(|error| SourceError::setting("client_cert", error.to_string()))?;
        builder = builder.tls_backend_preconfigured(config);
    } else if let Some(pem) = &key.ca {
        builder = builder.tls_certs_only(parse_certificates(pem)?);
    }

    builder
        .build()
        .map_err(|error| SourceError::setting("ca", error.to_string()))
}

fn parse_certificates(pem: &str) -> Result<Vec<Certificate>, SourceError> {
    let certificates = Certificate::from_pem_bundle(pem.as_bytes())
        .ok()
        .filter(|list| !list.is_empty());
    certificates.ok_or_else(|| SourceError::setting("ca", "expected certificates in PEM format"))
}
