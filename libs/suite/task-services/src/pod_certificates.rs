//! Certificates that pods need for a server with its own authority, or one that requires client certificates.

use std::collections::BTreeMap;

use document::amounts::format_bytes;
use task_model::TaskServer;
use tls::{CertificateFiles, Certificates};
use url::Url;

use crate::{
    Error,
    settings::{SettingsError, find_certificate_files},
};

#[cfg(test)]
mod tests;

/// Maximum size of a file. Linux starts no program with a variable of 128 KiB.
const MAX_VARIABLE_BYTES: usize = 64 << 10;

/// Files in the address for pods. Pods cannot read them, so they get the contents in variables.
pub(crate) struct PodCertificates {
    server: TaskServer,
    files: CertificateFiles,
}

impl PodCertificates {
    /// Finds the files in the address, and checks them.
    pub fn new(
        server: TaskServer,
        setting: &'static str,
        address: &Url,
    ) -> Result<Self, SettingsError> {
        let certificates = Self {
            server,
            files: find_certificate_files(setting, address),
        };
        certificates
            .read()
            .map_err(|reason| SettingsError::new(setting, reason))?;
        Ok(certificates)
    }

    /// Returns a variable per file, with its current content.
    pub fn read_variables(&self) -> Result<BTreeMap<String, String>, Error> {
        self.read()
            .map_err(|reason| Error::failed(self.server, reason))
    }

    fn read(&self) -> Result<BTreeMap<String, String>, String> {
        let certificates = self.files.read().map_err(|error| error.to_string())?;
        list_variables(self.server, certificates)
    }
}

fn list_variables(
    server: TaskServer,
    certificates: Certificates,
) -> Result<BTreeMap<String, String>, String> {
    let Certificates {
        authorities,
        certificate,
        key,
    } = certificates;
    if authorities
        .as_ref()
        .is_some_and(|pem| pem.contains("PRIVATE KEY"))
    {
        return Err(
            "`cacertfile` contains a private key, which every task would get; remove it".to_owned(),
        );
    }

    // Without `keyfile`, the key is in `certfile`. Programs should find it in one place.
    let key = key.or_else(|| certificate.clone());
    let prefix = server.to_string().to_uppercase();
    let variables = [("CA", authorities), ("CERT", certificate), ("KEY", key)];
    let variables: BTreeMap<_, _> = variables
        .into_iter()
        .filter_map(|(name, pem)| Some((format!("{prefix}_TLS_{name}"), pem?)))
        .collect();

    match variables
        .iter()
        .find(|(_, pem)| pem.len() > MAX_VARIABLE_BYTES)
    {
        Some((name, _)) => Err(format!(
            "the file for {name} is larger than {}",
            format_bytes(MAX_VARIABLE_BYTES)
        )),
        None => Ok(variables),
    }
}
