//! Installs and upgrades small applications with the command lines of Marea, Helm and kubectl, on one API server.

use std::{ffi::OsString, fs, path::PathBuf, time::Instant};

use anyhow::{Context as _, Result, ensure};
use futures::{StreamExt as _, TryStreamExt as _, stream};
use k8s_openapi::api::core::v1::ConfigMap;
use kube::{Api, api::ListParams};
use testkit::KubernetesOptions;
use tokio::process::Command;

use crate::{
    build::Build,
    line::TaskInstallation,
    report::{Row, percentile},
    up::binary,
};

mod large_chart;

const APPLICATIONS: usize = 40;
/// Number of commands that run at the same time.
const CONCURRENCY: usize = 4;
/// The five objects of an application, with its name and version as Helm inserts them.
const TEMPLATE: &str = "\
{apiVersion: v1, kind: ConfigMap, metadata: {name: '{{ .Release.Name }}', labels: {version: 'v{{ .Values.version }}'}}, data: {version: '{{ .Values.version }}'}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: '{{ .Release.Name }}-flags'}, data: {cart: 'on'}}
---
{apiVersion: v1, kind: Secret, metadata: {name: '{{ .Release.Name }}'}, stringData: {password: 'word-{{ .Values.version }}'}}
---
{apiVersion: v1, kind: ServiceAccount, metadata: {name: '{{ .Release.Name }}'}}
---
{apiVersion: v1, kind: Service, metadata: {name: '{{ .Release.Name }}'}, spec: {clusterIP: None, ports: [{port: 80}]}}
";

/// Way to apply an application.
#[derive(Clone, Copy)]
enum Tool {
    MareaFiles,
    MareaChart,
    Helm,
    Kubectl,
}

struct Bench {
    installation: TaskInstallation,
    folder: tempfile::TempDir,
    marea: PathBuf,
    /// Value of `PATH`.
    path: OsString,
    helm: PathBuf,
    kubectl: PathBuf,
}

/// Measures each tool once per round, and compares the medians.
pub async fn measure(rounds: usize) -> Result<Vec<Row>> {
    let [helm, kubectl, git] =
        testkit::find_programs(["helm", "kubectl", "git"]).context("run .ci/tools helm")?;
    let installation =
        TaskInstallation::start_with(&Build::current()?, KubernetesOptions::default(), None)
            .await?;
    let path = std::env::join_paths(
        [&helm, &git]
            .into_iter()
            .filter_map(|program| program.parent()),
    )?;
    let bench = Bench {
        installation,
        folder: tempfile::tempdir()?,
        marea: binary("marea")?,
        path,
        helm,
        kubectl,
    };
    let chart = bench.folder.path().join("chart");
    fs::create_dir_all(chart.join("templates"))?;
    fs::write(
        chart.join("Chart.yaml"),
        "{apiVersion: v2, name: application, version: 1.0.0}",
    )?;
    fs::write(chart.join("templates/objects.yaml"), TEMPLATE)?;
    // As in real use, `marea apply` asks Git for the commit of its files.
    for words in [
        "init -q",
        "add -A",
        "-c user.name=bench -c user.email=bench@git.example commit -q -m First",
    ] {
        let status = Command::new(&git)
            .args(words.split(' '))
            .current_dir(bench.folder.path())
            .status()
            .await?;
        ensure!(status.success(), "git {words} has failed");
    }
    let mut seconds = [const { Vec::new() }; 4];
    for round in 0..rounds {
        for tool in [
            Tool::Kubectl,
            Tool::MareaFiles,
            Tool::Helm,
            Tool::MareaChart,
        ] {
            seconds[tool as usize].push(
                bench
                    .time_tool(tool, &format!("app-{round}-{}", tool as usize))
                    .await?,
            );
        }
    }
    let [files, chart, helm, kubectl] = seconds.map(|mut all| percentile(&mut all, 50.0));
    let compare = |source: &str, own: f64, peer: &str, other: f64, goal, limit: f64| Row {
        what: format!("{APPLICATIONS} applications installed and upgraded, from {source}"),
        ours: format!("{own:.2} s"),
        bare: format!("`{peer}`: {other:.2} s"),
        ratio: format!("{:.2}", own / other),
        goal,
        met: own / other <= limit,
    };
    drop(bench);

    let mut rows = vec![
        compare(
            "files",
            files,
            "helm upgrade --install --wait",
            helm,
            "≤ 0.1",
            0.1,
        ),
        compare("files", files, "kubectl apply", kubectl, "≤ 0.2", 0.2),
        compare(
            "a chart",
            chart,
            "helm upgrade --install --wait",
            helm,
            "≤ 0.4",
            0.4,
        ),
    ];
    rows.extend(large_chart::measure(rounds).await?);
    Ok(rows)
}

impl Bench {
    /// Returns the seconds in which a tool installs all applications and then upgrades them.
    async fn time_tool(&self, tool: Tool, prefix: &str) -> Result<f64> {
        let names: Vec<_> = (0..APPLICATIONS)
            .map(|number| format!("{prefix}-{number}"))
            .collect();
        let settings =
            Api::<ConfigMap>::namespaced(self.installation.kubernetes.client().await, "default");

        let mut seconds = 0.0;
        for version in ["1", "2"] {
            let commands: Result<Vec<_>> = names
                .iter()
                .map(|name| self.prepare_command(tool, name, version))
                .collect();
            let runs = stream::iter(commands?).map(async |mut command| {
                let output = command.output().await?;
                ensure!(
                    output.status.success(),
                    "{command:?}: {}",
                    String::from_utf8_lossy(&output.stderr)
                );
                Ok(())
            });

            let began = Instant::now();
            runs.buffer_unordered(CONCURRENCY)
                .try_collect::<()>()
                .await?;
            seconds += began.elapsed().as_secs_f64();

            let current = settings
                .list(&ListParams::default().labels(&format!("version=v{version}")))
                .await?;
            let own = current.iter().filter(|found| {
                found
                    .metadata
                    .name
                    .as_ref()
                    .is_some_and(|name| names.contains(name))
            });
            ensure!(
                own.count() == APPLICATIONS,
                "not every application of {prefix} has version {version}"
            );
        }

        Ok(seconds)
    }

    fn prepare_command(&self, tool: Tool, name: &str, version: &str) -> Result<Command> {
        let folder = self.folder.path();
        let file = format!("{name}.yaml");
        let objects = TEMPLATE
            .replace("{{ .Release.Name }}", name)
            .replace("{{ .Values.version }}", version);
        fs::write(folder.join(&file), objects)?;

        let value = format!("--set=version={version}");
        let (program, arguments) = match tool {
            Tool::MareaFiles => (&self.marea, vec!["apply", "-f", &file, "--wait"]),
            Tool::MareaChart => (
                &self.marea,
                vec!["apply", "-f", "chart", "--name", name, &value, "--wait"],
            ),
            Tool::Helm => (
                &self.helm,
                vec!["upgrade", "--install", "--wait", name, "./chart", &value],
            ),
            Tool::Kubectl => (&self.kubectl, vec!["apply", "-f", &file]),
        };

        let mut command = Command::new(program);
        command
            .args(arguments)
            .current_dir(folder)
            .env_clear()
            .env("HOME", folder);
        command.env("PATH", &self.path);
        command.env("KUBECONFIG", self.installation.kubernetes.kubeconfig());
        command.env("MAREA_SERVER", &self.installation.gateway.url);
        Ok(command)
    }
}
