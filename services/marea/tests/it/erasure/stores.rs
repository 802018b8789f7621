//! Reads everything in a store, without Marea's help.

use std::{collections::BTreeMap, fs, path::Path};

use futures::TryStreamExt as _;
use mongodb::bson::{RawDocumentBuf, doc};
use serde_json::{Value, json};
use testkit::{Kubernetes, RabbitMq, RedisCluster, http};

use crate::program::ok;

/// Name and content of each item, by its name.
pub type Items = BTreeMap<String, String>;

fn create_item(name: String, content: &[u8]) -> (String, String) {
    let text = match scaling::Recording::decode(content) {
        Ok(recording) => format!("{name} {recording:?}"),
        Err(_) => format!("{name} {}", String::from_utf8_lossy(content)),
    };
    (name, text)
}

/// Reads all files below a folder. One that vanishes meanwhile is left out.
pub fn read_files(root: &Path) -> Items {
    let mut items = Items::new();
    let mut folders = vec![root.to_owned()];
    while let Some(folder) = folders.pop() {
        for path in fs::read_dir(folder)
            .into_iter()
            .flatten()
            .flatten()
            .map(|entry| entry.path())
        {
            let name = path
                .strip_prefix(root)
                .expect("below the root")
                .display()
                .to_string();
            match fs::read(&path) {
                Ok(content) => items.extend([create_item(name, &content)]),
                Err(_) => folders.push(path),
            }
        }
    }
    items
}

pub async fn read_mongo(url: &str) -> Items {
    let database = mongodb::Client::with_uri_str(url)
        .await
        .expect("a URL")
        .default_database()
        .expect("in the URL");
    let mut items = Items::new();
    for name in database.list_collection_names().await.expect("an answer") {
        let mut documents = database
            .collection::<RawDocumentBuf>(&name)
            .find(doc! {})
            .await
            .expect("an answer");
        while let Some(document) = documents.try_next().await.expect("an answer") {
            items.extend([create_item(
                format!("{name} {:?}", document.get("_id").expect("BSON")),
                document.as_bytes(),
            )]);
        }
    }
    items
}

pub async fn read_redis(redis: &RedisCluster) -> Items {
    let mut items = Items::new();
    for node in 0..redis.urls().len() {
        for key in redis
            .ask(node, &["KEYS", "*"])
            .await
            .expect("an answer")
            .lines()
        {
            let master = redis.master_of(key).await.expect("a master");
            let command = match redis
                .ask(master, &["TYPE", key])
                .await
                .expect("an answer")
                .trim()
            {
                "none" => continue,
                "string" => vec!["GET", key],
                "hash" => vec!["HGETALL", key],
                "set" => vec!["SMEMBERS", key],
                "zset" => vec!["ZRANGE", key, "0", "-1", "WITHSCORES"],
                other => panic!("{key} is a {other}"),
            };
            let content = redis.ask(master, &command).await.expect("an answer");
            items.extend([create_item(key.to_owned(), content.as_bytes())]);
        }
    }
    items
}

/// Reads the names of all queues, and their waiting messages. One in a consumer's hands counts as `unread`.
pub async fn read_queues(broker: &RabbitMq, vhost: &str) -> Items {
    let mut items = Items::new();
    for depth in broker.depths(0, vhost).await.expect("an answer") {
        let mut messages = Vec::<Value>::new();
        if depth.ready > 0 {
            let url = format!(
                "{}/api/queues/{vhost}/{}/get",
                broker.management(0),
                depth.queue
            );
            let all = json!({ "count": 10_000, "ackmode": "ack_requeue_true", "encoding": "auto" });
            messages = http()
                .post(url)
                .json(&all)
                .send()
                .await
                .expect("an answer")
                .json()
                .await
                .expect("messages");
        }
        let unread = if depth.ready + depth.unacknowledged > messages.len() as u64 {
            "unread"
        } else {
            ""
        };
        items.extend([create_item(
            depth.queue,
            format!("{unread} {}", json!(messages)).as_bytes(),
        )]);
    }
    items
}

/// Reads the objects of every kind in all namespaces, except events, which the cluster expires itself.
pub fn read_cluster(cluster: &Kubernetes) -> Items {
    let run = |arguments: &[&str]| {
        ok(cluster
            .kubectl()
            .expect("installed")
            .args(arguments)
            .output()
            .expect("ran")
            .into())
    };
    let kinds = run(&[
        "api-resources",
        "--namespaced",
        "--verbs=list",
        "-o",
        "name",
    ]);
    let kinds: Vec<&str> = kinds
        .lines()
        .filter(|kind| !kind.starts_with("events"))
        .collect();
    let list: Value =
        serde_json::from_str(&run(&["get", &kinds.join(","), "-A", "-o", "json"])).expect("JSON");
    let describe = |object: &Value| {
        let name = format!(
            "{} {} {}",
            object["kind"], object["metadata"]["namespace"], object["metadata"]["name"]
        );
        create_item(name, object.to_string().as_bytes())
    };
    list["items"]
        .as_array()
        .expect("a list")
        .iter()
        .map(describe)
        .collect()
}
