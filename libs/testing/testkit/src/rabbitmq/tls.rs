//! A broker that also accepts encrypted connections.

use tokio::net::TcpStream;

use super::{RabbitMq, START_TIMEOUT};
use crate::{Folder, TlsFiles, free_port, programs};

/// Where a broker accepts encrypted connections, with a client certificate. The broker's certificate is valid only for
/// the host name in the URLs, `localhost`.
#[derive(Debug)]
pub struct TlsListener {
    /// `amqps://` URL with the default vhost.
    pub url: String,
    /// `https://` URL of the management API, with credentials.
    pub management: String,
    /// Files that a client needs.
    pub files: TlsFiles,
}

impl RabbitMq {
    /// Starts a single node for one test that also accepts encrypted connections. Returns `None`, and reports a skipped
    /// test, if RabbitMQ or openssl is not installed.
    ///
    /// # Panics
    /// If the broker does not start.
    pub async fn start_with_tls() -> Option<(Self, TlsListener)> {
        programs::find_programs(["openssl"])?;
        let folder = Folder::for_server("rabbitmq");
        let port = free_port();
        let management = free_port();
        let files = TlsFiles::create(folder.path());

        let settings = format!(
            "listeners.ssl.1 = 127.0.0.1:{port}\n\
             management.ssl.ip = 127.0.0.1\n\
             management.ssl.port = {management}\n{}{}",
            encode_options("ssl_options", &files),
            encode_options("management.ssl", &files)
        );

        let broker = Self::start_nodes(1, folder, &settings).await?;
        // This listener starts last.
        broker
            .process(0)
            .await_ready(START_TIMEOUT, || TcpStream::connect(("127.0.0.1", port)))
            .await;

        let url = format!("amqps://guest:guest@localhost:{port}/%2f");
        Some((
            broker,
            TlsListener {
                url,
                management: format!("https://guest:guest@localhost:{management}"),
                files,
            },
        ))
    }
}

fn encode_options(section: &str, files: &TlsFiles) -> String {
    format!(
        "{section}.cacertfile = {}\n\
         {section}.certfile = {}\n\
         {section}.keyfile = {}\n\
         {section}.verify = verify_peer\n\
         {section}.fail_if_no_peer_cert = true\n",
        files.authority.display(),
        files.server_certificate.display(),
        files.server_key.display()
    )
}
