//! What an operator may do to the queues of a vhost.

use reqwest::Method;
use serde_json::{Value, json};

use super::RabbitMq;
use crate::http::{fetch_json, http};

/// Name of the only operator policy.
const POLICY: &str = "operator-policies/{vhost}/limit";

/// Changes a vhost through the management API. Every function fails if the broker refuses.
#[derive(Debug, Clone)]
pub struct BrokerOperator {
    management: String,
    vhost: String,
}

impl RabbitMq {
    /// Returns an operator of a vhost; `%2F` is the default one.
    pub fn operate(&self, vhost: &str) -> BrokerOperator {
        BrokerOperator {
            management: self.management(0).to_owned(),
            vhost: vhost.to_owned(),
        }
    }
}

#[expect(clippy::missing_errors_doc, reason = "the type says it for all")]
impl BrokerOperator {
    /// Creates a queue that gets a copy of the exchange's messages with matching keys.
    pub async fn bind_own_queue(&self, exchange: &str, key: &str) -> Result<(), String> {
        self.send(
            Method::PUT,
            "queues/{vhost}/own",
            Some(json!({"durable": true})),
        )
        .await?;
        let path = format!("bindings/{{vhost}}/e/{exchange}/q/own");
        self.send(Method::POST, &path, Some(json!({"routing_key": key})))
            .await
            .map(drop)
    }

    /// Deletes a queue with its messages.
    pub async fn delete_queue(&self, queue: &str) -> Result<(), String> {
        self.send(Method::DELETE, &format!("queues/{{vhost}}/{queue}"), None)
            .await
            .map(drop)
    }

    /// Deletes the messages that wait in a queue.
    pub async fn purge_queue(&self, queue: &str) -> Result<(), String> {
        self.send(
            Method::DELETE,
            &format!("queues/{{vhost}}/{queue}/contents"),
            None,
        )
        .await
        .map(drop)
    }

    /// Returns the keys with which a queue is bound to an exchange, as paths of the API contain them.
    pub async fn list_bindings(&self, exchange: &str, queue: &str) -> Result<Vec<String>, String> {
        let bindings = self
            .send(
                Method::GET,
                &format!("bindings/{{vhost}}/e/{exchange}/q/{queue}"),
                None,
            )
            .await?;
        let keys = bindings
            .as_array()
            .into_iter()
            .flatten()
            .filter_map(|binding| binding["properties_key"].as_str());
        Ok(keys.map(|key| key.replace('%', "%25")).collect())
    }

    /// Deletes all bindings of a queue to an exchange. Fails if there is none.
    pub async fn delete_bindings(&self, exchange: &str, queue: &str) -> Result<(), String> {
        let keys = self.list_bindings(exchange, queue).await?;
        for key in &keys {
            self.send(
                Method::DELETE,
                &format!("bindings/{{vhost}}/e/{exchange}/q/{queue}/{key}"),
                None,
            )
            .await?;
        }
        if keys.is_empty() {
            Err(format!("{queue} is not bound"))
        } else {
            Ok(())
        }
    }

    /// Returns the version of the broker, such as `4.1.3`.
    pub async fn read_version(&self) -> Result<String, String> {
        let overview = self.send(Method::GET, "overview", None).await?;
        let version = overview["rabbitmq_version"].as_str();
        Ok(version.ok_or("the broker names no version")?.to_owned())
    }

    /// Sets the policy with a priority, for the queues that match a pattern.
    pub async fn set_policy(
        &self,
        pattern: &str,
        priority: u32,
        definition: Value,
    ) -> Result<(), String> {
        let policy = json!({"pattern": pattern, "apply-to": "queues", "priority": priority, "definition": definition});
        let path = format!("policies/{{vhost}}/priority-{priority}");
        self.send(Method::PUT, &path, Some(policy)).await.map(drop)
    }

    /// Sets a limit such as `max-length` for Marea's queues, in place of the last one. Spares the queues of probes, so
    /// that a process can restart meanwhile.
    pub async fn set_limit(&self, name: &str, value: u64) -> Result<(), String> {
        let policy = json!({"pattern": r"^marea(?!\.probe)", "apply-to": "queues", "definition": {name: value}});
        self.send(Method::PUT, POLICY, Some(policy)).await.map(drop)
    }

    /// Removes that limit.
    pub async fn clear_limit(&self) -> Result<(), String> {
        self.send(Method::DELETE, POLICY, None).await.map(drop)
    }

    /// Allows or forbids further queues.
    pub async fn allow_new_queues(&self, is_allowed: bool) -> Result<(), String> {
        let limit = json!({"value": if is_allowed { -1 } else { 1 }});
        let path = "vhost-limits/{vhost}/max-queues";
        self.send(Method::PUT, path, Some(limit)).await.map(drop)
    }

    async fn send(&self, method: Method, path: &str, body: Option<Value>) -> Result<Value, String> {
        let request = http().request(
            method,
            format!(
                "{}/api/{}",
                self.management,
                path.replace("{vhost}", &self.vhost)
            ),
        );
        fetch_json(if let Some(body) = body {
            request.json(&body)
        } else {
            request
        })
        .await
    }
}
