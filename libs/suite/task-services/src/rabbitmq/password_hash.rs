//! Hashes of passwords, as RabbitMQ stores them.

use base64::{Engine, engine::general_purpose::STANDARD};
use sha2::{Digest, Sha256};

#[cfg(test)]
mod tests;

const SALT_BYTES: usize = 4;

/// Returns the hash of a random password. The salt is part of the password's digest, so that the same password has the
/// same hash and a change is visible.
pub(super) fn hash_password(password: &str) -> String {
    let digest = Sha256::digest(password);
    let salt = &digest[..SALT_BYTES];
    let salted = Sha256::new()
        .chain_update(salt)
        .chain_update(password)
        .finalize();
    STANDARD.encode([salt, &salted[..]].concat())
}
