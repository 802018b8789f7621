//! Watches: stream the log with bookmarks, and answer 410 for changes that were dropped.

use std::{collections::VecDeque, convert::Infallible, sync::Arc, time::Duration};

use ::http::Response;
use bytes::Bytes;
use futures::stream;
use http_body::Frame;
use http_body_util::{BodyExt, StreamBody};
use serde_json::{Value, json};
use tokio::{sync::watch::Receiver, time::Instant};

use super::{ObjectRequest, ResponseBody, build_response, list, metadata_only};
use crate::{
    cluster::Cluster,
    failure::Failure,
    json::put,
    selector::Selection,
    store::{ChangeRecord, Store},
};

/// Interval between bookmarks; the API server sends them about once a minute.
const BOOKMARK_INTERVAL: Duration = Duration::from_secs(60);
/// Longest duration of a watch, and the default.
const MAX_DURATION: Duration = Duration::from_secs(1800);

struct Watch {
    cluster: Arc<Cluster>,
    filter: WatchFilter,
    versions: Receiver<u64>,
    /// Version up to which all durable changes were sent.
    sent: u64,
    queue: VecDeque<Bytes>,
    next_bookmark: Option<Instant>,
    end: Instant,
    has_ended: bool,
}

struct WatchFilter {
    resource: &'static crate::resource::Resource,
    namespace: String,
    selection: Selection,
    metadata: bool,
}

pub(super) fn answer_watch(
    cluster: &Arc<Cluster>,
    request: &ObjectRequest,
) -> Result<Response<ResponseBody>, Failure> {
    let filter = WatchFilter {
        resource: request.target.resource,
        namespace: request.target.namespace.clone(),
        selection: list::parse_selection(request)?,
        metadata: request.accept.contains("as=PartialObjectMetadata"),
    };

    let mut versions = cluster.watch_versions();
    versions.mark_changed();
    let now = Instant::now();
    let seconds = request
        .query
        .get_number("timeoutSeconds")
        .filter(|s| *s > 0);
    let bookmarks = request.query.is_true("allowWatchBookmarks");

    let mut watch = Watch {
        cluster: cluster.clone(),
        filter,
        versions,
        sent: 0,
        queue: VecDeque::new(),
        next_bookmark: bookmarks.then_some(now + BOOKMARK_INTERVAL),
        end: now
            + seconds
                .map_or(MAX_DURATION, Duration::from_secs)
                .min(MAX_DURATION),
        has_ended: false,
    };
    watch.start_from(
        request.query.get_number("resourceVersion").unwrap_or(0),
        request.query.is_true("sendInitialEvents"),
    );

    let frames = stream::unfold(watch, |mut watch| async move {
        let bytes = watch.next().await?;
        Some((Ok::<_, Infallible>(Frame::data(bytes)), watch))
    });
    Ok(build_response(
        200,
        "application/json",
        StreamBody::new(frames).boxed_unsync(),
    ))
}

impl Watch {
    /// Starts the stream: version 0 sends all objects first, then their changes.
    fn start_from(&mut self, version: u64, initial: bool) {
        let cluster = self.cluster.clone();
        cluster.read_store(|store| {
            self.sent = version;
            if version == 0 || initial {
                self.send_all(store);
            } else if version < store.compacted_version() {
                self.fail_too_old(version, store);
            }
        });
        if initial && !self.has_ended {
            self.send_bookmark(&json!({"k8s.io/initial-events-end": "true"}));
        }
    }

    /// Sends all objects that are durable.
    fn send_all(&mut self, store: &Store) {
        self.sent = self.cluster.durable_version();
        let scope = (self.filter.resource, self.filter.namespace.as_str());
        match list::objects_at_version(store, scope, &self.filter.selection, self.sent) {
            Ok(objects) => objects
                .iter()
                .for_each(|(_, object)| self.send("ADDED", object)),
            Err(_) => self.fail_too_old(self.sent, store),
        }
    }

