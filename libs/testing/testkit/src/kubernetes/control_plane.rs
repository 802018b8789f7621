//! Processes of a cluster and their flags.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use kube::Client;

use super::KubernetesOptions;
use super::pki::Pki;
use crate::{Process, free_port, http, node, programs, workspace};

/// Start-up takes 4 s on an idle machine, but tests share two cores.
const START_TIMEOUT: Duration = Duration::from_secs(120);

/// Port of the API server of a real node. Network policies name it.
const USUAL_PORT: u16 = 6443;

/// Stages of kwok that end pods.
const END_STAGES: [&str; 2] = ["pod-complete", "pod-delete"];

/// Paths of the programs; those of the controllers only if wanted.
pub(super) struct Programs {
    etcd: PathBuf,
    api_server: PathBuf,
    controllers: Option<[PathBuf; 3]>,
}

impl Programs {
    pub fn find(controllers: bool) -> Option<Self> {
        let [etcd, api_server, _openssl] =
            programs::find_programs(["etcd", "kube-apiserver", "openssl"])?;
        let controllers = if controllers {
            Some(programs::find_programs([
                "kube-controller-manager",
                "kube-scheduler",
                "kwok",
            ])?)
        } else {
            None
        };
        Some(Self {
            etcd,
            api_server,
            controllers,
        })
    }
}

/// The running processes. Clients are dropped before their servers.
#[derive(Debug)]
pub(super) struct ControlPlane {
    controllers: Vec<Process>,
    pub api_server: Process,
    pub kubelet_port: u16,
    _etcd: Process,
    programs: Option<[PathBuf; 3]>,
    folder: PathBuf,
    service_account_key: PathBuf,
    authority: PathBuf,
}

impl ControlPlane {
    /// Starts etcd and the API server, and returns its URL.
    pub async fn start(
        programs: Programs,
        folder: &Path,
        pki: &Pki,
        options: KubernetesOptions,
    ) -> (String, Self) {
        let (url, etcd) = start_etcd(&programs.etcd, folder).await;
        let mut command = api_server_command(&programs, pki, &url);
        let port = if options.has_real_node {
            node::assert_own_network();
            command.args([
                "--bind-address=0.0.0.0",
                "--advertise-address",
                node::NODE_ADDRESS,
            ]);
            USUAL_PORT
        } else {
            command.args([
                "--bind-address=127.0.0.1",
                "--endpoint-reconciler-type=none",
            ]);
            free_port()
        };
        command.arg(format!("--secure-port={port}"));

        let api_server = Process::start(
            "kube-apiserver",
            command,
            &folder.join("kube-apiserver.log"),
        );

        let plane = Self {
            controllers: Vec::new(),
            api_server,
            kubelet_port: free_port(),
            _etcd: etcd,
            programs: programs.controllers,
            folder: folder.to_owned(),
            service_account_key: pki.file("service-accounts.key"),
            authority: pki.file("ca.crt"),
        };
        (format!("https://127.0.0.1:{port}"), plane)
    }

    /// Waits until every post-start hook has finished.
    pub async fn await_api_server(&self, client: &Client) {
        self.api_server
            .await_ready(START_TIMEOUT, || async {
                let request = axum::http::Request::get("/readyz")
                    .body(Vec::new())
                    .expect("a constant path is a URI");
                client
                    .request_text(request)
                    .await
                    .map_err(|e| format!("{e:?}"))
            })
            .await;
    }

    /// Starts controllers, scheduler and kwok, if wanted.
    pub fn with_controllers(mut self, kubeconfig: &Path, options: KubernetesOptions) -> Self {
        if let Some([manager, scheduler, kwok]) = self.programs.take() {
            let kwok = self.kwok_command(&kwok, options.ends_pods);
            let manager = self.controller_manager_command(&manager, options);
            let parts = [manager, self.scheduler_command(&scheduler)];
            self.controllers = parts
                .into_iter()
                .chain((!options.has_real_node).then_some(kwok))
                .map(|(name, mut command)| {
                    command.arg("--kubeconfig").arg(kubeconfig);
                    Process::start(name, command, &self.folder.join(format!("{name}.log")))
                })
                .collect();
        }
        self
    }

    fn controller_manager_command(
        &self,
        program: &Path,
        options: KubernetesOptions,
    ) -> (&'static str, Command) {
        let mut command = Command::new(program);
        command.args([
            "--leader-elect=false",
            "--secure-port=0",
            "--kube-api-qps=500",
            "--kube-api-burst=1000",
        ]);
        command.arg(format!(
            "--horizontal-pod-autoscaler-sync-period={}ms",
            options.autoscaler_period.as_millis()
        ));

        // Short periods, because tests wait for them.
        command.arg("--pvclaimbinder-sync-period=1s");
        command.args([
            "--namespace-sync-period=10s",
            "--enable-hostpath-provisioner=true",
        ]);
        // kwok renews the nodes' leases late when tests keep both cores busy.
        command.args((!options.notices_lost_nodes).then_some("--node-monitor-grace-period=600s"));

        command
            .arg("--service-account-private-key-file")
            .arg(&self.service_account_key);
        command.arg("--root-ca-file").arg(&self.authority);
        ("kube-controller-manager", command)
    }

