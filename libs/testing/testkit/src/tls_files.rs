//! Certificates of a server that requires client certificates, and of its client.

use std::path::{Path, PathBuf};

use crate::kubernetes::pki::Pki;

/// Files that a client of a server needs. They are deleted with the server.
#[derive(Debug)]
pub struct TlsFiles {
    /// Certificate of the authority that signed those of the server and the client.
    pub authority: PathBuf,
    /// Certificate of the client.
    pub certificate: PathBuf,
    /// Key of the client.
    pub key: PathBuf,
    /// Valid only for the host name `localhost`.
    pub(crate) server_certificate: PathBuf,
    pub(crate) server_key: PathBuf,
}

impl TlsFiles {
    pub(crate) fn create(folder: &Path) -> Self {
        let pki = Pki::create(folder);
        pki.sign_certificate("localhost", "/CN=localhost", "subjectAltName=DNS:localhost");
        pki.sign_certificate("client", "/CN=client", "extendedKeyUsage=clientAuth");
        Self {
            authority: pki.file("ca.crt"),
            certificate: pki.file("client.crt"),
            key: pki.file("client.key"),
            server_certificate: pki.file("localhost.crt"),
            server_key: pki.file("localhost.key"),
        }
    }

    /// Returns the parameter of a URL that names the authority.
    pub fn authority_query(&self) -> String {
        format!("cacertfile={}", self.authority.display())
    }

    /// Returns the parameters of a URL that name the client's certificate and key.
    pub fn client_query(&self) -> String {
        format!(
            "certfile={}&keyfile={}",
            self.certificate.display(),
            self.key.display()
        )
    }

    /// Returns the parameters of a URL that name all files.
    pub fn query(&self) -> String {
        format!("{}&{}", self.authority_query(), self.client_query())
    }
}
