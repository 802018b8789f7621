//! Simulated logs of pods.

use std::{convert::Infallible, sync::Arc};

use ::http::Response;
use bytes::Bytes;
use futures::stream;
use http_body::Frame;
use http_body_util::{BodyExt, StreamBody};
use jiff::{SignedDuration, Timestamp};
use schema::kinds::Kind;
use serde_json::Value;
use tokio::sync::watch::Receiver;

use super::{ResponseBody, build_response, query::Query, route::Target};
use crate::{
    cluster::Cluster,
    failure::Failure,
    json::{items, text},
    store::Key,
};

pub(super) fn answer_log(
    cluster: &Arc<Cluster>,
    target: &Target,
    query: &Query,
) -> Result<Response<ResponseBody>, Failure> {
    let pod = cluster
        .read_store(|store| store.get(&target.key()).cloned())
        .ok_or_else(|| Failure::not_found(target.resource, &target.name))?;
    if target.resource.id != Kind::Pod {
        return Err(Failure::no_such_path());
    }

    let container = match query.get("container") {
        Some(name)
            if find_container(&pod, "spec", ["containers", "initContainers"], name).is_some() =>
        {
            name
        }
        Some(name) => {
            return Err(Failure::bad_request(format!(
                "container {name} is not valid for pod {}",
                target.name
            )));
        }
        None => only_container(&pod).ok_or_else(|| {
            Failure::bad_request(format!(
                "a container name must be specified for pod {}",
                target.name
            ))
        })?,
    };

    if simulated_lines(&pod, container).is_empty() {
        let why = format!(
            "container {container:?} in pod {:?} is waiting to start: ContainerCreating",
            target.name
        );
        return Err(Failure::bad_request(why));
    }

    let tail = query
        .get_number("tailLines")
        .and_then(|n| usize::try_from(n).ok())
        .unwrap_or(usize::MAX);
    let since = query
        .get("sinceTime")
        .and_then(|time| time.parse::<Timestamp>().ok());
    let lines = simulated_lines(&pod, container).len();
    let skip = if since > Some(start_time(&pod, container)) {
        lines
    } else {
        lines.saturating_sub(tail)
    };

    let log = LogStream {
        key: target.key(),
        container: container.to_owned(),
        sent: skip,
        follow: query.is_true("follow"),
        has_timestamps: query.is_true("timestamps"),
    };

    let start = (cluster.clone(), cluster.watch_versions(), log, false);
    let frames = stream::unfold(
        start,
        |(cluster, mut versions, mut log, has_ended)| async move {
            if has_ended {
                return None;
            }
            let (text, has_ended) = log.next_lines(&cluster, &mut versions).await;
            Some((
                Ok::<_, Infallible>(Frame::data(Bytes::from(text))),
                (cluster, versions, log, has_ended),
            ))
        },
    );

    Ok(build_response(
        200,
        "text/plain",
        StreamBody::new(frames).boxed_unsync(),
    ))
}

struct LogStream {
    key: Key,
    container: String,
    sent: usize,
    follow: bool,
    has_timestamps: bool,
}

impl LogStream {
    /// Returns the next lines, and true if they are the last.
    async fn next_lines(
        &mut self,
        cluster: &Cluster,
        versions: &mut Receiver<u64>,
    ) -> (String, bool) {
        loop {
            versions.mark_unchanged();
            let Some(pod) = cluster.read_store(|store| store.get(&self.key).cloned()) else {
                return (String::new(), true);
            };

            let lines = simulated_lines(&pod, &self.container);
            let is_init_container =
                find_container(&pod, "spec", ["initContainers"], &self.container).is_some();
            let has_ended = !self.follow
                || is_init_container
                || matches!(text(&pod, "status.phase"), "Succeeded" | "Failed");

            if has_ended || lines.len() > self.sent {
                let start = start_time(&pod, &self.container);
                // Each line has a different time, as on a real cluster.
                let times = (0..).map(|number| start + SignedDuration::from_nanos(number));
                let new = lines.iter().zip(times).skip(self.sent);
                let new: String = if self.has_timestamps {
                    new.map(|(line, time)| format!("{time} {line}\n")).collect()
                } else {
                    new.map(|(line, _)| format!("{line}\n")).collect()
                };
                self.sent = lines.len().max(self.sent);
                return (new, has_ended);
            }

            if versions.changed().await.is_err() {
                return (String::new(), true);
            }
        }
    }
}

/// Returns the name of a pod's container, if it has one only.
fn only_container(pod: &Value) -> Option<&str> {
    match items(pod, "spec.containers") {
        [container] => Some(text(container, "name")),
        _ => None,
    }
}

/// Finds a container in some of a pod's lists.
fn find_container<'a, const N: usize>(
    pod: &'a Value,
    part: &str,
    lists: [&str; N],
    container: &str,
) -> Option<&'a Value> {
    lists.into_iter().find_map(|list| {
        items(pod, &format!("{part}.{list}"))
            .iter()
            .find(|c| text(c, "name") == container)
    })
}

/// Returns the time at which a container started.
fn start_time(pod: &Value, container: &str) -> Timestamp {
    let status = find_container(
        pod,
        "status",
        ["containerStatuses", "initContainerStatuses"],
        container,
    );
    let states = ["state.running", "state.terminated", "lastState.terminated"];
    states
        .into_iter()
        .find_map(|state| text(status?, &format!("{state}.startedAt")).parse().ok())
        .unwrap_or_default()
}

/// Returns the simulated output of a container; empty before it started.
fn simulated_lines(pod: &Value, container: &str) -> Vec<String> {
    let status = find_container(
        pod,
        "status",
        ["containerStatuses", "initContainerStatuses"],
        container,
    );
    let image = find_container(pod, "spec", ["containers", "initContainers"], container);
    let (Some(status), Some(image)) = (status, image.map(|c| text(c, "image"))) else {
        return Vec::new();
    };

    let ended = [
        &status["state"]["terminated"],
        &status["lastState"]["terminated"],
    ]
    .into_iter()
    .find(|t| t.is_object());
    if ended.is_none() && !status["state"]["running"].is_object() {
        return Vec::new();
    }

    let name = text(pod, "metadata.name");
    let mut lines = vec![
        format!("simulated: container {container} of pod {name} started; no process runs"),
        format!(
            "simulated: image {image} was not pulled; a real cluster would show its output here"
        ),
    ];
    if let Some(ended) = ended {
        lines.push(format!(
            "simulated: ended with exit code {} ({})",
            ended["exitCode"],
            text(ended, "reason")
        ));
    }
    lines
}
