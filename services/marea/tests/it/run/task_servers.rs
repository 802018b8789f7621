//! Finds the virtual host, users, keys and files of a task.

use std::time::Duration;

use kube::{
    Api,
    api::DynamicObject,
    core::{ApiResource, GroupVersionKind},
};
use serde_json::Value;
use task_model::{TaskId, credentials_secret_name};
use testkit::{RedisCluster, http, until};

use super::leaks::add_files;
use crate::line::platform::{Platform, Servers, TASK_BUCKET};

/// Number of nodes of the Redis Cluster.
const REDIS_NODES: usize = 6;
/// Time limit of the garbage collector.
const COLLECT_TIMEOUT: Duration = Duration::from_secs(60);
/// Time until the deletion of a task has reached a server that is down.
const OUTAGE_TIMEOUT: Duration = Duration::from_secs(120);

/// Servers on which a task has its own parts.
pub struct TaskTraces<'a> {
    pub servers: &'a Servers,
    pub task: TaskId,
}

impl TaskTraces<'_> {
    /// Returns every virtual host, user, key and file of the task.
    pub async fn find_traces(&self) -> Vec<String> {
        let name = self.name();
        let mut found = vec![];
        for (what, path) in [
            ("virtual host", "vhosts"),
            ("RabbitMQ user", "users"),
            ("permission", "permissions"),
        ] {
            let url = format!("{}/api/{path}", self.servers.rabbit.management(0));
            let answer = http().get(url).send().await.expect("RabbitMQ answers");
            let entries: Vec<Value> = answer.json().await.expect("a list");
            let own = entries
                .iter()
                .filter(|entry| [&entry["name"], &entry["vhost"]].contains(&&Value::from(&*name)));
            found.extend(own.map(|entry| format!("{what} {entry}")));
        }
        let redis = self.redis();
        for node in 0..REDIS_NODES {
            let users = redis
                .ask(node, &["ACL", "USERS"])
                .await
                .expect("Redis answers");
            found.extend(
                users
                    .lines()
                    .filter(|user| *user == name)
                    .map(|user| format!("Redis user {user}")),
            );
            let keys = redis
                .ask(node, &["KEYS", &format!("{name}:*")])
                .await
                .expect("Redis answers");
            found.extend(
                keys.lines()
                    .filter(|key| !key.is_empty())
                    .map(|key| format!("key {key}")),
            );
        }
        let users = self
            .servers
            .s3
            .users()
            .into_iter()
            .filter(|user| *user == name);
        found.extend(users.map(|user| format!("storage user {user}")));
        let mut files = vec![];
        add_files(
            &self.servers.s3.data().join(TASK_BUCKET).join(&name),
            &mut files,
        );
        found.extend(files.iter().map(|file| format!("file {}", file.display())));
        found
    }

    /// Makes the Redis for tasks silent, without a loss of data.
    pub fn pause_redis(&self) {
        (0..REDIS_NODES).for_each(|node| self.redis().pause(node));
    }

    /// Ends the silence, and waits until every key has a master.
    pub async fn resume_redis(&self) {
        (0..REDIS_NODES).for_each(|node| self.redis().resume(node));
        self.redis().await_ok().await;
    }

    /// Waits until the status of the task names the server that does not answer.
    pub async fn await_named_outage(&self, line: &Platform) {
        let is_named = || async {
            let status = line
                .client
                .get_status(&self.task.to_string())
                .await
                .map_err(|e| e.to_string())?;
            let is_named = status
                .objects
                .iter()
                .any(|object| object.message.contains("redis for tasks"));
            if is_named {
                Ok(())
            } else {
                Err(format!("{status:?}"))
            }
        };
        until("the name of the silent server", OUTAGE_TIMEOUT, is_named)
            .await
            .unwrap_or_else(|e| panic!("{e}"));
    }

    /// Writes a key with the task's prefix, because the sample's program does not use Redis.
    pub async fn write_redis_key(&self) {
        let (redis, key) = (self.redis(), format!("{}:note", self.name()));
        let master = redis
            .master_of(&key)
            .await
            .expect("the cluster is complete");
        redis
            .ask(master, &["SET", &key, "text"])
            .await
            .expect("written");
    }

    /// Waits until the Secret with the credentials is gone. The garbage collector deletes it after its owner.
    pub async fn await_secret_gone(&self, namespace: &str) {
        let resource = ApiResource::from_gvk(&GroupVersionKind::gvk("", "v1", "Secret"));
        let client = self.servers.kube.client().await;
        let secrets = Api::<DynamicObject>::namespaced_with(client, namespace, &resource);
        let name = credentials_secret_name(self.task);
        let gone = || async {
            let found = secrets
                .get_metadata_opt(&name)
                .await
                .map_err(|e| e.to_string())?;
            if found.is_none() {
                Ok(())
            } else {
                Err("it exists".to_owned())
            }
        };
        until("the Secret to be collected", COLLECT_TIMEOUT, gone)
            .await
            .unwrap_or_else(|e| panic!("{e}"));
    }

    fn redis(&self) -> &RedisCluster {
        self.servers
            .task_redis
            .as_ref()
            .expect("this test started it")
    }

    /// Returns the name of the task's users, virtual host and folder.
    fn name(&self) -> String {
        format!("marea-{}", self.task)
    }
}
