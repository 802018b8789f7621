//! Runs Prometheus and prometheus-adapter with the configuration and rules of the overlay.

use std::{
    path::{Path, PathBuf},
    process::Command,
    time::Duration,
};

use anyhow::{Context, Result, ensure};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::Value;
use testkit::{Kubernetes, Process, free_port, http, workspace};

use crate::{
    accounts::create_kubeconfig,
    files::{find_program, read_adapted},
    pods::TARGETS,
};

/// Names of the rule files.
pub const RULES: [&str; 4] = ["scaling", "marea", "logs", "cluster"];
/// Service discovery in the configuration of the overlay.
const DISCOVERY: &str = r#"    kubernetes_sd_configs:
      - role: pod
        namespaces: {names: [marea]}
        selectors: [{role: pod, label: "app.kubernetes.io/part-of=marea"}]
"#;
/// Last step of the relabeling in that configuration.
const LAST_RELABELING: &str = "target_label: service}\n";
const START_TIMEOUT: Duration = Duration::from_secs(60);

/// Running Prometheus. kwok's addresses of pods are made up, so it reads the real ones from a file.
pub struct Prometheus {
    /// Its address, as a URL.
    pub url: String,
    folder: PathBuf,
    configuration: String,
    _process: Process,
}

impl Prometheus {
    /// Starts Prometheus. `broker` is the URL of the broker's metrics, and `interval` replaces that of the manifests.
    pub(crate) async fn start(
        folder: &Path,
        broker: &str,
        interval: Option<Duration>,
        scales_without_backlog: bool,
    ) -> Result<Self> {
        let configuration = write_configuration(folder, broker, interval, scales_without_backlog)?;

        let listen = format!("127.0.0.1:{}", free_port());
        let mut command = Command::new(find_program("prometheus")?);
        command
            .arg("--config.file")
            .arg(folder.join("prometheus.yml"));
        command.arg("--storage.tsdb.path").arg(folder.join("tsdb"));
        command
            .arg(format!("--web.listen-address={listen}"))
            .args(["--web.enable-lifecycle", "--log.level=warn"]);
        let process = Process::start("prometheus", command, &folder.join("prometheus.log"));

        let url = format!("http://{listen}");
        process
            .await_ready(START_TIMEOUT, || async {
                http()
                    .get(format!("{url}/-/ready"))
                    .send()
                    .await?
                    .error_for_status()
                    .map(drop)
            })
            .await;
        Ok(Self {
            url,
            folder: folder.to_owned(),
            configuration,
            _process: process,
        })
    }

    /// Drops the metrics of these services from now on.
    pub async fn drop_metrics_of(&self, services: &[&str]) -> Result<()> {
        if services.is_empty() {
            return self.configure(self.configuration.clone()).await;
        }
        ensure!(
            self.configuration.contains(LAST_RELABELING),
            "Prometheus' configuration sets no label `service`"
        );

        let names = services.join("|");
        let pods = format!(
            "{LAST_RELABELING}      - {{source_labels: [service], regex: {names}, action: drop}}\n"
        );
        let queues =
            format!("[{{source_labels: [queue], regex: 'marea\\.({names}).*', action: drop}}]");
        let configuration = self.configuration.replacen(LAST_RELABELING, &pods, 1);
        self.configure(format!(
            "{configuration}    metric_relabel_configs: {queues}\n"
        ))
        .await
    }

    /// Adds these scrape jobs, given as YAML items of `scrape_configs`.
    pub async fn add_jobs(&self, jobs: &str) -> Result<()> {
        self.configure(self.configuration.clone() + jobs).await
    }

    async fn configure(&self, configuration: String) -> Result<()> {
        std::fs::write(self.folder.join("prometheus.yml"), configuration)?;
        http()
            .post(format!("{}/-/reload", self.url))
            .send()
            .await?
            .error_for_status()?;
        Ok(())
    }

    /// Returns the first value of a query, if there is one.
    pub async fn value(&self, query: &str) -> Result<Option<f64>> {
        Ok(self.values(query).await?.first().copied())
    }

    /// Returns true if a query has a value that is a number.
    pub async fn has_data(&self, query: &str) -> Result<bool> {
        Ok(self
            .values(query)
            .await?
            .iter()
            .any(|value| !value.is_nan()))
    }

