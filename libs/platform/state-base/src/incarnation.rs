//! Identifies the masters and their starts.

use futures::future::try_join_all;
use redis::cmd;
use redis_client::Client;

use crate::Error;

/// Returns address and run id of each master.
pub async fn read_incarnation(client: &Client) -> Result<String, Error> {
    let masters = client.list_masters().await?;
    let incarnations = masters.iter().map(|master| async move {
        let info: String = client.run_on(master, cmd("INFO").arg("server")).await?;
        Ok::<_, Error>(format!("{master} {}", find_run_id(&info)))
    });
    Ok(try_join_all(incarnations).await?.join(", "))
}

fn find_run_id(info: &str) -> &str {
    info.lines()
        .find_map(|line| line.strip_prefix("run_id:"))
        .unwrap_or_default()
        .trim()
}
