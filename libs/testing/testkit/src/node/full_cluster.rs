//! A cluster of one real node, with everything that `k8s/install` expects of a cluster.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
    time::Duration,
};

use serde_json::{Value, json};

use super::{NODE_ADDRESS, Node, programs_folder, run_command};
use crate::{
    Folder, Kubernetes, KubernetesOptions, Process, binary, cache_folder, programs, workspace,
};

/// Address of the Service of the DNS server.
const DNS_ADDRESS: &str = "10.96.0.10";
/// Image of the DNS server.
const DNS_IMAGE: &str = "localhost/coredns:1";
/// Number of volumes. The overlay `ha` claims 17, and a test replaces three of them.
const VOLUMES: usize = 20;
/// Interval of the horizontal pod autoscaler, as on other clusters.
const AUTOSCALER_PERIOD: Duration = Duration::from_secs(15);

/// A cluster that enforces network policies, and has a DNS server in `kube-system`, a default StorageClass, and the
/// images of `servers/stand-ins.sh`. Start it within [`in_own_network`](super::in_own_network).
#[derive(Debug)]
pub struct FullCluster {
    policies: Process,
    /// The node.
    pub node: Node,
    /// Its control plane.
    pub kubernetes: Kubernetes,
    /// Folders of kubectl and marea.
    programs: [PathBuf; 2],
    folder: Folder,
}

impl FullCluster {
    /// Starts the cluster. Returns `None`, and reports a skipped test, if a program is not installed.
    ///
    /// # Panics
    /// If something does not start.
    pub async fn start() -> Option<Self> {
        let [enforcer, kubectl, ..] =
            programs::find_programs(["network-policies", "kubectl", "iptables", "ipset"])?;
        let options = KubernetesOptions {
            autoscaler_period: AUTOSCALER_PERIOD,
            ..KubernetesOptions::for_real_node()
        };
        let kubernetes = Kubernetes::start(options).await?;
        let settings = super::NodeSettings {
            dns: DNS_ADDRESS,
            ..Default::default()
        };
        let node = Node::start_with(&kubernetes, &settings, None).await?;

        let folder = Folder::new("cluster");
        let mut command = node.enter();
        command
            .arg(enforcer)
            .arg(kubernetes.kubeconfig())
            .arg("node");
        let policies = Process::start(
            "network policies",
            command,
            &folder.path().join("policies.log"),
        );

        fs::copy(kubernetes.kubeconfig(), folder.path().join("kubeconfig"))
            .expect("a folder of our own is writable");
        let programs =
            [kubectl, binary("marea")].map(|path| path.parent().expect("in a folder").to_owned());
        let cluster = Self {
            policies,
            node,
            kubernetes,
            programs,
            folder,
        };

        cluster
            .node
            .load_program(DNS_IMAGE, &programs_folder().join("conda/bin/coredns"));
        cluster.load_stand_ins("images");
        cluster.create_objects(
            describe_dns()
                .into_iter()
                .chain(describe_volumes(cluster.folder.path())),
        );

        cluster.kubectl("--namespace kube-system wait --for condition=Ready pod/dns --timeout 3m");
        assert!(!cluster.policies.has_ended(), "{}", cluster.policies.tail());
        Some(cluster)
    }

    /// Runs a check while the network enforces no policy for new pods, as on a cluster without a plugin for them.
    pub async fn run_without_policies<T>(&self, check: impl Future<Output = T>) -> T {
        self.policies.pause();
        let result = check.await;
        self.policies.resume();
        result
    }

    /// Loads an archive of `servers/stand-ins.sh`: `images`, `monitoring` or `mongosh`.
    ///
    /// # Panics
    /// If the script has not built it. That needs the network, which a test does not have.
    pub fn load_stand_ins(&self, name: &str) {
        let archive = cache_folder().join(format!("stand-ins/{name}.tar"));
        assert!(
            archive.exists(),
            "{} is missing; run libs/testing/testkit/servers/stand-ins.sh",
            archive.display()
        );
        self.node.load_archive(&archive);
    }

    /// Loads the programs of a folder as the images `localhost/marea/PROGRAM:TAG`, with the files and settings of
    /// `docker/Dockerfile`. Returns the names of the programs.
    ///
    /// # Panics
    /// If a program is missing.
    pub fn load_marea(&self, programs: &Path, tag: &str) -> Vec<String> {
        let work = Folder::new("images");
        let base = work.path().join("base");
        let own = work.path().join("own");

        run_command(
            Command::new(workspace().join("docker/collect"))
                .arg(programs)
                .arg(work.path()),
        );
        run_command(
            Command::new("install")
                .args(["-d", "-o", "65532", "-g", "65532"])
                .arg(base.join("data")),
        );
        fs::create_dir_all(own.join("bin")).expect("a folder of our own is writable");

        let listed = fs::read_to_string(workspace().join("docker/programs"))
            .expect("it is in the repository");
        let names: Vec<String> = listed
            .lines()
            .filter(|name| !["marea", "swj"].contains(name))
            .map(str::to_owned)
            .collect();

        let config =
            json!({"Entrypoint": ["/bin/program"], "User": "65532:65532", "WorkingDir": "/data"});
        for name in &names {
            // Debug information would be most of the image. The symbols stay, for profiles.
            let program = work.path().join("bin").join(name);
            run_command(
                Command::new("strip")
                    .arg("--strip-debug")
                    .arg(program)
                    .arg("-o")
                    .arg(own.join("bin/program")),
            );
            self.node.load_image(
                &format!("localhost/marea/{name}:{tag}"),
                &config,
                &[&base, &own],
            );
        }

        names
    }

