//! Keeps the sources of tenants away from this service's own machine, from the cloud's metadata servers, which hand out
//! credentials, and from servers inside the cluster, which often require no login.
//!
//! Names are checked after their resolution, and the connection uses the checked addresses, so that a name cannot
//! change in between.

#[cfg(test)]
mod tests;

use std::{
    io,
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
    sync::Arc,
};

use reqwest::dns::{Addrs, Name, Resolve, Resolving};
use tokio::net::{TcpStream, lookup_host};
use url::{Host, Url};

/// Metadata and host addresses of clouds outside the link-local ranges: Alibaba Cloud, Azure and Oracle Cloud.
const METADATA_V4: [Ipv4Addr; 3] = [
    Ipv4Addr::new(100, 100, 100, 200),
    Ipv4Addr::new(168, 63, 129, 16),
    Ipv4Addr::new(192, 0, 0, 192),
];
/// First 32 bits of metadata addresses: AWS, Google Cloud and Scaleway.
const METADATA_V6: [[u16; 2]; 3] = [[0xfd00, 0x0ec2], [0xfd20, 0x00ce], [0xfd00, 0x0042]];

/// Refusal of an address. Contains the host as the source names it.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ForbiddenAddress {
    /// No setting allows the address.
    #[error(
        "`{0}` is a loopback, link-local or metadata address, which sources of tenants may not use"
    )]
    Local(String),
    /// An administrator can allow the host.
    #[error(
        "`{0}` is inside the cluster or its network, where sources of tenants may only use hosts in the setting \
         `scaling_tenant_hosts`"
    )]
    Private(String),
}

/// Addresses that a source may connect to.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub enum AddressGuard {
    /// All addresses, for sources of administrators.
    AllowAll,
    /// Public addresses, for sources of tenants. The listed hosts may also have private ones, but no loopback,
    /// link-local or metadata addresses.
    PublicOnly(Arc<[String]>),
    /// All addresses of the management API that an administrator has set for the RabbitMQ for tasks.
    TaskRabbitMq,
}

impl AddressGuard {
    /// Checks a URL whose host is an address, because HTTP clients connect to these without a name resolution. Accepts
    /// every name: [`Self::connect`] and the resolver of HTTP clients check its addresses.
    pub fn check_url(&self, url: &Url) -> Result<(), ForbiddenAddress> {
        let host = url.host_str().unwrap_or_default();
        // For schemes such as `redis`, `Url::host` returns an IPv4 address as a name.
        match Host::parse(host) {
            Ok(Host::Ipv4(address)) => self.check(IpAddr::V4(address), host),
            Ok(Host::Ipv6(address)) => self.check(IpAddr::V6(address), host),
            _ => Ok(()),
        }
    }

    /// Connects to the first address of a host that responds. Fails if any of its addresses is forbidden.
    pub async fn connect(&self, host: &str, port: u16) -> io::Result<TcpStream> {
        let addresses = self.resolve_host(host, port).await?;
        let stream = TcpStream::connect(addresses.as_slice()).await?;
        stream.set_nodelay(true)?;
        Ok(stream)
    }

    async fn resolve_host(&self, host: &str, port: u16) -> io::Result<Vec<SocketAddr>> {
        let addresses: Vec<SocketAddr> = lookup_host((host, port)).await?.collect();
        addresses
            .iter()
            .try_for_each(|address| self.check(address.ip(), host))
            .map_err(io::Error::other)?;
        Ok(addresses)
    }

    fn check(&self, address: IpAddr, host: &str) -> Result<(), ForbiddenAddress> {
        let Self::PublicOnly(allowed_hosts) = self else {
            return Ok(());
        };
        if is_local(address) {
            return Err(ForbiddenAddress::Local(host.to_owned()));
        }
        if is_private(address)
            && !allowed_hosts
                .iter()
                .any(|allowed| normalize_host(allowed) == normalize_host(host))
        {
            return Err(ForbiddenAddress::Private(host.to_owned()));
        }
        Ok(())
    }
}

/// Returns a host in lower case, without the dot at the end of an absolute name and the brackets of an IPv6 address.
fn normalize_host(host: &str) -> String {
    host.trim_end_matches('.')
        .trim_start_matches('[')
        .trim_end_matches(']')
        .to_ascii_lowercase()
}

/// Resolves names for HTTP clients. The client replaces port 0 by the URL's port.
impl Resolve for AddressGuard {
    fn resolve(&self, name: Name) -> Resolving {
        let guard = self.clone();
        Box::pin(async move {
            let addresses = guard.resolve_host(name.as_str(), 0).await?;
            Ok(Box::new(addresses.into_iter()) as Addrs)
        })
    }
}

/// Returns true for loopback, link-local and metadata addresses, in every notation that reaches them.
fn is_local(address: IpAddr) -> bool {
    match address {
        IpAddr::V4(address) => is_local_v4(address),
        IpAddr::V6(address) => {
            let [first, second, ..] = address.segments();
            address.is_loopback()
                || address.is_unspecified()
                || address.is_unicast_link_local()
                || address.is_multicast()
                || METADATA_V6.contains(&[first, second])
                || find_embedded_v4(address).is_some_and(is_local_v4)
        }
    }
}

fn is_local_v4(address: Ipv4Addr) -> bool {
    // All of 0.0.0.0/8 means this host.
    address.octets()[0] == 0
        || address.is_loopback()
        || address.is_link_local()
        || address.is_multicast()
        || address.is_broadcast()
        || METADATA_V4.contains(&address)
}

/// Returns true for addresses of private networks, which pods, Services and nodes have.
fn is_private(address: IpAddr) -> bool {
    match address {
        IpAddr::V4(address) => is_private_v4(address),
        IpAddr::V6(address) => {
            address.is_unique_local()
                // Site-local addresses, which unique local ones have replaced.
                || address.segments()[0] & 0xffc0 == 0xfec0
                || find_embedded_v4(address).is_some_and(is_private_v4)
        }
    }
}

fn is_private_v4(address: Ipv4Addr) -> bool {
    let [first, second, ..] = address.octets();
    address.is_private()
        // Clouds also give pods addresses of the ranges for carriers, benchmarks and future use.
        || (first == 100 && second & 0xc0 == 64)
        || (first == 198 && second & 0xfe == 18)
        || first >= 240
}

/// Returns the IPv4 address that an IPv6 address stands for: mapped, compatible, NAT64 (`64:ff9b::/96`) or 6to4
/// (`2002::/16`).
fn find_embedded_v4(address: Ipv6Addr) -> Option<Ipv4Addr> {
    let join = |high: u16, low: u16| Ipv4Addr::from((u32::from(high) << 16) | u32::from(low));
    match address.segments() {
        [0, 0, 0, 0, 0, 0 | 0xffff, high, low] | [0x64, 0xff9b, 0, 0, 0, 0, high, low] => {
            Some(join(high, low))
        }
        [0x2002, high, low, ..] => Some(join(high, low)),
        _ => None,
    }
}
