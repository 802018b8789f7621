//! Exchanges, queues, bindings and messages, as the management API of the broker shows them.

use std::{collections::BTreeSet, time::Duration};

use reqwest::{Method, Response};
use serde_json::{Value, json};
use testkit::{RabbitMq, http, until};

use super::json_keys::{collect_keys, mask_ids};

/// Queue with a copy of every published message.
const COPIES: &str = "published";
/// Application that the tests' own messages name.
const TEST_APP: &str = "test";
/// Far above the moment that handling takes.
const PUBLISHED_WITHIN: Duration = Duration::from_secs(60);

/// A vhost that keeps a copy of every message that Marea publishes.
pub struct TracedVhost {
    pub url: String,
    broker: &'static RabbitMq,
    name: String,
}

impl TracedVhost {
    pub async fn create(broker: &'static RabbitMq, name: &str) -> Self {
        let vhost = Self {
            url: broker.create_vhost(name).await,
            broker,
            name: name.to_owned(),
        };
        vhost
            .send(
                Method::PUT,
                &format!("vhosts/{name}"),
                &json!({ "tracing": true }),
            )
            .await;
        vhost
            .send(
                Method::PUT,
                &format!("queues/{name}/{COPIES}"),
                &json!({ "durable": true }),
            )
            .await;
        // The default exchange, which has no name, receives messages for a single queue.
        for exchange in ["marea.tasks", "marea.ballots", ""] {
            let binding = json!({ "routing_key": format!("publish.{exchange}") });
            vhost
                .send(
                    Method::POST,
                    &format!("bindings/{name}/e/amq.rabbitmq.trace/q/{COPIES}"),
                    &binding,
                )
                .await;
        }
        vhost
    }

    /// Publishes a message in the format of the management API, in place of an earlier version. `amq.default` is the
    /// default exchange.
    pub async fn publish(&self, exchange: &str, mut message: Value) {
        message["properties"]["app_id"] = TEST_APP.into();
        let path = format!("exchanges/{}/{exchange}/publish", self.name);
        let published = self.send(Method::POST, &path, &message).await;
        assert_eq!(published["routed"], true, "{message}");
    }

    /// Waits until Marea has published a message to this queue.
    pub async fn await_message_to(&self, queue: &str) {
        let is_published = || async {
            let copies = self.list_copies().await;
            let mut targets = copies
                .iter()
                .map(|copy| &copy["properties"]["headers"]["routing_keys"][0]);
            if targets.any(|target| target == queue) {
                Ok(())
            } else {
                Err(format!("{} other messages", copies.len()))
            }
        };
        until(queue, PUBLISHED_WITHIN, is_published)
            .await
            .unwrap_or_else(|e| panic!("{e}"));
    }

    /// Adds the names of durable objects and of all published messages.
    pub async fn collect_names(&self, names: &mut BTreeSet<String>) {
        let is_ours = |name: &Value| name.as_str().is_some_and(|name| name.starts_with("marea."));
        for exchange in self
            .list("exchanges")
            .await
            .iter()
            .filter(|exchange| is_ours(&exchange["name"]))
        {
            names.insert(format!(
                "exchange {} {}",
                text(&exchange["name"]),
                text(&exchange["type"])
            ));
        }
        let queues = self.list("queues").await;
        for queue in queues
            .iter()
            .filter(|queue| is_ours(&queue["name"]) && queue["durable"] == true)
        {
            let arguments = queue["arguments"].as_object().into_iter().flatten();
            let arguments: BTreeSet<String> = arguments
                .map(|(name, value)| format!(" {name}={value}"))
                .collect();
            names.insert(format!(
                "queue {}{}",
                mask_index(text(&queue["name"])),
                String::from_iter(arguments)
            ));
        }
        for binding in self
            .list("bindings")
            .await
            .iter()
            .filter(|binding| is_ours(&binding["source"]))
        {
            let [source, key, target] =
                ["source", "routing_key", "destination"].map(|field| text(&binding[field]));
            // Answers about registered queues go to temporary queues, without a key.
            if !key.is_empty() {
                names.insert(format!(
                    "binding {source} {} {}",
                    mask_index(key),
                    mask_index(target)
                ));
            }
        }
        self.list_copies()
            .await
            .iter()
            .for_each(|copy| collect_message(copy, names));
    }

    /// Deletes the vhost.
    pub async fn delete(&self) {
        self.broker.delete_vhost(&self.name).await;
    }

    async fn list_copies(&self) -> Vec<Value> {
        let all = json!({ "count": 100_000, "ackmode": "ack_requeue_true", "encoding": "auto" });
        let copies = self
            .send(
                Method::POST,
                &format!("queues/{}/{COPIES}/get", self.name),
                &all,
            )
            .await;
        copies.as_array().expect("messages").clone()
    }

    async fn list(&self, objects: &str) -> Vec<Value> {
        let url = format!(
            "{}/api/{objects}/{}?disable_stats=true&enable_queue_totals=true",
            self.broker.management(0),
            self.name
        );
        let response = http()
            .get(url)
            .send()
            .await
            .and_then(Response::error_for_status)
            .expect("an answer");
        response.json().await.expect("a list")
    }

    /// Sends a request, and returns the response, or null if it is empty.
    async fn send(&self, method: Method, path: &str, body: &Value) -> Value {
        let request = http()
            .request(method, format!("{}/api/{path}", self.broker.management(0)))
            .json(body);
        let response = request
            .send()
            .await
            .and_then(Response::error_for_status)
            .expect("an answer");
        response.json().await.unwrap_or_default()
    }
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// Replaces the index of a queue in a group, but not the milliseconds of a delay.
fn mask_index(name: &str) -> String {
    match name.rsplit_once('.') {
        Some((group, index))
            if index.bytes().all(|byte| byte.is_ascii_digit()) && !group.ends_with(".delay") =>
        {
            format!("{group}.<n>")
        }
        _ => name.to_owned(),
    }
}

/// Adds the names in a message, given the broker's copy: the original properties are in a header.
fn collect_message(copy: &Value, names: &mut BTreeSet<String>) {
    let published = &copy["properties"]["headers"];
    let properties = &published["properties"];
    // Requests for registered queues have no type, and are not kept.
    let Some(kind) = properties["type"].as_str() else {
        return;
    };
    if properties["app_id"] == TEST_APP {
        return;
    }
    let (exchange, key) = (
        text(&published["exchange_name"]),
        text(&published["routing_keys"][0]),
    );
    let target = if exchange.is_empty() {
        "queue"
    } else {
        exchange
    };
    names.insert(format!("message {kind} to {target} {}", mask_ids(key)));
    names.insert(format!(
        "message {kind} as {}",
        text(&properties["content_type"])
    ));
    for (group, fields) in [("property", properties), ("header", &properties["headers"])] {
        names.extend(
            fields
                .as_object()
                .into_iter()
                .flatten()
                .map(|(field, _)| format!("message {group} {field}")),
        );
    }
    if let Ok(Value::Object(event)) = serde_json::from_str(text(&copy["payload"])) {
        names.extend(event.keys().map(|field| format!("event {field}")));
        collect_keys(
            &format!("message {kind}"),
            event.get("data").unwrap_or(&Value::Null),
            names,
        );
    }
}
