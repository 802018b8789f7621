//! Reads the last lines of containers that have crashed.

use std::time::Duration;

use futures::{StreamExt as _, future::join_all};
use task_model::{LogExcerpt, limits::MAX_LOG_EXCERPTS};

use super::{LogSource, open_log};
use crate::{Crash, Observation, task_api::TaskApi};

/// Longest wait for a log. A node that does not answer must not delay the report of the crash.
const TIMEOUT: Duration = Duration::from_secs(3);
/// Number of lines that are requested.
const LINES: &str = "20";
/// Number of bytes that are requested. The API server cuts off the end, so this is far more than an excerpt keeps.
const BYTES: &str = "1048576";

/// See [`Session::read_log_excerpts`](crate::Session::read_log_excerpts).
pub(crate) async fn read_log_excerpts(
    cluster: &TaskApi,
    observation: &Observation,
) -> Vec<LogExcerpt> {
    let reads = observation
        .crashes
        .iter()
        .take(MAX_LOG_EXCERPTS)
        .map(async |crash| {
            let status = observation
                .objects
                .iter()
                .find(|status| status.object == crash.object)?;
            let (source, log) = tokio::time::timeout(TIMEOUT, read_log_end(cluster, crash))
                .await
                .ok()??;
            LogExcerpt::from_log(status, source.pod, source.container, &log)
        });
    join_all(reads).await.into_iter().flatten().collect()
}

async fn read_log_end(cluster: &TaskApi, crash: &Crash) -> Option<(LogSource, String)> {
    let ended = crash.container.clone()?;
    let source = LogSource {
        namespace: crash.object.namespace.clone(),
        pod: ended.pod,
        container: ended.name,
    };
    let previous = if ended.is_previous { "true" } else { "false" };
    let call = source.build_call(&[
        ("tailLines", LINES),
        ("limitBytes", BYTES),
        ("previous", previous),
    ]);

    let mut parts = open_log(cluster.api.clone(), call);
    let mut log = vec![];
    while let Some(part) = parts.next().await {
        log.extend_from_slice(&part.ok()?);
    }

    // The kubelet sends this with the status 200 if it has removed the container.
    let is_gone = log.starts_with(b"unable to retrieve container logs");
    (!is_gone).then(|| (source, String::from_utf8_lossy(&log).into_owned()))
}
