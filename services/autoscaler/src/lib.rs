//! Scales workloads by metrics, schedules and busy pods, and explains every decision.
//!
//! Any number of replicas may run. One of them is elected and scales; the others forward requests to it. Decisions are
//! made in `libs/scaling/scaling`. This service measures (with [`metric_sources`]), writes to the cluster (`workloads`), records and
//! serves. It also serves the figures of all of Marea ([`system`]).

mod controller;
mod http;
mod leader;
mod recorder;
mod rule_memories;
mod rules;
pub mod system;
mod workloads;

use std::{net::SocketAddr, path::PathBuf, sync::Arc};

use anyhow::Context as _;
use arc_swap::ArcSwapOption;
use bootstrap::{
    CoreContext, MissingSettings, Platform, RecordsContext, Secret, app, listen, serve,
};
use jiff::SignedDuration;
use kube::Client;
use metric_sources::Connections;
use tokio_util::sync::CancellationToken;
use utoipa_axum::{router::OpenApiRouter, routes};

use controller::{Controller, Dependencies};
use leader::{Candidate, Leadership};
use recorder::{Recorder, Retention};
use system::ClusterFlow;
use workloads::{LeaseName, Workloads};

bootstrap::settings! {
    /// Settings of autoscaler.
    pub struct Config {
        /// Address of the HTTP server.
        listen: Option<SocketAddr> = Some(SocketAddr::from(([0, 0, 0, 0], 8088))),
        /// YAML file with data sources and scaling rules. It is read again when it changes.
        scaling_rules: String = String::new(),
        /// Namespaces in which ConfigMaps with rules are searched. If empty, all of them, which needs the right to list
        /// ConfigMaps in all namespaces.
        scaling_namespaces: Vec<String> = vec![],
        /// Hosts that sources of tenants may use although their addresses are private, for example
        /// `metrics.example.com`. Such a host must require a login, because every tenant can query it.
        scaling_tenant_hosts: Vec<String> = vec![],
        /// Lease in this process' namespace with which replicas elect the one that scales. If empty, this process
        /// always scales.
        scaling_lease: String = "marea-autoscaler".into(),
        /// URL at which other replicas reach this one, for example `http://10.0.0.7:8088`. They forward requests to the
        /// one that scales.
        own_url: String = String::new(),
        /// Path of a kubeconfig. If empty, the default kubeconfig is used, or the pod's own ServiceAccount if there is
        /// none.
        kubeconfig: String = String::new(),
        /// Context in the kubeconfig. If empty, the current one.
        kube_context: String = String::new(),
        /// Days for which measurements and decisions are kept.
        recording_days: u32 = 30,
        /// Size limit of the kept measurements and decisions in MiB. Above it, the oldest are deleted.
        recording_mib: u32 = 1024,
        /// URL of the Prometheus that scrapes Marea's services and has the rules in `k8s/monitoring/rules`, for the page
        /// `/system`. `marea up` measures itself instead.
        prometheus_url: Secret = Secret::default(),
    }
    missing: find_missing_settings
}

fn find_missing_settings(config: &Config, _: &Platform, missing: &mut MissingSettings) {
    missing.require_kubeconfig(&config.kubeconfig);
}

/// The service. Cheap to clone.
#[derive(Clone)]
pub struct Autoscaler(Arc<Inner>);

struct Inner {
    dependencies: Dependencies,
    candidate: Candidate,
    /// Set while this process scales.
    controller: ArcSwapOption<Controller>,
    /// Client for requests to the replica that scales.
    http: reqwest::Client,
}

impl Autoscaler {
    /// Creates the service for a cluster. `namespace` is that of this process. `built_in_rules` is the text of a second
    /// rule file of the administrator, which `marea up` brings; it may be empty. `task_rabbitmq` is the management API
    /// of the RabbitMQ for tasks, if rules of tenants may use it at any address. Sends nothing yet.
    pub fn new<B: Clone>(
        context: &CoreContext<B>,
        client: Client,
        namespace: &str,
        config: &Config,
        built_in_rules: &str,
        task_rabbitmq: &Secret,
    ) -> Self {
        bootstrap::install_tls();
        let retention = Retention {
            age: SignedDuration::from_hours(24 * i64::from(config.recording_days)),
            bytes: u64::from(config.recording_mib) << 20,
        };

        let workloads = Workloads::new(client.clone(), &config.scaling_namespaces);
        let name = Some(config.scaling_lease.clone()).filter(|name| !name.is_empty());
        let lease = name.map(|name| LeaseName {
            namespace: namespace.to_owned(),
            name,
        });

        let connections = Connections::new(Some(client), namespace)
            .allow_tenant_hosts(&config.scaling_tenant_hosts)
            .allow_task_rabbitmq(task_rabbitmq);
        let dependencies = Dependencies {
            context: context.without_bus(),
            workloads: workloads.clone(),
            connections: Arc::new(connections),
            recorder: Arc::new(Recorder::new(&context.records, retention)),
            rule_file: Some(PathBuf::from(&config.scaling_rules))
                .filter(|path| !path.as_os_str().is_empty()),
            built_in_rules: built_in_rules.into(),
        };

        let candidate = Candidate::new(
            workloads,
            lease,
            config.own_url.trim_end_matches('/').to_owned(),
        );
        Self(Arc::new(Inner {
            dependencies,
            candidate,
            controller: ArcSwapOption::empty(),
            http: http::forward::client(),
        }))
    }

