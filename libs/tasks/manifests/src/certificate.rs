//! Reads the certificates that charts generate.

use jiff::{SignedDuration, Timestamp};
use rustls::{
    crypto::ring::sign::any_supported_type,
    pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject as _},
};
use x509_cert::{
    TbsCertificate,
    der::{Decode as _, Encode as _},
    time::Time,
};

/// An X.509 certificate.
#[derive(Debug, Clone)]
pub struct Certificate(TbsCertificate);

impl Certificate {
    /// Returns the valid certificates in a text with PEM blocks.
    pub fn parse_all(text: &[u8]) -> Vec<Self> {
        CertificateDer::pem_slice_iter(text)
            .map_while(Result::ok)
            .filter_map(|der| x509_cert::Certificate::from_der(&der).ok())
            .map(|certificate| Self(certificate.tbs_certificate().clone()))
            .collect()
    }

    /// Returns the end of its validity.
    pub fn expires(&self) -> Timestamp {
        convert_time(self.0.validity().not_after)
    }

    /// Returns the length of its validity.
    pub fn lifetime(&self) -> SignedDuration {
        self.expires()
            .duration_since(convert_time(self.0.validity().not_before))
    }

    /// Returns true if it has everything that two generations of a certificate have in common: the names and, unless
    /// they are generated too, the key and the authority.
    pub fn is_equivalent(&self, Self(one): &Self, Self(other): &Self) -> bool {
        let own = &self.0;
        let has_key = one.subject_public_key_info() != other.subject_public_key_info()
            || own.subject_public_key_info() == one.subject_public_key_info();

        let [own_extensions, extensions, other_extensions] =
            [own, one, other].map(|content| content.extensions().map_or(&[][..], Vec::as_slice));
        let has_extensions = own_extensions.len() == extensions.len()
            && extensions.iter().all(|extension| {
                own_extensions.contains(extension) || !other_extensions.contains(extension)
            });

        own.subject() == one.subject() && own.issuer() == one.issuer() && has_key && has_extensions
    }

    /// Returns true if this authority has issued it, as far as their names show.
    pub fn is_issued_by(&self, authority: &Self) -> bool {
        self.0.issuer() == authority.0.subject() && self.0.issuer() != self.0.subject()
    }

    /// Returns true if a text with a PEM block has its private key.
    pub fn has_private_key(&self, text: &[u8]) -> bool {
        let key = PrivateKeyDer::from_pem_slice(text).ok();
        let Some(key) = key.and_then(|key| any_supported_type(&key).ok()) else {
            return false;
        };

        let own = self
            .0
            .subject_public_key_info()
            .to_der()
            .unwrap_or_default();
        key.public_key().is_some_and(|public| *public == *own)
    }
}

fn convert_time(time: Time) -> Timestamp {
    Timestamp::UNIX_EPOCH
        .checked_add(time.to_unix_duration())
        .unwrap_or(Timestamp::MAX)
}
