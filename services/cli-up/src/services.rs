//! Starts every service in this process, on one port.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
    time::Duration,
};

use axum::{middleware::map_response, response::Response};
use bootstrap::{
    Context, Details, Readiness,
    http::{App, Limits, Server, explain_outages},
};
use cli_base::failure::Failure;
use cli_platform::local_sources;
use client::SIMULATED_HEADER;
use cluster_applier::Clusters;
use console::ProcessFacts;
use embedded::Database;
use futures::future::OptionFuture;
use pieces::local::LocalRuns;
use task_services::TaskServers;
use tokio::{net::TcpListener, task::JoinSet};
use tokio_util::sync::CancellationToken;
use utoipa_axum::router::OpenApiRouter;
use versions::Versions;

use crate::{cluster::Cluster, contests::Contests, process_flow::ProcessFlow, settings::Settings};

#[cfg(test)]
mod tests;

/// Time limit for embedded parts, which normally need milliseconds. For servers there is no limit, but a warning after
/// each such period.
const READY_TIMEOUT: Duration = Duration::from_secs(30);
/// Parts that are not needed to take votes. All services share one `/readyz`, and a load balancer sends no votes to a
/// process that is not ready. So after the start, the process stays ready during an outage of these parts.
const NOT_FOR_VOTES: [&str; 5] = ["cluster", "log", "records", "states", "tallies"];
/// Pause between two checks of the readiness.
const CHECK_INTERVAL: Duration = Duration::from_millis(10);

/// Services that are prepared before the others start, and the servers for tasks.
pub struct PreparedServices {
    /// Services that take and count ballots.
    pub contests: Contests,
    /// Version board.
    pub versions: Versions,
    /// Servers that tasks can ask for.
    pub task_servers: TaskServers,
    /// State folders whose runs the page shows.
    pub local_runs: Vec<LocalRuns>,
    /// Listener of `--share`.
    pub shared: Option<TcpListener>,
    /// Database in the data folder, whose faults are reported to clients.
    pub data: Database,
}

