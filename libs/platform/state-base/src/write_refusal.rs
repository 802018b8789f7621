//! Finds out whether a master refuses writes.

use futures::future::join_all;
use redis::cmd;
use redis_client::{Client, CommandError};

/// Script that does nothing. Its first line declares that it may write, so Redis 7 refuses it whenever it would refuse
/// a write.
const EMPTY_WRITE: &str = "#!lua\nreturn 1";
/// Error codes of a server that is at `maxmemory`, cannot save its data, lacks replicas, or is a replica.
const REFUSAL_CODES: [&str; 4] = ["OOM", "MISCONF", "NOREPLICAS", "READONLY"];

/// Returns the answer of the first master that refuses writes.
pub async fn find_write_refusal(client: &Client) -> Option<String> {
    let masters = client.list_masters().await.ok()?;
    let mut command = cmd("EVAL");
    command.arg(EMPTY_WRITE).arg(0);
    let answers = join_all(
        masters
            .iter()
            .map(|master| client.run_on::<i64>(master, &command)),
    )
    .await;

    answers
        .into_iter()
        .filter_map(Result::err)
        .find(|failure| match failure {
            CommandError::Refused { error, .. } => error
                .code()
                .is_some_and(|code| REFUSAL_CODES.contains(&code)),
            _ => false,
        })
        .map(|refusal| refusal.to_string())
}
