//! Warns if the key of a `kubernetes.io/tls` Secret does not belong to its certificate.

use rustls::{
    Error, InconsistentKeys,
    crypto::ring::sign::any_supported_type,
    pki_types::{CertificateDer, PrivateKeyDer, pem::PemObject as _},
    sign::CertifiedKey,
};

use crate::{field::Field, report::Report, rules::data::read_secret_value};

/// Warns about a certificate or key that no server can use. Messages never contain their values.
pub fn check(root: &Field<'_>, report: &mut Report) {
    if root.text_of("type") != Some("kubernetes.io/tls") {
        return;
    }
    let Some((certificate_field, certificate)) = read_secret_value(root, "tls.crt") else {
        return;
    };
    let Some((key_field, key)) = read_secret_value(root, "tls.key") else {
        return;
    };

    let chain = CertificateDer::pem_slice_iter(&certificate)
        .collect::<Result<Vec<_>, _>>()
        .unwrap_or_default();
    if chain.is_empty() {
        let message = "there is no PEM certificate (BEGIN CERTIFICATE) in the value";
        return report.warn(&certificate_field, "certificate", message);
    }
    let Ok(private) = PrivateKeyDer::from_pem_slice(&key) else {
        return report.warn(
            &key_field,
            "certificate",
            "there is no PEM private key (BEGIN PRIVATE KEY) in the value",
        );
    };

    // Keys of types that `rustls` does not know are assumed to be correct.
    let Ok(signing) = any_supported_type(&private) else {
        return;
    };
    let matched = CertifiedKey::new(chain, signing).keys_match();
    if matches!(
        matched,
        Err(Error::InconsistentKeys(InconsistentKeys::KeyMismatch))
    ) {
        report.warn(
            &key_field,
            "certificate",
            "the private key does not belong to the first certificate of tls.crt",
        );
    }
}