    fn scheduler_command(&self, program: &Path) -> (&'static str, Command) {
        let mut command = Command::new(program);
        command.args([
            "--leader-elect=false",
            "--secure-port=0",
            "--kube-api-qps=500",
            "--kube-api-burst=1000",
        ]);
        ("kube-scheduler", command)
    }

    fn kwok_command(&self, program: &Path, ends_pods: bool) -> (&'static str, Command) {
        let mut command = Command::new(program);
        // kwok reads and writes files in its home folder, which must not be the user's.
        command
            .env("HOME", &self.folder)
            .args(["--manage-all-nodes", "--node-lease-duration-seconds=120"]);
        // The API server connects to this address for the logs of pods.
        command.args(["--cidr=10.128.0.0/16", "--node-ip=127.0.0.1"]);
        command.arg("--config").arg(self.write_stages(ends_pods));
        ("kwok", command)
    }

    /// Writes kwok's stages, without those that end pods if a `PodRunner` does it.
    fn write_stages(&self, ends_pods: bool) -> PathBuf {
        let all =
            std::fs::read_to_string(workspace().join("libs/testing/testkit/servers/stages.yaml"));
        let all = all.expect("the stages are in the repository");
        let wanted: Vec<&str> = all
            .split("\n---\n")
            .filter(|stage| ends_pods || !is_end_stage(stage))
            .collect();
        let path = self.folder.join("stages.yaml");
        std::fs::write(&path, wanted.join("\n---\n")).expect("a folder of our own is writable");
        path
    }
}

async fn start_etcd(program: &Path, folder: &Path) -> (String, Process) {
    let url = format!("http://127.0.0.1:{}", free_port());
    let peers = format!("http://127.0.0.1:{}", free_port());

    let mut command = Command::new(program);
    command
        .args(["--name=test", "--log-level=warn", "--unsafe-no-fsync"])
        .arg("--data-dir")
        .arg(folder.join("etcd"));
    command.args([
        "--listen-client-urls",
        &url,
        "--advertise-client-urls",
        &url,
    ]);
    command.args([
        "--listen-peer-urls",
        &peers,
        "--initial-advertise-peer-urls",
        &peers,
    ]);
    command.args(["--initial-cluster", &format!("test={peers}")]);

    let process = Process::start("etcd", command, &folder.join("etcd.log"));
    process
        .await_ready(START_TIMEOUT, || async {
            http()
                .get(format!("{url}/health"))
                .send()
                .await
                .and_then(reqwest::Response::error_for_status)
        })
        .await;
    (url, process)
}

fn api_server_command(programs: &Programs, pki: &Pki, etcd: &str) -> Command {
    let mut command = Command::new(&programs.api_server);
    command.args([
        "--etcd-servers",
        etcd,
        "--authorization-mode=RBAC",
        "--allow-privileged=true",
    ]);
    command.args([
        "--service-cluster-ip-range=10.96.0.0/12",
        "--service-account-issuer=https://kubernetes.default.svc",
    ]);
    // The default range has 2,768 ports, enough for all NodePort and LoadBalancer Services of a test run.
    command.args(["--service-node-port-range=30000-32767", "--profiling=false"]);
    // No DNS knows the names of nodes.
    command.arg("--kubelet-preferred-address-types=InternalIP");

    command.args([
        "--requestheader-allowed-names=front-proxy",
        "--requestheader-username-headers=X-Remote-User",
    ]);
    command.args([
        "--requestheader-group-headers=X-Remote-Group",
        "--requestheader-extra-headers-prefix=X-Remote-Extra-",
    ]);

    if programs.controllers.is_none() {
        // This plug-in needs the ServiceAccount `default`, which only a controller creates.
        command.arg("--disable-admission-plugins=ServiceAccount");
    }

    for (flag, file) in [
        ("--tls-cert-file", "server.crt"),
        ("--tls-private-key-file", "server.key"),
        ("--client-ca-file", "ca.crt"),
        ("--service-account-key-file", "service-accounts.crt"),
        ("--service-account-signing-key-file", "service-accounts.key"),
        // Aggregated API servers read the caller from these headers.
        ("--requestheader-client-ca-file", "ca.crt"),
        ("--proxy-client-cert-file", "front-proxy.crt"),
        ("--proxy-client-key-file", "front-proxy.key"),
    ] {
        command.arg(flag).arg(pki.file(file));
    }
    command
}

fn is_end_stage(stage: &str) -> bool {
    END_STAGES
        .iter()
        .any(|name| stage.contains(&format!("metadata: {{name: {name}}}")))
}