/// Services of this process.
pub struct RunningServices {
    context: Context,
    tasks: JoinSet<(&'static str, anyhow::Result<()>)>,
    unfinished: BTreeSet<&'static str>,
    stop: CancellationToken,
    /// Cancelled when a service fails, together with `stop`.
    failed: CancellationToken,
    /// First failure of a service that has ended.
    failure: Option<Failure>,
}

/// Settings that depend on the address of this process.
struct ServiceConfigs {
    entrypoint: entrypoint::Config,
    status: status_worker::Config,
    page: console::Config,
}

impl ServiceConfigs {
    fn new(settings: &Settings, address: SocketAddr) -> Self {
        let own = format!("http://{}", own_address(address));
        Self {
            entrypoint: entrypoint::Config {
                applier_url: own.clone(),
                ..settings.entrypoint.clone()
            },
            status: status_worker::Config {
                applier_url: own.clone(),
                ..settings.status.clone()
            },
            page: console::Config {
                server: own,
                ..settings.page.clone()
            },
        }
    }
}

/// Starts every service.
pub fn start(
    context: Context,
    settings: &Settings,
    cluster: &Cluster,
    prepared: PreparedServices,
    listener: TcpListener,
    stop: CancellationToken,
) -> Result<RunningServices, Failure> {
    let PreparedServices {
        contests,
        versions,
        task_servers,
        local_runs,
        shared,
        data,
    } = prepared;

    let address = listener.local_addr()?;
    let configs = ServiceConfigs::new(settings, address);
    let built_in_rules = local_sources::rule_file(own_address(address));
    let autoscaler = cluster.create_autoscaler(&context, settings, &built_in_rules);
    let clusters = Clusters::single(cluster.engine());
    if matches!(cluster, Cluster::Real { .. }) {
        clusters.add_readiness_checks(&context.readiness);
    }
    let facts = ProcessFacts {
        is_simulated: matches!(cluster, Cluster::Simulated(_)),
        local_runs,
    };

    // The internal routes are served on the same port, but are not in the public document.
    let (internal, _document) =
        cluster_applier::routes(&context, &clusters, &task_servers).split_for_parts();
    let routes = merge_routes(&context, &configs, &contests, facts, &stop)?
        .merge(OpenApiRouter::from(internal));
    let routes = routes
        .merge(autoscaler::routes(&autoscaler))
        .merge(versions::routes(&versions));
    let flow = ProcessFlow::new(&context, settings, autoscaler.clone());
    let routes = routes.merge(autoscaler::system::routes(flow.clone()));
    let routes = routes.merge(
        local_sources::route_simulated_load()
            .merge(flow.route_source())
            .into(),
    );

    let has_private_metrics = !context.access.allows_missing_tokens();
    let app = App {
        guard: context.guard.clone(),
        has_private_metrics,
        ..App::default()
    };
    add_fault_details(&context.readiness, data.clone());
    let front = contests.front(app.build(&context, routes));
    let front = explain_outages(front, move || {
        data.current_fault().map(|fault| fault.to_string())
    });

    let max_age = settings.platform.max_connection_age();
    let limits = Limits {
        connections: settings.ingest.connections,
        max_age,
        ..Limits::default()
    };
    let server = Server { limits }.serve_service(listener, front, stop.clone());
    let shared = shared.map(|shared| {
        Server { limits }.serve_service(shared, contests.serve_public_pages(), stop.clone())
    });
    let server = async {
        tokio::join!(server, OptionFuture::from(shared));
    };

    let mut running = RunningServices::new(context.clone(), stop.clone());
    // At the end, ingest waits for the last request, and tally for the last confirmed ballot.
    let requests_ended = CancellationToken::new();
    let ballots_confirmed = CancellationToken::new();
    running.spawn_infallible("http", cancel_after(server, requests_ended.clone()));
    running.spawn_infallible(
        "ingest",
        contests.take_ballots(stop.clone(), requests_ended, ballots_confirmed.clone()),
    );
    running.spawn_infallible("tally", contests.count_ballots(ballots_confirmed));

    let applier = cluster_applier::run_on(
        context.clone(),
        clusters,
        task_servers,
        cluster.limit_watched_namespaces(&settings.applier),
        stop.clone(),
    );
    running.spawn_infallible("cluster-applier", applier);
    running.spawn_task_pipeline(context, configs);

    let scaling = stop.clone();
    running.spawn_infallible("autoscaler", async move { autoscaler.scale(scaling).await });
    running.spawn_infallible("flow", flow.record_history(stop.clone()));
    let watching = stop.clone();
    running.spawn_infallible("versions", async move { versions.watch(watching).await });
    if let Cluster::Simulated(sandbox) = cluster {
        let sandbox = sandbox.clone();
        running.spawn_infallible("sandbox", async move { sandbox.run(stop).await });
    }

    Ok(running)
}

/// Reports the current fault of the database in `/readyz`, where `marea doctor` finds it.
fn add_fault_details(readiness: &Readiness, data: Database) {
    readiness.add_details("data", move || {
        data.current_fault()
            .map(|fault| ("database".to_owned(), fault.to_string()))
            .into_iter()
            .collect()
    });
}

/// Returns the public routes of most services.
fn merge_routes(
    context: &Context,
    configs: &ServiceConfigs,
    contests: &Contests,
    facts: ProcessFacts,
    stop: &CancellationToken,
) -> Result<OpenApiRouter, Failure> {
    let mut states = status_worker::routes(context, &configs.status);
    if facts.is_simulated {
        states = states.layer(map_response(async |response: Response| {
            ([(SIMULATED_HEADER, "true")], response)
        }));
    }

    Ok(OpenApiRouter::new()
        .merge(entrypoint::routes(context, &configs.entrypoint))
        .merge(states)
        .merge(contests.routes())
        .merge(OpenApiRouter::from(console::routes_in_process(
            &configs.page,
            facts,
            stop.clone(),
        )?)))
}

/// Runs a service, and returns its name and result. If it fails or panics, cancels `failed`, then `stop`.
async fn run_service(
    name: &'static str,
    service: impl Future<Output = anyhow::Result<()>>,
    failed: CancellationToken,
    stop: CancellationToken,
) -> (&'static str, anyhow::Result<()>) {
    // Guards are dropped in reverse order.
    let stop = stop.drop_guard();
    let failed = failed.drop_guard();
    let ended = service.await;
    match &ended {
        Ok(()) => drop((failed.disarm(), stop.disarm())),
        Err(error) => {
            tracing::error!(target: "marea", service = name, error = format!("{error:#}"), "service failed; stopping all services");
        }
    }
    (name, ended)
}

/// Cancels `end` once the future has finished.
async fn cancel_after(what: impl Future<Output = ()>, end: CancellationToken) {
    what.await;
    end.cancel();
}

/// Returns the address at which this process can reach itself.
pub fn own_address(address: SocketAddr) -> SocketAddr {
    let ip = match address.ip() {
        IpAddr::V4(ip) if ip.is_unspecified() => Ipv4Addr::LOCALHOST.into(),
        IpAddr::V6(ip) if ip.is_unspecified() => Ipv6Addr::LOCALHOST.into(),
        ip => ip,
    };
    SocketAddr::new(ip, address.port())
}

impl RunningServices {
    fn new(context: Context, stop: CancellationToken) -> Self {
        let (tasks, unfinished, failed, failure) = Default::default();
        Self {
            context,
            tasks,
            unfinished,
            stop,
            failed,
            failure,
        }
    }

