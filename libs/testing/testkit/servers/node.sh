#!/usr/bin/env bash
# Runs the programs of a Kubernetes node. `testkit::Node` starts it as the first process of new mount and PID
# namespaces, in a network namespace of the test, and in a folder with the settings. When it ends, the kernel ends all
# containers. Arguments: the node's address, a kubeconfig, its name, and the size of its disk, which may be empty.
set -euo pipefail
address=$1 kubeconfig=$2 name=$3 disk=$4
[[ $$ -eq 1 ]] || { echo 'this script changes mounts, so it runs only in namespaces of its own' >&2; exit 1; }

hostname "$name"
# The kubelet needs shared mounts, but none may reach the machine.
mount --make-rprivate /
mount --make-rshared /
for folder in /run /var/lib /var/log; do mount -t tmpfs tmpfs "$folder"; done
mkdir kubelet /var/lib/kubelet
[[ -z $disk ]] || mount -t tmpfs -o "size=$disk" tmpfs kubelet
mount --bind kubelet /var/lib/kubelet

# The kubelet would write these values, which apply to the whole machine. It finds them in files of this namespace.
while read -r setting value; do
  [[ -e /proc/sys/$setting ]] || continue
  echo "$value" >"/run/${setting//\//.}"
  mount --bind "/run/${setting//\//.}" "/proc/sys/$setting"
done <<'END'
kernel/keys/root_maxbytes 25000000
kernel/keys/root_maxkeys 1000000
kernel/panic 10
kernel/panic_on_oops 1
vm/overcommit_memory 1
vm/panic_on_oom 0
END

containerd --config containerd.toml >containerd.log 2>&1 &
until [[ -S /run/containerd/containerd.sock ]]; do sleep 0.1; done
kube-proxy --kubeconfig "$kubeconfig" --proxy-mode nftables --conntrack-max-per-core 0 --oom-score-adj 0 \
  >kube-proxy.log 2>&1 &
coredns -conf Corefile >coredns.log 2>&1 &
kubelet --kubeconfig "$kubeconfig" --config kubelet.json --node-ip "$address" &
# The node ends when one of its programs does.
wait -n
tail -n 5 containerd.log kube-proxy.log coredns.log
