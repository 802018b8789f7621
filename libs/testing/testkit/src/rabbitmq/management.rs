//! The broker's management API. It responds in milliseconds; the command line tools start a virtual machine first.

use rustix::process::{Pid, getpid, test_kill_process};
use serde_json::{Value, json};

use crate::http;

/// Description of a vhost, before the id of the process that created it.
const OWNER_PREFIX: &str = "test process ";

/// Number of messages in a queue.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct QueueDepth {
    /// Name of the queue.
    pub queue: String,
    /// Messages that wait for a consumer.
    pub ready: u64,
    /// Messages that consumers have not acknowledged yet.
    pub unacknowledged: u64,
}

pub(super) async fn create_vhost(management: &str, name: &str) -> Result<(), String> {
    let existing = get_json(&format!("{management}/api/vhosts/{name}"))
        .await
        .unwrap_or_default();
    if let Some(owner) = read_owner(&existing)
        .filter(|owner| *owner != getpid() && test_kill_process(*owner).is_ok())
    {
        return Err(format!(
            "the process {owner:?} uses the vhost {name}; give each test a name of its own"
        ));
    }

    delete_vhost(management, name).await?;
    let owner = json!({"description": format!("{OWNER_PREFIX}{}", std::process::id())});
    let created = http()
        .put(format!("{management}/api/vhosts/{name}"))
        .json(&owner)
        .send()
        .await;
    let created = created.and_then(reqwest::Response::error_for_status);
    created
        .map(drop)
        .map_err(|e| format!("cannot create the vhost {name}: {e}"))
}

/// Returns the process that created a vhost.
fn read_owner(vhost: &Value) -> Option<Pid> {
    Pid::from_raw(
        vhost["description"]
            .as_str()?
            .strip_prefix(OWNER_PREFIX)?
            .parse()
            .ok()?,
    )
}

pub(super) async fn delete_vhost(management: &str, name: &str) -> Result<(), String> {
    let deleted = http()
        .delete(format!("{management}/api/vhosts/{name}"))
        .send()
        .await;
    let deleted = deleted.map_err(|e| format!("cannot delete the vhost {name}: {e}"))?;
    match deleted.status().as_u16() {
        204 | 404 => Ok(()),
        status => Err(format!("cannot delete the vhost {name}: status {status}")),
    }
}

pub(super) async fn delete_abandoned_vhosts(management: &str) -> Result<(), String> {
    for vhost in get_json(&format!("{management}/api/vhosts"))
        .await?
        .as_array()
        .into_iter()
        .flatten()
    {
        if read_owner(vhost).is_some_and(|owner| test_kill_process(owner).is_err()) {
            delete_vhost(management, vhost["name"].as_str().unwrap_or_default()).await?;
        }
    }
    Ok(())
}

pub(super) async fn queue_depths(management: &str, vhost: &str) -> Result<Vec<QueueDepth>, String> {
    let queues = get_json(&format!(
        "{management}/api/queues/{vhost}?disable_stats=true&enable_queue_totals=true"
    ))
    .await?;
    let queues = queues
        .as_array()
        .ok_or_else(|| format!("not a list of queues: {queues}"))?;
    Ok(queues.iter().map(parse_depth).collect())
}

fn parse_depth(queue: &Value) -> QueueDepth {
    let count = |field: &str| queue[field].as_u64().unwrap_or(0);
    QueueDepth {
        queue: queue["name"].as_str().unwrap_or_default().to_owned(),
        ready: count("messages_ready"),
        unacknowledged: count("messages_unacknowledged"),
    }
}

/// Checks that the node serves and sees at least `wanted` running nodes, itself included.
pub(super) async fn check_nodes(management: &str, wanted: usize) -> Result<(), String> {
    let nodes = get_json(&format!("{management}/api/nodes")).await?;
    let running = |node: &&Value| node["running"].as_bool().unwrap_or(false);
    let running = nodes
        .as_array()
        .map_or(0, |nodes| nodes.iter().filter(running).count());
    if running < wanted {
        return Err(format!("{running} of {wanted} nodes run"));
    }
    Ok(())
}

async fn get_json(url: &str) -> Result<Value, String> {
    let response = http()
        .get(url)
        .send()
        .await
        .and_then(reqwest::Response::error_for_status);
    let response = response.map_err(|e| e.to_string())?;
    response.json().await.map_err(|e| e.to_string())
}