    /// Starts the services that take tasks, validate them and serve their status.
    fn spawn_task_pipeline(&mut self, context: Context, configs: ServiceConfigs) {
        let stop = self.stop.clone();
        self.spawn(
            "entrypoint",
            entrypoint::run(context.clone(), configs.entrypoint, stop.clone()),
        );
        let manager = yaml_manager::Config { listen: None };
        self.spawn(
            "yaml-manager",
            yaml_manager::run((*context).clone(), manager, stop.clone()),
        );
        self.spawn(
            "status-worker",
            status_worker::run(context, configs.status, stop),
        );
    }

    fn spawn(
        &mut self,
        name: &'static str,
        service: impl Future<Output = anyhow::Result<()>> + Send + 'static,
    ) {
        self.unfinished.insert(name);
        self.tasks.spawn(run_service(
            name,
            service,
            self.failed.clone(),
            self.stop.clone(),
        ));
    }

    /// Like [`RunningServices::spawn`], for a service that cannot fail.
    fn spawn_infallible(
        &mut self,
        name: &'static str,
        service: impl Future<Output = ()> + Send + 'static,
    ) {
        self.spawn(name, async move {
            service.await;
            Ok(())
        });
    }

    /// Waits until every part is ready. After that, outages of parts that votes do not need are tolerated.
    pub async fn wait_until_ready(&self, uses_servers: bool) -> Result<(), Failure> {
        let mut until = tokio::time::Instant::now() + READY_TIMEOUT;
        loop {
            let missing = self.context.readiness.required_outages().await;
            if missing.is_empty() {
                NOT_FOR_VOTES
                    .into_iter()
                    .for_each(|part| self.context.readiness.tolerate(part));
                return Ok(());
            }

            if tokio::time::Instant::now() > until {
                let all = missing
                    .iter()
                    .map(|(part, why)| format!("{part}: {why}"))
                    .collect::<Vec<_>>()
                    .join("; ");
                if !uses_servers {
                    return Err(Failure::failed(format!(
                        "not ready after {} s: {all}",
                        READY_TIMEOUT.as_secs()
                    )));
                }
                tracing::warn!(target: "marea", missing = all, "not ready yet; waiting for every part to answer");
                until += READY_TIMEOUT;
            }

            tokio::time::sleep(CHECK_INTERVAL).await;
        }
    }

    /// Returns true if the broker does not answer, so that nothing can have been accepted. Returns false if a service
    /// has failed, so that the caller does not end without reporting the failure.
    pub async fn has_accepted_nothing(&self) -> bool {
        !self.failed.is_cancelled() && self.context.bus.check_ready().await.is_err()
    }

    /// Returns the readiness of all parts.
    pub fn readiness(&self) -> Readiness {
        self.context.readiness.clone()
    }

    /// Returns problems of parts that work nevertheless, by part and item.
    pub fn details(&self) -> BTreeMap<&'static str, Details> {
        self.context.readiness.details()
    }

    /// Waits until every service has ended, and returns the first failure. Can be dropped and called again.
    pub async fn wait_for_end(&mut self) -> Result<(), Failure> {
        while let Some(ended) = self.tasks.join_next().await {
            match ended {
                Ok((name, result)) => {
                    self.unfinished.remove(name);
                    if let Err(error) = result {
                        self.failure.get_or_insert_with(|| {
                            Failure::failed(format!("{name} failed: {error:#}"))
                        });
                    }
                }
                Err(error) => {
                    self.failure.get_or_insert_with(|| {
                        Failure::failed(format!("a service panicked: {error}"))
                    });
                }
            }
        }
        self.failure.take().map_or(Ok(()), Err)
    }

    /// Returns the services that have not ended.
    pub fn unfinished(&self) -> Vec<&'static str> {
        self.unfinished.iter().copied().collect()
    }
}
