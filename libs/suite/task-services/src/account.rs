//! Names and passwords of tasks.

use hmac::{Hmac, KeyInit as _, Mac as _};
use sha2::Sha256;
use task_model::{Revision, TaskId, TaskServer};

#[cfg(test)]
mod tests;

/// Beginning of the name of each user, virtual host, folder and key prefix of a task.
const NAME_PREFIX: &str = "marea-";

/// User of a task on one server.
pub(crate) struct Account {
    /// Name of the user, and of the virtual host on RabbitMQ.
    pub name: String,
    /// Password: hexadecimal digits, so that it needs no escapes in URLs.
    pub password: String,
}

impl Account {
    /// Derives the password from `secret`, so that every replica computes the same one and none is stored.
    pub fn derive(secret: &str, task: TaskId, generation: Revision, server: TaskServer) -> Self {
        let mut mac = Hmac::<Sha256>::new_from_slice(secret.as_bytes())
            .expect("HMAC takes keys of any length");
        mac.update(format!("{task}/{generation}/{server}").as_bytes());
        Self {
            name: account_name(task),
            password: hex::encode(mac.finalize().into_bytes()),
        }
    }
}

/// Returns the name of a task's users, virtual host and folder.
pub(crate) fn account_name(task: TaskId) -> String {
    format!("{NAME_PREFIX}{task}")
}

/// Returns the task of a user; `None` for users that Marea did not create.
pub(crate) fn parse_account_name(name: &str) -> Option<TaskId> {
    name.strip_prefix(NAME_PREFIX)?.parse().ok()
}
