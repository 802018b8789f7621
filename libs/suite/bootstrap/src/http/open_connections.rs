//! Accepts connections up to a limit. At the limit, silent connections make room for new ones, so that they cannot
//! starve probes and clients that have something to say.

use std::{
    collections::HashMap,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use tokio::{
    net::{TcpListener, TcpStream},
    task::{AbortHandle, Id, JoinError, JoinSet},
    time::{Instant, sleep, timeout},
};
use tokio_util::sync::CancellationToken;

use super::accept_failures::AcceptFailures;
use crate::open_files::read_open_files_limit;

/// Pause between two searches for silent connections, and after a failed accept.
const SEARCH_PAUSE: Duration = Duration::from_millis(50);
/// Time without a new request after which a connection may have to make room. A client needs far less to send the head
/// of its first request.
const MIN_SILENCE: Duration = Duration::from_secs(1);
/// Each search closes at most one connection in this many.
const CLOSED_SHARE: usize = 8;
/// Files that connections leave to stores, the broker and the process itself.
const RESERVED_FILES: u64 = 96;

/// Requests of one connection.
pub(super) struct ConnectionUse {
    accepted_at: Instant,
    /// Milliseconds from `accepted_at` to the last request, plus one; 0 before the first.
    last_request: AtomicU64,
    /// Cancelled when the connection should end after its current requests.
    pub(super) closing: CancellationToken,
}

impl ConnectionUse {
    /// Records a request, and returns the age of the connection.
    pub(super) fn record_request(&self) -> Duration {
        let age = self.accepted_at.elapsed();
        let millis = u64::try_from(age.as_millis()).unwrap_or_default();
        self.last_request.store(millis + 1, Ordering::Relaxed);
        age
    }

    fn has_requests(&self) -> bool {
        self.last_request.load(Ordering::Relaxed) > 0
    }

    fn silent_since(&self) -> Instant {
        self.accepted_at + Duration::from_millis(self.last_request.load(Ordering::Relaxed))
    }
}

/// Connections of one server.
pub(super) struct OpenConnections {
    capacity: usize,
    running: JoinSet<()>,
    /// Connections that have not been told to close.
    kept: HashMap<Id, (Arc<ConnectionUse>, AbortHandle)>,
    next_search: Instant,
    failures: AcceptFailures,
}

impl OpenConnections {
    /// Allows `limit` connections, or fewer if the process may not open as many files.
    pub(super) fn new(limit: usize) -> Self {
        let files = read_open_files_limit()
            .map(|files| files.saturating_sub(RESERVED_FILES).max(files / 2));
        let capacity = files
            .and_then(|files| usize::try_from(files).ok())
            .map_or(limit, |files| files.min(limit));
        let failures = AcceptFailures::default();
        Self {
            capacity,
            running: JoinSet::new(),
            kept: HashMap::new(),
            next_search: Instant::now(),
            failures,
        }
    }

    /// Returns the next connection, once there is room for it.
    pub(super) async fn accept(&mut self, listener: &TcpListener) -> TcpStream {
        let stream = loop {
            tokio::select! {
                biased;
                Some(ended) = self.running.join_next_with_id() => self.forget(ended),
                accepted = listener.accept() => match accepted {
                    Ok((stream, _)) => break stream,
                    Err(error) => {
                        self.failures.record(&error);
                        self.close_silent_connections();
                        sleep(SEARCH_PAUSE).await;
                    }
                },
            }
        };

        while self.running.len() >= self.capacity.max(1) {
            self.close_silent_connections();
            if let Ok(Some(ended)) = timeout(SEARCH_PAUSE, self.running.join_next_with_id()).await {
                self.forget(ended);
            }
        }
        stream
    }

    /// Starts the task of an accepted connection.
    pub(super) fn spawn<F: Future<Output = ()> + Send + 'static>(
        &mut self,
        serve: impl FnOnce(Arc<ConnectionUse>) -> F,
    ) {
        let closing = CancellationToken::new();
        let usage = Arc::new(ConnectionUse {
            accepted_at: Instant::now(),
            last_request: AtomicU64::new(0),
            closing,
        });
        let task = self.running.spawn(serve(usage.clone()));
        self.kept.insert(task.id(), (usage, task));
    }

    /// Lets all connections finish their requests, for at most `limit`.
    pub(super) async fn drain(mut self, limit: Duration) {
        self.kept
            .values()
            .for_each(|(usage, _)| usage.closing.cancel());
        if timeout(limit, async {
            while self.running.join_next().await.is_some() {}
        })
        .await
        .is_err()
        {
            tracing::warn!(
                connections = self.running.len(),
                "time limit reached; closing open connections"
            );
        }
    }

    fn forget(&mut self, ended: Result<(Id, ()), JoinError>) {
        self.kept
            .remove(&ended.map_or_else(|error| error.id(), |(id, ())| id));
    }

    /// Closes connections that have sent no request. If there are none, tells those whose last request is oldest to end
    /// after their responses.
    fn close_silent_connections(&mut self) {
        let now = Instant::now();
        if now < self.next_search {
            return;
        }
        self.next_search = now + SEARCH_PAUSE;

        let all = self
            .kept
            .iter()
            .map(|(id, (usage, _))| (usage.has_requests(), usage.silent_since(), *id));
        let mut silent: Vec<_> = all
            .filter(|(_, since, _)| *since + MIN_SILENCE <= now)
            .collect();
        silent.sort_unstable_by_key(|(has_requests, since, _)| (*has_requests, *since));

        let Some(&(have_requests, ..)) = silent.first() else {
            return;
        };
        let chosen = silent
            .into_iter()
            .take_while(|(has_requests, ..)| *has_requests == have_requests);
        for (.., id) in chosen.take(self.capacity.div_ceil(CLOSED_SHARE)) {
            match self.kept.remove(&id) {
                Some((usage, _)) if usage.has_requests() => usage.closing.cancel(),
                Some((_, task)) => task.abort(),
                None => {}
            }
        }
    }
}
