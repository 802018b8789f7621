//! Encrypts the secrets of a task with a key that is derived from the installation's, so that none is stored.

use task_model::TaskKey;
use tls::SealingKey;

use crate::TaskServers;

impl TaskServers {
    /// Encrypts bytes for one task.
    pub fn seal(&self, task: &TaskKey, bytes: Vec<u8>) -> String {
        self.derive_key(task).seal(bytes)
    }

    /// Decrypts them. Returns `None` if they were sealed for another task or with another `task_secret`.
    pub fn unseal(&self, task: &TaskKey, sealed: &str) -> Option<Vec<u8>> {
        self.derive_key(task).unseal(sealed)
    }

    fn derive_key(&self, task: &TaskKey) -> SealingKey {
        SealingKey::derive(
            &self.0.secret,
            &format!("secrets/{}/{}", task.tenant, task.id),
        )
    }
}

#[cfg(test)]
mod tests {
    use task_model::TaskId;

    use super::*;

    #[test]
    fn only_the_same_task_opens_unchanged_bytes() {
        let servers = TaskServers::simulated();
        let task = TaskKey {
            tenant: "team".parse().unwrap(),
            id: TaskId::new(),
        };
        let sealed = servers.seal(&task, b"hunter2".into());
        assert_eq!(servers.unseal(&task, &sealed).unwrap(), b"hunter2");
        assert_ne!(servers.seal(&task, b"hunter2".into()), sealed);

        assert_eq!(
            servers.unseal(
                &TaskKey {
                    id: TaskId::new(),
                    ..task.clone()
                },
                &sealed
            ),
            None
        );
        assert_eq!(
            servers.unseal(
                &TaskKey {
                    tenant: "other".parse().unwrap(),
                    ..task.clone()
                },
                &sealed
            ),
            None
        );
        assert_eq!(servers.unseal(&task, &sealed[4..]), None);
    }
}
