//! Follows the changes of a collection of objects across connections. The caller lists the objects, and pauses after a
//! failure.
//!
//! The watcher of `kube::runtime` does not fit. It opens a stream that has ended again without a pause and without
//! telling its caller, and it never lists again if the request for a watch is itself answered with 410.

use std::time::Duration;

use http::StatusCode;
use kube::Client;
use serde_json::Value;
use tokio::time::{Instant, timeout};

use crate::{
    api::{Accept, Call, Error, WatchEvents, open_stream},
    view,
};

/// Shortest life of a healthy stream. A shorter one is a failure, because a proxy may close every stream immediately.
const MIN_STREAM_DURATION: Duration = Duration::from_secs(1);

/// Time limits of a watch.
#[derive(Debug, Clone, Copy)]
pub struct WatchLimits {
    /// Time in which the API server must begin its response.
    pub response_timeout: Duration,
    /// Time after which the API server closes a stream. The next stream continues from there.
    pub stream_duration: Duration,
    /// Silence after which a connection counts as dead.
    pub max_silence: Duration,
}

/// Result of waiting for a watch.
#[derive(Debug)]
pub enum WatchUpdate {
    /// The caller has to list all objects, and to pass the version of the list to [`ObjectWatch::resume_from`].
    ListNeeded,
    /// This object was created or changed.
    Set(Value),
    /// This object was deleted.
    Removed(Value),
    /// A healthy stream has ended, with this error if it was interrupted. That is not a failure, because many proxies
    /// interrupt long connections.
    Ended(Option<Error>),
}

/// Watch of a collection. Each new stream continues where the previous one stopped.
pub struct ObjectWatch {
    client: Client,
    path: String,
    label_selector: Option<&'static str>,
    limits: WatchLimits,
    accept: Accept,
    /// Builds the requests, if they are sent as another user.
    account: Option<crate::api::Api>,
    /// Version up to which the caller knows all changes. `None` if all objects have to be listed.
    version: Option<String>,
    /// Open stream, and the time at which it began.
    stream: Option<(WatchEvents, Instant)>,
}

impl ObjectWatch {
    /// Creates a watch of the collection at `path`. Sends no request yet.
    pub fn new(
        client: Client,
        path: &str,
        label_selector: Option<&'static str>,
        limits: WatchLimits,
    ) -> Self {
        Self {
            client,
            path: path.to_owned(),
            label_selector,
            limits,
            accept: Accept::Object,
            account: None,
            version: None,
            stream: None,
        }
    }

    /// Asks for another part of each object than the whole.
    pub(crate) fn accepting(self, accept: Accept) -> Self {
        Self { accept, ..self }
    }

    /// Watches as the user of this session.
    pub(crate) fn acting_as(self, account: crate::api::Api) -> Self {
        Self {
            account: Some(account),
            ..self
        }
    }

    /// Continues with the changes after a list with this `resourceVersion`.
    pub fn resume_from(&mut self, version: String) {
        self.version = Some(version);
    }

    /// Lets the next update ask for a list.
    pub(crate) fn list_again(&mut self) {
        self.version = None;
    }

    /// Waits for the next update. Opens a stream if there is none.
    ///
    /// # Errors
    /// If no stream can be opened, or it ends immediately. The caller should pause, and then call this again.
    pub async fn next_update(&mut self) -> Result<WatchUpdate, Error> {
        let (mut events, opened) = match (self.stream.take(), self.version.clone()) {
            (Some(stream), _) => stream,
            (None, Some(version)) => (self.open_events(&version).await?, Instant::now()),
            (None, None) => return Ok(WatchUpdate::ListNeeded),
        };
        let error = match self.read_change(&mut events).await {
            Ok(Some(change)) => {
                self.stream = Some((events, opened));
                return Ok(change);
            }
            Ok(None) => None,
            Err(error) => Some(error),
        };
        if opened.elapsed() >= MIN_STREAM_DURATION {
            return Ok(WatchUpdate::Ended(error));
        }
        Err(error.unwrap_or_else(|| Error::Later("the stream ended immediately".to_owned())))
    }

    async fn open_events(&mut self, version: &str) -> Result<WatchEvents, Error> {
        let seconds = self.limits.stream_duration.as_secs().to_string();
        let mut query = vec![
            ("watch", "true"),
            ("allowWatchBookmarks", "true"),
            ("resourceVersion", version),
            ("timeoutSeconds", seconds.as_str()),
        ];
        if let Some(selector) = self.label_selector {
            query.insert(0, ("labelSelector", selector));
        }

        let call = Call::get(&self.path, &query, self.accept);
        let request = match &self.account {
            Some(account) => account.build_request(&call)?,
            None => call.to_request(),
        };

        let opened = open_stream(&self.client, request, self.limits.response_timeout).await;
        if let Some(refusal) = opened.as_ref().err().and_then(Error::refusal) {
            self.forget_if_expired(refusal.code.into());
        }
        opened.map(WatchEvents::from_body)
    }

    /// Returns the next change of an object, or `None` at the end of the stream.
    async fn read_change(
        &mut self,
        events: &mut WatchEvents,
    ) -> Result<Option<WatchUpdate>, Error> {
        let max_silence = self.limits.max_silence;
        loop {
            let Ok(next) = timeout(max_silence, events.next()).await else {
                return Err(Error::Later(format!(
                    "the API server sent nothing for {} s",
                    max_silence.as_secs()
                )));
            };
            let Some(mut event) = next? else {
                return Ok(None);
            };

            let object = event.get_mut("object").map(Value::take).unwrap_or_default();
            let event_type = view::text(&event, "/type");
            if event_type == "ERROR" {
                self.forget_if_expired(view::int(&object, "/code"));
                return Err(Error::Later(view::text(&object, "/message").to_owned()));
            }

            let version = view::text(&object, "/metadata/resourceVersion");
            if !version.is_empty() {
                self.version = Some(version.to_owned());
            }
            match event_type {
                "ADDED" | "MODIFIED" => return Ok(Some(WatchUpdate::Set(object))),
                "DELETED" => return Ok(Some(WatchUpdate::Removed(object))),
                // A bookmark has only a version.
                _ => {}
            }
        }
    }

    /// Requests a new list if the API server no longer knows the version.
    fn forget_if_expired(&mut self, code: i64) {
        if code == i64::from(StatusCode::GONE.as_u16()) {
            self.version = None;
        }
    }
}
