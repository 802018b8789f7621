//! Redis URLs: servers and login.

use std::fmt;

use percent_encoding::percent_decode_str;
use tls::CertificateFiles;
use url::Url;

const DEFAULT_PORT: u16 = 6379;

/// Host and port of a server.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Address {
    /// Name or IP address, without brackets.
    pub host: String,
    /// TCP port.
    pub port: u16,
}

impl Address {
    /// Parses `host:port`. An IPv6 host may have brackets, and the host may be empty.
    pub fn parse(text: &str) -> Option<Self> {
        let (host, port) = text.rsplit_once(':')?;
        Some(Self {
            host: without_brackets(host).to_owned(),
            port: port.parse().ok()?,
        })
    }
}

impl fmt::Display for Address {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}:{}", self.host, self.port)
    }
}

/// Credentials and database, the same for all servers of a cluster.
#[derive(Clone, Default)]
pub struct Login {
    /// User; `None` for the default user.
    pub username: Option<String>,
    /// Password; `None` if the servers require none.
    pub password: Option<String>,
    /// Database number. Clusters have only database 0.
    pub database: Option<u8>,
}

/// Contents of a Redis URL.
pub struct Endpoint {
    /// True if the servers form a cluster.
    pub clustered: bool,
    /// True if connections are encrypted.
    pub tls: bool,
    /// Own authorities and client certificate for encrypted connections.
    pub certificates: CertificateFiles,
    /// Servers; at least one.
    pub servers: Vec<Address>,
    /// Login for all servers.
    pub login: Login,
}

impl Endpoint {
    /// Parses `redis://`, `rediss://` (TLS), `redis-cluster://` or `rediss-cluster://`. The error omits the URL, which
    /// may contain a password.
    pub fn parse(text: &str) -> Result<Self, String> {
        let url = Url::parse(text).map_err(|e| e.to_string())?;
        let (tls, clustered) = match url.scheme() {
            "redis" => (false, false),
            "rediss" => (true, false),
            "redis-cluster" => (false, true),
            "rediss-cluster" => (true, true),
            _ => {
                return Err(
                    "its scheme is not redis, rediss, redis-cluster or rediss-cluster".to_owned(),
                );
            }
        };

        let host = url
            .host_str()
            .filter(|host| !host.is_empty())
            .ok_or("it has no host")?;
        let first = Address {
            host: without_brackets(host).to_owned(),
            port: url.port().unwrap_or(DEFAULT_PORT),
        };
        let mut servers = vec![first];
        if clustered {
            for (_, node) in url.query_pairs().filter(|(key, _)| key == "node") {
                servers.push(
                    Address::parse(&node).ok_or_else(|| format!("node={node} is not host:port"))?,
                );
            }
        }

        let login = Login {
            username: decode(url.username())?,
            password: decode(url.password().unwrap_or_default())?,
            database: if clustered {
                None
            } else {
                parse_database(url.path())?
            },
        };
        let certificates = CertificateFiles::from_query(url.query_pairs());

        Ok(Self {
            clustered,
            tls,
            certificates,
            servers,
            login,
        })
    }
}

fn without_brackets(host: &str) -> &str {
    host.strip_prefix('[')
        .and_then(|host| host.strip_suffix(']'))
        .unwrap_or(host)
}

fn decode(text: &str) -> Result<Option<String>, String> {
    let decoded = percent_decode_str(text)
        .decode_utf8()
        .map_err(|_| "its user or password is not UTF-8".to_owned())?;
    Ok(Some(decoded.into_owned()).filter(|text| !text.is_empty()))
}

fn parse_database(path: &str) -> Result<Option<u8>, String> {
    match path.trim_start_matches('/') {
        "" => Ok(None),
        number => number
            .parse()
            .map(Some)
            .map_err(|_| "its path is not a database number".to_owned()),
    }
}

#[cfg(test)]
mod tests;
