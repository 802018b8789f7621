//! New servers, and any number of replicas of each service of a build.

use std::collections::BTreeMap;

use anyhow::{Context, Result, ensure};
use client::Client;
use testkit::{
    CpuLimit, Folder, Gateway, HANG_TIMEOUT, Kubernetes, KubernetesOptions, Mongo, http,
};

use super::cloud_storage::CloudStorage;
use crate::{build::Build, contest::Servers, up::RunningService};

/// Services that a task passes.
pub const TASK_SERVICES: [&str; 4] = [
    "entrypoint",
    "yaml-manager",
    "cluster-applier",
    "status-worker",
];
/// Services that a vote passes.
pub const VOTE_SERVICES: [&str; 2] = ["ingest", "tally"];

/// Running servers and services.
pub struct Deployment<'a> {
    build: &'a Build,
    replicas: BTreeMap<&'static str, Vec<Replica>>,
    pub servers: Servers,
    pub storage: CloudStorage,
    pub mongo: Option<Mongo>,
    pub kubernetes: Option<Kubernetes>,
    /// Further settings of new replicas.
    pub settings: Vec<(&'static str, String)>,
    gateway: Gateway,
    logs: Folder,
}

struct Replica {
    service: RunningService,
    limit: Option<CpuLimit>,
}

impl<'a> Deployment<'a> {
    /// Starts the servers that these services need, but no service.
    pub async fn prepare(build: &'a Build, services: &[&str]) -> Result<Self> {
        let mongo = async {
            if !services.contains(&"tally") {
                return Ok(None);
            }
            Mongo::start().await.context("no MongoDB").map(Some)
        };
        let kubernetes = async {
            if !services.contains(&"cluster-applier") {
                return Ok(None);
            }
            Box::pin(Kubernetes::start(KubernetesOptions::api_server_only()))
                .await
                .context("no Kubernetes")
                .map(Some)
        };
        let (servers, storage, mongo, kubernetes) = tokio::try_join!(
            Box::pin(Servers::start(1)),
            CloudStorage::start(),
            mongo,
            kubernetes
        )?;

        let gateway = Gateway::start(&[]).await;
        let logs = Folder::new("replicas");
        Ok(Self {
            build,
            replicas: BTreeMap::new(),
            servers,
            storage,
            mongo,
            kubernetes,
            settings: vec![],
            gateway,
            logs,
        })
    }

    /// Starts servers, and this many replicas of each service.
    pub async fn start(
        build: &'a Build,
        services: &[&'static str],
        replicas: usize,
    ) -> Result<Self> {
        let mut deployment = Self::prepare(build, services).await?;
        for service in services {
            deployment.scale_up(service, replicas, None).await?;
        }
        Ok(deployment)
    }

    /// Starts replicas until the service has this many. `cores` limits each new one.
    pub async fn scale_up(
        &mut self,
        name: &'static str,
        count: usize,
        cores: Option<f64>,
    ) -> Result<()> {
        let variables = self.list_variables(name);
        let replicas = self.replicas.entry(name).or_default();
        while replicas.len() < count {
            let log = self
                .logs
                .path()
                .join(format!("{name}-{}.log", replicas.len()));
            let service = RunningService::spawn(self.build, name, &variables, &log)?;
            let limit = cores
                .map(|cores| CpuLimit::apply(&service.process, cores))
                .transpose()?;
            replicas.push(Replica { service, limit });
        }
        for replica in replicas {
            replica.service.wait_until_ready(name).await?;
        }

        let routes = [
            ("/status", "status-worker"),
            ("/contests", "ingest"),
            ("/", "entrypoint"),
        ];
        self.gateway
            .set_routes(&routes.map(|(path, service)| (path, self.list_urls(service))));
        Ok(())
    }

    /// Lets the replicas of a service use all cores.
    pub fn lift_limits(&self, service: &str) -> Result<()> {
        Ok(self.replicas[service]
            .iter()
            .filter_map(|replica| replica.limit.as_ref())
            .try_for_each(CpuLimit::lift)?)
    }

    /// Stops replicas until the service has this many.
    pub async fn scale_down(&mut self, service: &'static str, count: usize) -> Result<()> {
        for replica in self.replicas.entry(service).or_default().split_off(count) {
            replica.service.process.terminate();
            replica
                .service
                .process
                .await_end(HANG_TIMEOUT)
                .await
                .map_err(anyhow::Error::msg)?;
        }
        Ok(())
    }

    /// Returns the addresses of a service's replicas.
    pub fn list_urls(&self, service: &str) -> Vec<String> {
        self.replicas
            .get(service)
            .into_iter()
            .flatten()
            .map(|replica| replica.service.url.clone())
            .collect()
    }

    /// Returns a client of an administrator, whose requests go to all replicas in turn.
    pub fn connect(&self) -> Result<Client> {
        Ok(Client::new(&self.gateway.url, None)?)
    }

    fn list_variables(&self, service: &str) -> Vec<(&'static str, String)> {
        // Later values replace earlier ones.
        let mut variables = self.servers.variables();
        variables.extend(self.storage.variables.clone());
        variables.extend(self.settings.clone());

        match (service, &self.mongo, &self.kubernetes) {
            ("ingest", ..) => variables.extend(Servers::list_sample_variables()),
            ("tally", Some(mongo), _) => variables.push(("MAREA_MONGO", mongo.url("marea"))),
            ("cluster-applier" | "autoscaler" | "versions", _, Some(kubernetes)) => {
                variables.push((
                    "MAREA_KUBECONFIG",
                    kubernetes.kubeconfig().display().to_string(),
                ));
            }
            _ => {}
        }
        variables
    }
}

/// Returns the sum of a metric over all its labels and these servers.
pub async fn sum_metric(urls: &[String], name: &str) -> Result<f64> {
    ensure!(!urls.is_empty(), "no server has the metric {name}");
    let requests = urls.iter().map(|url| async move {
        http()
            .get(format!("{url}/metrics"))
            .send()
            .await?
            .text()
            .await
    });
    let pages = futures::future::try_join_all(requests).await?;

    let mut sum = 0.0;
    for line in pages.iter().flat_map(|page| page.lines()) {
        if line.split(['{', ' ']).next() == Some(name) {
            sum += line.rsplit(' ').next().unwrap_or_default().parse::<f64>()?;
        }
    }
    Ok(sum)
}