    async fn values(&self, query: &str) -> Result<Vec<f64>> {
        let encoded = utf8_percent_encode(query, NON_ALPHANUMERIC);
        let answer: Value = http()
            .get(format!("{}/api/v1/query?query={encoded}", self.url))
            .send()
            .await?
            .json()
            .await?;
        ensure!(answer["status"] == "success", "`{query}` failed: {answer}");

        let series = answer["data"]["result"].as_array().context("no result")?;
        series
            .iter()
            .map(|one| {
                one["value"][1]
                    .as_str()
                    .context("no value")?
                    .parse()
                    .context("not a number")
            })
            .collect()
    }
}

/// Writes the configuration and the rules of the overlay, adapted to the local servers. Returns the configuration.
fn write_configuration(
    folder: &Path,
    broker: &str,
    interval: Option<Duration>,
    scales_without_backlog: bool,
) -> Result<String> {
    let mut intervals = vec![];
    if let Some(interval) = interval {
        intervals.push((
            "interval: 10s",
            format!("interval: {}ms", interval.as_millis()),
        ));
    }

    let mut scaling_changes = intervals.clone();
    if scales_without_backlog {
        scaling_changes.push(("queue_messages_ready", "queue_messages".to_owned()));
        scaling_changes.push(("min_over_time(", "last_over_time(".to_owned()));
    }

    std::fs::create_dir_all(folder.join("rules"))?;
    for name in RULES {
        let replacements = if name == "scaling" {
            &scaling_changes[..]
        } else {
            &[]
        };
        let rules = read_adapted(&format!("k8s/monitoring/rules/{name}.yaml"), replacements)?;
        std::fs::write(folder.join(format!("rules/{name}.yaml")), rules)?;
    }

    let mut replacements = vec![
        (
            DISCOVERY,
            format!("    file_sd_configs: [{{files: [{TARGETS}]}}]\n"),
        ),
        (
            "rabbitmq:15692",
            broker.trim_start_matches("http://").to_owned(),
        ),
        ("/etc/prometheus/", String::new()),
    ];
    replacements.extend(intervals);
    let configuration = read_adapted("k8s/overlays/single/prometheus-config.yaml", &replacements)?;
    std::fs::write(folder.join("prometheus.yml"), &configuration)?;
    Ok(configuration)
}

/// Starts prometheus-adapter like its Deployment does, on this port.
pub fn start_adapter(
    kubernetes: &Kubernetes,
    folder: &Path,
    prometheus: &str,
    port: u16,
) -> Result<Process> {
    let kubeconfig = create_kubeconfig(kubernetes, "prometheus-adapter")?;
    let mut command = Command::new(find_program("prometheus-adapter")?);
    for flag in [
        "--lister-kubeconfig",
        "--authentication-kubeconfig",
        "--authorization-kubeconfig",
    ] {
        command.arg(flag).arg(&kubeconfig);
    }

    command
        .arg("--config")
        .arg(workspace().join("k8s/monitoring/adapter/config.yaml"));
    command
        .arg("--cert-dir")
        .arg(folder.join("adapter"))
        .arg(format!("--prometheus-url={prometheus}/"));
    command
        .arg(format!("--secure-port={port}"))
        .arg("--bind-address=127.0.0.1");
    // It finds no metric in its first listing, so the interval adds to the time of the start.
    command.args(["--metrics-relist-interval=5s", "--metrics-max-age=10m"]);
    Ok(Process::start(
        "prometheus-adapter",
        command,
        &folder.join("adapter.log"),
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_shipped_configuration_scrapes_only_local_processes() {
        let folder = testkit::Folder::new("prometheus");
        let adapted = write_configuration(
            folder.path(),
            "http://127.0.0.1:9",
            Some(Duration::from_secs(3)),
            true,
        )
        .unwrap();

        assert!(
            !adapted.contains("kubernetes_sd_configs") && adapted.contains(r#"["127.0.0.1:9"]"#),
            "{adapted}"
        );
        assert!(
            adapted.contains("scrape_interval: 3000ms") && adapted.contains(LAST_RELABELING),
            "{adapted}"
        );
    }
}