    fn fail_too_old(&mut self, version: u64, store: &Store) {
        let failure = Failure::expired(format!(
            "too old resource version: {version} ({})",
            store.compacted_version()
        ));
        self.push(&json!({"type": "ERROR", "object": failure.to_status()}));
        self.has_ended = true;
    }

    async fn next(&mut self) -> Option<Bytes> {
        loop {
            if let Some(bytes) = self.queue.pop_front() {
                return Some(bytes);
            }
            if self.has_ended {
                return None;
            }
            self.wait_for_events().await;
        }
    }

    async fn wait_for_events(&mut self) {
        let due = self.next_bookmark.map_or(self.end, |b| b.min(self.end));
        match tokio::time::timeout_at(due, self.versions.changed()).await {
            Ok(Ok(())) => {
                self.catch_up();
                // On a busy cluster the wait for changes never times out, but a watch without events needs its
                // bookmarks.
                if self.next_bookmark.is_some_and(|due| Instant::now() >= due) {
                    self.send_due_bookmark();
                }
            }
            Ok(Err(_)) => self.has_ended = true,
            Err(_) if Instant::now() >= self.end => self.has_ended = true,
            Err(_) => self.send_due_bookmark(),
        }
    }

    fn send_due_bookmark(&mut self) {
        self.send_bookmark(&json!({}));
        self.next_bookmark = Some(Instant::now() + BOOKMARK_INTERVAL);
    }

    fn catch_up(&mut self) {
        let cluster = self.cluster.clone();
        cluster.read_store(|store| {
            if self.sent < store.compacted_version() {
                return self.fail_too_old(self.sent, store);
            }
            let durable = cluster.durable_version();
            let changes = store
                .changes_after(self.sent)
                .take_while(|change| change.version <= durable);
            let events: Vec<_> = changes
                .filter_map(|change| self.filter.event_of(change))
                .collect();
            events
                .into_iter()
                .for_each(|(kind, object)| self.send(kind, &object));
            self.sent = durable.max(self.sent);
        });
    }

    fn send(&mut self, kind: &str, object: &Value) {
        let object = if self.filter.metadata {
            metadata_only(object)
        } else {
            object.clone()
        };
        self.push(&json!({"type": kind, "object": object}));
    }

    fn send_bookmark(&mut self, annotations: &Value) {
        let kind = self.filter.resource.kind;
        let version = self.filter.resource.api_version();
        let mut object = json!({"kind": kind, "apiVersion": version, "metadata": {"resourceVersion": self.sent.to_string()}});
        if annotations.as_object().is_some_and(|a| !a.is_empty()) {
            object["metadata"]["annotations"] = annotations.clone();
        }
        self.send("BOOKMARK", &object);
    }

    fn push(&mut self, event: &Value) {
        self.queue.push_back(Bytes::from(format!("{event}\n")));
    }
}

impl WatchFilter {
    /// Returns the event for a change of the log. A change may move an object into or out of the selection.
    fn event_of(&self, change: &ChangeRecord) -> Option<(&'static str, Arc<Value>)> {
        let namespace = self.namespace.is_empty() || *change.key.namespace == *self.namespace;
        if change.key.resource != self.resource.index() || !namespace {
            return None;
        }

        let before = change
            .before
            .as_ref()
            .filter(|object| self.selection.matches(object));
        let after = !change.removed && self.selection.matches(&change.after);
        match (before, after) {
            (None, false) => None,
            (None, true) => Some(("ADDED", change.after.clone())),
            (Some(_), true) => Some(("MODIFIED", change.after.clone())),
            (Some(_), false) if change.removed => Some(("DELETED", change.after.clone())),
            // An object that leaves the selection is sent as it was before, with the version of the change.
            (Some(last), false) => {
                let mut last = Value::clone(last);
                put(
                    &mut last,
                    "metadata.resourceVersion",
                    change.version.to_string(),
                );
                Some(("DELETED", Arc::new(last)))
            }
        }
    }
}
