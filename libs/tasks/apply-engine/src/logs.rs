//! Reads the logs of a task's pods.

mod excerpts;
mod follow;
mod followed_container;
mod lines;
mod selection;

use bytes::Bytes;
pub(crate) use excerpts::read_log_excerpts;
use futures::{
    StreamExt as _,
    future::ready,
    stream::{self, BoxStream},
};
use http_body_util::BodyExt as _;
use kube::client::Body;
use lines::{LineBuffer, prefix_lines};
use schema::kinds::Kind;
use selection::PodSelection;
use serde_json::Value;
use task_model::Rendered;

use self::selection::find_selected_pods;
use crate::{
    StepError,
    api::{Accept, Api, Call, Error, collection_path},
    check::Checker,
    task_api::TaskApi,
    view,
};

/// Selects log lines.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LogOptions {
    /// `Kind/name` of an object or pod. If empty, every object with pods.
    pub object: String,
    /// Container name. If empty, every container.
    pub container: String,
    /// Keeps the stream open for new lines, also of pods and containers that start later.
    pub follow: bool,
    /// Number of last lines per container. Containers that start while the logs are followed are read from their start.
    pub tail: u32,
}

/// Maximum number of containers whose logs are read at the same time. Each container takes a connection to the API
/// server.
const MAX_CONTAINERS: usize = 20;

/// Container of a pod.
#[derive(Debug)]
struct LogSource {
    namespace: String,
    pod: String,
    container: String,
}

/// Reads the logs of pods.
pub(crate) struct LogReader {
    pub cluster: TaskApi,
    pub checker: Checker,
}

impl LogReader {
    /// See [`Session::logs`](crate::Session::logs).
    pub(crate) async fn logs(
        self,
        rendered: &Rendered,
        options: &LogOptions,
    ) -> Result<BoxStream<'static, Bytes>, StepError> {
        let selection = PodSelection::new(rendered, &options.object)?;
        let pods = find_selected_pods(&self.cluster, &selection).await?;
        let sources: Vec<_> = pods
            .iter()
            .flat_map(|pod| LogSource::list(pod, &options.container))
            .collect();

        if sources.is_empty() {
            return Err(selection.explain_missing_logs(options));
        }
        if options.follow {
            return Ok(follow::follow_logs(
                self.cluster,
                self.checker,
                selection,
                options,
                &pods,
            ));
        }

        let all = sources.len();
        let has_prefix = sources.len() > 1;
        let logs = sources
            .iter()
            .take(MAX_CONTAINERS)
            .map(|source| self.read_log(source, options.tail, has_prefix));
        Ok(stream::select_all(logs)
            .chain(stream::iter(describe_skipped(all)))
            .boxed())
    }

    /// Reads the log of a container. If it is incomplete, the last line says why.
    fn read_log(
        &self,
        source: &LogSource,
        tail: u32,
        has_prefix: bool,
    ) -> BoxStream<'static, Bytes> {
        let call = source.build_call(&[("tailLines", &tail.to_string())]);
        let prefix = if has_prefix {
            source.prefix()
        } else {
            String::new()
        };

        let parts = open_log(self.cluster.api.clone(), call)
            .map(Some)
            .chain(stream::iter([None]));

        let lines = parts.scan(LineBuffer::default(), move |buffer, part| {
            let lines = match part {
                Some(Ok(part)) => prefix_lines(&buffer.add(&part), &prefix),
                Some(Err(error)) => {
                    let rest = prefix_lines(&buffer.take_rest(), &prefix);
                    [rest, format!("{prefix}({error})\n").into_bytes()].concat()
                }
                None => prefix_lines(&buffer.take_rest(), &prefix),
            };
            ready(Some(Bytes::from(lines)))
        });
        lines.filter(|lines| ready(!lines.is_empty())).boxed()
    }
}

impl LogSource {
    /// Returns the containers of a pod in the order of their start. If `wanted` is not empty, only the one with this
    /// name.
    fn list(pod: &Value, wanted: &str) -> Vec<Self> {
        let lists = ["/spec/initContainers", "/spec/containers"];
        let names = lists
            .into_iter()
            .flat_map(|list| view::list(pod, list))
            .map(|c| view::text(c, "/name"));
        names
            .filter(|name| wanted.is_empty() || *name == wanted)
            .map(|container| Self {
                namespace: view::text(pod, "/metadata/namespace").to_owned(),
                pod: view::text(pod, "/metadata/name").to_owned(),
                container: container.to_owned(),
            })
            .collect()
    }

    /// Returns the beginning of each line if there are several containers.
    fn prefix(&self) -> String {
        format!("{}/{}: ", self.pod, self.container)
    }

    fn build_call(&self, query: &[(&str, &str)]) -> Call {
        let kind = Kind::Pod.definition();
        let path = format!(
            "{}/{}/log",
            collection_path(kind, &self.namespace),
            self.pod
        );
        // The API server expects `Accept: application/json` here, too, although the log is plain text.
        Call::get(
            &path,
            &[query, &[("container", self.container.as_str())]].concat(),
            Accept::Object,
        )
    }
}

/// Reason why a log is incomplete.
#[derive(Debug, thiserror::Error)]
enum LogError {
    /// The API server sent nothing, for example because the container has not started.
    #[error("{0}")]
    NotOpened(Error),
    #[error("the log is incomplete, because the connection to the API server was lost: {0}")]
    Interrupted(String),
}

/// Returns the parts of a log. The request is sent when the first part is read, so that a node that does not respond
/// delays no other log.
fn open_log(api: Api, call: Call) -> BoxStream<'static, Result<Bytes, LogError>> {
    let opened = stream::once(async move { api.open_stream(&call).await });
    let parts = opened.flat_map(|opened| match opened {
        Ok(body) => read_body(body),
        Err(error) => stream::iter([Err(LogError::NotOpened(error))]).boxed(),
    });
    parts.boxed()
}

/// Returns the parts of a response. Ends after the first error.
fn read_body(body: Body) -> BoxStream<'static, Result<Bytes, LogError>> {
    let parts = stream::unfold(Some(body.into_data_stream()), |parts| async move {
        let mut parts = parts?;
        match parts.next().await? {
            Ok(part) => Some((Ok(part), Some(parts))),
            Err(error) => Some((Err(LogError::Interrupted(error.to_string())), None)),
        }
    });
    parts.boxed()
}

/// Returns the line that reports skipped containers, if there are any.
fn describe_skipped(all: usize) -> Option<Bytes> {
    let text =
        "containers; name an object as Kind/name, one of its pods as Pod/name, or a container";
    (all > MAX_CONTAINERS).then(|| format!("({MAX_CONTAINERS} of {all} {text})\n").into())
}
