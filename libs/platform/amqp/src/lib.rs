//! Opens the sockets of lapin's connections, with TLS for `amqps`. lapin's own TLS features would also compile some
//! forty crates that read client certificates.

use std::io::{self, Read, Write};
use std::net::SocketAddr;
use std::os::fd::{AsFd, AsRawFd};
use std::time::{Duration, Instant};

use async_rs::traits::Reactor;
use async_rs::util::RuntimeParts;
use async_rs::{Runtime, Tokio};
use futures::{AsyncRead, AsyncWrite, Stream};
use lapin::uri::{AMQPScheme, AMQPUri};
use lapin::{AsyncTcpStream, Connection, ConnectionProperties};
use tls::{CertificateFiles, Certificates};
use tokio::time::timeout;
use tokio_util::compat::{Compat, TokioAsyncReadCompatExt};
use url::{Host, Url};

#[cfg(test)]
mod tests;

/// Time limit for TCP, TLS and the AMQP handshake. A paused broker still accepts TCP connections.
pub const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(4);

/// Socket, encrypted or not.
trait Socket: tokio::io::AsyncRead + tokio::io::AsyncWrite + Send + Unpin {}
impl<T: tokio::io::AsyncRead + tokio::io::AsyncWrite + Send + Unpin> Socket for T {}

/// Socket with the traits that lapin requires.
type LapinSocket = Compat<Box<dyn Socket>>;
type SocketRuntime = Runtime<RuntimeParts<Tokio, SocketReactor>>;

/// Parses the URL of a broker.
pub fn parse_url(url: &str) -> Result<AMQPUri, String> {
    let mut uri: AMQPUri = url.parse()?;
    // lapin's parser replaces an IPv6 address with `localhost`.
    if let Ok(parsed) = Url::parse(url)
        && let Some(Host::Ipv6(address)) = parsed.host()
    {
        uri.authority.host = address.to_string();
    }
    Ok(uri)
}

/// Returns the files with certificates that the URL of a broker names.
pub fn find_certificate_files(url: &str) -> CertificateFiles {
    Url::parse(url)
        .map(|url| CertificateFiles::from_query(url.query_pairs()))
        .unwrap_or_default()
}

/// Reads the certificates that a URL names, if it uses TLS.
pub fn read_certificates(url: &str) -> Result<Certificates, String> {
    match parse_url(url)?.scheme {
        AMQPScheme::AMQP => Ok(Certificates::default()),
        AMQPScheme::AMQPS => find_certificate_files(url)
            .read()
            .map_err(|error| error.to_string()),
    }
}

/// Opens a plain connection to a broker, for a program that has queues of its own. `name` appears in the broker's list
/// of connections. `certificates` are for `amqps`.
///
/// # Errors
/// Returns the reason, without the password.
pub async fn open_connection(
    url: &str,
    name: &str,
    certificates: Certificates,
) -> Result<Connection, String> {
    let properties = ConnectionProperties::default().with_connection_name(name.into());
    let connecting = timeout(
        HANDSHAKE_TIMEOUT,
        connect(parse_url(url)?, certificates, properties),
    )
    .await;
    connecting
        .map_err(|_| format!("no handshake within {HANDSHAKE_TIMEOUT:?}"))?
        .map_err(|error| error.to_string())
}

/// Connects to the broker. Must be called in a Tokio runtime.
pub async fn connect(
    uri: AMQPUri,
    certificates: Certificates,
    properties: ConnectionProperties,
) -> lapin::Result<Connection> {
    let tokio = Tokio::current();
    let runtime = Runtime::new(RuntimeParts::new(tokio.clone(), SocketReactor(tokio)));
    Connection::connector(
        uri,
        runtime,
        move |uri: AMQPUri, runtime: SocketRuntime| open_socket(uri, certificates.clone(), runtime),
        properties,
    )
    .await
}

/// Opens a socket within a time limit. Without the limit, each attempt to reach a paused broker would keep a thread.
async fn open_socket(
    uri: AMQPUri,
    certificates: Certificates,
    runtime: SocketRuntime,
) -> lapin::Result<AsyncTcpStream<LapinSocket>> {
    timeout(
        HANDSHAKE_TIMEOUT,
        connect_socket(uri, &certificates, runtime),
    )
    .await
    .map_err(io::Error::from)?
}

/// Connects to the first address of the host that accepts.
async fn connect_socket(
    uri: AMQPUri,
    certificates: &Certificates,
    runtime: SocketRuntime,
) -> lapin::Result<AsyncTcpStream<LapinSocket>> {
    let host = uri.authority.host;
    let port = uri.authority.port;
    let socket = runtime
        .tcp_connect(runtime.to_socket_addrs((host.clone(), port)))
        .await?;
    let socket = match uri.scheme {
        AMQPScheme::AMQP => socket,
        AMQPScheme::AMQPS => encrypt(socket, &host, certificates).await?,
    };
    // For lapin, the socket is a plain one even if it is encrypted.
    Ok(AsyncTcpStream::Plain(socket))
}

/// Starts TLS. Reads the system's certificates for each connection, so that changed ones take effect without a restart.
/// Blocking is harmless here, because lapin opens sockets on its own thread.
async fn encrypt(
    socket: LapinSocket,
    host: &str,
    certificates: &Certificates,
) -> io::Result<LapinSocket> {
    let connector = certificates.create_connector()?;
    Ok(wrap_socket(
        tls::encrypt(&connector, host, socket.into_inner()).await?,
    ))
}

fn wrap_socket(socket: impl Socket + 'static) -> LapinSocket {
    let socket: Box<dyn Socket> = Box::new(socket);
    socket.compat()
}

/// Tokio's reactor, with sockets that can be encrypted.
#[derive(Debug, Clone)]
struct SocketReactor(Tokio);

impl Reactor for SocketReactor {
    type TcpStream = LapinSocket;
    type Sleep = <Tokio as Reactor>::Sleep;

    fn register<H: Read + Write + AsFd + AsRawFd + Send + 'static>(
        &self,
        socket: H,
    ) -> io::Result<impl AsyncRead + AsyncWrite + Send + Unpin + 'static> {
        self.0.register(socket)
    }

    fn sleep(&self, duration: Duration) -> Self::Sleep {
        self.0.sleep(duration)
    }

    fn interval(&self, duration: Duration) -> impl Stream<Item = Instant> + Send + 'static {
        self.0.interval(duration)
    }

    fn tcp_connect_addr(
        &self,
        address: SocketAddr,
    ) -> impl Future<Output = io::Result<Self::TcpStream>> + Send + 'static {
        let tokio = self.0.clone();
        async move {
            tokio
                .tcp_connect_addr(address)
                .await
                .map(|socket| wrap_socket(socket.into_inner()))
        }
    }
}
