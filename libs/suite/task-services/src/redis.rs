//! Users on Redis, each with its own key prefix.
//!
//! Redis copies neither users nor their rules to other nodes, and a node forgets them when it restarts. Marea therefore
//! stores a register of all users in the same Redis, and [`Redis::repair_users`] corrects every node that differs.

mod admin_client;
mod commands;
mod keys;
mod node;
mod register;
mod shards;
mod users;

use std::{
    collections::BTreeMap,
    sync::atomic::{AtomicBool, Ordering::Relaxed},
};

use ::redis::cmd;
use futures::future::{join_all, try_join_all};
use task_model::{TaskId, TaskServer};
use url::Url;

use self::{
    admin_client::AdminClient,
    commands::CommandRules,
    node::ClusterNode,
    register::{Register, UserEntry},
    users::UserList,
};
use crate::{
    Error, RedisSettings,
    account::Account,
    pod_certificates::PodCertificates,
    settings::{SettingsError, parse_url},
};

const SCHEMES: [&str; 4] = ["redis", "rediss", "redis-cluster", "rediss-cluster"];

/// Redis for tasks.
pub(crate) struct Redis {
    /// Address for pods.
    address: Url,
    pub certificates: PodCertificates,
    admin: AdminClient,
    /// True after the warning about a missing password.
    has_warned: AtomicBool,
}

fn failed(reason: impl std::fmt::Display) -> Error {
    Error::failed(TaskServer::Redis, reason)
}

impl Redis {
    pub fn new(settings: &RedisSettings) -> Result<Self, SettingsError> {
        let address = parse_url("task_redis", &settings.address, &SCHEMES)?;
        let certificates = PodCertificates::new(TaskServer::Redis, "task_redis", &address)?;
        let admin = AdminClient::new(&settings.admin);
        let admin = admin.map_err(|reason| SettingsError::new("task_redis_admin", reason))?;
        Ok(Self {
            address,
            certificates,
            admin,
            has_warned: AtomicBool::new(false),
        })
    }

    /// Creates the user on every node, or updates its rules and password.
    pub async fn create(&self, task: TaskId, account: &Account) -> Result<(), Error> {
        let nodes = self.admin.list_nodes().await?;
        let hash = users::hash_password(&account.password);
        // Registered first: if a node does not answer below, the next repair creates the user there.
        Register::new(&self.admin, &nodes)
            .put(task, &UserEntry::Active(hash.clone()))
            .await?;
        try_join_all(nodes.iter().map(|node| create_user(node, task, &hash))).await?;
        Ok(())
    }

    /// Deletes the user on every node, then its keys.
    pub async fn remove(&self, task: TaskId) -> Result<(), Error> {
        let nodes = self.admin.list_nodes().await?;
        // A node that is down now may still have the user when it returns. The next repair deletes it there.
        Register::new(&self.admin, &nodes)
            .put(task, &UserEntry::deleted_now())
            .await?;
        try_join_all(nodes.iter().map(|node| users::delete_user(node, task))).await?;
        let masters = nodes.iter().filter(|node| node.is_master);
        try_join_all(masters.map(|node| keys::delete_keys(node, task))).await?;
        Ok(())
    }

    /// Creates missing users, updates outdated ones and deletes those of deleted tasks. A node that fails does not stop
    /// the repair of others. Repeats if one of the repaired users was created or removed meanwhile.
    pub async fn repair_users(&self) -> Result<(), Error> {
        let nodes = self.admin.list_nodes().await?;
        let register = Register::new(&self.admin, &nodes);
        loop {
            let listed = join_all(nodes.iter().map(users::list_users)).await;
            // Read after the lists, so that a user that was just created is not taken for an unknown one.
            let mut entries = register.read().await?;
            register.restore_lost(&mut entries, &listed).await?;

            let entries = &entries;
            let repairs = nodes.iter().zip(listed);
            let repairs = repairs.map(|(node, listed)| async move {
                let mut repaired = Vec::new();
                (
                    repair_node(node, listed, entries, &mut repaired).await,
                    repaired,
                )
            });
            let (results, repaired): (Vec<_>, Vec<_>) = join_all(repairs).await.into_iter().unzip();
            let repaired = repaired.concat();

            // The repair may have undone a creation or removal that ran meanwhile. Both write the register first.
            if !repaired.is_empty() {
                let current = register.read().await?;
                if repaired
                    .iter()
                    .any(|task| current.get(task) != entries.get(task))
                {
                    continue;
                }
            }
            return results.into_iter().collect();
        }
    }

    /// Fails if one of the servers is part of `state_incarnation`. Logs once if everybody can log in.
    pub async fn check_separate(&self, state_incarnation: &str) -> Result<(), Error> {
        let nodes = self.admin.list_nodes().await?;
        for node in &nodes {
            let info: String = node.run(cmd("INFO").arg("server")).await?;
            let run_id = info
                .lines()
                .find_map(|line| line.strip_prefix("run_id:"))
                .map_or("", str::trim);
            if !run_id.is_empty() && state_incarnation.contains(run_id) {
                return Err(Error::SharedRedis);
            }

            if !self.has_warned.load(Relaxed) && users::is_open_to_everybody(node).await? {
                self.has_warned.store(true, Relaxed);
                tracing::warn!(
                    server = %node.address,
                    "the default user of the Redis for tasks needs no password, so pods can read the keys of all tasks"
                );
            }
        }
        Ok(())
    }

    /// Returns the variables for the pods of a task.
    pub fn list_variables(&self, account: &Account) -> BTreeMap<String, String> {
        let Account { name, password } = account;
        let host = self.address.host_str().unwrap_or_default();
        let port = self.address.port().unwrap_or(6379);
        // Client libraries do not know the schemes for clusters.
        let scheme = self.address.scheme().trim_end_matches("-cluster");
        let variables = [
            (
                "REDIS_URL",
                format!("{scheme}://{name}:{password}@{host}:{port}"),
            ),
            ("REDIS_USERNAME", name.clone()),
            ("REDIS_PASSWORD", password.clone()),
            ("REDIS_PREFIX", format!("{name}:")),
        ];
        variables
            .into_iter()
            .map(|(variable, value)| (variable.to_owned(), value))
            .collect()
    }
}

async fn create_user(node: &ClusterNode, task: TaskId, hash: &str) -> Result<(), Error> {
    let rules = CommandRules::read(node).await?;
    users::set_user(node, task, hash, &rules).await
}

/// Changes the `listed` users of a node to those of the register. Adds a task to `repaired` before it changes its user,
/// because a command may take effect although its answer is lost.
async fn repair_node(
    node: &ClusterNode,
    listed: Result<UserList, Error>,
    entries: &BTreeMap<TaskId, UserEntry>,
    repaired: &mut Vec<TaskId>,
) -> Result<(), Error> {
    let listed = listed?;
    let rules = CommandRules::read(node).await?;
    let fingerprint = rules.fingerprint();

    for (task, entry) in entries {
        match entry {
            UserEntry::Active(hash)
                if !listed
                    .get(task)
                    .is_some_and(|user| user.hash == *hash && user.fingerprint == fingerprint) =>
            {
                repaired.push(*task);
                users::set_user(node, *task, hash, &rules).await?;
            }
            UserEntry::Deleted(_) if listed.contains_key(task) => {
                repaired.push(*task);
                users::delete_user(node, *task).await?;
            }
            _ => {}
        }
    }
    Ok(())
}
