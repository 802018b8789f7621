//! Starts the exporters that a cluster normally has: node-exporter, kube-state-metrics, and a replacement for the
//! kubelet's container metrics.

use std::{fmt::Write as _, path::PathBuf, process::Command, time::Duration};

use anyhow::{Result, ensure};
use stack::Pods;
use testkit::{Folder, Process, free_port, http};
use tokio::task::JoinHandle;

use super::super::cluster::Cluster;
use crate::cpu;

const START_TIMEOUT: Duration = Duration::from_secs(60);
/// Pause between two reads of the processes.
const CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// Objects that the dashboards and rules query.
const RESOURCES: &str = "deployments,statefulsets,horizontalpodautoscalers,pods,resourcequotas,persistentvolumeclaims,nodes";

/// Running exporters, which end when this value is dropped.
pub struct Exporters {
    writing: JoinHandle<()>,
    _processes: [Process; 2],
    _folder: Folder,
}

impl Drop for Exporters {
    fn drop(&mut self) {
        self.writing.abort();
    }
}

impl Exporters {
    /// Starts the exporters, and adds them to Prometheus.
    pub async fn start(cluster: &Cluster) -> Result<Self> {
        let folder = Folder::new("exporters");
        let program = testkit::cache_folder().join("bin/kube-state-metrics");
        ensure!(
            program.exists(),
            "no {} (run libs/testing/testkit/servers/install.sh --scaling)",
            program.display()
        );

        let objects = free_port();
        let own = free_port();
        let nodes = free_port();

        let mut command = Command::new(program);
        command
            .arg("--kubeconfig")
            .arg(cluster.stack.kubernetes.kubeconfig())
            .arg(format!("--resources={RESOURCES}"));
        command.args(["--host=127.0.0.1", "--telemetry-host=127.0.0.1"]);
        command
            .arg(format!("--port={objects}"))
            .arg(format!("--telemetry-port={own}"));
        let state = Process::start(
            "kube-state-metrics",
            command,
            &folder.path().join("objects.log"),
        );

        let mut command = Command::new("prometheus-node-exporter");
        command.arg(format!("--web.listen-address=127.0.0.1:{nodes}"));
        command
            .arg("--collector.textfile.directory")
            .arg(folder.path());
        let node = Process::start("node-exporter", command, &folder.path().join("node.log"));

        for (process, port) in [(&state, objects), (&node, nodes)] {
            let url = format!("http://127.0.0.1:{port}/metrics");
            process
                .await_ready(START_TIMEOUT, || async {
                    http().get(&url).send().await?.error_for_status().map(drop)
                })
                .await;
        }

        cluster
            .stack
            .prometheus
            .add_jobs(&scrape_jobs(objects, nodes))
            .await?;
        let writing = tokio::spawn(write_container_metrics(
            cluster.stack.pods.clone(),
            folder.path().join("containers.prom"),
        ));
        Ok(Self {
            writing,
            _processes: [state, node],
            _folder: folder,
        })
    }
}

/// Keeps the labels of the exporters, like kube-prometheus-stack does.
fn scrape_jobs(objects: u16, nodes: u16) -> String {
    let mut text = String::new();
    for (job, port) in [("kube-state-metrics", objects), ("node-exporter", nodes)] {
        let _ = write!(text, "  - job_name: {job}\n    honor_labels: true\n");
        let _ = writeln!(
            text,
            "    static_configs: [{{targets: [\"127.0.0.1:{port}\"]}}]"
        );
    }
    text
}

/// Writes the CPU time and memory of each pod's process to a file that node-exporter reads, in the format of the
/// kubelet's container metrics.
async fn write_container_metrics(pods: Pods, path: PathBuf) {
    loop {
        let mut text = String::from(
            "# TYPE container_cpu_usage_seconds_total counter\n# TYPE container_memory_working_set_bytes gauge\n",
        );
        for (pod, pid) in pods.pids() {
            let labels = format!("{{namespace=\"marea\",pod=\"{pod}\",container=\"service\"}}");
            let _ = writeln!(
                text,
                "container_cpu_usage_seconds_total{labels} {}",
                cpu::seconds(pid)
            );
            let _ = writeln!(
                text,
                "container_memory_working_set_bytes{labels} {}",
                cpu::resident(pid)
            );
        }

        // Replaced by renaming, because the file may be read at any time.
        let new = path.with_extension("new");
        if let Err(error) = std::fs::write(&new, text).and_then(|()| std::fs::rename(&new, &path)) {
            eprintln!("boards: containers: {error}");
        }
        tokio::time::sleep(CHECK_INTERVAL).await;
    }
}
