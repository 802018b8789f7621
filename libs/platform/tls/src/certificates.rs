//! Own certificate authorities and client certificates, and the parameters of URLs that name their files.

use std::{
    borrow::Cow,
    fs::File,
    io::{self, Read},
    sync::Arc,
};

use document::amounts::format_bytes;
use rustls::{
    ClientConfig, InconsistentKeys, RootCertStore,
    pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject},
    sign::{CertifiedKey, SingleCertAndKey},
};

use crate::{TlsConnector, create_config, read_system_roots};

/// Maximum size of a file. The certificates of all public authorities take a quarter of it.
const MAX_FILE_BYTES: usize = 1 << 20;

/// Files that the query of a URL names. The parameters have the names of RabbitMQ's URI specification.
#[derive(Debug, Clone, Default)]
pub struct CertificateFiles {
    cacertfile: Option<String>,
    certfile: Option<String>,
    keyfile: Option<String>,
}

impl CertificateFiles {
    /// Warning for a URL that names files and has a scheme without TLS.
    pub const UNUSED: &'static str = "`cacertfile`, `certfile` and `keyfile` have no effect, because the URL's scheme has no TLS";

    /// Finds the files among the parameters of a URL.
    pub fn from_query<'a>(parameters: impl Iterator<Item = (Cow<'a, str>, Cow<'a, str>)>) -> Self {
        let mut files = Self::default();
        for (name, path) in parameters {
            let file = match &*name {
                "cacertfile" => &mut files.cacertfile,
                "certfile" => &mut files.certfile,
                "keyfile" => &mut files.keyfile,
                _ => continue,
            };
            *file = Some(path.into_owned());
        }
        files
    }

    /// Returns true if the URL names no file.
    pub fn is_empty(&self) -> bool {
        self.cacertfile.is_none() && self.certfile.is_none() && self.keyfile.is_none()
    }

    /// Reads and checks the files. Call this for each connection, so that renewed certificates need no restart.
    ///
    /// # Errors
    /// If a file is unreadable, too large or has the wrong content.
    pub fn read(&self) -> io::Result<Certificates> {
        let certificates = Certificates {
            authorities: read_file("cacertfile", self.cacertfile.as_deref())?,
            certificate: read_file("certfile", self.certfile.as_deref())?,
            key: read_file("keyfile", self.keyfile.as_deref())?,
        };
        certificates.parse_authorities()?;
        certificates.parse_identity()?;
        Ok(certificates)
    }
}

fn read_file(parameter: &str, path: Option<&str>) -> io::Result<Option<String>> {
    let Some(path) = path else { return Ok(None) };
    let mut bytes = Vec::new();
    let read = File::open(path)
        .and_then(|file| file.take(MAX_FILE_BYTES as u64 + 1).read_to_end(&mut bytes));
    let reason = match read {
        Ok(length) if length <= MAX_FILE_BYTES => {
            return Ok(Some(String::from_utf8_lossy(&bytes).into_owned()));
        }
        Ok(_) => format!("it is larger than {}", format_bytes(MAX_FILE_BYTES)),
        Err(error) => error.to_string(),
    };
    Err(io::Error::other(format!(
        "cannot read {parameter}={path}: {reason}"
    )))
}

/// Certificates of a client, in PEM format. By default, it trusts the system's authorities and presents nothing.
#[derive(Clone, Default)]
pub struct Certificates {
    /// Trusted authorities, instead of the system's.
    pub authorities: Option<String>,
    /// The client's certificate, followed by those of intermediate authorities.
    pub certificate: Option<String>,
    /// Private key of `certificate`; `None` if that contains the key.
    pub key: Option<String>,
}

impl Certificates {
    /// Creates a connector with these certificates.
    ///
    /// # Errors
    /// Like [`Self::create_config`].
    pub fn create_connector(&self) -> io::Result<TlsConnector> {
        Ok(TlsConnector::from(Arc::new(self.create_config()?)))
    }

    /// Creates the settings of a client with these certificates.
    ///
    /// # Errors
    /// If one is not valid, or the system's authorities are needed and there are none.
    pub fn create_config(&self) -> io::Result<ClientConfig> {
        let mut config = create_config(
            self.parse_authorities()?
                .map_or_else(read_system_roots, Ok)?,
        )?;
        if let Some(identity) = self.parse_identity()? {
            config.client_auth_cert_resolver = Arc::new(SingleCertAndKey::from(identity));
        }
        Ok(config)
    }

    fn parse_authorities(&self) -> io::Result<Option<RootCertStore>> {
        let Some(pem) = &self.authorities else {
            return Ok(None);
        };
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(parse_certificates(pem));
        if roots.is_empty() {
            return Err(io::Error::other(
                "the CA is not a certificate in PEM format",
            ));
        }
        Ok(Some(roots))
    }

    fn parse_identity(&self) -> io::Result<Option<CertifiedKey>> {
        let Some(key) = self.key.as_ref().or(self.certificate.as_ref()) else {
            return Ok(None);
        };

        let pem = self
            .certificate
            .as_ref()
            .ok_or_else(|| io::Error::other("the client key has no certificate"))?;
        let chain = parse_certificates(pem);
        if chain.is_empty() {
            return Err(io::Error::other(
                "the client certificate is not a certificate in PEM format",
            ));
        }

        let key = PrivateKeyDer::from_pem_slice(key.as_bytes()).map_err(|_| {
            io::Error::other(
                "the client certificate needs a key in PEM format, without a passphrase",
            )
        })?;
        let key = crate::create_provider().key_provider.load_private_key(key);
        let key = key.map_err(|error| {
            io::Error::other(format!("the client key is not supported: {error}"))
        })?;

        let identity = CertifiedKey::new(chain, key);
        // The server judges everything else. It may accept a certificate that rustls cannot parse, such as X.509 v1.
        if matches!(
            identity.keys_match(),
            Err(rustls::Error::InconsistentKeys(
                InconsistentKeys::KeyMismatch
            ))
        ) {
            return Err(io::Error::other(
                "the client key belongs to another certificate",
            ));
        }
        Ok(Some(identity))
    }
}

/// Returns no certificate if one is damaged.
fn parse_certificates(pem: &str) -> Vec<CertificateDer<'static>> {
    CertificateDer::pem_slice_iter(pem.as_bytes())
        .collect::<Result<Vec<_>, _>>()
        .unwrap_or_default()
}
