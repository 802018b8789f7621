//! Encrypts stored secrets with keys that are derived from a random text, such as a setting.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use ring::{
    aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey},
    hmac,
    rand::{SystemRandom, generate},
};

/// Key for the secrets of one record.
pub struct SealingKey(LessSafeKey);

/// Returns a text with 256 random bits, from which keys can be derived.
pub fn generate_secret() -> String {
    STANDARD.encode::<[u8; 32]>(
        generate(&SystemRandom::new())
            .expect("the system has random numbers")
            .expose(),
    )
}

impl SealingKey {
    /// Derives the key for a purpose, such as the name of the record.
    pub fn derive(secret: &str, purpose: &str) -> Self {
        let key = hmac::sign(
            &hmac::Key::new(hmac::HMAC_SHA256, secret.as_bytes()),
            purpose.as_bytes(),
        );
        Self(LessSafeKey::new(
            UnboundKey::new(&AES_256_GCM, key.as_ref()).expect("both have 256 bits"),
        ))
    }

    /// Encrypts bytes.
    pub fn seal(&self, mut bytes: Vec<u8>) -> String {
        let nonce: [u8; NONCE_LEN] = generate(&SystemRandom::new())
            .expect("the system has random numbers")
            .expose();
        let sealed = self.0.seal_in_place_append_tag(
            Nonce::assume_unique_for_key(nonce),
            Aad::empty(),
            &mut bytes,
        );
        sealed.expect("the limit is 64 GiB");
        STANDARD.encode([&nonce[..], &bytes].concat())
    }

    /// Decrypts them. Returns `None` if they were changed, or sealed with another key.
    pub fn unseal(&self, sealed: &str) -> Option<Vec<u8>> {
        let mut bytes = STANDARD.decode(sealed).ok()?;
        let (nonce, content) = bytes.split_first_chunk_mut::<NONCE_LEN>()?;
        Some(
            self.0
                .open_in_place(Nonce::assume_unique_for_key(*nonce), Aad::empty(), content)
                .ok()?
                .to_vec(),
        )
    }
}