    /// Returns a command of a user of this cluster, who has kubectl and marea, and a home folder of their own.
    pub fn command(&self, program: impl AsRef<Path>) -> Command {
        let system = std::env::var_os("PATH").unwrap_or_default();
        let path = std::env::join_paths(
            self.programs
                .iter()
                .cloned()
                .chain(std::env::split_paths(&system)),
        );
        let mut command = Command::new(program.as_ref());
        command
            .env_clear()
            .env("PATH", path.expect("no colons"))
            .current_dir(self.home());
        command
            .env("HOME", self.home())
            .env("KUBECONFIG", self.home().join("kubeconfig"));
        command
    }

    /// Returns the user's home and working folder.
    pub fn home(&self) -> &Path {
        self.folder.path()
    }

    /// Runs kubectl with arguments that spaces separate, and returns its output.
    ///
    /// # Panics
    /// If it fails.
    pub fn kubectl(&self, words: &str) -> String {
        run_command(self.command("kubectl").args(words.split(' ')))
    }

    /// Returns the address of the installation's proxy.
    pub fn find_front(&self) -> String {
        format!(
            "http://{}:8080",
            self.kubectl("--namespace marea get service front -o jsonpath={.spec.clusterIP}")
        )
    }

    /// Returns the token in a Secret of the installation.
    pub fn read_token(&self, secret: &str) -> String {
        self.kubectl(&format!(
            "--namespace marea get secret {secret} -o go-template={{{{.data.token|base64decode}}}}"
        ))
    }

    /// Creates objects in the cluster.
    ///
    /// # Panics
    /// If it refuses one.
    pub fn create_objects(&self, objects: impl IntoIterator<Item = Value>) {
        let list = json!({"apiVersion": "v1", "kind": "List", "items": Vec::from_iter(objects)});
        self.folder.write("objects.json", &list.to_string());
        self.kubectl("create --filename objects.json");
    }
}

/// Returns a DNS server that forwards to that of the node. Network policies know it by its namespace.
fn describe_dns() -> [Value; 4] {
    let metadata = json!({"name": "dns", "namespace": "kube-system", "labels": {"app": "dns"}});
    let corefile = format!(".:53 {{\n forward . {NODE_ADDRESS}\n}}\n");
    let ports = ["UDP", "TCP"]
        .map(|name| json!({"name": name.to_lowercase(), "protocol": name, "port": 53}));

    let container = json!({
        "name": "dns", "image": DNS_IMAGE, "args": ["-conf", "/settings/Corefile"],
        // A pod without a request has the lowest share of the CPU, and all other pods depend on this one.
        "resources": {"requests": {"cpu": "20m"}},
        "securityContext": {"runAsUser": 0}, "volumeMounts": [{"name": "settings", "mountPath": "/settings"}],
    });
    let volumes = json!([{"name": "settings", "configMap": {"name": "dns"}}]);

    [
        json!({"apiVersion": "v1", "kind": "ServiceAccount", "metadata": metadata}),
        json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": {"Corefile": corefile}}),
        json!({"apiVersion": "v1", "kind": "Service", "metadata": metadata,
            "spec": {"clusterIP": DNS_ADDRESS, "selector": {"app": "dns"}, "ports": ports}}),
        json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata,
            "spec": {"serviceAccountName": "dns", "containers": [container], "volumes": volumes}}),
    ]
}

/// Returns a default StorageClass, and volumes for it in new subfolders of `parent`.
fn describe_volumes(parent: &Path) -> Vec<Value> {
    let default = json!({"storageclass.kubernetes.io/is-default-class": "true"});
    let class = json!({"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass",
        "metadata": {"name": "local", "annotations": default}, "provisioner": "kubernetes.io/no-provisioner"});
    let any_node =
        json!({"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "Exists"}]});
    let volumes = (0..VOLUMES).map(|number| {
        let name = format!("volume-{number}");
        fs::create_dir(parent.join(&name)).expect("a folder of our own is writable");
        json!({"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": name}, "spec": {
            "storageClassName": "local", "capacity": {"storage": "4Gi"}, "accessModes": ["ReadWriteOnce"],
            "local": {"path": parent.join(&name)}, "nodeAffinity": {"required": {"nodeSelectorTerms": [any_node]}},
        }})
    });
    [class].into_iter().chain(volumes).collect()
}
