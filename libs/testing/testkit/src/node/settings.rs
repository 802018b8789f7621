//! Settings of the node's programs.

use std::path::Path;

use serde_json::{Value, json};

use super::{
    images::PAUSE_IMAGE,
    network::{NODE_ADDRESS, POD_NETWORK},
    programs_folder,
};
use crate::Folder;

/// What distinguishes a node.
pub(super) struct NodeSettings {
    pub name: &'static str,
    pub address: &'static str,
    pub pod_network: &'static str,
    /// Address of the DNS server that pods ask.
    pub dns: &'static str,
    /// Size of the disk for the volumes of pods; empty for the machine's.
    pub disk: &'static str,
    /// Fields that replace those of the kubelet's configuration.
    pub kubelet: Value,
}

impl Default for NodeSettings {
    fn default() -> Self {
        Self {
            name: "node",
            address: NODE_ADDRESS,
            pod_network: POD_NETWORK,
            dns: NODE_ADDRESS,
            disk: "",
            kubelet: json!({}),
        }
    }
}

/// Writes the files that `servers/node.sh` expects.
pub(super) fn write_settings(
    folder: &Folder,
    cgroup: &str,
    kubeconfig: &Path,
    settings: &NodeSettings,
) {
    let NodeSettings {
        address,
        pod_network,
        dns,
        ..
    } = settings;
    let own = folder.path().display();
    let plugins = programs_folder().join("conda/lib/cni");

    // A process without CAP_SYS_RESOURCE, as in many build machines, may not lower scores for the OOM killer.
    let containerd = format!(
        r#"version = 2
root = "{own}/containerd"
[plugins."io.containerd.internal.v1.opt"]
path = "{own}/opt"
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "docker.io/library/{PAUSE_IMAGE}"
restrict_oom_score_adj = true
disable_apparmor = true
disable_hugetlb_controller = true
cni = {{ bin_dir = {plugins:?}, conf_dir = "{own}" }}
"#
    );
    folder.write("containerd.toml", &containerd);

    let mut kubelet = json!({
        "apiVersion": "kubelet.config.k8s.io/v1beta1",
        "kind": "KubeletConfiguration",
        "containerRuntimeEndpoint": "unix:///run/containerd/containerd.sock",
        "cgroupDriver": "cgroupfs",
        "cgroupRoot": format!("/{cgroup}"),
        "failCgroupV1": false,
        // By default, the pause before a restart grows to five minutes.
        "crashLoopBackOff": {"maxContainerRestartPeriod": "2s"},
        // By default, a volume is measured every one to two minutes.
        "volumeStatsAggPeriod": "5s",
        "failSwapOn": false,
        "oomScoreAdj": 0,
        "featureGates": {"KubeletInUserNamespace": true, "KubeletCrashLoopBackOffMax": true},
        "volumePluginDir": format!("{own}/volume-plugins"),
        // Only the test can reach this network.
        "authentication": {"anonymous": {"enabled": true}, "webhook": {"enabled": false}},
        "authorization": {"mode": "AlwaysAllow"},
        "clusterDNS": [dns],
        "clusterDomain": "cluster.local",
        "resolvConf": "",
        // The disk belongs to the machine, and no image can be pulled again.
        "imageGCHighThresholdPercent": 100,
        "evictionHard": {"nodefs.available": "0%", "imagefs.available": "0%"},
    });
    settings
        .kubelet
        .as_object()
        .into_iter()
        .flatten()
        .for_each(|(field, value)| kubelet[field] = value.clone());
    folder.write("kubelet.json", &kubelet.to_string());

    let addresses =
        json!({"type": "host-local", "subnet": pod_network, "routes": [{"dst": "0.0.0.0/0"}]});
    let network = json!({"cniVersion": "1.0.0", "name": "pods", "plugins": [{"type": "ptp", "ipam": addresses}]});
    // containerd takes the first file by name.
    folder.write("00-pods.conflist", &network.to_string());

    let kubeconfig = kubeconfig.display();
    folder.write(
        "Corefile",
        &format!(".:53 {{\n bind {address}\n kubernetes cluster.local {{\n  kubeconfig {kubeconfig} test\n }}\n}}\n"),
    );
}
