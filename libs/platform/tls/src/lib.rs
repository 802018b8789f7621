//! TLS of all programs: its provider, and encrypted connections of clients that do not use HTTP. Also encrypts
//! stored secrets.

mod certificates;
mod seal;

use std::{io, sync::Arc};

use rustls::{
    ClientConfig, RootCertStore,
    crypto::{CryptoProvider, ring},
    pki_types::ServerName,
};
use tokio::io::{AsyncRead, AsyncWrite};
pub use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;

pub use self::{
    certificates::{CertificateFiles, Certificates},
    seal::{SealingKey, generate_secret},
};

/// Returns the TLS provider of all programs.
#[expect(
    deprecated,
    reason = "ring has no post-quantum algorithms, but keeps the runner and the wheel small"
)]
pub fn create_provider() -> CryptoProvider {
    ring::default_provider()
}

/// Installs ring as the TLS provider of the process. Must be called before an HTTPS client is created; further calls do
/// nothing.
pub fn install_tls() {
    // Fails if a provider is installed already, which is fine.
    let _ = create_provider().install_default();
}

/// Reads the system's root certificates, or those in `SSL_CERT_FILE` and `SSL_CERT_DIR`. Skips unreadable certificates:
/// if one of them signed a server's, connecting fails because of an unknown issuer.
///
/// # Errors
/// If there is no certificate.
pub fn read_system_roots() -> io::Result<RootCertStore> {
    let found = rustls_native_certs::load_native_certs();
    let mut roots = RootCertStore::empty();
    roots.add_parsable_certificates(found.certs);
    if roots.is_empty() {
        let reason = found
            .errors
            .first()
            .map_or_else(|| "none is installed".to_owned(), ToString::to_string);
        return Err(io::Error::other(format!(
            "no root certificate for TLS: {reason}"
        )));
    }
    Ok(roots)
}

/// Creates a connector that trusts these root certificates. It offers `protocol` to servers (ALPN), unless that is
/// empty.
///
/// # Errors
/// If the provider supports no version of TLS.
pub fn create_connector(
    roots: impl Into<Arc<RootCertStore>>,
    protocol: &str,
) -> io::Result<TlsConnector> {
    let mut config = create_config(roots)?;
    if !protocol.is_empty() {
        config.alpn_protocols = vec![protocol.into()];
    }
    Ok(TlsConnector::from(Arc::new(config)))
}

fn create_config(roots: impl Into<Arc<RootCertStore>>) -> io::Result<ClientConfig> {
    let config = ClientConfig::builder_with_provider(Arc::new(create_provider()));
    let config = config
        .with_safe_default_protocol_versions()
        .map_err(io::Error::other)?;
    Ok(config.with_root_certificates(roots).with_no_client_auth())
}

/// Encrypts a connection.
///
/// # Errors
/// If the server's certificate is not trusted, or not valid for `host`.
pub async fn encrypt<S: AsyncRead + AsyncWrite + Unpin>(
    connector: &TlsConnector,
    host: &str,
    socket: S,
) -> io::Result<TlsStream<S>> {
    let name = ServerName::try_from(host.to_owned()).map_err(io::Error::other)?;
    connector.connect(name, socket).await
}
