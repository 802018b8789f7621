//! Opens sockets to Redis servers, and provides the login.

use std::io;

use async_trait::async_trait;
use tls::CertificateFiles;
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::TcpStream,
    task::spawn_blocking,
};

use crate::endpoint::{Address, Login};

/// Users filter logs by this target, so it does not follow the path of the module.
const LOG_TARGET: &str = "state::redis::client::connector";

/// Socket, encrypted or not.
pub trait Socket: AsyncRead + AsyncWrite + Send + Unpin {}
impl<T: AsyncRead + AsyncWrite + Send + Unpin> Socket for T {}

/// Opens the connections of a client.
#[async_trait]
pub trait Connector: Send + Sync {
    /// Opens a socket to a server.
    async fn open_socket(&self, address: &Address) -> io::Result<Box<dyn Socket>>;

    /// Returns the login for a new connection, or the reason why there is none.
    async fn read_login(&self) -> Result<Login, String>;
}

/// Connects to every address, with the certificates and the login of a URL.
pub struct DirectConnector {
    login: Login,
    /// `None` without TLS.
    tls: Option<CertificateFiles>,
}

impl DirectConnector {
    /// Creates a connector that trusts the system's certificates if TLS is used.
    pub fn new(login: Login, tls: bool) -> io::Result<Self> {
        Self::with_certificates(login, tls, CertificateFiles::default())
    }

    /// Checks the certificates if TLS is used. Each connection reads them again, so renewed ones need no restart.
    pub fn with_certificates(login: Login, tls: bool, files: CertificateFiles) -> io::Result<Self> {
        if tls {
            files.read()?.create_config()?;
        } else if !files.is_empty() {
            tracing::warn!(target: LOG_TARGET, server = "Redis", "{}", CertificateFiles::UNUSED);
        }
        Ok(Self {
            login,
            tls: tls.then_some(files),
        })
    }
}

#[async_trait]
impl Connector for DirectConnector {
    async fn open_socket(&self, address: &Address) -> io::Result<Box<dyn Socket>> {
        let socket = TcpStream::connect((address.host.as_str(), address.port)).await?;
        socket.set_nodelay(true)?;
        let Some(files) = self.tls.clone() else {
            return Ok(Box::new(socket));
        };
        let connector = spawn_blocking(move || files.read()?.create_connector()).await??;
        Ok(Box::new(
            tls::encrypt(&connector, &address.host, socket).await?,
        ))
    }

    async fn read_login(&self) -> Result<Login, String> {
        Ok(self.login.clone())
    }
}
