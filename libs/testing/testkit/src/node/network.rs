//! The network namespace that a test shares with its node.

use std::{
    fs::{self, File},
    io::{BufRead as _, BufReader},
    os::fd::AsFd as _,
    process::{Command, Stdio},
};

use super::run_command;
use crate::programs::{self, report_unsuitable};

/// Address of the node.
pub(crate) const NODE_ADDRESS: &str = "172.30.0.1";
/// Address under which pods, and the test itself, reach the servers that listen on 127.0.0.1.
pub const LOOPBACK_ADDRESS: &str = "172.30.0.2";
/// Addresses of pods.
pub(super) const POD_NETWORK: &str = "10.244.0.0/24";
/// Interface that only the test's network has.
const INTERFACE: &str = "testkit0";

/// Runs a test on a thread in a new network namespace, with a runtime of its own. All threads and processes that it
/// starts are in that network. Do not use the `shared` servers there. Returns `None`, and reports a skipped test, if
/// this user cannot create namespaces.
///
/// # Panics
/// If the test does.
pub fn in_own_network<T: Send>(test: impl AsyncFnOnce() -> Option<T> + Send) -> Option<T> {
    programs::assert_level_has_servers();
    let Some(namespace) = create_namespace() else {
        report_unsuitable("real containers need Linux, root and namespaces");
        return None;
    };
    programs::find_programs(["ip", "nft"])?;

    // With the name of the test, under which it may be reported as skipped.
    let thread = std::thread::Builder::new()
        .name(std::thread::current().name().unwrap_or_default().to_owned());
    std::thread::scope(|scope| {
        thread
            .spawn_scoped(scope, move || {
                enter_namespace(&namespace);
                configure_network();
                let runtime = tokio::runtime::Builder::new_multi_thread()
                    .enable_all()
                    .build()
                    .expect("a runtime");
                runtime.block_on(Box::pin(test()))
            })
            .expect("a thread")
            .join()
            .unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    })
}

/// Creates a network namespace through a process, because a thread can do that only with unsafe code. The namespace
/// lasts as long as the file or a member does.
pub(super) fn create_namespace() -> Option<File> {
    let mut command = Command::new("unshare");
    command.args(["--net", "--mount", "sh", "-c", "echo && cat"]);
    let mut holder = command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::null())
        .spawn()
        .ok()?;

    let is_inside = BufReader::new(holder.stdout.take()?)
        .read_line(&mut String::new())
        .is_ok_and(|read| read > 0);
    let namespace = if is_inside {
        File::open(format!("/proc/{}/ns/net", holder.id())).ok()
    } else {
        None
    };

    // Closes its input first.
    holder.wait().ok()?;
    namespace
}

#[cfg(target_os = "linux")]
fn enter_namespace(namespace: &File) {
    use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};
    move_into_link_name_space(namespace.as_fd(), Some(LinkNameSpaceType::Network))
        .expect("root may enter its namespace");
}

#[cfg(not(target_os = "linux"))]
fn enter_namespace(namespace: &File) {
    panic!("only Linux has namespaces such as {:?}", namespace.as_fd());
}

pub(super) fn run_tool(name: &str, arguments: &str) {
    let [program] = programs::find_programs([name]).expect("it was found at the start");
    run_command(Command::new(program).args(arguments.split(' ')));
}

fn configure_network() {
    run_tool("ip", "link set lo up");
    run_tool("ip", &format!("link add {INTERFACE} type bridge"));
    run_tool(
        "ip",
        &format!("address add {NODE_ADDRESS}/24 dev {INTERFACE}"),
    );
    run_tool("ip", &format!("link set {INTERFACE} up"));
    // Leads nowhere, but the addresses of Services need a route.
    run_tool("ip", &format!("route add default dev {INTERFACE}"));

    // Each network namespace has its own values.
    for setting in ["ip_forward", "conf/all/route_localnet"] {
        fs::write(format!("/proc/sys/net/ipv4/{setting}"), "1")
            .expect("root may change its namespace");
    }

    run_tool("nft", "add table ip testkit");
    for hook in ["prerouting", "output"] {
        run_tool(
            "nft",
            &format!("add chain ip testkit {hook} {{ type nat hook {hook} priority 0 ; }}"),
        );
        run_tool(
            "nft",
            &format!("add rule ip testkit {hook} ip daddr {LOOPBACK_ADDRESS} dnat to 127.0.0.1"),
        );
    }
    run_tool(
        "nft",
        "add chain ip testkit input { type filter hook input priority 0 ; }",
    );
}

/// Panics unless this thread is in the network of a test. Elsewhere, a node would change the machine's firewall.
pub(crate) fn assert_own_network() {
    let interfaces = fs::read_to_string("/proc/thread-self/net/dev").unwrap_or_default();
    assert!(
        interfaces.contains(INTERFACE),
        "a node runs only within testkit::in_own_network"
    );
}

pub(super) fn refuse_connections(refuses: bool) {
    assert_own_network();
    run_tool("nft", "flush chain ip testkit input");
    if refuses {
        run_tool(
            "nft",
            &format!(
                "add rule ip testkit input ip saddr {POD_NETWORK} ip daddr 127.0.0.1 counter reject"
            ),
        );
    }
}
