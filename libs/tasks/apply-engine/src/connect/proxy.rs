//! Chooses the proxy between this process and the API server by the same rules as kubectl.

use std::net::IpAddr;

use http::Uri;
use hyper_util::{
    client::{
        legacy::{
            self,
            connect::{
                Connection, HttpConnector,
                proxy::{SocksV5, Tunnel},
            },
        },
        proxy::matcher::{Intercept, Matcher},
    },
    rt::TokioExecutor,
};
use kube::{
    Client, Config,
    client::{Body, ClientBuilder, ConfigExt as _},
};
use tower::{BoxError, Service, ServiceBuilder};

use super::{CONNECT_TIMEOUT, port};

/// Returns the proxy for requests to `server`, if there is one.
///
/// If the kubeconfig has a `proxy-url` for the cluster, this proxy is always used. If not, `HTTPS_PROXY` names the
/// proxy (`HTTP_PROXY` for a server without TLS), unless `NO_PROXY` lists the server or the server is on this machine.
///
/// # Errors
/// If the proxy's URL is invalid.
pub(super) fn choose_proxy(
    server: &Uri,
    proxy_url: Option<&str>,
    variable: impl Fn(&str) -> Option<String>,
) -> Result<Option<Intercept>, String> {
    let read_variable = |name: &str| {
        let value = variable(name).filter(|value| !value.is_empty());
        value
            .or_else(|| variable(&name.to_ascii_lowercase()))
            .filter(|value| !value.is_empty())
    };

    let name = if server.scheme_str() == Some("http") {
        "HTTP_PROXY"
    } else {
        "HTTPS_PROXY"
    };
    let (origin, url, exceptions) = match proxy_url {
        Some(url) => ("the kubeconfig's proxy-url", url.to_owned(), String::new()),
        None if is_local(server) => return Ok(None),
        None => match read_variable(name) {
            Some(url) => (
                name,
                url,
                rewrite_no_proxy(&read_variable("NO_PROXY").unwrap_or_default(), port(server)),
            ),
            None => return Ok(None),
        },
    };

    let supported = ["http", "https", "socks5", "socks5h"];
    let scheme = url
        .split_once("://")
        .map_or("http", |(scheme, _)| scheme)
        .to_ascii_lowercase();
    let unusable =
        || format!("{origin} is not the URL of a proxy, for example http://proxy.example:3128");
    if !supported.contains(&scheme.as_str()) {
        return Err(unusable());
    }

    // Without exceptions, the matcher returns a proxy for every server. If it returns none, the URL is invalid.
    let matcher = |exceptions: String| {
        Matcher::builder()
            .all(url.clone())
            .no(exceptions)
            .build_lossy()
    };
    matcher(String::new())
        .intercept(server)
        .ok_or_else(unusable)?;
    Ok(matcher(exceptions).intercept(server))
}

fn is_local(server: &Uri) -> bool {
    let host = server.host().unwrap_or_default().trim_matches(['[', ']']);
    host == "localhost"
        || host
            .parse::<IpAddr>()
            .is_ok_and(|address| address.is_loopback())
}

/// Rewrites `NO_PROXY` for the matcher, which knows neither ports nor `*.domain`. Entries for other ports are dropped.
fn rewrite_no_proxy(list: &str, port: u16) -> String {
    let entries = list.split(',').filter_map(|entry| {
        let entry = entry.trim();
        let (host, entry_port) = match entry.rsplit_once(':') {
            Some((host, digits)) if !host.contains(':') || host.ends_with(']') => {
                (host, digits.parse::<u16>().ok())
            }
            _ => (entry, None),
        };
        let host = host
            .strip_prefix('*')
            .filter(|rest| rest.starts_with('.'))
            .unwrap_or(host);
        entry_port
            .is_none_or(|entry_port| entry_port == port)
            .then(|| host.trim_matches(['[', ']']))
    });
    entries.collect::<Vec<_>>().join(",")
}

/// Builds a client that reaches the cluster directly, or through the proxy.
///
/// # Errors
/// If certificates or credentials are invalid.
pub(super) fn build_client(
    config: Config,
    proxy: Option<&Intercept>,
) -> Result<Client, kube::Error> {
    tls::install_tls();

    let Some(proxy) = proxy else {
        return Ok(ClientBuilder::try_from(config)?.build());
    };
    let mut tcp = HttpConnector::new();
    tcp.enforce_http(false);
    tcp.set_connect_timeout(Some(CONNECT_TIMEOUT));
    let url = proxy.uri().clone();
    match url.scheme_str() {
        Some("socks5" | "socks5h") => {
            let socks = SocksV5::new(url, tcp);
            let socks = match proxy.raw_auth() {
                Some((user, password)) => socks.with_auth(user.to_owned(), password.to_owned()),
                None => socks,
            };
            build_client_over(&config, socks)
        }
        Some("https") => {
            let tls = config.rustls_https_connector_with_connector(tcp)?;
            build_client_over(&config, with_credentials(Tunnel::new(url, tls), proxy))
        }
        _ => build_client_over(&config, with_credentials(Tunnel::new(url, tcp), proxy)),
    }
}

fn with_credentials<C>(tunnel: Tunnel<C>, proxy: &Intercept) -> Tunnel<C> {
    match proxy.basic_auth() {
        Some(credentials) => tunnel.with_auth(credentials.clone()),
        None => tunnel,
    }
}

/// Builds a client over a connector.
fn build_client_over<C>(config: &Config, connector: C) -> Result<Client, kube::Error>
where
    C: Service<Uri> + Clone + Send + Sync + 'static,
    C::Response: Connection + hyper::rt::Read + hyper::rt::Write + Send + Unpin + 'static,
    C::Future: Send + 'static,
    C::Error: Into<BoxError> + Send + 'static,
{
    let connector = config.rustls_https_connector_with_connector(connector)?;
    let http: legacy::Client<_, Body> =
        legacy::Client::builder(TokioExecutor::new()).build(connector);

    // Only kube's own builder finds out when the certificate of an exec plugin expires. So it builds a second client,
    // which sends nothing.
    let uses_plugin = config.auth_info.exec.is_some();
    let direct = uses_plugin
        .then(|| ClientBuilder::try_from(config.clone()))
        .transpose()?;
    let expiry = direct.and_then(|direct| *direct.build().valid_until());

    let service = ServiceBuilder::new()
        .layer(config.base_uri_layer())
        .option_layer(config.auth_layer()?)
        .layer(config.extra_headers_layer()?)
        .map_err(BoxError::from)
        .service(http);
    Ok(
        ClientBuilder::new(service, config.default_namespace.clone())
            .with_valid_until(expiry)
            .build(),
    )
}

#[cfg(test)]
mod tests;
