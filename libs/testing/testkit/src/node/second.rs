//! A second node in a network of its own, which a test can cut off.

use std::{fs::File, os::fd::AsRawFd as _, process::Command};

use serde_json::json;

use super::{
    Node, NodeSettings, list_program_folders,
    network::{create_namespace, run_tool},
    run_command,
};
use crate::Kubernetes;

/// Both ends of the link between the networks.
const GATEWAY: &str = "172.31.0.1";
const ADDRESS: &str = "172.31.0.2";
const POD_NETWORK: &str = "10.244.1.0/24";
/// Memory that a small node gives its pods, and the margin above it in which the kubelet evicts them.
const SMALL_MEBIBYTES: u64 = 600;
const EVICTION_MEBIBYTES: u64 = 1_000;

/// The node `second`. No server runs on it.
#[derive(Debug)]
pub struct SecondNode {
    /// The node.
    pub node: Node,
    network: File,
}

fn locate(network: &File) -> String {
    format!("/proc/{}/fd/{}", std::process::id(), network.as_raw_fd())
}

fn run_script(network: &File, script: &str) {
    let mut command = Command::new("nsenter");
    run_command(
        command
            .env("PATH", list_program_folders())
            .arg(format!("--net={}", locate(network)))
            .args(["sh", "-ec", script]),
    );
}

impl SecondNode {
    /// Adds the node to a cluster that has its first one.
    pub async fn start(cluster: &Kubernetes) -> Option<Self> {
        Self::start_with(cluster, NodeSettings::default()).await
    }

    /// Adds one that evicts pods at 600 MiB of memory, and when its disk of 800 MiB, which counts as memory, is half full.
    pub async fn start_small(cluster: &Kubernetes) -> Option<Self> {
        let memory = std::fs::read_to_string("/proc/meminfo").ok()?;
        let mebibytes = memory.split_whitespace().nth(1)?.parse::<u64>().ok()? >> 10;
        let kubelet = json!({
            "systemReserved": {"memory": format!("{}Mi", mebibytes - SMALL_MEBIBYTES - EVICTION_MEBIBYTES)},
            "evictionHard": {"memory.available": format!("{EVICTION_MEBIBYTES}Mi"), "nodefs.available": "50%", "imagefs.available": "0%"},
            // By default, the node then refuses pods for five minutes.
            "evictionPressureTransitionPeriod": "1s",
        });
        Self::start_with(
            cluster,
            NodeSettings {
                disk: "800m",
                kubelet,
                ..NodeSettings::default()
            },
        )
        .await
    }

    async fn start_with(cluster: &Kubernetes, settings: NodeSettings) -> Option<Self> {
        super::assert_own_network();
        let network = create_namespace()?;

        run_tool(
            "ip",
            &format!(
                "link add second type veth peer name first netns {}",
                locate(&network)
            ),
        );
        run_tool("ip", &format!("address add {GATEWAY}/24 dev second"));
        run_tool("ip", "link set second up");
        run_tool("ip", &format!("route add {POD_NETWORK} via {ADDRESS}"));

        let script = format!(
            "ip link set lo up; ip address add {ADDRESS}/24 dev first; ip link set first up
             ip route add default via {GATEWAY}; echo 1 >/proc/sys/net/ipv4/ip_forward"
        );
        run_script(&network, &script);

        let settings = NodeSettings {
            name: "second",
            address: ADDRESS,
            pod_network: POD_NETWORK,
            ..settings
        };
        Some(Self {
            node: Node::start_with(cluster, &settings, Some(&locate(&network))).await?,
            network,
        })
    }

    /// Drops all packets from and to the node. Its containers keep running.
    pub fn cut_off(&self) {
        let script = "nft add table ip cut
            nft 'add chain ip cut in { type filter hook prerouting priority -300; iifname first drop; }'
            nft 'add chain ip cut out { type filter hook postrouting priority 300; oifname first drop; }'";
        run_script(&self.network, script);
    }

    /// Lets them pass again.
    pub fn reconnect(&self) {
        run_script(&self.network, "nft delete table ip cut");
    }
}
