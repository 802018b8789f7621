//! Sockets to servers that do not speak HTTP/1, encrypted if needed.

use std::{
    io,
    sync::{Arc, LazyLock},
};

use bootstrap::Secret;
use futures::future::BoxFuture;
use rustls::{
    RootCertStore,
    pki_types::{CertificateDer, pem::PemObject},
};
use tls::{Certificates, TlsConnector};
use tokio::io::{AsyncRead, AsyncWrite};

use super::{SourceError, SourceSettings};

/// Certificates of the system, or the reason why there are none.
static SYSTEM_ROOTS: LazyLock<Result<Arc<RootCertStore>, String>> = LazyLock::new(|| {
    tls::read_system_roots()
        .map(Arc::new)
        .map_err(|error| error.to_string())
});

/// Socket, encrypted or not.
pub(super) trait Socket: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> Socket for T {}

/// Encryption of a socket.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Encryption {
    None,
    /// TLS. The handshake offers `protocol` (ALPN) unless it is empty.
    Tls {
        protocol: &'static str,
    },
}

/// Connects to a host. The credential `ca` replaces the certificates of the system.
pub(super) fn open_socket<'a>(
    settings: &'a SourceSettings,
    host: &'a str,
    port: u16,
    encryption: Encryption,
) -> BoxFuture<'a, io::Result<Box<dyn Socket>>> {
    // Boxed to shorten the build, like `HttpSource::send`.
    Box::pin(async move {
        let stream = settings.guard().connect(host, port).await?;
        let Encryption::Tls { protocol } = encryption else {
            return Ok(Box::new(stream) as Box<dyn Socket>);
        };

        let ca = settings.credential("ca").await.map_err(io::Error::other)?;
        let identity = settings.read_identity().await.map_err(io::Error::other)?;
        let connector = if identity.is_some() {
            // Only Redis sources have a client certificate, and they offer no protocol.
            let authorities = ca.map(|pem| pem.expose().to_owned());
            Certificates {
                authorities,
                certificate: identity,
                key: None,
            }
            .create_connector()?
        } else {
            create_connector(ca.as_ref(), protocol).map_err(io::Error::other)?
        };

        Ok(Box::new(tls::encrypt(&connector, host, stream).await?) as Box<dyn Socket>)
    })
}

fn create_connector(ca: Option<&Secret>, protocol: &str) -> Result<TlsConnector, SourceError> {
    let roots = match ca {
        Some(pem) => Arc::new(parse_roots(pem.expose())?),
        None => SYSTEM_ROOTS
            .clone()
            .map_err(|reason| SourceError::setting("ca", reason))?,
    };
    tls::create_connector(roots, protocol)
        .map_err(|error| SourceError::setting("ca", error.to_string()))
}

fn parse_roots(pem: &str) -> Result<RootCertStore, SourceError> {
    let invalid = || SourceError::setting("ca", "expected certificates in PEM format");
    let mut roots = RootCertStore::empty();
    for certificate in CertificateDer::pem_slice_iter(pem.as_bytes()) {
        roots
            .add(certificate.map_err(|_| invalid())?)
            .map_err(|_| invalid())?;
    }
    if roots.is_empty() {
        Err(invalid())
    } else {
        Ok(roots)
    }
}
