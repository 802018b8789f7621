//! Reports the TCP connections of a command, except those to a server that it has started itself.

use std::{
    collections::HashSet,
    fs,
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
    os::unix::fs::MetadataExt as _,
};

use super::{events::EventWriter, ptrace::Tracee};
use crate::event::Event;

/// Maximum number of bound sockets that are remembered. All are forgotten then.
const MAX_SOCKETS: usize = 10_000;

/// What the tracer remembers about the sockets of the current command.
#[derive(Default)]
pub(super) struct ServerWatch {
    own_ports: HashSet<u16>,
    /// Inodes of the sockets whose ports the kernel has chosen.
    own_sockets: HashSet<u64>,
    /// The reported ports of this computer; `None` stands for all other computers.
    reported: HashSet<Option<u16>>,
}

/// Parses a `sockaddr_in` or a `sockaddr_in6`.
pub(super) fn parse_address(bytes: &[u8]) -> Option<SocketAddr> {
    let (family, rest) = bytes.split_first_chunk()?;
    let (port, rest) = rest.split_first_chunk()?;
    let host: IpAddr = match i32::from(u16::from_ne_bytes(*family)) {
        libc::AF_INET => Ipv4Addr::from(*rest.first_chunk::<4>()?).into(),
        // The address follows the flow label.
        libc::AF_INET6 => Ipv6Addr::from(*rest.get(4..)?.first_chunk::<16>()?).to_canonical(),
        _ => return None,
    };
    Some(SocketAddr::new(host, u16::from_be_bytes(*port)))
}

impl ServerWatch {
    pub fn note_bind(
        &mut self,
        tracee: Tracee,
        socket: i32,
        address: SocketAddr,
        events: &mut EventWriter,
    ) {
        if address.port() != 0 {
            self.own_ports.insert(address.port());
            // A script may have waited for its server by trying to connect.
            events.write(&Event::OwnPort(address.port()));
        } else if let Ok(about) = fs::metadata(locate_socket(tracee, socket)) {
            if self.own_sockets.len() == MAX_SOCKETS {
                self.own_sockets.clear();
            }
            self.own_sockets.insert(about.ino());
        }
    }

    pub fn note_connect(
        &mut self,
        tracee: Tracee,
        socket: i32,
        address: SocketAddr,
        events: &mut EventWriter,
    ) {
        let is_local = address.ip().is_loopback() || address.ip().is_unspecified();
        let local_port = is_local.then_some(address.port());
        if self.reported.contains(&local_port) || !is_tcp(tracee, socket) {
            return;
        }

        if let Some(port) = local_port
            && self.is_own_port(tracee, port)
        {
            return;
        }

        self.reported.insert(local_port);
        events.write(&Event::Connection { local_port });
    }

    fn is_own_port(&mut self, tracee: Tracee, port: u16) -> bool {
        if !self.own_ports.contains(&port) && !self.own_sockets.is_empty() {
            for name in ["tcp", "tcp6"] {
                let table = fs::read_to_string(format!("/proc/{}/net/{name}", tracee.0))
                    .unwrap_or_default();
                let own = table
                    .lines()
                    .filter_map(parse_socket)
                    .filter(|(inode, _)| self.own_sockets.contains(inode));
                self.own_ports.extend(own.map(|(_, port)| port));
            }
        }
        self.own_ports.contains(&port)
    }
}

fn locate_socket(tracee: Tracee, socket: i32) -> String {
    format!("/proc/{}/fd/{socket}", tracee.0)
}

/// Programs also connect UDP sockets to look up names, or only to learn their own address.
fn is_tcp(tracee: Tracee, socket: i32) -> bool {
    let mut protocol = [0; 32];
    let length = rustix::fs::getxattr(
        locate_socket(tracee, socket),
        "system.sockprotoname",
        &mut protocol[..],
    );
    length.is_err() || protocol.starts_with(b"TCP") || protocol.starts_with(b"MPTCP")
}

/// Returns the inode and the local port in a line of `/proc/net/tcp`.
fn parse_socket(line: &str) -> Option<(u64, u16)> {
    let mut fields = line.split_whitespace();
    let (_, port) = fields.nth(1)?.split_once(':')?;
    let inode = fields.nth(7)?;
    Some((inode.parse().ok()?, u16::from_str_radix(port, 16).ok()?))
}
