//! Virtual hosts and users on RabbitMQ, through its management API.

mod management;
mod password_hash;

use std::collections::BTreeMap;

use serde::Deserialize;
use serde_json::{Value, json};
use task_model::TaskServer;
use url::Url;

use self::{management::Management, password_hash::hash_password};
use crate::{
    Error, Limits, RabbitMqSettings,
    account::Account,
    pod_certificates::PodCertificates,
    settings::{SettingsError, parse_url},
};

/// Time for which a worker may hold a message, in milliseconds: a week. Then RabbitMQ closes its channel, and delivers
/// the message again. RabbitMQ's own default is 30 minutes, and a piece of work can take longer.
const CONSUMER_TIMEOUT: u64 = 7 * 24 * 60 * 60 * 1_000;
/// Lowest priority of a task's policies. It is above that of default policies, which would otherwise hide them.
const POLICY_PRIORITY: u8 = 10;

/// RabbitMQ for tasks. Each task has a virtual host, and a user with the same name.
pub(crate) struct RabbitMq {
    /// Address for pods.
    address: Url,
    pub certificates: PodCertificates,
    management: Management,
}

#[derive(Deserialize)]
struct User {
    #[serde(default)]
    password_hash: Option<String>,
}

impl RabbitMq {
    pub fn new(settings: &RabbitMqSettings) -> Result<Self, SettingsError> {
        let address = parse_url("task_rabbitmq", &settings.address, &["amqp", "amqps"])?;
        let management = parse_url(
            "task_rabbitmq_admin",
            &settings.management,
            &["http", "https"],
        )?;
        let certificates = PodCertificates::new(TaskServer::Rabbitmq, "task_rabbitmq", &address)?;
        Ok(Self {
            address,
            certificates,
            management: Management::new(management)?,
        })
    }

    /// Creates the virtual host and its user, or updates their limits and password.
    pub async fn create(&self, account: &Account, limits: &Limits) -> Result<(), Error> {
        let name = &account.name;
        self.management.put_vhost(name).await?;
        let max_queues = json!({ "value": limits.max_queues });
        self.management
            .put(&format!("vhost-limits/{name}/max-queues"), &max_queues)
            .await?;
        self.put_policies(name, limits.max_queue_bytes).await?;
        self.update_user(account).await?;
        let everything = json!({ "configure": ".*", "write": ".*", "read": ".*" });
        self.management
            .put(&format!("permissions/{name}/{name}"), &everything)
            .await
    }

    /// Limits the size of each queue. A full queue rejects new messages, because dropping old ones would lose work.
    /// Streams cannot reject messages, so they have a policy of their own: RabbitMQ applies to each queue only the
    /// first policy whose settings the queue supports. Operator policies cannot contain `overflow` on RabbitMQ 3, so
    /// these are ordinary ones. The task's user cannot change them.
    async fn put_policies(&self, vhost: &str, max_bytes: u64) -> Result<(), Error> {
        let path = format!("policies/{vhost}/limit-queues");
        let size = json!({ "max-length-bytes": max_bytes, "overflow": "reject-publish" });
        let mut size_and_time = size.clone();
        size_and_time["consumer-timeout"] = CONSUMER_TIMEOUT.into();
        // RabbitMQ before 3.12 refuses the timeout here, and has it only in the settings of the server.
        if !self
            .management
            .put_if_valid(&path, &encode_policy(POLICY_PRIORITY + 1, &size_and_time))
            .await?
        {
            self.management
                .put(&path, &encode_policy(POLICY_PRIORITY + 1, &size))
                .await?;
        }

        let path = format!("policies/{vhost}/limit-streams");
        self.management
            .put(
                &path,
                &encode_policy(POLICY_PRIORITY, &json!({ "max-length-bytes": max_bytes })),
            )
            .await
    }

    /// Creates the user, or replaces a changed password. Connections with the old password are closed.
    async fn update_user(&self, account: &Account) -> Result<(), Error> {
        let path = format!("users/{}", account.name);
        let user: Option<User> = self.management.get(&path).await?;
        let hash = hash_password(&account.password);
        if user
            .as_ref()
            .is_some_and(|user| user.password_hash.as_ref() == Some(&hash))
        {
            return Ok(());
        }
        if user.is_some() {
            // With an empty hash, nobody can log in. The empty hash also differs from the new one, so if closing the
            // connections fails, the next attempt closes them.
            self.management.put(&path, &encode_user("")).await?;
            self.management
                .delete(&format!("connections/username/{}", account.name))
                .await?;
        }
        self.management.put(&path, &encode_user(&hash)).await
    }

    /// Deletes the virtual host with its queues and connections, and the user.
    pub async fn remove(&self, name: &str) -> Result<(), Error> {
        self.management.delete(&format!("users/{name}")).await?;
        self.management.delete(&format!("vhosts/{name}")).await
    }

    /// Returns the variables for the pods of a task.
    pub fn list_variables(&self, account: &Account) -> BTreeMap<String, String> {
        let Account { name, password } = account;
        let host = self.address.host_str().unwrap_or_default();
        let port = self
            .address
            .port()
            .unwrap_or(if self.address.scheme() == "amqps" {
                5671
            } else {
                5672
            });
        let amqp_url = format!(
            "{}://{name}:{password}@{host}:{port}/{name}",
            self.address.scheme()
        );

        let variables = [
            ("AMQP_URL", amqp_url),
            ("RABBITMQ_HOST", host.to_owned()),
            ("RABBITMQ_PORT", port.to_string()),
            ("RABBITMQ_VHOST", name.clone()),
            ("RABBITMQ_USERNAME", name.clone()),
            ("RABBITMQ_PASSWORD", password.clone()),
            (
                "RABBITMQ_MANAGEMENT_URL",
                self.management.url_without_login(),
            ),
        ];
        variables
            .into_iter()
            .map(|(variable, value)| (variable.to_owned(), value))
            .collect()
    }
}

fn encode_user(password_hash: &str) -> Value {
    json!({
        "password_hash": password_hash,
        "hashing_algorithm": "rabbit_password_hashing_sha256",
        // Allows the user to read the queues of its own virtual host through the management API.
        "tags": "management",
    })
}

/// Returns a policy for all queues.
fn encode_policy(priority: u8, definition: &Value) -> Value {
    json!({ "pattern": ".*", "apply-to": "queues", "priority": priority, "definition": definition })
}
