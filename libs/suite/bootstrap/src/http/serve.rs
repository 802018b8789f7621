//! HTTP/1 and HTTP/2 server on one port, with limits for connections and time.

use std::{convert::Infallible, io, net::SocketAddr, pin::pin, time::Duration};

use axum::{Router, response::Response};
use futures::TryFutureExt as _;
use http::{Method, Request, Uri};
use hyper::{
    body::Incoming,
    service::{Service, service_fn},
};
use hyper_util::{
    rt::{TokioExecutor, TokioIo, TokioTimer},
    server::conn::auto::Builder,
    service::TowerToHyperService,
};
use socket2::{SockRef, TcpKeepalive};
use tokio::net::{TcpListener, TcpSocket};
use tokio_util::sync::CancellationToken;

use super::{
    connection_age::{AgeLimit, ConnectionFate},
    head_timer::HeadTimer,
    idle_suspensions::IdleSuspensions,
    idle_timeout::IdleTimeout,
    open_connections::OpenConnections,
};
use crate::CoreContext;

/// Connections that may wait in the kernel's queue: the limit of Linux (`net.core.somaxconn`). With tokio's default of
/// 128, connections of a burst are reset.
const BACKLOG: u32 = 4_096;
/// Time without traffic after which TCP sends a probe to the client, and time between two probes.
const KEEP_ALIVE_INTERVAL: Duration = Duration::from_secs(30);
/// Number of unanswered probes after which the connection counts as lost.
const MAX_KEEP_ALIVE_PROBES: u32 = 4;

/// Limits for connections.
#[derive(Debug, Clone, Copy)]
pub struct Limits {
    /// Maximum number of connections; more wait in the kernel's queue, and silent ones make room for them.
    pub connections: usize,
    /// Time limit for the head of a request, and for a connection without a request.
    pub head: Duration,
    /// Time limit for a connection without traffic, longer than the longest poll (60 s). A response may suspend it
    /// ([`IdleSuspensions`]).
    pub idle: Duration,
    /// Age by which a connection ends gracefully, with its next request.
    pub max_age: Option<Duration>,
    /// Time limit for open connections when the server stops.
    pub drain: Duration,
    /// Maximum number of concurrent requests on an HTTP/2 connection.
    pub streams: u32,
    /// Maximum bytes of a request's head.
    pub head_bytes: usize,
    /// True if a request over HTTP/1 ends when its client disconnects. This takes another read, and a new buffer of
    /// 8 KiB, for each request that waits. If false, `idle` does not apply while a request waits for its response, so
    /// every handler needs a time limit of its own.
    pub notices_disconnects: bool,
}

impl Default for Limits {
    fn default() -> Self {
        Self {
            connections: 10_000,
            head: Duration::from_secs(30),
            idle: Duration::from_secs(90),
            max_age: None,
            drain: Duration::from_secs(20),
            streams: 250,
            head_bytes: 32 << 10,
            notices_disconnects: true,
        }
    }
}

/// Binds an address. If requests need no token, refuses addresses that other computers can reach: the check of `Host`
/// does not protect against them.
pub async fn listen<B>(
    context: &CoreContext<B>,
    address: SocketAddr,
) -> anyhow::Result<TcpListener> {
    if context.access.allows_missing_tokens()
        && !context.guard.any_host
        && !address.ip().is_loopback()
    {
        anyhow::bail!(
            "without tokens, only this computer may connect: listen on 127.0.0.1, or set `access` to `tokens`"
        );
    }
    let listener =
        bind(address).map_err(|error| anyhow::anyhow!("cannot listen on {address}: {error}"))?;
    tracing::info!(address = %listener.local_addr()?, "listening");
    Ok(listener)
}

/// Binds an address, with a queue for bursts of new connections.
///
/// # Errors
/// Fails if the address is in use or does not belong to this computer.
pub fn bind(address: SocketAddr) -> io::Result<TcpListener> {
    let socket = if address.is_ipv4() {
        TcpSocket::new_v4()
    } else {
        TcpSocket::new_v6()
    }?;
    // Like `TcpListener::bind`: a restarted server can use the address of the previous process at once.
    #[cfg(unix)]
    socket.set_reuseaddr(true)?;
    socket.bind(address)?;
    socket.listen(BACKLOG)
}

/// Serves with the default limits and this [`Limits::max_age`] until `shutdown`, then ends connections gracefully.
pub async fn serve(
    listener: TcpListener,
    router: Router,
    max_age: Option<Duration>,
    shutdown: CancellationToken,
) {
    let limits = Limits {
        max_age,
        ..Limits::default()
    };
    Server { limits }.serve(listener, router, shutdown).await;
}

/// Address of the client. Requests with the method GET have an `Option` of it among their extensions.
#[derive(Debug, Clone, Copy)]
pub(super) struct Peer(pub SocketAddr);

tokio::task_local! {
    static PEER: Option<Peer>;
}

