//! Free ports on loopback.
//!
//! A server binds its port seconds after the test has chosen it, and test binaries run in parallel. So each process
//! takes its ports from blocks that it reserves by listening on their first port until it ends.

use std::collections::BTreeMap;
use std::net::{Ipv4Addr, TcpListener};
use std::ops::Range;
use std::path::PathBuf;
use std::sync::{Mutex, PoisonError};

/// Range below the ports that the kernel uses for outgoing connections (from 32768 on Linux, 49152 on macOS), so that
/// no connection takes a port before the server binds it.
const PORT_RANGE: Range<u16> = 15_000..32_000;
/// Ports per block. Each block needs a file descriptor.
const BLOCK_SIZE: u16 = 50;

/// Ports by network namespace, because a test may move its thread into another one, where a reservation does not hold.
static PORTS: Mutex<BTreeMap<Option<PathBuf>, ReservedPorts>> = Mutex::new(BTreeMap::new());

/// Returns a free port on 127.0.0.1; never the same one twice in a network, even in different running processes.
///
/// # Panics
/// If no port in the range is free.
pub fn free_port() -> u16 {
    let network = std::fs::read_link("/proc/thread-self/ns/net").ok();
    PORTS
        .lock()
        .unwrap_or_else(PoisonError::into_inner)
        .entry(network)
        .or_default()
        .take_port()
}

#[derive(Default)]
struct ReservedPorts {
    reservations: Vec<TcpListener>,
    unused: Range<u16>,
}

impl ReservedPorts {
    fn take_port(&mut self) -> u16 {
        loop {
            if let Some(port) = self.unused.find(|port| bind_port(*port).is_some()) {
                return port;
            }
            self.reserve_block();
        }
    }

    fn reserve_block(&mut self) {
        let blocks = (PORT_RANGE.end - PORT_RANGE.start) / BLOCK_SIZE;
        let (first, reservation) = (0..10_000)
            .map(|_| PORT_RANGE.start + rand::random_range(0..blocks) * BLOCK_SIZE)
            .find_map(|first| Some((first, bind_port(first)?)))
            .expect("thousands of ports are free on a machine that runs tests");
        self.reservations.push(reservation);
        self.unused = first + 1..first + BLOCK_SIZE;
    }
}

fn bind_port(port: u16) -> Option<TcpListener> {
    TcpListener::bind((Ipv4Addr::LOCALHOST, port)).ok()
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn two_processes_never_get_the_same_port_although_no_server_has_bound_it() {
        let mut processes = [ReservedPorts::default(), ReservedPorts::default()];
        let ports: BTreeSet<u16> = (0..2_000)
            .map(|turn| processes[turn % 2].take_port())
            .collect();
        assert_eq!(ports.len(), 2_000);
    }
}
