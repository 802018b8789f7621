//! Encrypts the secrets of a task with a key that is derived from the installation's, so that none is stored.

use base64::{Engine as _, engine::general_purpose::STANDARD};
use domain::TaskKey;
use ring::{
    aead::{AES_256_GCM, Aad, LessSafeKey, NONCE_LEN, Nonce, UnboundKey},
    hmac,
    rand::{SystemRandom, generate},
};

use crate::TaskServers;

impl TaskServers {
    /// Encrypts bytes for one task.
    pub fn seal(&self, task: &TaskKey, mut bytes: Vec<u8>) -> String {
        let nonce: [u8; NONCE_LEN] = generate(&SystemRandom::new()).expect("the system has random numbers").expose();
        let key = self.derive_key(task);
        let sealed = key.seal_in_place_append_tag(Nonce::assume_unique_for_key(nonce), Aad::empty(), &mut bytes);
        sealed.expect("the limit is 64 GiB");
        STANDARD.encode([&nonce[..], &bytes].concat())
    }

    /// Decrypts them. Returns `None` if they were sealed for another task or with another `task_secret`.
    pub fn unseal(&self, task: &TaskKey, sealed: &str) -> Option<Vec<u8>> {
        let mut bytes = STANDARD.decode(sealed).ok()?;
        let (nonce, content) = bytes.split_first_chunk_mut::<NONCE_LEN>()?;
        let opened = self.derive_key(task).open_in_place(Nonce::assume_unique_for_key(*nonce), Aad::empty(), content);
        Some(opened.ok()?.to_vec())
    }

    fn derive_key(&self, task: &TaskKey) -> LessSafeKey {
        let root = hmac::Key::new(hmac::HMAC_SHA256, self.0.secret.as_bytes());
        let key = hmac::sign(&root, format!("secrets/{}/{}", task.tenant, task.id).as_bytes());
        LessSafeKey::new(UnboundKey::new(&AES_256_GCM, key.as_ref()).expect("both have 256 bits"))
    }
}

#[cfg(test)]
mod tests {
    use domain::TaskId;

    use super::*;

    #[test]
    fn only_the_same_task_opens_unchanged_bytes() {
        let servers = TaskServers::simulated();
        let task = TaskKey { tenant: "team".parse().unwrap(), id: TaskId::new() };
        let sealed = servers.seal(&task, b"hunter2".into());
        assert_eq!(servers.unseal(&task, &sealed).unwrap(), b"hunter2");
        assert_ne!(servers.seal(&task, b"hunter2".into()), sealed);
        assert_eq!(servers.unseal(&TaskKey { id: TaskId::new(), ..task.clone() }, &sealed), None);
        assert_eq!(servers.unseal(&TaskKey { tenant: "other".parse().unwrap(), ..task.clone() }, &sealed), None);
        assert_eq!(servers.unseal(&task, &sealed[4..]), None);
    }
}