/// Returns the address of the client while a [`Server`] calls its service, but not in the future of that call. Unlike
/// an extension, it costs a request nothing.
pub fn find_calling_peer() -> Option<SocketAddr> {
    PEER.try_with(|peer| peer.map(|Peer(address)| address))
        .ok()
        .flatten()
}

/// HTTP server with limits.
#[derive(Debug, Clone, Copy, Default)]
pub struct Server {
    /// Limits for connections.
    pub limits: Limits,
}

impl Server {
    /// Serves until `shutdown`, then waits for open connections for [`Limits::drain`].
    pub async fn serve(self, listener: TcpListener, router: Router, shutdown: CancellationToken) {
        self.serve_service(listener, TowerToHyperService::new(router), shutdown)
            .await;
    }

    /// Like [`Server::serve`], for any service, for example one in front of a router.
    pub async fn serve_service<S>(
        self,
        listener: TcpListener,
        service: S,
        shutdown: CancellationToken,
    ) where
        S: Service<Request<Incoming>, Response = Response, Error = Infallible>
            + Clone
            + Send
            + 'static,
        S::Future: Send + 'static,
    {
        let builder = self.create_builder();
        let mut connections = OpenConnections::new(self.limits.connections);
        while let Some(stream) = shutdown
            .run_until_cancelled(connections.accept(&listener))
            .await
        {
            // Responses are written as a whole, so waiting for more data would only delay them.
            let _ = stream.set_nodelay(true);
            // Only silent responses need keep-alive, and even these work without.
            let _ = SockRef::from(&stream).set_tcp_keepalive(&keep_alive_options());
            let idle_suspensions = IdleSuspensions::default();
            let peer = stream.peer_addr().ok().map(Peer);
            let io = TokioIo::new(IdleTimeout::new(
                stream,
                self.limits.idle,
                idle_suspensions.clone(),
            ));
            let service = service.clone();
            let age_limit = AgeLimit::choose(self.limits.max_age);

            connections.spawn(|usage| {
                let closing = usage.closing.clone();
                let limited_service = service_fn(move |mut request: Request<Incoming>| {
                    let fate = age_limit.decide(usage.record_request(), &request);
                    if fate == ConnectionFate::GoAway {
                        usage.closing.cancel();
                    }

                    remove_trailing_slashes(request.uri_mut());
                    // An extension takes three allocations, and only responses to GET can be silent for long.
                    if request.method() == Method::GET {
                        request.extensions_mut().insert(idle_suspensions.clone());
                        request.extensions_mut().insert(peer);
                    }
                    service
                        .call(request)
                        .map_ok(move |response| fate.mark_response(response))
                });
                let connection = builder
                    .serve_connection_with_upgrades(io, limited_service)
                    .into_owned();
                PEER.scope(peer, async move {
                    let mut connection = pin!(connection);
                    let ended = tokio::select! {
                        biased;
                        ended = connection.as_mut() => ended,
                        () = closing.cancelled() => {
                            connection.as_mut().graceful_shutdown();
                            connection.await
                        }
                    };
                    // Connections fail because of their clients: resets, timeouts, or data that is not HTTP.
                    if let Err(error) = ended {
                        tracing::debug!(error = %error, "connection ended early");
                    }
                })
            });
        }
        drop(listener);
        connections.drain(self.limits.drain).await;
    }

    fn create_builder(&self) -> Builder<TokioExecutor> {
        let mut builder = Builder::new(TokioExecutor::new());
        builder
            .http1()
            .timer(HeadTimer)
            .header_read_timeout(self.limits.head)
            .half_close(!self.limits.notices_disconnects)
            .max_buf_size(self.limits.head_bytes);
        builder
            .http2()
            .timer(TokioTimer::new())
            .max_concurrent_streams(self.limits.streams)
            .max_header_list_size(u32::try_from(self.limits.head_bytes).unwrap_or(u32::MAX))
            .keep_alive_interval(self.limits.head)
            .keep_alive_timeout(self.limits.head);
        builder
    }
}

/// Makes `/votes/` the same as `/votes`, before any route or guard sees the path. Load generators append a slash to
/// the address that they are given.
fn remove_trailing_slashes(uri: &mut Uri) {
    let path = uri.path().trim_end_matches('/');
    if path.is_empty() || path.len() == uri.path().len() {
        return;
    }
    let trimmed = uri
        .query()
        .map_or_else(|| path.to_owned(), |query| format!("{path}?{query}"));
    let mut parts = uri.clone().into_parts();
    parts.path_and_query = trimmed.parse().ok();
    if let Ok(trimmed) = Uri::from_parts(parts) {
        *uri = trimmed;
    }
}

fn keep_alive_options() -> TcpKeepalive {
    TcpKeepalive::new()
        .with_time(KEEP_ALIVE_INTERVAL)
        .with_interval(KEEP_ALIVE_INTERVAL)
        .with_retries(MAX_KEEP_ALIVE_PROBES)
}