    /// Adds the API server to the readiness checks. Scaling continues while the records are unavailable. Once the API
    /// server has answered, the process stays ready without it too, so that `/system/flow` can report its outage.
    pub fn add_readiness_checks(&self) {
        let readiness = &self.0.dependencies.context.readiness;
        let workloads = self.0.dependencies.workloads.clone();
        readiness.tolerate("records");
        let own_readiness = readiness.clone();
        readiness.add_check("cluster", move || {
            let readiness = own_readiness.clone();
            let workloads = workloads.clone();
            async move {
                workloads.check_ready().await.map_err(|e| e.to_string())?;
                readiness.tolerate("cluster");
                Ok(())
            }
        });
    }

    /// Scales whenever this process is elected, until `shutdown`. Then finishes running steps and stores the recordings
    /// and the state of the rules.
    pub async fn scale(&self, shutdown: CancellationToken) {
        let is_over = CancellationToken::new();
        let scaling = async {
            self.0
                .candidate
                .run(&shutdown, |leadership| self.lead(leadership, &shutdown))
                .await;
            is_over.cancel();
        };
        tokio::join!(
            scaling,
            self.0.dependencies.recorder.store_regularly(&is_over)
        );
    }

    async fn lead(&self, leadership: Leadership, shutdown: &CancellationToken) {
        let taking_over = Controller::take_over(&self.0.dependencies, leadership);
        let Some(controller) = shutdown.run_until_cancelled(taking_over).await else {
            return;
        };
        // Also ends if this future is dropped because the leadership was lost.
        let _until_end = LeadingGuard::new(&self.0.controller, &controller);
        tokio::select! {
            () = controller.run(shutdown) => {}
            () = self.0.dependencies.recorder.follow_earlier_leaders() => {}
        }
    }
}

/// Reports that this process scales until it is dropped.
struct LeadingGuard<'a>(&'a ArcSwapOption<Controller>);

impl<'a> LeadingGuard<'a> {
    fn new(current: &'a ArcSwapOption<Controller>, controller: &Arc<Controller>) -> Self {
        current.store(Some(controller.clone()));
        metrics::gauge!("autoscaler_leading").set(1.0);
        Self(current)
    }
}

/// Metrics of rules end with the controller.
impl Drop for LeadingGuard<'_> {
    fn drop(&mut self) {
        self.0.store(None);
        metrics::gauge!("autoscaler_leading").set(0.0);
        metrics::gauge!("autoscaler_rule_file_problems").set(0.0);
    }
}

/// Returns the routes, for this service's own server or for `marea up`.
pub fn routes(autoscaler: &Autoscaler) -> OpenApiRouter {
    OpenApiRouter::new()
        .routes(routes!(http::list::list_rules))
        .routes(routes!(http::show::show_rule))
        .routes(routes!(http::decisions::list_decisions))
        .routes(routes!(http::recent_decisions::list_recent_decisions))
        .routes(routes!(http::measurements::list_measurements))
        .routes(routes!(http::pause::pause_rule))
        .routes(routes!(http::resume::resume_rule))
        .routes(routes!(http::replay::replay_rules))
        .layer(axum::middleware::from_fn_with_state(
            autoscaler.clone(),
            http::forward::forward_to_leader,
        ))
        .with_state(autoscaler.clone())
}

/// Scales and serves requests until `shutdown`, then finishes running steps.
///
/// # Errors
/// If the kubeconfig or a setting is invalid, or the address is not available.
pub async fn run(
    context: RecordsContext,
    config: Config,
    shutdown: CancellationToken,
) -> anyhow::Result<()> {
    let connection = apply_engine::connect(&find_cluster(&config)).await?;
    let client = connection.client;
    let namespace = &connection.namespace;
    let autoscaler = Autoscaler::new(&context, client, namespace, &config, "", &Secret::default());
    autoscaler.add_readiness_checks();

    let figures = ClusterFlow::new(
        &config.prometheus_url,
        autoscaler.0.dependencies.workloads.clone(),
        namespace,
    )?;
    let routes = routes(&autoscaler).merge(system::routes(Arc::new(figures)));

    let serving = async {
        let Some(address) = config.listen else {
            return anyhow::Ok(());
        };
        let listener = listen(&context, address)
            .await
            .with_context(|| format!("cannot listen on {address}"))?;
        serve(
            listener,
            app(&context, routes),
            context.platform.max_connection_age(),
            shutdown.clone(),
        )
        .await;
        Ok(())
    };

    let scaling = async {
        autoscaler.scale(shutdown.clone()).await;
        Ok(())
    };

    // An error of either one ends both.
    tokio::try_join!(serving, scaling).map(drop)
}

fn find_cluster(config: &Config) -> apply_engine::Source {
    let given = |text: &str| Some(text.to_owned()).filter(|text| !text.is_empty());
    match (given(&config.kubeconfig), given(&config.kube_context)) {
        (None, None) => apply_engine::Source::Infer,
        (path, context) => apply_engine::Source::Kubeconfig {
            path: path.map(PathBuf::from),
            context,
        },
    }
}
